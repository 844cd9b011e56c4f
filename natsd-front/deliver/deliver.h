/*
 * deliver - from a published message to everybody who hears it.
 *
 * The publisher's worker matches (through its cache), writes to its own connections, and puts one
 * record per other worker into the ring there, with the handles of all its receivers.  Roles get a
 * frame through this worker's own ring.  Of each queue group one member is chosen (queue.h).  The
 * worker that finds nobody left tells the publisher's worker (client.md 9.4, 9.5).
 *
 * All of a publisher's messages for one worker take one ring, so they arrive in order.
 */
#ifndef FRONT_DELIVER_H
#define FRONT_DELIVER_H

#include <stdbool.h>
#include <stdint.h>

#include "natsd-front/worker/local.h"
#include "natsd-front/base/msg.h"

struct account;
struct conn;
struct delivery;
struct fan;
struct sub;
struct worker;

struct interest_query {
	struct str subject, queue;
	bool exact;    /* only a subscription to this very subject, in this queue group, counts */
	bool streamed; /* behind a stream import, where no other import is followed */
};

/*
 * What a kind of subscription does with a message, on the publisher's worker.  SUB_CONN has no
 * entries: its messages go to the connection's worker, and there through its struct conn_kind.
 */
struct sub_ops {
	/* False: not taken. */
	bool (*take)(struct delivery *, struct sub *);
	/* Whether publishers to this subject have to wait for a role.  NULL: never. */
	bool (*must_wait)(struct worker *, const struct sub *, struct str subject);
	/* Whether it counts for deliver_has_interest().  NULL: by its own subject and queue. */
	bool (*has_interest)(struct worker *, const struct sub *, const struct interest_query *);
};

enum deliver_result {
	DELIVER_NOBODY, /* nobody took it */
	DELIVER_TAKEN,
};

/* deliver - publisher is NULL for the internal sources and for other servers. */
enum deliver_result deliver(struct worker *, struct account *, const struct msg *,
    struct conn *publisher);

/* deliver_remote_take - the struct sub_ops of SUB_REMOTE. */
bool deliver_remote_take(struct delivery *, struct sub *);

/* deliver_to_outlet - to the server behind one link, whatever it subscribes to. */
void deliver_to_outlet(struct worker *, struct account *, const struct msg *,
    struct conn *publisher, struct outlet);

/* deliver_must_wait - among those who would hear this subject is a role that is away or full. */
bool deliver_must_wait(struct worker *, struct account *, struct str subject);

/* deliver_has_interest - whether somebody subscribes to a subject, also by way of an import. */
bool deliver_has_interest(struct worker *, struct account *, const struct interest_query *);

/* deliver_nobody - the 503 status to a publisher that asked for it and listens on reply with one of
 * its first subs_made subscriptions. */
void deliver_nobody(struct worker *, struct conn *publisher, struct str subject, struct str reply,
    uint64_t subs_made);

/* deliver_record - any record from another worker. */
void deliver_record(struct worker *, const struct ring_rec *);

/* deliver_discard - a record that nobody will look at any more: gives up the blob that it holds. */
void deliver_discard(const struct ring_rec *);

struct fan *fan_new(unsigned nworkers);
void fan_free(struct fan *, unsigned nworkers);

#endif
