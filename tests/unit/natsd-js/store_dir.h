/*
 * store_dir - a directory of the machine's, for tests that need one; gone at the end.
 */
#ifndef TESTS_UNIT_STORE_DIR_H
#define TESTS_UNIT_STORE_DIR_H

#include <assert.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "tests/unit/natsd-js/any_disk.h"

#define STORE_DIR_INIT "/dev/shm/natsd-XXXXXX"
#define STORE_DIR_ON_DISK "/tmp/natsd-st-XXXXXX"
#define STORE_DIR_ROOM (UINT64_C(1) << 30)

static_assert(sizeof(STORE_DIR_ON_DISK) <= sizeof(STORE_DIR_INIT), "one takes the place of the other");

/*
 * Makes the directory, in memory where that has room: the calls are the same, and who does not ask what a disk
 * is like need not wait for its syncs.  path: STORE_DIR_INIT, which becomes the name; NULL when there is none.
 */
static inline char *
store_dir_make(char *path)
{
	struct statvfs fs;

	if (statvfs("/dev/shm", &fs) != 0 || (uint64_t)fs.f_bavail * fs.f_frsize < STORE_DIR_ROOM)
		memcpy(path, STORE_DIR_ON_DISK, sizeof(STORE_DIR_ON_DISK));
	return (mkdtemp(path));
}

static inline int
store_dir_remove_one(const char *name, const struct stat *st, int type, struct FTW *where)
{
	(void)st;
	(void)type;
	(void)where;
	return (remove(name));
}

static inline struct disk *
store_dir_open(const char *path)
{
	return (any_disk_in(path));
}

static inline void
store_dir_remove(const char *path)
{
	nftw(path, store_dir_remove_one, 16, FTW_DEPTH | FTW_PHYS);
}

#endif
