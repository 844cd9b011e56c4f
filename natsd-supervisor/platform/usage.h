/*
 * usage - what the processes of this natsd use; a jailed front cannot look itself.
 */
#ifndef SUPERVISOR_USAGE_H
#define SUPERVISOR_USAGE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

struct usage {
	uint64_t cpu_ns;    /* user and system, since each process started */
	uint64_t rss_bytes; /* resident; on Linux, rings and libraries count for the process that maps most */
};

/* usage_of - the sum over n processes; one that is gone counts nothing. */
struct usage usage_of(const pid_t *, unsigned n);

/* usage_cpu_ns - of one process.  usage_is_runnable - one of its threads could go on if it had a processor. */
uint64_t usage_cpu_ns(pid_t);
bool usage_is_runnable(pid_t);

#endif
