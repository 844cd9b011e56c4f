#include "config.h"

#include "natsd-supervisor/children/program.h"

#include <sys/stat.h>

#include <stdio.h>
#include <string.h>
#include <unistd.h>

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

/* In a build tree every program stands in a folder of its own name. */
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

/* The keeper is the supervisor's executable under another name. */
static void
find(enum role role, const char *own, char path[PATH_MAX])
{
	const char *name = role_program(role);

	if (role == ROLE_KEEPER)
		snprintf(path, PATH_MAX, "%s", own);
	else if (!in_build_tree(name, own, path))
		snprintf(path, PATH_MAX, "%s/%s", LIBEXECDIR, name);
}

int
program_open(enum role role, const char *own, struct program *p, struct err *e)
{
	const char *name = role_program(role);

	if (role == ROLE_KEEPER) {
		snprintf(p->path, sizeof(p->path), "%s", name);
		return (open_file(p, own) != 0 ? err_sys(e, "execute %s as %s", own, name) : 0);
	}
	find(role, own, p->path);
	if (access(p->path, X_OK) != 0 || open_file(p, p->path) != 0)
		return (err_sys(e, "execute %s", p->path));
	return (0);
}

struct file_id
program_installed(enum role role, const char *own)
{
	char path[PATH_MAX];

	find(role, own, path);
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
