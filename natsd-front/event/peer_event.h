/*
 * peer_event - with natsd.events, the system account gets $SYS.SERVER.<id>.PEER.<what>:
 *
 *	SHUTDOWN	the last route to another server has closed
 *	UPDATE		a server of the cluster has sent a new INFO about itself
 *	LEAF		a leaf connection is established
 */
#ifndef FRONT_EVENT_PEER_EVENT_H
#define FRONT_EVENT_PEER_EVENT_H

#include "natsd-front/conn/server_link.h"

struct worker;

void peer_event_of_server(struct worker *, const char *name, const char *what); /* of the cluster */
void peer_event(const struct server_link *leaf, const char *what);

/* peer_event_route_ended - $SYS.SERVER.<id>.NATSD.ROUTE_REMOVED, if this server closed the route for a
 * reload or a new cluster name. */
void peer_event_route_ended(const struct server_link *);

#endif
