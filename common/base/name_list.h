/*
 * name_list - items in the byte order of their names: found by bisection, paged by index.
 *
 * A zeroed list is empty, and an empty list holds no memory.  Names are borrowed, usually from
 * their items.  One thread.
 */
#ifndef COMMON_BASE_NAME_LIST_H
#define COMMON_BASE_NAME_LIST_H

#include <stdint.h>

#include "common/base/str.h"

struct name_list {
	struct name_entry {
		struct str name;
		void *item;
	} *at;
	uint32_t count, room;
};

/* name_list_add - the name is not in the list yet.  0; -1: no memory. */
int name_list_add(struct name_list *, struct str name, void *item);
void *name_list_find(const struct name_list *, struct str name); /* NULL: not there */
void name_list_remove(struct name_list *, struct str name);	 /* a missing name is fine */
void name_list_free(struct name_list *);			 /* the items stay the caller's */

/* name_list_last - the item that is cheapest to remove; NULL: the list is empty. */
void *name_list_last(const struct name_list *);

/* NAME_LIST_FOREACH - sets var to each item in order; the list is not changed meanwhile. */
#define NAME_LIST_FOREACH(var, list)                                                               \
	for (uint32_t var##_i = 0;                                                                 \
	     var##_i < (list)->count && ((var) = (list)->at[var##_i].item, true); var##_i++)

#endif
