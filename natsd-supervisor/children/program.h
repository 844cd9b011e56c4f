/*
 * program - finds and opens the executables.  They are opened at the start, so replacing them on
 * the disk does not change a running server.  These calls may wait for a disk.
 *
 * `own` is the path of a natsd-supervisor, with symbolic links resolved.  The other programs are
 * looked for in the build tree around it, then at the relative path that leads from SBINDIR to
 * LIBEXECDIR, then in LIBEXECDIR itself.
 */
#ifndef SUPERVISOR_PROGRAM_H
#define SUPERVISOR_PROGRAM_H

#include <sys/types.h>

#include <limits.h>
#include <stdbool.h>

#include "common/base/err.h"
#include "common/base/role.h"

struct file_id { /* identifies a file by device and inode; all zero: no file */
	dev_t dev;
	ino_t ino;
};

struct program {
	char path[PATH_MAX];
	int fd;
	struct file_id id;
};

static inline bool
file_id_equal(struct file_id a, struct file_id b)
{
	return (a.dev == b.dev && a.ino == b.ino);
}

/* program_open_own - opens our own executable, and finds the path where it was installed.  Returns
 * 0, or -1 on error. */
int program_open_own(struct program *, struct err *);

/* program_started_as - the absolute path by which we were started, with symbolic links unresolved.
 * Falls back on own->path if argv0 does not lead to our executable. */
void program_started_as(const char *argv0, const struct program *own, char path[PATH_MAX]);

/* program_resolve_start_path - sets `path` to the executable to which `started_as`, the path by
 * which the supervisor was started, leads now.  Returns false if there is none, or its file name is
 * not the supervisor's.  `path` then keeps its value, so that a broken symbolic link does not undo
 * an upgrade. */
bool program_resolve_start_path(const char *started_as, const struct program *own, char path[PATH_MAX]);

/* program_is_beside - whether the role's executable is in the same build tree or installation as
 * `own`, the path of the supervisor's executable.  If not, the one in LIBEXECDIR is used. */
bool program_is_beside(enum role, const char *own);

/* program_open - opens the executable now installed for a role.  -1: it cannot be executed.
 * program_installed - identifies that file without opening it. */
int program_open(enum role, const char *own, struct program *, struct err *);
struct file_id program_installed(enum role, const char *own);

#endif
