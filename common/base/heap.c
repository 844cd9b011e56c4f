#include "config.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/heap.h"

static void
put(struct heap *h, uint32_t index, struct heap_entry e)
{
	h->at[index] = e;
	if (h->placed != NULL)
		h->placed(h, index);
}

/* Moves the hole at the index up or down until the entry fits into it. */
void
heap_replace(struct heap *h, uint32_t index, struct heap_entry e)
{
	for (; index > 0 && h->at[(index - 1) / 2].rank > e.rank; index = (index - 1) / 2)
		put(h, index, h->at[(index - 1) / 2]);
	for (uint32_t child; (child = 2 * index + 1) < h->count; index = child) {
		child += child + 1 < h->count && h->at[child + 1].rank < h->at[child].rank;
		if (h->at[child].rank >= e.rank)
			break;
		put(h, index, h->at[child]);
	}
	put(h, index, e);
}

int
heap_add(struct heap *h, struct heap_entry e)
{
	if (ARRAY_RESERVE(h->at, h->room, h->count + 1) != 0)
		return (-1);
	heap_replace(h, h->count++, e);
	return (0);
}

void
heap_remove(struct heap *h, uint32_t index)
{
	if (index < --h->count)
		heap_replace(h, index, h->at[h->count]);
}

void
heap_free(struct heap *h)
{
	free(h->at);
	*h = (struct heap){ .at = NULL };
}
