#include "config.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/disk/disk_shm.h"
#include "common/ring/shm_object.h"
#include "natsd-supervisor/children/volatile.h"
#include "natsd-supervisor/platform/memory_fs.h"

/* ---- a private directory in somebody's tmpfs ---- */

#define DIR_PREFIX "natsd-volatile-"
#define PLACE_MAX 100u /* bytes of its path that leave room for our name */
#define DEPTH_MAX 8u /* of directories in it */

/* Everything in it; dir stays the caller's. */
static void
entries_remove(int dir, unsigned depth)
{
	int copy = openat(dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC), inner;
	DIR *entries = copy == -1 ? NULL : fdopendir(copy);
	struct dirent *d;

	if (entries == NULL) {
		if (copy != -1)
			close(copy);
		return;
	}
	while ((d = readdir(entries)) != NULL) {
		if (strcmp(d->d_name, ".") == 0 || strcmp(d->d_name, "..") == 0 ||
		    unlinkat(dir, d->d_name, 0) == 0 || depth == 0)
			continue;
		inner = openat(dir, d->d_name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
		if (inner == -1)
			continue;
		entries_remove(inner, depth - 1);
		close(inner);
		unlinkat(dir, d->d_name, AT_REMOVEDIR);
	}
	closedir(entries);
}

/* Who uses one has it locked, as long as a process of that tree lives. */
static void
wipe_one(int place, const char *name, unsigned uid)
{
	int dir = openat(place, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	struct stat st;

	if (dir == -1)
		return;
	if (fstat(dir, &st) == 0 && st.st_uid == uid && flock(dir, LOCK_EX | LOCK_NB) == 0) {
		entries_remove(dir, DEPTH_MAX);
		unlinkat(place, name, AT_REMOVEDIR);
	}
	close(dir);
}

/* What supervisors left there that were killed: it would take memory for ever. */
static void
wipe_abandoned(const char *place, unsigned uid)
{
	DIR *entries = opendir(place);
	struct dirent *d;

	while (entries != NULL && (d = readdir(entries)) != NULL)
		if (strncmp(d->d_name, DIR_PREFIX, strlen(DIR_PREFIX)) == 0)
			wipe_one(dirfd(entries), d->d_name, uid);
	if (entries != NULL)
		closedir(entries);
}

/* Locked, and still there: somebody who wipes may have been faster. */
static int
make_locked(struct volatile_store *v, const char *place)
{
	struct stat st;
	int dir;

	for (unsigned i = 0; i < 8; i++) {
		snprintf(v->path, sizeof(v->path), "%s/" DIR_PREFIX "XXXXXX", place);
		if (mkdtemp(v->path) == NULL)
			return (-1);
		dir = open(v->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
		if (dir != -1 && flock(dir, LOCK_EX | LOCK_NB) == 0 && fstat(dir, &st) == 0 &&
		    st.st_nlink > 0)
			return (dir);
		if (dir != -1)
			close(dir);
	}
	return (-1);
}

/* Free bytes of a tmpfs that we may write to; 0 for any other place. */
static uint64_t
room_in(const char *place, unsigned uid)
{
	struct statvfs fs;

	if (place == NULL || strlen(place) > PLACE_MAX || access(place, W_OK | X_OK) != 0 ||
	    !memory_fs_suits(place))
		return (0);
	wipe_abandoned(place, uid);
	if (statvfs(place, &fs) != 0)
		return (0);
	return (fs.f_blocks == 0 ? UINT64_MAX : (uint64_t)fs.f_bavail * (uint64_t)fs.f_frsize);
}

static int
make_dir(struct volatile_store *v, unsigned uid, struct err *e)
{
	const char *const places[] = { "/dev/shm", "/run", "/tmp", getenv("TMPDIR") };
	const char *best = NULL;
	uint64_t room;

	*v = (struct volatile_store){ .kind = VOLATILE_DIR, .fd = -1 };
	for (unsigned i = 0; i < sizeof(places) / sizeof(places[0]); i++)
		if ((room = room_in(places[i], uid)) > v->room) {
			v->room = room;
			best = places[i];
		}
	if (best == NULL)
		return (err_set(e, "memory streams need a writable tmpfs with free space; mount "
		    "one on /dev/shm, /run, /tmp or TMPDIR"));
	if ((v->fd = make_locked(v, best)) == -1)
		return (err_sys(e, "create the directory of memory streams in %s", best));
	return (0);
}

int
volatile_make_dir(struct volatile_store *v, unsigned uid, unsigned gid, struct err *e)
{
	if (make_dir(v, uid, e) != 0)
		return (-1);
	if (geteuid() == 0 && fchown(v->fd, uid, gid) != 0)
		return (err_sys(e, "volatile store: owner"));
	return (0);
}

/* ---- a disk in shared memory ---- */

int
volatile_make_shm(struct volatile_store *v, uint64_t bytes)
{
	*v = (struct volatile_store){ .kind = VOLATILE_SHM, .room = bytes,
		.fd = shm_object_make("natsd-memory-streams", NULL) };
	if (v->fd != -1 && disk_shm_format(v->fd, bytes) != 0)
		volatile_remove(v);
	return (v->fd == -1 ? -1 : 0);
}

/* Of a directory, the growth of its file system stands in: a walk would cost by the number of streams. */
uint64_t
volatile_bytes(const struct volatile_store *v)
{
	struct statvfs fs;
	struct stat st;

	if (v->fd != -1 && v->kind == VOLATILE_SHM && fstat(v->fd, &st) == 0)
		return ((uint64_t)st.st_blocks * 512);
	if (v->fd == -1 || v->kind != VOLATILE_DIR || fstatvfs(v->fd, &fs) != 0 || fs.f_blocks == 0)
		return (0);
	return (v->room - MIN(v->room, (uint64_t)fs.f_bavail * fs.f_frsize));
}

/* ---- the end ---- */

void
volatile_remove(struct volatile_store *v)
{
	if (v->fd == -1)
		return;
	if (v->kind == VOLATILE_DIR) {
		entries_remove(v->fd, DEPTH_MAX);
		rmdir(v->path);
	}
	close(v->fd);
	v->fd = -1;
}

const char *
volatile_text(const struct volatile_store *v)
{
	switch (v->kind) {
	case VOLATILE_SHM:
		return ("shared memory");
	case VOLATILE_DIR:
		return (v->path);
	}
	return ("?");
}
