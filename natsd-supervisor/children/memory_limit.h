/* memory_limit - how much memory this server may use. */
#ifndef SUPERVISOR_MEMORY_LIMIT_H
#define SUPERVISOR_MEMORY_LIMIT_H

#include <stdbool.h>
#include <stdint.h>

/* memory_limit - bytes: the least of the machine's memory and the limits of our cgroups.
 * *contained: it is that of a cgroup. */
uint64_t memory_limit(bool *contained);

#endif
