/* The decisions of the waiter, against a model of a thread, its traffic and its machine. */
#include "config.h"

#include <check.h>

#include "common/base/waiter.h"
#include "tests/unit/seed.h"
#include "tests/unit/unit.h"

#define US NS_PER_US
#define LOOK_NS US	   /* a look and a yield that nobody takes */
#define SLOW_WAKE (40 * US) /* of an idle processor */
#define SLICE_NS (3 * NS_PER_MS)

struct model {
	struct waiter waiter;
	struct mono now;
	int64_t wake_ns;  /* what a sleep adds to a wait */
	int64_t rival_ns; /* another thread takes the processor for so long at each yield; 0: none */
	unsigned waits, sleeps, yields;
	int64_t polled_ns, away_ns;
};

static const struct waiter_work passed_on = { .messages = 1, .expects_answer = true };
static const struct waiter_work answered = { .messages = 1 };

/* One wait, for an event that comes `ns` after its beginning. */
static void
wait_for(struct model *m, struct waiter_work work, int64_t ns)
{
	struct waiter_wait wait = { .work = work, .began = m->now,
		.limit_ns = waiter_plan(&m->waiter, work, m->now) };
	int64_t passed = 0, step = LOOK_NS + m->rival_ns;

	for (bool polls = wait.limit_ns > 0; polls && passed < ns; passed += step, m->yields++)
		polls = waiter_yielded(&wait, step);
	if (passed < ns) {
		passed = ns + m->wake_ns;
		m->sleeps++;
	}
	m->now = wait.ended = mono_add_ns(wait.began, passed);
	m->waits++;
	m->polled_ns += wait.polled_ns;
	m->away_ns += wait.away_ns;
	waiter_learn(&m->waiter, &wait);
}

static void
clear_counts(struct model *m)
{
	*m = (struct model){ .waiter = m->waiter, .now = m->now, .wake_ns = m->wake_ns,
		.rival_ns = m->rival_ns };
}

/* A client that waits for each acknowledgement, which takes a sync. */
static void
dialogue(struct model *m, unsigned requests)
{
	while (requests-- > 0) {
		wait_for(m, passed_on, 200 * US);
		wait_for(m, answered, 30 * US);
	}
}

static struct model
polling_thread(void)
{
	struct model m = { .wake_ns = SLOW_WAKE };

	dialogue(&m, 200);
	clear_counts(&m);
	return (m);
}

START_TEST(a_dialogue_soon_needs_no_sleep)
{
	struct model m = { .wake_ns = SLOW_WAKE };

	wait_for(&m, answered, 60 * NS_PER_S);
	dialogue(&m, 20);
	clear_counts(&m);
	dialogue(&m, 1000);
	ck_assert_uint_eq(m.sleeps, 0);
}
END_TEST

START_TEST(a_few_slow_syncs_do_not_end_polling)
{
	struct seed s = seed_start("slow syncs");
	struct model m = polling_thread();

	for (unsigned i = 0; i < 2000; i++) {
		dialogue(&m, 10 + seed_below(&s, 50));
		wait_for(&m, passed_on, 5 * NS_PER_MS);
	}
	ck_assert_uint_eq(m.sleeps, 2000);
}
END_TEST

/* Each message takes one to four hops.  Polling for them would pay, but for the gaps. */
START_TEST(steady_light_traffic_is_hardly_polled_for)
{
	static const int64_t periods[] = { NS_PER_MS, 10 * NS_PER_MS, NS_PER_S };

	for (unsigned p = 0; p < 3; p++)
		for (unsigned hops = 1; hops <= 4; hops++) {
			struct model m = polling_thread();

			for (unsigned i = 0; i < 20000; i++) {
				struct mono next = mono_add_ns(m.now, periods[p]);

				for (unsigned hop = 0; hop < hops; hop++)
					wait_for(&m, passed_on, 60 * US);
				wait_for(&m, answered, mono_diff_ns(next, m.now));
			}
			ck_assert_int_lt(m.polled_ns / 20000, 4 * US);
		}
}
END_TEST

START_TEST(only_an_answer_is_worth_long_polling)
{
	struct model m = { .wake_ns = SLOW_WAKE };

	for (unsigned i = 0; i < 1000; i++) {
		wait_for(&m, passed_on, 300 * US);
		wait_for(&m, answered, 300 * US);
	}
	ck_assert_int_eq(waiter_plan(&m.waiter, passed_on, m.now), WAITER_POLL_ANSWER_NS);
	ck_assert_int_eq(waiter_plan(&m.waiter, answered, m.now), 0);
}
END_TEST

/* Sleeps suggest that polling would pay, and each trial shows that it does not. */
START_TEST(failed_trials_become_rare)
{
	struct model m = { .wake_ns = SLOW_WAKE };

	for (unsigned i = 0; i < 100000; i++)
		wait_for(&m, answered, WAITER_POLL_NS + 20 * US);
	ck_assert_int_gt(m.polled_ns, 0);
	ck_assert_int_lt(m.polled_ns, m.now.ns / 100);
}
END_TEST

START_TEST(batches_are_not_polled_for)
{
	struct model m = polling_thread();

	for (unsigned i = 0; i < 1000; i++)
		wait_for(&m, (struct waiter_work){ .messages = 200, .expects_answer = true }, 60 * US);
	ck_assert_uint_eq(m.yields, 0);
	ck_assert_int_eq(waiter_plan(&m.waiter, answered, m.now), 0);
}
END_TEST

START_TEST(cheap_sleeps_are_left_alone)
{
	struct model m = { .wake_ns = 3 * US };

	for (unsigned i = 0; i < 1000; i++)
		wait_for(&m, i % 2 == 0 ? passed_on : answered, 8 * US);
	ck_assert_uint_eq(m.yields, 0);
}
END_TEST

START_TEST(a_yield_that_is_taken_ends_the_polling_of_a_wait)
{
	struct model m = polling_thread();

	m.rival_ns = 80 * US;
	wait_for(&m, passed_on, 400 * US);
	ck_assert_uint_eq(m.yields, 1);
	ck_assert_uint_eq(m.sleeps, 1);
	m.rival_ns = 0;
	dialogue(&m, 10);
	ck_assert_uint_eq(m.sleeps, 1);
}
END_TEST

START_TEST(beside_busy_loops_little_is_lost)
{
	struct model m = polling_thread();
	struct mono began = m.now;

	m.rival_ns = SLICE_NS;
	dialogue(&m, 30000);
	ck_assert_int_lt(m.away_ns, mono_diff_ns(m.now, began) / 200);
	m.rival_ns = 0;
	dialogue(&m, 10000);
	clear_counts(&m);
	dialogue(&m, 100);
	ck_assert_uint_eq(m.sleeps, 0);
}
END_TEST

/* Whatever came before, no wait polls beyond its limit, and a dialogue is served again. */
START_TEST(no_history_is_a_trap)
{
	struct seed s = seed_start("histories");

	for (unsigned history = 0; history < 40; history++) {
		struct model m = { .wake_ns = SLOW_WAKE };
		unsigned longest_bits = 16 + seed_below(&s, 14), rivals = 1 + seed_below(&s, 500);

		for (unsigned i = 0; i < 2000; i++) {
			struct waiter_work work = { .messages = seed_below(&s, 67),
				.expects_answer = seed_below(&s, 2) == 0 };

			m.rival_ns = seed_below(&s, rivals) == 0 ? seed_below(&s, 1u << 30) : 0;
			m.polled_ns = 0;
			wait_for(&m, work, seed_below(&s, 1u << longest_bits));
			ck_assert(m.polled_ns <= 50 * US +
			    (work.expects_answer ? WAITER_POLL_ANSWER_NS : WAITER_POLL_NS));
		}
		m.rival_ns = 0;
		wait_for(&m, answered, 4 * NS_PER_S);
		dialogue(&m, 2100);
		clear_counts(&m);
		dialogue(&m, 10);
		ck_assert_uint_eq(m.sleeps, 0);
	}
}
END_TEST

/* ---- waiter_await, whatever the clock says ---- */

struct looks {
	bool finds;
	unsigned quick, blocking;
};

static bool
count_look(void *arg, bool block)
{
	struct looks *l = arg;

	ck_assert_uint_eq(l->blocking, 0);
	*(block ? &l->blocking : &l->quick) += 1;
	return (l->finds);
}

static struct looks
looks_of_a_wait(bool finds)
{
	struct waiter waiter = polling_thread().waiter;
	struct looks l = { .finds = finds };

	(void)waiter_await(&waiter, answered, count_look, &l);
	return (l);
}

START_TEST(polling_has_to_be_allowed)
{
	struct looks l = looks_of_a_wait(true);

	ck_assert(l.quick == 0 && l.blocking == 1);
	waiter_allow_polling(true);
	l = looks_of_a_wait(true);
	ck_assert(l.quick == 1 && l.blocking == 0);
	l = looks_of_a_wait(false);
	ck_assert(l.quick >= 2 && l.blocking == 1);
	waiter_allow_polling(false);
	ck_assert_uint_eq(looks_of_a_wait(false).quick, 0);
}
END_TEST

UNIT_MAIN("waiter", tcase_add_test(tc, a_dialogue_soon_needs_no_sleep);
    tcase_add_test(tc, a_few_slow_syncs_do_not_end_polling);
    tcase_add_test(tc, steady_light_traffic_is_hardly_polled_for);
    tcase_add_test(tc, only_an_answer_is_worth_long_polling);
    tcase_add_test(tc, failed_trials_become_rare);
    tcase_add_test(tc, batches_are_not_polled_for);
    tcase_add_test(tc, cheap_sleeps_are_left_alone);
    tcase_add_test(tc, a_yield_that_is_taken_ends_the_polling_of_a_wait);
    tcase_add_test(tc, beside_busy_loops_little_is_lost);
    tcase_add_test(tc, no_history_is_a_trap);
    tcase_add_test(tc, polling_has_to_be_allowed);)
