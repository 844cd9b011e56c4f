#include "config.h"

#include <sys/mman.h>

#include <errno.h>
#include <fcntl.h>
#include <stddef.h>

#include "common/ring/shm_object.h"

#ifndef MFD_NOEXEC_SEAL
#define MFD_NOEXEC_SEAL 8u /* vm.memfd_noexec=2 demands it */
#endif
#define SEALS_SIZE (F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL)

int
shm_object_make(const char *name, struct err *err)
{
	int fd = memfd_create(name, MFD_CLOEXEC | MFD_ALLOW_SEALING | MFD_NOEXEC_SEAL);

	if (fd == -1 && errno == EINVAL) /* before Linux 6.3 */
		fd = memfd_create(name, MFD_CLOEXEC | MFD_ALLOW_SEALING);
	return (fd == -1 ? err_sys(err, "memfd %s", name) : fd);
}

int
shm_object_seal(int fd, bool contents, struct err *err)
{
	int seals = SEALS_SIZE | (contents ? F_SEAL_WRITE : 0);

	return (fcntl(fd, F_ADD_SEALS, seals) == -1 ? err_sys(err, "seal") : 0);
}

int
shm_object_sealed(int fd, bool contents, struct err *err)
{
	int want = contents ? F_SEAL_SHRINK | F_SEAL_WRITE : SEALS_SIZE;
	int seals = fcntl(fd, F_GET_SEALS);

	if (seals == -1)
		return (err_sys(err, "seals of the memory"));
	if ((seals & want) != want)
		return (err_set(err, "the memory lacks seals (has %#x, needs %#x)",
		    (unsigned)seals, (unsigned)want));
	return (0);
}

int
shm_punch(void *from, size_t n)
{
	return (madvise(from, n, MADV_REMOVE));
}

const char *
shm_disk(void)
{
	return (NULL);
}
