#include "config.h"

#include "common/disk/store_home.h"

#include <sys/stat.h>
#include <sys/statvfs.h>

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "common/options/options.h"

static bool
join(char path[PATH_MAX], const char *folder, const char *name)
{
	return (snprintf(path, PATH_MAX, "%s/%s", folder, name) < PATH_MAX);
}

/* A bind mount can have the device of its parent. */
static bool
is_mount_root(const char *path)
{
#ifdef STATX_ATTR_MOUNT_ROOT
	struct statx st;

	return (statx(AT_FDCWD, path, 0, 0, &st) == 0 && (st.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0);
#else
	(void)path;
	return (false);
#endif
}

/* Whether it is a link or a mount.  One that is read-only can only be the source of an import. */
static bool
is_volume(const char *folder, const char *name)
{
	char path[PATH_MAX];
	struct stat st, parent;
	struct statvfs fs;

	if (!join(path, folder, name) || lstat(path, &st) != 0 || stat(folder, &parent) != 0 ||
	    (statvfs(path, &fs) == 0 && (fs.f_flag & ST_RDONLY) != 0))
		return (false);
	return (S_ISLNK(st.st_mode) || (S_ISDIR(st.st_mode) && (st.st_dev != parent.st_dev || is_mount_root(path))));
}

bool
store_home_is_used(const char *home)
{
	char path[PATH_MAX];
	const struct dirent *d;
	bool any = false;
	DIR *list;

	if (!join(path, home, OPTIONS_STORE_NAME))
		return (false);
	if ((list = opendir(path)) == NULL)
		return (errno == EACCES);
	while (!any && (d = readdir(list)) != NULL)
		any = strcmp(d->d_name, ".") != 0 && strcmp(d->d_name, "..") != 0 && strcmp(d->d_name, "lost+found") != 0;
	closedir(list);
	return (any);
}

/* The directory of a nats-server may be closed to our user; that is no sign of a home in it. */
static bool
has_home_inside(const char *inside)
{
	struct stat st;

	return (stat(inside, &st) == 0 && store_home_is_used(inside));
}

int
store_home_find(struct store_home *home, const char *store_dir, struct err *e)
{
	bool used = store_home_is_used(store_dir);
	bool wants_inside = is_volume(store_dir, FOREIGN_STORE_NAME) && !is_volume(store_dir, OPTIONS_STORE_NAME);

	if (!join(home->path, store_dir, STORE_HOME_INSIDE))
		return (err_set(e, "the path of the storage directory is too long"));
	if (has_home_inside(home->path) || (wants_inside && !used)) {
		home->remark = used ? HOME_HIDES_STORE : HOME_USUAL;
		return (0);
	}
	snprintf(home->path, sizeof(home->path), "%s", store_dir);
	home->remark = wants_inside ? HOME_BESIDE_VOLUME : HOME_USUAL;
	return (0);
}
