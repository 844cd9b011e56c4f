#include "config.h"

#include "natsd-supervisor/children/store_dir.h"

#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/mono.h"
#include "common/options/options.h"
#include "common/disk/disk.h"
#include "common/sandbox/sandbox.h"

#define OPEN_DIR (O_RDONLY | O_DIRECTORY | O_CLOEXEC)
#define LOCK_WAIT_MS 2000 /* natsd-js of a server that was just killed may still be exiting */
#define LOCK_STEP_MS 2
#define DEPTH_MAX 8u
#define STAT_BLOCK_BYTES 512u
#define FULL_DISK_BYTES ((uint64_t)8 << 20)
#define UNKNOWN_DISK_BYTES (UINT64_C(1) << 40)
#define ADVICE_WRITABLE "; make it writable or choose another store_dir"

/* ---- reading directories ---- */

static DIR *
list_open(int at, const char *name)
{
	int fd = openat(at, name, OPEN_DIR);
	DIR *list = fd == -1 ? NULL : fdopendir(fd);

	if (list == NULL && fd != -1)
		close(fd);
	return (list);
}

static const char *
list_next(DIR *list)
{
	const struct dirent *d;

	while ((d = readdir(list)) != NULL)
		if (strcmp(d->d_name, ".") != 0 && strcmp(d->d_name, "..") != 0 &&
		    strcmp(d->d_name, "lost+found") != 0)
			return (d->d_name);
	return (NULL);
}

static bool
has_entries(int at, const char *name)
{
	DIR *list = list_open(at, name);
	bool any = list != NULL && list_next(list) != NULL;

	if (list != NULL)
		closedir(list);
	return (any);
}

static uint64_t
bytes_below(int at, const char *name, unsigned depth)
{
	DIR *list = list_open(at, name);
	uint64_t bytes = 0;
	const char *entry;
	struct stat st;

	if (list == NULL)
		return (0);
	while ((entry = list_next(list)) != NULL) {
		if (fstatat(dirfd(list), entry, &st, AT_SYMLINK_NOFOLLOW) != 0)
			continue;
		bytes += (uint64_t)st.st_blocks * STAT_BLOCK_BYTES;
		if (S_ISDIR(st.st_mode) && depth > 0)
			bytes += bytes_below(dirfd(list), entry, depth - 1);
	}
	closedir(list);
	return (bytes);
}

void
store_dir_space(int dir, uint64_t *bytes, uint64_t *free_bytes)
{
	struct statvfs fs;

	*bytes = *free_bytes = 0;
	if (fstatvfs(dir, &fs) != 0)
		return;
	*free_bytes = (uint64_t)fs.f_bavail * fs.f_frsize;
	*bytes = (uint64_t)(fs.f_blocks - fs.f_bfree) * fs.f_frsize + *free_bytes;
}

uint64_t
store_dir_capacity(int dir)
{
	struct statvfs fs;

	if (fstatvfs(dir, &fs) != 0 || fs.f_blocks == 0)
		return (UNKNOWN_DISK_BYTES);
	/* The limit outlasts whatever fills the disk at the moment. */
	if ((uint64_t)fs.f_bavail * fs.f_frsize < FULL_DISK_BYTES)
		return ((uint64_t)fs.f_blocks * fs.f_frsize);
	return ((uint64_t)fs.f_bavail * fs.f_frsize + bytes_below(dir, ".", DEPTH_MAX));
}

/* ---- opening ---- */

/* The new name is synced: a power cut must not take the whole store with it. */
static int
make_one(const char *path)
{
	char above[PATH_MAX + sizeof("/..")];
	int parent, rc;

	if (mkdir(path, 0700) != 0)
		return (errno == EEXIST ? 0 : -1);
	snprintf(above, sizeof(above), "%s/..", path);
	if ((parent = open(above, OPEN_DIR)) == -1)
		return (-1);
	rc = fsync(parent) == 0 || errno == EINVAL ? 0 : -1;
	close(parent);
	return (rc);
}

static int
make_all(char *path)
{
	int rc = 0;

	for (char *at = strchr(path + 1, '/'); at != NULL && rc == 0; at = strchr(at + 1, '/')) {
		*at = '\0';
		rc = make_one(path);
		*at = '/';
	}
	return (rc == 0 ? make_one(path) : rc);
}

static int
in_use(const char *path, struct err *e)
{
	err_set(e, "storage directory \"%s\" is in use by another process; stop it or choose "
	    "another store_dir", path);
	e->sys = EWOULDBLOCK;
	return (-1);
}

static int
lock(int dir, const char *path, struct err *e)
{
	struct mono until = mono_add_ms(mono_now(), LOCK_WAIT_MS);

	while (flock(dir, LOCK_EX | LOCK_NB) != 0) {
		if (errno != EWOULDBLOCK)
			return (err_sys(e, "lock storage directory \"%s\"", path));
		if (!mono_before(mono_now(), until))
			return (in_use(path, e));
		poll(NULL, 0, LOCK_STEP_MS);
	}
	return (0);
}

/* Root may lack the right to write where natsd-js will; then only a read-only mount counts. */
static bool
is_writable(int dir, const struct stat *st)
{
	return ((st->st_mode & S_IWUSR) != 0 && (faccessat(dir, ".", W_OK | X_OK, 0) == 0 ||
	    (errno == EACCES && sandbox_separates_users())));
}

/* Only an empty directory changes its owner, and never one that a symbolic link leads to. */
static int
give_to(enum role owner, int dir, const char *path, struct err *e)
{
	unsigned uid = sandbox_user_id(owner), gid = sandbox_group_id(owner);
	struct stat st, name;

	if (fstat(dir, &st) != 0 || lstat(path, &name) != 0)
		return (err_sys(e, "storage directory \"%s\"", path));
	if (!is_writable(dir, &st))
		return (err_set(e, "storage directory is not writable: \"%s\"" ADVICE_WRITABLE,
		    path));
	if (!sandbox_separates_users() || st.st_uid == uid)
		return (0);
	if (has_entries(dir, ".") || name.st_dev != st.st_dev || name.st_ino != st.st_ino)
		return (err_set(e, "storage directory does not belong to the user of %s; "
		    "run: chown -R %u:%u \"%s/\"", role_program(owner), uid, gid, path));
	if (fchmod(dir, 0700) != 0 || fchown(dir, uid, gid) != 0)
		return (err_sys(e, "give storage directory \"%s\" to the user of %s", path,
		    role_program(owner)));
	return (0);
}

static int
unusable(const char *verb, const char *path, struct err *e)
{
	struct err why;

	err_sys(&why, "could not %s storage directory \"%s\"", verb, path);
	err_set(e, "%s" ADVICE_WRITABLE, why.text);
	if (disk_is_at_fault(&why))
		*e = why;
	return (-1);
}

int
store_dir_open(const char *store_dir, enum role owner, struct err *e)
{
	const char *name = owner == ROLE_JS ? OPTIONS_STORE_NAME : role_program(owner);
	char path[PATH_MAX];
	int dir;

	if (snprintf(path, sizeof(path), "%s/%s", store_dir, name) >= (int)sizeof(path))
		return (err_set(e, "the path of the storage directory is too long"));
	if (make_all(path) != 0 && errno != ENOTDIR)
		return (unusable("create", path, e));
	if ((dir = open(path, OPEN_DIR)) == -1 && errno == ENOTDIR)
		return (err_set(e, "storage directory is not a directory: \"%s\"; choose another "
		    "store_dir", path));
	if (dir == -1)
		return (unusable("open", path, e));
	if (lock(dir, path, e) != 0 || give_to(owner, dir, path, e) != 0) {
		close(dir);
		return (-1);
	}
	return (dir);
}

int
store_dir_claim(const char *store_dir, struct err *e)
{
	char path[PATH_MAX];
	int dir;

	snprintf(path, sizeof(path), "%s", store_dir);
	if (make_all(path) != 0)
		return (unusable("create", store_dir, e));
	if ((dir = open(store_dir, OPEN_DIR)) == -1)
		return (unusable("open", store_dir, e));
	if (flock(dir, LOCK_EX | LOCK_NB) == 0)
		return (dir);
	if (errno == EWOULDBLOCK)
		in_use(store_dir, e);
	else
		err_sys(e, "lock storage directory \"%s\"", store_dir);
	close(dir);
	return (-1);
}
