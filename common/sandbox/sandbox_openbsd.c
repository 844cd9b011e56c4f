/*
 * OpenBSD: change of user and root directory as root, then unveil and pledge.
 */
#include "config.h"

#include <sys/stat.h>

#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <unistd.h>

#include "common/sandbox/sandbox.h"
#include "common/sandbox/sandbox_table.h"

bool
sandbox_separates_users(void)
{
	return (geteuid() == 0);
}

static int
become(uid_t uid, gid_t gid, const char *root, struct err *e)
{
	if (chroot(root) != 0 || chdir("/") != 0)
		return (err_sys(e, "confine to %s", root));
	if (setgroups(1, &gid) != 0 || setresgid(gid, gid, gid) != 0 ||
	    setresuid(uid, uid, uid) != 0)
		return (err_sys(e, "change to user %u", (unsigned)uid));
	return (0);
}

static int
drop_root(const struct sandbox_row *row, const struct sandbox_request *rq, struct err *e)
{
	const char *root = sandbox_root(rq) != NULL ? sandbox_root(rq) : "/var/empty";
	const struct passwd *pw = sandbox_row_user(row);
	struct stat st;

	if (row->role == ROLE_KEEPER && rq->ndirs > 0 && fstat(rq->dirs[0], &st) == 0)
		return (become(st.st_uid, st.st_gid, root, e));
	if (pw == NULL)
		return (err_set(e, "no user %s", row->user));
	return (become(pw->pw_uid, pw->pw_gid, row->files == SANDBOX_FILES_LISTED ? "/" : root, e));
}

/*
 * recvfd: rings arrive on the control socket.  error: a library that looks for a file gets an error,
 * as on Linux, instead of ending the process.  unix: allows accept(2) on any listener, but no new IP socket.
 * sendfd: the front hands its clients' sockets to the supervisor, for its successor.
 */
static const char *
promises(const struct sandbox_row *row, const struct sandbox_request *rq)
{
	if (row->net == SANDBOX_NET_ACCEPTED)
		return (rq->connects ? "stdio inet recvfd sendfd error" : "stdio unix recvfd sendfd error");
	if (row->net == SANDBOX_NET_CLIENT)
		return ("stdio rpath inet dns recvfd error");
	return ("stdio rpath wpath cpath fattr flock recvfd error");
}

/*
 * unveil hides nothing until it has been given a path.  The directories have no names here, so each
 * is entered; dirs[0] comes last and stays the working directory.
 */
static int
unveil_directories(const struct sandbox_request *rq, struct err *e)
{
	if (rq->ndirs == 0 && unveil("/", "") != 0)
		return (err_sys(e, "hide all files"));
	for (const char *const *path = rq->readable; path != NULL && *path != NULL; path++)
		if (unveil(*path, "r") != 0)
			return (err_sys(e, "unveil %s", *path));
	for (unsigned i = rq->ndirs; i > 0; i--)
		if (fchdir(rq->dirs[i - 1]) != 0 || unveil(".", "rwc") != 0)
			return (err_sys(e, "unveil a directory"));
	return (unveil(NULL, NULL) != 0 ? err_sys(e, "lock unveil") : 0);
}

int
sandbox_enter(const struct sandbox_request *rq, struct err *e)
{
	const struct sandbox_row *row = sandbox_row(rq->role);

	if (row == NULL)
		return (err_set(e, "no sandbox for the %s", role_name(rq->role)));
	if (sandbox_has_directory(rq) && fchdir(rq->dirs[0]) != 0)
		return (err_sys(e, "sandbox: enter the store"));
	if (sandbox_separates_users() && drop_root(row, rq, e) != 0)
		return (err_wrap(e, "sandbox"));
	if (unveil_directories(rq, e) != 0)
		return (err_wrap(e, "sandbox"));
	if (pledge(promises(row, rq), NULL) != 0)
		return (err_sys(e, "sandbox: pledge"));
	return (0);
}

const char *
sandbox_missing(void)
{
	return (NULL);
}
