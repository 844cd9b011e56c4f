/*
 * model - what clients did to a stream and saw of it, and whether a correct stream explains that.
 *
 * It knows nothing of natsd or its protocol.  Clients record three things: messages, removals and
 * readings, each with the time at which it was asked for and answered.  A request takes effect at
 * some moment in between, or at any later one or never if it has no answer.
 *
 * From that the check derives for each message when it was stored at the latest, when it may first
 * have been removed, and when it must have been.  Every reading has to agree with those bounds.  So
 * a violation is certain.  Readings also narrow the bounds, so that a later one can show no older state:
 *
 *	a reading that		proves that
 *	shows a message		all lower sequences are stored, and no removal that was answered before has taken it
 *	misses a message	it is gone, and so are the lower sequences of the only removal that can have taken it
 *
 * The check does not search for one order of all requests, so it can miss a violation among concurrent removals.
 * consumer.h adds the timing of deliveries, and world/rules.h lists the rules.
 */
#ifndef SIM_CLUSTER_MODEL_H
#define SIM_CLUSTER_MODEL_H

#include <stdbool.h>
#include <stdint.h>

#include "tests/sim/cluster/model/trouble.h"
#include "tests/sim/cluster/world/trace.h"

#define ANY_KEY UINT32_MAX
#define NO_SEQ UINT64_MAX

/* What a stream does with a message that would exceed a limit. */
enum discard {
	DISCARD_OLD,
	DISCARD_NEW,	     /* it refuses it, but max_per_key still removes the oldest of the key */
	DISCARD_NEW_PER_KEY, /* it always refuses it */
	DISCARDS,
};

enum limit { NO_LIMIT, MAX_MESSAGES, MAX_BYTES, MAX_PER_KEY };

struct message {
	struct message *next; /* of its stream, in the order in which they were first sent */
	struct history *history;
	unsigned number; /* of the run */
	uint32_t key;	 /* stands for its subject */
	uint32_t bytes;	 /* of its payload */
	uint32_t size;	 /* as max_bytes counts it */
	const char *headers; /* "Key: value\r\n" for each */
	bool rolls_up;			      /* it replaces all earlier ones of its key */
	int64_t ttl_ns;			      /* 0: none */
	uint64_t expects_seq, expects_key_seq; /* as the last of the stream, of its key; NO_SEQ */
	struct message *batch;		      /* the first of its atomic batch; NULL */
	struct message *stored_before;	      /* the next of its fast batch, if both are confirmed */
	unsigned attempts, refusals;
	int64_t sent_at;
	enum limit exceeds; /* as a refusal has said ... */
	int64_t exceeds_at; /* ... then */

	uint64_t seq;		 /* 0: unknown */
	int64_t stored_by;	 /* when it was first seen or acknowledged */
	int64_t time;		 /* that the stream gave it; 0: unknown */
	unsigned deliveries;	 /* the highest count that one has shown */
	int64_t first_delivered_at; /* NEVER */
	int64_t delivered_at;	 /* the last time */
	bool may_be_acknowledged;
	bool may_be_uncounted;	 /* a power cut may have taken that delivery back */
	int64_t ack_confirmed_at; /* NEVER */
	int64_t pulled_at;	  /* when the pull for the highest count was sent */
	uint64_t copy_seq;	  /* of its dead letter, or its copy by a source; 0: none was seen */
	int64_t copy_time;

	/* Derived by the check: */
	int64_t present_at;   /* when the last linearizable reading that shows it was sent */
	int64_t expirable_at; /* by its TTL, or the limit of the stream */
	int64_t removable_at; /* otherwise than by a later message of its key */
	int64_t replaceable_at;
	int64_t gone_by;
	const char *why_gone;
};

enum outcome { UNANSWERED, SUCCEEDED, REFUSED };

/*
 * A request that removes the messages of a key and a range of sequences, but for the last `keep`.
 */
struct removal {
	struct removal *next;
	unsigned request;
	uint32_t key;
	uint64_t first_seq, last_seq;
	unsigned keep;
	bool is_exact;	  /* it succeeds only if it removes its one message */
	bool erases;	  /* the stream's other requests wait for its answer */
	bool is_deferred; /* it takes effect some time after its answer */
	enum outcome outcome;
	int64_t sent_at, answered_at;
};

/* A reply which says that `found` is there, and no message of a key and a range of sequences. */
struct reading {
	struct reading *next;
	unsigned request;
	enum rule rule;	       /* RULE_NONE: a missing message is lost, and a wrong one has returned */
	bool has_excuse;       /* for anything that it shows */
	struct message *found; /* may be NULL */
	uint32_t key;
	uint64_t first_seq, last_seq;
	bool is_last;	       /* the range reaches the end of that key */
	bool may_be_stale;     /* it shows some earlier state */
	uint64_t stored_up_to; /* that state has had all sequences up to this one */
	int64_t transfer_end;  /* of a backup, which leaves out what is erased until then; 0 for other readings */
	int64_t sent_at, answered_at;
};

struct history {
	const char *name;
	struct scope *scope;
	unsigned max_messages, max_per_key, max_bytes; /* 0: no limit */
	enum discard discard;
	bool may_evict_early; /* any message, during a trouble that CAUSES_EVICTIONS */
	bool removes_acknowledged;
	struct message *messages, *last_message;
	struct removal *removals;
	struct reading *readings;
	struct consumer *consumers;
};

/*
 * These three copy the record, and set the time to now: of sending, but for a reading of its
 * answer.
 */
struct message *history_add_message(struct history *, const struct message *);
struct removal *history_add_removal(struct history *, const struct removal *);
struct reading *history_add_reading(struct history *, const struct reading *);

/* message_numbered - NULL: there is none. */
struct message *message_numbered(uint64_t number);

/* history_find - the message that is known to have this sequence; NULL. */
struct message *history_find(const struct history *, uint64_t seq);

/* message_has_seq - the reply to that request says so. */
void message_has_seq(struct message *, uint64_t seq, unsigned request);

/* message_has_time - likewise. */
void message_has_time(struct message *, int64_t time, unsigned request);

/* message_delivered - for the count-th time, to a pull request that was sent then. */
void message_delivered(struct message *, unsigned count, int64_t pulled_at, unsigned request);

/* history_check - is_complete: the whole stream has been read since its last message was sent. */
void history_check(struct history *, bool is_complete);

#endif
