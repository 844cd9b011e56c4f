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
#include <sys/syscall.h>
#include <sys/uio.h>

#include <errno.h>
#include <fcntl.h>
#include <lmdb.h>
#include <poll.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "natsd-js/store/store.h"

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
int real_openat(int, const char *, int, ...) __asm__("__real_openat");
int stalling_openat(int, const char *, int, ...) __asm__("__wrap_openat");
long real_syscall(long, ...) __asm__("__real_syscall");
long uncached_syscall(long, ...) __asm__("__wrap_syscall");
int real_mincore(void *, size_t, unsigned char *) __asm__("__real_mincore");
int uncached_mincore(void *, size_t, unsigned char *) __asm__("__wrap_mincore");
int real_unlinkat(int, const char *, int) __asm__("__real_unlinkat");
int hanging_unlinkat(int, const char *, int) __asm__("__wrap_unlinkat");
int real_txn_renew(MDB_txn *) __asm__("__real_mdb_txn_renew") __attribute__((weak));
int failing_txn_renew(MDB_txn *) __asm__("__wrap_mdb_txn_renew");
struct store *real_store_open(struct disk *, const struct store_options *, struct err *) __asm__("__real_store_open")
    __attribute__((weak));
struct store *small_store_open(struct disk *, const struct store_options *, struct err *) __asm__("__wrap_store_open");
struct js_stream;
bool real_news_prefetch(struct js_stream *) __asm__("__real_news_prefetch") __attribute__((weak));
bool late_news_prefetch(struct js_stream *) __asm__("__wrap_news_prefetch");

enum { STALLED_SYNCS = 1, STALLED_READS, STALLED_LARGE_READS, STALLED_FAULTS, STALLED_OPENS, STALLED_WITHOUT_NOWAIT,
	STALLED_ONLY_LARGE_READS, STALLED_STORE_SYNCS };
enum { CREATION_HANGS = 1, READING_HANGS = 2, REMOVAL_HANGS = 4, WRITING_FAILS = 8, INDEX_FAILS = 16, LOADS_WAIT = 32,
	READING_FAILS = 64 };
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
	_Atomic uint32_t stalled; /* likewise: no sync ends; volatile_disk.py says what else does not */
	_Atomic uint64_t count;
	_Atomic uint32_t faults;   /* set by the test, for the files whose names end in `suffix` */
	_Atomic uint32_t hung;	   /* a call has begun to hang by one of them */
	_Atomic uint64_t id_cache; /* set by the test; 0: the default */
	char suffix[16];
	_Atomic uint64_t block_bytes; /* as id_cache */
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

static bool
stalls_syncs(void)
{
	uint32_t how = undo->stalled;

	if (how == STALLED_STORE_SYNCS)
		return (real_store_open != NULL); /* natsd-raft has none */
	return (how != 0 && how != STALLED_ONLY_LARGE_READS);
}

int
recorded_fdatasync(int fd)
{
	uint64_t covered = undo->count;
	struct stat st;

	if (fstat(fd, &st) != 0)
		return (-1);
	while (stalls_syncs() && st.st_dev == device) /* memory streams are on another one */
		(void)poll(NULL, 0, 5);
	if (real_fdatasync(fd) != 0)
		return (-1);
	record(SYNCED, fd, st.st_ino, (off_t)covered);
	return (0);
}

/* On the stand-ins for OpenBSD, memory streams are in an unlinked file that may be on the same device. */
static bool
stalls_read(int fd, size_t n)
{
	uint32_t how = undo->stalled;
	struct stat st;

	return ((how == STALLED_READS || how == STALLED_WITHOUT_NOWAIT ||
	    ((how == STALLED_LARGE_READS || how == STALLED_ONLY_LARGE_READS) && n > LARGE_READ)) &&
	    fstat(fd, &st) == 0 && st.st_dev == device && st.st_nlink > 0);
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
	errno = undo->stalled == STALLED_WITHOUT_NOWAIT ? EOPNOTSUPP : EAGAIN;
	return (-1);
}
#endif

static bool
has_fault(const char *name, uint32_t fault)
{
	return ((undo->faults & fault) != 0 && str_ends(str_of(name), str_of(undo->suffix)));
}

static void
hang(const char *name, uint32_t fault)
{
	while (has_fault(name, fault)) {
		undo->hung = 1;
		(void)poll(NULL, 0, 5);
	}
}

int
hanging_unlinkat(int dir, const char *name, int flags)
{
	hang(name, REMOVAL_HANGS);
	return (real_unlinkat(dir, name, flags));
}

/* As after a failed write of LMDB's meta page. */
int
failing_txn_renew(MDB_txn *txn)
{
	return ((undo->faults & INDEX_FAILS) != 0 ? MDB_PANIC : real_txn_renew(txn));
}

/* As if the last read of a stream's load were late. */
bool
late_news_prefetch(struct js_stream *s)
{
	return ((undo->faults & LOADS_WAIT) != 0 || real_news_prefetch(s));
}

struct store *
small_store_open(struct disk *disk, const struct store_options *options, struct err *err)
{
	struct store_options o = *options;

	if (undo->id_cache != 0)
		o.id_cache = undo->id_cache;
	if (undo->block_bytes != 0)
		o.block_bytes = (uint32_t)undo->block_bytes;
	return (real_store_open(disk, &o, err));
}

int
stalling_openat(int dir, const char *name, int flags, ...)
{
	unsigned mode = 0;
	struct stat st;
	va_list ap;

	va_start(ap, flags);
	if ((flags & O_CREAT) != 0)
		mode = va_arg(ap, unsigned);
	va_end(ap);
	if ((flags & O_CREAT) != 0) {
		hang(name, CREATION_HANGS);
	} else if (has_fault(name, (flags & O_ACCMODE) == O_RDONLY ? READING_FAILS : WRITING_FAILS)) {
		errno = EIO;
		return (-1);
	} else if ((flags & O_ACCMODE) == O_RDONLY) {
		hang(name, READING_HANGS);
	}
	while (undo->stalled == STALLED_OPENS && fstat(dir, &st) == 0 && st.st_dev == device)
		(void)poll(NULL, 0, 5);
	return (real_openat(dir, name, flags, mode));
}

#ifdef __linux__
/* No call of the programs has more than four arguments. */
long
uncached_syscall(long number, ...)
{
	long arg[4];
	va_list ap;

#ifdef SYS_openat2
	if (number == SYS_openat2 && (undo->stalled == STALLED_OPENS || undo->faults != 0)) {
		errno = EAGAIN;
		return (-1);
	}
#endif
	va_start(ap, number);
	for (unsigned i = 0; i < 4; i++)
		arg[i] = va_arg(ap, long);
	va_end(ap);
	return (real_syscall(number, arg[0], arg[1], arg[2], arg[3]));
}
#endif

#if COHERENT_MMAP
static bool
stalls_faults(void)
{
	uint32_t how = undo->stalled;

	return (how == STALLED_READS || how == STALLED_FAULTS);
}

int
uncached_mincore(void *at, size_t n, unsigned char *cached)
{
	size_t page = (size_t)sysconf(_SC_PAGESIZE);

	if (!stalls_faults())
		return (real_mincore(at, n, cached));
	memset(cached, 0, (n + page - 1) / page);
	return (0);
}
#endif
