#include "config.h"

#include <sys/param.h>

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/disk/direct_io.h"
#include "common/disk/disk.h"

#define BUFFER_BYTES ((size_t)1 << 20)

/* Returns a page-aligned buffer of BUFFER_BYTES, an idle one if possible.  NULL: no memory. */
static uint8_t *
buffer_take(struct direct *d)
{
	uint8_t *buffer;

	for (unsigned i = 0; i < DIRECT_BUFFERS; i++)
		if ((buffer = atomic_exchange(&d->idle[i], NULL)) != NULL)
			return (buffer);
	return (aligned_alloc(DISK_PAGE, BUFFER_BYTES));
}

/* Puts the buffer back into the pool; if that is full, one buffer is freed.  Preserves errno. */
static void
buffer_return(struct direct *d, uint8_t *buffer)
{
	int saved = errno;

	for (unsigned i = 0; i < DIRECT_BUFFERS && buffer != NULL; i++)
		buffer = atomic_exchange(&d->idle[i], buffer);
	free(buffer);
	errno = saved;
}

/* Copies the first n bytes of `iov`, which must hold that many, to `to`, and returns the copy as
 * one iovec. */
static struct iovec
gather(uint8_t *to, const struct iovec *iov, size_t n)
{
	for (size_t done = 0; done < n; done += iov++->iov_len)
		if (iov->iov_len > 0)
			memcpy(to + done, iov->iov_base, MIN(iov->iov_len, n - done));
	return ((struct iovec){ .iov_base = to, .iov_len = n });
}

/* Runs `call`, preadv or pwritev, with O_DIRECT set on the descriptor, and returns its result.  -1
 * with EINVAL: the system or the file system does not support direct I/O, or not with this
 * alignment. */
static ssize_t
transfer(ssize_t (*call)(int, const struct iovec *, int, off_t), int fd, const struct iovec *pages, uint64_t at)
{
#ifdef O_DIRECT
	ssize_t done;
	int saved;

	if (fcntl(fd, F_SETFL, O_DIRECT) != 0) {
		errno = EINVAL;
		return (-1);
	}
	done = call(fd, pages, 1, (off_t)at);
	saved = errno == EOPNOTSUPP ? EINVAL : errno;
	if (fcntl(fd, F_SETFL, 0) != 0)
		return (-1);
	errno = saved;
	return (done);
#else
	(void)call;
	(void)fd;
	(void)pages;
	(void)at;
	errno = EINVAL;
	return (-1);
#endif
}

ssize_t
direct_pwritev(struct direct *d, int fd, const struct iovec *iov, int n, uint64_t at)
{
	size_t head = (size_t)(-at % DISK_PAGE), bytes = 0;
	struct iovec part;
	uint8_t *buffer;
	ssize_t written;

	for (int i = 0; i < n; i++)
		bytes += iov[i].iov_len;
	if (bytes < head + DISK_PAGE || atomic_load(&d->refused) || (buffer = buffer_take(d)) == NULL)
		return (pwritev(fd, iov, n, (off_t)at));
	if (head > 0) {
		part = gather(buffer, iov, head);
		written = pwritev(fd, &part, 1, (off_t)at);
	} else {
		part = gather(buffer, iov, MIN(bytes - bytes % DISK_PAGE, BUFFER_BYTES));
		written = transfer(pwritev, fd, &part, at);
		if (written < 0 && errno == EINVAL) {
			atomic_store(&d->refused, true);
			written = pwritev(fd, iov, n, (off_t)at);
		}
	}
	buffer_return(d, buffer);
	return (written);
}

ssize_t
direct_pread(struct direct *d, int fd, void *to, size_t n, uint64_t at)
{
	struct iovec pages = { .iov_base = to, .iov_len = n - n % DISK_PAGE };
	ssize_t got;

	if (pages.iov_len > 0 && ((uintptr_t)to | at) % DISK_PAGE == 0 && !atomic_load(&d->refused) &&
	    ((got = transfer(preadv, fd, &pages, at)) >= 0 || errno != EINVAL))
		return (got);
	return (pread(fd, to, n, (off_t)at));
}

void
direct_free(struct direct *d)
{
	for (unsigned i = 0; i < DIRECT_BUFFERS; i++)
		free(atomic_exchange(&d->idle[i], NULL));
}
