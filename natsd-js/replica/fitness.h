/*
 * fitness - whether this server's copy of a stream can do its job, and what follows if it cannot.
 *
 * fitness_of is the only place that judges a copy.  Health, the status page and the diagnosis show its verdict.
 * An unfit copy reports its state to the other servers each second, so the meta leader places no consumer on it.
 * While a better copy is in contact, it *gives way*: it neither leads nor campaigns for the stream and its consumers,
 * and answers no direct get.  Without a better one it serves as far as it can.  A member that reports nothing counts as fit,
 * so a copy that is cut off from a majority answers no direct get either.  candidacy.h has the table of who may lead.
 */
#ifndef NATSD_JS_REPLICA_FITNESS_H
#define NATSD_JS_REPLICA_FITNESS_H

#include "natsd-js/catalog/nodes.h"
#include "natsd-js/replica/loss_match.h"
#include "natsd-js/stream/verdict.h"

struct replica;

/* fitness_of - at this moment; also of a stream without peers.  *reason, if asked for, is borrowed from the stream. */
enum fitness fitness_of(const struct js_stream *, const char **reason);

/* fitness_has_fetched_most - all these servers catch up without a leader, and this one has come furthest. */
bool fitness_has_fetched_most(const struct replica *, const struct peers *);

/* fitness_may_lead - by the stage of a stream's replica. */
bool fitness_may_lead(const struct replica *);

struct fitness_report {
	uint64_t peer;
	int64_t until;
	uint64_t last_seq;
	enum fitness state;
	bool lost_removals, unreconciled;
	struct loss_match losses;
};

struct standing { /* of a stream's replica */
	enum fitness state;    /* that it acts on: a brief spell of some states does not count */
	int64_t differs_since; /* fitness_of has given another one; 0: it has not */
	int64_t fit_at;	       /* when it last was */
	int64_t gives_way_at, report_at;
	uint64_t unlisted; /* see loss_match_write */
	bool reported_lag; /* its last report has said that it lacks entries */
	enum { GETS_ANSWERED, GETS_AS_LEADER, GETS_NONE } direct_gets;
	struct call poll; /* of the members that do not report their losses */
};

struct rival { /* a better copy */
	int64_t passed_over_until, span; /* it was not elected, so this replica may lead meanwhile */
};

/* fitness_review - draws the consequences for a stream's replica or, after that, for a consumer's.
 * fitness_tend - also reports, and asks for repair.  It is due for all replicas while the cluster's `fitness_due` is set. */
void fitness_review(struct replica *);
void fitness_tend(struct replica *);

void fitness_take_report(struct request *, void *cluster);
struct fitness_report fitness_of_peer(const struct asset *stream, uint64_t peer); /* the asset may be NULL */

/* fitness_lag - the messages that a member's copy is behind by its own report: behind this one or, without a leader, behind the
 * fullest.  At least 1 while it lacks any entry. */
uint64_t fitness_lag(const struct replica *stream, uint64_t peer);

/* fitness_last_repairable - the highest lost sequence that another member may hold; 0: none. */
uint64_t fitness_last_repairable(const struct replica *);

#endif
