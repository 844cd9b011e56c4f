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
struct pull;

struct consumer_log_ops {
	bool assigned; /* by a meta leader, which alone updates and deletes it */

	/* ---- into the log ---- */
	void (*record)(const struct proposal *); /* before it is applied */
	void (*record_loss)(struct js_consumer *, const struct delivery *); /* its message is gone */
	void (*record_position)(struct js_consumer *);			    /* and its bounds */
	void (*record_mark)(struct js_consumer *, uint64_t key, uint64_t seq); /* after progress_mark */
	void (*record_pull)(const struct pull *, bool waits);
	/* send_letter - for the delivery that has got that mark.  NULL: a letter is stored with the acknowledgement. */
	void (*send_letter)(struct js_consumer *, uint64_t seq);
	bool (*has_room)(const struct js_consumer *);
	bool (*is_parked)(const struct js_consumer *); /* its leadership changes: it has to wait */

	/* ---- out of it ---- */
	/* has_started - its first sequence is chosen.  committed - NULL: that is not known yet. */
	bool (*has_started)(const struct js_consumer *);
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
