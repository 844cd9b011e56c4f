/*
 * timer - exact timers in a binary heap.  Times are nanoseconds of the monotonic clock.
 */
#ifndef NATSD_JS_CORE_TIMER_H
#define NATSD_JS_CORE_TIMER_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/heap.h"

#define TIMER_NEVER INT64_MAX

struct timer { /* a member of its owner, who sets `fire` */
	void (*fire)(struct timer *);
	int64_t at;
	uint32_t place; /* in the heap, from 1; 0: not set */
	bool local;	/* it may fire while its lane is forked */
};

struct timers { /* zeroed: empty */
	struct heap heap;
};

/* later - at + ns, or TIMER_NEVER if that is out of range: clients choose most durations. */
static inline int64_t
later(int64_t at, int64_t ns)
{
	int64_t sum;

	if (__builtin_add_overflow(at, ns, &sum))
		return (ns > 0 ? TIMER_NEVER : INT64_MIN);
	return (sum);
}

struct clocks { /* read at one moment */
	int64_t wall, now;
};

/* clocks_shift - what turns the wall times of a record into monotonic ones, given the writer's wall time.  A record
 * from the future counts as written now, so that no wait outlasts its own length. */
static inline int64_t
clocks_shift(struct clocks c, int64_t written)
{
	return (c.now - (written > c.wall ? written : c.wall));
}

static inline int64_t
earlier_of(int64_t a, int64_t b)
{
	return (a < b ? a : b);
}

void timer_set(struct timers *, struct timer *, int64_t at); /* TIMER_NEVER stops it */
void timer_stop(struct timers *, struct timer *);	     /* fine when it is not set */

/* timer_advance - sets it, unless it is set to an earlier time. */
void timer_advance(struct timers *, struct timer *, int64_t at);

/* timers_next - when the first timer is due.  timers_fire - stops that timer and calls it. */
int64_t timers_next(const struct timers *);
bool timers_next_is_local(const struct timers *);
void timers_fire(struct timers *);
void timer_fire_if_due(struct timers *, struct timer *, int64_t now); /* ahead of earlier ones */
void timers_free(struct timers *);

#endif
