#include "config.h"

#include "common/base/waiter.h"

#include <sys/param.h>

#include <sched.h>
#include <stdatomic.h>

#define CHEAP_NS (25 * NS_PER_US) /* a sleep that ends sooner has woken no idle processor */
#define GAP_NS (500 * NS_PER_US)  /* a longer wait is a gap; twice as long if an answer is due */
#define BATCH_MESSAGES 64u	  /* more of them share a wake-up well enough */

/* Credit is counted in waits that paid. */
#define CREDIT_TRIAL 24
#define CREDIT_MOST 128
#define CREDIT_LEAST (-16) /* without a debt; a dialogue has so many waits before polling begins */
#define COST_MISS 2
#define COST_GAP 8
#define DEBT_FIRST 128
#define DEBT_MOST 2048

#define AWAY_NS (50 * NS_PER_US) /* a look and a yield that take longer have let somebody work */
#define CROWDED_NS NS_PER_MS	 /* and then that thread has used up a time slice */
#define CROWDING_STEP 64	 /* so many polls make up for one lost slice */
#define CROWDING_MOST (4 * CROWDING_STEP)
#define REST_MOST_NS (4 * NS_PER_S)

static atomic_bool allowed;

/* ---- deciding ---- */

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

/* ---- learning ---- */

/* Each message gains from the wake-up that is saved; most are counted coming in and going out. */
static void
earn(struct waiter_account *a, uint64_t messages)
{
	int32_t credit = a->credit + (int32_t)MAX(messages / 2, 1);

	a->credit = a->credit <= 0 && credit > 0 ? CREDIT_TRIAL : MIN(credit, CREDIT_MOST);
	if (a->credit == CREDIT_MOST)
		a->last_debt = 0;
}

/* While polling, a wait costs `cost`.  Otherwise it puts the next trial off by `delay`. */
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

/* The rest is 8, 32, 128 or 512 times as long as the loss, and credit has to be earned anew. */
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

/* A sleep lasts longer than the same wait would with polling, by the wake-ups in it. */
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

/* True: something has happened.  The time in which a look handles it is not part of the wait. */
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
