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
	uint64_t cut;	 /* number of the checkpoint that this pass precedes */
	uint64_t budget; /* bytes of messages that the pass may still copy into the write cache */
};

struct compaction { /* the compaction state of one stream */
	uint64_t cut;  /* number of the checkpoint before which the stream was last compacted */
	bool merging;  /* blocks were rewritten: small neighbours are merged next */
	bool deferred; /* the pass left a block for later: no room, or a slow read */
	bool unreadable;     /* a block could not be rewritten */
	/*
	 * The stream's highest block number when its running compaction began; 0: none runs.  Newer
	 * blocks are left for the next compaction, so that steady appends cannot keep this one
	 * going.
	 */
	uint32_t last_block;
	double packed_share; /* compressed size / plain size of its blocks; 0: not measured */
};

struct rekey {
	enum { REKEY_DONE, REKEY_REWRITING, REKEY_WRITING } state;
	uint64_t uid, seq; /* the stream and sequence at which re-encryption continues */
	struct mono next_at;
	uint64_t cut; /* number of the checkpoint that writes the last re-encrypted block */
};

struct heap_use { /* the heap that one store's subjects and key-value state take */
	uint64_t held;	  /* peak bytes since free pages were last returned to the system */
	uint64_t recent;  /* peak bytes in the period that ends at review_at */
	/* The value at the last check of subjects->dropped_bytes, the total memory freed by
	 * forgetting subjects without messages. */
	uint64_t dropped;
	struct mono look_at, review_at;
};

struct store_reclaim {
	struct heap_use heap;
	/* Progress of a key rotation: how many store threads are still re-encrypting their files,
	 * and the bytes rewritten.  Kept only in the first thread's struct store. */
	_Atomic unsigned rekeying;
	_Atomic uint64_t rekeyed_bytes;
	struct rekey rekey;
	struct mono tight_at; /* on a nearly full disk: when to look for streams to compact again */
	struct compaction_pass pass;
	struct mono scrub_at; /* time of the last step of the background scan for damage */
	uint64_t scrub_uid, scrub_seq; /* stream and sequence where the scan for damage continues */
};

/*
 * compaction_stage - before a checkpoint: does one slice of compaction.
 * compaction_landed - the stream's checkpoint has succeeded; asks for another one if work is left.
 * block_compacted_bytes - about the bytes that the block would take without its removed messages.
 * compaction_run - how many small blocks from index `at` on can be merged: 0, or at least 2.
 *	*bytes is what the merge reads, at most one block's size.
 */
enum result compaction_stage(struct store *);
void compaction_landed(struct stream *);
uint64_t block_compacted_bytes(const struct block *);
uint32_t compaction_run(const struct stream *, uint32_t at, uint64_t *bytes);

/*
 * A checkpoint measures the files of a compressed stream when disk space is getting short.
 * footprint_to_measure - the size of the stream's blocks before compression; 0: no need to measure.
 * footprint_cut - the same, as the checkpoint begins; with 0 it also drops the earlier measurement.
 * footprint_measure - on the checkpoint thread: the size of the block files; 0: unknown.
 */
uint64_t footprint_cut(struct stream *);
uint64_t footprint_to_measure(const struct stream *);
uint64_t footprint_measure(struct disk *below, int folder);
void footprint_landed(struct stream *, uint64_t plain_bytes, uint64_t file_bytes);

/* Defined in rewrite.c. */
/*
 * block_rewrite - replaces a block by a new one with only its live messages.
 * blocks_rewrite - does so for `count` blocks from index `at` on, merging them.  -1: nothing
 *	changed.
 */
int block_rewrite(struct block *, struct err *);
int blocks_rewrite(struct stream *, uint32_t at, uint32_t count, struct err *);

/*
 * rekey_begin - schedules the re-encryption of the store's blocks to start at `at`.
 *
 * rekey_finish - marks the re-encryption as done if the checkpoint that writes its last block has
 * ended.  `cuts` is the number of completed checkpoints.
 */
void rekey_begin(struct store *, struct mono at);
void rekey_finish(struct store *, uint64_t cuts);

/* Background work, called in each turn: compaction, re-encryption, and the scan for damage. */
void compaction_tend(struct store *, struct mono now);
void store_rekey(struct store *, struct mono now);
void store_scrub(struct store *, struct mono now);

/* heap_tend - returns the pages of freed subjects and key-value state to the system. */
void heap_tend(struct store *, struct mono now);

#endif
