#include "config.h"

#include "natsd-supervisor/platform/process.h"

#include <sys/prctl.h>

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/num.h"

#define PROCESS_NAME_MAX 64

const char process_own_executable[] = "/proc/self/exe";

int
process_open_executable(const char *path)
{
	return (open(path, O_PATH | O_CLOEXEC));
}

void
process_execute(int executable, char *const argv[], char *const envp[])
{
	fexecve(executable, argv, envp);
}

int
process_end_with_parent(void)
{
	return (prctl(PR_SET_PDEATHSIG, SIGKILL));
}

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

void
process_avoid_huge_pages(void)
{
	(void)prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0);
}
