/*
 * trouble - what a fault can excuse: which harms, for which streams, and from when to when.
 *
 * A trouble begins with its fault.  It outlasts the fault until the cluster has been seen whole again
 * (work/healing.c), and excuses nothing that begins after that.
 */
#ifndef SIM_CLUSTER_TROUBLE_H
#define SIM_CLUSTER_TROUBLE_H

#include <stdbool.h>
#include <stdint.h>

#include "tests/sim/cluster/shim/lockstep.h"

enum harm {
	INTERRUPTS = 1 << 0,	/* it ends transfers, and delays deliveries */
	CAUSES_ERRORS = 1 << 1, /* valid requests may be refused */
	LOSES_REPLIES = 1 << 2, /* and deliveries; replicas may be behind */
	TAKES_MEMORY = 1 << 3,	/* of a server, with its deliveries that were not synced */
	WRONG_CLOCK = 1 << 4,
	HOLDS_MESSAGES = 1 << 5, /* a route may bring them seconds later */
	TAKES_SPACE = 1 << 6,
	DAMAGES_DATA = 1 << 7,
	CAUSES_EVICTIONS = 1 << 8, /* in the streams that may evict early */
	BLOCKS_REMOVALS = 1 << 9,  /* that need an unreadable block */

	ANY_HARM = (1 << 10) - 1,
};

/* Sets of servers have a bit for each, and one for the leadership of the meta group. */
#define META_LEADER (1u << SERVERS_MAX)
#define ALL_SERVERS (META_LEADER - 1)

/* A stream, with the streams that it feeds or is fed by. */
struct scope {
	uint32_t account;
	unsigned servers; /* that have had a copy of one of them */
};

struct trouble {
	struct trouble *next;
	unsigned fault; /* its number */
	unsigned harms;
	unsigned servers;	   /* it affects only what involves one of them, */
	uint32_t account;	   /* only this account, unless that is 0, */
	const struct scope *scope; /* and only these streams, unless that is NULL */
	bool is_latent;		   /* natsd may meet it at any later time, so it never heals */
	int64_t began_at, ended_at, healed_at; /* NEVER: not yet */
};

extern struct trouble *troubles;

/* NOLINTNEXTLINE(bugprone-macro-parentheses): t is a name that it declares */
#define EACH_TROUBLE(t) for (struct trouble *t = troubles; (t) != NULL; (t) = (t)->next)

/* trouble_begin - copies it.  troubles_end - the fault with that number is over. */
void trouble_begin(const struct trouble *);
void troubles_end(unsigned fault);

/* trouble_affects - those streams (NULL: any), when they are used through the servers `via`. */
bool trouble_affects(const struct trouble *, const struct scope *, unsigned via);

/* first_trouble - the first moment from `from` on at which a trouble with one of those harms affects them; NEVER. */
int64_t first_trouble(const struct scope *, unsigned via, unsigned harms, int64_t from);

/* last_trouble - the end of the last such trouble that began by then; 0. */
int64_t last_trouble(const struct scope *, unsigned via, unsigned harms, int64_t by);

/* is_troubled - at some moment from `from` to `to`. */
static inline bool
is_troubled(const struct scope *scope, unsigned via, unsigned harms, int64_t from, int64_t to)
{
	return (first_trouble(scope, via, harms, from) <= to);
}

#endif
