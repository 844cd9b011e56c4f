/*
 * consumer_order - order per key: at most one message of a key is unacknowledged, and other keys flow on.
 *
 * The consumer passes over a message whose key is in use; that message is `held`.  The first held message of a key
 * has a `bookmark` among the deliveries, and all that match from the bookmark up to next_seq are held.  So only the bookmarks are
 * stored and logged.  Keys whose delivery has ended are served before any new message, so max_ack_pending also bounds
 * the bookmarks.  Before a bookmarked message is delivered its successor is looked up, and the bookmark moves there with the delivery.
 *
 * A bookmark whose message has gone is still a lower bound.  The leader moves it on.
 *
 *	consumer_order.c	holds messages, and finds them again
 *	consumer_order_count.c	how many are held
 *
 * The functions from consumer_order_next on are only for a consumer whose `order` is set.
 */
#ifndef NATSD_JS_CONSUMER_CONSUMER_ORDER_H
#define NATSD_JS_CONSUMER_CONSUMER_ORDER_H

#include "natsd-js/consumer/consumer.h"

struct order { /* not stored */
	uint32_t tokens; /* of the key: a bit for each position */
	uint64_t lost_up_to; /* no held message above has been removed, so such hints need no check */
	struct { /* the bookmarks in this range may have lost their messages */
		uint64_t first, last; /* last 0: none */
		bool stalled;	      /* the check waits for more than its next slice */
	} doubted;
	struct { /* for the held messages of one key */
		struct stream_filter *filter; /* NULL: none is under way */
		uint64_t key;
		uint32_t wanted; /* hints */
	} search;
	struct held_count {
		enum { HELD_UNKNOWN, HELD_COUNTING, HELD_KNOWN } state;
		struct stream_filter *filter;
		uint64_t at, end; /* this range has yet to be counted */
		int64_t found;	  /* outside it */
		/* A follower counts anew when something has changed, but shows a long count for a while. */
		uint64_t number; /* of deliveries, when it began */
		bool stale;
		int64_t began, shown_until;
	} count;
};

/* ---- consumer_order.c ---- */

/* consumer_order_configure - `order` follows its configuration.
 * consumer_order_seed - for its progress: the low half has the tokens, the high half is random.  0: it has no key. */
void consumer_order_configure(struct js_consumer *);
uint64_t consumer_order_seed(const struct js_consumer *);

/* consumer_order_is_foreign - its progress was made with another key or none, which only another server allows.
 * consumer_order_restart - such a consumer is reset to its floor.  Its timer tries again if need be. */
bool consumer_order_is_foreign(const struct js_consumer *);
void consumer_order_restart(struct js_consumer *);

uint64_t consumer_order_key(const struct progress *, struct str subject); /* its hash */

/* consumer_order_holds - by that progress, which has passed the message. */
bool consumer_order_holds(const struct progress *, uint64_t seq, struct str subject);

/* consumer_order_next - the first held message whose key is free.  RESULT_NONE: there is none.
 * consumer_order_pass - true: the key of this new message is in use, and it is held now.  After some of those the
 *	caller records the position, by a delivery or by consumer_moved. */
enum result consumer_order_next(struct js_consumer *, struct next_message *, struct err *);
bool consumer_order_pass(struct js_consumer *, struct next_message *);

struct delivery *consumer_order_apply_delivery(struct js_consumer *, const struct proposal *); /* a first one */

/* consumer_order_follow - messages that may match have gone, or have reached this copy of the stream late. */
void consumer_order_follow(struct js_consumer *, const struct stream_change *);

/* consumer_order_forget - all that it has derived, its filters included.  The caller makes the consumer due.
 * consumer_order_tend - moves on the bookmarks whose messages have gone.
 * consumer_order_is_tended - false: that is about to change its ack floor. */
void consumer_order_forget(struct js_consumer *);
void consumer_order_tend(struct js_consumer *);
bool consumer_order_is_tended(struct js_consumer *);

/* ---- consumer_order_count.c ---- */

/* held_count_slice - RESULT_OK: the consumer's `held` is exact.  It may deliver between the slices.
 * held_count_add - that message has become held (1), or is held no more (-1).
 * held_count_follow - as consumer_order_follow. */
bool held_count_is_known(struct js_consumer *);
enum result held_count_slice(struct js_consumer *);
void held_count_add(struct js_consumer *, uint64_t seq, int change);
void held_count_follow(struct js_consumer *, const struct stream_change *);
void held_count_forget(struct js_consumer *);

#endif
