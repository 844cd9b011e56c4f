/*
 * job - the work of the checkpoint's thread in the folder of one stream.
 *
 * There are two kinds: the stream's part of a checkpoint (struct stream_job) and a probe
 * (probe.c).  Jobs of one kind form a group, which is an errand.  The stream may be deleted before its job lands.
 */
#ifndef NATSD_JS_STORE_CHECKPOINT_JOB_H
#define NATSD_JS_STORE_CHECKPOINT_JOB_H

#include "natsd-js/store/block/blocks_job.h"
#include "natsd-js/store/block/contents.h"
#include "natsd-js/store/change/small.h"
#include "natsd-js/store/commit/commit.h"
#include "natsd-js/store/ids/stream_ids.h"
#include "natsd-js/store/subject/stream_sums.h"

#define JOB_STREAMS 64u /* of one group, which keeps their folders open */
#define JOB_POINTS 2u

/* These are the handles that the thread works with; sums may be NULL. */
struct job_place {
	struct store *store; /* only for what its owners share */
	struct disk *disk;
	struct disk *below; /* for bytes as they are: the journal, zeros; the same handles */
	int top, streams, journal_dir; /* handles of the store */
	struct sums *sums;
	struct journal_options journal; /* with its id */
};

struct job { /* This is the first member of each kind. */
	struct job *next;
	uint64_t uid;
	bool make_folder;
	int folder; /* while it is in work */
	struct blocks_job blocks;
	bool failed; /* A job that has failed before it is sent is not run. */
	struct err err;
};

struct job_group {
	struct errand errand;
	const struct job_place *at;
	struct job *jobs;
	unsigned count;
	bool begun, index_failed;
};

struct stream_job {
	struct job job;
	bool sync_folder;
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
	uint64_t plain_bytes, file_bytes; /* of its blocks, if they are measured */
	struct sums_job sums;
	struct ids_job ids;
	int state_handle; /* while it is in work */
	struct {		  /* without a thread, a state with gaps is written in slices */
		unsigned copy;	  /* of the gaps: this one is being filled, ... */
		uint32_t smalls;  /* ... and has so many; smalls_at and smalls_link move along */
		size_t written;
	} progress;
};

static inline struct stream_job *
as_stream_job(struct job *j)
{
	return ((struct stream_job *)j);
}

/*
 * job_new - returns a zeroed job of so many bytes, with its head filled in.  NULL: no memory.
 * job_fail - keeps the first error.
 * job_group_errand - frees a group without jobs, and returns NULL for it.  NULL is fine.
 * job_group_free - frees the jobs too.  The store, unless NULL, keeps their buffers.
 * job_group_open, job_group_close - the thread makes and opens the folders first, and closes them last.
 */
void *job_new(const struct stream *, size_t bytes);
void job_free(struct store *, struct job *);
void job_fail(struct job *, const struct err *);
struct job_group *job_group_new(struct store *, struct errand);
void job_group_append(struct job_group *, struct job *);
struct errand *job_group_errand(struct job_group *);
void job_group_free(struct store *, struct job_group *);
void job_group_open(struct job_group *);
void job_group_close(struct job_group *);

/* job_stream.c */
enum result stream_jobs_run(struct errand *group);

/* keep_file.c */
struct keep_job {
	uint64_t *uids; /* The journal's records of these streams are copied ... */
	uint32_t count;
	uint64_t upto;	/* ... up to this commit. */
	uint64_t bytes; /* The copy took so many. */
	bool drop;	/* Nobody needs the files any more. */
};

/*
 * keep_cut - plans what the checkpoint does in kept/.  -1: no memory.
 * keep_do - does that on the thread.  keep_landed - it has succeeded.
 * keep_read - hands out the kept records, oldest first.  An entry of type 0 says up to which commit those of a
 *	stream are complete.  The first argument of fn is the store.
 */
int keep_cut(struct store *, struct keep_job *);
int keep_do(const struct job_place *, struct keep_job *, struct err *);
void keep_landed(struct store *, const struct keep_job *);
int keep_read(struct store *, int (*fn)(void *, const struct journal_entry *, struct err *), struct err *);

#endif
