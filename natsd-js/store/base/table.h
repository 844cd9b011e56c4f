/*
 * table - a hash table of pointers that never rehashes more than a few thousand of them at once.
 *
 * It is a directory of parts (extendible hashing): the high bits of a hash choose the part, the low
 * bits the slot, and a full part is split in two.  Hashes must be keyed ones.  A zeroed table is
 * empty.  Items stay the caller's.  One owner.
 */
#ifndef NATSD_JS_STORE_BASE_TABLE_H
#define NATSD_JS_STORE_BASE_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/str.h"
#include "natsd-js/store/base/discard.h"

struct table_part {
	uint32_t mask, used;
	unsigned depth;	  /* high bits that its hashes have in common */
	uint32_t *hashes; /* of each slot, behind the items: probing reads no item */
	void *items[];	  /* NULL: the slot is free */
};

struct table {
	struct table_part **parts; /* 1 << depth of them; neighbours may be the same part */
	unsigned depth;
	size_t count;
};

/*
 * table_add - an item that is not in the table.  0; -1: no memory.
 * table_remove - one that is.
 */
int table_add(struct table *, uint32_t hash, void *item);
void table_remove(struct table *, uint32_t hash, const void *item);

/* table_at - the item at the cursor, or the next one, to which the cursor is moved; increment `slot`
 * to go on.  NULL: the end, and the cursor is at the beginning again.  Items that are added or
 * removed meanwhile may cause others to be missed or seen twice. */
struct table_cursor { /* zeroed: at the beginning */
	size_t part;
	uint32_t slot;
};
void *table_at(const struct table *, struct table_cursor *);

/* table_discard - leaves it empty, and frees its memory; with `items` also each of them, by free(). */
void table_discard(struct table *, bool items, struct discarded **);

static inline size_t
table_part_of(const struct table *t, uint32_t hash)
{
	return ((size_t)((uint64_t)hash >> (32 - t->depth)));
}

/* table_find - the item with this hash whose text, as text_of gives it, is the key; NULL. */
static inline void *
table_find(const struct table *t, uint32_t hash, struct str key, struct str (*text_of)(const void *))
{
	const struct table_part *p = t->count == 0 ? NULL : t->parts[table_part_of(t, hash)];

	if (p == NULL)
		return (NULL);
	for (uint32_t i = hash & p->mask; p->items[i] != NULL; i = (i + 1) & p->mask)
		if (p->hashes[i] == hash && str_eq(text_of(p->items[i]), key))
			return (p->items[i]);
	return (NULL);
}

#endif
