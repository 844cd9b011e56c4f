/*
 * cgroup - the limits that control groups (version 1 or 2) put on this server.
 *
 * cgroup_memory and cgroup_quota give the least limit of the groups that the file `membership`
 * names and of their ancestors, in the hierarchies below `root`.  UINT64_MAX: there is none.
 */
#ifndef SUPERVISOR_CGROUP_H
#define SUPERVISOR_CGROUP_H

#include <stdbool.h>
#include <stdint.h>

#define CGROUP_MEMBERSHIP "/proc/self/cgroup"
#define CGROUP_ROOT "/sys/fs/cgroup"
#define CGROUP_PROCESSOR UINT64_C(1000) /* the quota of one whole processor */

/* cgroup_memory - the memory limit, in bytes. */
uint64_t cgroup_memory(const char *membership, const char *root);

/* cgroup_quota - the CPU limit, in thousandths of a processor. */
uint64_t cgroup_quota(const char *membership, const char *root);

/* cgroup_processors - how many of the cores a quota lets us use, rounded up. */
uint64_t cgroup_processors(uint64_t cores, uint64_t quota);

/*
 * cgroup_can_poll - whether idle threads may poll before they sleep (common/base/waiter.h).  There
 * must be at least two cores.  The CPU quota must cover all cores or, if that is less, one for each
 * polling thread plus one.
 */
bool cgroup_can_poll(uint64_t cores, uint64_t quota, uint64_t workers, bool jetstream);

/* cgroup_workers - the default number of front workers, given the usable processors and the memory
 * limit. */
int64_t cgroup_workers(int64_t processors, uint64_t memory);

#endif
