/*
 * request - every message that reaches JetStream: a publish, an API call, a pull, an acknowledgement.
 *
 * A request runs in one lane (core/lane.h): its changes, its replies and the note that it is finished
 * are one commit.  When that commit has no room, or the stream is busy with a long task, the request
 * is parked behind the stream's earlier ones.  It stays in the inbox or in the hub's spill meanwhile,
 * and other streams go on.  A read that needs several slices waits in a second queue, so that it holds up
 * no other connection's publish, unless it has to see one state (stream/hold.h).
 */
#ifndef NATSD_JS_SERVE_REQUEST_H
#define NATSD_JS_SERVE_REQUEST_H

#include "common/base/name_list.h"
#include "natsd-js/api/api_error.h"
#include "natsd-js/core/lane.h"

enum request_kind {	  /* bits */
	REQUEST_READS = 1,	  /* changes nothing */
	REQUEST_ACCOUNT = 2, /* shows all streams of the account */
	REQUEST_API = 4,	  /* when parked, counts against request_queue_limit ... */
	REQUEST_INFO = 8,	  /* ... or, with this, against info_queue_limit */
	REQUEST_INGEST = 16, /* when parked, counts against max_buffered_msgs and _size */
	REQUEST_LOCAL = 32,  /* touches only its stream, so it may run in a fork (dispatch/parallel.h) */
	REQUEST_CLUSTER = 64, /* from another server: it overtakes parked requests */
	REQUEST_FREES = 128,  /* a purge or deletion of a stream: USE_REMOVAL, and it overtakes blocked tasks */
	REQUEST_URGENT = 0x10000, /* it overtakes parked requests, and its reply waits for no disk */
	REQUEST_MOVES = 0x20000,  /* beside REQUEST_READS: it changes no store, but a leader or the members */
	REQUEST_LISTS = 0x40000,  /* it lists streams or consumers, and has to show each change that was answered */
	REQUEST_REMOVES = 0x80000, /* any other USE_REMOVAL (common/disk/space_level.h) */
	REQUEST_VOLATILE = 0x100000, /* it concerns a volatile consumer, unless its take() calls lane_cancel_bypass */
};

/* Output that waits for a replicated log, and is dropped if this server stops leading it. */
struct gate {
	void (*publish)(struct gate *, struct frame_pub *);
};

/* gate_publish - through the gate or, if that is NULL, with the lane's commit. */
static inline void
gate_publish(struct gate *gate, struct lane *lane, struct frame_pub *pub)
{
	if (gate != NULL)
		gate->publish(gate, pub);
	else
		lane_publish(lane, pub);
}

struct request {
	struct jetstream *js;
	struct hub_place place;
	struct frame_msg msg; /* borrowed */
	int64_t waits_since;  /* for a leader or an account, which may never come; 0: it does not */
	int64_t parked_at;    /* for the first time; 0: never */
	uint64_t awaited;     /* the proposal that a list or a get waits for; 0: none yet */
	bool poisoned;	      /* it has ended natsd-js before */
	bool untimed;	      /* its natsd-front notes no arrivals, so msg.tail.arrived may be too late */
	bool slow;	      /* it has yielded */
	bool searches;	      /* it has yielded, and is a get of messages */
	uint64_t progress;    /* see request_save_progress */
	struct lookup *lookup; /* of a slow read */

	/* Set anew for each attempt. */
	struct js_account *account;
	struct js_stream *stream; /* NULL: it names none that exists */
	const struct endpoint *endpoint; /* NULL: it is closed or, with a stream, not loaded yet */
	unsigned kind;
	const void *route; /* from its endpoint's route() to its take() */
	struct lane *lane;
	const char *refusal; /* why the lane does not take it; NULL */
	struct gate *gate;   /* of its replies; may be NULL */
	bool crowds; /* a publish of a busy account beside a quiet one (dispatch/commit_share.h) */
	enum result result; /* RESULT_OK, or unfinished: the request is *deferred* */
	bool adopted; /* its take() has left the reply and lane_finish() to somebody else */
};

struct request_queue { /* zeroed: empty */
	STAILQ_HEAD(, parked) list;
	TAILQ_ENTRY(request_queue) link;
	uint64_t count, bytes;
	uint64_t taken; /* from it, ever */
};

struct request_queues { /* of a stream or an account */
	struct request_queue parked, slow;
};

struct hold { /* of a stream; see stream/hold.h */
	bool active;
	int64_t series_at; /* when the first one since the last pause began */
	int64_t last_slice_at;
	unsigned last_turn;
};

/* What a slow read has worked out so far. */
struct lookup {
	struct hold *hold; /* NULL: the stream may change between its slices */
	struct stream_filter *filter;
	unsigned stage;
	uint64_t seq, left, last;
	int64_t sent, bytes;
	uint64_t *seqs; /* allocated */
	size_t count, at;
	struct buf text, page, key;
	struct json_out json; /* into the page */
	struct name_walk walk;
};

/* request_predates - it reached this server before that time, at which its leadership began.  The leader before may
 * have served it, so it must have no effect. */
bool request_predates(const struct request *, int64_t leads_since);

/* request_may_predate - likewise, if its route has not yet answered the PING that follows each takeover of a group. */
bool request_may_predate(const struct request *, int64_t took_over_at);
void request_count_stale(const struct request *);

/* request_reply - nothing happens without a reply subject.  request_status - "NATS/1.0 <status>". */
void request_reply(const struct request *, struct str headers, struct str payload);
void request_status(const struct request *, const char *status);
void request_no_responders(const struct request *);

static inline bool
request_is_deferred(const struct request *rq)
{
	return (rq->result != RESULT_OK);
}

/* request_defer - true: the result is unfinished.  take() then returns, and is called again as the result says. */
static inline bool
request_defer(struct request *rq, enum result r)
{
	rq->result = is_unfinished(r) ? r : RESULT_OK;
	return (request_is_deferred(rq));
}

/*
 * For a take() that has changed nothing yet.  After false it returns, and is called again later.
 * request_needs_room - it will store that many bytes, more than it brings.
 * request_claims - it is about to claim a stream name or subjects in that lane, its own from now on.
 * request_claims_space - the same for a new stream, which a full store would refuse.
 */
bool request_needs_room(struct request *, size_t bytes);
bool request_claims(struct request *, struct lane *);
bool request_claims_space(struct request *, struct lane *);

/*
 * For a take() that needs several slices.  Its state is a struct lookup (stream/message_get.h).
 * request_yield - as request_defer, and later requests may overtake it from then on.
 * request_yield_search - the same for a get, which its connection's later publishes wait for.
 * request_save_progress - it has sent a part of its reply.  `progress` (56 bits) tells how far, and outlives a crash.
 */
bool request_yield(struct request *, enum result);
void request_yield_search(struct request *, enum result);
void request_save_progress(struct request *, uint64_t progress);
struct lookup *request_keep_lookup(struct request *); /* made if need be, without a filter */
void request_drop_filter(struct request *);	      /* of its lookup, before another search */
void request_drop_lookup(struct request *);

struct str request_trimmed(struct str); /* a body without white space at its ends */

/* request_size - of its texts.  request_copy - places them at `text`. */
size_t request_size(const struct request *);
void request_copy(struct request *to, const struct request *, char *text);

#endif
