/*
 * deadlines - the expiry times of one block's messages, as a binary min-heap.
 *
 * It is built when the first of them is due.  Removed messages stay in it until they reach the top.
 */
#ifndef NATSD_JS_STORE_BASE_DEADLINES_H
#define NATSD_JS_STORE_BASE_DEADLINES_H

#include <stdint.h>

struct deadline {
	int64_t at;
	uint32_t number; /* of the message in its block */
};

struct deadlines {
	struct deadline *heap; /* the children of i are 2i + 1 and 2i + 2; NULL: not built */
	uint32_t count, room;
};

/* deadlines_add - 0; -1: no memory.  deadlines_pop - removes the earliest; there must be one. */
int deadlines_add(struct deadlines *, struct deadline);
void deadlines_pop(struct deadlines *);
void deadlines_free(struct deadlines *);

#endif
