#include "config.h"

#include "common/ring/ring_merge.h"

/*
 * Goes round the rings until every other one has been looked at after the chosen one.  A look from
 * before does not count: the cause may have arrived between the two.
 */
struct ring_choice
ring_merge(struct ring *const *rings, unsigned n)
{
	struct ring_choice best = { .front = RING_EMPTY };
	enum ring_front front;
	uint64_t stamp;

	for (unsigned i = 0, left = n; left > 0; left--, i = i + 1 == n ? 0 : i + 1) {
		if (rings[i] == NULL || (front = ring_front(rings[i], &stamp)) == RING_EMPTY)
			continue;
		if (front == RING_PROMISED)
			return ((struct ring_choice){ .front = front, .index = i });
		if (best.front == RING_EMPTY || stamp < best.stamp) {
			best = (struct ring_choice){ .front = front, .index = i, .stamp = stamp };
			left = n;
		}
	}
	return (best);
}
