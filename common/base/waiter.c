#include "config.h"

#include "common/base/waiter.h"

#include <sys/param.h>

#include <sched.h>
#include <stdatomic.h>

/* A sleep shorter than this is no reason to poll.  Polling saves the time that an idle processor
 * needs to wake up, and so short a sleep cannot have included that time. */
#define CHEAP_NS (25 * NS_PER_US)
/* A longer wait counts as a pause in the traffic, which discourages polling.  The limit is doubled
 * while the thread expects an answer. */
#define GAP_NS (500 * NS_PER_US)
/* A thread that has handled more messages than this since its last wait does not poll: one wake-up
 * costs little per message. */
#define BATCH_MESSAGES 64u

/* A thread polls while its credit, a score, is positive.  A wait short enough for polling adds at
 * least 1.  Polling starts with CREDIT_TRIAL. */
#define CREDIT_TRIAL 24
#define CREDIT_MOST 128
/* While a thread is not polling, long waits lower its credit no further than this, so that about 16
 * short waits make it poll again. */
#define CREDIT_LEAST (-16)
#define COST_MISS 2
#define COST_GAP 8
#define DEBT_FIRST 128
#define DEBT_MOST 2048

/* If one poll with its sched_yield() takes longer than this, another thread has had the
 * processor. */
#define AWAY_NS (50 * NS_PER_US)
/* If one poll with its sched_yield() takes longer than this, another thread has used a whole time
 * slice, so the machine is busy. */
#define CROWDED_NS NS_PER_MS
/* The score `crowding` measures how often polling loses the processor for a whole time slice; the
 * higher it is, the longer polling is suspended.  Each such loss adds this much, and each wait that
 * polls subtracts 1. */
#define CROWDING_STEP 64
#define CROWDING_MOST (4 * CROWDING_STEP)
#define REST_MOST_NS (4 * NS_PER_S)

static atomic_bool allowed;

/* ---- deciding whether to poll ---- */

static int64_t
limit_of(struct waiter_work work)
{
	return (work.expects_answer ? WAITER_POLL_ANSWER_NS : WAITER_POLL_NS);
}

int64_t
waiter_plan(const struct waiter *w, struct waiter_work work, struct mono now)
{
	if (w->accounts[work.expects_answer].credit <= 0 || work.messages > BATCH_MESSAGES ||
	    mono_before(now, w->rest_until))
		return (0);
	return (limit_of(work));
}

bool
waiter_yielded(struct waiter_wait *wait, int64_t ns)
{
	if (ns > AWAY_NS)
		wait->away_ns = ns;
	else
		wait->polled_ns += ns;
	return (wait->away_ns == 0 && wait->polled_ns < wait->limit_ns);
}

/* ---- adjusting the credit for polling after a wait ---- */

/* Raises the credit after a wait that was short enough for polling: by 1 for each message handled
 * before the wait, and at least by 1.  `messages` is halved because it counts most of them twice,
 * in and out. */
static void
earn(struct waiter_account *a, uint64_t messages)
{
	int32_t credit = a->credit + (int32_t)MAX(messages / 2, 1);

	a->credit = a->credit <= 0 && credit > 0 ? CREDIT_TRIAL : MIN(credit, CREDIT_MOST);
	if (a->credit == CREDIT_MOST)
		a->last_debt = 0;
}

/* Lowers the credit, a score that must be positive for the thread to poll.  A positive credit falls
 * by `cost`.  If none is left, the credit becomes a debt, which is larger each time, up to
 * DEBT_MOST, so that polling stays off longer.  A credit that was not positive falls by `delay`,
 * but not below CREDIT_LEAST. */
static void
charge(struct waiter_account *a, int32_t cost, int64_t delay)
{
	if (a->credit > cost) {
		a->credit -= cost;
	} else if (a->credit > 0) {
		a->last_debt = a->last_debt == 0 ? DEBT_FIRST : MIN(4 * a->last_debt, DEBT_MOST);
		a->credit = -a->last_debt;
	} else if (a->credit > CREDIT_LEAST) {
		a->credit = (int32_t)MAX(a->credit - delay, CREDIT_LEAST);
	}
}

static void
charge_both(struct waiter *w, int64_t delay)
{
	charge(&w->accounts[0], COST_GAP, delay);
	charge(&w->accounts[1], COST_GAP, delay);
}

/* Suspends polling, because this thread yielded while polling and another kept the processor for
 * long (wait->away_ns).  The pause is 8, 32, 128 or 512 times that long, depending on how often
 * this has happened lately, and at most REST_MOST_NS. */
static void
rest(struct waiter *w, const struct waiter_wait *wait)
{
	int64_t times;

	w->crowding = MIN(w->crowding + CROWDING_STEP, CROWDING_MOST);
	times = INT64_C(2) << 2 * howmany(w->crowding, CROWDING_STEP);
	w->rest_until =
	    mono_add_ns(wait->ended, MIN(MIN(wait->away_ns, REST_MOST_NS) * times, REST_MOST_NS));
	for (unsigned i = 0; i < 2; i++)
		w->accounts[i].credit = MIN(w->accounts[i].credit, CREDIT_LEAST);
}

/* Updates the score that decides whether the thread polls before it sleeps.  The score falls if a
 * wait of `ns` exceeded the time limit for polling, and otherwise rises, except after a very short
 * sleep.  For a wait without polling the limit is doubled, since wake-ups made that wait longer. */
static void
judge(struct waiter_account *a, const struct waiter_wait *wait, int64_t ns)
{
	bool slept = wait->limit_ns == 0;

	if (ns > (slept ? 2 * limit_of(wait->work) : wait->limit_ns))
		charge(a, COST_MISS, COST_MISS);
	else if (!slept || ns >= CHEAP_NS)
		earn(a, wait->work.messages);
}

void
waiter_learn(struct waiter *w, const struct waiter_wait *wait)
{
	int64_t ns = mono_diff_ns(wait->ended, wait->began);

	if (wait->limit_ns > 0 && w->crowding > 0)
		w->crowding--;
	if (wait->away_ns > CROWDED_NS)
		rest(w, wait);
	else if (wait->work.messages > BATCH_MESSAGES)
		charge_both(w, -CREDIT_LEAST);
	else if (ns > (wait->work.expects_answer ? 2 * GAP_NS : GAP_NS))
		charge_both(w, ns / GAP_NS);
	else
		judge(&w->accounts[wait->work.expects_answer], wait, ns);
}

/* ---- waiting ---- */

void
waiter_allow_polling(bool allow)
{
	atomic_store_explicit(&allowed, allow, memory_order_relaxed);
}

/* Polls until look() finds an event (true) or the thread should sleep (false).  The time that
 * look() takes to handle the event does not count as waiting. */
static bool
poll_for_events(struct waiter_wait *wait, waiter_look *look, void *arg)
{
	bool goes_on = true;

	wait->ended = wait->began;
	while (!look(arg, false)) {
		struct mono last = wait->ended;

		if (!goes_on)
			return (false);
		(void)sched_yield();
		wait->ended = mono_now();
		goes_on = waiter_yielded(wait, mono_diff_ns(wait->ended, last));
	}
	return (true);
}

int64_t
waiter_await(struct waiter *w, struct waiter_work work, waiter_look *look, void *arg)
{
	struct waiter_wait wait = { .work = work };

	if (!atomic_load_explicit(&allowed, memory_order_relaxed)) {
		(void)look(arg, true);
		return (0);
	}
	wait.began = mono_now();
	wait.limit_ns = waiter_plan(w, work, wait.began);
	if (wait.limit_ns == 0 || !poll_for_events(&wait, look, arg)) {
		(void)look(arg, true);
		wait.ended = mono_now();
	}
	waiter_learn(w, &wait);
	return (wait.polled_ns);
}
