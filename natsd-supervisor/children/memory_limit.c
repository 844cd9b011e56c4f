#include "config.h"

#include "natsd-supervisor/children/memory_limit.h"

#include <sys/param.h>

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/num.h"

#define UNKNOWN_MACHINE_BYTES (256u << 20)

/* A missing file and the word "max" both mean no limit. */
static uint64_t
read_limit(const char *path)
{
	FILE *f = fopen(path, "re");
	char text[32];
	int64_t bytes;
	bool found;

	if (f == NULL)
		return (UINT64_MAX);
	found = fgets(text, sizeof(text), f) != NULL &&
	    num_parse_i64((struct str){ text, strcspn(text, "\n") }, 0, INT64_MAX, &bytes) == 0;
	fclose(f);
	return (found ? (uint64_t)bytes : UINT64_MAX);
}

/* Walks from the group up to the root, cutting `group` on the way. */
static uint64_t
least_above(const char *root, const char *controller, char *group, const char *file)
{
	uint64_t least = UINT64_MAX, limit;
	char path[PATH_MAX], *slash;
	int n;

	for (;;) {
		n = snprintf(path, sizeof(path), "%s%s%s/%s", root, controller, group, file);
		limit = n < (int)sizeof(path) ? read_limit(path) : UINT64_MAX;
		least = MIN(least, limit);
		if ((slash = strrchr(group, '/')) == NULL)
			return (least);
		*slash = '\0';
	}
}

uint64_t
memory_limit_cgroup(const char *membership, const char *root)
{
	uint64_t least = UINT64_MAX, limit;
	FILE *f = fopen(membership, "re");
	char line[PATH_MAX], *v1;

	if (f == NULL)
		return (least);
	while (fgets(line, sizeof(line), f) != NULL) {
		line[strcspn(line, "\n")] = '\0';
		if (strncmp(line, "0::", strlen("0::")) == 0)
			limit = least_above(root, "", line + strlen("0::"), "memory.max");
		else if ((v1 = strstr(line, ":memory:")) != NULL)
			limit = least_above(root, "/memory", v1 + strlen(":memory:"),
			    "memory.limit_in_bytes");
		else
			continue;
		least = MIN(least, limit);
	}
	fclose(f);
	return (least);
}

uint64_t
memory_limit(void)
{
	long pages = sysconf(_SC_PHYS_PAGES), size = sysconf(_SC_PAGESIZE);
	uint64_t cgroup = memory_limit_cgroup("/proc/self/cgroup", "/sys/fs/cgroup");
	uint64_t machine = UNKNOWN_MACHINE_BYTES;

	if (pages > 0 && size > 0)
		machine = (uint64_t)pages * (uint64_t)size;
	return (MIN(machine, cgroup));
}
