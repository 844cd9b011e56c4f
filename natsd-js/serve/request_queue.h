/*
 * request_queue - parked requests in the order of their arrival, and what they count against.
 *
 * The queues that are not empty are in js->queues.  dispatch/parking.c fills and empties them.
 */
#ifndef NATSD_JS_SERVE_REQUEST_QUEUE_H
#define NATSD_JS_SERVE_REQUEST_QUEUE_H

#include "natsd-js/serve/account.h"

struct parked { /* allocated, with the texts of the message behind it */
	STAILQ_ENTRY(parked) link;
	struct js_account *account; /* against which it counts; may be NULL */
	unsigned kind;		    /* as what */
	struct request rq;	    /* its route is stale */
};

/* request_queue_push - at the end or, with `first`, back to the front.  request_queue_pop - it is not empty. */
void request_queue_push(struct request_queue *, struct parked *, bool first);
struct parked *request_queue_pop(struct request_queue *);

/* requests_drop_lookups - before the store's stream goes or is cut.
 * requests_orphan - their stream goes: they move to its account's queues, and are routed anew. */
void requests_drop_lookups(struct request_queues *);
void requests_orphan(struct request_queues *, struct js_account *);

void requests_free(struct jetstream *); /* after the streams; they stay with the hub */

#endif
