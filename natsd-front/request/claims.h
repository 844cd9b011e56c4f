/*
 * claims - the subjects of the account resolver in the system account.
 *
 * A worker turns each message into an errand for the main thread (resolver/protocol.c), and
 * publishes the replies when the errand comes back.
 */
#ifndef FRONT_REQUEST_CLAIMS_H
#define FRONT_REQUEST_CLAIMS_H

#include "common/base/err.h"
#include "common/options/options.h"
#include "natsd-front/worker/errand.h"

struct delivery;
struct sub;

/* claims_open - subscribes to what this kind of resolver serves.  0; -1.  Main thread. */
int claims_open(struct shared *, const struct options *, struct err *);

bool claims_take(struct delivery *, struct sub *);

/*
 * claims_ask - has a worker send LOOKUP for an account, or PACK with a hash, to other servers.
 * Replies arrive as ERRAND_FOUND and ERRAND_MERGE.  A LOOKUP that no server receives comes back
 * as ERRAND_FOUND without a body.  0; -1: no memory.  Main thread.
 */
int claims_ask(struct shared *, enum errand_kind, struct str account, struct str body);

#endif
