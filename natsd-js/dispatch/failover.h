/*
 * failover - the rules for requests that cross a change of leader, or a restart of natsd-js, in a cluster.
 *
 * While natsd-js is away or behind, the front keeps its subscriptions, and so a copy of each request that a new leader
 * serves.  Such a copy is *stale*, and must not run when this server leads again.  admin/api_routing.c applies that rule to
 * the API.  None of these functions is for a single server.
 */
#ifndef NATSD_JS_DISPATCH_FAILOVER_H
#define NATSD_JS_DISPATCH_FAILOVER_H

#include "natsd-js/serve/request.h"

/* failover_arrival - estimates when the request arrived.  The front of an earlier release does not say it. */
int64_t failover_arrival(const struct request *);

/* failover_screen - before a routed request runs.  RESULT_NONE: it is stale.  WAIT_PEER: its endpoint is about to open. */
enum result failover_screen(const struct request *);

/* failover_has_copies - the request may have reached another server as well. */
bool failover_has_copies(const struct request *);

/* failover_keeps_interest - the front is to keep the subscriptions of the previous process a little longer.  Followers
 * are about to repeat theirs, and a direct get that came over a route in between would be lost. */
bool failover_keeps_interest(const struct jetstream *);

#endif
