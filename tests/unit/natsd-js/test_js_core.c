/*
 * The outbox and the timer heap, against simple models.
 */
#include "config.h"

#include <sys/mman.h>

#include "common/base/killpoint.h"
#include "common/base/steps.h"
#include "natsd-js/core/outbox.h"
#include "natsd-js/core/timer.h"
#include "tests/unit/seed.h"
#include "tests/unit/unit.h"

#define MEMORY_BYTES ((size_t)8 << 20)
#define ENTRIES 50000u
#define TIMERS 200u

static void *
shared_memory(void)
{
	void *p = mmap(NULL, MEMORY_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANON, -1, 0);

	ck_assert_ptr_ne(p, MAP_FAILED);
	return (p);
}

static void
restart(struct outbox *o, void *memory, uint64_t recorded)
{
	struct err err;

	ck_assert_int_eq(outbox_attach(o, memory, MEMORY_BYTES, &err), 0);
	ck_assert_int_eq(outbox_recover(o, recorded, &err), 0);
}

static size_t
size_of_entry(unsigned n)
{
	return (1 + n * 7919u % 3000);
}

/* Entry n is filled with its number, so each must come out once and in order, whatever is lost of
 * the uncommitted ones. */
START_TEST(committed_entries_survive_any_crash)
{
	struct seed seed = seed_start("outbox");
	unsigned appended = 0, marked = 0, sent = 0;
	void *memory = shared_memory();
	struct outbox_entry entry;
	uint64_t mark = 0, epoch;
	struct outbox o;

	restart(&o, memory, 0);
	epoch = o.epoch;
	while (sent < ENTRIES) {
		unsigned step = seed_below(&seed, 40);
		size_t n = size_of_entry(appended);

		if (step < 16 && o.end - o.released < MEMORY_BYTES / 8) {
			memset(outbox_append(&o, 1, n), (int)(appended++ & 0x7f), n);
		} else if (step == 16) {
			mark = o.end;
			marked = appended;
		} else if (step == 17) {
			outbox_commit(&o, mark);
			outbox_trim(&o);
		} else if (step == 18) {
			restart(&o, memory, mark);
			appended = marked;
		} else if (o.released < o.committed) {
			outbox_release(&o, outbox_read(&o, o.released, &entry));
			if (entry.body.n != size_of_entry(sent) ||
			    entry.body.p[entry.body.n - 1] != (char)(sent & 0x7f))
				ck_abort_msg("entry %u differs", sent);
			sent++;
		}
	}
	ck_assert_uint_eq(o.epoch, epoch);
	ck_assert_uint_gt(o.end, 4 * MEMORY_BYTES);
}
END_TEST

START_TEST(inconsistent_memory_is_refused)
{
	void *memory = shared_memory();
	struct outbox o;
	struct err err;

	restart(&o, memory, 0);
	(void)outbox_append(&o, 1, 100);
	ck_assert_int_eq(outbox_recover(&o, 64, &err), -1);   /* inside an entry */
	ck_assert_int_eq(outbox_recover(&o, 4096, &err), -1); /* never written */
	*(char *)memory ^= 1;
	ck_assert_int_eq(outbox_attach(&o, memory, MEMORY_BYTES, &err), -1);
}
END_TEST

static struct timer timers[TIMERS];
static int64_t due[TIMERS];

static void
on_timer(struct timer *t)
{
	ck_assert_int_eq(t->at, due[t - timers]);
	due[t - timers] = TIMER_NEVER;
}

START_TEST(the_earliest_timer_is_next)
{
	struct seed seed = seed_start("timers");
	struct timers all = { .heap.count = 0 };

	for (unsigned i = 0; i < TIMERS; i++) {
		timers[i].fire = on_timer;
		due[i] = TIMER_NEVER;
	}
	for (unsigned round = 0; round < 20000; round++) {
		unsigned i = seed_below(&seed, TIMERS), step = seed_below(&seed, 6);
		int64_t at = step == 0 ? TIMER_NEVER : seed_below(&seed, 1000), first = TIMER_NEVER;

		if (step < 3) {
			timer_set(&all, &timers[i], due[i] = at);
		} else if (step < 5) {
			timer_advance(&all, &timers[i], at);
			due[i] = earlier_of(due[i], at);
		} else if (all.heap.count > 0) {
			(void)timers_fire(&all, 0);
		}
		for (i = 0; i < TIMERS; i++)
			first = earlier_of(first, due[i]);
		ck_assert_int_eq(timers_next(&all), first);
	}
	timers_free(&all);
}
END_TEST

static void
do_nothing(struct timer *t)
{
	(void)t;
}

START_TEST(a_wait_ends_with_its_own_event)
{
	struct timer t = { .fire = do_nothing };
	struct timers all = { .waiting = 0 };

	timer_resume(&all, &t, RESULT_OK, 0);
	ck_assert_int_eq(timers_next(&all), TIMER_NEVER);
	timer_resume(&all, &t, WAIT_ROOM, 0);
	timers_wake(&all, WAIT_READ | WAIT_STREAM | WAIT_PEER, 5);
	ck_assert_int_eq(timers_next(&all), WAIT_LIMIT_NS);
	timer_resume(&all, &t, WAIT_PEER, 6);
	timer_advance(&all, &t, 100);
	timers_wake(&all, WAIT_ROOM, 7);
	ck_assert_int_eq(timers_next(&all), 7);
	(void)timers_fire(&all, 0);

	timer_resume(&all, &t, WAIT_READ, 10);
	timer_set(&all, &t, 500);
	timers_wake(&all, WAIT_READ, 11);
	ck_assert_int_eq(timers_next(&all), 500);
	timer_resume(&all, &t, RESULT_AGAIN, 12);
	ck_assert_int_eq(timers_next(&all), 13);
	timers_free(&all);
}
END_TEST

/* Each waits again when it has fired, so the list is never empty. */
START_TEST(one_event_wakes_each_waiter_once_in_slices)
{
	static struct timer many[10 * STEPS_SLICE_MIN];
	const size_t count = sizeof(many) / sizeof(*many);
	struct timers all = { .waiting = 0 };
	size_t woken = 0;

	for (size_t i = 0; i < count; i++)
		timer_resume(&all, &many[i], WAIT_STREAM, 0);
	for (int64_t turn = 1; turn <= 20; turn++) {
		size_t before = woken;

		steps_begin_turn(STEPS_SLICE_MIN);
		timers_wake(&all, turn == 1 ? WAIT_STREAM : 0, turn);
		steps_end_turn();
		for (; woken < count && many[woken].at == turn; woken++) {
			timer_stop(&all, &many[woken]);
			timer_resume(&all, &many[woken], WAIT_STREAM, turn);
		}
		ck_assert_uint_le(woken - before, STEPS_SLICE_MIN);
		ck_assert_int_ge(timers_next(&all), WAIT_LIMIT_NS);
	}
	ck_assert_uint_eq(woken, count);
	timers_free(&all);
}
END_TEST

START_TEST(a_frequent_event_wakes_a_crowd_with_a_delay)
{
	static struct timer many[2 * CROWD_SIZE];
	struct timers all = { .waiting = 0 };

	for (unsigned i = 0; i < 2 * CROWD_SIZE; i++)
		timer_resume(&all, &many[i], WAIT_PEER, 0);
	timers_wake(&all, WAIT_PEER, 1);
	timers_wake(&all, WAIT_PEER, 2);
	for (unsigned i = 0; i < 2 * CROWD_SIZE; i++)
		ck_assert_int_eq(many[i].at, i < CROWD_SIZE ? 1 : 1 + CROWD_DELAY_NS);
	timers_free(&all);
}
END_TEST

START_TEST(work_that_only_the_limit_wakes_is_reported)
{
	struct timer t = { .fire = do_nothing };
	struct timers all = { .waiting = 0 };

	timer_resume(&all, &t, WAIT_STREAM, 0);
	ck_assert_uint_eq(timers_fire(&all, WAIT_LIMIT_NS), KILLPOINT_BUILD ? WAIT_STREAM : 0);
	timer_resume(&all, &t, WAIT_STREAM, 0);
	timers_wake(&all, WAIT_STREAM, 1);
	ck_assert_uint_eq(timers_fire(&all, WAIT_LIMIT_NS), 0);
	timer_resume(&all, &t, WAIT_STREAM, 0);
	timer_advance(&all, &t, WAIT_LIMIT_NS + 1);
	ck_assert_uint_eq(timers_fire(&all, WAIT_LIMIT_NS + 1), 0);
	timers_free(&all);
}
END_TEST

UNIT_MAIN("js_core",
    tcase_add_test(tc, work_that_only_the_limit_wakes_is_reported);
    tcase_add_test(tc, committed_entries_survive_any_crash);
    tcase_add_test(tc, inconsistent_memory_is_refused);
    tcase_add_test(tc, the_earliest_timer_is_next);
    tcase_add_test(tc, a_wait_ends_with_its_own_event);
    tcase_add_test(tc, a_frequent_event_wakes_a_crowd_with_a_delay);
    tcase_add_test(tc, one_event_wakes_each_waiter_once_in_slices);)
