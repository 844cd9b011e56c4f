/*
 * sandbox_table - the row of a role, for the platform files.  Not for the daemons.
 */
#ifndef COMMON_SANDBOX_TABLE_H
#define COMMON_SANDBOX_TABLE_H

#include "common/base/role.h"
#include "common/sandbox/sandbox.h"

enum sandbox_files {
	SANDBOX_FILES_NONE,  /* opens nothing, ever */
	SANDBOX_FILES_BELOW, /* below the directories it was handed, by descriptor */
	SANDBOX_FILES_LISTED, /* reads the files that it names, and therefore keeps the real root */
};

enum sandbox_net {
	SANDBOX_NET_NONE,     /* its inherited Unix sockets only; no new socket of any family */
	SANDBOX_NET_ACCEPTED, /* also accepts from listeners it was handed */
	SANDBOX_NET_CLIENT,   /* makes the socket calls of getaddrinfo(3) and libcurl; accepts nothing */
};

struct sandbox_row {
	enum role role;
	const char *user;
	const char *fallback; /* the user if that one is missing; NULL: it must exist */
	enum sandbox_files files;
	enum sandbox_net net;
};

const struct sandbox_row *sandbox_row(enum role); /* NULL: not a confined role */
const struct passwd *sandbox_row_user(const struct sandbox_row *); /* NULL: there is none */

/* sandbox_has_directory - dirs[0] is there, and is not a single file in memory. */
bool sandbox_has_directory(const struct sandbox_request *);
/* sandbox_root - the path for chroot, once dirs[0] is the working directory; NULL: an empty one. */
const char *sandbox_root(const struct sandbox_request *);

#endif
