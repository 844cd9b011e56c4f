/*
 * The disk as a program sees it.  The files are real; their delays, failures and space are
 * simulated, and each write is noted until its sync, so that a power cut can take it back.
 *
 * Only descriptors from openat() are concerned.  That leaves out shared memory, and the files of
 * LMDB, which makes its own calls.
 */
#include "config.h"

#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <unistd.h>

#include "common/base/mono.h"
#include "common/base/str.h"
#include "tests/sim/cluster/shim/shim.h"

#define DESCRIPTORS_MAX 4096
#define HUNG_POLL_NS (100 * NS_PER_MS)

static uint8_t kinds[DESCRIPTORS_MAX];

ssize_t real_pread(int, void *, size_t, off_t) __asm__("__real_pread");

static enum file_kind
kind_of(int fd)
{
	return (fd >= 0 && fd < DESCRIPTORS_MAX ? kinds[fd] : NOT_ON_DISK);
}

static enum file_kind
kind_of_name(const char *name)
{
	if (str_ends(str_of(name), STR(".ids")) || str_ends(str_of(name), STR(".spill")))
		return (IDS_FILE);
	return (str_ends(str_of(name), STR(".blk")) ? BLOCK_FILE : str_ends(str_of(name), STR("state")) ? STATE_FILE : ORDINARY_FILE);
}

static int
fail(int error)
{
	errno = error;
	return (-1);
}

/* ---- delays and failures ---- */

/* Lets a call take about that long.  false: it fails. */
static bool
perform(enum file_kind kind, enum disk_failure call, int64_t ns)
{
	const struct disk_faults *f = &own_process->faults;

	if (ns > 0)
		shim_sleep(dice_between(&own_process->dice, ns / 2, ns * 3 / 2));
	while (f->hung)
		shim_sleep(HUNG_POLL_NS);
	return ((f->failing & call) == 0 || (f->only != 0 && kind != f->only) ||
	    !dice_percent(&own_process->dice, f->percent));
}

static bool
perform_read(int fd)
{
	return (kind_of(fd) == NOT_ON_DISK ||
	    perform(kind_of(fd), FAIL_READS, own_process->faults.delay_ns / 8));
}

static bool
perform_write(enum file_kind kind)
{
	return (perform(kind, FAIL_WRITES, dice_percent(&own_process->dice, 10) ? NS_PER_US : 0));
}

/* ---- space, and what is not synced ---- */

static bool
take_space(int64_t bytes)
{
	if (bytes > 0 && bytes > own_machine->free_bytes)
		return (false);
	own_machine->free_bytes -= bytes;
	return (true);
}

static void
note_write(int fd, const struct stat *st, int64_t at, int64_t bytes)
{
	struct machine *m = own_machine;
	struct unsynced u = { .inode = st->st_ino, .at = at, .bytes = bytes,
		.kept = MAX(0, MIN(bytes, st->st_size - at)), .old_size = st->st_size,
		.offset = m->before_used };

	if (!lockstep->tuning.tracks_unsynced)
		return;
	if (m->unsynced_count == UNSYNCED_MAX || (size_t)u.kept > UNSYNCED_BYTES - m->before_used)
		lockstep_fail("too many writes without a sync");
	if (u.kept > 0 && real_pread(fd, m->before + u.offset, (size_t)u.kept, at) != u.kept)
		lockstep_fail("a file cannot be read");
	m->before_used += (size_t)u.kept;
	m->unsynced[m->unsynced_count++] = u;
}

static void
forget_writes(uint64_t inode)
{
	struct machine *m = own_machine;
	unsigned count = 0;

	m->before_used = 0;
	for (unsigned i = 0; i < m->unsynced_count; i++) {
		if (m->unsynced[i].inode == inode)
			continue;
		m->before_used = m->unsynced[i].offset + (size_t)m->unsynced[i].kept;
		m->unsynced[count++] = m->unsynced[i];
	}
	m->unsynced_count = count;
}

/* Before a name is removed or replaced. */
static void
release_file(int dir, const char *name)
{
	struct stat st;

	if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) != 0 || !S_ISREG(st.st_mode))
		return;
	forget_writes(st.st_ino);
	if ((st.st_mode & S_IXUSR) != 0) {
		(void)take_space(-st.st_size);
		own_machine->free_inodes++;
	}
}

/* Before a name is made, unless it exists. */
static bool
take_inode(int dir, const char *name)
{
	if (faccessat(dir, name, F_OK, 0) == 0)
		return (true);
	if (own_machine->free_inodes <= 0)
		return (false);
	own_machine->free_inodes--;
	return (true);
}

/* ---- names ---- */

/* The files whose space is counted carry S_IXUSR; those of LMDB do not. */
WRAP(int, openat, (int dir, const char *name, int flags, ...))
{
	bool creates = (flags & O_CREAT) != 0;
	int fd;

	if (creates && !perform_write(kind_of_name(name)))
		return (fail(EIO));
	if (creates && (own_machine->free_bytes <= 0 || !take_inode(dir, name)))
		return (fail(ENOSPC));
	if ((fd = real_openat(dir, name, flags, 0700)) >= DESCRIPTORS_MAX)
		lockstep_fail("too many descriptors");
	if (fd >= 0)
		kinds[fd] = (uint8_t)kind_of_name(name);
	return (fd);
}

/* Only bounded_read.c calls this, to open a file that the system has in its cache. */
WRAP(long, syscall, (long number, ...))
{
	va_list ap;
	long a[6];

	va_start(ap, number);
	for (unsigned i = 0; i < 6; i++)
		a[i] = va_arg(ap, long);
	va_end(ap);
	if (number != SYS_futex)
		return (fail(ENOSYS));
	return (real_syscall(number, a[0], a[1], a[2], a[3], a[4], a[5]));
}

WRAP(int, close, (int fd))
{
	if (kind_of(fd) != NOT_ON_DISK)
		kinds[fd] = NOT_ON_DISK;
	bell_forget(fd);
	return (real_close(fd));
}

WRAP(int, closedir, (DIR *dir))
{
	kinds[dirfd(dir)] = NOT_ON_DISK;
	return (real_closedir(dir));
}

WRAP(int, mkdirat, (int dir, const char *name, mode_t mode))
{
	if (!perform_write(ORDINARY_FILE))
		return (fail(EIO));
	return (take_inode(dir, name) ? real_mkdirat(dir, name, mode) : fail(ENOSPC));
}

WRAP(int, unlinkat, (int dir, const char *name, int flags))
{
	if (!perform_write(kind_of_name(name)))
		return (fail(EIO));
	release_file(dir, name);
	if (real_unlinkat(dir, name, flags) != 0)
		return (-1);
	own_machine->free_inodes += (flags & AT_REMOVEDIR) != 0;
	return (0);
}

WRAP(int, renameat, (int from_dir, const char *from, int to_dir, const char *to))
{
	if (!perform_write(kind_of_name(to)))
		return (fail(EIO));
	if (faccessat(from_dir, from, F_OK, 0) == 0)
		release_file(to_dir, to);
	return (real_renameat(from_dir, from, to_dir, to));
}

/* ---- contents ---- */

WRAP(ssize_t, pread, (int fd, void *to, size_t n, off_t at))
{
	return (perform_read(fd) ? real_pread(fd, to, n, at) : fail(EIO));
}

/* What pread() becomes with _FORTIFY_SOURCE. */
WRAP(ssize_t, __pread_chk, (int fd, void *to, size_t n, off_t at, size_t room)) /* NOLINT */
{
	return (perform_read(fd) ? real___pread_chk(fd, to, n, at, room) : fail(EIO));
}

WRAP(ssize_t, preadv, (int fd, const struct iovec *iov, int n, off_t at))
{
	return (perform_read(fd) ? real_preadv(fd, iov, n, at) : fail(EIO));
}

/* With RWF_NOWAIT: it reads only from the page cache. */
WRAP(ssize_t, preadv2, (int fd, const struct iovec *iov, int n, off_t at, int flags))
{
	(void)flags;
	if ((own_process->faults.failing & FAIL_READS) != 0 ||
	    dice_percent(&own_process->dice, lockstep->tuning.miss_percent))
		return (fail(EAGAIN));
	return (real_preadv(fd, iov, n, at));
}

WRAP(ssize_t, pwritev, (int fd, const struct iovec *iov, int n, off_t at))
{
	struct stat st;
	int64_t bytes = 0;

	if (kind_of(fd) == NOT_ON_DISK)
		return (real_pwritev(fd, iov, n, at));
	if (!perform_write(kind_of(fd)) || fstat(fd, &st) != 0)
		return (fail(EIO));
	for (int i = 0; i < n; i++)
		bytes += (int64_t)iov[i].iov_len;
	if (st.st_nlink > 0 && !take_space(MAX(0, at + bytes - st.st_size)))
		return (fail(ENOSPC));
	if (st.st_nlink > 0)
		note_write(fd, &st, at, bytes);
	return (real_pwritev(fd, iov, n, at));
}

WRAP(int, ftruncate, (int fd, off_t size))
{
	struct stat st;

	if (kind_of(fd) == NOT_ON_DISK)
		return (real_ftruncate(fd, size));
	if (!perform_write(kind_of(fd)) || fstat(fd, &st) != 0)
		return (fail(EIO));
	return (take_space(size - st.st_size) ? real_ftruncate(fd, size) : fail(ENOSPC));
}

/* A store allocates only empty files.  A hole reads the same, and takes no memory. */
WRAP(int, fallocate, (int fd, int mode, off_t at, off_t bytes))
{
	if (kind_of(fd) == NOT_ON_DISK)
		return (real_fallocate(fd, mode, at, bytes));
	return (own_process->faults.cannot_allocate ? fail(EOPNOTSUPP) : wrap_ftruncate(fd, at + bytes));
}

/* Whether the real file system takes O_DIRECT must not matter. */
WRAP(int, fcntl, (int fd, int command, ...))
{
	va_list ap;
	long argument;

	va_start(ap, command);
	argument = va_arg(ap, long);
	va_end(ap);
	if (command == F_SETFL && kind_of(fd) != NOT_ON_DISK)
		return (0);
	return (real_fcntl(fd, command, argument));
}

WRAP(int, fdatasync, (int fd))
{
	struct stat st;

	if (!perform(kind_of(fd), FAIL_SYNCS,
	    own_machine->sync_ns + own_process->faults.delay_ns) || fstat(fd, &st) != 0)
		return (fail(EIO));
	forget_writes(st.st_ino);
	return (0);
}

WRAP(int, fsync, (int fd))
{
	return (wrap_fdatasync(fd));
}

WRAP(int, sync_file_range, (int fd, off_t at, off_t bytes, unsigned flags))
{
	(void)at;
	(void)bytes;
	(void)flags;
	return (perform(kind_of(fd), FAIL_SYNCS, 0) ? 0 : fail(EIO));
}

WRAP(int, fstatvfs, (int fd, struct statvfs *st))
{
	(void)fd;
	*st = (struct statvfs){ .f_frsize = 1, .f_blocks = (fsblkcnt_t)own_machine->volume_bytes,
		.f_bavail = (fsblkcnt_t)MAX(0, own_machine->free_bytes + own_machine->beyond_quota), .f_files = VOLUME_INODES,
		.f_ffree = (fsfilcnt_t)own_machine->free_inodes, .f_favail = (fsfilcnt_t)own_machine->free_inodes };
	return (0);
}
