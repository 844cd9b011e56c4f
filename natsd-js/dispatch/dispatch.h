/*
 * dispatch - decides when and in which lane a request runs, and runs it.
 *
 *	dispatch.c	routes a request by its subscription, and runs it
 *	parking.c	parks those that cannot run yet, and resumes them
 *	failover.h	finds those that another server may have served
 *	commit_share.h		holds back the publishes of a busy account
 *	parallel.h	runs those of different owners side by side
 */
#ifndef NATSD_JS_DISPATCH_DISPATCH_H
#define NATSD_JS_DISPATCH_DISPATCH_H

#include "natsd-js/stream/js_stream.h"

/* ---- dispatch.c ---- */

void request_arrived(struct jetstream *, const struct hub_request *);
void request_route(struct request *); /* by its subscription */

/* For a routed request.  request_try - false: it cannot run now, and nothing has changed. */
bool request_try(struct request *);
void request_run_or_park(struct request *);

/* For parking.c.  request_run - false: it is deferred.
 * request_refuse - finishes it with that error. */
bool request_run(struct request *);
void request_refuse(struct request *, enum api_error, const char *text);

/* ---- parking.c ---- */

bool request_is_next(const struct request *); /* no earlier one is parked in its queue */
void request_park(struct request *);	      /* or refuses it, if that queue is full */
void requests_resume(struct jetstream *);     /* parked ones, for one slice */

/* requests_wake - passes events to the parked requests.  Every turn tries some of them, but only while js->queues_due
 * is not 0 do they need a turn of their own. */
void requests_wake(struct jetstream *, unsigned events);

#endif
