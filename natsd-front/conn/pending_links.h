/*
 * pending_links - accepted routes, gateways and leaf nodes that have not logged in yet.
 *
 * max_connections does not cover them, so their number is limited here.  A new one is never refused,
 * since idle sockets could then lock out all real servers.  Instead, the oldest is closed whose
 * address has at least its share of them.  The list is shared->pending_links, under a lock of its own.
 */
#ifndef FRONT_CONN_PENDING_LINKS_H
#define FRONT_CONN_PENDING_LINKS_H

#include "natsd-front/conn/conn.h"

#define PENDING_LINKS_MAX 4096u

struct pending_links *pending_links_new(void); /* NULL: no memory */
void pending_links_free(struct pending_links *); /* NULL is fine */

void pending_links_add(struct conn *);	  /* may close another one, or without memory this one */
void pending_links_remove(struct conn *); /* it has logged in or ended; any connection is fine */

/* pending_links_record - LOCAL_CROWDED from another worker. */
void pending_links_record(struct worker *, const struct ring_rec *);

#endif
