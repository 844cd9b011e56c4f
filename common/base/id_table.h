/*
 * id_table - a hash table from 64-bit ids to pointers.
 *
 * A zeroed table is empty.  Items are never NULL and stay the caller's.  One thread.
 */
#ifndef COMMON_BASE_ID_TABLE_H
#define COMMON_BASE_ID_TABLE_H

#include <stddef.h>
#include <stdint.h>

struct id_table {
	struct id_slot {
		uint64_t id;
		void *item; /* NULL: the slot is free */
	} *slots;
	size_t size; /* 0 or a power of two, at least twice the count */
	size_t count;
};

/* id_table_put - adds the item, or replaces the one with that id.  0; -1: no memory. */
int id_table_put(struct id_table *, uint64_t id, void *item);
void *id_table_get(const struct id_table *, uint64_t id); /* NULL: not there */
void id_table_remove(struct id_table *, uint64_t id);	  /* a missing id is fine */
void id_table_free(struct id_table *);			  /* leaves it empty */

/* id_table_next - iterates in no order over a table that is not changed meanwhile.  Start with
 * *cursor = 0.  NULL: the end. */
void *id_table_next(const struct id_table *, size_t *cursor);

#endif
