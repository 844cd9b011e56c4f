/* The order in which the records of several rings are taken. */
#include "config.h"

#include "common/ring/ring_merge.h"
#include "common/ring/ring_out.h"
#include "tests/unit/unit.h"

#define RINGS 3u

static struct ring_out *outs[RINGS];
static struct ring *ins[RINGS];
static uint64_t stamp;

static void
setup(void)
{
	struct ring *producer;
	struct err e;

	for (unsigned i = 0; i < RINGS; i++) {
		ck_assert(ring_make_local(RING_BYTES_MIN, NULL, NULL, &producer, &ins[i], &e) == 0);
		outs[i] = ring_out_new(producer, SIZE_MAX);
		ring_out_follow(outs[i], &stamp);
	}
}

static void
teardown(void)
{
	for (unsigned i = 0; i < RINGS; i++) {
		ring_out_free(outs[i]);
		ring_detach(ins[i]);
	}
}

/* Four of them fill a ring. */
static void
put(unsigned ring, uint64_t with_stamp)
{
	uint32_t len = ring_record_max(ins[ring]);

	stamp = with_stamp;
	ck_assert_ptr_nonnull(ring_out_reserve(outs[ring], len));
	ring_out_commit(outs[ring], 1, 0, len, NULL);
}

static void
take(uint64_t first, uint64_t last)
{
	struct ring_rec rec;

	for (uint64_t want = first; want <= last; want++) {
		struct ring_choice next = ring_merge(ins, RINGS);

		ck_assert_int_eq(next.front, RING_HAS_RECORD);
		ck_assert_int_eq(ring_peek(ins[next.index], &rec), 1);
		ck_assert(next.stamp == want && rec.stamp == want);
		ring_next(ins[next.index], &rec);
		ring_release(ins[next.index], rec.end);
	}
}

static void
must_wait_for(unsigned ring)
{
	struct ring_choice next = ring_merge(ins, RINGS);

	ck_assert(next.front == RING_PROMISED && next.index == ring);
}

START_TEST(lowest_stamp_first)
{
	static const unsigned rings[] = { 2, 0, 0, 1, 2, 1, 0 };

	for (unsigned i = 0; i < 7; i++)
		put(rings[i], i + 1);
	ring_out_flush_all(outs, RINGS);
	take(1, 7);
	ck_assert_int_eq(ring_merge(ins, RINGS).front, RING_EMPTY);
}
END_TEST

START_TEST(waits_between_promise_and_publish)
{
	put(1, 1);
	ring_promise(ring_out_ring(outs[1]), false);
	put(0, 2);
	ring_out_flush_all(outs, 1);
	must_wait_for(1);
	ring_publish(ring_out_ring(outs[1]));
	take(1, 2);
}
END_TEST

START_TEST(waits_for_what_did_not_fit)
{
	for (unsigned i = 1; i <= 6; i++)
		put(2, i);
	put(0, 7);
	ring_out_flush_all(outs, RINGS);
	take(1, 4);
	must_wait_for(2);
	ring_out_flush_all(outs, RINGS);
	take(5, 7);
	ck_assert_int_eq(ring_merge(ins, RINGS).front, RING_EMPTY);
}
END_TEST

UNIT_MAIN("ring_merge",
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_test(tc, lowest_stamp_first);
    tcase_add_test(tc, waits_between_promise_and_publish);
    tcase_add_test(tc, waits_for_what_did_not_fit);)
