/*
 * Moves ("spills") parts of the message id hash tables to files when they exceed the memory budget.
 *
 * A spill file is a cache for this process alone: it is never synced, its checksums stay in memory,
 * and if it fails the id log is read again.  The stream that takes the most memory spills its
 * oldest part first, so one stream's ids slow down no other.  The checkpoint thread writes and
 * removes the files.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/base/checksum.h"
#include "natsd-js/store/ids/stream_ids.h"

#define WRITE_SLOTS 4096u /* hash table slots in one write */
#define PAGE_BYTES (IDS_PAGE_SLOTS * sizeof(struct id_entry))
#define FILE_STEPS 60u /* work steps charged for opening a file */
#define RETRY_MS 1000
#define SUFFIX ".spill"
#define SPILLS_MAX 64u /* the most jobs on id files handed to the checkpoint thread at once */

/* Work for the checkpoint thread: write a part of one stream's table of deduplication ids to a file
 * to save memory, or delete such files. */
struct spill {
	uint64_t uid;
	uint32_t removed, dropped; /* the files numbered removed + 1 to dropped are to be deleted */
	uint32_t file;
	struct id_entry *slots; /* the table to write; lookups still read it meanwhile */
	uint32_t size, written;
	uint32_t *checks;
};

struct spills {
	struct errand errand;
	struct disk *disk;
	int streams_dir;
	struct spill list[SPILLS_MAX];
	/* Entries in `list`; after the run, those from `done` on have failed. */
	uint32_t count, done;
	struct err err;
};

static void
spill_name(char name[IDS_NAME_BYTES], uint32_t number)
{
	(void)snprintf(name, IDS_NAME_BYTES, "%08x" SUFFIX, number);
}

bool
ids_spill_is_named(const char *name)
{
	return (strlen(name) == 8 + strlen(SUFFIX) && strcmp(name + 8, SUFFIX) == 0);
}

void
stream_ids_count(struct stream *s)
{
	s->store->ids->bytes += s->ids->bytes - s->ids->counted;
	s->ids->counted = s->ids->bytes;
}

void
stream_ids_drop(struct stream *s, uint32_t parts)
{
	ids_drop(s->ids, parts);
	s->store->ids->dropped |= s->ids->spills_dropped > s->ids->spills_removed;
	stream_ids_count(s);
}

/* ---- on the checkpoint thread ---- */

/* Deletes a file to which part of a message id table was moved.  Errors are ignored: a leftover
 * file is removed when the stream is next opened. */
static void
file_remove(struct disk *disk, int folder, uint32_t number)
{
	char name[IDS_NAME_BYTES];

	spill_name(name, number);
	(void)disk_unlink(disk, folder, name);
}

static int
write_slots(struct disk *disk, int handle, struct spill *x, struct err *err)
{
	uint32_t n = x->size < WRITE_SLOTS ? x->size : WRITE_SLOTS;

	do {
		if (disk_write_all(disk, handle, x->slots + x->written, n * sizeof(*x->slots),
			x->written * sizeof(*x->slots)) != 0)
			return (err_sys(err, "write %08x" SUFFIX, x->file));
		for (uint32_t end = x->written + n; x->written < end; x->written += IDS_PAGE_SLOTS)
			x->checks[x->written / IDS_PAGE_SLOTS] =
			    (uint32_t)XXH3_64bits(x->slots + x->written, PAGE_BYTES);
		steps_take_bytes(2 * sizeof(*x->slots) * n);
	} while (x->written < x->size && !steps_spent());
	return (0);
}

static int
file_write(struct disk *disk, int folder, struct spill *x, struct err *err)
{
	char name[IDS_NAME_BYTES];
	int handle, result;

	spill_name(name, x->file);
	handle = store_file_open(disk, folder, name, x->written == 0 ? DISK_CREATE : DISK_WRITE, err);
	result = handle < 0 ? -1 : write_slots(disk, handle, x, err);
	disk_close(disk, handle);
	if (result != 0)
		file_remove(disk, folder, x->file);
	return (result);
}

static int
spill_do(struct spills *all, struct spill *x)
{
	char name[20];
	int folder, result;

	steps_take(FILE_STEPS);
	(void)snprintf(name, sizeof(name), "%016" PRIx64, x->uid);
	folder = disk_open(all->disk, all->streams_dir, name, DISK_DIR);
	if (folder < 0)
		return (x->slots == NULL ? 0 : err_sys(&all->err, "open the folder of stream %s", name));
	while (x->removed < x->dropped)
		file_remove(all->disk, folder, ++x->removed);
	result = x->slots == NULL ? 0 : file_write(all->disk, folder, x, &all->err);
	disk_close(all->disk, folder);
	return (result);
}

static enum result
spills_run(struct errand *errand)
{
	struct spills *all = (struct spills *)errand;

	while (all->done < all->count && spill_do(all, &all->list[all->done]) == 0) {
		all->done += all->list[all->done].written == all->list[all->done].size;
		if (all->done < all->count && steps_spent())
			return (RESULT_AGAIN);
	}
	return (RESULT_OK);
}

/* ---- applying the results, on the store's thread ---- */

/* Ends the move of a part of the message id table to a file.  If the file was written, the part
 * keeps only its checksums in memory.  The part may have been dropped meanwhile. */
static void
spill_landed(struct stream *s, struct spill *x, bool written)
{
	struct ids *ids = s->ids;
	uint32_t i = 0;

	while (i < ids->part_count && ids->parts[i].file != x->file)
		i++;
	if (i == ids->part_count)
		return;
	ids->parts[i].lent = false;
	ids->lent -= x->size * sizeof(*x->slots);
	if (!written) {
		x->slots = NULL;
		return;
	}
	ids->parts[i].slots = NULL;
	ids->parts[i].checks = x->checks;
	x->checks = NULL;
	ids->bytes -= x->size * sizeof(*x->slots);
	stream_ids_count(s);
}

/* Applies the results of moving message ids to files.  After a failed write the ids stay in memory.
 * They cannot grow far, since a stream on a full disk soon refuses messages. */
static void
spills_landed(struct store *store, struct spills *all)
{
	bool failed = all->done < all->count;

	for (uint32_t i = 0; i < all->count; i++) {
		struct stream *s = store_by_uid(store, all->list[i].uid);

		if (s != NULL && all->list[i].slots != NULL)
			spill_landed(s, &all->list[i], i < all->done);
	}
	if (all->list[all->count - 1].file == 0)
		return; /* files were only removed, none written */
	if (failed && !store->ids->spill_failing)
		store_report(store, false, "message ids stay in memory: %s", all->err.text);
	if (failed)
		store->ids->spill_at = mono_add_ms(mono_now(), RETRY_MS);
	store->ids->spill_failing = failed;
}

static void
spills_end(struct errand *errand, struct store *store)
{
	struct spills *all = (struct spills *)errand;

	if (store != NULL)
		spills_landed(store, all);
	for (uint32_t i = 0; i < all->count; i++) {
		free(all->list[i].slots);
		free(all->list[i].checks);
	}
	free(all);
}

/* ---- choosing what to write and remove ---- */

static bool
must_spill(const struct store *store, uint64_t bytes)
{
	return (store->ids->bytes > bytes && !store->options.read_only && store_rule(store, USE_UPKEEP) == SPACE_GO &&
	    mono_diff_ns(mono_now(), store->ids->spill_at) >= 0);
}

static size_t
spillable_bytes(const struct stream *s)
{
	return (s->ids == NULL || stream_is_stuck(s) || stream_is_offline(s) ? 0 : s->ids->bytes - s->ids->lent);
}

static struct stream *
largest(const struct store *store)
{
	struct stream *found = NULL;

	for (struct stream *s = store->all; s != NULL; s = s->next_all)
		if (spillable_bytes(s) > (found == NULL ? 0 : spillable_bytes(found)))
			found = s;
	steps_take(store->stream_count / 4);
	return (found);
}

static void
add_removals(struct store *store, struct spills *all)
{
	struct stream *s;

	for (s = store->all; s != NULL && all->count < SPILLS_MAX / 2; s = s->next_all) {
		if (s->ids == NULL || s->ids->spills_removed == s->ids->spills_dropped)
			continue;
		all->list[all->count++] = (struct spill){ .uid = s->uid, .removed = s->ids->spills_removed,
			.dropped = s->ids->spills_dropped };
		s->ids->spills_removed = s->ids->spills_dropped;
	}
	steps_take(store->stream_count / 4);
	store->ids->dropped = s != NULL;
}

/* Queues the oldest in-memory part of the stream's id table.  Returns its bytes; 0: no memory. */
static size_t
add_part(struct stream *s, struct spills *all)
{
	struct id_part *p = s->ids->parts;
	uint32_t *checks;

	while (p->slots == NULL || p->lent)
		p++;
	if ((checks = calloc(p->size / IDS_PAGE_SLOTS, sizeof(*checks))) == NULL)
		return (0);
	p->closed = p->lent = true;
	if (p->file == 0)
		p->file = ++s->ids->last_spill;
	s->ids->lent += p->size * sizeof(*p->slots);
	all->list[all->count++] = (struct spill){ .uid = s->uid, .file = p->file, .slots = p->slots,
		.size = p->size, .checks = checks };
	return (p->size * sizeof(*p->slots));
}

static void
add_parts(struct store *store, struct spills *all)
{
	uint64_t lent = 0;
	struct stream *s;
	size_t bytes;

	while (all->count < SPILLS_MAX && (lent == 0 || !steps_spent()) &&
	    must_spill(store, store->options.id_cache + lent) && (s = largest(store)) != NULL) {
		if (!stream_has_folder(s))
			(void)store_cut_soon(store);
		if (!stream_has_folder(s) || (bytes = add_part(s, all)) == 0)
			return;
		lent += bytes;
	}
}

struct errand *
store_ids_errand(struct store *store)
{
	struct spills *all = malloc(sizeof(*all));

	if (all == NULL)
		return (NULL);
	*all = (struct spills){ .errand = { .run = spills_run, .end = spills_end }, .disk = store->disk,
		.streams_dir = store->streams_dir };
	err_set(&all->err, "out of memory"); /* reported if the job never runs */
	if (store->ids->dropped)
		add_removals(store, all);
	add_parts(store, all);
	if (all->count > 0)
		return (&all->errand);
	free(all);
	return (NULL);
}

bool
store_ids_want_errand(const struct store *store)
{
	return (store->ids->dropped || must_spill(store, store->options.id_cache));
}

bool
store_ids_overflow(const struct store *store)
{
	return (!store->ids->spill_failing && must_spill(store, store->options.id_cache / 2 * 3));
}

bool
stream_ids_wait(const struct stream *s)
{
	const struct store *store = s->store;

	return (s->ids != NULL && store_ids_overflow(store) && !stream_is_stuck(s) && !stream_is_offline(s) &&
	    s->ids->bytes > store->options.id_cache / 2 / store->stream_count);
}

/* ---- reading ---- */

static int
spill_open(struct stream *s, const struct id_part *p, struct err *err)
{
	int folder = stream_folder(s, err), handle;
	char name[IDS_NAME_BYTES];

	steps_take(FILE_STEPS);
	if (folder < 0)
		return (-1);
	spill_name(name, p->file);
	if ((handle = disk_open(s->store->disk, folder, name, DISK_READ)) < 0)
		err_sys(err, "open %s", name);
	disk_close(s->store->disk, folder);
	return (handle);
}

static enum result
read_page(struct stream *s, int handle, const struct id_part *p, uint32_t page,
    struct id_entry *slots, struct err *err)
{
	ssize_t got = disk_read(s->store->disk, handle, slots, PAGE_BYTES, page * PAGE_BYTES);

	steps_take_bytes(PAGE_BYTES);
	if (got < 0) {
		err_sys(err, "read %08x" SUFFIX, p->file);
		return (RESULT_ERROR);
	}
	if ((size_t)got == PAGE_BYTES && (uint32_t)XXH3_64bits(slots, PAGE_BYTES) == p->checks[page])
		return (RESULT_OK);
	err_set(err, "%08x" SUFFIX " is damaged", p->file);
	return (RESULT_DAMAGED);
}

static enum result
not_opened(void)
{
	return (errno == ENOENT ? RESULT_DAMAGED : RESULT_ERROR);
}

enum result
stream_ids_page(struct stream *s, const struct id_part *p, uint32_t page, struct id_entry slots[IDS_PAGE_SLOTS],
    struct err *err)
{
	enum result result;
	int handle;

	if (p->slots != NULL) {
		memcpy(slots, p->slots + (size_t)page * IDS_PAGE_SLOTS, PAGE_BYTES);
		return (RESULT_OK);
	}
	if ((handle = spill_open(s, p, err)) < 0)
		return (not_opened());
	result = read_page(s, handle, p, page, slots, err);
	disk_close(s->store->disk, handle);
	return (result);
}

static enum result
find_in_file(struct stream *s, const struct id_part *p, uint32_t at, const struct id_entry *e,
    struct id_entry *found, struct err *err)
{
	int handle = spill_open(s, p, err);
	enum result result = handle < 0 ? not_opened() : RESULT_OK;
	struct id_entry page[IDS_PAGE_SLOTS], *slot = NULL;

	for (; result == RESULT_OK && slot == NULL; at = ((at | (IDS_PAGE_SLOTS - 1)) + 1) & (p->size - 1))
		if ((result = read_page(s, handle, p, at / IDS_PAGE_SLOTS, page, err)) == RESULT_OK)
			slot = ids_slot(page + at % IDS_PAGE_SLOTS, page + IDS_PAGE_SLOTS, e);
	disk_close(s->store->disk, handle);
	if (slot != NULL)
		*found = *slot;
	return (result);
}

/* Looks up a message id in one part of the id table, in memory or in its file.  *found gets the
 * id's entry, or an empty one if it is absent. */
static enum result
find_in_part(struct stream *s, const struct id_part *p, struct id_key key, const struct id_entry *e,
    struct id_entry *found, struct err *err)
{
	uint32_t at = (uint32_t)key.place & (p->size - 1);
	const struct id_entry *slot;

	if (p->slots == NULL)
		return (find_in_file(s, p, at, e, found, err));
	slot = ids_slot(p->slots + at, p->slots + p->size, e);
	if (slot == NULL)
		slot = ids_slot(p->slots, p->slots + p->size, e);
	if (slot != NULL)
		*found = *slot;
	return (RESULT_OK);
}

enum result
stream_ids_find(struct stream *s, const struct id_entry *e, uint64_t *seq, struct err *err)
{
	const struct ids *ids = s->ids;
	struct id_key key = ids_key(e);

	steps_take(1 + ids->part_count / 4);
	for (uint32_t i = ids->part_count; i-- > 0;) {
		const struct id_part *p = &ids->parts[i];
		struct id_entry found = { .seq = 0 };
		enum result result;

		if ((*ids_filter_word(p, key) & key.bits) != key.bits)
			continue;
		result = find_in_part(s, p, key, e, &found, err);
		if (result != RESULT_OK)
			return (result);
		if (ids_is_free(&found))
			continue;
		*seq = found.seq;
		return (ids_counts(ids, p, &found) ? RESULT_OK : RESULT_NONE);
	}
	return (RESULT_NONE);
}

/* Appends the valid ids to the list.  An id that was withdrawn, as by a truncation, is listed with
 * sequence 0, to cancel any entry for the same id in an older part of the hash table. */
static void
list_slots(const struct ids *ids, const struct id_part *p, const struct id_entry *slots, uint32_t n,
    struct id_list *l)
{
	for (const struct id_entry *e = slots; e < slots + n && l->count < l->room; e++) {
		bool hides = p > ids->parts && (e->seq > p->last_seq || e->time == IDS_UNKNOWN);

		if (ids_is_free(e) || !(hides || ids_counts(ids, p, e)))
			continue;
		l->list[l->count++] = (struct id_entry){ .hash = { e->hash[0], e->hash[1] }, .seq = hides ? 0 : e->seq,
			.time = hides ? IDS_UNKNOWN : MIN(e->time, p->last_time) };
	}
}

static enum result
list_file(struct stream *s, const struct id_part *p, struct id_list *l, struct err *err)
{
	int handle = spill_open(s, p, err);
	enum result result = handle < 0 ? not_opened() : RESULT_OK;
	struct id_entry page[IDS_PAGE_SLOTS];

	for (uint32_t i = 0; i < p->size / IDS_PAGE_SLOTS && result == RESULT_OK; i++)
		if ((result = read_page(s, handle, p, i, page, err)) == RESULT_OK)
			list_slots(s->ids, p, page, IDS_PAGE_SLOTS, l);
	disk_close(s->store->disk, handle);
	return (result);
}

enum result
stream_ids_copy(struct stream *s, struct id_list *l, struct err *err)
{
	const struct ids *ids = s->ids;
	enum result result = RESULT_OK;

	*l = (struct id_list){ .room = 1 };
	for (uint32_t i = 0; i < ids->part_count; i++)
		l->room += ids->parts[i].used;
	l->list = calloc(l->room, sizeof(*l->list));
	if (l->list == NULL)
		return (store_no_memory(err));
	for (uint32_t i = 0; i < ids->part_count && result == RESULT_OK; i++) {
		const struct id_part *p = &ids->parts[i];

		if (p->slots != NULL)
			list_slots(ids, p, p->slots, p->size, l);
		else
			result = list_file(s, p, l, err);
	}
	return (result);
}
