/*
 * The basics of struct store: its log messages, and the lookup of streams and of the store that
 * owns one.
 */
#include "config.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <xxhash.h>

#include "natsd-js/store/core/stream.h"

void
store_report(struct store *store, bool damage, const char *fmt, ...)
{
	char text[256];
	va_list ap;

	if (store->options.report == NULL)
		return;
	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	store->options.report(store->options.arg, damage, text);
}

void
store_report_fault(struct store *store, const char *what, const char *why)
{
	char text[512];

	if (store->options.fault == NULL)
		return;
	snprintf(text, sizeof(text), "%.200s cannot be written: %.250s", what, why);
	store->options.fault(store->options.arg, text);
}

enum result
store_no_memory(struct err *err)
{
	err_set(err, "out of memory");
	return (RESULT_ERROR);
}

enum result
store_unfinished(struct err *err)
{
	err_set(err, "more is left to do");
	return (RESULT_AGAIN);
}

const struct doorbell *
store_bell(const struct store *store)
{
	return (store->options.done.ring >= 0 ? &store->options.done : &store->bell);
}

uint64_t
store_cut_soon(struct store *store)
{
	store->cut_wanted = true;
	return (store->cuts_begun + 1); /* a checkpoint that has begun lacks the latest changes */
}

void
store_cut_begin(struct store *store, void (*cut_now)(struct stream *))
{
	store->cuts_begun++;
	store->cut_wanted = store->cut_failed = false;
	store->cut_now = cut_now;
	if ((store->uncut = store->dirty) != NULL)
		store->uncut->prev_dirty = &store->uncut;
	store->dirty = NULL;
}

void
store_enter_phase(struct store *store, enum checkpoint_phase next)
{
	assert(next == CHECKPOINT_IDLE ? checkpoint_writes(store) : next > store->phase);
	store->phase = next;
	store->phases++;
}

void
store_cut_fails(struct store *store)
{
	store->cut_failed = true;
}

void
store_touch_catalogue(struct store *store)
{
	store->catalogue_dirty = true;
}

void
store_catalogue_cut(struct store *store)
{
	store->catalogue_dirty = false;
}

void
store_replays(struct store *store, bool replaying)
{
	store->replaying = replaying;
}

void
store_see_clock(struct store *store, int64_t now)
{
	(void)clock_guard_now(&store->clock, now);
}

void
store_note_stored_time(struct store *store, int64_t seen)
{
	(void)store_wall(store);
	if (clock_guard_witness(&store->wall, seen))
		(void)clock_guard_witness(&store->clock, seen);
}

int
store_folder_open(const struct store *store, uint64_t uid, struct err *err)
{
	char name[20];
	int folder;

	snprintf(name, sizeof(name), "%016" PRIx64, uid);
	folder = disk_open(store->disk, store->streams_dir, name, DISK_DIR);
	return (folder >= 0 ? folder : err_sys(err, "open folder %s", name));
}

/* Opens a file for writing; returns a handle, or -1.  If a file to be created exists, an unfinished
 * checkpoint has left it, and it is emptied. */
int
store_file_open(struct disk *disk, int folder, const char *name, enum disk_open how, struct err *err)
{
	bool is_new = how != DISK_WRITE;
	int handle = is_new ? disk_open(disk, folder, name, how) : -1;

	if (handle < 0 && (!is_new || errno == EEXIST))
		handle = disk_open(disk, folder, name, DISK_WRITE);
	if (handle < 0)
		return (err_sys(err, "open %s", name));
	if (is_new && disk_truncate(disk, handle, 0) != 0) {
		err_sys(err, "empty %s", name);
		disk_close(disk, handle);
		return (-1);
	}
	return (handle);
}

/* ---- the store's streams ---- */

struct full_name {
	struct str account, name;
};

static uint64_t
name_hash(struct str account, struct str name)
{
	return (keyed_hash(account) * 31 + keyed_hash(name));
}

static bool
is_visible_as(const void *stream, const void *key)
{
	const struct stream *s = stream;
	const struct full_name *n = key;

	return (!s->hidden && str_eq(s->name, n->name) && str_eq(s->account, n->account));
}

struct stream *
store_by_uid(struct store *store, uint64_t uid)
{
	return (id_table_get(&store->by_uid, uid));
}

struct stream *
store_by_name(struct store *store, struct str account, struct str name)
{
	return (id_table_match(&store->by_name, name_hash(account, name),
	    &(struct full_name){ account, name }, is_visible_as));
}

int
store_link(struct store *store, struct stream *s)
{
	if (id_table_add(&store->by_uid, s->uid, s) != 0 ||
	    id_table_add(&store->by_name, name_hash(s->account, s->name), s) != 0) {
		id_table_remove_item(&store->by_uid, s->uid, s);
		return (-1);
	}
	s->next_all = store->all;
	if (store->all != NULL)
		store->all->prev_all = s;
	store->all = s;
	store->stream_count++;
	return (0);
}

void
store_unlink(struct store *store, struct stream *s)
{
	id_table_remove_item(&store->by_uid, s->uid, s);
	id_table_remove_item(&store->by_name, name_hash(s->account, s->name), s);
	if (s->prev_all != NULL)
		s->prev_all->next_all = s->next_all;
	else
		store->all = s->next_all;
	if (s->next_all != NULL)
		s->next_all->prev_all = s->prev_all;
	store->stream_count--;
	if (s->dirty)
		stream_untouch(s);
}

int
store_dead_add(struct store *store, uint64_t uid, bool kept)
{
	struct dead_stream *d = malloc(sizeof(*d));

	if (d == NULL)
		return (-1);
	*d = (struct dead_stream){ .uid = uid, .next = store->dead, .kept = kept };
	store->dead = d;
	store->catalogue_dirty = true;
	return (0);
}

bool
store_dead_remove(struct store *store, uint64_t uid)
{
	struct dead_stream **at = &store->dead, *d;
	bool kept;

	while ((*at)->uid != uid)
		at = &(*at)->next;
	d = *at;
	kept = d->kept;
	*at = d->next;
	free(d);
	store->catalogue_dirty = true;
	return (kept);
}

bool
store_has_tombstone(const struct store *store, uint64_t tombstone)
{
	for (unsigned i = 0; i < STORE_TOMBSTONES && store->tombstones[i] != 0; i++)
		if (store->tombstones[i] == tombstone)
			return (true);
	return (false);
}

/*
 * Removes a tombstone, the odd number that records a stream's deletion or move.  Returns the number
 * of the checkpoint that makes this durable.  The array entry is made even, so that it matches no
 * tombstone; a 0 would end searches of the array early.
 */
uint64_t
store_remove_tombstone(struct store *store, uint64_t tombstone)
{
	for (unsigned i = 0; i < STORE_TOMBSTONES; i++)
		if (store->tombstones[i] == tombstone)
			store->tombstones[i] = tombstone ^ 1;
	store->catalogue_dirty = true;
	return (store->cuts_begun + 1);
}

uint64_t
store_add_tombstone(struct store *store, uint64_t tombstone)
{
	store->tombstones[store->tombstones_added++ % STORE_TOMBSTONES] = tombstone;
	store->catalogue_dirty = true;
	return (store->cuts_begun + 1);
}

uint64_t
store_uid_make(struct store *store)
{
	uint64_t uid = 0;

	while (uid == 0 || store_by_uid(store, uid) != NULL)
		if (getrandom(&uid, sizeof(uid), 0) != sizeof(uid))
			uid = 0;
	return (uid);
}

/* ---- several threads, each with its own struct store ---- */

uint64_t
store_name_hash(struct str account, struct str name)
{
	return (XXH3_64bits_withSeed(name.p, name.n, XXH3_64bits(account.p, account.n)));
}

struct store *
owner_of_name(const struct store_shared *shared, struct str account, struct str name)
{
	return (shared->owners[(store_name_hash(account, name) >> 32) % shared->count]);
}

struct store *
store_owner(struct store *store, struct str account, struct str name)
{
	return (owner_of_name(store->shared, account, name));
}

struct store *
store_owner_at(struct store *store, unsigned i)
{
	return (i < store->shared->count ? store->shared->owners[i] : NULL);
}

void
store_divide(struct store *store, size_t reserved)
{
	journal_divide(store->journal, reserved);
}

void
store_unite(struct store *store)
{
	journal_unite(store->journal);
}
