/* Reaches files on the underlying disk by path.  The caller's folder handles cannot be used for
 * that, since a folder may exist only in the reserve. */
#include "config.h"

#include <stdio.h>
#include <string.h>

#include "common/reserve/reserve_priv.h"

const char *
reserve_path_beneath(const struct reserve_path *path, const struct reserve_path *folder)
{
	size_t n = strlen(folder->text);

	if (n == 0)
		return (path->text[0] == '\0' ? NULL : path->text);
	return (strncmp(path->text, folder->text, n) == 0 && path->text[n] == '/' ? path->text + n + 1 : NULL);
}

bool
reserve_path_join(struct reserve_path *to, const struct reserve_path *folder, const char *name)
{
	int n = snprintf(to->text, sizeof(to->text), "%s%s%s", folder->text, folder->text[0] == '\0' || name[0] == '\0' ? "" : "/", name);

	return (n >= 0 && (size_t)n < sizeof(to->text));
}

bool
reserve_path_move(struct reserve_path *moved, const struct reserve_path *path, const struct reserve_path *from, const struct reserve_path *to)
{
	const char *rest = strcmp(path->text, from->text) == 0 ? "" : reserve_path_beneath(path, from);

	return (rest != NULL && reserve_path_join(moved, to, rest));
}

void
real_parent_close(struct reserve *r, int parent)
{
	if (parent != r->top)
		disk_close(r->below, parent);
}

static int
enter_folder(struct reserve *r, int parent, const char *name, bool make)
{
	int folder = disk_open(r->below, parent, name, DISK_DIR);

	if (folder >= 0 || errno != ENOENT || !make)
		return (folder);
	if (disk_mkdir(r->below, parent, name) != 0 || sync_below(r, parent) != 0)
		return (-1);
	return (disk_open(r->below, parent, name, DISK_DIR));
}

int
real_parent(struct reserve *r, const struct reserve_path *path, bool make, const char **name)
{
	const char *slash;
	int parent = r->top;

	for (*name = path->text; parent >= 0 && (slash = strchr(*name, '/')) != NULL; *name = slash + 1) {
		char folder[DISK_NAME_MAX + 1] = "";
		int above = parent;

		memcpy(folder, *name, (size_t)(slash - *name));
		parent = enter_folder(r, above, folder, make);
		real_parent_close(r, above);
	}
	return (parent);
}

int
real_open(struct reserve *r, const struct reserve_path *path, enum disk_open how)
{
	const char *name;
	int parent = real_parent(r, path, false, &name);
	int handle = parent < 0 ? -1 : disk_open(r->below, parent, name, how);

	real_parent_close(r, parent);
	return (handle);
}

int
real_sync_parent(struct reserve *r, const struct reserve_path *path)
{
	const char *name;
	int parent = real_parent(r, path, false, &name);
	int result = parent < 0 ? -1 : sync_below(r, parent);

	real_parent_close(r, parent);
	return (result);
}

int
held_real(struct reserve *r, struct held_file *f)
{
	if (f->kind == HELD_WHOLE && is_guard_path(r, &f->path))
		return (fail_with(ENOENT));
	if (f->real >= 0)
		return (f->real);
	if (!f->has_name)
		return (fail_with(ENOENT));
	f->real = real_open(r, &f->path, r->options.read_only ? DISK_READ : DISK_WRITE);
	return (f->real);
}
