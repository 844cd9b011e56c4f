#include "config.h"

#include <stdlib.h>

#include "common/base/id_table.h"

#define SIZE_FIRST 8u

/* Linear probing: the slot that holds the id, or the free one where it belongs. */
static struct id_slot *
slot_of(const struct id_table *t, uint64_t id)
{
	size_t i = (size_t)(id * UINT64_C(0x9e3779b97f4a7c15) >> 32) & (t->size - 1);

	while (t->slots[i].item != NULL && t->slots[i].id != id)
		i = (i + 1) & (t->size - 1);
	return (&t->slots[i]);
}

static int
grow(struct id_table *t)
{
	struct id_table next = { .size = t->size == 0 ? SIZE_FIRST : t->size * 2 };

	if ((next.slots = calloc(next.size, sizeof(*next.slots))) == NULL)
		return (-1);
	for (size_t i = 0; i < t->size; i++)
		if (t->slots[i].item != NULL)
			*slot_of(&next, t->slots[i].id) = t->slots[i];
	free(t->slots);
	t->slots = next.slots;
	t->size = next.size;
	return (0);
}

int
id_table_put(struct id_table *t, uint64_t id, void *item)
{
	struct id_slot *slot;

	if (t->count >= t->size / 2 && grow(t) != 0)
		return (-1);
	slot = slot_of(t, id);
	t->count += slot->item == NULL;
	*slot = (struct id_slot){ .id = id, .item = item };
	return (0);
}

void *
id_table_get(const struct id_table *t, uint64_t id)
{
	return (t->count == 0 ? NULL : slot_of(t, id)->item);
}

void
id_table_remove(struct id_table *t, uint64_t id)
{
	struct id_slot *slot, moved;
	size_t mask = t->size - 1;

	if (t->count == 0 || (slot = slot_of(t, id))->item == NULL)
		return;
	slot->item = NULL;
	t->count--;
	/* The rest of the run may have probed past this slot: insert it again. */
	for (size_t i = (size_t)(slot - t->slots) + 1; t->slots[i & mask].item != NULL; i++) {
		moved = t->slots[i & mask];
		t->slots[i & mask].item = NULL;
		*slot_of(t, moved.id) = moved;
	}
}

void
id_table_free(struct id_table *t)
{
	free(t->slots);
	*t = (struct id_table){ .slots = NULL };
}

void *
id_table_next(const struct id_table *t, size_t *cursor)
{
	void *item = NULL;

	while (item == NULL && *cursor < t->size)
		item = t->slots[(*cursor)++].item;
	return (item);
}
