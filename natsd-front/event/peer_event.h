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

void peer_event(const struct server_link *, const char *what);

#endif
