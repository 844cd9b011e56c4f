/*
 * stream_sums - a stream's "sums": for each subject, its message count and its first and last
 * sequence.  They are cached in memory, and stored in the subject index on disk.
 */
#ifndef NATSD_JS_STORE_SUBJECT_STREAM_SUMS_H
#define NATSD_JS_STORE_SUBJECT_STREAM_SUMS_H

#include "natsd-js/store/core/stream.h"
#include "natsd-js/store/subject/recount.h"
#include "natsd-js/store/subject/subjects.h"
#include "natsd-js/store/subject/sums.h"

struct stream_sums {
	struct subjects subjects; /* the per-subject counts that are in memory */
	struct pattern pattern;	  /* a wildcard subject that matches all of the stream's subjects */
	/* the per-subject counts are unreliable until the messages have been counted anew */
	bool doubtful;
	struct recount recount;
	bool skip; /* during replay: the subject index has the current change already */

	/* The state of the stream's entries in the subject index on disk. */
	bool unseen;	 /* the entries have not been verified since opening */
	bool clear;	 /* the entries are invalid; the next write replaces them all */
	uint64_t commit; /* the entries include all changes up to this commit; 0: unreliable */
	/*
	 * The commit number of the stream's state file, as the subject index had recorded it when
	 * the store opened.  If the state file itself has a lower number, it has lost its last
	 * writes.
	 */
	uint64_t state_commit;
	/* Each checkpoint takes the changed per-subject counts as one numbered batch.  `cut` is the
	 * last batch taken, and `landed` the last one written to the subject index. */
	uint32_t cut, landed;
	struct buf staged;    /* entries that are already encoded for the next checkpoint */
	size_t staged_count;
	struct sums_erasure erased; /* subjects that the next checkpoint erases from the index */
	enum { ERASURE_IDLE, ERASURE_IN_JOB, ERASURE_FAILED } erasure;
};

struct subject_cache { /* subject state that all streams of one struct store share */
	struct sums *index; /* the subject index on disk; NULL: all counts stay in memory */
	struct err why_none; /* its text is empty unless the index could not be opened */
	bool failing;	    /* the last write to the index failed */
	bool renewing; /* the checkpoint thread is replacing the index; do not use it */
	/* The stream whose index entries are being verified; 0: none is left. */
	uint64_t verify_uid;
	unsigned fetched;    /* entries read from the index since the cache was last trimmed */
	/* Memory freed since opening by dropping subjects without messages. */
	uint64_t dropped_bytes;

	/* Background work that some stream has left: shrinking its cache, making deferred index
	 * lookups, counting its subjects anew. */
	bool trimming, behind, recounting;
	unsigned recounts_ended; /* recounts that finished, or stopped at an unreadable block */
	bool recount_advanced; /* a recount made progress in the last turn, and no read timed out */
	bool tidying;	       /* the index is dropping subjects that have no messages */
	struct mono tidy_at;
};

struct sums_job { /* what a checkpoint writes to the subject index for one stream */
	bool wanted, clear;
	bool whole;  /* after this job the index is complete for the stream */
	uint32_t cut;
	struct buf batch; /* the entries, as sums_put encodes them */
	struct sums_point point;
	struct sums_erasure erased; /* subjects to erase from the index */
	enum result erasure; /* result of sums_erase; RESULT_NONE: it has not run */
};

/*
 * stream_sum - a subject's count and sequences; NULL if it has no messages.  That NULL is reliable
 *	only if stream_sums_answered() is RESULT_OK.
 * stream_sum_get - the same, but creates a missing entry.  If the disk is slow, the entry lacks the
 *	index's count for now.  NULL: no memory, or the subjects have to be counted anew.
 * Either result is valid until the next of these calls.
 */
struct subject_sum *stream_sum(struct stream *, struct str subject);
struct subject_sum *stream_sum_get(struct stream *, struct str subject);
/*
 * stream_sum_later - as stream_sum_get, for an append; it defers the lookup in the index.
 * store_sums_catch_up - in each turn: makes some of the deferred lookups.
 * stream_sums_catch_up - makes all those of one stream, in slices.
 * stream_sums_count - the number of subjects; it may be too high while the disk does not answer.
 */
struct subject_sum *stream_sum_later(struct stream *, struct str subject);
void store_sums_catch_up(struct store *);
enum result stream_sums_catch_up(struct stream *);
uint64_t stream_sums_count(struct stream *);
/* stream_sum_peek - copies a subject's count and sequences without caching them, so that readers do
 * not evict the entries of writers.  false: the subject has no messages. */
bool stream_sum_peek(struct stream *, struct str subject, struct sum *);
/* stream_sums_answered - whether the preceding lookups can be trusted.  RESULT_ERROR: a read timed
 * out, or the counts are unreliable. */
enum result stream_sums_answered(const struct stream *, struct err *);
/* stream_sums_ready - RESULT_OK once all per-subject counts are exact, with no lookup deferred.
 * During a recount, the result tells the caller to wait. */
enum result stream_sums_ready(struct stream *, struct err *);
/*
 * stream_sums_see - widens the stream's pattern to cover a new subject.  Its entry may be NULL.
 * stream_sums_emptied - resets the counts when all messages are removed at once.
 * stream_sums_replay - the next replayed changes belong to this commit, which the index may have
 *	already.  UINT64_MAX ends the replay.
 */
void stream_sums_see(struct stream *, struct str subject, const struct subject_sum *);
void stream_sums_emptied(struct stream *);
void stream_sums_replay(struct stream *, uint64_t commit);
/*
 * stream_sums_erase - has a subject's text removed from the pattern and the index, after its last
 *	message was erased.  `key` is the subject's sums_key, or STR_NONE if unknown.
 * stream_sums_are_erased - whether that is done.  After a failure, each checkpoint tries again.
 */
void stream_sums_erase(struct stream *, struct str key);
bool stream_sums_are_erased(const struct stream *);
void store_sums_open(struct store *);
int stream_sums_open(struct stream *, struct err *); /* call it after state_load */
/* stream_sums_cut - captures the changed counts for a checkpoint.  `replayable`: the state file and
 * the journal together have every message that is counted.  -1: no memory. */
int stream_sums_cut(struct stream *, struct sums_job *, uint64_t state_commit, bool replayable);
/*
 * sums_job_erase - erases the job's subjects from the index, after its batch is written.
 * sums_job_set_commit - sets the checkpoint's commit in the job.
 * sums_job_batch - returns the argument for sums_write.
 * stream_sums_landed - applies the result.  The index can be rebuilt, so its failure does not fail
 *	the stream's checkpoint.
 */
void sums_job_erase(struct sums_job *, struct sums *, uint64_t uid);
void sums_job_set_commit(struct sums_job *, uint64_t commit);
struct sums_batch sums_job_batch(struct sums_job *, uint64_t uid);
void stream_sums_landed(struct stream *, const struct sums_job *, bool index_failed, bool job_failed);
void sums_job_free(struct sums_job *);
void store_sums_trim(struct store *); /* starts evicting the subjects that exceed the cache */
void store_sums_tend(struct store *); /* in each turn: one slice of the eviction */
/* store_sums_renewal - work for the idle checkpoint thread that replaces an unusable index, or
 * NULL. */
struct errand *store_sums_renewal(struct store *);
/* store_sums_tidying - work for the idle checkpoint thread that drops subjects without messages
 * from the index, or NULL. */
struct errand *store_sums_tidying(struct store *, struct mono now, bool urgent);
/*
 * store_sums_stage - before a checkpoint: encodes changed per-subject counts, until few are left.
 */
enum result store_sums_stage(struct store *);
/* stream_sums_clear - drops the counts in memory, and marks those in the index as invalid. */
void stream_sums_clear(struct stream *);
void stream_sums_free(struct stream *);
void stream_sums_damaged(struct stream *); /* logs the damage of its index, and requests a recount */
/*
 * store_sums_verify - in each turn: checks a slice of the entries that the index held at opening.
 */
void store_sums_verify(struct store *);
/*
 * The number of a stream's changed subjects that wait to be written to the index is limited.
 * stream_sums_backlog_reaches - whether that number has reached quarters/4 of the limit.  Also
 *     requests a checkpoint once half of the limit is reached.
 * stream_sums_wait - whether the limit is reached.
 */
bool stream_sums_backlog_reaches(struct stream *, unsigned quarters);
bool stream_sums_wait(struct stream *);

static inline struct sum
sum_of(const struct subject_sum *at)
{
	return ((struct sum){ .first = at->first, .last = at->last, .count = at->count,
	    .first_old = at->first_old, .last_old = at->last_old });
}

#endif
