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
uint64_t stream_sums_count(struct stream *);
/* stream_sum_look - a copy of what is known of it, which brings nothing into memory: who only reads
 * pushes out nothing that is written.  false: it has no messages. */
bool stream_sum_look(struct stream *, struct str subject, struct sum *);
void stream_sum_out(struct stream *, struct subject_sum *, uint64_t seq);
/* stream_sums_each - of the subjects that begin with prefix and perhaps others, in no order, until fn
 * says false; fn may not look up sums.  STORE_BUSY: again. */
enum store_result stream_sums_each(struct stream *, struct str prefix,
    bool (*fn)(void *, struct str subject, struct sum *), void *arg, struct err *);
int stream_sums_open(struct stream *, struct err *); /* after its state */
int stream_sums_make(struct stream *, struct err *); /* from its blocks */
int stream_sums_cut(struct stream *, struct job *);  /* -1: no memory */
void stream_sums_landed(struct stream *, const struct job *, bool failed);
void store_sums_trim(struct store *);
void store_sums_renew(struct store *); /* replaces a worn index; between two checkpoints */

/* stream_sums_walk - after stream_sums_each: the same, but it goes on where fn has stopped it, as
 * long as subjects.changes stays the same. */
struct sums_walk {
	size_t slot;
	struct sums_cursor cursor;
	bool done;
};
enum store_result stream_sums_walk(struct stream *, struct str prefix, struct sums_walk *,
    bool (*fn)(void *, struct str, struct sum *), void *arg, struct err *);

#endif
