/*
 * log - where the progress of a consumer is logged: in the store's journal, or also in a replicated log.
 *
 * Either way the consumer changes at once; its output waits for the commit.  It begins with
 * journal_consumer_log.  One that is assigned to this server gets the table of replica/.
 */
#ifndef NATSD_JS_CONSUMER_LOG_H
#define NATSD_JS_CONSUMER_LOG_H

#include "common/json/json_out.h"
#include "natsd-js/consumer/progress.h"

struct js_consumer;
struct proposal;

/* What a replicated log has to know beside the proposals. */
struct consumer_event {
	enum {
		EVENT_POSITION, /* the position or bounds have changed; with a key, so has its bookmark, to at.seq */
		EVENT_LOSS,	/* the message of the delivery `at` is gone */
		EVENT_LETTER,	/* that delivery has become a dead letter, which is to be sent */
		EVENT_PULL_BEGINS,
		EVENT_PULL_ENDS,
		EVENT_DELETED, /* the consumer is about to be deleted, so its log goes */
		EVENT_MOVED,   /* the same, but it lives on at other servers and announces nothing */
	} kind;
	struct position at;
	uint64_t key;
	struct str reply; /* of the pull */
};

/* The progress that the log has committed.  A leader runs ahead of it. */
struct committed {
	struct progress *progress;
	uint64_t settled_from; /* for the consumer's present filters */
	bool replaying;	       /* the log is read again, so the progress is an old one */
	bool provisional;      /* the log lacks the consumer's first sequence, or a change of its filters */
	bool followed;	       /* the consumer is a follower, whose own progress is outdated */
};

struct consumer_log_ops {
	bool assigned; /* by a meta leader, which alone updates and deletes it */

	/* ---- into the log ---- */
	void (*record)(const struct proposal *); /* before it is applied */
	void (*record_event)(struct js_consumer *, const struct consumer_event *);
	bool (*has_room)(const struct js_consumer *);

	/* ---- out of it ---- */
	struct committed (*committed)(struct js_consumer *);
	void (*write_info)(struct json_out *, const struct js_consumer *); /* the member "cluster", if it has one */

	/* ---- its end ---- */
	void (*expired)(struct js_consumer *); /* it has been inactive, and is deleted now or soon */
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
