/* OpenBSD's shared memory, which is files in /tmp, with a stand-in for its libc. */
#include "config.h"

#include <sys/stat.h>

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/ring/shm.h"
#include "tests/unit/common/openbsd_stand_in.h"
#include "tests/unit/unit.h"

#define BYTES ((size_t)64 << 20)

static const struct {
	const char *type; /* of the file system at /tmp; NULL: statfs fails */
	bool on_disk;
} mounts[] = { { "ffs", true }, { NULL, true }, { "mfs", false }, { "tmpfs", false } };

static const char *mounted;

int
statfs(const char *path, struct statfs *fs)
{
	if (mounted == NULL || strcmp(path, "/tmp") != 0)
		return (-1);
	snprintf(fs->f_fstypename, sizeof(fs->f_fstypename), "%s", mounted);
	return (0);
}

int
shm_mkstemp(char *pattern)
{
	int fd = mkstemp(pattern);

	unlink(pattern);
	return (fd);
}

START_TEST(punching_writes_nothing)
{
	int fd = shm_make("test", BYTES, NULL);
	uint8_t *all = shm_map(fd, BYTES, true, NULL);
	struct stat before, after;

	ck_assert_ptr_nonnull(all);
	ck_assert_int_eq(fstat(fd, &before), 0);
	ck_assert_int_eq(shm_punch(all, BYTES), 0);
	ck_assert_int_eq(fstat(fd, &after), 0);
	ck_assert_int_eq(after.st_blocks, before.st_blocks);
	shm_unmap(all, BYTES);
	close(fd);
}
END_TEST

START_TEST(a_disk_is_reported)
{
	mounted = mounts[_i].type;
	ck_assert_pstr_eq(shm_disk(), mounts[_i].on_disk ? "/tmp" : NULL);
}
END_TEST

UNIT_MAIN("shm on OpenBSD", tcase_add_test(tc, punching_writes_nothing);
    unit_rows(tc, a_disk_is_reported, mounts);)
