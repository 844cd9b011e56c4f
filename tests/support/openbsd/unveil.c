/*
 * unveil(2) by Landlock, after sys/kern/kern_unveil.c.  It takes effect when it is locked, and a hidden path gives
 * EACCES where OpenBSD gives ENOENT.
 */
#include "config.h"

#include <linux/landlock.h>
#include <sys/prctl.h>
#include <sys/syscall.h>

#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/support/openbsd/stand_ins.h"

#define READING (LANDLOCK_ACCESS_FS_READ_FILE | LANDLOCK_ACCESS_FS_READ_DIR)
#define CREATING                                                                                   \
	(LANDLOCK_ACCESS_FS_MAKE_REG | LANDLOCK_ACCESS_FS_MAKE_DIR | LANDLOCK_ACCESS_FS_REMOVE_FILE | \
	    LANDLOCK_ACCESS_FS_REMOVE_DIR | LANDLOCK_ACCESS_FS_REFER)
#define EVERYTHING (2 * LANDLOCK_ACCESS_FS_REFER - 1)

static int rules = -1; /* -1: no path has been named, so nothing is hidden */

static int
lock(void)
{
	if (rules == -1)
		return (0);
	if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 || syscall(SYS_landlock_restrict_self, rules, 0) != 0)
		return (-1);
	return (close(rules));
}

int
unveil(const char *path, const char *permissions)
{
	struct landlock_ruleset_attr all = { .handled_access_fs = EVERYTHING };
	struct landlock_path_beneath_attr rule = { 0 };
	struct stat st;
	long rc;

	if (path == NULL)
		return (lock());
	if (rules == -1 && (rules = (int)syscall(SYS_landlock_create_ruleset, &all, sizeof(all), 0)) == -1)
		return (-1);
	if ((rule.parent_fd = open(path, O_PATH | O_CLOEXEC)) == -1)
		return (errno == ENOENT ? 0 : -1); /* sys_unveil accepts a name that does not exist yet */
	rule.allowed_access = (strchr(permissions, 'r') != NULL ? READING : 0) |
	    (strchr(permissions, 'w') != NULL ? LANDLOCK_ACCESS_FS_WRITE_FILE : 0) | (strchr(permissions, 'c') != NULL ? CREATING : 0);
	if (fstat(rule.parent_fd, &st) == 0 && !S_ISDIR(st.st_mode))
		rule.allowed_access &= LANDLOCK_ACCESS_FS_READ_FILE | LANDLOCK_ACCESS_FS_WRITE_FILE;
	rc = rule.allowed_access == 0 ? 0 : syscall(SYS_landlock_add_rule, rules, LANDLOCK_RULE_PATH_BENEATH, &rule, 0);
	close(rule.parent_fd);
	return ((int)rc);
}
