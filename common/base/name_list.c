#include "config.h"

#include <stdlib.h>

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

	if (l->count == l->room) {
		uint32_t room = l->room == 0 ? 1 : l->room * 2;
		struct name_entry *at = reallocarray(l->at, room, sizeof(*at));

		if (at == NULL)
			return (-1);
		l->at = at;
		l->room = room;
	}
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
