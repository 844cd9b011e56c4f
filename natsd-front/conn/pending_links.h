/*
 * pending_links - accepted routes, gateways and leaf nodes that have not logged in yet.
 *
 * max_connections does not cover them, so their number is limited here.  A new one is never refused,
 * since idle sockets could then lock out all real servers.  Instead, the oldest is closed whose
 * address has at least its share of them.  ROUTE_WORKER only.
 */
#ifndef FRONT_CONN_PENDING_LINKS_H
#define FRONT_CONN_PENDING_LINKS_H

#include "natsd-front/conn/conn.h"

#define PENDING_LINKS_MAX 4096u

void pending_links_add(struct conn *);	  /* may close another one, or without memory this one */
void pending_links_remove(struct conn *); /* it has logged in or ended; any connection is fine */

#endif
