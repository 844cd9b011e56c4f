/*
 * progress_log - where a consumer's progress is logged: in the store's journal, or also in a Raft
 * log.
 *
 * Either way the consumer changes at once, and its output waits for the commit.  Every consumer
 * starts with journal_consumer_log; in a cluster, replica/ installs its own consumer_log_ops.
 */
#ifndef NATSD_JS_CONSUMER_PROGRESS_LOG_H
#define NATSD_JS_CONSUMER_PROGRESS_LOG_H

#include "natsd-js/consumer/progress.h"

struct js_consumer;
struct proposal;

/* A change of a consumer, as it is reported to the consumer's log. */
struct consumer_event {
	enum {
		EVENT_PROPOSAL, /* `proposal` is about to be applied */
		/* The consumer's position in the stream, or the range that it reads, has changed.
		 * For a consumer that delivers messages with the same key one at a time, `key` may
		 * identify such a key; at.seq is then the first message that waits for it. */
		EVENT_POSITION,
		EVENT_LOSS,	/* the message of the delivery `at` is gone */
		/* The message of delivery `at` is given up, and is to be sent on as a dead
		 * letter. */
		EVENT_LETTER,
		EVENT_PULL_BEGINS,
		EVENT_PULL_ENDS,
		/* The consumer has exceeded its inactive_threshold.  The handler of this event has
		 * it deleted, now or soon. */
		EVENT_EXPIRED,
		EVENT_DELETED, /* the consumer is about to be deleted, so its log goes */
		/* The consumer moves to other servers, so its local copy and log are about to be
		 * deleted, without an advisory. */
		EVENT_MOVED,
	} kind;
	struct position at;
	uint64_t key;
	struct str reply; /* reply subject of the pull that begins or ends */
	const struct proposal *proposal;
};

struct consumer_log_status {
	/* The consumer's progress as far as the log has committed it.  The leader's working copy
	 * may be further on. */
	struct progress *progress;
	/* Below this sequence, the consumer may have skipped messages that match its present
	 * filters, for example because it had other filters then.  Those were never
	 * acknowledged. */
	uint64_t settled_from;
	/* The log is being replayed, so the consumer's committed progress is not current yet. */
	bool replaying;
	bool lags;	       /* committed entries have yet to be applied here */
	/* `progress` is not reliable yet: the log has still to record where the consumer starts, or
	 * a change of its filters. */
	bool provisional;
	bool followed;	       /* the consumer is a follower, whose own progress is outdated */
	bool pauses;	       /* a change of leader is under way, so the consumer must wait */
	/* How many changes the consumer has proposed to its Raft log, and how many of them are
	 * committed.  They serve to delay the end of a no_wait pull while the local copy of the
	 * stream may lag, so both are 0 on the stream's leader. */
	uint64_t proposed, confirmed;
};

struct consumer_log_ops {
	bool assigned; /* in a cluster: only the meta leader updates and deletes the consumer */

	void (*record)(struct js_consumer *, const struct consumer_event *);
	struct consumer_log_status (*status)(struct js_consumer *);
	/* Whether the log can take another delivery. */
	bool (*has_room)(const struct js_consumer *);
	void (*free)(struct js_consumer *); /* frees the log's memory, not its stored data */
};

extern const struct consumer_log_ops journal_consumer_log;

/*
 * consumer_shown_deliveries - the unacknowledged deliveries to report in consumer info; on a
 * follower, those that the Raft log has committed.
 *
 * consumer_follow_log - on a follower: sets the consumer's delivered sequence and ack floor to
 * those committed in the log, and drops its own list of unacknowledged deliveries.
 *
 * consumer_take_positions - copies the sequences in `from`, such as the last delivered one and the
 * ack floor, to the consumer.
 */
struct deliveries *consumer_shown_deliveries(struct js_consumer *);
void consumer_follow_log(struct js_consumer *);
void consumer_take_positions(struct js_consumer *, const struct progress *from);

/* consumer_is_ahead - whether the consumer is clustered and `seq` lies beyond the end of this
 * server's copy of the stream. */
bool consumer_is_ahead(const struct js_consumer *, uint64_t seq);
void consumer_erase_log(struct js_consumer *, bool announce);

#endif
