#include "config.h"

#include <assert.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/name_list.h"

/* Whether the name is there; *place is where it is or belongs. */
static bool
locate(const struct name_list *l, struct str name, uint32_t *place)
{
	uint32_t low = 0, high = l->count;

	while (low < high) {
		uint32_t mid = low + (high - low) / 2;
		int order = str_cmp(l->at[mid].name, name);

		if (order == 0) {
			*place = mid;
			return (true);
		}
		if (order < 0)
			low = mid + 1;
		else
			high = mid;
	}
	*place = low;
	return (false);
}

int
name_list_add(struct name_list *l, struct str name, void *item)
{
	uint32_t i;

	if (ARRAY_RESERVE(l->at, l->room, l->count + 1) != 0)
		return (-1);
	(void)locate(l, name, &i);
	memmove(&l->at[i + 1], &l->at[i], (l->count++ - i) * sizeof(*l->at));
	l->at[i] = (struct name_entry){ .name = name, .item = item };
	return (0);
}

void *
name_list_find(const struct name_list *l, struct str name)
{
	uint32_t i;

	return (locate(l, name, &i) ? l->at[i].item : NULL);
}

void
name_list_remove(struct name_list *l, struct str name)
{
	uint32_t i;

	if (!locate(l, name, &i))
		return;
	memmove(&l->at[i], &l->at[i + 1], (--l->count - i) * sizeof(*l->at));
	if (l->count == 0)
		name_list_free(l);
}

void
name_list_free(struct name_list *l)
{
	free(l->at);
	*l = (struct name_list){ .at = NULL };
}

void *
name_list_last(const struct name_list *l)
{
	return (l->count == 0 ? NULL : l->at[l->count - 1].item);
}

static bool
arrive(struct name_walk *w, unsigned level, const struct name_list *l, uint32_t place)
{
	const struct name_entry *e = &l->at[place];

	assert(e->name.n <= NAME_WALK_BYTES);
	memcpy(w->name[level], e->name.p, w->len[level] = e->name.n);
	w->item[level] = e->item;
	w->place[level] = place;
	w->depth = level + 1;
	w->over = w->depth == NAME_WALK_LEVELS;
	w->stands = NAME_WALK_AT;
	return (true);
}

/* As locate, for the walk's name of that level. */
static bool
locate_again(const struct name_walk *w, unsigned level, const struct name_list *l, uint32_t *place)
{
	struct str name = { w->name[level], w->len[level] };

	*place = w->place[level];
	return ((*place < l->count && str_eq(l->at[*place].name, name)) || locate(l, name, place));
}

bool
name_walk_next(struct name_walk *w, const struct name_list *top, name_walk_children *children)
{
	const struct name_list *lists[NAME_WALK_LEVELS] = { top };
	uint32_t next[NAME_WALK_LEVELS] = { 0 };
	unsigned level;

	steps_take(2);
	for (level = 0; level < w->depth; level++) {
		if (!locate_again(w, level, lists[level], &next[level]))
			break;
		if (level + 1 == w->depth && w->stands != NAME_WALK_AT)
			break;
		w->item[level] = lists[level]->at[next[level]++].item;
		if (level + 1 == w->depth && (w->over || children == NULL))
			break;
		lists[level + 1] = children(w->item[level], level + 1);
	}
	if (level + 1 == w->depth && w->stands == NAME_WALK_END)
		next[level] = lists[level]->count;
	for (level++; level-- > 0;)
		if (next[level] < lists[level]->count)
			return (arrive(w, level, lists[level], next[level]));
	return (false);
}

bool
name_walk_keep_to(struct name_walk *w, struct str name)
{
	unsigned level = w->depth - 1;
	int order = str_cmp((struct str){ w->name[level], w->len[level] }, name);

	if (order == 0)
		return (true);
	w->stands = order < 0 && name.n <= NAME_WALK_BYTES ? NAME_WALK_BEFORE : NAME_WALK_END;
	if (w->stands == NAME_WALK_BEFORE)
		memcpy(w->name[level], name.p, w->len[level] = name.n);
	return (false);
}
