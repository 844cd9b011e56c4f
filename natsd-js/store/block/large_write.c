/*
 * Large records on the sync thread: written and synced file by file.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/base/cursor.h"
#include "natsd-js/store/block/large.h"
#include "natsd-js/store/core/keys_file.h"

#define FAILED_KEPT 16u
#define PARTS_MAX 64 /* of one write */

struct large_file {
	uint64_t uid;
	uint32_t number;
	bool is_new; /* its name is not durable */
	bool packed;
};

struct larges {
	struct store *store; /* only for what its owners share */
	struct disk *disk;
	struct large_file failed[FAILED_KEPT]; /* the last ones: never written again */
	unsigned failed_next;
	struct large_file *unsynced; /* with an interval */
	size_t unsynced_count, unsynced_room;
	_Atomic int sync_error; /* of one of those, until the owner has seen it */
};

void
larges_free(struct larges *w)
{
	if (w == NULL)
		return;
	free(w->unsynced);
	free(w);
}

static bool
same_file(const struct large_file *f, const struct large *l)
{
	return (f->uid == l->uid && f->number == l->number);
}

/* ---- one file ---- */

/* A file of that number that is there already belongs to nothing: nobody has named it yet. */
static int
file_open(struct larges *w, int folder, const struct large_file *f, struct err *err)
{
	char name[BLOCK_NAME_BYTES];
	enum disk_open create = f->packed ? DISK_CREATE_PACKED : DISK_CREATE;

	block_name(name, f->number);
	return (store_file_open(w->disk, folder, name, f->is_new ? create : DISK_WRITE, err));
}

static int
file_sync(struct larges *w, int folder, int handle, const struct large_file *f, struct err *err)
{
	if (disk_sync(w->disk, handle) != 0)
		return (err_sys(err, "sync block %08" PRIx32, f->number));
	if (f->is_new && disk_sync(w->disk, folder) != 0)
		return (err_sys(err, "sync the folder"));
	return (0);
}

static int
unsynced_add(struct larges *w, const struct large_file *f)
{
	for (size_t i = 0; i < w->unsynced_count; i++)
		if (w->unsynced[i].uid == f->uid && w->unsynced[i].number == f->number) {
			w->unsynced[i].is_new |= f->is_new;
			return (0);
		}
	if (ARRAY_RESERVE(w->unsynced, w->unsynced_room, w->unsynced_count + 1) != 0)
		return (-1);
	w->unsynced[w->unsynced_count++] = *f;
	return (0);
}

/* ---- a list ---- */

static bool
has_failed(const struct larges *w, const struct large *l)
{
	for (unsigned i = 0; i < FAILED_KEPT; i++)
		if (same_file(&w->failed[i], l))
			return (true);
	return (false);
}

/* The heads in the journal become the whole messages. */
static void
fail(struct large *l, const struct err *err)
{
	l->failed = true;
	l->err = *err;
	for (struct large_record *x = l->records; x < l->records + l->count; x++) {
		struct record r;

		if (x->series_bytes > 0) {
			x->ahead.type = STORE_J_SERIES;
			x->ahead.rest = (struct str){ (const char *)l->data + x->offset, x->series_bytes };
			continue;
		}
		record_peek(l->data + x->offset, &r);
		x->ahead.type = STORE_J_MESSAGE;
		x->ahead.rest = (struct str){ (const char *)l->data + x->offset + RECORD_HEAD, r.bytes - RECORD_HEAD };
	}
}

/* The next one of the list that goes to the same file; NULL. */
static struct large *
next_in_file(const struct large *l)
{
	struct large *next = l->listed;

	while (next != NULL && (next->uid != l->uid || next->number != l->number))
		next = next->listed;
	return (next);
}

/* Writes *l, and with a direct write also those that adjoin it.  *l becomes the next one to write. */
static int
adjacent_write(struct larges *w, int handle, struct large **l)
{
	const struct large *first = *l;
	struct iovec parts[PARTS_MAX];
	uint64_t end = first->at;
	int n = 0;

	do {
		parts[n++] = disk_part((*l)->data, (*l)->bytes);
		end += (*l)->bytes;
		*l = next_in_file(*l);
	} while (first->direct && n < PARTS_MAX && *l != NULL && (*l)->at == end);
	return ((first->direct ? disk_writev_direct : disk_writev_all)(w->disk, handle, parts, n, first->at));
}

/* Those of the list that go to the same file as `first`, up to the first that cannot be written.  While one is
 * copied the one before is on its way. */
static int
file_write(struct larges *w, int handle, struct large *first, bool sync, struct err *err)
{
	for (struct large *l = first; l != NULL;)
		if (adjacent_write(w, handle, &l) != 0 || (sync && l != NULL && disk_push(w->disk, handle) != 0))
			return (err_sys(err, "write block %08" PRIx32, first->number));
	return (0);
}

/* Takes all those off the list that go to the same file as the first. */
static void
file_do(struct larges *w, struct large **list, bool sync)
{
	struct large *first = *list;
	struct large_file f = { .uid = first->uid, .number = first->number,
		.is_new = first->is_new, .packed = first->packed };
	struct err err = { .sys = 0 };
	int folder = -1, handle = -1, result = -1;

	if (has_failed(w, first))
		err_set(&err, "block %08" PRIx32 " could not be written before", f.number);
	else if (!f.packed || keys_allow_packing(w->store, &err) == 0)
		folder = store_folder_open(w->store, f.uid, &err);
	if (folder >= 0)
		handle = file_open(w, folder, &f, &err);
	if (handle >= 0)
		result = file_write(w, handle, first, sync, &err);
	if (result == 0 && (sync || (w->store->options.journal.policy == JOURNAL_INTERVAL && unsynced_add(w, &f) != 0)))
		result = file_sync(w, folder, handle, &f, &err);
	disk_close(w->disk, handle);
	disk_close(w->disk, folder);
	for (struct large *l = first; l != NULL; l = *list) {
		if (!same_file(&f, l)) {
			list = &l->listed;
			continue;
		}
		*list = l->listed;
		if (result != 0)
			fail(l, &err);
	}
	if (result != 0)
		w->failed[w->failed_next++ % FAILED_KEPT] = f;
}

static int
interval_sync_one(struct larges *w, const struct large_file *f, struct err *err)
{
	struct large_file there = { .uid = f->uid, .number = f->number };
	int folder = store_folder_open(w->store, f->uid, err), handle, result = -1;

	if (folder < 0)
		return (-1);
	handle = file_open(w, folder, &there, err);
	if (handle >= 0)
		result = file_sync(w, folder, handle, f, err);
	disk_close(w->disk, handle);
	disk_close(w->disk, folder);
	return (result);
}

/*
 * One that is not there any more was removed because something newer is durable.  A failure does not stop the
 * journal: the owner moves the messages to other files.
 */
static void
interval_sync(struct larges *w)
{
	struct err err;

	for (size_t i = 0; i < w->unsynced_count; i++)
		if (interval_sync_one(w, &w->unsynced[i], &err) != 0 && err.sys != ENOENT)
			atomic_store(&w->sync_error, err.sys != 0 ? err.sys : EIO);
	w->unsynced_count = 0;
}

int
larges_sync_error(struct larges *w)
{
	return (atomic_load(&w->sync_error) == 0 ? 0 : atomic_exchange(&w->sync_error, 0));
}

static void
larges_write(void *arg, struct journal_ahead *list, bool sync)
{
	struct large *all = NULL, **end = &all;
	struct larges *w = arg;

	if (list == NULL)
		interval_sync(w);
	for (; list != NULL; list = list->next) {
		const struct large_record *x = (struct large_record *)list;

		if (x->offset == 0) {
			*end = x->large;
			end = &x->large->listed;
		}
	}
	*end = NULL;
	while (all != NULL)
		file_do(w, &all, sync);
}

int
larges_open(struct store *store)
{
	struct larges *w = calloc(1, sizeof(*w));

	if (w == NULL)
		return (-1);
	w->store = store;
	w->disk = store->disk;
	store->blocks->larges = w;
	journal_writer_ahead(store->writer, larges_write, w);
	return (0);
}
