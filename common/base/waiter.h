/*
 * waiter - how a thread waits for work: it polls for a moment if that has recently paid, and then
 * sleeps.
 *
 * Waking an idle processor can take longer than a request, and a request passes through several
 * threads.  A thread that polls keeps its processor awake, for itself and for those it yields to.
 * The caller prepares as for a sleep, so a ring is heard through its bell, like a socket, and
 * polling changes only how soon the thread goes on.
 *
 * Polling must be earned.  A thread has one credit for waits in which it expects an answer, and one
 * for the others, and polls while the credit of the wait is positive:
 *
 *	the wait					its credit	the other
 *	ended within the limit for polling		rises
 *	the same, but it was a cheap sleep		stays
 *	ended later					falls
 *	was a gap in the traffic, or followed a batch	falls		falls
 *
 * So steady traffic of 1,000 messages a second or less is served without polling, and so is full
 * load, where many messages share a wake-up.  A credit that polling has used up becomes a debt,
 * which is greater each time, and which short waits have to pay off.
 *
 * The thread yields between two looks.  If another thread then works, this wait goes on as a sleep.
 * If that one keeps the processor for long, the machine is busy, and the thread rests from polling
 * for a growing multiple of the time that it lost.
 *
 * A zeroed waiter is ready.  It belongs to one thread at a time.
 */
#ifndef COMMON_WAITER_H
#define COMMON_WAITER_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/mono.h"

/* The longest polling of one wait. */
#define WAITER_POLL_NS (150 * NS_PER_US)
#define WAITER_POLL_ANSWER_NS (500 * NS_PER_US)

struct waiter {
	struct waiter_account {
		int32_t credit;
		int32_t last_debt; /* 0: polling has paid well since */
	} accounts[2];		   /* by expects_answer */
	int32_t crowding;	   /* rises when a yield loses much time, and falls with other polls */
	struct mono rest_until;
};

/* What the thread has done since its last wait. */
struct waiter_work {
	uint64_t messages;
	bool expects_answer; /* it has passed a request on, or begun a sync */
};

/*
 * Looks for events, and may handle them.  With `block` it sleeps until one comes or until the
 * caller's time-out.  True: something has happened.
 */
typedef bool waiter_look(void *arg, bool block);

/*
 * waiter_allow_polling - for all threads of the process, at any time.  Until it is allowed, a wait
 * is one blocking look and reads no clock.
 */
void waiter_allow_polling(bool allow);

/*
 * waiter_await - looks until something has happened, or until one blocking look has returned.
 * Returns the processor time that went into polling, in ns.
 */
int64_t waiter_await(struct waiter *, struct waiter_work, waiter_look *, void *arg);

/* ---- the decisions of waiter_await; they read no clock and make no system call ---- */

struct waiter_wait {
	struct waiter_work work;
	struct mono began, ended;
	int64_t limit_ns;  /* from waiter_plan */
	int64_t polled_ns; /* without away_ns */
	int64_t away_ns;   /* for so long another thread had the processor; 0: none wanted it */
};

/* waiter_plan - for how long a wait that begins now may poll; 0: it sleeps at once. */
int64_t waiter_plan(const struct waiter *, struct waiter_work, struct mono now);

/* waiter_yielded - a look and a yield took `ns`.  False: one more look, and the thread sleeps. */
bool waiter_yielded(struct waiter_wait *, int64_t ns);

/* waiter_learn - the wait has ended. */
void waiter_learn(struct waiter *, const struct waiter_wait *);

#endif
