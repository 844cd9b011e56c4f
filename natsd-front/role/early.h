/*
 * early - messages that clients publish before natsd-js has subscribed for the first time.
 *
 * Clients are served at once, although the subjects of the streams are not yet known.  A request
 * that nobody would answer waits.  Any other message goes to its subscribers now, and a copy goes
 * to natsd-js when it is ready, so that no stream misses it.  When the room for copies is used
 * up, publishers wait.  One for each worker: worker->early, NULL once this phase is over.
 */
#ifndef FRONT_EARLY_H
#define FRONT_EARLY_H

#include <stdbool.h>
#include <stddef.h>

#include "natsd-front/base/msg.h"

struct conn;
struct early;
struct worker;

/* early_begin - the worker has its first rings with natsd-js. */
void early_begin(struct worker *);
void early_free(struct early *); /* NULL is fine */

/* early_hold - pauses the publisher and returns true if this message has to wait. */
bool early_hold(struct conn *, struct str subject, struct str reply, size_t size);

/* early_keep - copies a message that early_hold has let through. */
void early_keep(struct conn *, const struct msg *);

/* early_update - natsd-js has changed its state, or (synced) has made all its subscriptions. */
void early_update(struct worker *, bool synced);

#endif
