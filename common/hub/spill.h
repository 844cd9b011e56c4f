/*
 * spill - requests that have left their ring unfinished, in memory that survives a crash.
 *
 * A ring is released in order, so one request that waits would hold up all later ones.  Its frame is
 * copied here instead.  The memory is a row of chunks, and a frame is a chain of them:
 *
 *	| next u32 | first u32 | struct spill_head, in the first chunk | bytes of the frame ...
 *
 * `first` is set last and cleared first, so a crash leaves whole frames only.  Which chunks are free is
 * not stored: spill_attach works it out.  One thread.
 */
#ifndef COMMON_HUB_SPILL_H
#define COMMON_HUB_SPILL_H

#include <stddef.h>
#include <stdint.h>

#include "common/base/buf.h"

#define SPILL_CHUNK_BYTES 256u

struct spill_head {
	uint64_t ring, at, end; /* where it was */
	uint64_t verdict;
	uint64_t order; /* set by spill_add: it rises */
	uint64_t bytes; /* likewise: of the frame */
};

struct spill { /* zeroed: it has no room */
	struct spill_chunk *chunks; /* [0] holds no frame: its `next` is the highest chunk in use */
	uint32_t count, used, free_list;
	uint32_t touched; /* chunks up to this one may hold pages */
	uint64_t order;
};

/* spill_attach - to page-aligned memory that is zeroed or was left by an earlier process.  Appends the
 * uint32_t handles of its frames to `found`, oldest first.  0; -1: no memory. */
int spill_attach(struct spill *, void *memory, size_t bytes, struct buf *found);

/* spill_add - a handle; 0: no room. */
uint32_t spill_add(struct spill *, const struct spill_head *, struct str frame);
void spill_remove(struct spill *, uint32_t handle);

/* spill_head - in the shared memory, where the verdict may be changed.
 * spill_read - appends the frame.  0; -1: no memory. */
struct spill_head *spill_head(const struct spill *, uint32_t handle);
int spill_read(const struct spill *, uint32_t handle, struct buf *frame);

static inline size_t
spill_used_bytes(const struct spill *s)
{
	return ((size_t)s->used * SPILL_CHUNK_BYTES);
}

/* spill_trim - if it is empty, returns some of its pages to the system. */
void spill_trim(struct spill *);

#endif
