#include "config.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/sandbox/sandbox.h"
#include "natsd-supervisor/keeper/files.h"

static void
settle_owner(int fd, const char *path, bool created, int like)
{
	struct stat st = { .st_uid = sandbox_user_id(ROLE_KEEPER),
		.st_gid = sandbox_group_id(ROLE_KEEPER) };

	if (like != -1)
		(void)fstat(like, &st);
	if ((created && fchown(fd, st.st_uid, st.st_gid) != 0) ||
	    (like == -1 && fstat(fd, &st) == 0 && st.st_uid == 0))
		log_warn("natsd-keeper keeps user id 0, without capabilities, because root owns "
		    "\"%s\"; give that directory and its files to the user _natskeep", path);
}

int
keeper_dir_open(const char *path, const char *what, int like, struct err *e)
{
	char parent[PATH_MAX];
	bool created;
	int fd;

	for (const char *at = path; (at = strchr(at + 1, '/')) != NULL && at[1] != '\0';) {
		str_terminate(parent, sizeof(parent), (struct str){ path, (size_t)(at - path) });
		(void)mkdir(parent, 0755); /* a failure shows below */
	}
	if (!(created = mkdir(path, 0700) == 0) && errno != EEXIST)
		return (err_sys(e, "create %s directory \"%s\"", what, path));
	fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC | (created ? O_NOFOLLOW : 0));
	if (fd == -1)
		return (err_sys(e, "open %s directory \"%s\"", what, path));
	if (sandbox_separates_users())
		settle_owner(fd, path, created, like);
	return (fd);
}

DIR *
keeper_dir_list(int dir, struct err *e)
{
	int fd = openat(dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	DIR *list = fd == -1 ? NULL : fdopendir(fd);

	if (list != NULL)
		return (list);
	err_sys(e, "list the directory");
	if (fd != -1)
		close(fd);
	return (NULL);
}

int
keeper_file_read(int dir, const char *name, size_t max, struct str *text, struct arena *arena,
    struct err *e)
{
	int fd = openat(dir, name, O_RDONLY | O_NONBLOCK | O_CLOEXEC), rc = 0;
	struct stat st;
	char *bytes;
	ssize_t n;

	*text = STR("");
	if (fd == -1)
		return (errno == ENOENT ? 0 : err_sys(e, "open %s", name));
	if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode) || (uintmax_t)st.st_size > max)
		rc = err_set(e, "%s is not a file of at most %zu bytes", name, max);
	else if ((bytes = arena_get(arena, (size_t)st.st_size + 1)) == NULL ||
	    (n = read(fd, bytes, (size_t)st.st_size)) < 0)
		rc = err_sys(e, "read %s", name);
	else
		*text = (struct str){ bytes, (size_t)n };
	close(fd);
	return (rc);
}

int
keeper_file_write(int dir, const char *name, struct str text, struct err *e)
{
	char temporary[NAME_MAX + 1];
	int fd, rc = 0;

	snprintf(temporary, sizeof(temporary), "%s.tmp", name);
	fd = openat(dir, temporary, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
	if (fd == -1)
		return (err_sys(e, "create %s", name));
	errno = ENOSPC; /* the meaning of a short write */
	if (write(fd, text.p, text.n) != (ssize_t)text.n || fsync(fd) != 0 ||
	    renameat(dir, temporary, dir, name) != 0 || fsync(dir) != 0) {
		rc = err_sys(e, "write %s", name);
		(void)unlinkat(dir, temporary, 0);
	}
	close(fd);
	return (rc);
}
