#include "config.h"

#include "natsd-supervisor/children/program.h"

#include <sys/stat.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/path.h"
#include "common/base/str.h"
#include "natsd-supervisor/platform/process.h"

static struct file_id
id_of(const char *path)
{
	struct stat st;

	if (stat(path, &st) != 0)
		return ((struct file_id){ 0 });
	return ((struct file_id){ st.st_dev, st.st_ino });
}

static int
open_file(struct program *p, const char *path)
{
	struct stat st;

	if ((p->fd = process_open_executable(path)) == -1)
		return (-1);
	if (fstat(p->fd, &st) == 0)
		p->id = (struct file_id){ st.st_dev, st.st_ino };
	return (0);
}

/* ---- the other programs ---- */

/* Looks for the program in the build tree of our executable `own`, where each program is at
 * <top>/<name>/<name>. */
static bool
in_build_tree(const char *name, const char *own, char path[PATH_MAX])
{
	char top[PATH_MAX], *end;

	snprintf(top, sizeof(top), "%s", own);
	for (int up = 0; up < 2; up++)
		if ((end = strrchr(top, '/')) != NULL)
			*end = '\0';
	snprintf(path, PATH_MAX, "%.*s/%s/%s", PATH_MAX - 64, top, name, name);
	return (access(path, F_OK) == 0);
}

/* Looks for the program relative to our executable, as LIBEXECDIR is relative to SBINDIR, so that
 * an installation can be moved as a whole. */
static bool
in_installation(const char *name, const char *own, char path[PATH_MAX])
{
	const char *sbin = SBINDIR "/", *libexec = LIBEXECDIR;
	struct str folder = { own, (size_t)(path_base(own) - own) };
	size_t shared = 0;

	for (size_t i = 0; sbin[i] != '\0' && sbin[i] == libexec[i]; i++)
		if (sbin[i] == '/')
			shared = i;
	if (!str_ends(folder, str_of(sbin + shared)))
		return (false);
	folder.n -= strlen(sbin + shared);
	return (snprintf(path, PATH_MAX, STR_FMT "%s/%s", STR_ARG(folder), libexec + shared, name) <
	    PATH_MAX && access(path, F_OK) == 0);
}

/* Sets `path` to the role's executable.  False: it was not found relative to `own`, and `path` is
 * in LIBEXECDIR.  The keeper is the supervisor's executable under another name. */
static bool
find(enum role role, const char *own, char path[PATH_MAX])
{
	const char *name = role_program(role);

	if (role == ROLE_KEEPER) {
		snprintf(path, PATH_MAX, "%s", own);
		return (true);
	}
	if (in_build_tree(name, own, path) || in_installation(name, own, path))
		return (true);
	snprintf(path, PATH_MAX, "%s/%s", LIBEXECDIR, name);
	return (false);
}

bool
program_is_beside(enum role role, const char *own)
{
	char path[PATH_MAX];

	return (find(role, own, path));
}

int
program_open(enum role role, const char *own, struct program *p, struct err *e)
{
	const char *name = role_program(role);

	if (role == ROLE_KEEPER) {
		snprintf(p->path, sizeof(p->path), "%s", name);
		return (open_file(p, own) != 0 ? err_sys(e, "execute %s as %s", own, name) : 0);
	}
	(void)find(role, own, p->path);
	if (access(p->path, X_OK) != 0 || open_file(p, p->path) != 0)
		return (err_sys(e, "execute %s", p->path));
	return (0);
}

struct file_id
program_installed(enum role role, const char *own)
{
	char path[PATH_MAX];

	(void)find(role, own, path);
	return (id_of(path));
}

/* ---- the supervisor ---- */

int
program_open_own(struct program *p, struct err *e)
{
	ssize_t n = readlink(process_own_executable, p->path, sizeof(p->path) - 1);

	if (n > 0)
		p->path[n] = '\0';
	else
		snprintf(p->path, sizeof(p->path), "%s", process_own_executable);
	if (open_file(p, process_own_executable) != 0)
		return (err_sys(e, "open %s", process_own_executable));
	return (0);
}

/* Prefers $PWD to getcwd(), since it keeps the symbolic links by which the directory was
 * entered. */
static bool
make_absolute(const char *name, char path[PATH_MAX])
{
	const char *dir = getenv("PWD");
	char real[PATH_MAX];

	if (name[0] == '/')
		return (snprintf(path, PATH_MAX, "%s", name) < PATH_MAX);
	if (dir == NULL || dir[0] != '/' || !file_id_equal(id_of(dir), id_of(".")))
		dir = getcwd(real, sizeof(real));
	return (dir != NULL && snprintf(path, PATH_MAX, "%s/%s", dir, name) < PATH_MAX);
}

static bool
leads_to(const char *name, const struct program *own, char path[PATH_MAX])
{
	return (make_absolute(name, path) && file_id_equal(id_of(path), own->id));
}

static bool
search_path(const char *name, const struct program *own, char path[PATH_MAX])
{
	char candidate[PATH_MAX];

	for (struct str rest = str_of(getenv("PATH")); rest.n > 0;) {
		struct str dir = str_cut(&rest, ':');

		if (snprintf(candidate, sizeof(candidate), STR_FMT "/%s", STR_ARG(dir), name) < PATH_MAX &&
		    leads_to(candidate, own, path))
			return (true);
	}
	return (false);
}

void
program_started_as(const char *argv0, const struct program *own, char path[PATH_MAX])
{
	if (!(strchr(argv0, '/') != NULL ? leads_to : search_path)(argv0, own, path))
		snprintf(path, PATH_MAX, "%s", own->path);
}

/* Resolves the symbolic links in `started_as`, the path by which the supervisor was started, into
 * `path`.  Returns false unless the resulting file has our executable's name: a link named
 * nats-server may now point to a different server program, which must not be run. */
bool
program_resolve_start_path(const char *started_as, const struct program *own, char path[PATH_MAX])
{
	char real[PATH_MAX];

	if (realpath(started_as, real) == NULL || strcmp(path_base(real), path_base(own->path)) != 0)
		return (false);
	snprintf(path, PATH_MAX, "%s", real);
	return (true);
}
