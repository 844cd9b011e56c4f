/*
 * rate_limit - the limits of natsd.rate_limits at run time, and their arithmetic.  It has no clock and
 * knows no connection.  All workers charge the same limit, without a lock.
 *
 * A message costs time: 1 / msgs, and its size / bytes.  For each unit a limit keeps the time at which
 * all messages so far are paid off (GCRA).  A message is charged once, and may pass when those before
 * it are paid off except for the burst.  So waiting publishers form a queue, each knows its own time,
 * and a message of any size passes.
 *
 * Timers are coarse, and the first publisher to wake would take all that has become free since the
 * last tick.  So while n publishers contend, each is also paced to 1/n of the rate.  Pacing ends when
 * half of the burst is free, so a share that one of them leaves goes to the others.
 */
#ifndef FRONT_ACCOUNT_RATE_LIMIT_H
#define FRONT_ACCOUNT_RATE_LIMIT_H

#include <stdatomic.h>
#include <stdbool.h>

#include "common/options/rate_rule.h"

struct rate_limit {
	int64_t per_second[RATE_UNITS]; /* these two as in its rule */
	int64_t burst_ns;
	_Atomic int64_t paid_off_ns[RATE_UNITS]; /* monotonic clock */
	_Atomic uint32_t contenders;
	_Atomic uint32_t refs;	  /* generations of the settings that have it */
	_Atomic uint64_t held_us; /* of all publishers */
};

struct rate_limits { /* of one generation of the settings */
	struct rate_rules rules;
	struct rate_limit **at; /* [rules.n] */
};

struct rate_share { /* one publisher's part in a limit; starts zeroed */
	struct rate_limit *limit;
	int64_t paced_ns[RATE_UNITS];
	bool contends;
};

/* rate_limits_init - borrows from the option's text.  0; -1: the reason.  Free it either way. */
int rate_limits_init(struct rate_limits *, const char *option, struct err *);
void rate_limits_free(struct rate_limits *);

/* rate_limits_inherit - an unchanged limit goes on with its state.  Before any worker sees the new ones. */
void rate_limits_inherit(struct rate_limits *, const struct rate_limits *old);

/* rate_limits_find - NULL: there is none. */
struct rate_limit *rate_limits_find(const struct rate_limits *, enum rate_kind, struct str name);

/* rate_charge - for one message; returns when it may pass, which may be in the past. */
struct mono rate_charge(struct rate_share *, uint32_t bytes, struct mono now);

/* rate_contend - whether the publisher wants more than it gets.  False before the share is dropped. */
void rate_contend(struct rate_share *, bool);

#endif
