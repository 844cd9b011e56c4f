#include "config.h"

#include "natsd-supervisor/platform/memory_fs.h"

#include <sys/mount.h>

/* A default installation has no mfs, so a local disk has to do. */
bool
memory_fs_suits(const char *path)
{
	struct statfs fs;

	return (statfs(path, &fs) == 0 && (fs.f_flags & MNT_LOCAL) != 0);
}
