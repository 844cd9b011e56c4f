/*
 * client - what a CLIENT connection may say and what comes of it (client.md 3 to 9).
 */
#ifndef FRONT_CLIENT_CLIENT_H
#define FRONT_CLIENT_CLIENT_H

#include <stdbool.h>
#include <stdint.h>

#include "natsd-front/conn/kind.h"

struct conn;
struct permit;
struct sub;

extern const struct conn_kind client_kind;

/*
 * The steps of SUB and PUB that MQTT shares.  The two checks log a refusal.
 * client_subscribe - the sid is new and the subject valid.  NULL: no memory.
 * client_map_subject - by the account's mappings, valid until the next call; empty: it is dropped.
 * client_waits_for_role - true, and the connection is paused, if a receiver is away or full.
 */
bool client_may_subscribe(struct conn *, struct str subject, struct str queue, struct str sid);
bool client_may_publish(struct conn *, struct str subject, struct str reply);
struct sub *client_subscribe(struct conn *, struct str subject, struct str queue, struct str sid);
struct str client_map_subject(struct conn *, struct str subject);
bool client_waits_for_role(struct conn *, struct str subject);

/* client_is_permitted - the part of client_may_subscribe that asks the permissions, and no limit. */
bool client_is_permitted(struct conn *, struct str subject, struct str queue, struct str sid);

/* client_drop_sub - removes one subscription, e.g. at its limit.  client_drop_subs - all. */
void client_drop_sub(struct conn *, struct sub *);
void client_drop_subs(struct conn *);

/* client_permit_moved - its user may other things now than `from` said: subscriptions that are not
 * allowed any more go (client.md 11.6).  `from` may be NULL. */
void client_permit_moved(struct conn *, const struct permit *from);

/* client_ping_due - the ping timer fired: a PING, or the end of a stale connection (client.md
 * 6). */
void client_ping_due(struct conn *);

/* client_ping_first - the timer after a CONNECT. */
void client_ping_first(struct conn *);

#endif
