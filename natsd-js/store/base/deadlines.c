#include "config.h"

#include <stdlib.h>

#include "natsd-js/store/base/deadlines.h"

int
deadlines_add(struct deadlines *d, struct deadline added)
{
	uint32_t i;

	if (d->count == d->room) {
		uint32_t room = d->room + d->room / 2 + 16;
		struct deadline *heap = reallocarray(d->heap, room, sizeof(*heap));

		if (heap == NULL)
			return (-1);
		d->heap = heap;
		d->room = room;
	}
	for (i = d->count++; i > 0 && d->heap[(i - 1) / 2].at > added.at; i = (i - 1) / 2)
		d->heap[i] = d->heap[(i - 1) / 2];
	d->heap[i] = added;
	return (0);
}

void
deadlines_pop(struct deadlines *d)
{
	struct deadline last = d->heap[--d->count];
	uint32_t i = 0;

	for (uint32_t child = 1; child < d->count; i = child, child = 2 * i + 1) {
		if (child + 1 < d->count && d->heap[child + 1].at < d->heap[child].at)
			child++;
		if (d->heap[child].at >= last.at)
			break;
		d->heap[i] = d->heap[child];
	}
	d->heap[i] = last;
}

void
deadlines_free(struct deadlines *d)
{
	free(d->heap);
	*d = (struct deadlines){ .heap = NULL };
}
