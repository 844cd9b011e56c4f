/*
 * bounded_read - reads for which a thread with other work does not wait longer than BOUNDED_READ_MS.
 *
 * Between bounded_reads_begin() and bounded_reads_end(), a read or open that misses the system's caches is made by
 * the process's reader thread.  If it takes too long, it fails with ETIMEDOUT and the reader is *stuck*: until the
 * disk answers, every further miss fails at once.  What the reader got is in the cache for the next attempt.
 * The wait counts as steps, so a slice ends after one slow read.
 *
 * Where a system or file system cannot tell a miss (RWF_NOWAIT, RESOLVE_CACHED), every call counts as one.
 * Any thread.
 */
#ifndef NATSD_COMMON_DISK_BOUNDED_READ_H
#define NATSD_COMMON_DISK_BOUNDED_READ_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define BOUNDED_READ_MS 500

/* Pairs may nest.  bounded_reads_end - true: a read has timed out since the outermost one began. */
void bounded_reads_begin(void);
bool bounded_reads_end(void);

/* bounded_reads_apply - the caller is within a pair.
 * bounded_reads_are_late - and a read has timed out.  A failure then says nothing about the data. */
bool bounded_reads_apply(void);
bool bounded_reads_are_late(void);

/* bounded_reads_give_up - within a pair: as if a read had timed out, for data that is not available yet. */
void bounded_reads_give_up(void);

/* bounded_reads_notify - the reader's thread calls this function whenever it is no longer stuck.  NULL: none. */
bool bounded_reads_are_stuck(void);
void bounded_reads_notify(void (*)(void *), void *arg);

/* As pread(2), openat(2) and pthread_mutex_lock(3), which they are outside a pair; -1 with errno.  An open that
 * creates is never bounded.  bounded_lock is for a mutex that another thread may hold while it waits for the disk. */
ssize_t bounded_pread(int fd, void *, size_t n, uint64_t at);
int bounded_openat(int dir, const char *name, int flags, mode_t);
int bounded_lock(pthread_mutex_t *);

/* bounded_lock_failed_at - the monotonic time at which bounded_lock() last timed out; 0: never. */
int64_t bounded_lock_failed_at(void);

/*
 * bounded_call - within a pair: run(arg) on the reader's thread.  `arg` must hold all that it uses, since it may
 *	outlive the caller.  0: it has run.  -1 with ETIMEDOUT: `arg` now belongs to discard(), which is called
 *	after run() or in its place.
 */
int bounded_call(void (*run)(void *), void (*discard)(void *), void *arg);

#endif
