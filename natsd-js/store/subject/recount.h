/*
 * recount - rebuilds the subject sums of a stream from its blocks.
 *
 * It is needed after a message or the index was lost, and at each start where there is no index.  It
 * runs in slices, in the store's turns.  Meanwhile appends and removals leave the sums alone, and a
 * lookup fails like a bounded read that has timed out, so that its caller repeats it.
 */
#ifndef NATSD_JS_STORE_SUBJECT_RECOUNT_H
#define NATSD_JS_STORE_SUBJECT_RECOUNT_H

#include "natsd-js/store/subject/pattern.h"
#include "natsd-js/store/store.h"

enum recount_state {
	RECOUNT_NOT_BEGUN,
	RECOUNT_RUNNING,
	RECOUNT_INDEX_FAILED, /* it has to begin again, without the index */
	RECOUNT_IN_MEMORY,    /* running, and no sum leaves the memory */
};

struct recount {
	enum recount_state state;
	bool unreadable; /* a block could not be read: lookups fail until a later attempt succeeds */
	uint64_t next;	 /* the live messages below this sequence are counted */
	uint32_t block;	 /* number of the one that is counted in part */
	uint64_t block_bytes;
	struct pattern pattern;
};

/*
 * recount_request - the sums are wrong from now on; a running recount begins again.
 * recount_missed - the message was removed without an update of the sums.
 * recount_is_deferred - the sums are wrong, and a change must not wait for them.
 */
void recount_request(struct stream *);
void recount_missed(struct stream *, uint64_t seq);
bool recount_is_deferred(const struct stream *);

/*
 * recount_slice - RESULT_OK: the sums are right.  WAIT_ROOM: a checkpoint comes first.  Outside a turn it does all that is left.
 * recount_await - for a lookup.  Within a turn and bounded reads it counts nothing, and with RESULT_AGAIN those reads
 *	are late.  Elsewhere it does all that is left, which test builds forbid on a thread that has turns.
 * recount_retry - recounts that a failed read has stopped go on.
 * recount_tend - in each turn: a slice for the streams that need one, the smallest first, unless it `yields`.
 */
enum result recount_slice(struct stream *, struct err *);
enum result recount_await(struct stream *, struct err *);
enum result recount_failure(struct err *); /* RESULT_ERROR, for a lookup while a block is unreadable */
void recount_retry(struct store *);
void recount_tend(struct store *, bool yields);

#endif
