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

	/* The stream's entries in the subject index on disk have not been verified since the store
	 * was opened. */
	bool unseen;
	/* The stream's entries in the subject index are invalid; the next write replaces them
	 * all. */
	bool clear;
	/* The subject index on disk has all of the stream's changes up to this commit; 0: its
	 * entries are unreliable. */
	uint64_t commit;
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
	/* Why the subject index could not be opened; empty text: no such failure. */
	struct err why_none;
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
 * stream_sum_later - finds or creates a subject's count in memory, for appending a message.
 * Looking up its earlier count in the subject index on disk is deferred.  The result is as for
 * stream_sum_get.
 *
 * store_sums_catch_up - makes some of the deferred lookups; call it in each turn.
 *
 * stream_sums_catch_up - makes all deferred lookups of one stream, in slices.
 *
 * stream_sums_count - the number of subjects; it may be too high while a slow disk holds up
 * lookups.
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
 * stream_sums_see - widens the wildcard pattern that covers all the stream's subjects to include a
 * new one.  The subject's struct subject_sum may be NULL.
 *
 * stream_sums_emptied - resets the per-subject counts when all messages are removed at once.
 *
 * stream_sums_replay - names the commit whose changes are replayed next from the journal, since the
 * subject index may include them already.  UINT64_MAX ends the replay.
 */
void stream_sums_see(struct stream *, struct str subject, const struct subject_sum *);
void stream_sums_emptied(struct stream *);
void stream_sums_replay(struct stream *, uint64_t commit);
/*
 * stream_sums_erase - has a subject's text removed from the subject index, after its last message
 * was erased.  If the stream is now empty, it also resets the stored pattern that matches all the
 * stream's subjects, which may contain that text.  `key` is the subject's key in the index
 * (sums_key), or STR_NONE if unknown.
 *
 * stream_sums_are_erased - whether the text is gone from the index.  After a failure, each
 * checkpoint tries again.
 */
void stream_sums_erase(struct stream *, struct str key);
bool stream_sums_are_erased(const struct stream *);
void store_sums_open(struct store *);
/* stream_sums_open - connects the stream to its per-subject counts in the subject index, or has
 * them counted anew if they are missing or outdated.  Call it after state_load.  Returns 0 or
 * -1. */
int stream_sums_open(struct stream *, struct err *);
/* stream_sums_cut - captures the changed counts for a checkpoint.  `replayable`: the state file and
 * the journal together have every message that is counted.  -1: no memory. */
int stream_sums_cut(struct stream *, struct sums_job *, uint64_t state_commit, bool replayable);
/*
 * sums_job_erase - wipes the subjects queued for erasure from the index; call it after sums_write.
 *
 * sums_job_set_commit - records the number of the commit that the checkpoint covers.
 *
 * sums_job_batch - returns the job's changes in the form that sums_write takes.
 *
 * stream_sums_landed - applies the finished job's result to the stream.  The index can be rebuilt,
 * so a failure to write it does not fail the stream's checkpoint.
 */
void sums_job_erase(struct sums_job *, struct sums *, uint64_t uid);
void sums_job_set_commit(struct sums_job *, uint64_t commit);
struct sums_batch sums_job_batch(struct sums_job *, uint64_t uid);
void stream_sums_landed(struct stream *, const struct sums_job *, bool index_failed, bool job_failed);
void sums_job_free(struct sums_job *);
void store_sums_trim(struct store *); /* starts evicting the subjects that exceed the cache */
/* store_sums_tend - evicts per-subject message counts from memory for one slice, if some stream's
 * cache of them is to shrink.  Called in each turn. */
void store_sums_tend(struct store *);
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
