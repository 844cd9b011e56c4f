#include "config.h"

#include "natsd-supervisor/platform/memory_fs.h"

#include <sys/statfs.h>
#include <sys/syscall.h>

#include <fcntl.h>
#include <linux/magic.h>
#include <linux/mount.h>
#include <stdio.h>
#include <unistd.h>

static int
configure_mount(int fs, uint64_t bytes)
{
	char size[32];

	snprintf(size, sizeof(size), "%llu", (unsigned long long)bytes);
	if (syscall(SYS_fsconfig, fs, FSCONFIG_SET_STRING, "size", size, 0) != 0 ||
	    syscall(SYS_fsconfig, fs, FSCONFIG_SET_STRING, "mode", "0700", 0) != 0)
		return (-1);
	return ((int)syscall(SYS_fsconfig, fs, FSCONFIG_CMD_CREATE, NULL, NULL, 0));
}

/* What fsmount gives only names the place (O_PATH): owners and landlock want it opened. */
static int
open_root(int mount)
{
	int fd = openat(mount, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	close(mount);
	return (fd);
}

int
memory_fs_make(uint64_t bytes)
{
	int fs = (int)syscall(SYS_fsopen, "tmpfs", FSOPEN_CLOEXEC), mount = -1;

	if (fs == -1)
		return (-1);
	if (configure_mount(fs, bytes) == 0)
		mount = (int)syscall(SYS_fsmount, fs, FSMOUNT_CLOEXEC,
		    MOUNT_ATTR_NODEV | MOUNT_ATTR_NOSUID | MOUNT_ATTR_NOEXEC);
	close(fs);
	return (mount == -1 ? -1 : open_root(mount));
}

bool
memory_fs_suits(const char *path)
{
	struct statfs fs;

	return (statfs(path, &fs) == 0 && fs.f_type == TMPFS_MAGIC);
}
