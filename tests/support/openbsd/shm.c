/* OpenBSD's shared memory, on a machine that has an mfs on /tmp; see lib/libc/gen/shm_open.c. */
#include "config.h"

#include <sys/mman.h>

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "tests/unit/common/openbsd_stand_in.h"

/* /dev/shm stands for the mfs.  On a disk, a write to a ring would wait for the writeback of its page. */
int
shm_mkstemp(char *pattern)
{
	int fd = open("/dev/shm", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);

	return (fd != -1 ? fd : mkostemp(pattern, O_CLOEXEC));
}

int
statfs(const char *path, struct statfs *fs)
{
	(void)path;
	snprintf(fs->f_fstypename, sizeof(fs->f_fstypename), "mfs");
	return (0);
}

#define shm_unlink unlink
#include "common/ring/shm_openbsd.c" /* NOLINT(bugprone-suspicious-include) */
