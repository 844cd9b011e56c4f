/*
 * surplus - closes connections when all servers together have more than an account may have.
 *
 * Servers admit connections without asking each other, so simultaneous logins or a healed partition
 * can exceed the limit.  Each server that notices closes its newest connections.
 */
#ifndef FRONT_REQUEST_SURPLUS_H
#define FRONT_REQUEST_SURPLUS_H

#include "natsd-front/worker/worker.h"

/* surplus_close - on ROUTE_WORKER, after another server has reported on the account. */
void surplus_close(struct worker *, struct account *);

#endif
