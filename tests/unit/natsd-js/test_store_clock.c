/*
 * Messages and ids from a wrong clock do not affect those behind them.
 */
#include "config.h"

#include "natsd-js/store/ids/stream_ids.h"
#include "tests/support/disk_memory.h"
#include "tests/unit/natsd-js/store_rig.h"
#include "tests/unit/unit.h"

#define SECOND NS_PER_S
#define YEAR (SECOND * 365 * 86400)

enum restart { NO_RESTART, FROM_JOURNAL, FROM_FILES, RESTARTS };

static struct disk *disk;
static struct store *store;
static struct stream *stream;
static int64_t now;

static void
begin(void)
{
	disk = disk_memory(64u << 20);
	store = rig_open(disk);
	stream = rig_make(store, "S");
	now = wall_now().ns;
}

static void
finish(void)
{
	store_abandon(store);
	disk_free(disk);
}

static void
restart(int how)
{
	if (how == NO_RESTART)
		return;
	if (how == FROM_FILES)
		rig_checkpoint(store);
	store_abandon(store);
	store = rig_open(disk);
	stream = rig_find(store, "S");
}

static void
put(int64_t time, const char *id)
{
	struct store_message m = { .subject = STR("s"), .time = time, .id = str_of(id) };

	ck_assert(stream_append(stream, &m, NULL) == RESULT_OK && store_wait(store, NULL) == RESULT_OK);
	if (m.seq % 32 == 0)
		rig_checkpoint(store);
}

static uint64_t
at_time(int64_t time)
{
	uint64_t seq;

	ck_assert(stream_at_time(stream, time, &seq, NULL) == RESULT_OK);
	return (seq);
}

static uint64_t
left_at(int64_t time)
{
	while (stream_expiry_is_due(stream, time)) {
		ck_assert(stream_expire(stream, time, NULL, NULL, NULL) != RESULT_ERROR);
		rig_checkpoint(store);
	}
	return (stream_messages(stream));
}

static bool
knows(const char *id, int64_t time)
{
	uint64_t seq;

	return (stream_id(stream, str_of(id), time, &seq, NULL) == RESULT_OK);
}

START_TEST(searches_and_max_age_pass_wrong_times)
{
	const int64_t times[] = { 0, YEAR, 2 * SECOND, 3 * SECOND, -YEAR, 5 * SECOND };

	begin();
	for (unsigned i = 0; i < sizeof(times) / sizeof(*times); i++)
		put(now + times[i], "");
	restart(_i);
	ck_assert_uint_eq(at_time(now), 1);
	ck_assert_uint_eq(at_time(now + SECOND), 2);
	ck_assert_uint_eq(at_time(now + 3 * SECOND), 4);
	ck_assert_uint_eq(at_time(now + 4 * SECOND), 6);
	ck_assert_uint_eq(at_time(now + 6 * SECOND), 7);
	ck_assert_uint_eq(at_time(now + YEAR), 2);
	stream_max_age(stream, 10 * SECOND, now);
	ck_assert_uint_eq(left_at(now + 6 * SECOND), 5);
	ck_assert_uint_eq(left_at(now + 12 * SECOND), 3);
	ck_assert_uint_eq(left_at(now + 15 * SECOND), 1);
	put(now + 16 * SECOND, "");
	ck_assert_uint_eq(left_at(now + 26 * SECOND), 1);
	finish();
}
END_TEST

START_TEST(many_small_falls_do_not_hide_a_large_one)
{
	begin();
	put(now + YEAR, "");
	for (int64_t i = 0; i < TIMELINE_FALLS + 20; i++)
		put(now - i, "");
	restart(FROM_FILES);
	stream_max_age(stream, SECOND, now);
	ck_assert_uint_eq(left_at(now + SECOND), 1);
	finish();
}
END_TEST

START_TEST(an_id_from_the_future_ends_no_other)
{
	begin();
	stream_ids(stream, 20 * SECOND, now);
	put(now, "before");
	put(now + YEAR, "ahead");
	put(now, "after");
	restart(_i);
	stream_ids(stream, 20 * SECOND, now);
	ck_assert(knows("before", now) && knows("ahead", now) && knows("after", now));
	now += 50 * SECOND;
	ck_assert(!knows("before", now) && !knows("ahead", now) && !knows("after", now));
	finish();
}
END_TEST

/* Without a window the id is stored with its time, as earlier releases did. */
START_TEST(stored_ids_from_the_future_end_after_one_window)
{
	begin();
	put(now + YEAR, "ahead");
	restart(_i);
	stream_ids(stream, 10 * SECOND, now);
	ck_assert(knows("ahead", now + 5 * SECOND));
	put(now + 5 * SECOND, "after");
	for (unsigned life = 0; life < 2; life++) {
		ck_assert(!knows("ahead", now + 11 * SECOND) && knows("after", now + 11 * SECOND));
		restart(FROM_FILES);
		stream_ids(stream, 10 * SECOND, now + 11 * SECOND);
	}
	stream_ids(stream, 10 * SECOND, now + 20 * SECOND);
	put(now + 20 * SECOND, "");
	rig_checkpoint(store);
	ck_assert(stream->ids->file_count == 0 && stream->ids->part_count == 0);
	finish();
}
END_TEST

START_TEST(a_clock_that_was_set_back_may_return)
{
	struct clock_guard g = { .started = 0 };

	ck_assert_int_eq(clock_guard(&g, 2 * YEAR, 1), 2 * YEAR);
	ck_assert_int_eq(clock_guard(&g, YEAR, 2), YEAR);
	ck_assert_int_eq(clock_guard(&g, 3 * YEAR, 3), YEAR + 1);
	ck_assert_int_eq(clock_guard(&g, 2 * YEAR, 4), 2 * YEAR);
}
END_TEST

START_TEST(a_clock_that_is_behind_at_the_start_may_return)
{
	begin();
	put(now + 3 * YEAR, "wrong");
	put(now + YEAR, "a");
	put(now + SECOND, "b");
	put(now, "b");
	restart(_i);
	stream_max_age(stream, SECOND, now);
	ck_assert_int_eq(stream_expiry_time(stream, now), now);
	ck_assert_int_lt(stream_expiry_time(stream, now + YEAR / 2), now + YEAR / 4);
	ck_assert_int_eq(stream_expiry_time(stream, now + YEAR + 300 * SECOND), now + YEAR + 300 * SECOND);
	finish();
}
END_TEST

START_TEST(only_a_jump_over_a_deadline_is_doubted)
{
	begin();
	stream_max_age(stream, 10 * SECOND, now);
	if (_i)
		put(now, "");
	store_see_clock(store, now + YEAR);
	put(now + YEAR, "");
	stream_max_age(stream, 10 * SECOND, now + YEAR + SECOND);
	ck_assert_uint_eq(left_at(now + YEAR + 9 * SECOND), _i ? 2 : 1);
	ck_assert_uint_eq(left_at(now + YEAR + 10 * SECOND), _i ? 2 : 0);
	finish();
}
END_TEST

START_TEST(each_deadline_keeps_to_the_clock_before_its_jump)
{
	struct clock_guard g = { .started = false };

	(void)clock_guard_now(&g, YEAR);
	(void)clock_guard_now(&g, 2 * YEAR);
	(void)clock_guard_now(&g, 4 * YEAR);
	for (int64_t year = 1; year <= 3; year++)
		ck_assert_int_eq(clock_guard_for(&g, 3 * YEAR, year * YEAR + SECOND) / YEAR, year);
}
END_TEST

START_TEST(a_message_of_another_server_vouches_for_a_correction)
{
	begin();
	stream_max_age(stream, SECOND, now);
	put(now + YEAR, "");
	ck_assert_uint_eq(left_at(now + YEAR + 100 * SECOND), 0);
	finish();
}
END_TEST

UNIT_MAIN("store_clock",
    tcase_add_loop_test(tc, only_a_jump_over_a_deadline_is_doubted, 0, 2);
    tcase_add_test(tc, each_deadline_keeps_to_the_clock_before_its_jump);
    tcase_add_test(tc, a_message_of_another_server_vouches_for_a_correction);
    tcase_add_loop_test(tc, a_clock_that_is_behind_at_the_start_may_return, FROM_JOURNAL, RESTARTS);
    tcase_add_loop_test(tc, searches_and_max_age_pass_wrong_times, 0, RESTARTS);
    tcase_add_test(tc, many_small_falls_do_not_hide_a_large_one);
    tcase_add_loop_test(tc, an_id_from_the_future_ends_no_other, 0, RESTARTS);
    tcase_add_loop_test(tc, stored_ids_from_the_future_end_after_one_window, 0, RESTARTS);
    tcase_add_test(tc, a_clock_that_was_set_back_may_return);)
