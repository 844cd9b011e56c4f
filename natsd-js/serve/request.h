/*
 * request - every message that reaches JetStream: a publish, an API call, a pull, an acknowledgement.
 *
 * A request runs in one lane (core/lane.h): its changes, its replies and the note that it is finished
 * are one commit.  When that commit has no room, or the stream is busy with a long task, the request
 * is parked behind the stream's earlier ones.  It stays in the inbox meanwhile, and other streams go
 * on.
 */
#ifndef NATSD_JS_SERVE_REQUEST_H
#define NATSD_JS_SERVE_REQUEST_H

#include "natsd-js/core/lane.h"

enum request_kind {	  /* bits */
	REQUEST_READS = 1,	  /* changes nothing */
	REQUEST_ACCOUNT = 2, /* shows all streams of the account */
	REQUEST_API = 4,	  /* when parked, counts against request_queue_limit ... */
	REQUEST_INFO = 8,	  /* ... or, with this, against info_queue_limit */
	REQUEST_INGEST = 16, /* when parked, counts against max_buffered_msgs and _size */
	REQUEST_LOCAL = 32,  /* touches only its stream, so it may run in a fork (parallel.h) */
	REQUEST_CLUSTER = 64, /* from another server: it overtakes parked requests */
};

struct request {
	struct jetstream *js;
	struct hub_place place;
	struct frame_msg msg; /* borrowed */
	int64_t waits_since;  /* for something that may never come; 0: it does not */
	bool poisoned;	      /* it has ended natsd-js before */

	/* Set anew for each attempt. */
	struct js_account *account;
	struct js_stream *stream; /* NULL: it names none that exists */
	const struct endpoint *endpoint; /* NULL: it is closed */
	unsigned kind;
	const void *route; /* from its endpoint's route() to its take() */
	struct lane *lane;
	struct group *gate; /* its replies wait for the proposals of this group; may be NULL */
	bool deferred;
};

struct request_queue {
	STAILQ_HEAD(, parked) list;
	uint64_t count, bytes;
};

/* request_reply - nothing happens without a reply subject.  request_status - "NATS/1.0 <status>". */
void request_reply(const struct request *, struct str headers, struct str payload);
void request_status(const struct request *, const char *status);
void request_no_responders(const struct request *);

/*
 * For a take() that has changed nothing yet.  After false it returns, and is called again later.
 * request_needs_room - it will store that many bytes, more than it brings.
 * request_claims - it is about to claim a stream name or subjects in that lane, its own from now on.
 */
bool request_needs_room(struct request *, size_t bytes);
bool request_claims(struct request *, struct lane *);

/* request_size - of its texts.  request_copy - places them at `text`. */
size_t request_size(const struct request *);
void request_copy(struct request *to, const struct request *, char *text);

/* For a routed request.  request_try - false: it cannot run now, and nothing has changed. */
bool request_try(struct request *);
void request_run_or_park(struct request *);

void request_arrived(struct jetstream *, const struct hub_request *);
void requests_resume(struct jetstream *);     /* parked ones, as far as they can go on */
int64_t requests_due(struct jetstream *);     /* when to try that again */
void requests_orphan(struct js_stream *);     /* the stream goes: its parked ones are routed anew */
void requests_free(struct jetstream *);	      /* after the streams; they stay in the inbox */

#endif
