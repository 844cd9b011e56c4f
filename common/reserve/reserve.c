/*
 * The disk operations of the reserve, a file set aside for writes on a full disk.  Each call passes
 * through to the underlying disk, unless the reserve holds part of the file or that disk is full.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/reserve/reserve_priv.h"

typedef ssize_t write_fn(struct disk *, int, const struct iovec *, int, uint64_t);
typedef ssize_t read_fn(struct disk *, int, void *, size_t, uint64_t);

static bool
concerns_reserve(struct reserve *r, int dir, const struct reserve_path *path)
{
	return (handle_file(r, dir) != NULL || held_exists(r, path));
}

/* ---- opening, removing and renaming ---- */

/* Tries to open on the underlying disk.  Returns 0 with the result in *handle, or 1 if the file
 * must be opened through the reserve. */
static int
open_below(struct reserve *r, int dir, const char *name, const struct reserve_path *path, enum disk_open how, int *handle)
{
	uint64_t renewals = r->renewals;
	int added;

	if (concerns_reserve(r, dir, path))
		return (1);
	if ((*handle = r->below->ops->open(r->below, dir, name, how)) < 0)
		return (is_lack_of_space(errno));
	if ((added = handle_add(r, *handle, path, disk_open_creates(how) ? NULL : &renewals)) == 0)
		return (0);
	disk_close(r->below, *handle);
	*handle = -1;
	return (added > 0);
}

static int
op_open(struct disk *disk, int dir, const char *name, enum disk_open how)
{
	struct reserve *r = reserve_of(disk);
	struct reserve_path path;
	int handle;

	if (!handle_path(r, dir, name, &path))
		return (handle_file(r, dir) != NULL ? fail_with(ENOENT) : r->below->ops->open(r->below, dir, name, how));
	if (open_below(r, dir, name, &path, how, &handle) == 0)
		return (handle);
	if (!disk_open_creates(how))
		return (view_begin(r) != 0 ? -1 : view_end(r, names_open(r, &path, how)));
	work_begin(r);
	return (work_end(r, names_open(r, &path, how)));
}

static int
op_close(struct disk *disk, int handle)
{
	struct reserve *r = reserve_of(disk);

	handle_forget(r, handle);
	return (r->below->ops->close(r->below, handle));
}

static int
op_mkdir(struct disk *disk, int dir, const char *name)
{
	struct reserve *r = reserve_of(disk);
	struct reserve_path path;
	int result;

	if (!handle_path(r, dir, name, &path))
		return (r->below->ops->mkdir(r->below, dir, name));
	if (!concerns_reserve(r, dir, &path) && ((result = r->below->ops->mkdir(r->below, dir, name)) == 0 || !is_lack_of_space(errno)))
		return (result);
	work_begin(r);
	return (work_end(r, names_mkdir(r, &path)));
}

/*
 * Removes a file or folder.  If the reserve is not involved, the file's handles are first detached
 * from the path, so that a write in another thread cannot move the file into the reserve while it
 * is being removed.
 */
static int
op_unlink(struct disk *disk, int dir, const char *name, bool is_dir)
{
	struct reserve *r = reserve_of(disk);
	struct reserve_path path;

	if (!handle_path(r, dir, name, &path))
		return (r->below->ops->unlink(r->below, dir, name, is_dir));
	if (r->used_bytes == 0 && !concerns_reserve(r, dir, &path)) {
		if (!is_dir)
			(void)handles_move(r, &path, NULL);
		if (!held_exists(r, &path))
			return (r->below->ops->unlink(r->below, dir, name, is_dir));
	}
	work_begin(r);
	return (work_end(r, names_unlink(r, &path, is_dir)));
}

static int
op_rename(struct disk *disk, int from_dir, const char *from, int to_dir, const char *to)
{
	struct reserve *r = reserve_of(disk);
	struct reserve_path from_path, to_path;

	if (!handle_path(r, from_dir, from, &from_path) || !handle_path(r, to_dir, to, &to_path))
		return (r->below->ops->rename(r->below, from_dir, from, to_dir, to));
	if (r->file_count == 0 && !is_guard_path(r, &to_path)) {
		if (r->below->ops->rename(r->below, from_dir, from, to_dir, to) == 0) {
			(void)handles_move(r, &to_path, NULL);
			(void)handles_move(r, &from_path, &to_path);
			return (0);
		}
		if (!is_lack_of_space(errno))
			return (-1);
	}
	work_begin(r);
	return (work_end(r, names_rename(r, &from_path, &to_path)));
}

/* ---- folders ---- */

/* Runs `call` on the real folder and returns its result; 0 if the folder exists only in the
 * reserve. */
static int
with_real_folder(struct reserve *r, const struct reserve_path *path, int (*call)(struct reserve *, int, void *), void *arg)
{
	int folder = real_open(r, path, DISK_DIR), result;

	if (folder < 0)
		return (errno == ENOENT ? 0 : -1);
	result = call(r, folder, arg);
	disk_close(r->below, folder);
	return (result);
}

struct listed {
	char name[DISK_NAME_MAX + 1];
	enum held_kind kind;
};

/* A folder listing in progress.  The reserve's names are copied first, because the callback may use
 * the disk and so must run without a lock. */
struct listing {
	struct listed *held;
	size_t count, room;
	disk_list_fn *fn;
	void *arg;
	bool has_ended;
};

static int
collect_held(struct reserve *r, const struct reserve_path *folder, struct listing *l)
{
	const struct held_file *f;

	TAILQ_FOREACH(f, &r->files, link) {
		const char *name = held_is_in_table(f) ? reserve_path_beneath(&f->path, folder) : NULL;

		if (name == NULL || strchr(name, '/') != NULL)
			continue;
		if (ARRAY_RESERVE(l->held, l->room, l->count + 1) != 0)
			return (fail_with(ENOMEM));
		l->held[l->count] = (struct listed){ .kind = f->kind };
		memcpy(l->held[l->count++].name, name, strlen(name));
	}
	return (0);
}

static bool
pass_unless_held(void *arg, const char *name, bool is_dir)
{
	struct listing *l = arg;

	for (size_t i = 0; i < l->count; i++)
		if (strcmp(l->held[i].name, name) == 0)
			return (true);
	l->has_ended = !l->fn(l->arg, name, is_dir);
	return (!l->has_ended);
}

static int
list_real(struct reserve *r, int folder, void *listing)
{
	return (disk_list(r->below, folder, pass_unless_held, listing));
}

static int
op_list(struct disk *disk, int dir, disk_list_fn *fn, void *arg)
{
	struct reserve *r = reserve_of(disk);
	struct listing l = { .fn = fn, .arg = arg };
	struct reserve_path path;
	int result;

	if (r->file_count == 0 || !handle_path(r, dir, "", &path))
		return (disk_list(r->below, dir, fn, arg));
	result = view_begin(r) != 0 ? -1 : view_end(r, collect_held(r, &path, &l));
	if (result == 0)
		result = handle_file(r, dir) != NULL ? with_real_folder(r, &path, list_real, &l) : list_real(r, dir, &l);
	for (size_t i = 0; result == 0 && i < l.count && !l.has_ended; i++)
		l.has_ended = l.held[i].kind != HELD_REMOVED && !fn(arg, l.held[i].name, l.held[i].kind == HELD_FOLDER);
	free(l.held);
	return (result);
}

static int
op_space(struct disk *disk, int dir, uint64_t *bytes)
{
	struct reserve *r = reserve_of(disk);

	*bytes = 0;
	return (r->used_bytes > 0 ? 0 : disk_space(r->below, handle_file(r, dir) != NULL ? r->top : dir, bytes));
}

/* ---- contents ---- */

static ssize_t
read_with(struct reserve *r, read_fn *read_below, int handle, void *to, size_t n, uint64_t at)
{
	struct held_file *f = handle_file(r, handle);
	ssize_t got;

	if (f == NULL)
		return (read_below(r->below, handle, to, n, at));
	if (view_begin(r) != 0)
		return (-1);
	got = held_read(r, f, to, n, at);
	(void)view_end(r, 0);
	return (got);
}

static ssize_t
op_pread(struct disk *disk, int handle, void *to, size_t n, uint64_t at)
{
	return (read_with(reserve_of(disk), reserve_of(disk)->below->ops->pread, handle, to, n, at));
}

static ssize_t
op_pread_direct(struct disk *disk, int handle, void *to, size_t n, uint64_t at)
{
	const struct disk_ops *ops = reserve_of(disk)->below->ops;

	return (read_with(reserve_of(disk), ops->pread_direct != NULL ? ops->pread_direct : ops->pread, handle, to, n, at));
}

/*
 * Writes to the underlying disk, or to the reserve if that is full.  If the file entered the
 * reserve during the write, another thread may have copied a page's old content there, so the write
 * is repeated.
 */
static ssize_t
write_with(struct reserve *r, write_fn *write_below, int handle, const struct iovec *iov, int n, uint64_t at)
{
	struct held_file *f;
	ssize_t put;

	if (handle_file(r, handle) == NULL) {
		put = write_below(r->below, handle, iov, n, at);
		if (put < 0 ? !is_lack_of_space(errno) || r->bytes == 0 : handle_file(r, handle) == NULL)
			return (put);
	}
	work_begin(r);
	f = held_use_handle(r, handle);
	put = f == NULL ? fail_with(ENOSPC) : held_write(r, f, iov, n, at);
	held_unref(r, f);
	(void)work_end(r, 0);
	return (put);
}

static ssize_t
op_pwritev(struct disk *disk, int handle, const struct iovec *iov, int n, uint64_t at)
{
	return (write_with(reserve_of(disk), reserve_of(disk)->below->ops->pwritev, handle, iov, n, at));
}

static ssize_t
op_pwritev_direct(struct disk *disk, int handle, const struct iovec *iov, int n, uint64_t at)
{
	const struct disk_ops *ops = reserve_of(disk)->below->ops;

	return (write_with(reserve_of(disk), ops->pwritev_direct != NULL ? ops->pwritev_direct : ops->pwritev, handle, iov, n, at));
}

static int
op_truncate(struct disk *disk, int handle, uint64_t bytes)
{
	struct reserve *r = reserve_of(disk);
	struct held_file *f = handle_file(r, handle);

	if (f == NULL)
		return (disk_truncate(r->below, handle, bytes));
	work_begin(r);
	return (work_end(r, held_truncate(r, f, bytes)));
}

static int
op_size(struct disk *disk, int handle, uint64_t *bytes)
{
	struct reserve *r = reserve_of(disk);
	struct held_file *f = handle_file(r, handle);

	if (f == NULL)
		return (disk_size(r->below, handle, bytes));
	return (view_begin(r) != 0 ? -1 : view_end(r, held_size(r, f, bytes)));
}

static int
sync_real(struct reserve *r, int folder, void *unused)
{
	(void)unused;
	return (sync_below(r, folder));
}

static int
sync_held(struct reserve *r, struct held_file *f)
{
	if (!f->is_folder)
		return (held_sync(r, f));
	return (f->has_name && with_real_folder(r, &f->path, sync_real, NULL) != 0 ? -1 : table_commit(r));
}

/* Syncing any handle also commits pending changes of the reserve's table, since a real folder may
 * have entries that exist only there. */
static int
op_sync(struct disk *disk, int handle)
{
	struct reserve *r = reserve_of(disk);
	struct held_file *f = handle_file(r, handle);

	if (f == NULL && disk_sync(r->below, handle) != 0)
		return (-1);
	if (f == NULL && !r->owes_commit)
		return (0);
	work_begin(r);
	return (work_end(r, f == NULL ? table_commit(r) : sync_held(r, f)));
}

/* ---- operations that a file with pages in the reserve does not support ---- */

static int
op_allocate(struct disk *disk, int handle, uint64_t bytes)
{
	struct reserve *r = reserve_of(disk);

	return (handle_file(r, handle) != NULL ? fail_with(ENOTSUP) : disk_allocate(r->below, handle, bytes));
}

static int
op_push(struct disk *disk, int handle)
{
	struct reserve *r = reserve_of(disk);

	return (handle_file(r, handle) != NULL ? 0 : disk_push(r->below, handle));
}

static int
op_map(struct disk *disk, int handle, size_t n, struct file_map *map)
{
	struct reserve *r = reserve_of(disk);

	if (handle_file(r, handle) == NULL)
		return (disk_map(r->below, handle, n, map));
	*map = (struct file_map){ .at = NULL };
	return (fail_with(ENOTSUP));
}

static int
op_lock(struct disk *disk, int handle)
{
	return (disk_lock(reserve_of(disk)->below, handle));
}

static void
op_free(struct disk *disk)
{
	struct reserve *r = reserve_of(disk);
	struct reserve_handle *h;
	struct held_file *f;

	for (size_t at = 0; (h = id_table_next(&r->handles, &at)) != NULL;)
		free(h);
	id_table_free(&r->handles);
	while ((f = TAILQ_FIRST(&r->files)) != NULL) {
		TAILQ_REMOVE(&r->files, f, link);
		disk_close(r->below, f->real);
		free(f->slots);
		free(f);
	}
	disk_close(r->below, r->handle);
	free(r->states);
	pthread_cond_destroy(&r->turn);
	pthread_mutex_destroy(&r->view);
	pthread_mutex_destroy(&r->names);
	free(r);
}

static const struct disk_ops reserve_ops = {
	.open = op_open,
	.close = op_close,
	.pread = op_pread,
	.pwritev = op_pwritev,
	.pread_direct = op_pread_direct,
	.pwritev_direct = op_pwritev_direct,
	.allocate = op_allocate,
	.push = op_push,
	.sync = op_sync,
	.truncate = op_truncate,
	.size = op_size,
	.map = op_map,
	.rename = op_rename,
	.unlink = op_unlink,
	.mkdir = op_mkdir,
	.list = op_list,
	.lock = op_lock,
	.space = op_space,
	.free = op_free,
};

struct disk *
reserve_new(struct disk *below)
{
	struct reserve *r = malloc(sizeof(*r));

	if (r == NULL)
		return (NULL);
	*r = (struct reserve){ .disk = { .ops = &reserve_ops }, .below = below, .top = -1, .handle = -1 };
	TAILQ_INIT(&r->files);
	pthread_cond_init(&r->turn, NULL);
	pthread_mutex_init(&r->view, NULL);
	pthread_mutex_init(&r->names, NULL);
	return (&r->disk);
}
