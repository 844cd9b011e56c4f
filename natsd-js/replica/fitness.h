/*
 * fitness - whether this server's copy of a stream can do its job, and what follows if it cannot.
 *
 * fitness_of is the only place that judges a copy.  Health, the status page and the diagnosis show its verdict.
 * An unfit copy reports its state to the other servers each second, so the meta leader places no consumer on it.
 * While a better copy is in contact, it *gives way*: it neither leads nor campaigns for the stream and its consumers,
 * and answers no direct get.  Without a better one it serves as far as it can.  A member that reports nothing counts as fit.
 */
#ifndef NATSD_JS_REPLICA_FITNESS_H
#define NATSD_JS_REPLICA_FITNESS_H

#include "natsd-js/catalog/nodes.h"

struct replica;

enum fitness { /* from best to worst */
	FITNESS_FIT,
	FITNESS_BEHIND,	    /* it lacks entries that its leader has committed */
	FITNESS_CUT_OFF,    /* it hears no leader, or leads without hearing a majority */
	FITNESS_UNINFORMED, /* its server cannot reach the meta leader, and so learns of no update */
	FITNESS_FULL,	    /* its disk is */
	FITNESS_FENCED,	    /* its files or the journal cannot be written */
	FITNESS_UNREADABLE, /* one of its blocks is, or its message ids */
	FITNESS_DAMAGED,    /* it has lost messages, or the record of removals */
	FITNESS_READS_HANG,
	FITNESS_WRITES_HANG,
	FITNESS_LOG_FAILS,   /* natsd-raft cannot keep its log */
	FITNESS_CATCHING_UP, /* it fetches messages.  From here on it applies nothing, so it can never lead its stream */
	FITNESS_UNDER_REPAIR,
	FITNESS_STOPPED, /* it cannot apply its next entry */
	FITNESS_OFFLINE,
};

/* fitness_of - at this moment; also of a stream without peers.  *reason, if asked for, is borrowed from the stream. */
enum fitness fitness_of(const struct js_stream *, const char **reason);

struct fitness_report {
	uint64_t peer;
	int64_t until;
	enum fitness state;
	uint64_t last_seq, last_lost, lost;
};

struct standing { /* of a stream's replica */
	enum fitness state;    /* that it acts on: a brief spell of some states does not count */
	int64_t differs_since; /* fitness_of has given another one; 0: it has not */
	int64_t gives_way_at, report_at;
	bool withdrawn; /* it answers no direct get */
};

struct stand_in { /* a replica that would give way leads for a while, because no better member was elected */
	int64_t until, span;
};

/* fitness_review - draws the consequences for a stream's replica or, after that, for a consumer's.
 * fitness_tend - also reports, and asks for repair.  It is due for all replicas while the cluster's `fitness_due` is set. */
void fitness_review(struct replica *);
void fitness_tend(struct replica *);

void fitness_take_report(struct request *, void *cluster);
struct fitness_report fitness_of_peer(const struct asset *stream, uint64_t peer); /* the asset may be NULL */

#endif
