/*
 * announced - this server's subscriptions as other servers know them: counted by account,
 * subject and queue group.
 *
 * Any worker changes the counts, and each change that matters becomes an RS+ or RS- line.  The owner
 * of the routes takes these lines before it writes a message, so the subscription for a reply is
 * never behind its request.
 */
#ifndef FRONT_ROUTE_ANNOUNCED_H
#define FRONT_ROUTE_ANNOUNCED_H

#include <pthread.h>
#include <stdatomic.h>

#include "common/base/buf.h"
#include "common/base/id_table.h"
#include "common/ring/doorbell.h"
#include "natsd-front/account/sub.h"

#define ANNOUNCED_LINES_MAX ((size_t)1 << 30) /* bytes */

struct announced {
	struct doorbell bell; /* rung when `changed` becomes true */
	atomic_bool changed;
	pthread_mutex_t lock;
	struct id_table by_hash;
	struct buf lines;
	bool lost; /* a line is missing for lack of memory */
};

int announced_init(struct announced *, struct err *); /* of a zeroed struct; 0; -1 */
void announced_free(struct announced *);

bool announced_add(struct announced *, const struct sub *); /* false: no memory */
void announced_remove(struct announced *, const struct sub *);

/* announced_take - moves the new lines to *changes.  Unless `all` is NULL, it gets the whole set as
 * it is after them.  0; -1: either is incomplete. */
int announced_take(struct announced *, struct buf *changes, struct buf *all);

#endif
