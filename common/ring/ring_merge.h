/*
 * ring_merge - takes the records of several rings in an order that puts every cause before its
 * effect, even when the effect came by way of a client.
 *
 * The producers keep two rules:
 *
 *  1. After reading input and before acting on it, a producer draws a number from a counter that
 *     all of them share.  Its records carry the last number drawn as their stamp.
 *  2. Before anything that it did can be seen, on a ring or on a socket, a producer promises what it
 *     has written on all of its rings (ring_out_flush_all).
 *
 * By 1 an effect has a higher stamp than its cause.  By 2, once an effect is visible, its cause is
 * visible or promised.  So the consumer takes the lowest stamp first, and takes nothing while an
 * empty ring has an open promise.  A promise is open for a few instructions, or, when the ring was
 * full, until the producer's next turn.  Producers keep promises whatever they wait for themselves,
 * so no circle of waits can form.
 */
#ifndef COMMON_RING_MERGE_H
#define COMMON_RING_MERGE_H

#include "common/ring/ring.h"

struct ring_choice {
	/*
	 * RING_HAS_RECORD: take records from rings[index] as long as they have this stamp.
	 * RING_PROMISED: sleep on rings[index].  RING_EMPTY: all of them are.
	 */
	enum ring_front front;
	unsigned index;
	uint64_t stamp;
};

/* ring_merge - what the consumer of these n rings does next.  NULL entries are skipped. */
struct ring_choice ring_merge(struct ring *const *rings, unsigned n);

#endif
