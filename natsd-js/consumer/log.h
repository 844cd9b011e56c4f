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

struct diagnosis;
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
	} kind;
	struct position at;
	uint64_t key;
	struct str reply; /* of the pull */
};

struct consumer_log_ops {
	bool assigned; /* by a meta leader, which alone updates and deletes it */

	/* ---- into the log ---- */
	void (*record)(const struct proposal *); /* before it is applied */
	void (*record_event)(struct js_consumer *, const struct consumer_event *);
	bool (*has_room)(const struct js_consumer *);

	/* ---- out of it ---- */
	/* committed - for the stream's retention.  NULL: that is not known yet. */
	struct progress *(*committed)(struct js_consumer *);
	uint64_t (*settled_from)(struct js_consumer *); /* as committed, for its present filters */
	/* shown - the open deliveries for its info.  move: a follower takes the committed positions. */
	struct deliveries *(*shown)(struct js_consumer *, bool move);
	void (*write_info)(struct json_out *, const struct js_consumer *); /* the member "cluster", if it has one */
	bool (*diagnose)(const struct js_consumer *, struct diagnosis *); /* stream/diagnosis.h; may be NULL */

	/* ---- its end ---- */
	void (*expired)(struct js_consumer *); /* it has been inactive, and is deleted now or soon */
	/* erase - removes its log before the consumer is deleted.  Without `announce` it lives on at other servers. */
	void (*erase)(struct js_consumer *, bool announce);
	void (*free)(struct js_consumer *); /* what is stored stays */
};

extern const struct consumer_log_ops journal_consumer_log;

#endif
