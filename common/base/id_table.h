/*
 * id_table - the hash table: from 64-bit ids to pointers.
 *
 * An id is either unique (id_table_put, id_table_get), or it is the keyed_hash() of a longer key, which the
 * item holds (id_table_add, id_table_find).  A zeroed table is empty.  Items are never NULL and stay the
 * caller's.  One thread, or any number of readers.
 *
 * The table is a directory of parts (extendible hashing).  A full part is split in two, so no insertion
 * rehashes more than a few thousand items.  Removals give no memory back.
 */
#ifndef COMMON_BASE_ID_TABLE_H
#define COMMON_BASE_ID_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/str.h"

struct id_table {
	size_t count;
	unsigned depth; /* private, like the rest */
	union {
		struct id_table_part *only;   /* at depth 0 */
		struct id_table_part **parts; /* 1 << depth entries; neighbours may share a part */
	};
};

/* id_table_put - adds the item, or replaces the one with that id.  0; -1: no memory. */
int id_table_put(struct id_table *, uint64_t id, void *item);
void *id_table_get(const struct id_table *, uint64_t id); /* NULL: not there */
void id_table_remove(struct id_table *, uint64_t id);	  /* a missing id is fine */

/*
 * id_table_add - adds the item beside any others with that hash.  0; -1: no memory.
 * id_table_find - the item with that hash for which text_of() returns the text; NULL.
 * id_table_match - the item with that hash for which has_key() is true; NULL.
 * id_table_remove_item - a missing item is fine.
 */
int id_table_add(struct id_table *, uint64_t hash, void *item);
void *id_table_find(const struct id_table *, uint64_t hash, struct str text,
    struct str (*text_of)(const void *item));
void *id_table_match(const struct id_table *, uint64_t hash, const void *key,
    bool (*has_key)(const void *item, const void *key));
void id_table_remove_item(struct id_table *, uint64_t hash, const void *item);

/*
 * id_table_next - iterates in no order.  Start with *cursor = 0.  NULL: the end.
 * The caller may remove the item just returned, and then decrements the cursor: no item is missed, but one
 * may come twice.  After other changes the cursor is still safe to use, and items may also be missed.
 */
void *id_table_next(const struct id_table *, size_t *cursor);

/*
 * id_table_free - leaves it empty.
 * id_table_free_part - does that piece by piece, from *cursor = 0, and with `items` also calls free() for each
 *	item.  The table is unusable until it returns true.
 */
void id_table_free(struct id_table *);
bool id_table_free_part(struct id_table *, size_t *cursor, bool items);

#endif
