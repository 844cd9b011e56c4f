/*
 * progress - the rules by which a consumer's positions move.  Pure.
 *
 * A consumer that serves clients and the committed state of a replicated one both follow them, so a
 * new leader reports what the old one did.
 */
#ifndef NATSD_JS_CONSUMER_PROGRESS_H
#define NATSD_JS_CONSUMER_PROGRESS_H

#include "natsd-js/consumer/deliveries.h"

struct position { /* of one delivery: in the consumer's order, and in the stream's */
	uint64_t number, seq;
};

/* What decides the next deliveries beside the positions.  nats-server's formats have no place for it. */
struct bounds {
	uint64_t next_seq;     /* everything below was delivered or passed over; 0: all three are unknown */
	uint64_t lasts_until;  /* up to here only the last message of each subject is delivered */
	uint64_t settled_from; /* below it, a matching message may have been passed over unacknowledged */
};

/* progress_release - drops the delivery, which is acknowledged or has lost its message.  As in
 * nats-server, the floor moves only when the delivery right above it goes, or the last open one. */
void progress_release(struct deliveries *, struct delivery *, struct position delivered,
    struct position *floor);

/* progress_acked_up_to - the floor after the deliveries up to `acked` were released together. */
void progress_acked_up_to(const struct deliveries *, struct position acked, struct position delivered,
    struct position *floor);

/* progress_settled_after_reset - the new settled_from, before a reset to `seq` drops the deliveries. */
uint64_t progress_settled_after_reset(struct deliveries *, const struct bounds *, uint64_t seq);

void position_limit(struct position *, struct position most);

#endif
