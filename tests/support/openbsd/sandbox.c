/* OpenBSD's sandbox, compiled against the stand-ins. */
#include "config.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tests/support/openbsd/stand_ins.h"

/* OpenBSD's etc/mtree/4.4BSD.dist has /var/empty.  Debian lacks it, and a removed directory is as empty. */
static int
openbsd_chroot(const char *path)
{
	char empty[] = "/dev/shm/natsd-empty-XXXXXX";

	if (strcmp(path, "/var/empty") != 0)
		return (chroot(path));
	return (mkdtemp(empty) == NULL || chdir(empty) != 0 || rmdir(empty) != 0 ? -1 : chroot("."));
}

#define chroot openbsd_chroot
#include "common/sandbox/sandbox_openbsd.c" /* NOLINT(bugprone-suspicious-include) */
