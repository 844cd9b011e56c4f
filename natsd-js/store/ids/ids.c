#include "config.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <xxhash.h>

#include "common/base/array.h"
#include "common/base/clock_guard.h"
#include "common/base/keyed_hash.h"
#include "common/base/steps.h"
#include "natsd-js/store/ids/ids.h"

#define SLOTS_LEAST 64u
#define SLOTS_SMALL 4096u /* of a part that is gone through at once */
#define SLOTS_QUICK 65536u /* below it parts grow faster, so that there are few of them */
#define PARTS_RECENT 16u /* for which a part that was closed early limits the size of new ones */
#define GROWTH_MAX 4u	 /* from one part to the next */
#define FILTER_BITS 6u
#define FREED_PER_STEP 1024u /* bytes */

struct id_entry
ids_entry(struct str id, uint64_t seq, int64_t time)
{
	XXH128_hash_t h = XXH3_128bits(id.p, id.n);
	struct id_entry e = { .hash = { h.low64, h.high64 }, .seq = seq, .time = time };

	if (h.low64 == 0 && h.high64 == 0)
		e.hash[0] = 1;
	return (e);
}

static bool
is_over(const struct ids *ids, int64_t time)
{
	return (ids->window != IDS_NOT_SAID && time <= ids->now - ids->window);
}

bool
ids_counts(const struct ids *ids, const struct id_part *p, const struct id_entry *e)
{
	return (e->seq <= p->last_seq && e->time != IDS_UNKNOWN && !is_over(ids, MIN(e->time, p->last_time)));
}

struct id_key
ids_key(const struct id_entry *e)
{
	struct id_key key = { .place = keyed_hash((struct str){ (const char *)e->hash,
	    sizeof(e->hash) }) };
	uint64_t more = key.place * UINT64_C(0x9e3779b97f4a7c15);

	for (unsigned i = 0; i < FILTER_BITS; i++, more <<= 6)
		key.bits |= UINT64_C(1) << (more >> 58);
	return (key);
}

struct id_entry *
ids_slot(struct id_entry *at, const struct id_entry *end, const struct id_entry *e)
{
	while (at < end && !ids_is_free(at) && (at->hash[0] != e->hash[0] || at->hash[1] != e->hash[1]))
		at++;
	return (at < end ? at : NULL);
}

/* ---- parts ---- */

/* About how many ids are not over, if those of a part came evenly. */
static double
live_ids(const struct ids *ids)
{
	double live = 0, edge = (double)ids->now - (double)ids->window;

	for (const struct id_part *p = ids->parts; p < ids->parts + ids->part_count; p++) {
		if (!is_over(ids, p->first_time))
			live += p->used;
		else if (!is_over(ids, p->last_time))
			live += p->used * ((double)p->last_time - edge) /
			    ((double)p->last_time - (double)p->first_time + 1);
	}
	return (live);
}

static bool
is_full(const struct id_part *p)
{
	return (p->used >= p->size / 4 * 3);
}

/* When the open parts of all streams exceed the budget, they go to files before they are full.  A new part of
 * the same size would follow at once, and so each id would cost a file. */
static uint32_t
next_slots_max(const struct ids *ids)
{
	uint32_t most = ids->part_slots_max;

	for (uint32_t age = 0; age < MIN(ids->part_count, PARTS_RECENT); age++) {
		const struct id_part *p = &ids->parts[ids->part_count - 1 - age];

		if (!is_full(p))
			most = MIN(most, p->size / 2);
		else if (age == 0)
			most = MIN(most, GROWTH_MAX * p->size);
	}
	return (most);
}

static int
part_add(struct ids *ids)
{
	struct id_part p = { .size = SLOTS_LEAST, .last_seq = UINT64_MAX };
	double live = ids->part_count == 0 ? 0 : live_ids(ids);
	uint32_t most = next_slots_max(ids);

	while (2 * p.size <= most && p.size < (p.size < SLOTS_QUICK ? 3 * live : live))
		p.size *= 2;
	if (ARRAY_RESERVE(ids->parts, ids->part_room, ids->part_count + 1) != 0)
		return (-1);
	p.slots = calloc(p.size, sizeof(*p.slots));
	p.filter = calloc(p.size / IDS_FILTER_SLOTS, sizeof(*p.filter));
	if (p.slots == NULL || p.filter == NULL) {
		free(p.slots);
		free(p.filter);
		return (-1);
	}
	p.first_time = p.last_time = ids->now;
	ids->parts[ids->part_count++] = p;
	ids->bytes += p.size * sizeof(*p.slots);
	return (0);
}

static int
table_reserve(struct ids *ids)
{
	return (ids->part_count > 0 && !ids->parts[ids->part_count - 1].closed ? 0 : part_add(ids));
}

uint32_t
ids_over(const struct ids *ids)
{
	uint32_t n = 0;

	while (n < ids->part_count && is_over(ids, ids->parts[n].last_time))
		n++;
	return (n);
}

uint64_t
ids_log_bytes(const struct ids *ids, uint32_t from)
{
	uint64_t bytes = 0;

	for (uint32_t i = from; i < ids->file_count; i++)
		bytes += ids->files[i].bytes;
	return (bytes);
}

void
ids_drop_files(struct ids *ids, uint32_t files)
{
	ids->file_count -= files;
	memmove(ids->files, ids->files + files, ids->file_count * sizeof(*ids->files));
	ids->changed |= files > 0;
}

void
ids_drop(struct ids *ids, uint32_t parts)
{
	size_t before = ids->bytes;

	if (parts == 0)
		return;
	for (struct id_part *p = ids->parts; p < ids->parts + parts; p++) {
		ids->bytes -= p->slots == NULL ? 0 : p->size * sizeof(*p->slots);
		ids->lent -= p->lent ? p->size * sizeof(*p->slots) : 0;
		if (p->file != 0)
			ids->spills_dropped = p->file;
		if (!p->lent)
			free(p->slots);
		free(p->filter);
		free(p->checks);
	}
	steps_take((before - ids->bytes) / FREED_PER_STEP);
	ids->part_count -= parts;
	ids->parts_dropped += parts;
	memmove(ids->parts, ids->parts + parts, ids->part_count * sizeof(*ids->parts));
}

/* ---- a clock that was ahead ---- */

bool
ids_is_ahead(const struct ids *ids, int64_t time, int64_t now)
{
	return (ids->window != IDS_NOT_SAID && time > now &&
	    (uint64_t)time - (uint64_t)now > (uint64_t)ids->window + CLOCK_GUARD_JUMP_NS);
}

static void
file_pull_back(struct id_file *f, int64_t now)
{
	f->first_time = MIN(f->first_time, now);
	f->last_time = MIN(f->last_time, now);
}

static void
list_pull_back(struct id_list *l, int64_t now)
{
	for (uint32_t i = 0; i < l->count; i++)
		l->list[i].time = MIN(l->list[i].time, now);
}

/* Entries in parts and files stay as they are, but count at most from the last_time of those. */
void
ids_set_clock(struct ids *ids, int64_t now)
{
	ids->now = now;
	if (!ids_is_ahead(ids, ids->latest, now))
		return;
	for (uint32_t i = 0; i < ids->part_count; i++) {
		struct id_part *p = &ids->parts[i];

		p->closed |= p->used > 0;
		p->first_time = MIN(p->first_time, now);
		p->last_time = MIN(p->last_time, now);
	}
	for (uint32_t i = 0; i < ids->file_count; i++)
		file_pull_back(&ids->files[i], now);
	file_pull_back(&ids->writing, now);
	file_pull_back(&ids->copy.to, now);
	list_pull_back(&ids->fresh, now);
	list_pull_back(&ids->flight, now);
	ids->latest = now;
	ids->changed = ids->rotate = true;
}

/* ---- entries ---- */

static int
list_reserve(struct id_list *l)
{
	return (ARRAY_RESERVE(l->list, l->room, l->count + 1));
}

void
id_list_free(struct id_list *l)
{
	free(l->list);
	*l = (struct id_list){ .count = 0 };
}

int
ids_reserve(struct ids *ids)
{
	return ((ids->known && table_reserve(ids) != 0) || list_reserve(&ids->fresh) != 0 ? -1 : 0);
}

/* Only a part that stays open has to void them, since it will hold higher sequences again. */
static void
forget_above(struct ids *ids, uint64_t last)
{
	for (uint32_t i = 0; i < ids->part_count; i++) {
		struct id_part *p = &ids->parts[i];

		p->closed |= p->used > 0 && p->size > SLOTS_SMALL;
		if (p->closed && last < p->last_seq)
			p->last_seq = last;
		for (uint32_t k = 0; !p->closed && p->used > 0 && k < p->size; k++)
			if (p->slots[k].seq > last)
				p->slots[k].time = IDS_UNKNOWN;
	}
}

static void
take(struct ids *ids, const struct id_entry *e)
{
	struct id_entry *slot;
	struct id_part *p;
	struct id_key key;

	steps_take(2);
	if (ids_is_free(e)) {
		forget_above(ids, e->seq);
		return;
	}
	key = ids_key(e);
	p = &ids->parts[ids->part_count - 1];
	slot = ids_slot(p->slots + (key.place & (p->size - 1)), p->slots + p->size, e);
	if (slot == NULL)
		slot = ids_slot(p->slots, p->slots + p->size, e);
	assert(slot != NULL);
	if (p->used == 0 && e->time != IDS_UNKNOWN)
		p->first_time = p->last_time = e->time;
	if (e->time > p->last_time)
		p->last_time = e->time;
	p->used += ids_is_free(slot);
	p->closed = is_full(p);
	*slot = *e;
	*ids_filter_word(p, key) |= key.bits;
}

static void
see_time(struct ids *ids, const struct id_entry *e)
{
	if (!ids_is_free(e) && e->time > ids->latest)
		ids->latest = e->time;
}

void
ids_add(struct ids *ids, const struct id_entry *e)
{
	assert(ids->fresh.count < ids->fresh.room);
	ids->fresh.list[ids->fresh.count++] = *e;
	see_time(ids, e);
	if (ids->known)
		take(ids, e);
}

int
ids_apply(struct ids *ids, const struct id_entry *e)
{
	if (!ids_is_free(e) && is_over(ids, e->time) && e->time != IDS_UNKNOWN)
		return (0);
	if (table_reserve(ids) != 0)
		return (-1);
	see_time(ids, e);
	take(ids, e);
	return (0);
}

static bool
drop_part(void *state)
{
	struct ids *ids = state;

	if (ids->part_count == 0) {
		free(ids->parts);
		return (true);
	}
	ids_drop(ids, 1);
	return (false);
}

void
ids_free(struct ids *ids, struct discarded **list)
{
	struct ids parts = *ids;

	discard(list, drop_part, &parts, sizeof(parts));
	ids->parts = NULL;
	ids->part_count = ids->part_room = 0;
	ids->bytes = 0;
	id_list_free(&ids->fresh);
	id_list_free(&ids->flight);
}

void
ids_entry_put(struct wr *out, const struct id_entry *e)
{
	wr_u64(out, e->hash[0]);
	wr_u64(out, e->hash[1]);
	wr_u64(out, e->seq);
	wr_u64(out, (uint64_t)e->time);
}

struct id_entry
ids_entry_get(struct rd *in)
{
	struct id_entry e;

	e.hash[0] = rd_u64(in);
	e.hash[1] = rd_u64(in);
	e.seq = rd_u64(in);
	e.time = (int64_t)rd_u64(in);
	return (e);
}
