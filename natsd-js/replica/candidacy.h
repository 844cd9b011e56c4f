/*
 * candidacy - who may lead a stream or a consumer, as a pure function.
 *
 * A replica's own state gives it a *claim*, and the other members make up its *contest*.  One table turns the two into its *stance*.
 * fitness.c gathers the facts, and tells natsd-raft the stance.  docs/internals/replication.md shows the table.
 */
#ifndef NATSD_JS_REPLICA_CANDIDACY_H
#define NATSD_JS_REPLICA_CANDIDACY_H

#include "natsd-js/replica/sync.h"
#include "natsd-js/stream/verdict.h"

enum claim {
	CLAIM_FULL,	    /* it is fit, or natsd-raft alone has to decide */
	CLAIM_IMPAIRED,	    /* it applies its log, but another copy may serve better */
	CLAIM_UNRECONCILED, /* it would have to lead without the ids and removals that it lacks */
	CLAIM_LOG_ONLY,	    /* it applies nothing, but its log may be the only one that can win */
	CLAIM_NONE,
	CLAIMS
};

enum contest {
	CONTEST_UNRIVALLED, /* no better copy is in contact, or it has lately failed to be elected */
	CONTEST_OUTRANKED,
	/* No leader has been elected for some seconds. */
	CONTEST_VACANT,		      /* a reconciled member could lead, if it had the log */
	CONTEST_VACANT_UNRECONCILED, /* only an unreconciled one could */
	CONTEST_VACANT_ALONE,	      /* no other could */
	CONTESTS
};

enum stance {
	STANCE_CANDIDATE, /* it campaigns, and serves if it is elected */
	STANCE_YIELDING,	/* it does not campaign, and serves only until it has handed over */
	STANCE_RELAY,	/* it campaigns only to pass its log on, and does not serve */
	STANCE_OBSERVER,	/* it neither campaigns nor serves */
};

struct claimant { /* a stream's replica */
	enum fitness state;
	enum candidacy candidacy; /* of its stage; full once it is the last resort, none if it has failed */
	bool is_founder;	  /* it has messages that the group's log does not describe yet */
};

enum claim candidacy_claim(struct claimant);
enum stance candidacy_stance(enum claim, enum contest);

#endif
