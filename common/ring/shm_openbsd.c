/*
 * An object is an unlinked file in /tmp.  There are no seals: a peer that shrinks the object causes
 * our SIGBUS, and both sides are replaced.
 */
#include "config.h"

#include <sys/types.h>
#include <sys/mman.h>
#include <sys/mount.h>

#include <string.h>

#include "common/ring/shm_object.h"

#define FOLDER "/tmp" /* where shm_mkstemp(3) puts its files, whatever the name */

int
shm_object_make(const char *name, struct err *err)
{
	char path[] = FOLDER "/natsd.XXXXXXXXXX";
	int fd = shm_mkstemp(path);

	if (fd == -1)
		return (err_sys(err, "shared memory %s", name));
	shm_unlink(path);
	return (fd);
}

int
shm_object_seal(int fd, bool contents, struct err *err)
{
	(void)fd;
	(void)contents;
	(void)err;
	return (0);
}

int
shm_object_sealed(int fd, bool contents, struct err *err)
{
	(void)fd;
	(void)contents;
	(void)err;
	return (0);
}

/* A file cannot give pages back, and writing zeros would allocate all of them. */
int
shm_punch(void *from, size_t n)
{
	(void)from;
	(void)n;
	return (0);
}

const char *
shm_disk(void)
{
	struct statfs fs;

	if (statfs(FOLDER, &fs) != 0)
		return (FOLDER);
	return (strcmp(fs.f_fstypename, "mfs") == 0 || strcmp(fs.f_fstypename, "tmpfs") == 0 ? NULL : FOLDER);
}
