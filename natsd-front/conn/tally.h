/*
 * tally - what the clients of each account did, for /accstatz and /metrics: counted without a cost
 * per message.
 *
 * A connection has its own counters; a worker keeps by account what those did that are gone, or
 * moved on to another account.  Both are one thread's, so that a sum of the two never goes down.
 * Without memory what is gone is not counted; nothing else depends on it.
 *
 * The worker of the connection.
 */
#ifndef FRONT_TALLY_H
#define FRONT_TALLY_H

#include <stdbool.h>
#include <stdint.h>

struct account;
struct conn;
struct worker;

enum { TALLY_GATEWAYS, TALLY_ROUTES, TALLY_LEAFS, TALLY_LINKS };

struct tally_flow {
	uint64_t msgs, bytes;
};

struct tally {
	uint64_t in_msgs, in_bytes, out_msgs, out_bytes;
	uint64_t slow_consumers;
	struct tally_flow linked_in[TALLY_LINKS], linked_out[TALLY_LINKS]; /* shares of the above */
};

/* tally_of - what the worker keeps for that account; NULL: no memory. */
struct tally *tally_of(struct worker *, const struct account *);

/* tally_join - what it did until now was not for its account.  tally_leave - it is its account's no
 * longer, or is gone. */
void tally_join(struct conn *);
void tally_leave(struct conn *);

/* tally_link - a message from or to another server, whose link may carry many accounts. */
void tally_link(const struct conn *, const struct account *, bool out, uint64_t bytes);

/* tally_slow - a slow consumer of that account. */
void tally_slow(struct worker *, const struct account *);

/* tally_sum - of all accounts, into out[n], by number; those from n on are left out. */
void tally_sum(const struct worker *, struct tally *out, uint32_t n);

#endif
