/*
 * name_list - items in the byte order of their names: found by bisection, paged by index.
 *
 * A zeroed list is empty, and an empty list holds no memory.  Names are borrowed, usually from
 * their items.  One thread.
 */
#ifndef COMMON_BASE_NAME_LIST_H
#define COMMON_BASE_NAME_LIST_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/steps.h"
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
	     var##_i < (list)->count && ((var) = (list)->at[var##_i].item, steps_take(1), true); var##_i++)

/*
 * A walk through lists of lists, parents before their children, that may pause while the lists change:
 * it keeps its place by name.  Zeroed, it is at the start.  Names have at most NAME_WALK_BYTES.
 */
#define NAME_WALK_LEVELS 3u
#define NAME_WALK_BYTES 256u
struct name_walk {
	unsigned depth;		       /* of the item that was returned last: 1 for the top list */
	bool over;		       /* its children are passed over */
	enum { NAME_WALK_AT, NAME_WALK_BEFORE, NAME_WALK_END } stands; /* at or before the name; behind its list */
	void *item[NAME_WALK_LEVELS];  /* it and its parents, until a list changes */
	uint32_t place[NAME_WALK_LEVELS]; /* where they were; it saves the search while that holds */
	size_t len[NAME_WALK_LEVELS];
	char name[NAME_WALK_LEVELS][NAME_WALK_BYTES];
};
typedef const struct name_list *name_walk_children(void *item, unsigned depth);

/* name_walk_next - false: the end.  With NULL for the children it walks the top list alone.
 * name_walk_skip - the last item's children are not visited.
 * name_walk_repeat - the last item comes again, if it still exists.
 * name_walk_keep_to - whether the last item has this name.  If not, the walk passes over it and over all its
 *	siblings with other names. */
bool name_walk_next(struct name_walk *, const struct name_list *top, name_walk_children *);
bool name_walk_keep_to(struct name_walk *, struct str name);

static inline void
name_walk_skip(struct name_walk *w)
{
	w->over = true;
}

static inline void
name_walk_repeat(struct name_walk *w)
{
	w->stands = NAME_WALK_BEFORE;
}

#endif
