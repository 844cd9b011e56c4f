/* Sizes the reserve file, which is set aside for writes on a full disk, and switches it between
 * unused and in use. */
#include "config.h"

#include <sys/param.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/crypto/coding.h"
#include "common/reserve/reserve_priv.h"

#define FILL_WORDS 8192u
#define BAR_FOLDER "reserve.bar"
#define BYTES_MAX (UINT64_C(1) << 32) /* at most this much of the reserve file is used */

bool
is_guard_path(const struct reserve *r, const struct reserve_path *path)
{
	return (strcmp(path->text, r->options.guard) == 0);
}

static bool
bars_by_folder(const struct reserve *r)
{
	return (r->options.refusal.n == 0);
}

static struct reserve_path
guard_path(const struct reserve *r)
{
	struct reserve_path path;

	snprintf(path.text, sizeof(path.text), "%s", r->options.guard);
	return (path);
}

/* The bytes left for data in a reserve of this size, after the two copies of the table and one page
 * for the saved content of the guard file (see struct reserve_options). */
static uint64_t
usable_bytes(uint64_t bytes)
{
	return (bytes - MIN(bytes, 2 * (uint64_t)table_bytes_for(bytes) + DISK_PAGE + bytes % DISK_PAGE));
}

uint64_t
reserve_size_for(uint64_t free_bytes)
{
	uint64_t bytes = roundup(free_bytes, DISK_PAGE);

	while (usable_bytes(bytes) < free_bytes)
		bytes += roundup(free_bytes - usable_bytes(bytes), DISK_PAGE);
	return (bytes);
}

void
reserve_update_status(struct reserve *r)
{
	uint64_t free_pages = 0;

	if (r->handle < 0) {
		r->free_bytes = usable_bytes(r->bytes);
		r->used_bytes = 0;
		return;
	}
	for (uint32_t slot = 2 * r->table_bytes / DISK_PAGE; slot < r->page_count; slot++)
		free_pages += r->states[slot] == SLOT_FREE;
	r->bytes = (uint64_t)r->page_count * DISK_PAGE;
	r->free_bytes = MIN(free_pages, table_room(r)) * DISK_PAGE;
	r->used_bytes = MAX(r->bytes - MIN(r->bytes, free_pages * DISK_PAGE + 2 * (uint64_t)r->table_bytes), 1);
}

struct reserve_status
reserve_status(struct disk *disk)
{
	struct reserve *r = reserve_of(disk);

	return ((struct reserve_status){ .bytes = r->bytes, .free = r->free_bytes, .used = r->used_bytes });
}

/* ---- resizing the reserve file ---- */

/* Fills a range of the file with pseudo-random bytes, because zeros take no space on a file system
 * that compresses or deduplicates. */
static int
fill(struct disk *disk, int handle, uint64_t from, uint64_t to)
{
	uint64_t words[FILL_WORDS], state, n;

	if (coding_chance(&state, sizeof(state)) != 0)
		return (-1);
	for (uint64_t at = from; at < to; at += n) {
		for (unsigned i = 0; i < FILL_WORDS; i++) {
			state = state * UINT64_C(6364136223846793005) + 1;
			words[i] = state ^ state >> 32;
		}
		n = MIN(to - at, sizeof(words));
		if (disk_write_all(disk, handle, words, (size_t)n, at) != 0)
			return (-1);
	}
	return (0);
}

/*
 * Enlarges the reserve file towards `to` bytes, and returns the size reached.  Allocating is far
 * quicker than writing, but a file system that compresses may accept it without setting space
 * aside.
 */
static uint64_t
grow(struct reserve *r, int handle, uint64_t from, uint64_t to)
{
	uint64_t before = 0, after;

	(void)disk_space(r->below, r->top, &before);
	if (disk_allocate(r->below, handle, to) == 0) {
		if (disk_space(r->below, r->top, &after) == 0 && after + (to - from) / 2 <= before)
			return (to);
	} else if (is_lack_of_space(errno)) {
		return (from);
	}
	to = MIN(to, from + RESERVE_PIECE_BYTES);
	return (fill(r->below, handle, from, to) == 0 ? to : from);
}

/* Resizes the reserve file.  It is truncated to the size that was really reached, since a failed
 * growth may leave a hole that reserves no space. */
static int
resize_open_file(struct reserve *r, int handle, uint64_t bytes)
{
	uint64_t size, reached;
	int error;

	if (disk_size(r->below, handle, &size) != 0)
		return (-1);
	r->bytes = size;
	reached = size >= bytes ? bytes : grow(r, handle, size, bytes);
	error = errno;
	if (disk_truncate(r->below, handle, reached) != 0 || (reached > size && disk_sync(r->below, handle) != 0))
		return (-1);
	r->bytes = reached;
	return (reached == size && size < bytes ? fail_with(error) : 0);
}

/* Resizes the reserve file, and creates it if it is missing.  A new file's directory is synced: if
 * a power cut lost the file, a full disk would have no room to create it again. */
static int
resize(struct reserve *r, uint64_t bytes)
{
	int handle = disk_open(r->below, r->top, RESERVE_FILE, DISK_WRITE), result;
	bool is_new = handle < 0 && errno == ENOENT;

	if (is_new) {
		r->bytes = 0;
		handle = disk_open(r->below, r->top, RESERVE_FILE, DISK_CREATE);
	}
	result = handle < 0 ? -1 : resize_open_file(r, handle, bytes);
	disk_close(r->below, handle);
	if (result == 0 && bars_by_folder(r) && disk_mkdir(r->below, r->top, BAR_FOLDER) != 0 && errno != EEXIST)
		return (-1);
	return (result == 0 && is_new ? disk_sync(r->below, r->top) : result);
}

/* Resizes the reserve file, unless it is in use.  r->view, the mutex that reads take, is released
 * meanwhile so that they do not wait.  That is safe because an unused reserve holds no data. */
int
reserve_resize(struct disk *disk, uint64_t bytes, struct err *err)
{
	struct reserve *r = reserve_of(disk);
	int result;

	work_begin(r);
	if (r->handle >= 0)
		return (work_end(r, 0));
	pthread_mutex_unlock(&r->view);
	result = resize(r, MIN(bytes, BYTES_MAX)) == 0 ? 0 : err_sys(err, "the reserve");
	pthread_mutex_lock(&r->view);
	reserve_update_status(r);
	return (work_end(r, result));
}

void
reserve_give_back(struct reserve *r)
{
	uint32_t count = r->page_count;
	int error = errno;

	while (count > 2 * r->table_bytes / DISK_PAGE && r->states[count - 1] == SLOT_FREE)
		count--;
	if (is_lack_of_space(error) && count < r->page_count && disk_truncate(r->below, r->handle, (uint64_t)count * DISK_PAGE) == 0) {
		(void)sync_below(r, r->top);
		r->page_count = count;
		reserve_update_status(r);
	}
	errno = error;
}

/* ---- beginning and ending the use of the reserve ---- */

static void
close_file(struct reserve *r)
{
	disk_close(r->below, r->handle);
	r->handle = -1;
	free(r->states);
	r->states = NULL;
	r->is_guarded = r->is_table_outdated = false;
	reserve_update_status(r);
}

static int
open_file(struct reserve *r, const char *name)
{
	uint64_t bytes;

	if ((r->handle = disk_open(r->below, r->top, name, r->options.read_only ? DISK_READ : DISK_WRITE)) < 0)
		return (-1);
	if (disk_size(r->below, r->handle, &bytes) == 0) {
		r->bytes = MIN(bytes, BYTES_MAX);
		r->page_count = (uint32_t)(r->bytes / DISK_PAGE);
		r->table_bytes = table_bytes_for(r->bytes);
		r->states = calloc(r->page_count + 1, 1);
	}
	if (r->states == NULL)
		close_file(r);
	return (r->handle < 0 ? -1 : 0);
}

/* Opens the reserve file and renames it to mark it as in use.  Writes an empty table before the
 * rename, so that a file named RESERVE_FILE_IN_USE always has a valid one. */
static int
take_into_use(struct reserve *r)
{
	if (open_file(r, RESERVE_FILE) != 0) {
		r->bytes = errno == ENOENT ? 0 : r->bytes;
		reserve_update_status(r);
		return (errno == ENOENT ? fail_with(ENOSPC) : -1);
	}
	if ((usable_bytes(r->bytes) == 0 ? fail_with(ENOSPC) : table_begin(r)) != 0 ||
	    disk_rename(r->below, r->top, RESERVE_FILE, r->top, RESERVE_FILE_IN_USE) != 0) {
		close_file(r);
		return (-1);
	}
	reserve_update_status(r);
	return (0);
}

static int
hold_guard(struct reserve *r, struct held_file *guard)
{
	uint64_t size;

	if (guard->kind != HELD_WHOLE) {
		if (held_real(r, guard) < 0 || held_size(r, guard, &size) != 0 || held_take_pages(r, guard, 0, size) != 0)
			return (-1);
		guard->size = size;
		guard->kind = HELD_WHOLE;
		r->is_table_outdated = true;
	}
	return (sync_below(r, r->top) != 0 ? -1 : table_commit(r));
}

static int
write_refusal(struct reserve *r)
{
	struct str text = r->options.refusal;
	int handle = disk_open(r->below, r->top, r->options.guard, DISK_WRITE);
	int result = handle < 0 || disk_write_all(r->below, handle, text.p, text.n, 0) != 0 || disk_truncate(r->below, handle, text.n) != 0 ?
	    -1 : sync_below(r, handle);

	disk_close(r->below, handle);
	return (result);
}

static bool
is_barred_by_folder(struct reserve *r)
{
	int folder = disk_open(r->below, r->top, r->options.guard, DISK_DIR);

	disk_close(r->below, folder);
	return (folder >= 0);
}

static int
put_folder_in_place(struct reserve *r)
{
	if (!is_barred_by_folder(r) && ((disk_unlink(r->below, r->top, r->options.guard) != 0 && errno != ENOENT) ||
	    disk_rename(r->below, r->top, BAR_FOLDER, r->top, r->options.guard) != 0))
		return (-1);
	return (sync_below(r, r->top));
}

static int
bar_other_programs(struct reserve *r)
{
	struct reserve_path path = guard_path(r);
	struct held_file *guard = held_use(r, &path);

	r->is_guarded = guard != NULL && hold_guard(r, guard) == 0 && (bars_by_folder(r) ? put_folder_in_place(r) : write_refusal(r)) == 0;
	if (!r->is_guarded)
		reserve_give_back(r);
	held_unref(r, guard);
	return (r->is_guarded ? 0 : fail_with(errno == ENOENT ? ENOSPC : errno));
}

int
reserve_begin_use(struct reserve *r)
{
	if (r->options.read_only)
		return (fail_with(EROFS));
	if ((r->handle < 0 && take_into_use(r) != 0) || (!r->is_guarded && bar_other_programs(r) != 0))
		return (-1);
	return (table_room(r) > 0 ? 0 : fail_with(ENOSPC));
}

static bool
holds_more_than(const struct reserve *r, const struct held_file *guard)
{
	const struct held_file *f;

	TAILQ_FOREACH(f, &r->files, link)
		if (f != guard && (held_is_in_table(f) || f->kind == HELD_PAGES || f->kind == HELD_WHOLE))
			return (true);
	return (false);
}

int
reserve_end_use(struct reserve *r)
{
	struct reserve_path path = guard_path(r);
	struct held_file *guard;

	if (table_commit(r) != 0)
		return (-1);
	guard = held_find(r, &path);
	if (holds_more_than(r, guard))
		return (fail_with(EBUSY));
	r->is_guarded = false;
	if (bars_by_folder(r) && is_barred_by_folder(r) && disk_rename(r->below, r->top, r->options.guard, r->top, BAR_FOLDER) != 0)
		return (-1);
	if ((held_is_in_table(guard) && drain_one(r, guard) != 0) || pages_sync(r) != 0 ||
	    disk_rename(r->below, r->top, RESERVE_FILE_IN_USE, r->top, RESERVE_FILE) != 0)
		return (-1);
	close_file(r);
	return (sync_below(r, r->top));
}

/* ---- opening ---- */

static void
measure_unused(struct reserve *r)
{
	int handle = disk_open(r->below, r->top, RESERVE_FILE, DISK_READ);
	uint64_t bytes;

	r->bytes = handle >= 0 && disk_size(r->below, handle, &bytes) == 0 ? MIN(bytes, BYTES_MAX) : 0;
	disk_close(r->below, handle);
}

/* Loads the table and syncs it: a killed process may have left it in the page cache only. */
static int
load(struct reserve *r)
{
	work_begin(r);
	return (work_end(r, table_load(r) != 0 || (!r->options.read_only && pages_sync(r) != 0) ? -1 : 0));
}

int
reserve_open(struct disk *disk, int top, const struct reserve_options *options, struct err *err)
{
	struct reserve *r = reserve_of(disk);

	r->top = top;
	r->options = *options;
	if (handle_add(r, top, &(struct reserve_path){ "" }, NULL) != 0)
		return (err_sys(err, "open the reserve"));
	if (open_file(r, RESERVE_FILE_IN_USE) != 0) {
		if (errno != ENOENT)
			return (err_sys(err, "open the file " RESERVE_FILE_IN_USE));
		measure_unused(r);
	} else if (load(r) != 0) {
		return (errno != EILSEQ ? err_sys(err, "read the file " RESERVE_FILE_IN_USE) :
		    err_set(err, "the file " RESERVE_FILE_IN_USE ", which holds parts of the other files, is damaged"));
	}
	reserve_update_status(r);
	return (0);
}
