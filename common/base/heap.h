/*
 * heap - a binary min-heap of ranked values, as a priority queue.
 *
 * A zeroed heap is empty.  at[0] has the lowest rank, and the children of at[i] are at[2i + 1] and at[2i + 2].
 * An owner that changes or removes other entries than the first sets `placed` to learn their indexes.
 */
#ifndef NATSD_COMMON_BASE_HEAP_H
#define NATSD_COMMON_BASE_HEAP_H

#include <stdint.h>

struct heap_entry {
	int64_t rank;
	union {
		void *item;
		uint32_t number;
	};
};

struct heap {
	struct heap_entry *at;
	uint32_t count, room;
	void (*placed)(struct heap *, uint32_t index); /* an entry has arrived at this index */
};

int heap_add(struct heap *, struct heap_entry); /* 0; -1: no memory */
void heap_replace(struct heap *, uint32_t index, struct heap_entry);
void heap_remove(struct heap *, uint32_t index);
void heap_free(struct heap *); /* zeroes it */

#endif
