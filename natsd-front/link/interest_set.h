/*
 * interest_set - the subscriptions of each account as other servers are told of them: counted by
 * subject, queue group and source (enum interest_source in account/sub.h).
 *
 * The entry without an origin counts all of them.  Those of leaf nodes (INTEREST_LEAF, _HUB and
 * _ROUTED_LEAF) are counted once more, in an entry for their cluster, which is "_" if it has no name.
 * A subscription to an imported stream also counts in the exporting account, that of a leaf node
 * with the origin "_".
 *
 * The functions take the lock of struct links.  Links report their subscriptions directly, and all others through
 * account/sub_log.h.  ROUTE_WORKER applies that log, unless a worker needs it sooner for a link of its own.
 */
#ifndef FRONT_LINK_INTEREST_SET_H
#define FRONT_LINK_INTEREST_SET_H

#include "natsd-front/conn/server_link.h"
#include "natsd-front/image/image.h"
#include "natsd-front/link/links.h"

#define INTEREST_BIT(source) (1u << (source))

struct interest_key {
	struct account *account;
	struct str origin, subject, queue;
};

struct interest_counts {
	uint64_t by[INTEREST_SOURCES]; /* subscriptions; in a queue group, members */
};

struct interest_change {
	struct interest_key key;
	enum interest_source source;
	int64_t delta;
	bool is_withdrawal;		       /* the subscription is SUB_WITHDRAWN */
	const struct server_link *link;	       /* that reported it; NULL: none, or imported */
	struct worker *by;		       /* on whose thread it is made */
	struct interest_counts all, of_origin; /* afterwards */
};

/*
 * An observer with `collect` is told of each change at once, on any worker, and leaves post for its links.
 * The others are told on ROUTE_WORKER, in order but perhaps later.  The set may then be ahead of the change, so a link
 * that has walked it may hear again what it knows.  `changed` runs under the lock.
 */
struct interest_observer {
	struct interest_observer *next;
	unsigned sources; /* INTEREST_BITs; routes and gateways count only if somebody asks */
	void (*changed)(void *ctx, const struct interest_change *); /* must not change the set */
	void (*collect)(void *ctx, struct worker *);		     /* sends the post of its links */
	void *ctx;
};

/* interest_observe - for good.  If there are links already, link_report_subs() has to follow for each. */
void interest_observe(struct links *, struct interest_observer *);

/*
 * interest_update - afterwards this worker's links have been sent every change that was reported before the call.
 *	It takes no lock if there is none.  Call it before a link starts to get changes, and then
 *	interest_walk, which visits all entries of an account, with origin or without.
 * interest_collect - sends the worker's post, and wakes those for whom it has left some.  At the end of each turn;
 *	a server without links is fine.
 */
void interest_update(struct worker *);
void interest_collect(struct worker *);
void interest_walk(struct links *, struct account *,
    void (*fn)(void *ctx, const struct interest_key *, const struct interest_counts *), void *ctx);

/* interest_get - the caller holds the lock, also for interest_unnamed. */
struct interest_counts interest_get(struct links *, const struct interest_key *);
uint64_t interest_sum(const struct interest_counts *, unsigned sources);

/* interest_unnamed - of the leaf nodes in these counts of that key, those without a cluster. */
uint64_t interest_unnamed(struct links *, struct interest_key, const struct interest_counts *);

/* interest_add - applies key, source, delta, link and by of the change. */
void interest_add(struct links *, struct interest_change *);

/* interest_swap_imports - just before the worker goes from one set of imports to another; either
 * may be NULL.  `importer` owns both; NULL: they are those of all accounts. */
void interest_swap_imports(struct worker *, struct account *importer, const struct imports *from,
    const struct imports *to);

/*
 * Through a hand-over.  The successor builds its set from the subscriptions that it has accepted, while links->is_inheriting.
 * interest_set_pack - any thread.  interest_set_unpack - notes what was announced.  0; -1: the reason.
 * interest_set_serve - tells the observers where the two differ, and ends the silence.
 */
void interest_set_pack(struct links *, struct image_out *);
int interest_set_unpack(struct links *, const struct image_announced *, struct err *);
void interest_set_serve(struct links *);

int interest_set_init(struct links *); /* 0; -1: no memory */
void interest_set_free(struct links *);

#endif
