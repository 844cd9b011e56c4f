/*
 * change_log - where the changes of a stream are logged: in the store's journal, or in a replicated log.
 *
 * A stream begins with journal_stream_log, in which a proposal takes effect at once and nothing is ever in
 * flight.  A stream that is assigned to this server gets the table of replica/.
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
	uint64_t bytes_in_flight;     /* about as much as the proposals between them will store, or more */
	bool has_room;		      /* for more proposals of removals */
	bool delays_expiry;	      /* there is no such room, and a follower may be a nats-server, which needs them */
	bool lacks_credit;	      /* the logs of its group can take no more messages */
	bool leads;		      /* this server is the leader, and has all that is committed */
	bool owns_entry;	      /* this server has decided the change that is being applied, and so announces it */
	bool pauses;		      /* requests wait with WAIT_PEER, for example while a leadership changes */
	bool lacks_consumers;	      /* other servers may serve consumers that this one does not have */
	bool expires_alone;	      /* the stream may remove what its own clock finds expired; else a note orders that */
};

/* log_is_in_flight - a group that is opened again numbers its proposals anew. */
static inline bool
log_is_in_flight(struct log_status st, uint64_t number)
{
	return (number > st.confirmed && number <= st.proposed);
}

/* The stream as its info shows it.  In a cluster that follows the assignment, which may be ahead of this copy. */
struct stream_description {
	int64_t created;
	uint64_t consumers;
	const struct stream_config *config; /* with a new retention policy that is still held back */
};

enum log_note { NOTE_EXPIRY, NOTE_POSITIONS /* of its sources */, NOTE_MIRRORED /* it has caught up with its origin */ };

struct stream_log_ops {
	bool assigned; /* by a meta leader, which alone updates and deletes it */

	/* propose - a message, removal or purge of a replicated stream, which comes back when it is committed.
	 * 0; -1: this server does not lead. */
	int (*propose)(struct proposal *, struct api_failure *);
	enum result (*propose_note)(struct js_stream *, enum log_note); /* RESULT_NONE: this log has no notes */
	struct log_status (*status)(const struct js_stream *);
	void (*explain_shortage)(const struct js_stream *, struct err *); /* while it lacks credit */
	/* confirm_read - later replies wait until a majority has confirmed the leadership. */
	void (*confirm_read)(struct js_stream *);

	/* For a follower.  leader_evicts - it has a leader that takes requests for evictions (overflow.h).
	 * ask_to_evict - the stream has a new one. */
	bool (*leader_evicts)(const struct js_stream *);
	void (*ask_to_evict)(struct js_stream *);

	/* last_seq - with the messages of the proposals in flight.
	 * touches - those proposals, or another leader, may change what the stream holds of this subject.
	 * defers - the decision on this message depends on them, so its request has to wait with WAIT_PEER. */
	uint64_t (*last_seq)(const struct js_stream *);
	bool (*touches)(struct js_stream *, struct str subject);
	bool (*defers)(struct publish *);

	struct stream_description (*describe)(const struct js_stream *);
	/* write_info - the member "cluster" of that consumer, if it has one, or with NULL of the stream. */
	void (*write_info)(struct json_out *, const struct js_stream *, const struct js_consumer *);
	/* diagnose - why the log holds up that consumer or, with NULL, the stream: as the destination of its sources,
	 * or as the input of the consumers on this server. */
	bool (*diagnose)(const struct js_stream *, const struct js_consumer *, bool as_input, struct diagnosis *);
	void (*free)(struct js_stream *); /* what is stored stays */
};

extern const struct stream_log_ops journal_stream_log;

#endif
