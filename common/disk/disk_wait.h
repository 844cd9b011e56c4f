/*
 * disk_wait - finds calls that can wait for the disk on a thread that has other work.
 *
 * In builds with kill points such a call aborts while its thread has banned them, whether or not it would have
 * missed a cache.  The message names the call, and its callers as addresses for `addr2line -fipe PROGRAM`.
 * In any other build all of this is nothing.  All state belongs to the calling thread.
 */
#ifndef NATSD_COMMON_DISK_DISK_WAIT_H
#define NATSD_COMMON_DISK_DISK_WAIT_H

#include <stdbool.h>

#include "common/disk/bounded_read.h"

#ifdef NATSD_KILLPOINTS
/* disk_waits_ban - returns the previous setting. */
bool disk_waits_ban(bool banned);
void disk_wait_check(const char *call);

/* disk_may_wait - before a call that nothing bounds.  disk_may_read - before one that bounded reads apply to. */
#define disk_may_wait(condition) ((condition) ? disk_wait_check(__func__) : (void)0)
#else
static inline bool
disk_waits_ban(bool banned)
{
	(void)banned;
	return (false);
}

#define disk_may_wait(condition) ((void)(0 && (condition)))
#endif
#define disk_may_read(condition) disk_may_wait((condition) && !bounded_reads_apply())

/* DISK_WAIT - exempts statements that do not jump out of it.  docs/internals/js.md lists each of them under "Threads". */
#define DISK_WAIT(why, statements)                                                                 \
	do {                                                                                       \
		bool were_banned = disk_waits_ban(false);                                          \
		statements;                                                                        \
		(void)disk_waits_ban(were_banned);                                                 \
	} while (0)

#endif
