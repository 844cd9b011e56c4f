/*
 * blocks_job - the work on the block files of one stream that the checkpoint's thread is given.
 *
 * The owner cuts the tails off their blocks, the thread writes them, and the owner lands the result.  Meanwhile
 * readers find those bytes through `flight`.  Unless it gives a reason, a result of -1 means no memory.
 */
#ifndef NATSD_JS_STORE_BLOCK_BLOCKS_JOB_H
#define NATSD_JS_STORE_BLOCK_BLOCKS_JOB_H

#include "natsd-js/store/block/block.h"

struct job_hole {
	uint32_t at, bytes;
};

struct job_block {
	uint32_t number;
	bool is_new;
	bool direct; /* its bytes bypass the page cache */
	bool done; /* out: its bytes are durable; else nothing may be written to this file any more */
	uint32_t at;
	struct buf bytes;
	uint32_t end; /* behind its bytes */
	struct job_hole *holes; /* places that they leave out, rising: large records, which are there */
	uint32_t hole_count;
	bool with_contents;   /* behind its bytes it says what it holds, if that can be told */
	struct contents_known *known; /* what it will say; NULL: its file has to be read */
	uint64_t first, last; /* its sequences */
	uint32_t contents_bytes; /* out: so many more; 0: none */
	uint32_t link;		 /* in, out: of the last record */
	int handle;		 /* while it is in work */
};

struct blocks_job {
	uint64_t uid;
	bool packed; /* New files are compressed. */
	struct job_block *tails;
	struct erasure *erasures;
	struct gone_block *gone;
	uint32_t tail_count, tail_room, erasure_count, gone_count;
};

/*
 * blocks_cut - puts all that the files lack into a zeroed job.  One of the next two calls must follow.
 * blocks_cut_done - the state file's batch is encoded, so the blocks count as unchanged.
 * blocks_cut_undo - gives the tails back.
 * blocks_cut_gone - takes only a copy of the list of files to remove.
 * blocks_landed - the thread has finished.  A block whose tail was not written is broken.
 * blocks_retry - the next checkpoint repeats the erasures and removals of this failed job.
 * blocks_job_free - the store, unless NULL, keeps the buffers for other tails.
 * block_cache_cut - a checkpoint begins.
 */
int blocks_cut(struct stream *, struct blocks_job *);
void blocks_cut_done(struct stream *);
void blocks_cut_undo(struct stream *, struct blocks_job *);
int blocks_cut_gone(struct stream *, struct blocks_job *);
void blocks_landed(struct store *, struct blocks_job *);
void blocks_retry(struct stream *, const struct blocks_job *);
void blocks_job_free(struct store *, struct blocks_job *);
void block_cache_cut(struct store *);

/* blocks_write.c: the thread calls these in this order. */
/*
 * job_blocks_write - writes all tails, even if one fails.  *open counts the files that wait for job_blocks_sync.
 * job_blocks_name - syncs the folder if a file is new, or if the caller needs that `anyway`.
 * job_blocks_remove - erases and removes what the state file no longer names.
 * job_blocks_make_room - on a full disk, removes emptied blocks before the state file says so.
 */
#define PUSHED_AT_ONCE (512u << 10) /* bytes of one write */
int job_blocks_write(struct store *, int folder, struct blocks_job *, unsigned *open, struct err *);
int job_blocks_sync(struct disk *, struct blocks_job *, struct err *);
int job_blocks_name(struct disk *, int folder, struct blocks_job *, bool anyway, struct err *);
int job_blocks_remove(struct disk *, int folder, const struct blocks_job *, struct err *);
void job_blocks_make_room(struct disk *, int folder, const struct blocks_job *);

#endif
