/*
 * bounded_read - reads for which a thread with other work does not wait longer than BOUNDED_READ_MS.
 *
 * Between bounded_reads_begin() and bounded_reads_end(), a read that misses the page cache is made by the
 * process's reader thread.  If it takes too long, it fails with ETIMEDOUT and the reader is *stuck*: until the
 * disk answers, every further miss fails at once.  What the reader got is in the cache for the next attempt.
 * The wait counts as steps, so a slice ends after one slow read.
 *
 * Where a system or file system cannot tell a miss (RWF_NOWAIT), all reads are ordinary ones.  Any thread.
 */
#ifndef NATSD_COMMON_DISK_BOUNDED_READ_H
#define NATSD_COMMON_DISK_BOUNDED_READ_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define BOUNDED_READ_MS 500

/* Pairs may nest.  bounded_reads_end - true: a read has timed out since the outermost one began. */
void bounded_reads_begin(void);
bool bounded_reads_end(void);

/* bounded_reads_are_late - the same within a pair.  A failure then says nothing about the data. */
bool bounded_reads_are_late(void);

/* bounded_pread - as pread(2), which it is outside such a pair. */
ssize_t bounded_pread(int fd, void *, size_t n, uint64_t at);

bool bounded_reads_are_stuck(void);

#endif
