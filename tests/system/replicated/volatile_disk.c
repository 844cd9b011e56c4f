/*
 * Linked into a natsd-js and a natsd-raft, so that a test can fill their disk, stall it or cut its power.
 *
 * Before each write, the old bytes go into the file "undo" of the working directory.  After
 * killing the server, volatile_disk.py takes back writes that no sync has covered.
 * Changes of directories are not taken back; the store's unit tests model those.
 */
#include "config.h"

#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

#define SECTOR 512
#define LARGE_READ 32768u

/* The linker's --wrap chooses these names. */
ssize_t real_pwritev(int, const struct iovec *, int, off_t) __asm__("__real_pwritev");
ssize_t undoable_pwritev(int, const struct iovec *, int, off_t) __asm__("__wrap_pwritev");
int real_fdatasync(int) __asm__("__real_fdatasync");
int recorded_fdatasync(int) __asm__("__wrap_fdatasync");
ssize_t real_pread(int, void *, size_t, off_t) __asm__("__real_pread");
ssize_t stalling_pread(int, void *, size_t, off_t) __asm__("__wrap_pread");
ssize_t real_preadv2(int, const struct iovec *, int, off_t, int) __asm__("__real_preadv2");
ssize_t uncached_preadv2(int, const struct iovec *, int, off_t, int) __asm__("__wrap_preadv2");

enum { STALLED_SYNCS = 1, STALLED_READS, STALLED_LARGE_READS };
enum { UNFINISHED, OVERWRITTEN, EXTENDED, SYNCED };

struct record {
	_Atomic uint32_t kind; /* set last */
	uint32_t length;
	uint64_t inode;
	uint64_t at; /* offset in the file; SYNCED: the number of records before the sync began */
	char old[SECTOR];
};

static struct {
	_Atomic uint32_t full;	  /* set by the test: every write fails */
	_Atomic uint32_t stalled; /* likewise: no sync ends; STALLED_READS: nor does a read, and nothing is cached */
	_Atomic uint64_t count;
	struct record records[];
} *undo;
static uint64_t capacity;
static dev_t device;

__attribute__((constructor)) static void
map_log(void)
{
	int fd = open("undo", O_RDWR | O_CLOEXEC);
	struct stat st;

	if (fd < 0 || fstat(fd, &st) != 0)
		abort();
	undo = mmap(NULL, (size_t)st.st_size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (undo == MAP_FAILED)
		abort();
	capacity = ((size_t)st.st_size - sizeof(*undo)) / sizeof(struct record);
	device = st.st_dev;
	(void)close(fd);
}

static void
record(uint32_t kind, int fd, uint64_t inode, off_t at)
{
	uint64_t number = undo->count++;
	struct record *r;
	ssize_t length = 0;

	if (number >= capacity)
		abort();
	r = &undo->records[number];
	if (kind == OVERWRITTEN && (length = pread(fd, r->old, SECTOR, at)) < 0)
		abort();
	r->length = (uint32_t)length;
	r->inode = inode;
	r->at = (uint64_t)at;
	r->kind = kind;
}

ssize_t
undoable_pwritev(int fd, const struct iovec *parts, int count, off_t offset)
{
	int flags = fcntl(fd, F_GETFL);
	off_t end = offset;
	struct stat st;

	if (undo->full) {
		errno = ENOSPC;
		return (-1);
	}
	if (fstat(fd, &st) != 0)
		return (-1);
	for (int i = 0; i < count; i++)
		end += (off_t)parts[i].iov_len;
	(void)fcntl(fd, F_SETFL, 0); /* O_DIRECT would refuse the unaligned reads */
	for (off_t at = offset - offset % SECTOR; at < end && at < st.st_size; at += SECTOR)
		record(OVERWRITTEN, fd, st.st_ino, at);
	(void)fcntl(fd, F_SETFL, flags);
	if (end > st.st_size)
		record(EXTENDED, fd, st.st_ino, st.st_size);
	return (real_pwritev(fd, parts, count, offset));
}

int
recorded_fdatasync(int fd)
{
	uint64_t covered = undo->count;
	struct stat st;

	if (fstat(fd, &st) != 0)
		return (-1);
	while (undo->stalled && st.st_dev == device) /* memory streams are on another one */
		(void)poll(NULL, 0, 5);
	if (real_fdatasync(fd) != 0)
		return (-1);
	record(SYNCED, fd, st.st_ino, (off_t)covered);
	return (0);
}

static bool
stalls_read(int fd, size_t n)
{
	struct stat st;

	return ((undo->stalled == STALLED_READS || (undo->stalled == STALLED_LARGE_READS && n > LARGE_READ)) &&
	    fstat(fd, &st) == 0 && st.st_dev == device);
}

ssize_t
stalling_pread(int fd, void *to, size_t n, off_t offset)
{
	while (stalls_read(fd, n))
		(void)poll(NULL, 0, 5);
	return (real_pread(fd, to, n, offset));
}

#ifdef RWF_NOWAIT
ssize_t
uncached_preadv2(int fd, const struct iovec *parts, int count, off_t offset, int flags)
{
	if (!stalls_read(fd, parts[0].iov_len))
		return (real_preadv2(fd, parts, count, offset, flags));
	errno = EAGAIN;
	return (-1);
}
#endif
