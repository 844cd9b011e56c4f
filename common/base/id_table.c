#include "config.h"

#include <assert.h>
#include <stdlib.h>

#include "common/base/id_table_sweep.h"
#include "common/base/steps.h"

#define SLOTS_FIRST 4u
/* A sub-table (part) with this many slots is split in two, not enlarged. */
#define SLOTS_SPLIT 4096u
/* The directory of sub-tables doubles only if the table has this many items per directory entry. */
#define ITEMS_PER_ENTRY 256u
#define PREFETCH 16u	     /* slots to prefetch ahead, since items lie all over the heap */
#define SWEEP_SLOTS 256u     /* items that id_table_sweep() collects before visiting them */
#define CACHE_LINE 64u

/* One sub-table of the hash table.  Linear probing; at most three quarters of the slots
 * are used. */
struct id_table_part {
	uint32_t mask, used;
	unsigned depth; /* how many high bits the hashes of all ids in this part share */
	struct slot {
		uint64_t id;
		void *item; /* NULL: the slot is free */
	} slots[];
};

/* Hashes an id.  The high bits choose the sub-table (part), and the low bits the slot. */
static uint32_t
mixed(uint64_t id)
{
	return ((uint32_t)(id * UINT64_C(0x9e3779b97f4a7c15) >> 32));
}

static size_t
entry_of(const struct id_table *t, uint64_t id)
{
	return ((uint64_t)mixed(id) >> (32 - t->depth));
}

static struct id_table_part *
subtable_at(const struct id_table *t, size_t entry)
{
	return (t->depth == 0 ? t->only : t->parts[entry]);
}

/* Returns how many entries of the directory, the array of sub-table pointers, point to `p`. */
static size_t
span_of(const struct id_table *t, const struct id_table_part *p)
{
	return ((size_t)1 << (t->depth - p->depth));
}

/* ---- searching ---- */

/* Returns the slot of the item with this id for which has_key(item, key) holds, or NULL.  If
 * has_key is NULL, any item with the id matches. */
static inline struct slot *
search(const struct id_table *t, uint64_t id, const void *key,
    bool (*has_key)(const void *, const void *))
{
	struct id_table_part *p;

	if (t->count == 0)
		return (NULL);
	p = subtable_at(t, entry_of(t, id));
	for (uint32_t i = mixed(id) & p->mask; p->slots[i].item != NULL; i = (i + 1) & p->mask)
		if (p->slots[i].id == id && (has_key == NULL || has_key(p->slots[i].item, key)))
			return (&p->slots[i]);
	return (NULL);
}

static void *
item_in(const struct slot *slot)
{
	return (slot == NULL ? NULL : slot->item);
}

void *
id_table_get(const struct id_table *t, uint64_t id)
{
	return (item_in(search(t, id, NULL, NULL)));
}

void *
id_table_match(const struct id_table *t, uint64_t hash, const void *key,
    bool (*has_key)(const void *, const void *))
{
	return (item_in(search(t, hash, key, has_key)));
}

struct text_key {
	struct str text;
	struct str (*text_of)(const void *);
};

static bool
has_text(const void *item, const void *key)
{
	const struct text_key *k = key;

	return (str_eq(k->text_of(item), k->text));
}

void *
id_table_find(const struct id_table *t, uint64_t hash, struct str text,
    struct str (*text_of)(const void *))
{
	return (item_in(search(t, hash, &(struct text_key){ text, text_of }, has_text)));
}

/* Returns the next item, or NULL at the end.  The cursor's high 32 bits select the sub-table, and
 * its low 32 bits the slot. */
void *
id_table_next(const struct id_table *t, size_t *cursor)
{
	for (size_t entry; t->count > 0 && (entry = *cursor >> 32) < (size_t)1 << t->depth;) {
		const struct id_table_part *p = subtable_at(t, entry);

		for (uint32_t i = (uint32_t)*cursor; p->used > 0 && i <= p->mask; i++) {
			if (p->slots[i].item == NULL)
				continue;
			__builtin_prefetch(p->slots[(i + PREFETCH) & p->mask].item);
			*cursor = entry << 32 | (i + 1);
			return (p->slots[i].item);
		}
		*cursor = ((entry | (span_of(t, p) - 1)) + 1) << 32;
	}
	return (NULL);
}

uint64_t
id_table_position(uint64_t id)
{
	return (mixed(id));
}

static void
visit_prefetched(void **items, size_t n, void (*fn)(void *, void *), void *arg)
{
	for (size_t i = 0; i < n + PREFETCH / 2; i++) {
		if (i < n) {
			__builtin_prefetch(items[i]);
			__builtin_prefetch((const char *)items[i] + CACHE_LINE);
			__builtin_prefetch((const char *)items[i] + CACHE_LINE + CACHE_LINE / 2);
		}
		if (i >= PREFETCH / 2)
			fn(arg, items[i - PREFETCH / 2]);
	}
}

uint64_t
id_table_sweep(const struct id_table *t, uint64_t from, size_t most, void (*fn)(void *, void *), void *arg)
{
	const struct id_table_part *p = t->count == 0 ? NULL : subtable_at(t, from >> (32 - t->depth));
	void *items[SWEEP_SLOTS];
	uint64_t width;
	size_t n = 0;

	if (p == NULL)
		return (ID_TABLE_END);
	width = ID_TABLE_END >> p->depth;
	for (size_t expected = p->used; expected > most && width > 1; expected /= 2)
		width /= 2;
	width -= from % width;
	for (uint32_t i = 0; p->used > 0 && i <= p->mask; i++) {
		items[n] = p->slots[i].item;
		/* Counts without a branch, which the processor could not predict. */
		n += (size_t)(items[n] != NULL) & (size_t)(mixed(p->slots[i].id) - from < width);
		if (n == SWEEP_SLOTS || i == p->mask) {
			visit_prefetched(items, n, fn, arg);
			n = 0;
		}
	}
	steps_take(1 + p->mask / SWEEP_SLOTS);
	return (from + width);
}

/* ---- adding ---- */

static struct id_table_part *
part_new(size_t slots, unsigned depth)
{
	struct id_table_part *p = calloc(1, sizeof(*p) + slots * sizeof(struct slot));

	if (p != NULL) {
		p->mask = (uint32_t)(slots - 1);
		p->depth = depth;
	}
	return (p);
}

static void
place(struct id_table *t, struct slot slot)
{
	struct id_table_part *p = subtable_at(t, entry_of(t, slot.id));
	uint32_t i = mixed(slot.id) & p->mask;

	while (p->slots[i].item != NULL)
		i = (i + 1) & p->mask;
	p->slots[i] = slot;
	p->used++;
}

static int
double_directory(struct id_table *t)
{
	size_t entries = (size_t)2 << t->depth;
	struct id_table_part **parts = calloc(entries, sizeof(struct id_table_part *));

	if (parts == NULL)
		return (-1);
	for (size_t i = 0; i < entries; i++)
		parts[i] = subtable_at(t, i / 2);
	if (t->depth > 0)
		free(t->parts);
	t->parts = parts;
	t->depth++;
	return (0);
}

/* Splits the sub-table of this id in two, or doubles its size.  It is split only if the whole table
 * has enough items, so that colliding ids cannot inflate the directory. */
static int
grow(struct id_table *t, uint64_t id)
{
	struct id_table_part *old = subtable_at(t, entry_of(t, id)), *low, *high, **entries;
	size_t slots = (size_t)old->mask + 1, span;
	bool split = slots >= SLOTS_SPLIT && t->count >> old->depth >= ITEMS_PER_ENTRY;

	if (split && old->depth == t->depth && double_directory(t) != 0)
		return (-1);
	low = part_new(split ? slots : 2 * slots, old->depth + split);
	high = split && low != NULL ? part_new(slots, low->depth) : low;
	if (high == NULL) {
		free(low);
		return (-1);
	}
	span = span_of(t, old);
	assert(span >= (split ? 2 : 1));
	entries = t->depth == 0 ? &t->only : t->parts + entry_of(t, id) / span * span;
	for (size_t i = 0; i < span; i++)
		entries[i] = i < span / 2 ? low : high;
	/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): each half of the span holds one of the new parts */
	for (size_t i = 0; i < slots; i++)
		if (old->slots[i].item != NULL)
			place(t, old->slots[i]);
	steps_take(old->used / 16);
	free(old);
	return (0);
}

static bool
is_full(const struct id_table_part *p)
{
	return (p->used >= p->mask - p->mask / 4);
}

int
id_table_add(struct id_table *t, uint64_t hash, void *item)
{
	if (t->only == NULL && (t->only = part_new(SLOTS_FIRST, 0)) == NULL)
		return (-1);
	while (is_full(subtable_at(t, entry_of(t, hash))))
		if (grow(t, hash) != 0)
			return (-1);
	place(t, (struct slot){ hash, item });
	t->count++;
	return (0);
}

int
id_table_put(struct id_table *t, uint64_t id, void *item)
{
	struct slot *slot = search(t, id, NULL, NULL);

	if (slot == NULL)
		return (id_table_add(t, id, item));
	slot->item = item;
	return (0);
}

/* ---- removing ---- */

/* Frees a slot, and moves back later items that a search would not find across the gap. */
static void
vacate(struct id_table *t, const struct slot *slot)
{
	struct id_table_part *p;
	uint32_t gap;

	if (slot == NULL)
		return;
	p = subtable_at(t, entry_of(t, slot->id));
	gap = (uint32_t)(slot - p->slots);
	for (uint32_t i = (gap + 1) & p->mask; p->slots[i].item != NULL; i = (i + 1) & p->mask) {
		if (((i - mixed(p->slots[i].id)) & p->mask) < ((i - gap) & p->mask))
			continue;
		p->slots[gap] = p->slots[i];
		gap = i;
	}
	p->slots[gap].item = NULL;
	p->used--;
	t->count--;
}

void
id_table_remove(struct id_table *t, uint64_t id)
{
	vacate(t, search(t, id, NULL, NULL));
}

static bool
is_same(const void *item, const void *other)
{
	return (item == other);
}

void
id_table_remove_item(struct id_table *t, uint64_t hash, const void *item)
{
	vacate(t, search(t, hash, item, is_same));
}

bool
id_table_free_part(struct id_table *t, size_t *cursor, bool items)
{
	struct id_table_part *p = subtable_at(t, *cursor);

	if (p == NULL)
		return (true);
	for (uint32_t i = 0; items && i <= p->mask; i++) {
		__builtin_prefetch(p->slots[(i + PREFETCH) & p->mask].item);
		free(p->slots[i].item);
	}
	*cursor += span_of(t, p);
	t->count -= p->used;
	free(p);
	if (t->depth > 0 && *cursor < (size_t)1 << t->depth)
		return (false);
	if (t->depth > 0)
		free(t->parts);
	*t = (struct id_table){ .count = 0 };
	return (true);
}

void
id_table_free(struct id_table *t)
{
	for (size_t cursor = 0; !id_table_free_part(t, &cursor, false);)
		continue;
}
