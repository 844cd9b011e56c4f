/*
 * verdict - the states of a copy of a stream, and those of them that its store causes.
 *
 * Nothing else judges the disk.  fitness_of (replica/fitness.h) adds the states that a replica's group causes.
 */
#ifndef NATSD_JS_STREAM_VERDICT_H
#define NATSD_JS_STREAM_VERDICT_H

#include <stdbool.h>
#include <stdint.h>

struct js_stream;

enum fitness { /* from best to worst */
	FITNESS_FIT,
	FITNESS_UNINFORMED, /* its server cannot reach the meta leader, and so learns of no update */
	FITNESS_BEHIND,	    /* it lacks entries that its leader has committed */
	FITNESS_CUT_OFF,    /* it hears no leader, or leads without hearing a majority */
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

struct verdict {
	enum fitness state;
	const char *reason;   /* borrowed from the stream; NULL: it is fit */
	int64_t since;	      /* monotonic; 0: not known */
	bool records_nothing; /* of a full or fenced one: not even a delivery */
};

/* verdict_on_store - the worst state that the store causes.
 * verdict_on_writing - fit, full or fenced, also while a worse state holds. */
struct verdict verdict_on_store(const struct js_stream *);
struct verdict verdict_on_writing(const struct js_stream *);

static inline struct verdict
verdict_of(enum fitness state, const char *reason)
{
	return ((struct verdict){ .state = state, .reason = reason });
}

#endif
