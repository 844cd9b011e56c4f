/*
 * change_log - where the changes of a stream are logged: in the store's journal, or in a Raft log.
 *
 * There are two implementations of struct stream_log_ops.  Every stream begins with
 * journal_stream_log, which applies a proposed change at once.  A stream that the cluster assigns
 * to this server switches to replica_stream_log.
 */
#ifndef NATSD_JS_STREAM_CHANGE_LOG_H
#define NATSD_JS_STREAM_CHANGE_LOG_H

#include "common/base/result.h"
#include "common/json/json_out.h"
#include "natsd-js/api/stream_config.h"

struct diagnosis;
struct js_consumer;
struct js_stream;
struct proposal;
struct publish;

struct log_status {
	uint64_t proposed, confirmed; /* the numbers of this server's last proposal, and of its last applied one */
	/* A generous estimate of the bytes that this server's unapplied proposals will store. */
	uint64_t bytes_in_flight;
	int64_t leader_changed_at; /* monotonic */
	bool has_room;		      /* the Raft log can take more proposals to remove messages */
	/* Expiry must wait: the log has no room for removals, and a follower may be a nats-server,
	 * which relies on the leader to log each one. */
	bool delays_expiry;
	/* The Raft group has no log space left, so new messages are refused. */
	bool lacks_credit;
	bool leads;		      /* this server is the leader, and has all that is committed */
	/* This server was the leader that logged the entry being applied, so it alone replies and
	 * republishes for it. */
	bool owns_entry;
	bool pauses;		      /* requests wait with WAIT_PEER, for example while a leadership changes */
	bool lacks_consumers;	      /* other servers may serve consumers that this one does not have */
	/* The stream may expire messages by its own clock; otherwise only when an entry of its Raft
	 * log says so. */
	bool expires_alone;
};

/* log_is_in_flight - whether this server's proposal `number` has yet to be applied.  A number above
 * `proposed` is outdated: the numbering restarts when the Raft group is reopened. */
static inline bool
log_is_in_flight(struct log_status st, uint64_t number)
{
	return (number > st.confirmed && number <= st.proposed);
}

/* Values for a stream's info reply.  In a cluster they come from the meta group's assignments,
 * which the local copy of the stream may not reflect yet. */
struct stream_description {
	int64_t created;
	uint64_t consumers;
	/* The configuration for stream info.  While the stream's servers are changing it is the
	 * assignment's, whose retention policy may not be in effect yet. */
	const struct stream_config *config;
};

enum log_note {
	NOTE_EXPIRY,	/* the replicas are to remove the messages that have expired */
	NOTE_POSITIONS, /* how far the stream has read each of its sources */
	NOTE_MIRRORED	/* the mirror has caught up with the stream that it copies */
};

/* Who removes a deleted consumer's messages from this copy.  A nats-server leader logs no such removals, so its
 * followers have to do that alone. */
enum follower_state {
	FOLLOWER_RELIES_ON_LOG,	  /* the leader is a natsd, which may be this one */
	FOLLOWER_LACKS_CONSUMERS, /* alone, but not yet: its consumers may differ from those assigned, or it is being fetched */
	FOLLOWER_CATCHES_UP,	  /* alone; it is applying old entries of the stream's log */
	FOLLOWER_IS_CURRENT	  /* alone */
};

struct stream_log_ops {
	/* The stream was assigned by a meta leader, which alone may update or delete it. */
	bool assigned;

	/* propose - proposes a message, removal or purge to the stream's Raft log; it is applied
	 * once committed.  Returns 0, or -1 if this server is not the leader. */
	int (*propose)(struct proposal *, struct api_failure *);
	/* propose_note - proposes a log entry that tells all replicas of an event, such as an
	 * expiry or the positions of the stream's sources.  RESULT_NONE: the log does not take this
	 * entry, as on a single server. */
	enum result (*propose_note)(struct js_stream *, enum log_note);
	struct log_status (*status)(const struct js_stream *);
	/* explain_shortage - says why the group's logs can take no more messages
	 * (log_status.lacks_credit). */
	void (*explain_shortage)(const struct js_stream *, struct err *);
	/* confirm_read - later replies wait until a majority has confirmed the leadership. */
	void (*confirm_read)(struct js_stream *);
	/* confirm_refusal - the same, unless a majority has shut down, so that there can be no newer leader. */
	void (*confirm_refusal)(struct js_stream *);
	/* withdrawals_changed - the result of task_owes_withdrawal may have changed. */
	void (*withdrawals_changed)(struct js_stream *);
	/* follower_state - only for a stream with a Raft log. */
	enum follower_state (*follower_state)(const struct js_stream *);

	/*
	 * For a follower whose disk is full (overflow.h).
	 *
	 * leader_evicts - whether its leader accepts requests to remove old messages.
	 *
	 * ask_to_evict - asks the leader to remove the messages below the stream's eviction.below.
	 */
	bool (*leader_evicts)(const struct js_stream *);
	void (*ask_to_evict)(struct js_stream *);

	/*
	 * last_seq - the stream's last sequence, counting messages that are proposed but not yet
	 * applied.
	 *
	 * touches - whether such proposals, or another leader, may change the stream's messages on
	 * this subject.
	 *
	 * defers - whether accepting this publish depends on such proposals, so that it has to wait
	 * with WAIT_PEER.
	 */
	uint64_t (*last_seq)(const struct js_stream *);
	bool (*touches)(struct js_stream *, struct str subject);
	bool (*defers)(struct publish *);

	struct stream_description (*describe)(const struct js_stream *);
	/* write_info - writes the JSON member "cluster", if any, of the consumer's info or, if the
	 * consumer is NULL, of the stream's. */
	void (*write_info)(struct json_out *, const struct js_stream *, const struct js_consumer *);
	/* diagnose - explains why replication holds up the consumer or, if that is NULL, the
	 * stream; false if it does not.  For a stream, as_input asks why consumers on this server
	 * cannot read from it; otherwise, why it cannot copy from its sources. */
	bool (*diagnose)(const struct js_stream *, const struct js_consumer *, bool as_input, struct diagnosis *);
	/* Frees the log's state in memory; its stored data is kept. */
	void (*free)(struct js_stream *);
};

extern const struct stream_log_ops journal_stream_log;

#endif
