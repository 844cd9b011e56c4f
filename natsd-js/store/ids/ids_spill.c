/*
 * Parts of the id tables that exceed the memory budget, in files.
 *
 * Such a file is a cache of this process alone: it is never synced, its checks stay in memory, and if it
 * fails the log is read again.  The stream that takes the most memory gives up its oldest part first, so
 * one stream's ids slow down no other.
 */
#include "config.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/checksum.h"
#include "natsd-js/store/ids/stream_ids.h"

#define PAGE_SLOTS 64u	  /* read and checked together; the smallest part has as many */
#define WRITE_SLOTS 4096u /* written at once */
#define PAGE_BYTES (PAGE_SLOTS * sizeof(struct id_entry))
#define FILE_STEPS 60u /* to open one */
#define RETRY_MS 1000
#define SUFFIX ".spill"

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

static int
spill_open(struct stream *s, const struct id_part *p, enum disk_open how, struct err *err)
{
	int folder = stream_folder(s, err), handle;
	char name[IDS_NAME_BYTES];

	steps_take(FILE_STEPS);
	if (folder < 0)
		return (-1);
	spill_name(name, p->file);
	if (how != DISK_READ)
		handle = store_file_open(s->store->disk, folder, name, how, err);
	else if ((handle = disk_open(s->store->disk, folder, name, how)) < 0)
		err_sys(err, "open %s", name);
	disk_close(s->store->disk, folder);
	return (handle);
}

/* One that stays is removed when the stream is next opened. */
static void
spill_remove(struct stream *s, struct id_part *p)
{
	int folder = p->file == 0 ? -1 : stream_folder(s, NULL);
	char name[IDS_NAME_BYTES];

	spill_name(name, p->file);
	if (folder >= 0)
		(void)disk_unlink(s->store->disk, folder, name);
	disk_close(s->store->disk, folder);
	p->file = p->written = 0;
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
	for (uint32_t i = 0; i < parts; i++)
		DISK_WAIT("deleting spilled ids", spill_remove(s, &s->ids->parts[i]));
	ids_drop(s->ids, parts);
	stream_ids_count(s);
}

/* ---- writing ---- */

static int
write_slots(struct disk *disk, int handle, struct id_part *p, struct err *err)
{
	uint32_t n = p->size < WRITE_SLOTS ? p->size : WRITE_SLOTS;

	do {
		if (disk_write_all(disk, handle, p->slots + p->written, n * sizeof(*p->slots),
			p->written * sizeof(*p->slots)) != 0)
			return (err_sys(err, "write %08x" SUFFIX, p->file));
		for (uint32_t end = p->written + n; p->written < end; p->written += PAGE_SLOTS)
			p->checks[p->written / PAGE_SLOTS] =
			    (uint32_t)XXH3_64bits(p->slots + p->written, PAGE_BYTES);
		steps_take_bytes(2 * sizeof(*p->slots) * n);
	} while (p->written < p->size && !steps_spent());
	return (0);
}

/* Some more of the stream's oldest part in memory. */
static int
spill(struct stream *s, struct err *err)
{
	struct id_part *p = s->ids->parts;
	int handle, result;

	while (p->slots == NULL)
		p++;
	p->closed = true;
	if (p->checks == NULL && (p->checks = calloc(p->size / PAGE_SLOTS, sizeof(uint32_t))) == NULL)
		return (err_set(err, "out of memory"));
	if (p->written == 0)
		p->file = ++s->ids->last_spill;
	handle = spill_open(s, p, p->written == 0 ? DISK_CREATE : DISK_WRITE, err);
	result = handle < 0 ? -1 : write_slots(s->store->disk, handle, p, err);
	disk_close(s->store->disk, handle);
	if (result != 0) {
		spill_remove(s, p);
	} else if (p->written == p->size) {
		free(p->slots);
		p->slots = NULL;
		s->ids->bytes -= p->size * sizeof(struct id_entry);
		stream_ids_count(s);
	}
	return (result);
}

static struct stream *
largest(const struct store *store)
{
	struct stream *found = NULL;

	for (struct stream *s = store->all; s != NULL; s = s->next_all)
		if (s->ids != NULL && !stream_is_stuck(s) && !stream_is_offline(s) &&
		    s->ids->bytes > (found == NULL ? 0 : found->ids->bytes))
			found = s;
	steps_take(store->stream_count / 4);
	return (found);
}

/* Where that fails they stay in memory: a stream without room on the disk soon takes no more. */
void
store_ids_spill(struct store *store, uint64_t bytes)
{
	struct stream *s;
	struct err err;
	int result;

	if (store->ids->bytes <= bytes || store->replaying || store->options.read_only ||
	    store_is_full(store) || mono_diff_ns(mono_now(), store->ids->spill_at) < 0)
		return;
	while (store->ids->bytes > bytes && (s = largest(store)) != NULL) {
		if (!stream_has_folder(s)) {
			store->cut_wanted = true;
			return;
		}
		DISK_WAIT("spilling ids", result = spill(s, &err));
		if (result != 0) {
			if (!store->ids->spill_failing)
				store_report(store, false, "message ids stay in memory: %s", err.text);
			store->ids->spill_failing = true;
			store->ids->spill_at = mono_add_ms(mono_now(), RETRY_MS);
			return;
		}
		store->ids->spill_failing = false;
		if (steps_spent())
			return;
	}
}

/* ---- reading ---- */

static enum store_result
read_page(struct stream *s, int handle, const struct id_part *p, uint32_t page,
    struct id_entry *slots, struct err *err)
{
	ssize_t got = disk_read(s->store->disk, handle, slots, PAGE_BYTES, page * PAGE_BYTES);

	steps_take_bytes(PAGE_BYTES);
	if (got < 0) {
		err_sys(err, "read %08x" SUFFIX, p->file);
		return (STORE_ERROR);
	}
	if ((size_t)got == PAGE_BYTES && (uint32_t)XXH3_64bits(slots, PAGE_BYTES) == p->checks[page])
		return (STORE_OK);
	err_set(err, "%08x" SUFFIX " is damaged", p->file);
	return (STORE_DAMAGED);
}

static enum store_result
not_opened(void)
{
	return (errno == ENOENT ? STORE_DAMAGED : STORE_ERROR);
}

static enum store_result
find_in_file(struct stream *s, const struct id_part *p, uint32_t at, const struct id_entry *e,
    struct id_entry *found, struct err *err)
{
	int handle = spill_open(s, p, DISK_READ, err);
	enum store_result result = handle < 0 ? not_opened() : STORE_OK;
	struct id_entry page[PAGE_SLOTS], *slot = NULL;

	for (; result == STORE_OK && slot == NULL; at = ((at | (PAGE_SLOTS - 1)) + 1) & (p->size - 1))
		if ((result = read_page(s, handle, p, at / PAGE_SLOTS, page, err)) == STORE_OK)
			slot = ids_slot(page + at % PAGE_SLOTS, page + PAGE_SLOTS, e);
	disk_close(s->store->disk, handle);
	if (slot != NULL)
		*found = *slot;
	return (result);
}

/* *found is the id's slot, or a free one. */
static enum store_result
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
	return (STORE_OK);
}

enum store_result
stream_ids_find(struct stream *s, const struct id_entry *e, uint64_t *seq, struct err *err)
{
	const struct ids *ids = s->ids;
	struct id_key key = ids_key(e);

	steps_take(1 + ids->part_count / 4);
	for (uint32_t i = ids->part_count; i-- > 0;) {
		const struct id_part *p = &ids->parts[i];
		struct id_entry found = { .seq = 0 };
		enum store_result result;

		if ((*ids_filter_word(p, key) & key.bits) != key.bits)
			continue;
		result = find_in_part(s, p, key, e, &found, err);
		if (result != STORE_OK)
			return (result);
		if (ids_is_free(&found))
			continue;
		*seq = found.seq;
		return (ids_counts(ids, p, &found) ? STORE_OK : STORE_NONE);
	}
	return (STORE_NONE);
}

/* An entry that does not count may still have to hide an older one of its id. */
static void
list_slots(const struct ids *ids, const struct id_part *p, const struct id_entry *slots, uint32_t n,
    struct id_list *l)
{
	for (const struct id_entry *e = slots; e < slots + n && l->count < l->room; e++) {
		bool hides = p > ids->parts && (e->seq > p->last_seq || e->time == IDS_UNKNOWN);

		if (ids_is_free(e) || !(hides || ids_counts(ids, p, e)))
			continue;
		l->list[l->count++] = hides ?
		    (struct id_entry){ .hash = { e->hash[0], e->hash[1] }, .time = IDS_UNKNOWN } : *e;
	}
}

static enum store_result
list_file(struct stream *s, const struct id_part *p, struct id_list *l, struct err *err)
{
	int handle = spill_open(s, p, DISK_READ, err);
	enum store_result result = handle < 0 ? not_opened() : STORE_OK;
	struct id_entry page[PAGE_SLOTS];

	for (uint32_t i = 0; i < p->size / PAGE_SLOTS && result == STORE_OK; i++)
		if ((result = read_page(s, handle, p, i, page, err)) == STORE_OK)
			list_slots(s->ids, p, page, PAGE_SLOTS, l);
	disk_close(s->store->disk, handle);
	return (result);
}

enum store_result
stream_ids_copy(struct stream *s, struct id_list *l, struct err *err)
{
	const struct ids *ids = s->ids;
	enum store_result result = STORE_OK;

	*l = (struct id_list){ .room = 1 };
	for (uint32_t i = 0; i < ids->part_count; i++)
		l->room += ids->parts[i].used;
	l->list = calloc(l->room, sizeof(*l->list));
	if (l->list == NULL)
		return (store_no_memory(err));
	for (uint32_t i = 0; i < ids->part_count && result == STORE_OK; i++) {
		const struct id_part *p = &ids->parts[i];

		if (p->slots != NULL)
			list_slots(ids, p, p->slots, p->size, l);
		else
			result = list_file(s, p, l, err);
	}
	return (result);
}
