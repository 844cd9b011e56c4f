/* memory_limit - how much memory this server may use. */
#ifndef SUPERVISOR_MEMORY_LIMIT_H
#define SUPERVISOR_MEMORY_LIMIT_H

#include <stdint.h>

/* memory_limit - bytes: the least of the machine's memory and the limits of our cgroups. */
uint64_t memory_limit(void);

/*
 * memory_limit_cgroup - the least limit of the cgroups (version 1 or 2) that the file `membership`
 * names and of their ancestors, in the hierarchy mounted at `root`.  UINT64_MAX: none.
 */
uint64_t memory_limit_cgroup(const char *membership, const char *root);

#endif
