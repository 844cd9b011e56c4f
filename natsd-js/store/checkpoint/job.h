/*
 * job - what a checkpoint writes for one stream, and the thread that does it.
 *
 * The owner makes a job of bytes that nobody changes any more, and hands it over; the thread does
 * all of its calls of the disk, in the order of faults.md rule 5: blocks, state, and only then what
 * they replace.  The owner takes it back.  A job belongs to one of the two at a time.
 */
#ifndef NATSD_JS_STORE_CHECKPOINT_JOB_H
#define NATSD_JS_STORE_CHECKPOINT_JOB_H

#include "natsd-js/store/block/blocks_job.h"
#include "natsd-js/store/block/contents.h"
#include "natsd-js/store/change/small.h"
#include "natsd-js/store/commit/commit.h"
#include "natsd-js/store/ids/stream_ids.h"
#include "natsd-js/store/subject/stream_sums.h"

#define JOB_POINTS 2u

struct job {
	struct job *next;
	uint64_t uid;
	void *stream; /* NULL: deleted meanwhile */
	bool make_folder, sync_folder;
	struct blocks_job blocks;
	uint64_t commit; /* that its points name; until it is sent, the most that they may */
	struct buf state;
	uint64_t state_at; /* where it is appended */
	bool state_whole;  /* the file is written anew */
	size_t points[JOB_POINTS]; /* where its points stand in state */
	size_t state_again; /* where it says everything again */
	struct small_hold *hold; /* not NULL: the thread encodes ... */
	struct small_batch smalls; /* ... these, into gaps of state */
	size_t smalls_at[JOB_POINTS];
	uint32_t smalls_link[JOB_POINTS]; /* of the record before the gap */
	struct sums_job sums;
	struct ids_job ids;
	bool early;	      /* nothing but its blocks (early.c) */
	bool probe;	      /* nothing but: could it be written? */
	uint64_t probe_bytes; /* that it would take */
	/* for the store itself, with uid 0 */
	struct store *store;
	struct errand *errand; /* nothing but this */
	enum space_job space;  /* or this */
	uint64_t space_bytes;
	bool with_mark, with_catalogue;
	struct store_mark mark;
	struct catalogue_part catalogue; /* written anew, with that of the other owners */
	uint64_t *remove;     /* folders of deleted streams */
	uint32_t remove_count;
	bool remove_failed; /* out: some folders are still there; the catalogue knows them */
	uint64_t *keep;	    /* streams of which the journal's records go to other files (keep.h) */
	uint32_t keep_count;
	uint64_t keep_upto;  /* commit */
	uint64_t keep_bytes; /* out: what that took */
	bool keep_drop;	     /* nobody needs those files any more */
	int folder, state_handle; /* while it is in work */
	struct {		  /* without a thread, a state with gaps is written in slices */
		bool begun;	  /* of the list that this job heads, the blocks are done */
		unsigned copy;	  /* of the gaps: this one is being filled, ... */
		uint32_t smalls;  /* ... and has so many; smalls_at and smalls_link move along */
		size_t written;
	} progress;
	bool failed; /* out; or before: it must not be done */
	struct err err;
};

struct job *job_new(uint64_t uid); /* NULL: no memory */
void job_free(struct job *);

static inline bool
job_lacks_space(const struct job *j)
{
	return (j->err.sys == ENOSPC || j->err.sys == EDQUOT);
}

/* job_state_parts - the state in two: damage of one costs nothing. */
static inline int
job_state_parts(const struct job *j, struct iovec parts[2])
{
	parts[0] = (struct iovec){ .iov_base = j->state.data, .iov_len = j->state_again };
	parts[1] = (struct iovec){ .iov_base = j->state.data + j->state_again,
		.iov_len = j->state.len - j->state_again };
	return (2);
}

/* Where the thread does them; sums may be NULL. */
struct job_place {
	struct store *store; /* only for what its owners share */
	struct disk *disk;
	struct disk *below; /* for bytes as they are: the journal, zeros; the same handles */
	int top, streams, journal_dir; /* handles of the store */
	struct sums *sums;
	struct journal_options journal; /* with its id */
};

/* job_streams_do - up to JOB_STREAMS jobs of streams, together (job_stream.c).  false: the slice is spent,
 * call again. */
#define JOB_STREAMS 64u
bool job_streams_do(const struct job_place *, struct job *);

/* reserve.c */
int space_do(const struct job_place *, struct job *, struct err *);

/* keep_file.c */
/* keep_write - all that the journal has of the streams of the job, up to its commit, is in a file,
 * durable.  keep_drop - all of these files are overwritten and removed. */
int keep_write(const struct job_place *, struct job *, struct err *);
int keep_drop(const struct job_place *, struct err *);
/* keep_probe - could the files of the stream be written now? */
int keep_probe(struct disk *, struct job *, struct err *);

/* keep_read - hands out what the files hold, oldest first: records, and of each stream, with type 0,
 * up to which commit it is all.  The store as the first argument of fn. */
int keep_read(struct store *, int (*fn)(void *, const struct journal_entry *, struct err *),
    struct err *);

/*
 * keep_cut - what a cut has to do besides, in the job of the store; -1: no memory.
 * keep_did - that is done: for all owners, under the lock that they share.  keep_landed - for this one.
 */
int keep_cut(struct store *, struct job *);
void keep_did(const struct job *);
void keep_landed(struct store *, const struct job *);

struct jobs;

/* jobs_new - NULL: no memory.  jobs_free - waits for the one in work. */
struct jobs *jobs_new(const struct job_place *);
int jobs_start(struct jobs *, const struct doorbell *, struct err *);
void jobs_free(struct jobs *);

/* jobs_put - a list of jobs, done in its order.  jobs_take - those that are done; NULL: none yet.
 * jobs_run - without a thread: does them now, within a turn only a slice of them. */
void jobs_put(struct jobs *, struct job *);
struct job *jobs_take(struct jobs *);
void jobs_run(struct jobs *);

#endif
