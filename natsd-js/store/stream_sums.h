/*
 * stream_sums - the sums by subject of a stream, wherever they are: in memory or in the index.
 */
#ifndef NATSD_JS_STORE_STREAM_SUMS_H
#define NATSD_JS_STORE_STREAM_SUMS_H

#include "natsd-js/store/job.h"
#include "natsd-js/store/store.h"
#include "natsd-js/store/subjects.h"

/* stream_sum - of a subject that has messages; NULL.  stream_sum_get - also when it has none; NULL:
 * no memory.  Both until the next of these calls.  stream_sum_out - a message of it goes. */
struct subject_sum *stream_sum(struct stream *, struct str subject);
struct subject_sum *stream_sum_get(struct stream *, struct str subject);
/* stream_sum_later - as stream_sum_get, for a message that comes: the index is not asked yet.
 * store_sums_catch_up - it is, for some of those, in each turn; before they are written for all.
 * stream_sums_count - how many subjects there are. */
struct subject_sum *stream_sum_later(struct stream *, struct str subject);
void store_sums_catch_up(struct store *);
bool stream_sums_catch_up(struct stream *); /* false: the slice of steps is used up */
uint64_t stream_sums_count(struct stream *);
/* stream_sum_look - a copy of what is known of it, which brings nothing into memory: who only reads
 * pushes out nothing that is written.  false: it has no messages. */
bool stream_sum_look(struct stream *, struct str subject, struct sum *);
void stream_sum_out(struct stream *, struct subject_sum *, uint64_t seq);
/* stream_sums_ready - they are right, and none is behind; STORE_BUSY: a recount is unfinished. */
enum store_result stream_sums_ready(struct stream *, struct err *);
int stream_sums_open(struct stream *, struct err *); /* after its state */
int stream_sums_cut(struct stream *, struct job *);  /* -1: no memory */
void stream_sums_landed(struct stream *, const struct job *, bool failed);
void store_sums_trim(struct store *); /* begins to give up what exceeds the cache */
void store_sums_tend(struct store *); /* in each turn: a slice of that */
void store_sums_renew(struct store *); /* replaces a worn index; between two checkpoints */
/* store_sums_stage - before a checkpoint: encodes dirty sums for it.  false: the slice of steps is used
 * up, and too many are left. */
bool store_sums_stage(struct store *);
void stream_sums_clear(struct stream *); /* none are in memory, and the index's are void */

static inline struct sum
sum_of(const struct subject_sum *at)
{
	return ((struct sum){ .first = at->first, .last = at->last, .count = at->count,
	    .first_old = at->first_old, .last_old = at->last_old });
}

#endif
