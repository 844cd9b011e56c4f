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

/* fitness_of - the present health of the local copy of a stream, replicated or not.  If `reason` is
 * not NULL, it gets a text that is borrowed from the stream. */
enum fitness fitness_of(const struct js_stream *, const char **reason);

/* fitness_has_fetched_most - whether the group has long had no leader, all the given servers are
 * still catching up or have yet to join, and this copy has the highest last sequence. */
bool fitness_has_fetched_most(const struct replica *, const struct peers *);

/* fitness_is_joining - whether a scale-up or move has added this copy, and it has yet to catch up. */
bool fitness_is_joining(const struct replica *);

/* fitness_may_lead - whether a stream's replica has caught up far enough (sync.h) to serve as the
 * leader now. */
bool fitness_may_lead(const struct replica *);

struct fitness_report {
	uint64_t peer;
	int64_t until;
	uint64_t last_seq;
	enum fitness state;
	bool lost_removals, unreconciled;
	struct loss_match losses;
};

struct standing { /* the health of a stream's replica, as it is acted on and reported */
	/* The copy's health as fitness_of judges it, except that some faults count only after they
	 * have lasted a while. */
	enum fitness state;
	/* Since when the copy's actual health has differed from `state`, which follows it with a
	 * delay; 0 if they agree. */
	int64_t differs_since;
	int64_t fit_at;	       /* when the copy last counted as healthy */
	int64_t gives_way_at, report_at;
	/* The sequence at which the next health report continues a list of lost messages that is
	 * too long for one. */
	uint64_t unlisted;
	bool reported_lag; /* the last report said that this copy lacks log entries */
	/* A scale-up or move has added this copy, which is still being filled.  That change may
	 * already have ended, since it waits only for a majority. */
	bool is_joining;
	enum { GETS_ANSWERED, GETS_AS_LEADER, GETS_NONE } direct_gets;
	/* Request for the stream state of members that do not report their lost messages. */
	struct call poll;
};

struct rival { /* back-off for a healthier copy that fails to become the leader */
	/* A healthier copy that has failed to become the leader is ignored until this time, so that
	 * this replica may lead.  `span` is that period's length in ns. */
	int64_t passed_over_until, span;
};

/* fitness_review - updates whether the replica campaigns and answers direct gets.  Review a
 * stream's replica before those of its consumers.
 * fitness_tend - also sends the health report and asks for repair.  It is called for all replicas
 * while the cluster's `fitness_due` is set. */
void fitness_review(struct replica *);
void fitness_tend(struct replica *);

void fitness_take_report(struct request *, void *cluster);
/* fitness_of_peer - the peer's latest report, or FITNESS_FIT if it has none that is still valid.
 * `stream` may be NULL. */
struct fitness_report fitness_of_peer(const struct asset *stream, uint64_t peer);

/* fitness_lag - how many messages the peer's copy is behind, by its own report.  The reference is
 * this copy or, without a leader, the most advanced one.  At least 1 while the peer lacks any log
 * entry. */
uint64_t fitness_lag(const struct replica *stream, uint64_t peer);

/* fitness_would_give_way - whether the peer's copy has a fault because of which it would return the
 * leadership to this server.  `r` is the replica of the stream or of one of its consumers. */
bool fitness_would_give_way(const struct replica *r, uint64_t peer);

/* fitness_last_repairable - the highest lost sequence that another member may hold; 0: none. */
uint64_t fitness_last_repairable(const struct replica *);

#endif
