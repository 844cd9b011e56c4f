/*
 * direct_io - reads and writes that bypass the page cache (O_DIRECT), for disk_posix.
 *
 * The system wants memory, offset and length aligned.  So the whole pages of a write are copied to an
 * aligned buffer, and the partial pages at its ends go through the page cache.  No byte outside the
 * given range is written.  After a file system has refused, and on systems without O_DIRECT, every
 * call is an ordinary one.
 *
 * Any thread, each with a descriptor of its own: the flag is set on it for the length of the call.
 */
#ifndef COMMON_DISK_DIRECT_IO_H
#define COMMON_DISK_DIRECT_IO_H

#include <sys/types.h>
#include <sys/uio.h>

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define DIRECT_BUFFERS 4u /* kept between writes; further threads allocate their own */

struct direct { /* State that all direct I/O on one disk shares.  Zero it before use. */
	_Atomic(uint8_t *) idle[DIRECT_BUFFERS];
	_Atomic bool refused;
};

/* direct_pwritev - as pwritev(2), but bypasses the page cache for whole pages.  It often writes
 * only part of the data, and must then be called again with the rest. */
ssize_t direct_pwritev(struct direct *, int fd, const struct iovec *, int n, uint64_t at);
/* direct_pread - as pread(2); an ordinary one unless memory and offset are aligned. */
ssize_t direct_pread(struct direct *, int fd, void *, size_t n, uint64_t at);
void direct_free(struct direct *);

#endif
