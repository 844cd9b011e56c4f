/*
 * pin - keeps the blocks of one moment readable while their stream goes on.
 */
#ifndef NATSD_JS_STORE_BLOCK_PIN_H
#define NATSD_JS_STORE_BLOCK_PIN_H

#include "natsd-js/store/block/block.h"

struct pinned {
	struct block *block;  /* NULL: passed */
	uint64_t first, last; /* of the moment */
	uint64_t *dead;	      /* of the moment; NULL: those of the block still are */
};

struct pins { /* of one snapshot */
	struct pins *next;
	struct stream *stream; /* NULL: the snapshot was ended */
	const char *end_reason;
	struct pinned *blocks;
	uint32_t block_count, block_at;
};

static inline uint32_t
pinned_words(const struct pinned *p)
{
	return ((uint32_t)((p->last - p->first) / 64 + 1));
}

/* pin_blocks - all that hold messages; -1: no memory.  pins_pass - releases the block at block_at. */
int pin_blocks(struct pins *, struct stream *);
void pins_pass(struct pins *);
void pins_free(struct pins *);

/* snapshot_keeps - the block goes, but a snapshot needs it: it stays, as a ghost.
 * snapshot_ghost - one of that number; NULL.
 * snapshot_before_kill - something of the block will be dead; -1: no memory.
 * snapshot_erased - no snapshot shows this message of the block any more; behind the former.
 * snapshots_end - all of the stream are over, for a reason that is a string literal. */
bool snapshot_keeps(struct block *);
struct block *snapshot_ghost(const struct stream *, uint32_t number);
int snapshot_before_kill(struct block *);
void snapshot_erased(struct block *, uint64_t seq);
void snapshots_end(struct stream *, const char *reason);

#endif
