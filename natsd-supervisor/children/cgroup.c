#include "config.h"

#include "natsd-supervisor/children/cgroup.h"

#include <sys/param.h>

#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "common/base/num.h"

#define NO_LIMIT UINT64_MAX

/* Reads the memory or CPU limit of the cgroup whose directory is `dir`; NO_LIMIT if it has none. */
typedef uint64_t limit_fn(const char *dir);

struct controller {
	const char *name;
	limit_fn *v1, *v2;
};

/* ---- the limit of one cgroup ---- */

/* Parses word number `word`, counted from 0, of the file's first line.  A missing file, "max" and
 * -1 all mean no limit. */
static uint64_t
read_number(const char *dir, const char *file, unsigned word)
{
	char path[PATH_MAX], text[64];
	struct str line = STR_NONE;
	uint64_t number;
	FILE *f;

	if (snprintf(path, sizeof(path), "%s/%s", dir, file) >= (int)sizeof(path) ||
	    (f = fopen(path, "re")) == NULL)
		return (NO_LIMIT);
	if (fgets(text, sizeof(text), f) != NULL)
		line = (struct str){ text, strcspn(text, "\n") };
	fclose(f);
	while (word-- > 0)
		(void)str_cut(&line, ' ');
	return (num_parse_u64(str_cut(&line, ' '), 0, INT64_MAX, &number) == 0 ? number : NO_LIMIT);
}

static uint64_t
memory_v1(const char *dir)
{
	return (read_number(dir, "memory.limit_in_bytes", 0));
}

static uint64_t
memory_v2(const char *dir)
{
	return (read_number(dir, "memory.max", 0));
}

static uint64_t
thousandths(uint64_t quota, uint64_t period)
{
	if (quota == NO_LIMIT || period == NO_LIMIT || quota == 0 || period == 0)
		return (NO_LIMIT);
	return (MAX(MIN(quota, NO_LIMIT / CGROUP_PROCESSOR) * CGROUP_PROCESSOR / period, 1));
}

static uint64_t
processors_v1(const char *dir)
{
	return (thousandths(read_number(dir, "cpu.cfs_quota_us", 0),
	    read_number(dir, "cpu.cfs_period_us", 0)));
}

static uint64_t
processors_v2(const char *dir)
{
	return (thousandths(read_number(dir, "cpu.max", 0), read_number(dir, "cpu.max", 1)));
}

/* ---- the lowest limit of all our cgroups ---- */

static uint64_t
least_above(const char *root, const char *hierarchy, struct str group, limit_fn *limit_of)
{
	size_t top = strlen(root) + 1 + strlen(hierarchy);
	uint64_t least = NO_LIMIT, limit;
	char dir[PATH_MAX], *slash;

	if (snprintf(dir, sizeof(dir), "%s/%s%.*s", root, hierarchy, (int)group.n, group.p) >=
	    (int)sizeof(dir))
		return (NO_LIMIT);
	for (;;) {
		limit = limit_of(dir);
		least = MIN(least, limit);
		if ((slash = strrchr(dir + top, '/')) == NULL)
			return (least);
		*slash = '\0';
	}
}

/* A line is "<id>:<controllers, with commas>:<group>"; version 2 names no controllers. */
static uint64_t
limit_of_line(struct str line, const char *root, const struct controller *c)
{
	struct str names;

	(void)str_cut(&line, ':');
	names = str_cut(&line, ':');
	if (line.n == 0)
		return (NO_LIMIT);
	if (names.n == 0)
		return (least_above(root, "", line, c->v2));
	while (names.n > 0)
		if (str_eq(str_cut(&names, ','), str_of(c->name)))
			return (least_above(root, c->name, line, c->v1));
	return (NO_LIMIT);
}

static uint64_t
least_limit(const char *membership, const char *root, const struct controller *c)
{
	FILE *f = fopen(membership, "re");
	uint64_t least = NO_LIMIT, limit;
	char line[PATH_MAX];

	if (f == NULL)
		return (NO_LIMIT);
	while (fgets(line, sizeof(line), f) != NULL) {
		limit = limit_of_line((struct str){ line, strcspn(line, "\n") }, root, c);
		least = MIN(least, limit);
	}
	fclose(f);
	return (least);
}

uint64_t
cgroup_memory(const char *membership, const char *root)
{
	return (least_limit(membership, root, &(struct controller){ "memory", memory_v1, memory_v2 }));
}

uint64_t
cgroup_quota(const char *membership, const char *root)
{
	return (least_limit(membership, root,
	    &(struct controller){ "cpu", processors_v1, processors_v2 }));
}

uint64_t
cgroup_processors(uint64_t cores, uint64_t quota)
{
	return (quota >= cores * CGROUP_PROCESSOR ? cores : howmany(quota, CGROUP_PROCESSOR));
}

/* Threads that may poll: the hub and the sync thread of natsd-js and of natsd-raft. */
#define JETSTREAM_POLLERS 4

bool
cgroup_can_poll(uint64_t cores, uint64_t quota, uint64_t workers, bool jetstream)
{
	uint64_t pollers = workers + (jetstream ? JETSTREAM_POLLERS : 0);

	return (cores > 1 && quota >= MIN(cores, pollers + 1) * CGROUP_PROCESSOR);
}

#define WORKERS_MOST 128
/* By default the front gets at most one worker for this many bytes of the memory limit, since each
 * worker needs memory for its own ring to natsd-js and its own backlog. */
#define WORKER_MEMORY (UINT64_C(256) << 20)

int64_t
cgroup_workers(int64_t processors, uint64_t memory)
{
	int64_t workers = MIN(processors / 2, (int64_t)(memory / WORKER_MEMORY));

	return (workers < 1 ? 1 : MIN(workers, WORKERS_MOST));
}
