/*
 * candidacy - who may lead a stream or a consumer, as a pure function.
 *
 * One table turns a replica's own health (its *claim*) and that of the other members (its
 * *contest*) into whether it campaigns and serves (its *stance*).  fitness.c gathers the facts, and
 * tells natsd-raft the stance.  docs/internals/replication.md shows the table.
 */
#ifndef NATSD_JS_REPLICA_CANDIDACY_H
#define NATSD_JS_REPLICA_CANDIDACY_H

#include "natsd-js/replica/sync.h"
#include "natsd-js/stream/verdict.h"

enum claim {
	CLAIM_FULL, /* the copy is healthy, or Raft alone is to decide whether it leads */
	/* The copy applies its log, but has a fault that another copy may not have. */
	CLAIM_IMPAIRED,
	/* The copy has caught up by fetching messages, but has yet to learn the leader's
	 * deduplication ids and which messages the leader has deleted. */
	CLAIM_UNRECONCILED,
	/* The copy cannot apply its Raft log, and so cannot serve.  It may still have to be elected
	 * to pass that log on, if no other member's is long enough to win. */
	CLAIM_LOG_ONLY,
	CLAIM_NONE,
	CLAIMS
};

/* The CONTEST_VACANT* values apply once the group has had no leader for some seconds. */
enum contest {
	/* No healthier copy is reachable, or the healthier one has recently failed to be
	 * elected. */
	CONTEST_UNRIVALLED,
	CONTEST_OUTRANKED,
	/* The group has no leader.  Another member has a complete copy of the stream, and could
	 * lead once its Raft log is up to date. */
	CONTEST_VACANT,
	/* The group has no leader, and the other members that could lead have not finished catching
	 * up: they have the messages, but may lack deduplication ids and may still hold messages
	 * that the last leader deleted. */
	CONTEST_VACANT_UNRECONCILED,
	CONTEST_VACANT_ALONE, /* The group has no leader, and no other member could lead. */
	CONTESTS
};

enum stance {
	STANCE_CANDIDATE, /* the replica campaigns, and serves if it is elected */
	/* The replica does not campaign.  If it leads, it serves only until another member takes
	 * over. */
	STANCE_YIELDING,
	/* The replica does not serve.  It campaigns only to replicate its log to the others, or to
	 * make a learner with more messages a member. */
	STANCE_RELAY,
	STANCE_OBSERVER, /* the replica neither campaigns nor serves */
};

struct claimant { /* the facts about a stream's replica that decide whether it may lead */
	enum fitness state;
	/* Whether the copy has caught up far enough to lead (sync.h).  A copy that may lead only as
	 * a last resort has CANDIDACY_FULL here once fitness_may_lead() allows it to.  A failed
	 * replica always has CANDIDACY_NONE. */
	enum candidacy candidacy;
	/* The group began from this copy, whose messages the Raft log does not describe yet. */
	bool is_founder;
};

enum claim candidacy_claim(struct claimant);
enum stance candidacy_stance(enum claim, enum contest);

#endif
