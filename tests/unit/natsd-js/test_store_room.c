/*
 * What an owner needs to commit whole turns: the mark, store_has_room, and removals in slices.
 */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>

#include "natsd-js/store/core/owner.h"
#include "natsd-js/store/subject/subjects.h"
#include "tests/support/disk_faulty.h"
#include "tests/unit/natsd-js/any_disk.h"
#include "tests/unit/natsd-js/store_rig.h"
#include "tests/unit/unit.h"

#define RUN 7u /* the `life` of all marks */
#define MANY 20000u

static void
turn(struct store *store)
{
	store_submit(store);
	store_run(store);
	store_done(store);
	store_turn(store, mono_now());
}

static void
make_room(struct store *store, size_t bytes)
{
	for (unsigned turns = 0; !store_has_room(store, bytes); turns++) {
		ck_assert_uint_lt(turns, 20);
		turn(store);
	}
}

static void
append(struct stream *s, const char *subject, size_t bytes)
{
	char *payload = calloc(1, bytes + 1);
	struct store_message m = { .subject = str_of(subject), .time = 1,
		.payload = { .p = payload, .n = bytes } };
	struct err err;

	if (stream_append(s, &m, &err) != RESULT_OK)
		ck_abort_msg("%s", err.text);
	free(payload);
}

/* Each turn adds one message to S and two to T, and marks its number. */
static void
cut_power(void *arg, struct disk *d)
{
	static uint64_t seed;
	struct choice choice = choice_seed(++seed);
	struct disk *image = any_disk_image(d, &choice);
	struct store *store = rig_open(image);
	uint64_t mark = store_marked(store, RUN);

	ck_assert_uint_ge(mark, *(uint64_t *)arg);
	ck_assert_uint_eq(stream_last_seq(rig_find(store, "S")), mark);
	ck_assert_uint_eq(stream_messages(rig_find(store, "T")), 2 * mark);
	store_abandon(store);
	disk_free(image);
}

START_TEST(a_turn_and_its_mark_survive_together)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = rig_open(d);
	struct stream *s = rig_make(store, "S"), *t = rig_make(store, "T");
	uint64_t committed = 0;

	turn(store);
	any_disk_on_change(d, cut_power, &committed);
	for (unsigned i = 1; i <= 60; i++) {
		make_room(store, 0);
		ck_assert(!store_changed(store));
		append(t, "a", 300);
		append(s, "a", i % 7 == 0 ? 2000 : 500);
		append(t, "b", 300);
		ck_assert(store_changed(store));
		store_mark(store, RUN, i);
		store_submit(store);
		ck_assert_uint_eq(store_marked(store, RUN), i - 1);
		turn(store);
		committed = store_marked(store, RUN);
		ck_assert_uint_eq(committed, i);
	}
	ck_assert_uint_gt(store_cuts(store), 0);
	store_abandon(store);
	disk_free(d);
}
END_TEST

START_TEST(the_mark_outlives_streams_and_journal)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = rig_open(d);

	ck_assert(stream_delete(rig_make(store, "S"), NULL) == RESULT_OK);
	store_mark(store, RUN, 42);
	turn(store);
	for (unsigned i = 0; i < 4; i++) {
		if (i % 2 == 0)
			store_abandon(store);
		else
			ck_assert_int_eq(store_close(store, NULL), 0);
		store = rig_open(d);
		ck_assert_uint_eq(store_marked(store, RUN), 42);
		ck_assert_uint_eq(store_marked(store, RUN + 1), 0);
	}
	store_abandon(store);
	disk_free(d);
}
END_TEST

START_TEST(crashes_in_a_row_do_not_use_up_the_journal)
{
	struct disk *d = any_disk(64u << 20);

	for (unsigned i = 0; i < 30; i++) {
		struct store *store = rig_open(d);
		struct stream *s = i == 0 ? rig_make(store, "S") : rig_find(store, "S");

		ck_assert_uint_eq(stream_messages(s), i);
		append(s, "a", 1);
		ck_assert(store_wait(store, NULL) == RESULT_OK);
		store_abandon(store);
	}
	disk_free(d);
}
END_TEST

static void
largest_segment(void *arg, const char *path, uint8_t *data, size_t n)
{
	(void)data;
	if (strstr(path, ".jnl") != NULL && n > *(size_t *)arg)
		*(size_t *)arg = n;
}

START_TEST(segments_grow_with_their_use)
{
	struct disk *d = disk_memory(64u << 20);
	struct store_options o = rig_options();
	struct store *store;
	size_t largest = 0;

	o.journal.first_bytes = JOURNAL_SEGMENT_MIN;
	o.journal.segment_bytes = o.large_bytes = 512u << 10;
	store = store_open(d, &o, NULL);
	rig_make(store, "S");
	turn(store);
	disk_memory_each(d, largest_segment, &largest);
	ck_assert_uint_eq(largest, o.journal.first_bytes);
	for (unsigned i = 0; i < 40; i++) {
		make_room(store, 100000);
		append(rig_find(store, "S"), "a", 100000);
		turn(store);
	}
	disk_memory_each(d, largest_segment, &largest);
	ck_assert_uint_eq(largest, o.journal.segment_bytes);
	store_abandon(store);
	store = store_open(d, &o, NULL);
	ck_assert_uint_eq(stream_messages(rig_find(store, "S")), 40);
	store_abandon(store);
	disk_free(d);
}
END_TEST

START_TEST(promised_room_is_there)
{
	struct disk *d = disk_memory(256u << 20);
	struct store_options o = rig_options();
	struct store *store;
	struct stream *s;

	o.in_place = true;
	o.write_cache = 4096;
	store = store_open(d, &o, NULL);
	s = rig_make(store, "S");
	make_room(store, 100000); /* more than the journal takes, and the stream has no folder */
	append(s, "large", 100000);
	for (unsigned i = 0; i < 300; i++) {
		size_t bytes = i % 5 == 0 ? store_commit_max(store) : 0;
		size_t each = i % 3 == 0 ? 1600 : 100;

		make_room(store, bytes);
		bytes += o.journal.segment_bytes / 4;
		for (size_t n = bytes / (1 + each + STORE_CHANGE_BYTES); n > 0; n--)
			append(s, "a", each);
		store_mark(store, RUN, i);
		store_submit(store); /* commits pile up */
		ck_assert_ptr_null(store_failure(store));
	}
	ck_assert_int_eq(store_close(store, NULL), 0);
	ck_assert_int_lt(disk_open(d, DISK_ROOT, "natsd", DISK_DIR), 0);
	disk_free(d);
}
END_TEST

START_TEST(a_large_record_that_an_earlier_release_took_back_stays_away)
{
	struct disk *d = disk_memory(64u << 20);
	struct store *store = rig_open(d);
	struct stream *s = rig_make(store, "S");
	uint8_t *failed = journal_begin(store->writer, 48);
	uint64_t seq;

	memset(failed, 0, 48);
	failed[0] = 1; /* its sequence */
	journal_end(store->writer, STORE_J_FAILED, stream_uid(s), 48);
	ck_assert(stream_id_put(s, &(struct store_message){ .id = STR("id"), .seq = 1, .time = 1 }, NULL) == RESULT_OK);
	ck_assert(store_wait(store, NULL) == RESULT_OK && !store_replayed_refusal(store));
	store_abandon(store);
	store = rig_open(d);
	s = rig_find(store, "S");
	ck_assert(store_replayed_refusal(store) && rig_damage == 0 && stream_messages(s) == 0);
	ck_assert(stream_id(s, STR("id"), 1, &seq, NULL) == RESULT_NONE);
	ck_assert_uint_eq(rig_put(store, s), 2);
	store_abandon(store);
	disk_free(d);
}
END_TEST

START_TEST(subjects_without_messages_leave_the_memory)
{
	struct subjects t = { .bytes = 0 };
	char text[20];

	for (unsigned i = 1; i <= 3000; i++) {
		struct subject_sum *sum;

		snprintf(text, sizeof(text), "s.%u", i);
		sum = subjects_add(&t, str_of(text));
		subjects_count_in(&t, sum, i);
		if (i > 10)
			subjects_count_out(&t, sum, i);
		if (i != 11) /* the index lacks this removal */
			subjects_clean(&t, sum);
	}
	ck_assert(subjects_sweep_begin(&t) && subjects_trim(&t, 0) == RESULT_OK);
	ck_assert(t.sums.count < 30 && !t.partial && subjects_find(&t, STR("s.11")) != NULL);
	subjects_clear(&t, NULL);
}
END_TEST

/* Five ways to remove much, and how many messages each leaves. */
static const uint64_t left[] = { MANY / 2 + 3, 3, 100, 3, 0 };

static enum result
remove_slice(struct stream *s, int way)
{
	struct stream_limits limits = { .max_per_subject = way == 2, .max_msgs = way == 3 ? 3 : 0 };
	uint64_t purged;

	if (way == 0)
		return (stream_purge_filter(s, filter_parse(STR("1.*")), 0, 3, &purged, NULL));
	if (way == 1)
		return (stream_purge_keep(s, 3, &purged, NULL));
	if (way < 4)
		return (stream_enforce(s, &limits, NULL, NULL));
	stream_max_age(s, 1, 100);
	return (stream_expire(s, 100, NULL, NULL, NULL));
}

START_TEST(bulk_removals_work_in_slices)
{
	struct disk *d = disk_memory(256u << 20);
	struct store_options o = rig_options();
	enum result result;
	struct store *store;
	struct stream *s;
	char subject[20];
	uint64_t before;

	o.journal.segment_bytes = o.block_bytes = 1u << 20;
	store = store_open(d, &o, NULL);
	s = rig_make(store, "S");
	for (unsigned i = 0; i < MANY; i++) {
		snprintf(subject, sizeof(subject), "%u.%u", i % 2, i % 100);
		make_room(store, 0);
		append(s, subject, 1);
	}
	do {
		before = stream_messages(s);
		make_room(store, 0);
		result = remove_slice(s, _i);
		ck_assert_uint_lt(stream_messages(s), before);
		ck_assert_uint_le(before - stream_messages(s), MANY / 4);
	} while (is_unfinished(result));
	ck_assert(result == RESULT_OK);
	ck_assert_uint_eq(stream_messages(s), left[_i]);
	store_abandon(store);
	disk_free(d);
}
END_TEST

UNIT_MAIN("store_room",
    tcase_set_timeout(tc, 60);
    tcase_add_test(tc, a_turn_and_its_mark_survive_together);
    tcase_add_test(tc, the_mark_outlives_streams_and_journal);
    tcase_add_test(tc, crashes_in_a_row_do_not_use_up_the_journal);
    tcase_add_test(tc, segments_grow_with_their_use);
    tcase_add_test(tc, promised_room_is_there);
    tcase_add_test(tc, subjects_without_messages_leave_the_memory);
    tcase_add_test(tc, a_large_record_that_an_earlier_release_took_back_stays_away);
    tcase_add_loop_test(tc, bulk_removals_work_in_slices, 0, sizeof(left) / sizeof(left[0]));)
