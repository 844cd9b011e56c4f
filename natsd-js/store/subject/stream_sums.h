/*
 * stream_sums - the sums by subject of a stream, wherever they are: in memory or in the index.
 */
#ifndef NATSD_JS_STORE_SUBJECT_STREAM_SUMS_H
#define NATSD_JS_STORE_SUBJECT_STREAM_SUMS_H

#include "natsd-js/store/core/stream.h"
#include "natsd-js/store/subject/recount.h"
#include "natsd-js/store/subject/subjects.h"
#include "natsd-js/store/subject/sums.h"

struct stream_sums {
	struct subjects subjects; /* those in memory */
	struct pattern pattern;	  /* covers them all */
	bool doubtful;		  /* they are wrong until the recount ends */
	struct recount recount;
	bool skip; /* replay: the index has this change already */

	/* The stream's part of the index. */
	bool unseen;	 /* not verified since opening */
	bool clear;	 /* void: the next batch replaces it */
	uint64_t commit; /* it counts up to this one; 0: not to be trusted */
	uint64_t state_commit; /* the state file had synced a point with this one, as the index said at the opening */
	uint32_t cut, landed; /* batches that were set apart, and written */
	struct buf staged;    /* sums that are encoded for the next batch */
	size_t staged_count;
	struct sums_erasure erased; /* waits for a job */
	enum { ERASURE_IDLE, ERASURE_IN_JOB, ERASURE_FAILED } erasure;
};

struct subject_cache { /* of one owner */
	struct sums *index; /* NULL: all sums are in memory */
	struct err why_none; /* its text is empty unless the index could not be opened */
	bool failing;	    /* the last batch could not be written */
	bool renewing; /* the thread of the jobs has it to itself */
	uint64_t verify_uid; /* the stream whose part is being verified; 0: none is left */
	unsigned fetched;    /* sums read from it since the last trim */
	uint64_t dropped_bytes; /* of subjects without messages, since opening */

	/* Some stream has such work left for the turns. */
	bool trimming, behind, recounting;
	unsigned recounts_ended; /* or held up by an unreadable block */
	bool recount_advanced; /* in the last turn, without a late read */
	bool tidying;	       /* the index is dropping its void keys */
	struct mono tidy_at;
};

struct sums_job { /* the part of one stream in a checkpoint */
	bool wanted, clear;
	bool whole;  /* with it the index has all of the stream */
	uint32_t cut;
	struct buf batch; /* of sums_put */
	struct sums_point point;
	struct sums_erasure erased; /* taken from the stream */
	enum result erasure; /* of sums_erase; RESULT_NONE: it has not run */
};

/* stream_sum - of a subject that has messages; NULL.  stream_sum_get - also when it has none; NULL:
 * no memory.  Both until the next of these calls.
 * "No messages" says nothing unless stream_sums_answered() is RESULT_OK.  stream_sum_get bounds its own wait, and then
 * gives a sum that is behind; it also gives NULL when it has caused a recount that is deferred. */
struct subject_sum *stream_sum(struct stream *, struct str subject);
struct subject_sum *stream_sum_get(struct stream *, struct str subject);
/* stream_sum_later - as stream_sum_get, for a message that comes: the index is not asked yet.
 * store_sums_catch_up - it is, for some of those, in each turn; before they are written for all.
 * stream_sums_count - how many subjects there are; while the disk does not answer, perhaps too many. */
struct subject_sum *stream_sum_later(struct stream *, struct str subject);
void store_sums_catch_up(struct store *);
enum result stream_sums_catch_up(struct stream *);
uint64_t stream_sums_count(struct stream *);
/* stream_sum_look - a copy of what is known of it, which brings nothing into memory: who only reads
 * pushes out nothing that is written.  false: it has no messages. */
bool stream_sum_look(struct stream *, struct str subject, struct sum *);
/* stream_sums_answered - after lookups; RESULT_ERROR: a read is late, or the sums are not right. */
enum result stream_sums_answered(const struct stream *, struct err *);
/* stream_sums_ready - they are right, and none is behind; it is unfinished while a recount is. */
enum result stream_sums_ready(struct stream *, struct err *);
/* stream_sums_see - the stream's pattern has to cover this new subject.  Its sum may be NULL.
 * stream_sums_emptied - all messages are removed at once.
 * stream_sums_replay - the next changes are of this commit, which the index may have.  UINT64_MAX ends the replay. */
void stream_sums_see(struct stream *, struct str subject, const struct subject_sum *);
void stream_sums_emptied(struct stream *);
void stream_sums_replay(struct stream *, uint64_t commit);
/* stream_sums_erase - the last message of a subject was erased, so its text has to leave the pattern and the index.
 *	It takes the subject's sums_key, or STR_NONE if that is not known.
 * stream_sums_are_erased - it has.  After ERASURE_FAILED each checkpoint tries again. */
void stream_sums_erase(struct stream *, struct str key);
bool stream_sums_are_erased(const struct stream *);
void store_sums_open(struct store *);
int stream_sums_open(struct stream *, struct err *); /* after its state */
/* stream_sums_cut - `replayable`: the state file and the journal together have all that the sums count.  -1: no memory. */
int stream_sums_cut(struct stream *, struct sums_job *, uint64_t state_commit, bool replayable);
/* sums_job_seal - the checkpoint's commit is known.  sums_job_batch - returns what sums_write takes.
 * stream_sums_landed - the index can be rebuilt, so its failure does not fail the stream's job. */
void sums_job_erase(struct sums_job *, struct sums *, uint64_t uid); /* after its batch is written */
void sums_job_seal(struct sums_job *, uint64_t commit);
struct sums_batch sums_job_batch(struct sums_job *, uint64_t uid);
void stream_sums_landed(struct stream *, const struct sums_job *, bool index_failed, bool job_failed);
void sums_job_free(struct sums_job *);
void store_sums_trim(struct store *); /* begins to give up what exceeds the cache */
void store_sums_tend(struct store *); /* in each turn: a slice of that */
/* store_sums_renewal - between two checkpoints: the errand that replaces a worn index; NULL: none. */
struct errand *store_sums_renewal(struct store *);
struct errand *store_sums_tidying(struct store *, struct mono now, bool urgent); /* likewise, that drops its void keys */
/* store_sums_stage - before a checkpoint: encodes dirty sums for it, until few are left. */
enum result store_sums_stage(struct store *);
void stream_sums_clear(struct stream *); /* none are in memory, and the index's are void */
void stream_sums_free(struct stream *);
void stream_sums_damaged(struct stream *); /* logs the damage of its index, and requests a recount */
void store_sums_verify(struct store *);  /* in each turn: a slice of what the index held at opening */
/* stream_sums_reach - its dirty sums take so many quarters of their room.  stream_sums_wait - all of it. */
bool stream_sums_reach(struct stream *, unsigned quarters);
bool stream_sums_wait(struct stream *);

static inline struct sum
sum_of(const struct subject_sum *at)
{
	return ((struct sum){ .first = at->first, .last = at->last, .count = at->count,
	    .first_old = at->first_old, .last_old = at->last_old });
}

#endif
