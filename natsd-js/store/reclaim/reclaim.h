/*
 * reclaim - compaction keeps the block files of a stream within twice its live messages.
 *
 * Each checkpoint is preceded by one pass over the streams that have changed.  A stream above the bound
 * has its sparsest blocks rewritten, its open block included.  The checkpoint waits for the pass, and
 * writers wait for the checkpoint once the write cache is full, so garbage cannot outrun it.  Messages
 * that are removed before their first checkpoint never reach a block file.
 */
#ifndef NATSD_JS_STORE_RECLAIM_RECLAIM_H
#define NATSD_JS_STORE_RECLAIM_RECLAIM_H

#include "natsd-js/store/block/block.h"

struct compaction_pass {
	uint64_t cut;	 /* that it precedes */
	uint64_t budget; /* bytes that it may still move into the write cache */
};

struct compaction { /* of one stream */
	uint64_t cut;  /* whose pass has finished with it */
	bool merging;  /* blocks were rewritten: small neighbours are merged next */
	bool deferred; /* the pass had no room for a block */
	bool unreadable;     /* a block could not be rewritten */
	uint32_t last_block; /* later ones wait for the next pass, so that this one ends; 0: not begun */
	double packed_share; /* of its blocks' bytes that their compressed files take; 0: its last checkpoint did not measure */
};

struct rekey {
	enum { REKEY_DONE, REKEY_REWRITING, REKEY_WRITING } state;
	uint64_t uid, seq; /* where the pass goes on */
	struct mono next_at;
	uint64_t cut; /* that writes the last of its blocks */
};

struct heap_use { /* by the subjects and small state of one owner */
	uint64_t held;	  /* the most bytes since pages were last returned */
	uint64_t recent;  /* the most since the last review */
	uint64_t dropped; /* the subject cache's dropped_bytes at the last look */
	struct mono look_at, review_at;
};

struct store_reclaim {
	struct heap_use heap;
	_Atomic unsigned rekeying; /* The first owner counts the unfinished passes of all, and their bytes. */
	_Atomic uint64_t rekeyed_bytes;
	struct rekey rekey;
	struct mono tight_at; /* when streams are next held to the bound of a nearly full disk */
	struct compaction_pass pass;
	struct mono scrub_at; /* of the scrub's last step */
	uint64_t scrub_uid, scrub_seq; /* where it goes on */
};

/*
 * compaction_stage - a slice of the pass.
 * compaction_landed - the stream's checkpoint has succeeded; asks for another one if work is left.
 * compaction_leaves - about the bytes that the block would take without its removed messages.
 * compaction_run - how many small neighbours from blocks[at] on can become one block: 0, or at least 2.
 *	*bytes, which that reads, are at most those of one block.
 */
enum result compaction_stage(struct store *);
void compaction_landed(struct stream *);
uint64_t compaction_leaves(const struct block *);
uint32_t compaction_run(const struct stream *, uint32_t at, uint64_t *bytes);

/*
 * A checkpoint measures the files of a compressed stream when room is getting short.
 * footprint_to_measure - the bytes of its blocks before compression.  0: it would not be measured.
 * footprint_cut - the same, at the cut.  A stream that is not measured loses its earlier measure.
 * footprint_measure - on the checkpoint's thread: the bytes of their files.  0: unknown.
 */
uint64_t footprint_cut(struct stream *);
uint64_t footprint_to_measure(const struct stream *);
uint64_t footprint_measure(struct disk *below, int folder);
void footprint_landed(struct stream *, uint64_t plain_bytes, uint64_t file_bytes);

/* rewrite.c */
/* block_rewrite - what lives in it stands in a block of another number; blocks_rewrite - what lives
 * in count neighbours, the first one blocks[at], in one.  -1: nothing changed. */
int block_rewrite(struct block *, struct err *);
int blocks_rewrite(struct stream *, uint32_t at, uint32_t count, struct err *);

/* rekey_begin - a pass starts at that time.  rekey_finish - ends it, if so many `cuts` include its last block. */
void rekey_begin(struct store *, struct mono at);
void rekey_finish(struct store *, uint64_t cuts);

/* In each turn. */
void compaction_tend(struct store *, struct mono now);
void store_rekey(struct store *, struct mono now);
void store_scrub(struct store *, struct mono now);

/* heap_tend - returns the pages of freed subjects and small state to the system. */
void heap_tend(struct store *, struct mono now);

#endif
