/*
 * event - the envelope of what the server tells of itself: type, id, time, server (monitoring-events.md
 * 17.2), then what the event is about.
 */
#ifndef FRONT_EVENT_H
#define FRONT_EVENT_H

#include "common/base/buf.h"
#include "common/json/json_out.h"

#define EVENT_MAX ((size_t)1 << 20) /* the server's tags and metadata have bounds of their own */

struct account;
struct worker;

/* event_begin - the object is open behind `server`.
 * event_send - closes it, has it published in sequence, and frees `out`.  Also inside deliver(). */
void event_begin(struct json_out *, struct buf *out, struct worker *, const char *type);
void event_send(struct json_out *, struct worker *, struct account *, const char *subject);

/* event_begin_typed - as event_begin(), without `server`.
 * event_end - closes such an event, as the body of a message.  0; -1: no memory. */
void event_begin_typed(struct json_out *, struct buf *out, struct worker *, const char *type);
int event_end(struct json_out *);

/* event_of_server - "$SYS.SERVER.<id>.<what>", to who listens: nothing but who the server is. */
void event_of_server(struct worker *, const char *what);

/* event_leaf_connect - makes older servers behind gateways announce the account's interest. */
void event_leaf_connect(struct worker *, const char *account);

#endif
