/*
 * Opens, creates, removes and renames files while the file system is full or the reserve holds part
 * of a file.
 *
 * The reserve has a table of file names, which overrides those in the file system.  A change of
 * names takes effect atomically when that table is committed; the real files are changed
 * afterwards.
 */
#include "config.h"

#include <string.h>

#include "common/reserve/reserve_priv.h"

static bool
has_kind(const struct held_file *f, enum held_kind kind)
{
	return (f != NULL && f->kind == kind);
}

static bool
is_in_held_folder(struct reserve *r, const struct reserve_path *path)
{
	struct reserve_path folder = *path;
	char *slash = strrchr(folder.text, '/');

	if (slash == NULL)
		return (false);
	*slash = '\0';
	return (has_kind(held_find(r, &folder), HELD_FOLDER));
}

/* After the underlying disk has failed to create `path`: whether, by errno, to create it in the
 * reserve instead. */
static bool
needs_reserve(struct reserve *r, const struct reserve_path *path)
{
	return (is_lack_of_space(errno) || (errno == ENOENT && is_in_held_folder(r, path)));
}

static bool
holds_beneath(struct reserve *r, const struct reserve_path *folder)
{
	const struct held_file *f;

	TAILQ_FOREACH(f, &r->files, link)
		if (held_is_in_table(f) && reserve_path_beneath(&f->path, folder) != NULL)
			return (true);
	return (false);
}

/* Opens the real file before its path is removed, so that open handles can still reach it. */
static int
keep_real_open(struct reserve *r, struct held_file *f)
{
	bool failed;

	held_ref(r, f);
	failed = !f->is_folder && (f->kind == HELD_NOTHING || f->kind == HELD_PAGES) && held_real(r, f) < 0 && errno != ENOENT;
	held_unref(r, f);
	return (failed ? -1 : 0);
}

/* Detaches the file from a path that is about to be removed or replaced; open handles keep the
 * file.  Returns 1 if there are such handles, 0 if not, -1 on error. */
static int
vacate(struct reserve *r, const struct reserve_path *path)
{
	struct held_file *f = held_find(r, path);

	if (f != NULL && keep_real_open(r, f) != 0)
		return (-1);
	if (f != NULL)
		held_detach_path(r, f);
	return (handles_move(r, path, NULL));
}

/* Adds the path to the reserve's table.  The caller must commit the table, and release the result
 * with held_unref(). */
static struct held_file *
list_new(struct reserve *r, const struct reserve_path *path, enum held_kind kind)
{
	struct held_file *f = held_use(r, path);

	if (f == NULL)
		return (NULL);
	f->kind = kind;
	f->is_folder = kind == HELD_FOLDER;
	r->is_table_outdated = true;
	return (f);
}

/* Creates a file or folder that exists only in the reserve.  The next sync makes it durable. */
static int
make_in_reserve(struct reserve *r, const struct reserve_path *path, enum held_kind kind)
{
	struct held_file *f;

	if (reserve_begin_use(r) != 0 || (has_kind(f = held_find(r, path), HELD_REMOVED) && drain_removed(r, f, false) != 0))
		return (-1);
	if ((f = list_new(r, path, kind)) == NULL)
		return (-1);
	held_unref(r, f);
	return (table_commit_soon(r));
}

/* ---- opening and making ---- */

/* Returns a placeholder handle for a file whose reads and writes go through the reserve.  Only a
 * unique handle number is needed, so this just opens the reserve's own file again. */
static int
open_stand_in(struct reserve *r)
{
	return (disk_open(r->below, r->top, RESERVE_FILE_IN_USE, DISK_READ));
}

static int
open_listed(struct reserve *r, const struct held_file *f, enum disk_open how)
{
	if (f->kind == HELD_REMOVED && !disk_open_creates(how))
		return (fail_with(ENOENT));
	if (f->kind == HELD_REMOVED) {
		struct reserve_path path = f->path;

		return (make_in_reserve(r, &path, HELD_WHOLE) != 0 ? -1 : open_stand_in(r));
	}
	if (disk_open_creates(how))
		return (fail_with(EEXIST));
	if ((how == DISK_DIR) != (f->kind == HELD_FOLDER))
		return (fail_with(how == DISK_DIR ? ENOTDIR : EISDIR));
	return (open_stand_in(r));
}

static int
open_unlisted(struct reserve *r, const struct reserve_path *path, enum disk_open how)
{
	int handle = real_open(r, path, how);

	if (handle >= 0 || !disk_open_creates(how) || !needs_reserve(r, path))
		return (handle);
	return (make_in_reserve(r, path, HELD_WHOLE) != 0 ? -1 : open_stand_in(r));
}

int
names_open(struct reserve *r, const struct reserve_path *path, enum disk_open how)
{
	const struct held_file *f = held_find(r, path);
	int handle = held_is_in_table(f) ? open_listed(r, f, how) : open_unlisted(r, path, how);

	if (handle < 0 || handle_add(r, handle, path, NULL) == 0)
		return (handle);
	disk_close(r->below, handle);
	return (-1);
}

int
names_mkdir(struct reserve *r, const struct reserve_path *path)
{
	const struct held_file *f = held_find(r, path);
	const char *name;
	int parent, result;

	if (held_is_in_table(f))
		return (f->kind == HELD_REMOVED ? make_in_reserve(r, path, HELD_FOLDER) : fail_with(EEXIST));
	parent = real_parent(r, path, false, &name);
	result = parent < 0 ? -1 : disk_mkdir(r->below, parent, name);
	real_parent_close(r, parent);
	return (result != 0 && needs_reserve(r, path) ? make_in_reserve(r, path, HELD_FOLDER) : result);
}

/* ---- removing ---- */

static int
unlink_real(struct reserve *r, const struct reserve_path *path, bool is_dir)
{
	const char *name;
	int parent = real_parent(r, path, false, &name);
	int result = parent < 0 ? -1 : r->below->ops->unlink(r->below, parent, name, is_dir);

	real_parent_close(r, parent);
	return (result);
}

static bool
is_worth_reusing(struct reserve *r, const struct reserve_path *path)
{
	int handle = drain_target(r, UINT64_MAX) == NULL || table_room(r) == 0 ? -1 : real_open(r, path, DISK_WRITE);
	uint64_t bytes;
	bool is_worth = handle >= 0 && disk_size(r->below, handle, &bytes) == 0 && drain_target(r, bytes) != NULL;

	disk_close(r->below, handle);
	return (is_worth);
}

/* Marks the path as removed in the reserve's table, then tries to remove the real file.  If that
 * fails, the mark keeps it hidden. */
static int
remove_by_table(struct reserve *r, const struct reserve_path *path, bool may_reuse)
{
	struct held_file *removed = list_new(r, path, HELD_REMOVED);

	if (removed == NULL)
		return (-1);
	(void)drain_removed(r, removed, may_reuse);
	held_unref(r, removed);
	return (0);
}

static int
remove_folder(struct reserve *r, const struct reserve_path *path)
{
	struct held_file *f = held_find(r, path);

	if (held_is_in_table(f) && f->kind != HELD_FOLDER)
		return (fail_with(f->kind == HELD_REMOVED ? ENOENT : ENOTDIR));
	if (holds_beneath(r, path))
		return (fail_with(ENOTEMPTY));
	if (unlink_real(r, path, true) != 0 && (errno != ENOENT || !held_is_in_table(f)))
		return (-1);
	(void)handles_move(r, path, NULL);
	if (f != NULL)
		held_detach_path(r, f);
	(void)table_commit(r);
	return (0);
}

int
names_unlink(struct reserve *r, const struct reserve_path *path, bool is_dir)
{
	const struct held_file *f = held_find(r, path);
	bool is_listed = held_is_in_table(f);
	int is_open;

	if (is_dir)
		return (remove_folder(r, path));
	if (has_kind(f, HELD_REMOVED) || has_kind(f, HELD_FOLDER))
		return (fail_with(f->kind == HELD_REMOVED ? ENOENT : EISDIR));
	if ((is_open = vacate(r, path)) < 0)
		return (-1);
	if (is_listed || (is_open == 0 && is_worth_reusing(r, path)))
		return (remove_by_table(r, path, is_open == 0));
	return (unlink_real(r, path, false));
}

/* ---- renaming ---- */

/* Updates the paths of held files and handles after a rename on the underlying disk.  A replaced
 * file loses its name, but stays usable through its open handles. */
static void
follow_rename(struct reserve *r, const struct reserve_path *from, const struct reserve_path *to)
{
	struct held_file *f = held_find(r, to);
	struct reserve_path moved;

	if (f != NULL)
		held_detach_path(r, f);
	TAILQ_FOREACH(f, &r->files, link)
		if (f->has_name && reserve_path_move(&moved, &f->path, from, to))
			held_rename(r, f, &moved);
	(void)handles_move(r, to, NULL);
	(void)handles_move(r, from, to);
}

static int
rename_real(struct reserve *r, const struct reserve_path *from, const struct reserve_path *to)
{
	struct held_file *target = held_find(r, to);
	const char *from_name, *to_name = NULL;
	int from_parent = real_parent(r, from, false, &from_name), result = -1;
	int to_parent = from_parent < 0 ? -1 : real_parent(r, to, false, &to_name);

	if (to_parent >= 0 && (target == NULL || keep_real_open(r, target) == 0))
		result = disk_rename(r->below, from_parent, from_name, to_parent, to_name);
	real_parent_close(r, from_parent);
	real_parent_close(r, to_parent);
	if (result == 0)
		follow_rename(r, from, to);
	return (result);
}

/* Copies the whole file into the reserve, so that it no longer depends on the real file. */
static int
take_whole(struct reserve *r, struct held_file *f)
{
	uint64_t size;

	if (f->kind == HELD_WHOLE)
		return (0);
	if ((f->kind == HELD_NOTHING && held_real(r, f) < 0) || held_size(r, f, &size) != 0 || held_take_pages(r, f, 0, size) != 0)
		return (-1);
	f->size = size;
	f->kind = HELD_WHOLE;
	r->is_table_outdated = true;
	return (0);
}

/* Renames by copying `f` into the reserve and changing its path in the table.  Then tries to write
 * it out again, since the file that it replaces usually provides enough space. */
static int
rename_in_table(struct reserve *r, struct held_file *f, const struct reserve_path *to)
{
	struct reserve_path from = f->path;
	int was_open;

	if (take_whole(r, f) != 0 || (was_open = vacate(r, to)) < 0)
		return (-1);
	held_replace_real(r, f, -1);
	held_rename(r, f, to);
	(void)handles_move(r, &from, to);
	if (remove_by_table(r, &from, false) != 0)
		return (-1);
	if (is_guard_path(r, to) || table_commit(r) != 0)
		return (0);
	if (was_open == 0 || unlink_real(r, to, false) == 0)
		(void)drain_one(r, f);
	return (0);
}

int
names_rename(struct reserve *r, const struct reserve_path *from, const struct reserve_path *to)
{
	struct held_file *f = held_find(r, from);
	int result;

	if (has_kind(f, HELD_REMOVED))
		return (fail_with(ENOENT));
	if (has_kind(f, HELD_FOLDER) || has_kind(held_find(r, to), HELD_FOLDER) || holds_beneath(r, from))
		return (fail_with(ENOSPC));
	if (!held_is_in_table(f) && !held_is_in_table(held_find(r, to)) &&
	    ((result = rename_real(r, from, to)) == 0 || !needs_reserve(r, to)))
		return (result);
	if (reserve_begin_use(r) != 0 || (f = held_use(r, from)) == NULL)
		return (-1);
	result = rename_in_table(r, f, to);
	held_unref(r, f);
	return (result);
}
