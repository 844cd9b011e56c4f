/*
 * gateways - connections to other clusters.
 *
 * A server dials one server of every other cluster.  It sends its messages on that outbound
 * connection, and gets the other cluster's subscriptions back on it.  On inbound connections it
 * plays the opposite part.  ROUTE_WORKER owns them all.
 *
 * All functions accept NULL, which is a server without gateways.
 */
#ifndef FRONT_GATEWAY_GATEWAYS_H
#define FRONT_GATEWAY_GATEWAYS_H

#include "natsd-front/link/links.h"

struct gateways;

/* gateways_new - after cluster_new, and before the threads.  NULL: the reason.
 * gateways_free - after the threads have ended, and before links_free. */
struct gateways *gateways_new(struct links *, struct err *);
void gateways_free(struct gateways *);

/* gateways_of - NULL unless this worker owns them.  The functions below need the result. */
struct gateways *gateways_of(const struct worker *);
void gateways_accept(struct gateways *, const struct local_adopt *);
void gateways_reload(struct gateways *, const struct settings *old);
void gateways_stop(struct gateways *);
void gateways_report_subs(struct gateways *); /* link_report_subs() for each connection */

/* gateways_prune - forgets unused reply prefixes.  gateways_due - when that has work; 0: never. */
void gateways_prune(struct gateways *);
struct mono gateways_due(const struct gateways *);

/* gateways_add_account - it may be new. */
void gateways_add_account(struct gateways *, struct account *);

#endif
