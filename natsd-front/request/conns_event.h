/*
 * conns_event - publishes how many connections each account has on this server, when that changes.
 *
 * The event includes traffic figures, which a helper gathers from all workers.  So changed accounts
 * are reported in batches, with pauses that keep the cost small while many clients connect.
 */
#ifndef FRONT_REQUEST_CONNS_EVENT_H
#define FRONT_REQUEST_CONNS_EVENT_H

#include "natsd-front/worker/worker.h"

struct conns_events *conns_events_new(struct worker *first); /* NULL: no memory */
void conns_events_free(struct conns_events *); /* after the helpers have stopped; NULL is fine */

void conns_event_due(struct worker *, struct account *); /* any worker */

/* conns_event_repeat - for all accounts that have connections, or even for all. */
void conns_event_repeat(struct worker *, bool even_unused);

#endif
