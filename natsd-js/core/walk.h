/*
 * walk - a name_walk through one list, for owners that seldom have one in progress and so keep only a pointer.
 *
 * NULL is a walk at its start.  Items may come and go between the calls.
 */
#ifndef NATSD_JS_CORE_WALK_H
#define NATSD_JS_CORE_WALK_H

#include "common/base/must.h"
#include "common/base/name_list.h"

/* walk_next - the next item.  NULL: the end of the list, where the walk stays until walk_reset(). */
static inline void *
walk_next(struct name_walk **w, const struct name_list *list)
{
	if (list->count == 0)
		return (NULL);
	if (*w == NULL)
		*w = must_alloc(sizeof(**w));
	return (name_walk_next(*w, list, NULL) ? (*w)->item[0] : NULL);
}

static inline void
walk_reset(struct name_walk **w)
{
	free(*w);
	*w = NULL;
}

#endif
