/*
 * request_queue - queues of requests that cannot run yet ("parked"), in order of arrival, and the
 * totals by which the limits on waiting requests are enforced.
 *
 * The queues that are not empty are in js->queues.  dispatch/parking.c fills and empties them.
 */
#ifndef NATSD_JS_SERVE_REQUEST_QUEUE_H
#define NATSD_JS_SERVE_REQUEST_QUEUE_H

#include "natsd-js/serve/account.h"

/* A request that waits in a queue.  Its message's strings follow it in the same allocation. */
struct parked {
	STAILQ_ENTRY(parked) link;
	/* The account whose queue limits this waiting request counts against; may be NULL. */
	struct js_account *account;
	/* The enum request_kind flags under which this waiting request is counted. */
	unsigned kind;
	/* Its stream and endpoint may be gone, so call request_route() again before use. */
	struct request rq;
};

/* request_queue_push - appends the request or, with `first`, puts it back at the head.
 * request_queue_pop - removes and returns the first request; the queue must not be empty. */
void request_queue_push(struct request_queue *, struct parked *, bool first);
struct parked *request_queue_pop(struct request_queue *);

/*
 * requests_drop_lookups - frees the unfinished searches of queued requests.  Call it before the
 * stored stream is deleted or truncated.
 *
 * requests_orphan - when a stream goes away, moves its queued requests to its account's queues,
 * from where they are routed anew.
 */
void requests_drop_lookups(struct request_queues *);
void requests_orphan(struct request_queues *, struct js_account *);

/* Frees the queued requests without finishing them, so the hub still holds them.  Call it after the
 * streams are freed. */
void requests_free(struct jetstream *);

#endif
