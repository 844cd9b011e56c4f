/*
 * timer - the scheduler: runs work at a given time, or when an awaited event occurs.
 *
 * Times are nanoseconds of the monotonic clock.  Work that cannot finish passes its result, such as
 * WAIT_ROOM (base/result.h), to timer_resume().  Code that removes the obstacle calls js_signal(),
 * and the event loop then calls timers_wake().  An event does not say which stream it concerns, so
 * woken work checks again, as with a condition variable.
 *
 * Every wait times out after WAIT_LIMIT_NS, so a forgotten js_signal() only causes a delay.  Builds
 * with kill points abort if they detect a forgotten signal (check.c).  So work that has a deadline
 * must set it with timer_advance(), and not rely on that timeout.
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
/* The most timers that one WAIT_ROOM or WAIT_PEER event wakes at once; the rest are delayed. */
#define CROWD_SIZE 16u
/* When an event wakes more than CROWD_SIZE timers, the rest fire this much later. */
#define CROWD_DELAY_NS (5 * NS_PER_MS)
#define EVENT_SETS (2u * WAIT_PEER / WAIT_ROOM)

struct timer { /* embedded in the object that it serves, which sets `fire` */
	void (*fire)(struct timer *);
	int64_t at;
	uint32_t place; /* position in the heap, from 1; 0: the timer is not set */
	bool local;	/* may fire on a parallel stream thread, not only on the hub thread */
	uint8_t events; /* WAIT_* events that make the timer due before `at` */
	/* The timer waits for an event, and `at` is only the timeout of that wait. */
	bool at_limit;
#ifdef NATSD_KILLPOINTS
	int64_t deadline; /* the earliest time that its owner has asked for; 0: none */
#endif
	TAILQ_ENTRY(timer) link;
};

struct timers { /* zeroed: empty */
	struct heap heap;
	uint32_t waiting;
	/* For invariant checks: the timer being fired because its wait for an event timed out.  If
	 * its work goes on without waiting again, some code forgot to report the event
	 * (js_signal). */
	const struct timer *doubted;
	struct waiters {
		TAILQ_HEAD(, timer) list; /* the oldest first */
		uint32_t count;
		uint32_t woken; /* timers in `list` that have had their event but are not due yet */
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

struct clocks { /* the wall clock and the monotonic clock, read at the same moment */
	int64_t wall, now;
};

/*
 * clocks_shift - the offset to add to a stored record's wall times to get monotonic times.
 * `written` is the wall time at which it was stored.  A record from the future counts as written
 * now, so that a clock that was set back prolongs no wait.
 */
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

/* timer_set - sets the time, and cancels any wait for events.  TIMER_NEVER stops the timer. */
void timer_set(struct timers *, struct timer *, int64_t at);
void timer_stop(struct timers *, struct timer *);	     /* harmless if the timer is not set */

/* timer_retry_at - timer_set for work that has failed, which therefore has missed no event. */
void timer_retry_at(struct timers *, struct timer *, int64_t at);

/* timer_advance - sets the timer to `at`, unless it is already set to an earlier time. */
void timer_advance(struct timers *, struct timer *, int64_t at);

/*
 * timer_resume - reschedules work by its result: for the next turn (RESULT_AGAIN), for a WAIT_*
 * event, or WAIT_LIMIT_NS after a failure.  If the timer is already set for an earlier time or for
 * other events, those stay in force.  RESULT_OK sets nothing.
 *
 * timer_wait - has the timer fire at any of the events, or after WAIT_LIMIT_NS.
 *
 * timers_wake - makes the timers due that wait for one of the events; if the slice ends, later
 * calls continue.  A busy server signals WAIT_ROOM and WAIT_PEER in every turn.  So of the timers
 * that wait for nothing else, only the first CROWD_SIZE fire at once, and the rest after
 * CROWD_DELAY_NS.
 */
void timer_resume(struct timers *, struct timer *, enum result, int64_t now);
void timer_wait(struct timers *, struct timer *, unsigned events, int64_t now);
void timers_wake(struct timers *, unsigned events, int64_t now);

/*
 * timers_next - when the first timer is due.
 *
 * timers_fire - stops that timer and calls it.  Normally returns 0.  If the timer's wait for WAIT_*
 * events timed out, yet its callback did not have to wait again, a wake-up was missed; those events
 * are then returned.
 */
int64_t timers_next(const struct timers *);
bool timers_next_is_local(const struct timers *);
unsigned timers_fire(struct timers *, int64_t now);
const struct timer *timers_first(const struct timers *);
void timers_free(struct timers *);

#endif
