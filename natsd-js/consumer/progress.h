/*
 * progress - what a consumer has delivered and what is acknowledged, and the rules by which that moves.  Pure.
 *
 * A consumer that serves clients has one, which runs ahead.  Each member of a replicated one has another
 * with the committed state.  Both change by these functions, so a new leader reports what the old one did.
 */
#ifndef NATSD_JS_CONSUMER_PROGRESS_H
#define NATSD_JS_CONSUMER_PROGRESS_H

#include "natsd-js/consumer/deliveries.h"

struct position { /* of one delivery: in the consumer's order, and in the stream's */
	uint64_t number, seq;
};

/* What decides the next deliveries beside the positions.  nats-server's formats have no place for it. */
struct bounds {
	uint64_t next_seq;     /* everything below was delivered or passed over; 0: all of these are unknown */
	uint64_t lasts_until;  /* up to here only the last message of each subject is delivered */
	uint64_t settled_from; /* below it, a matching message may have been passed over unacknowledged */
	uint64_t key_seed;     /* see consumer_order_seed; 0: it has no order per key */
};

struct progress {
	uint64_t next_seq, lasts_until, settled_from, key_seed; /* see struct bounds */
	struct position delivered, floor;
	struct deliveries open;
};

/* Called for each message that is acknowledged, after the progress has changed. */
typedef void progress_settled(void *arg, uint64_t seq);

/* progress_start - it has delivered nothing, and goes on at `seq`, which is not 0.
 * progress_reset - the same at any time; the open deliveries are dropped.
 * progress_rewind - likewise, but the caller drops them before the next delivery. */
void progress_start(struct progress *, uint64_t seq);
void progress_rewind(struct progress *, uint64_t seq);
void progress_reset(struct progress *, uint64_t seq);

/* progress_deliver - attempts count from 1.  Returns the delivery, whose time the caller sets; NULL if it
 * awaits no acknowledgement. */
struct delivery *progress_deliver(struct progress *, struct position, uint64_t attempt, bool awaits_ack);

/* With an order per key.  progress_deliver_first - of a new message, or of a bookmarked one, whose bookmark moves on to
 * `successor`.  progress_bookmark - the key's bookmark is set or moved.  In both 0 says that the key holds nothing. */
struct delivery *progress_deliver_first(struct progress *, struct position, uint64_t key, uint64_t successor);
void progress_bookmark(struct progress *, uint64_t key, uint64_t seq);

/* progress_give_up - that attempt is not made, nor any later one.  The message is still needed. */
void progress_give_up(struct progress *, struct delivery *, uint64_t attempt);

/* progress_ack - drops the delivery, which is acknowledged or has lost its message.  As in nats-server, the
 * floor moves only when the delivery right above it goes, or the last open one.  With an order per key
 * its number and its sequence move separately, and it stays below all bookmarks.
 * progress_ack_up_to - all up to that position, unless the floor has reached it. */
void progress_ack(struct progress *, struct delivery *);
void progress_ack_up_to(struct progress *, struct position, progress_settled *, void *arg);
bool progress_floor_has_reached(const struct progress *, struct position);

/* progress_skip - nothing below `seq` is left to deliver.
 * progress_skip_purged - likewise, and it counts as delivered and acknowledged. */
void progress_skip(struct progress *, uint64_t seq);
void progress_skip_purged(struct progress *, uint64_t seq);

/* progress_has_finished - the consumer needs this message no longer, unless consumer_order_holds says so. */
bool progress_has_finished(struct progress *, uint64_t seq);

static inline struct bounds
progress_bounds(const struct progress *p)
{
	return ((struct bounds){ p->next_seq, p->lasts_until, p->settled_from, p->key_seed });
}

/* progress_broken_rule - NULL: it is consistent.  Builds with kill points also recount a short list of deliveries. */
const char *progress_broken_rule(const struct progress *);

void position_limit(struct position *, struct position most);

#endif
