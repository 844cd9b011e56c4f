/* What common/ring/shm_openbsd.c needs of OpenBSD's libc.  test_shm_openbsd.c has the functions. */
#ifndef TESTS_UNIT_OPENBSD_STAND_IN_H
#define TESTS_UNIT_OPENBSD_STAND_IN_H

#define statfs openbsd_statfs

struct statfs {
	char f_fstypename[16];
};

int statfs(const char *path, struct statfs *);
int shm_mkstemp(char *pattern);

#endif
