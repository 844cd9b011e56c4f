/*
 * timer - the scheduler: work runs at a time, or when the event happens that it waits for.
 *
 * Times are nanoseconds of the monotonic clock.  A timer whose work is unfinished (base/result.h) calls timer_resume().
 * Whoever ends a reason to wait calls js_signal(), and the turn passes those events to timers_wake().  An event does
 * not say which stream it concerns, so woken work checks again, as with a condition variable.  No wait lasts longer
 * than WAIT_LIMIT_NS, so that a forgotten signal costs only time.  Builds with kill points abort on one (check.c).  Work that
 * also has a deadline must therefore name it, with timer_advance().
 */
#ifndef NATSD_JS_CORE_TIMER_H
#define NATSD_JS_CORE_TIMER_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

#include "common/base/heap.h"
#include "common/base/mono.h"
#include "common/base/result.h"

#define TIMER_NEVER INT64_MAX
#define WAIT_LIMIT_NS (100 * NS_PER_MS)
#define CROWD_SIZE 16u		      /* waiters that a frequent event wakes at once */
#define CROWD_DELAY_NS (5 * NS_PER_MS) /* after which the others follow */
#define EVENT_SETS (2u * WAIT_PEER / WAIT_ROOM)

struct timer { /* a member of its owner, who sets `fire` */
	void (*fire)(struct timer *);
	int64_t at;
	uint32_t place; /* in the heap, from 1; 0: not set */
	bool local;	/* it may fire while its lane is forked */
	uint8_t events; /* any of these makes it due before its time */
	bool at_limit;	/* only WAIT_LIMIT_NS has set its time */
#ifdef NATSD_KILLPOINTS
	int64_t deadline; /* the earliest time that its owner has asked for; 0: none */
#endif
	TAILQ_ENTRY(timer) link;
};

struct timers { /* zeroed: empty */
	struct heap heap;
	uint32_t waiting;
	const struct timer *doubted; /* the limit has fired it, and it has not waited again */
	struct waiters {
		TAILQ_HEAD(, timer) list; /* the oldest first */
		uint32_t count;
		uint32_t woken; /* an event has happened for so many, and they are not due yet */
	} waiters[EVENT_SETS];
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

void timer_set(struct timers *, struct timer *, int64_t at); /* ends a wait; TIMER_NEVER stops it */
void timer_stop(struct timers *, struct timer *);	     /* fine when it is not set */

/* timer_advance - sets it, unless it is set to an earlier time. */
void timer_advance(struct timers *, struct timer *, int64_t at);

/*
 * timer_resume - after work that has ended with this result.  The timer fires in the next turn, or after the event,
 *	or WAIT_LIMIT_NS after a failure.  An earlier time and other events stay in force.  RESULT_OK sets nothing.
 * timer_wait - the same for any of a set of events.
 * timers_wake - makes the timers due that wait for one of the events.  Those beyond the slice follow in the next calls.
 *	A busy server has WAIT_ROOM and WAIT_PEER in every turn, so a crowd that waits only for those is delayed.
 */
void timer_resume(struct timers *, struct timer *, enum result, int64_t now);
void timer_wait(struct timers *, struct timer *, unsigned events, int64_t now);
void timers_wake(struct timers *, unsigned events, int64_t now);

/* timers_next - when the first timer is due.  timers_fire - stops that timer and calls it.
 * It returns the events that the work has waited for, if the limit alone has woken it and yet it waits no more. */
int64_t timers_next(const struct timers *);
bool timers_next_is_local(const struct timers *);
unsigned timers_fire(struct timers *, int64_t now);
const struct timer *timers_first(const struct timers *);
void timers_free(struct timers *);

#endif
