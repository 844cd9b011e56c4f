/*
 * rate_limit - the limits of natsd.rate_limits at run time, and the order in which publishers pass
 * them.  It has no clock and knows no connection.  All workers use the same limit.
 *
 * A message costs time: 1 / msgs, and its size / bytes.  For each unit a limit keeps the time at
 * which the messages that have passed are paid off (GCRA).  The limit is open while that time is at
 * most the burst ahead.  A message passes when all limits of its publisher allow it, and is charged
 * to all of them at that moment.  So a message of any size passes, and one that waits costs nothing.
 *
 * A publisher that a limit holds becomes one of its contenders.  They take turns by virtual time:
 * each has a tag, which grows by the cost of its messages, and those with the lowest tags are in
 * turn.  A publisher that its user's limit holds is no contender for its account's.
 *
 * For a message that leaves half of the burst free, a contender may be several turns ahead, so that
 * one whose timer is late wastes nothing, and any number ahead of one that waits for its account.
 * Any other publisher then needs neither a turn nor a lock.
 */
#ifndef FRONT_ACCOUNT_RATE_LIMIT_H
#define FRONT_ACCOUNT_RATE_LIMIT_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>

#include "common/base/tree.h"
#include "common/options/rate_rule.h"

/* After a wait, a publisher stays a contender for so long, since more input may be in its socket. */
#define RATE_LINGER_NS (40 * NS_PER_MS)

struct rate_limit {
	int64_t per_second[RATE_UNITS]; /* these two as in its rule */
	int64_t burst_ns;
	_Atomic int64_t paid_off_ns[RATE_UNITS]; /* monotonic clock */
	_Atomic uint32_t contenders;		 /* the size of the queue */
	_Atomic uint32_t refs;			 /* generations of the settings that have it */
	_Atomic uint64_t held_us;		 /* of all publishers */

	pthread_mutex_t lock; /* of the rest; a user's limit is locked before an account's */
	struct tree queue;    /* of struct rate_share, by tag and arrival */
	int64_t entry_tag;    /* the lowest that a new contender gets */
	int64_t highest_tag;
	uint64_t arrivals;
};

struct rate_limits { /* of one generation of the settings */
	struct rate_rules rules;
	struct rate_limit **at; /* [rules.n] */
};

struct rate_share { /* one publisher's part in a limit */
	struct tree_node node;
	struct rate_limit *limit; /* NULL: there is none of this kind */
	int64_t tag;
	uint64_t arrival;
	struct mono leaves_at; /* of a contender; 0: its message is still waiting */
	bool contends;
	bool waits_elsewhere; /* it has its turn here, and the other limit holds it */
};

struct rate_publisher { /* starts zeroed; one thread at a time */
	struct rate_share shares[RATE_KINDS];
	enum rate_kind holder; /* the limit that has held it last */
};

/* rate_limits_init - borrows from the option's text.  0; -1: the reason.  Free it either way. */
int rate_limits_init(struct rate_limits *, const char *option, struct err *);
void rate_limits_free(struct rate_limits *);

/* rate_limits_inherit - an unchanged limit goes on with its state.  Before any worker sees the new ones. */
void rate_limits_inherit(struct rate_limits *, const struct rate_limits *old);

/* rate_limits_find - NULL: there is none. */
struct rate_limit *rate_limits_find(const struct rate_limits *, enum rate_kind, struct str name);

/* rate_set_limit - replaces one of the publisher's limits.  Set both to NULL before freeing it. */
void rate_set_limit(struct rate_publisher *, enum rate_kind, struct rate_limit *);

/* rate_admit - true: the message is charged and passes.  False: it must be offered again at *retry,
 * since other publishers may be waiting for this one to take its turn. */
bool rate_admit(struct rate_publisher *, uint32_t bytes, struct mono now, struct mono *retry);

/* rate_rest - for a publisher whose last message has passed: it stops contending where
 * RATE_LINGER_NS is over.  Returns when to call this again; 0: it is no contender. */
struct mono rate_rest(struct rate_publisher *, struct mono now);

#endif
