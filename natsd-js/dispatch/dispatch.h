/*
 * dispatch - decides when and in which lane a request runs, and runs it.
 *
 *	dispatch.c	routes a request by its subscription, and runs it
 *	parking.c	queues requests that cannot run yet, and resumes them
 *	failover.h	detects requests that another server may have served
 *	commit_share.h	holds back the publishes of a busy account
 *	parallel.h	runs requests for different streams on several threads
 */
#ifndef NATSD_JS_DISPATCH_DISPATCH_H
#define NATSD_JS_DISPATCH_DISPATCH_H

#include "natsd-js/stream/js_stream.h"

/* ---- dispatch.c ---- */

void request_arrived(struct jetstream *, const struct hub_request *);
/* Sets the request's account, stream and handler from the subscription on which it arrived. */
void request_route(struct request *);

/* request_try - runs the request.  False: it cannot run now, and nothing has changed.
 * request_run_or_park - runs the request, or else queues it to be retried.
 * Call request_route() before either. */
bool request_try(struct request *);
void request_run_or_park(struct request *);

/*
 * For parking.c, which queues the requests that have to wait.
 *
 * request_run - executes the request.  false: it is unfinished, and has to run again later.
 *
 * request_refuse - finishes the request with this error, without executing it.
 */
bool request_run(struct request *);
void request_refuse(struct request *, enum api_error, const char *text);

/* ---- parking.c ---- */

bool request_is_next(const struct request *); /* no earlier one is parked in its queue */
/* Queues the request to be retried later, or refuses it if its queue is full. */
void request_park(struct request *);
void requests_resume(struct jetstream *);     /* Retries waiting requests, for one slice. */

/* requests_wake - sets js->queues_due if a queued request waits for one of these WAIT_* events.
 * That keeps the event loop from sleeping, so the request is retried at once rather than in
 * whichever turn comes next. */
void requests_wake(struct jetstream *, unsigned events);

#endif
