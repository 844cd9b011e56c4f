#include "config.h"

#include <errno.h>
#include <pwd.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/sandbox/sandbox.h"
#include "common/sandbox/sandbox_table.h"

/* The rights of every process on one screen; a test tries one forbidden act a cell. */
static const struct sandbox_row rows[] = {
	/* role	       user	      or else	files		      network */
	{ ROLE_FRONT,  "_natsd",      NULL,	SANDBOX_FILES_NONE,   SANDBOX_NET_ACCEPTED },
	{ ROLE_JS,     "_natsjs",     NULL,	SANDBOX_FILES_BELOW,  SANDBOX_NET_NONE },
	{ ROLE_RAFT,   "_natsraft",   NULL,	SANDBOX_FILES_BELOW,  SANDBOX_NET_NONE },
	{ ROLE_KEEPER, "_natskeep",   "nobody", SANDBOX_FILES_BELOW,  SANDBOX_NET_NONE },
	{ ROLE_LOOKUP, "_natslookup", "nobody", SANDBOX_FILES_LISTED, SANDBOX_NET_CLIENT },
};

const struct sandbox_row *
sandbox_row(enum role role)
{
	for (unsigned i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		if (rows[i].role == role)
			return (&rows[i]);
	return (NULL);
}

const struct passwd *
sandbox_row_user(const struct sandbox_row *row)
{
	const struct passwd *pw = getpwnam(row->user);

	return (pw == NULL && row->fallback != NULL ? getpwnam(row->fallback) : pw);
}

bool
sandbox_has_directory(const struct sandbox_request *rq)
{
	struct stat st;

	return (rq->ndirs > 0 && fstat(rq->dirs[0], &st) == 0 && S_ISDIR(st.st_mode));
}

const char *
sandbox_root(const struct sandbox_request *rq)
{
	return (rq->root == NULL && sandbox_has_directory(rq) ? "." : rq->root);
}

int
sandbox_users_exist(struct err *e)
{
	if (!sandbox_separates_users())
		return (0);
	for (unsigned i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		errno = 0;
		if (rows[i].fallback == NULL && getpwnam(rows[i].user) == NULL)
			return (err_set(e,
			    "no user %s for %s; this makes all of them: "
			    "for u in _natsd _natsjs _natsraft; do useradd --system "
			    "--user-group --home-dir / --shell /usr/sbin/nologin $u; done",
			    rows[i].user, role_program(rows[i].role)));
	}
	return (0);
}

static const struct passwd *
user_of(enum role role)
{
	const struct sandbox_row *row = sandbox_row(role);

	return (row == NULL || !sandbox_separates_users() ? NULL : getpwnam(row->user));
}

unsigned
sandbox_user_id(enum role role)
{
	const struct passwd *pw = user_of(role);

	return (pw == NULL ? getuid() : pw->pw_uid);
}

unsigned
sandbox_group_id(enum role role)
{
	const struct passwd *pw = user_of(role);

	return (pw == NULL ? getgid() : pw->pw_gid);
}
