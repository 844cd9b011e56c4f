/*
 * Moves pages out of the reserve (the file that takes writes while the disk is full): into the real
 * file that they belong to, or, with the rest of that file, into the disk space of another file
 * that is being removed.
 *
 * For crash safety, a real file is changed only where the reserve's durable table still overrides
 * it, and is synced before the table drops those pages.
 */
#include "config.h"

#include <sys/param.h>

#include <stdlib.h>

#include "common/reserve/reserve_priv.h"

#define COPY_BYTES (256u << 10)

static int
copy_range(struct reserve *r, struct held_file *f, int to, uint64_t at, uint64_t end)
{
	uint8_t *part = malloc((size_t)MIN(end - at + 1, COPY_BYTES));
	int result = part == NULL ? -1 : 0;

	for (size_t n; result == 0 && at < end; at += n) {
		n = (size_t)MIN(end - at, COPY_BYTES);
		result = held_read(r, f, part, n, at) < 0 ? -1 : disk_write_all(r->below, to, part, n, at);
	}
	free(part);
	return (result);
}

static int
copy_held_pages(struct reserve *r, struct held_file *f, int to, uint64_t size)
{
	for (uint32_t page = 0, end; page < f->slots_room; page = end + 1) {
		for (end = page; end < f->slots_room && f->slots[end] != 0;)
			end++;
		if (end > page && copy_range(r, f, to, MIN((uint64_t)page * DISK_PAGE, size), MIN((uint64_t)end * DISK_PAGE, size)) != 0)
			return (-1);
	}
	return (0);
}

/* Copies the file's pages from the reserve to the handle `to`, and syncs it.  `whole`: copies all
 * of the content, since `to` has none of it yet. */
static int
fill_real(struct reserve *r, struct held_file *f, int to, bool whole)
{
	uint64_t size, real_size;

	if (held_size(r, f, &size) != 0 || (whole ? copy_range(r, f, to, 0, size) : copy_held_pages(r, f, to, size)) != 0 ||
	    disk_size(r->below, to, &real_size) != 0 || (real_size != size && disk_truncate(r->below, to, size) != 0))
		return (-1);
	return (sync_below(r, to));
}

/* ---- moving pages into their own file ---- */

static int
make_real(struct reserve *r, struct held_file *f, int parent, const char *name)
{
	int handle = f->kind == HELD_FOLDER ? -1 : disk_open(r->below, parent, name, DISK_WRITE);
	bool is_new = handle < 0 || f->kind == HELD_WHOLE;

	if (f->kind == HELD_FOLDER)
		return (disk_mkdir(r->below, parent, name) != 0 && errno != EEXIST ? -1 : sync_below(r, parent));
	if (handle < 0 && (errno != ENOENT || (handle = disk_open(r->below, parent, name, DISK_CREATE)) < 0))
		return (-1);
	held_replace_real(r, f, handle);
	return (fill_real(r, f, handle, f->kind == HELD_WHOLE) != 0 || (is_new && sync_below(r, parent) != 0) ? -1 : 0);
}

/* Writes all that the reserve holds of `f` to the real file.  The caller holds a reference to `f`,
 * and drops it from the table afterwards. */
static int
complete_real(struct reserve *r, struct held_file *f)
{
	const char *name;
	int parent = table_commit(r) != 0 ? -1 : real_parent(r, &f->path, true, &name);
	int result = parent < 0 ? -1 : make_real(r, f, parent, name);

	real_parent_close(r, parent);
	return (result);
}

int
drain_one(struct reserve *r, struct held_file *f)
{
	int result;

	held_ref(r, f);
	result = complete_real(r, f) != 0 ? -1 : table_drop(r, &f, 1);
	held_unref(r, f);
	return (result);
}

/* ---- moving pages into a file that is being removed ---- */

struct held_file *
drain_target(struct reserve *r, uint64_t bytes)
{
	struct held_file *f, *best = NULL;

	TAILQ_FOREACH(f, &r->files, link)
		if (held_is_in_table(f) && f->pages > (best == NULL ? 0 : best->pages) && f->size <= bytes && !is_guard_path(r, &f->path))
			best = f;
	return (best);
}

/*
 * Overwrites the file `from` with the content of `target`, and renames it to the target's path.  A
 * crash before the table is updated is harmless: the reserve and the new file have the same bytes.
 */
static int
move_into(struct reserve *r, struct held_file *target, int handle, int from_parent, const char *from)
{
	const char *name;
	int parent = real_parent(r, &target->path, false, &name), result = -1;

	if (parent >= 0 && fill_real(r, target, handle, true) == 0 && disk_rename(r->below, from_parent, from, parent, name) == 0) {
		held_replace_real(r, target, handle);
		handle = -1;
		result = sync_below(r, parent) != 0 ? -1 : table_drop(r, &target, 1);
	}
	disk_close(r->below, handle);
	real_parent_close(r, parent);
	return (result);
}

static void
reuse(struct reserve *r, int parent, const char *name)
{
	int handle = disk_open(r->below, parent, name, DISK_WRITE);
	struct held_file *target;
	uint64_t bytes;

	if (handle < 0 || disk_size(r->below, handle, &bytes) != 0 || (target = drain_target(r, bytes)) == NULL) {
		disk_close(r->below, handle);
		return;
	}
	r->renewals++; /* a thread that has just opened the removed file must open it again */
	held_ref(r, target);
	(void)move_into(r, target, handle, parent, name);
	held_unref(r, target);
}

static int
remove_real(struct reserve *r, const struct reserve_path *path, bool may_reuse)
{
	const char *name;
	int parent = real_parent(r, path, false, &name), result;

	if (parent < 0)
		return (errno == ENOENT ? 0 : -1);
	if (may_reuse)
		reuse(r, parent, name);
	result = disk_unlink(r->below, parent, name) != 0 && errno != ENOENT ? -1 : sync_below(r, parent);
	real_parent_close(r, parent);
	return (result);
}

int
drain_removed(struct reserve *r, struct held_file *f, bool may_reuse)
{
	int result;

	held_ref(r, f);
	result = table_commit(r) != 0 || remove_real(r, &f->path, may_reuse) != 0 ? -1 : table_drop(r, &f, 1);
	if (result == 0)
		held_detach_path(r, f);
	held_unref(r, f);
	return (result);
}

/* ---- emptying the whole reserve ---- */

static bool
may_fit(struct reserve *r, const struct held_file *f)
{
	uint64_t room;

	return (disk_space(r->below, r->top, &room) != 0 || room >= MAX((uint64_t)f->pages * DISK_PAGE, f->kind == HELD_REMOVED ? 0 : 1));
}

/*
 * Writes `f` out of the reserve.  Returns 1 if the caller should drop it from the table; 0 if it is
 * no longer there, or is the file that locks out other programs (options.guard), which goes last;
 * -1 on error.
 */
static int
prepare_drop(struct reserve *r, struct held_file *f)
{
	if (!held_is_in_table(f) || is_guard_path(r, &f->path))
		return (0);
	if (f->kind == HELD_REMOVED)
		return (drain_removed(r, f, false));
	return (!may_fit(r, f) ? fail_with(ENOSPC) : complete_real(r, f) != 0 ? -1 : 1);
}

/*
 * Moves up to DROP_MOST files out of the reserve, starting at `f`, with one commit of its table; a
 * failure does not stop the others.  Releases the caller's reference to `f`, and returns the next
 * file with a reference, since a commit frees unreferenced files.
 */
static struct held_file *
drain_some(struct reserve *r, struct held_file *f, int *error)
{
	struct held_file *done[DROP_MOST] = { NULL };
	unsigned count = 0;

	for (unsigned i = 0; i < DROP_MOST && f != NULL; i++) {
		int prepared = prepare_drop(r, f);
		struct held_file *next = TAILQ_NEXT(f, link);

		*error = prepared < 0 ? errno : *error;
		if (next != NULL)
			held_ref(r, next);
		if (prepared > 0)
			done[count++] = f;
		else
			held_unref(r, f);
		f = next;
	}
	if (table_drop(r, done, count) != 0)
		*error = errno;
	while (count > 0)
		held_unref(r, done[--count]);
	return (f);
}

int
reserve_drain(struct disk *disk, struct err *err)
{
	struct reserve *r = reserve_of(disk);
	struct held_file *f;
	int error = 0;

	work_begin(r);
	if (r->handle < 0)
		return (work_end(r, 0));
	if ((f = TAILQ_FIRST(&r->files)) != NULL)
		held_ref(r, f);
	while ((f = drain_some(r, f, &error)) != NULL) {
		(void)work_end(r, 0);
		work_begin(r);
	}
	errno = error;
	return (work_end(r, error != 0 || (r->handle >= 0 && reserve_end_use(r) != 0) ? err_sys(err, "empty the reserve") : 0));
}
