/*
 * What the store derives from its files is built in slices, and once: subject sums, the log of message
 * ids, expiry times.  Bulk removals of large messages.
 */
#include "config.h"

#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "natsd-js/store/ids/stream_ids.h"
#include "natsd-js/store/find/filter.h"
#include "tests/unit/natsd-js/slice_rig.h"
#include "tests/unit/seed.h"
#include "tests/unit/unit.h"

#define MESSAGES 20000u
#define SUBJECTS 6000u

static struct slice_rig rig;
static struct mono now;

static void
turn(void)
{
	ck_assert(store_wait(rig.store, NULL) == RESULT_OK);
	steps_begin_turn(STEPS_SLICE_MIN);
	store_turn(rig.store, now);
	steps_end_turn();
}

static struct str
name_of(unsigned n, char text[16])
{
	snprintf(text, 16, "k.%u", n);
	return (str_of(text));
}

/* ---- subject sums ---- */

static unsigned counts[SUBJECTS];

/* Sequence n has the subject n % SUBJECTS. */
static void
append_next(void)
{
	unsigned subject = (unsigned)(stream_last_seq(rig.stream) + 1) % SUBJECTS;
	char text[16];

	(void)slice_rig_append(&rig, (struct store_message){ .subject = name_of(subject, text) });
	counts[subject]++;
}

static void
remove_one(uint64_t seq)
{
	enum result result;

	IN_TURN(result, stream_remove(rig.stream, seq, NULL));
	counts[seq % SUBJECTS] -= result == RESULT_OK;
}

static void
expect_counts(void)
{
	struct stream_state state;
	struct sum sum;
	uint64_t bytes = 0;
	char text[16];

	for (unsigned i = 0; i < SUBJECTS; i++) {
		ck_assert(stream_sum_peek(rig.stream, name_of(i, text), &sum));
		ck_assert_uint_eq(sum.count, counts[i]);
		bytes += sum.count * store_message_bytes(&(struct store_message){ .subject = str_of(text) });
	}
	stream_state(rig.stream, &state);
	ck_assert_uint_eq(state.subjects, SUBJECTS);
	ck_assert_uint_eq(state.bytes, bytes);
}

static void
reopen_without_sums(enum sums_place place)
{
	slice_rig_begin(&rig, place, 16u << 10);
	for (unsigned i = 0; i < MESSAGES; i++)
		append_next();
	rig.options.recount_at_open = 100;
	if (place != SUMS_IN_MEMORY) {
		rig.options.index = NULL;
		slice_rig_reopen(&rig);
		remove_one(MESSAGES); /* the index is outdated from now on */
		rig.options.index = rig.index;
	}
	slice_rig_reopen(&rig);
	now = mono_now();
	ck_assert(stream_is_recounting(rig.stream));
}

START_TEST(sums_are_rebuilt_in_slices_beside_changes)
{
	unsigned turns = 0;

	reopen_without_sums((enum sums_place)_i);
	for (; stream_is_recounting(rig.stream); turns++) {
		turn();
		ck_assert(turns > 0 || store_has_slices(rig.store));
		ck_assert_uint_lt(turns, 50000);
		if (turns == 10)
			remove_one(1); /* it was counted */
		if (turns % 7 == 0 && turns < 50) {
			remove_one(MESSAGES - 1 - turns);
			steps_begin_turn(STEPS_SLICE_MIN);
			append_next();
			steps_end_turn();
			ck_assert(stream_is_recounting(rig.stream));
		}
	}
	ck_assert_uint_gt(turns, 500);
	expect_counts();
	slice_rig_reopen(&rig);
	ck_assert(stream_is_recounting(rig.stream) == (_i == SUMS_IN_MEMORY));
	expect_counts();
	slice_rig_end(&rig);
}
END_TEST

START_TEST(a_count_waits_for_the_recount)
{
	struct stream_filter *f;
	struct filter_state found;
	enum result result;
	unsigned calls = 0;

	reopen_without_sums(SUMS_IN_MEMORY);
	f = stream_filter_new(rig.stream, filters_parse(&STR("*.17"), 1));
	do {
		IN_TURN(result, stream_filtered(f, 0, &found, NULL));
		calls++;
	} while (is_unfinished(result));
	ck_assert_uint_gt(calls, 50);
	ck_assert_uint_eq(found.messages, counts[17]);
	stream_filter_free(f);
	slice_rig_end(&rig);
}
END_TEST

static enum result
last_in_turn(struct str subject, struct store_message *m)
{
	enum result result;

	IN_TURN(result, STORE_TRY(stream_last(rig.stream, subject, UINT64_MAX, m, NULL)));
	return (result);
}

START_TEST(a_lookup_counts_nothing_itself)
{
	struct store_message m;
	enum result result;
	uint64_t before;

	reopen_without_sums((enum sums_place)_i);
	before = steps_taken();
	ck_assert(is_unfinished(last_in_turn(STR("k.17"), &m)));
	ck_assert_uint_lt(steps_taken() - before, STEPS_SLICE_MIN);
	for (unsigned turns = 0; is_unfinished(result = last_in_turn(STR("k.17"), &m)); turns++) {
		turn();
		ck_assert_uint_lt(turns, 50000);
	}
	ck_assert(result == RESULT_OK);
	ck_assert_uint_eq(m.seq, 3 * SUBJECTS + 17);
	slice_rig_end(&rig);
}
END_TEST

/* Otherwise a request that is repeated after each recount might never end. */
START_TEST(a_sum_that_leads_elsewhere_causes_one_recount)
{
	struct store_message m;

	reopen_without_sums(SUMS_IN_MEMORY);
	stream_sum(rig.stream, STR("k.17"))->last++;
	ck_assert(is_unfinished(last_in_turn(STR("k.17"), &m)));
	ck_assert(stream_last(rig.stream, STR("k.17"), UINT64_MAX, &m, NULL) == RESULT_OK);
	ck_assert_uint_eq(m.seq, 3 * SUBJECTS + 17);
	stream_sum(rig.stream, STR("k.17"))->last++;
	ck_assert(last_in_turn(STR("k.17"), &m) == RESULT_NONE);
	ck_assert(!stream_is_recounting(rig.stream));
	slice_rig_end(&rig);
}
END_TEST

START_TEST(the_smallest_stream_is_recounted_first)
{
	struct stream *large, *small[2];

	reopen_without_sums(SUMS_IN_MEMORY);
	large = rig.stream;
	for (unsigned i = 0; i < 2; i++) {
		struct stream_identity id = { .account = STR("A"), .name = i == 0 ? STR("R") : STR("T") };

		ck_assert(stream_create(rig.store, &id, &small[i], NULL) == RESULT_OK);
		rig.stream = small[i];
		for (unsigned n = 0; n < 2000; n++)
			append_next();
		recount_request(small[i]);
	}
	for (unsigned turns = 0; stream_is_recounting(small[0]) || stream_is_recounting(small[1]); turns++) {
		turn();
		ck_assert_uint_lt(turns, 50000);
	}
	ck_assert(large->sums->recount.state == RECOUNT_NOT_BEGUN && stream_is_recounting(large));
	slice_rig_end(&rig);
}
END_TEST

static void
turn_while_recounting(void)
{
	for (unsigned turns = 0; stream_is_recounting(rig.stream); turns++) {
		turn();
		ck_assert_uint_lt(turns, 50000);
	}
}

static char block_path[128], block_aside[136];

static void
fail_recount(void)
{
	reopen_without_sums(SUMS_IN_MEMORY);
	snprintf(block_path, sizeof(block_path), "%s/natsd/streams/%016" PRIx64 "/00000003.blk", rig.dir,
	    stream_uid(rig.stream));
	snprintf(block_aside, sizeof(block_aside), "%s/aside", rig.dir);
	ck_assert(rename(block_path, block_aside) == 0 && mkdir(block_path, 0700) == 0);
	turn_while_recounting();
}

static void
mend_recount(void)
{
	struct store_message m;

	ck_assert(rmdir(block_path) == 0 && rename(block_aside, block_path) == 0);
	store_handles_drop(rig.store, stream_uid(rig.stream), 3);
	now = mono_add_ms(now, 1000);
	for (unsigned turns = 0; last_in_turn(STR("k.17"), &m) != RESULT_OK; turns++) {
		turn();
		ck_assert_uint_lt(turns, 50000);
	}
}

/* "No such message" would let a publish that expects none overwrite one. */
START_TEST(a_lookup_fails_while_the_recount_cannot_read_a_block)
{
	struct store_message m;

	fail_recount();
	ck_assert(last_in_turn(STR("k.17"), &m) == RESULT_ERROR);
	mend_recount();
	expect_counts();
	slice_rig_end(&rig);
}
END_TEST

static bool
may_expire(void *arg, const struct store_message *m, enum removal why, bool last)
{
	(void)arg;
	(void)m;
	(void)why;
	return (!last);
}

/* The last message of a subject would go without its delete marker. */
START_TEST(nothing_that_may_need_a_marker_expires_while_the_recount_fails)
{
	enum result result;

	fail_recount();
	stream_max_age(rig.stream, 1, 1);
	IN_TURN(result, STORE_TRY(stream_expire_at(rig.stream, INT64_MAX / 2, may_expire, NULL, NULL)));
	ck_assert_uint_eq(stream_messages(rig.stream), MESSAGES);
	ck_assert(result == RESULT_ERROR);
	slice_rig_end(&rig);
}
END_TEST

static void
append_within(const struct stream_limits *limits)
{
	enum result result;
	char text[16];
	struct str subject = name_of((unsigned)(stream_last_seq(rig.stream) + 1) % SUBJECTS, text);

	steps_begin_turn(STEPS_SLICE_MIN);
	append_next();
	steps_end_turn();
	do {
		IN_TURN(result, STORE_TRY(stream_enforce(rig.stream, limits, &subject, NULL)));
		turn();
	} while (is_unfinished(result));
	ck_assert(result == RESULT_OK);
}

START_TEST(a_limit_per_subject_is_made_up_for_after_a_failed_recount)
{
	const struct stream_limits limits = { .max_per_subject = 4 };
	const uint64_t full = 4 * SUBJECTS;

	fail_recount();
	steps_begin_turn(UINT32_MAX);
	while (stream_messages(rig.stream) < full)
		append_next();
	steps_end_turn();
	append_within(&limits);
	ck_assert_uint_eq(stream_messages(rig.stream), full + 1);
	mend_recount();
	append_within(&limits);
	ck_assert_uint_eq(stream_messages(rig.stream), full);
	slice_rig_end(&rig);
}
END_TEST

/* The owner would spin for as long as the disk hangs. */
START_TEST(a_recount_whose_read_is_late_asks_for_no_turn_at_once)
{
	reopen_without_sums(SUMS_IN_MEMORY);
	bounded_reads_begin();
	bounded_reads_give_up();
	turn();
	(void)bounded_reads_end();
	ck_assert(stream_is_recounting(rig.stream) && !store_has_slices(rig.store));
	turn_while_recounting();
	expect_counts();
	slice_rig_end(&rig);
}
END_TEST

START_TEST(the_recount_of_a_damaged_index_keeps_to_the_cache)
{
	reopen_without_sums((enum sums_place)_i);
	turn_while_recounting();
	stream_sums_damaged(rig.stream);
	for (unsigned turns = 0; stream_is_recounting(rig.stream); turns++) {
		turn();
		ck_assert_uint_lt(turns, 50000);
		ck_assert(turns == 0 || rig.stream->sums->subjects.dirty < SUBJECTS);
	}
	expect_counts();
	slice_rig_end(&rig);
}
END_TEST

/* No block counts as unreadable then. */
START_TEST(a_recount_goes_on_after_a_lack_of_descriptors)
{
	struct rlimit limit;
	enum result result;

	reopen_without_sums(SUMS_IN_MEMORY);
	store_handles_drop(rig.store, stream_uid(rig.stream), 0);
	ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &limit), 0);
	(void)setrlimit(RLIMIT_NOFILE, &(struct rlimit){ .rlim_cur = 3, .rlim_max = limit.rlim_max });
	IN_TURN(result, stream_sums_ready(rig.stream, NULL));
	ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &limit), 0);
	ck_assert(result == RESULT_ERROR && stream_unreadable(rig.stream) == NULL);
	for (unsigned turns = 0; rig.stream->sums->doubtful; turns++) {
		turn();
		ck_assert_uint_lt(turns, 50000);
	}
	expect_counts();
	slice_rig_end(&rig);
}
END_TEST

/* The recount finds the loss, and goes on. */
START_TEST(a_recount_passes_a_missing_block)
{
	struct stream_state state;
	char path[128];

	reopen_without_sums(SUMS_IN_MEMORY);
	snprintf(path, sizeof(path), "%s/natsd/streams/%016" PRIx64 "/00000003.blk", rig.dir,
	    stream_uid(rig.stream));
	ck_assert_int_eq(remove(path), 0);
	for (unsigned turns = 0; stream_is_recounting(rig.stream); turns++) {
		turn();
		ck_assert_uint_lt(turns, 50000);
	}
	stream_state(rig.stream, &state);
	ck_assert_uint_gt(state.lost, 100);
	for (uint64_t seq = 0; (seq = stream_lost_after(rig.stream, seq)) != 0;)
		counts[seq % SUBJECTS]--;
	expect_counts();
	slice_rig_end(&rig);
}
END_TEST

/* The size of a damaged message is unknown when it goes, and a checkpoint saves its block before the recount corrects that. */
START_TEST(recounted_bytes_outlast_a_restart)
{
	struct store_message m;
	enum result result = RESULT_OK;
	uint64_t seq = 0;
	char path[128];
	FILE *block;

	slice_rig_begin(&rig, SUMS_IN_INDEX, 16u << 10);
	for (unsigned i = 0; i < MESSAGES; i++)
		append_next();
	slice_rig_reopen(&rig);
	snprintf(path, sizeof(path), "%s/natsd/streams/%016" PRIx64 "/00000003.blk", rig.dir, stream_uid(rig.stream));
	ck_assert((block = fopen(path, "r+e")) != NULL);
	ck_assert(fseek(block, 2000, SEEK_SET) == 0 && fputs("damage", block) >= 0 && fclose(block) == 0);
	while (result == RESULT_OK)
		result = stream_load(rig.stream, ++seq, &m, NULL);
	ck_assert(result == RESULT_DAMAGED);
	remove_one(seq);
	now = mono_now();
	(void)store_cut_soon(rig.store);
	while (stream_is_recounting(rig.stream))
		turn();
	expect_counts();
	slice_rig_reopen(&rig);
	expect_counts();
	slice_rig_end(&rig);
}
END_TEST

/* ---- message ids ---- */

static void
expect_ids(unsigned count)
{
	char text[16];
	uint64_t seq;

	for (unsigned i = 1; i <= count; i++) {
		ck_assert(stream_id(rig.stream, name_of(i, text), 1, &seq, NULL) == RESULT_OK);
		ck_assert_uint_eq(seq, i);
	}
}

static void
append_with_id(unsigned n)
{
	char text[16];

	(void)slice_rig_append(&rig,
	    (struct store_message){ .subject = STR("s"), .time = 1, .id = name_of(n, text) });
}

START_TEST(the_id_log_moves_to_a_new_key_in_slices)
{
	unsigned count = 0;

	slice_rig_begin(&rig, SUMS_IN_MEMORY, 1u << 20);
	while (count < MESSAGES) {
		append_with_id(++count);
		if (count % 500 == 0)
			slice_rig_settle(&rig);
	}
	rig.keys.cipher = CIPHER_AES;
	ck_assert_int_eq(coding_keys_add(&rig.keys, STR("secret"), NULL), 0);
	rig.options.keys = &rig.keys;
	slice_rig_reopen(&rig);
	expect_ids(count);
	now = mono_add_ms(mono_now(), 5000);
	while (rig.stream->ids->renew) {
		turn();
		append_with_id(++count);
		ck_assert_uint_lt(count, MESSAGES + 1000);
	}
	ck_assert_uint_ge(count, MESSAGES + 40); /* a record in each turn */
	ck_assert_uint_eq(rig.stream->ids->file_count, 1);
	slice_rig_reopen(&rig);
	expect_ids(count);
	slice_rig_end(&rig);
}
END_TEST

/* ---- expiry times ---- */

START_TEST(expiry_costs_by_what_expires)
{
	struct seed dice = seed_start("store_rebuild");
	static unsigned due_in[1000];
	int64_t start = wall_now().ns;
	uint64_t steps = 0, left = 0, expired = 0;

	slice_rig_begin(&rig, SUMS_IN_MEMORY, 1u << 20);
	for (unsigned ms = 0; ms < 100; ms++) {
		uint64_t before;

		for (unsigned i = 0; i < (ms == 0 ? MESSAGES : 5); i++, left++) {
			unsigned at = ms + seed_below(&dice, 1000 - ms);

			(void)slice_rig_append(&rig, (struct store_message){ .subject = STR("s"),
			    .expires = start + at * NS_PER_MS });
			due_in[at]++;
		}
		ck_assert(store_wait(rig.store, NULL) == RESULT_OK);
		before = steps_taken();
		ck_assert(stream_expire(rig.stream, start + ms * NS_PER_MS, NULL, NULL, NULL) == RESULT_OK);
		left -= due_in[ms];
		ck_assert_uint_eq(stream_messages(rig.stream), left);
		steps += ms < 10 ? 0 : steps_taken() - before;
		expired += ms < 10 ? 0 : due_in[ms];
	}
	ck_assert_uint_lt(steps, 100 * expired);
	slice_rig_end(&rig);
}
END_TEST

/* ---- large messages ---- */

/* _i: a purge, a truncation.  Builds with kill points abort if a turn reads too much. */
START_TEST(a_bulk_removal_is_sliced_by_bytes)
{
	static char payload[50000];
	enum result result;
	unsigned calls = 0;
	uint64_t purged;

	slice_rig_begin(&rig, SUMS_IN_MEMORY, 1u << 20);
	for (unsigned i = 0; i < 100; i++)
		(void)slice_rig_append(&rig,
		    (struct store_message){ .subject = STR("s"), .payload = { payload, sizeof(payload) } });
	slice_rig_settle(&rig);
	do {
		IN_TURN(result, _i == 0 ? stream_purge_keep(rig.stream, 10, &purged, NULL) :
		    stream_truncate(rig.stream, 10, NULL));
		ck_assert_uint_lt(++calls, 100);
	} while (is_unfinished(result));
	ck_assert_uint_ge(calls, 10);
	ck_assert_uint_eq(stream_messages(rig.stream), 10);
	slice_rig_end(&rig);
}
END_TEST

UNIT_MAIN("store_rebuild",
    tcase_set_timeout(tc, 60);
    tcase_add_loop_test(tc, sums_are_rebuilt_in_slices_beside_changes, 0, SUMS_PLACES);
    tcase_add_test(tc, a_recount_passes_a_missing_block);
    tcase_add_loop_test(tc, a_lookup_counts_nothing_itself, 0, SUMS_PLACES);
    tcase_add_test(tc, a_sum_that_leads_elsewhere_causes_one_recount);
    tcase_add_test(tc, a_recount_goes_on_after_a_lack_of_descriptors);
    tcase_add_test(tc, the_smallest_stream_is_recounted_first);
    tcase_add_test(tc, a_lookup_fails_while_the_recount_cannot_read_a_block);
    tcase_add_test(tc, nothing_that_may_need_a_marker_expires_while_the_recount_fails);
    tcase_add_test(tc, a_limit_per_subject_is_made_up_for_after_a_failed_recount);
    tcase_add_test(tc, a_recount_whose_read_is_late_asks_for_no_turn_at_once);
    tcase_add_loop_test(tc, the_recount_of_a_damaged_index_keeps_to_the_cache, SUMS_IN_INDEX, SUMS_PLACES);
    tcase_add_test(tc, recounted_bytes_outlast_a_restart);
    tcase_add_test(tc, a_count_waits_for_the_recount);
    tcase_add_test(tc, the_id_log_moves_to_a_new_key_in_slices);
    tcase_add_loop_test(tc, a_bulk_removal_is_sliced_by_bytes, 0, 2);
    tcase_add_test(tc, expiry_costs_by_what_expires);)
