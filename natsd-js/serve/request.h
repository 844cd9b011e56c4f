/*
 * request - every message that reaches JetStream: a publish, an API call, a pull, an
 * acknowledgement.
 *
 * A request runs in one lane (core/lane.h): its changes, its replies and the note that it is
 * finished are one commit.  When that commit has no room, or the stream is busy with a long task,
 * the request is *parked*: queued behind the stream's earlier ones, while other streams go on.  Its
 * message stays in the inbox, or in the hub's overflow memory if the inbox fills up.
 *
 * A read that needs several slices waits in a separate queue, so that it does not delay other
 * connections' publishes.  They do wait if the read needs the stream to stay unchanged until it
 * ends (stream/hold.h).
 */
#ifndef NATSD_JS_SERVE_REQUEST_H
#define NATSD_JS_SERVE_REQUEST_H

#include "common/base/name_list.h"
#include "natsd-js/api/api_error.h"
#include "natsd-js/core/lane.h"

enum request_kind {	  /* flags, which may be combined */
	REQUEST_READS = 1,	  /* changes nothing */
	REQUEST_ACCOUNT = 2, /* concerns all streams of the account, as STREAM.LIST does */
	REQUEST_API = 4,	  /* while it waits, it counts against request_queue_limit */
	/* With REQUEST_API: while the request waits, it counts against info_queue_limit instead of
	 * request_queue_limit. */
	REQUEST_INFO = 8,
	REQUEST_INGEST = 16, /* a publish; while it waits, it counts against max_buffered_* */
	/* Touches only its stream, so it may run on that stream's thread (dispatch/parallel.h). */
	REQUEST_LOCAL = 32,
	REQUEST_CLUSTER = 64, /* from another server: it overtakes waiting requests */
	/* A purge or deletion of a stream.  It may use the disk space reserved for removals, and
	 * overtakes removals that a disk fault has blocked. */
	REQUEST_FREES = 128,
	/* It overtakes waiting requests, and its reply waits for no disk. */
	REQUEST_URGENT = 0x10000,
	/* With REQUEST_READS: it changes a Raft group's leader or members, though no store. */
	REQUEST_MOVES = 0x20000,
	/* A request for a list of streams or consumers.  The list must include every change whose
	 * success has been reported to a client. */
	REQUEST_LISTS = 0x40000,
	/* A removal other than a stream's purge or deletion.  It may use the disk space reserved
	 * for removals (common/disk/space_level.h). */
	REQUEST_REMOVES = 0x80000,
	/* The request concerns a consumer whose state is lost when the server stops.  Its reply
	 * need not wait for a disk sync, unless the handler calls lane_cancel_bypass. */
	REQUEST_VOLATILE = 0x100000,
};

/* Holds back output until a Raft log has committed the changes behind it.  The output is dropped if
 * this server stops leading that log. */
struct gate {
	void (*publish)(struct gate *, struct frame_pub *);
};

/* gate_publish - sends once the gate's Raft log has committed or, if `gate` is NULL, once the lane
 * has. */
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
	struct frame_msg msg; /* its strings are borrowed */
	int64_t waits_since;  /* when it began to wait for a leader or an account; 0: it does not */
	int64_t parked_at;    /* when it was first queued to wait; 0: never */
	uint64_t awaited; /* number of the Raft proposal that a list or get waits for; 0: none */
	bool poisoned;	      /* it has crashed natsd-js before, so it is refused */
	/* The front gave no arrival time, so msg.tail.arrived is an estimate, which may be too
	 * late. */
	bool untimed;
	bool slow;	      /* it needs several slices, so later requests may overtake it */
	bool searches;	      /* the request is a message get that needs several slices */
	uint64_t progress;    /* how much of the reply is sent; see request_save_progress */
	struct lookup *lookup; /* state of a read that takes several slices; may be NULL */

	/* The following members are set anew for each attempt to run the request. */
	struct js_account *account;
	struct js_stream *stream; /* NULL: the request names no existing stream */
	/*
	 * The subscription on which the request arrived.  NULL if it is closed or, when the
	 * request's stream was found, if it belongs to a consumer that is not loaded yet.
	 */
	const struct endpoint *endpoint;
	unsigned kind;
	const void *route; /* private data that the endpoint's route() passes to its take() */
	struct lane *lane;
	const char *refusal; /* why the request has to be refused; NULL: it need not be */
	struct gate *gate;   /* holds its replies until a Raft log commits; may be NULL */
	/*
	 * The request is a publish of an account that writes a lot, while another account writes
	 * little.  Its share of each commit is then limited, to keep the other's latency low.
	 */
	bool crowds;
	enum result result; /* RESULT_OK, or what the request waits for before it runs again */
	/* The handler has passed the request to other code, which replies and calls
	 * lane_finish(). */
	bool adopted;
};

struct request_queue { /* A queue of waiting requests; a zeroed one is empty. */
	STAILQ_HEAD(, parked) list;
	TAILQ_ENTRY(request_queue) link;
	uint64_t count, bytes;
	uint64_t taken; /* total number of requests that have left the queue */
};

struct request_queues { /* the waiting requests of a stream or an account */
	struct request_queue parked, slow;
};

/* Lets one request keep its stream unchanged over several slices (stream/hold.h). */
struct hold {
	bool active;
	/* Monotonic time since which requests have locked the stream one after another, with no
	 * pause for the stream's other work. */
	int64_t series_at;
	int64_t last_slice_at;
	unsigned last_turn;
};

/* The state of a read that takes several slices. */
struct lookup {
	struct hold *hold; /* the lock that keeps the stream unchanged between slices; NULL: none */
	struct stream_filter *filter;
	unsigned stage;
	uint64_t seq, left, last;
	int64_t sent, bytes;
	uint64_t *seqs; /* the sequences that a multi_last get has found; freed with the lookup */
	size_t count, at;
	struct buf text, page, key;
	struct json_out json; /* writes into `page` */
	struct name_walk walk;
};

/* request_predates - whether the request arrived before this server became leader.  The previous
 * leader may have served it, so it must have no effect. */
bool request_predates(const struct request *, int64_t leads_since);

/* request_may_predate - whether the request may have been sent before this server became leader.  A
 * new leader has a PING sent on its routes, and what arrives before the PONG may be older. */
bool request_may_predate(const struct request *, int64_t took_over_at);
void request_count_stale(const struct request *);

/* request_reply - replies, if the request has a reply subject.
 * request_status - replies with only the header "NATS/1.0 <status>". */
void request_reply(const struct request *, struct str headers, struct str payload);
void request_status(const struct request *, const char *status);
void request_no_responders(const struct request *);

static inline bool
request_is_deferred(const struct request *rq)
{
	return (rq->result != RESULT_OK);
}

/* request_defer - returns true if `r` is RESULT_AGAIN or a WAIT_* result.  The handler must then
 * return, and is called again when the wait is over. */
static inline bool
request_defer(struct request *rq, enum result r)
{
	rq->result = is_unfinished(r) ? r : RESULT_OK;
	return (request_is_deferred(rq));
}

/*
 * Checks that a request handler makes before it changes anything.  After false it must return, and
 * is called again later.
 *
 * request_needs_room - whether the commit has room for `bytes`.
 *
 * request_claims - moves a request that gives a stream a name or subjects to that lane, and checks
 * that its commit has room.  For a memory stream, also checks that all creations, updates and
 * deletions of the account's file streams are durable.
 *
 * request_claims_space - request_claims() for a new stream; also false while a full disk is about
 * to regain space.
 */
bool request_needs_room(struct request *, size_t bytes);
bool request_claims(struct request *, struct lane *);
bool request_claims_space(struct request *, struct lane *);

/*
 * For a request handler that needs several slices, and keeps its state in rq->lookup.
 *
 * request_yield - returns true if the result is RESULT_AGAIN or a WAIT_* result.  The handler must
 * then return and is called again; later requests may overtake this one from then on.
 *
 * request_yield_search - request_yield() for a message get, except that later publishes of the same
 * connection wait for the get.
 *
 * request_save_progress - records how much of the reply is sent, in a number of 56 bits.  After a
 * crash the handler finds that number in rq->progress.
 */
bool request_yield(struct request *, enum result);
void request_yield_search(struct request *, enum result);
void request_save_progress(struct request *, uint64_t progress);
struct lookup *request_keep_lookup(struct request *); /* creates rq->lookup if there is none */
/* request_drop_filter - frees the store search that the request keeps between slices, so that it
 * can start another. */
void request_drop_filter(struct request *);
void request_drop_lookup(struct request *);

struct str request_trimmed(struct str); /* a body without white space at its ends */

/* request_size - the total bytes of the message's strings.
 * request_copy - copies the request, and its strings to `text`, which needs that size. */
size_t request_size(const struct request *);
void request_copy(struct request *to, const struct request *, char *text);

#endif
