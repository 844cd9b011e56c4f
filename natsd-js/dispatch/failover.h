/*
 * failover - the rules for requests that arrive around a change of leader, or a restart of
 * natsd-js.  Used only in a cluster.
 *
 * While natsd-js is down or lagging, the front keeps natsd-js's subscriptions.  It therefore queues
 * requests that a new leader on another server also receives and serves.  Such a queued request is
 * *stale*, and must not run when this server leads again.  admin/api_routing.c applies that rule to
 * the API.
 */
#ifndef NATSD_JS_DISPATCH_FAILOVER_H
#define NATSD_JS_DISPATCH_FAILOVER_H

#include "natsd-js/serve/request.h"

/* failover_arrival - estimates the arrival time of a request that has none, because it comes from
 * the front of an earlier release. */
int64_t failover_arrival(const struct request *);

/* failover_screen - checks whether a request may run now (RESULT_OK); call it after
 * request_route().  RESULT_NONE: drop it, since another leader may have served it.  WAIT_PEER: it
 * is a direct get for a subscription that the restarted natsd-js has yet to renew. */
enum result failover_screen(const struct request *);

/* failover_has_copies - whether another server may have received this request too.  True for all
 * but direct gets, which go to one member of a queue group. */
bool failover_has_copies(const struct request *);

/* failover_keeps_interest - whether, after a restart of natsd-js, the front should keep the old
 * process's subscriptions a little longer.  Follower replicas are about to subscribe to direct gets
 * again, and one that came over a route in the gap would be lost. */
bool failover_keeps_interest(const struct jetstream *);

#endif
