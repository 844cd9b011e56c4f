#include "config.h"

#include "natsd-supervisor/platform/memory_fs.h"

#include <sys/statfs.h>

#include <linux/magic.h>

bool
memory_fs_suits(const char *path)
{
	struct statfs fs;

	return (statfs(path, &fs) == 0 && fs.f_type == TMPFS_MAGIC);
}
