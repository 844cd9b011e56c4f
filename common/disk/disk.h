/*
 * disk - the only way from the journal and the store to a file: one table of functions, three
 * bodies.
 *
 * disk_posix	 the machine's file system
 * disk_shm	 files in one object of shared memory, for memory streams (disk_shm.h)
 * disk_coded	 another disk, on which files are compressed and sealed (disk_coded.h)
 *
 * tests/support has two more: files in memory that model a power cut, and calls that fail.
 *
 * Every call goes through the table, so that every one of them can be made to fail in a test
 * (faults.md 4).  No mapped writing.  Handles are small numbers that the disk hands out;
 * directories are opened beneath directories, and a name is one component: never empty, no '/', not
 * "." or "..", at most DISK_NAME_MAX bytes.  Another name is a bug of the caller, not input.
 *
 * Calls return -1 with errno on failure.  "Durable" after disk_sync() of the file returned 0, and,
 * for a name that was made, moved or removed, after disk_sync() of its directory did.
 *
 * Any thread; one handle may be read by several threads at once.
 */
#ifndef COMMON_DISK_H
#define COMMON_DISK_H

#include <errno.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>
#include <sys/uio.h>

#include "common/base/err.h"
#include "common/disk/file_map.h"

#define DISK_NAME_MAX 63
#define DISK_SECTOR 512u /* what a torn write is a multiple of */
#define DISK_PAGE 4096u	 /* what a direct write is a multiple of, in length and offset */

enum disk_open {
	DISK_DIR,    /* a directory that exists */
	DISK_READ,   /* a file that exists */
	DISK_WRITE,  /* the same, for reading and writing */
	DISK_CREATE, /* a file that must not exist yet, for reading and writing */
	DISK_CREATE_PACKED, /* the same; its bytes may be compressed, where the disk can do that */
};

static inline bool
disk_open_creates(enum disk_open how)
{
	return (how == DISK_CREATE || how == DISK_CREATE_PACKED);
}

/* What a call is, for fault plans and counters. */
enum disk_call {
	DISK_CALL_OPEN,
	DISK_CALL_READ,
	DISK_CALL_WRITE,
	DISK_CALL_SYNC,
	DISK_CALL_TRUNCATE,
	DISK_CALL_RENAME,
	DISK_CALL_UNLINK,
	DISK_CALL_MKDIR,
	DISK_CALL_LIST,
	DISK_CALL_OTHER,
};
#define DISK_CALLS ((unsigned)DISK_CALL_OTHER + 1)

struct disk; /* the head of whatever a body keeps */

/* One entry of a directory: return true to go on. */
typedef bool disk_list_fn(void *arg, const char *name, bool is_dir);

struct disk_ops {
	int (*open)(struct disk *, int dir, const char *name, enum disk_open);
	int (*close)(struct disk *, int handle);
	ssize_t (*pread)(struct disk *, int handle, void *, size_t, uint64_t at);
	ssize_t (*pwritev)(struct disk *, int handle, const struct iovec *, int n, uint64_t at);
	/* disk_read_direct, disk_writev_direct; NULL: pread, pwritev. */
	ssize_t (*pread_direct)(struct disk *, int handle, void *, size_t, uint64_t at);
	ssize_t (*pwritev_direct)(struct disk *, int handle, const struct iovec *, int n, uint64_t at);
	int (*allocate)(struct disk *, int handle, uint64_t bytes); /* disk_allocate; NULL: it cannot */
	/* disk_erase; NULL: bytes that are written stand in the place of those before them. */
	int (*erase)(struct disk *, int handle, const void *, size_t n, uint64_t at);
	int (*push)(struct disk *, int handle); /* disk_push; NULL: nothing to be done */
	int (*sync)(struct disk *, int handle);
	int (*truncate)(struct disk *, int handle, uint64_t bytes);
	int (*size)(struct disk *, int handle, uint64_t *bytes);
	/* disk_map; NULL: this disk cannot. */
	int (*map)(struct disk *, int handle, size_t n, struct file_map *);
	int (*rename)(struct disk *, int from_dir, const char *from, int to_dir, const char *to);
	int (*unlink)(struct disk *, int dir, const char *name, bool is_dir);
	int (*mkdir)(struct disk *, int dir, const char *name);
	int (*list)(struct disk *, int dir, disk_list_fn *, void *arg);
	int (*lock)(struct disk *, int handle);
	int (*space)(struct disk *, int dir, uint64_t *bytes);
	void (*free)(struct disk *);
};

struct disk {
	const struct disk_ops *ops;
};

/* disk_posix - the files beneath dirfd, which becomes the handle `root` of disk_root(); yours to
 * disk_free().  NULL: no memory (dirfd is then still yours).
 * disk_posix_unbounded - the same for a file system in memory, which takes no part in bounded reads. */
struct disk *disk_posix(int dirfd);
struct disk *disk_posix_unbounded(int dirfd);
bool disk_is_directory(int fd); /* as disk_posix needs it; -1 is none */

/* disk_is_at_fault - the error says that the disk is full or fails, which may pass without a change of ours. */
static inline bool
disk_is_at_fault(const struct err *err)
{
	return (err->sys == ENOSPC || err->sys == EDQUOT || err->sys == EIO);
}

/* disk_root - the handle of the directory everything lies beneath; never closed by callers. */
#define DISK_ROOT 0

void disk_free(struct disk *); /* NULL is fine */

/*
 * disk_open - a handle, yours to disk_close; -1.  Symbolic links are not followed.
 * disk_close - preserves errno; -1 and DISK_ROOT are ignored.
 */
int disk_open(struct disk *, int dir, const char *name, enum disk_open);
void disk_close(struct disk *, int handle);

/*
 * disk_read_all - exactly n bytes at `at`; fewer (end of file) is -1 with ENODATA.
 * disk_read - up to n bytes; fewer only at the end of the file.
 * disk_write_all - all n bytes; disk_writev_all - all of the vector, which it may change.
 */
int disk_read_all(struct disk *, int handle, void *, size_t n, uint64_t at);
ssize_t disk_read(struct disk *, int handle, void *, size_t n, uint64_t at);
int disk_write_all(struct disk *, int handle, const void *, size_t n, uint64_t at);
int disk_writev_all(struct disk *, int handle, struct iovec *, int n, uint64_t at);

/*
 * disk_writev_direct - disk_writev_all for bytes that will not be read soon.  Their whole pages bypass the
 *	page cache where the system allows it, which takes a fraction of the processor time, but waits for
 *	the device.  They still need disk_sync.  No other thread may use the handle meanwhile.
 * disk_read_direct - disk_read in the same way, for what was written so.  It takes effect if memory and offset
 *	are multiples of DISK_PAGE.
 * disk_allocate - gives an empty file that size and the space for it without writing; it reads as zeros.
 *	-1 with ENOTSUP: this disk or file system cannot.
 */
int disk_writev_direct(struct disk *, int handle, struct iovec *, int n, uint64_t at);
ssize_t disk_read_direct(struct disk *, int handle, void *, size_t n, uint64_t at);
int disk_allocate(struct disk *, int handle, uint64_t bytes);

/* disk_part - one part of a vector that is only written from. */
static inline struct iovec
disk_part(const void *from, size_t n)
{
	union {
		const void *given;
		void *base;
	} p = { .given = from };

	return ((struct iovec){ .iov_base = p.base, .iov_len = n });
}

/*
 * disk_map - the first n bytes of a file, for who reads many small pieces of it: a system call for each takes
 *	several times as long as the bytes do.  Yours to file_map_close(); may outlive the handle.  -1: this
 *	disk or file cannot be read like that, or not all of it is there.
 */
int disk_map(struct disk *, int handle, size_t n, struct file_map *);

/*
 * disk_erase - n bytes in the place of others of the file, which nobody can read in it any more once it is
 *	synced.  0, -1.
 */
int disk_erase(struct disk *, int handle, const void *, size_t n, uint64_t at);

/*
 * disk_push - what was written to the file begins its way to the medium; what began it at the last push has
 *	arrived.  Between the parts of a large write it keeps the queue short, in which others wait for
 *	their sync.  Nothing is durable without disk_sync.  -1: as if that had failed.
 */
int disk_push(struct disk *, int handle);
int disk_sync(struct disk *, int handle); /* never retry it: see ARCHITECTURE.md 6 */
int disk_truncate(struct disk *, int handle, uint64_t bytes);
int disk_size(struct disk *, int handle, uint64_t *bytes);

int disk_rename(struct disk *, int from_dir, const char *from, int to_dir, const char *to);
int disk_unlink(struct disk *, int dir, const char *name);
int disk_rmdir(struct disk *, int dir, const char *name);
int disk_mkdir(struct disk *, int dir, const char *name); /* mode 0700 */
int disk_list(struct disk *, int dir, disk_list_fn *, void *arg); /* without "." and "..": 0, -1 */

/* disk_lock - an exclusive lock that lives as long as the handle; -1 with EWOULDBLOCK: held. */
int disk_lock(struct disk *, int handle);

/* disk_space - bytes that may still be written, as far as the system tells: none without inodes, and DISK_UNLIMITED on a
 * file system that states no size.  Most quotas do not show. */
#define DISK_UNLIMITED (UINT64_C(1) << 60)
int disk_space(struct disk *, int dir, uint64_t *bytes);

/*
 * disk_open_dir - opens the directory, which is made when it is absent; its parent is synced.
 * disk_replace - the file `name` holds exactly these bytes, or what it held before: written to
 *	name.new, synced, renamed, directory synced.  0; -1 with a reason.
 * disk_replacev - the same, of a vector, which it may change.
 * disk_load - all of a file of at most max bytes in a malloc'ed block, yours; NULL with errno:
 *	ENOENT absent, EFBIG too large.
 */
int disk_open_dir(struct disk *, int dir, const char *name, struct err *);
int disk_replace(struct disk *, int dir, const char *name, const void *, size_t, struct err *);
int disk_replacev(struct disk *, int dir, const char *name, struct iovec *, int n, struct err *);
uint8_t *disk_load(struct disk *, int dir, const char *name, size_t max, size_t *n);

#endif
