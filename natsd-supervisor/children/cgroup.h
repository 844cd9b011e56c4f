/*
 * cgroup - the limits that control groups (version 1 or 2) put on this server.
 *
 * Each function gives the least limit of the groups that the file `membership` names and of their
 * ancestors, in the hierarchies below `root`.  UINT64_MAX: there is none.
 */
#ifndef SUPERVISOR_CGROUP_H
#define SUPERVISOR_CGROUP_H

#include <stdint.h>

#define CGROUP_MEMBERSHIP "/proc/self/cgroup"
#define CGROUP_ROOT "/sys/fs/cgroup"

/* cgroup_memory - bytes. */
uint64_t cgroup_memory(const char *membership, const char *root);

/* cgroup_processors - the quota of processor time, rounded up to whole processors. */
uint64_t cgroup_processors(const char *membership, const char *root);

/* cgroup_workers - how many workers natsd-front gets by default under such limits. */
int64_t cgroup_workers(int64_t processors, uint64_t memory);

#endif
