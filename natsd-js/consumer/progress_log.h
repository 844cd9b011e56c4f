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
		EVENT_EXPIRED, /* the consumer is inactive; the log deletes it now or soon */
		EVENT_DELETED, /* the consumer is about to be deleted, so its log goes */
		/* Like EVENT_DELETED, without an advisory: it moves to other servers. */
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
	bool replaying;	       /* the log is being replayed, so `progress` is not current yet */
	/* `progress` is not reliable yet: the log has still to record where the consumer starts, or
	 * a change of its filters. */
	bool provisional;
	bool followed;	       /* the consumer is a follower, whose own progress is outdated */
	bool pauses;	       /* a change of leader is under way, so the consumer must wait */
	/* How many changes the consumer has proposed to its Raft log, and how many of them are
	 * committed.  Both are 0 if this server also leads the stream. */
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
 * consumer_shown_deliveries - the unacknowledged deliveries for consumer info; on a follower, those
 *	that the log has committed.
 * consumer_follow_log - a follower takes the committed positions, and drops its own deliveries.
 * consumer_take_positions - copies the positions of `from` to the consumer.
 */
struct deliveries *consumer_shown_deliveries(struct js_consumer *);
void consumer_follow_log(struct js_consumer *);
void consumer_take_positions(struct js_consumer *, const struct progress *from);

/* consumer_is_ahead - whether the consumer is clustered and `seq` lies beyond the end of this
 * server's copy of the stream. */
bool consumer_is_ahead(const struct js_consumer *, uint64_t seq);
void consumer_erase_log(struct js_consumer *, bool announce);

#endif
