#include "config.h"

#include <dirent.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "common/base/num.h"
#include "natsd-supervisor/platform/process.h"

#define PROCESS_NAME_MAX 64

static bool
read_name(pid_t pid, char name[PROCESS_NAME_MAX])
{
	char path[32];
	bool found;
	FILE *f;

	snprintf(path, sizeof(path), "/proc/%d/comm", (int)pid);
	if ((f = fopen(path, "re")) == NULL)
		return (false);
	found = fgets(name, PROCESS_NAME_MAX, f) != NULL;
	fclose(f);
	if (found)
		name[strcspn(name, "\n")] = '\0';
	return (found);
}

int
process_each(void (*visit)(void *, pid_t, const char *), void *ctx)
{
	DIR *dir = opendir("/proc");
	const struct dirent *entry;
	char name[PROCESS_NAME_MAX];
	uint64_t pid;

	if (dir == NULL)
		return (-1);
	while ((entry = readdir(dir)) != NULL)
		if (num_parse_u64(str_of(entry->d_name), 1, INT32_MAX, &pid) == 0 &&
		    read_name((pid_t)pid, name))
			visit(ctx, (pid_t)pid, name);
	closedir(dir);
	return (0);
}
