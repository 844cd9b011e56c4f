/*
 * waiter - how a thread waits for work: it polls for a moment if recent waits were short, and then
 * sleeps.
 *
 * Waking an idle processor can take longer than a request, and a request passes through several
 * threads.  A thread that polls keeps its processor awake, for itself and for those it yields to.
 * It polls the same descriptors on which it would sleep, so polling changes only how soon the
 * thread goes on.
 *
 * A thread keeps two scores, or *credits*: one for waits in which it expects an answer, and one for
 * the others.  It polls while the credit for that kind of wait is positive.  The credit rises when
 * a wait ends within the time limit for polling (except after a very short sleep), and falls when
 * it ends later.  Both credits fall after a pause in the traffic or a large batch of messages.
 *
 * So steady traffic of 1,000 messages a second or less is served without polling, and so is full
 * load, where many messages share a wake-up.  A credit that polling has used up becomes a debt,
 * which is greater each time, and which short waits have to pay off.
 *
 * The thread calls sched_yield() between two polls.  If another thread then runs, this one goes to
 * sleep.  If the other keeps the processor for long, the machine is busy, and polling is suspended
 * for a growing multiple of the lost time.
 *
 * A zeroed waiter is ready.  It belongs to one thread at a time.
 */
#ifndef COMMON_WAITER_H
#define COMMON_WAITER_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/mono.h"

/* How long one wait may poll before it sleeps: normally, and when an answer is expected. */
#define WAITER_POLL_NS (150 * NS_PER_US)
#define WAITER_POLL_ANSWER_NS (500 * NS_PER_US)

struct waiter {
	struct waiter_account {
		int32_t credit;
		/* When fruitless polling uses up `credit`, that is set below 0 as a penalty, which
		 * grows each time.  This is the last penalty; 0: none since the credit was last at
		 * its maximum. */
		int32_t last_debt;
	} accounts[2];		   /* [1] for waits that expect an answer, [0] for the others */
	/* A score of how often polling has recently lost the processor to other threads; the
	 * higher, the longer polling is suspended. */
	int32_t crowding;
	struct mono rest_until;
};

/* What the thread has done since its last wait. */
struct waiter_work {
	uint64_t messages;
	bool expects_answer; /* the thread has passed a request on, or begun a disk sync */
};

/*
 * Looks for events, and may handle them.  With `block` it sleeps until one comes or until the
 * caller's time-out.  True: something has happened.
 */
typedef bool waiter_look(void *arg, bool block);

/* waiter_allow_polling - turns polling on or off for all threads of the process, at any time.
 * While it is off, as at the start, a wait sleeps at once and reads no clock. */
void waiter_allow_polling(bool allow);

/* waiter_await - waits for an event: may poll with the callback for a moment, and if that finds
 * nothing, calls it once to block.  Returns the processor time spent polling, in ns. */
int64_t waiter_await(struct waiter *, struct waiter_work, waiter_look *, void *arg);

/* ---- the decisions of waiter_await; they read no clock and make no system call ---- */

struct waiter_wait {
	struct waiter_work work;
	struct mono began, ended;
	int64_t limit_ns;  /* how long this wait may poll; 0: it sleeps at once */
	int64_t polled_ns; /* time spent polling, not counting time lost to another thread */
	/* How long another thread had the processor after a yield; 0: none took it. */
	int64_t away_ns;
};

/* waiter_plan - for how long a wait that begins now may poll; 0: it sleeps at once. */
int64_t waiter_plan(const struct waiter *, struct waiter_work, struct mono now);

/* waiter_yielded - records that one poll with its sched_yield() took `ns`.  Returns false if the
 * thread should poll only once more and then sleep. */
bool waiter_yielded(struct waiter_wait *, int64_t ns);

/* waiter_learn - updates, from a finished wait, the scores that decide whether later waits poll. */
void waiter_learn(struct waiter *, const struct waiter_wait *);

#endif
