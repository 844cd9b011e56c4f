/*
 * progress_log - where the progress of a consumer is logged: in the store's journal, or also in a replicated log.
 *
 * Either way the consumer changes at once; its output waits for the commit.  It begins with
 * journal_consumer_log.  One that is assigned to this server gets the table of replica/.
 */
#ifndef NATSD_JS_CONSUMER_PROGRESS_LOG_H
#define NATSD_JS_CONSUMER_PROGRESS_LOG_H

#include "natsd-js/consumer/progress.h"

struct js_consumer;
struct proposal;

/* What a replicated log has to know. */
struct consumer_event {
	enum {
		EVENT_PROPOSAL, /* it is about to be applied */
		EVENT_POSITION, /* the position or bounds have changed; with a key, so has its bookmark, to at.seq */
		EVENT_LOSS,	/* the message of the delivery `at` is gone */
		EVENT_LETTER,	/* that delivery has become a dead letter, which is to be sent */
		EVENT_PULL_BEGINS,
		EVENT_PULL_ENDS,
		EVENT_EXPIRED, /* it has been inactive, and the log deletes it now or soon */
		EVENT_DELETED, /* the consumer is about to be deleted, so its log goes */
		EVENT_MOVED,   /* the same, but it lives on at other servers and announces nothing */
	} kind;
	struct position at;
	uint64_t key;
	struct str reply; /* of the pull */
	const struct proposal *proposal;
};

struct consumer_log_status {
	struct progress *progress; /* The log has committed it; a leader runs ahead. */
	uint64_t settled_from; /* for the consumer's present filters */
	bool replaying;	       /* the log is read again, so the progress is an old one */
	bool provisional;      /* the log lacks the consumer's first sequence, or a change of its filters */
	bool followed;	       /* the consumer is a follower, whose own progress is outdated */
	bool pauses;	       /* the leadership changes, so the consumer waits with WAIT_PEER */
	uint64_t proposed, confirmed; /* its items in the log, if it reads a follower's copy of its stream; else 0 */
};

struct consumer_log_ops {
	bool assigned; /* by a meta leader, which alone updates and deletes it */

	void (*record)(struct js_consumer *, const struct consumer_event *);
	struct consumer_log_status (*status)(struct js_consumer *);
	bool (*has_room)(const struct js_consumer *); /* for a further delivery */
	void (*free)(struct js_consumer *); /* what is stored stays */
};

extern const struct consumer_log_ops journal_consumer_log;

/* consumer_shown_deliveries - the open ones for its info: a follower shows those of its log.
 * consumer_follow_log - a follower takes the committed positions, and drops its own deliveries.
 * consumer_take_positions - any consumer takes those of `from`. */
struct deliveries *consumer_shown_deliveries(struct js_consumer *);
void consumer_follow_log(struct js_consumer *);
void consumer_take_positions(struct js_consumer *, const struct progress *from);

/* consumer_is_ahead - another server has brought it to a sequence that this copy of the stream has yet to get. */
bool consumer_is_ahead(const struct js_consumer *, uint64_t seq);
void consumer_erase_log(struct js_consumer *, bool announce);

#endif
