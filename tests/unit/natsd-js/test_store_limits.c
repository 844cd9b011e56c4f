/*
 * What the owner asks a stream about its limits, and what a stream says when it cannot tell.
 */
#include "config.h"

#include <errno.h>
#include <string.h>

#include "tests/support/disk_faulty.h"
#include "tests/unit/natsd-js/any_disk.h"
#include "tests/unit/natsd-js/store_dir.h"
#include "tests/unit/natsd-js/store_rig.h"
#include "tests/unit/unit.h"

static uint64_t
messages(struct stream *s)
{
	struct stream_state st;

	stream_state(s, &st);
	return (st.messages);
}

static uint64_t
first(struct stream *s)
{
	struct stream_state st;

	stream_state(s, &st);
	return (st.first_seq);
}

static void
put(struct store *store, struct stream *s, struct str subject, unsigned n)
{
	struct store_message m;

	while (n-- > 0) {
		m = (struct store_message){ .subject = subject, .time = 1, .payload = STR("0123456789") };
		ck_assert(stream_append(s, &m, NULL) == RESULT_OK);
		if (n % 32 == 0)
			rig_checkpoint(store); /* the journal is small */
	}
}

/* ---- limits ---- */

static void
says(struct stream *s, const struct stream_limits *l, struct str subject, const char *payload,
    const char *no)
{
	const struct store_message m = { .subject = subject, .headers = STR("H"),
		.payload = str_of(payload) };
	const char *said = stream_admits(s, l, &m);

	if (no == NULL)
		ck_assert_ptr_null(said);
	else
		ck_assert_str_eq(said == NULL ? "yes" : said, no);
}

START_TEST(what_is_admitted)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = rig_open(d);
	struct stream *s = rig_make(store, "S");
	struct stream_limits l = { .max_msg_size = 11 };

	put(store, s, STR("a"), 3);
	says(s, &l, STR("a"), "0123456789", NULL);
	says(s, &l, STR("a"), "0123456789a", "message size exceeds maximum allowed");
	l = (struct stream_limits){ .max_msgs = 3, .max_bytes = 3 * 41, .max_per_subject = 3 };
	says(s, &l, STR("b"), "0123456789", NULL); /* others go for it */
	l.discard_new = true;
	says(s, &l, STR("b"), "", "maximum messages exceeded");
	says(s, &l, STR("a"), "01234", NULL); /* it takes the place of the oldest one */
	says(s, &l, STR("a"), "0123456789", "maximum bytes exceeded");
	l.discard_new_per_subject = true;
	says(s, &l, STR("a"), "", "maximum messages per subject exceeded");
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* Limits that are set later, or made less. */
START_TEST(what_is_over_them_goes)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = rig_open(d);
	struct stream *s = rig_make(store, "S");
	struct stream_limits l = { .max_msgs = 10, .discard_new = true };

	put(store, s, STR("a"), 20);
	put(store, s, STR("b"), 20);
	ck_assert(stream_enforce(s, &l, NULL, NULL) == RESULT_OK);
	ck_assert_uint_eq(messages(s), 40); /* new ones are refused, the old ones stay */
	l.max_per_subject = 15;
	ck_assert(stream_enforce(s, &l, NULL, NULL) == RESULT_OK);
	ck_assert_uint_eq(messages(s), 30);
	l.discard_new = false;
	ck_assert(stream_enforce(s, &l, NULL, NULL) == RESULT_OK);
	ck_assert_uint_eq(messages(s), 10);
	ck_assert_uint_eq(first(s), 31);
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* ---- age ---- */

static void
put_ageless(struct disk *d, const char *index, unsigned n)
{
	struct store_options o = rig_options();
	struct store *store;
	struct stream *s;

	o.index = index;
	store = store_open(d, &o, NULL);
	s = rig_make(store, "S");
	while (n-- > 0) {
		struct store_message m = { .subject = STR("s"), .time = 1, .expires = STORE_NEVER };

		ck_assert(stream_append(s, &m, NULL) == RESULT_OK);
	}
	ck_assert_int_eq(store_close(store, NULL), 0);
}

/* Messages that never expire are looked at once, not each time that something may be due. */
START_TEST(the_ageless_are_passed_over)
{
	const struct fault_plan eio = { .what = FAULT_ERROR, .error = EIO, .nth = 1, .for_good = true,
		.kinds = 1u << DISK_CALL_READ | 1u << DISK_CALL_OPEN };
	struct disk *below = any_disk(64u << 20), *d = disk_faulty(below);
	struct store_message m = { .subject = STR("s"), .time = 100 };
	struct store_options o = rig_options();
	char index[] = STORE_DIR_INIT;
	struct store *store;
	struct stream *s;

	ck_assert_ptr_nonnull(store_dir_make(index));
	put_ageless(d, index, 100);
	o.index = index;
	store = store_open(d, &o, NULL);
	s = rig_find(store, "S");
	stream_max_age(s, 10, 50);
	ck_assert(stream_expire(s, 50, NULL, NULL, NULL) == RESULT_OK);
	disk_faulty_plan(d, &eio);
	ck_assert(stream_expire(s, 60, NULL, NULL, NULL) == RESULT_OK);
	ck_assert(stream_append(s, &m, NULL) == RESULT_OK);
	ck_assert(stream_expire(s, 109, NULL, NULL, NULL) == RESULT_OK);
	ck_assert_uint_eq(messages(s), 101);
	ck_assert(stream_expire(s, 110, NULL, NULL, NULL) == RESULT_OK);
	ck_assert_uint_eq(messages(s), 100);
	stream_max_age(s, INT64_MAX, 110); /* older than anything gets */
	ck_assert(stream_append(s, &m, NULL) == RESULT_OK);
	ck_assert(stream_expire(s, INT64_MAX - 1, NULL, NULL, NULL) == RESULT_OK);
	ck_assert_uint_eq(messages(s), 101);
	store_abandon(store);
	store_dir_remove(index);
	disk_free(d);
	disk_free(below);
}
END_TEST

static bool
refuse(void *arg, const struct store_message *m, enum removal why, bool last)
{
	uint64_t *asked = arg;

	ck_assert(why == REMOVAL_TTL && last);
	*asked = *asked * 10 + m->seq;
	return (m->seq != 1);
}

/* A marker will take the place of the first one: the second does not wait for that. */
START_TEST(a_refusal_is_of_one_message)
{
	const int64_t ms = 1000000, start = wall_now().ns;
	struct disk *d = any_disk(64u << 20);
	struct store *store = rig_open(d);
	struct stream *s = rig_make(store, "S");
	struct store_message m = { .subject = STR("a"), .time = start, .expires = start + 10 * ms };
	uint64_t asked = 0;

	ck_assert(stream_append(s, &m, NULL) == RESULT_OK);
	m = (struct store_message){ .subject = STR("b"), .time = start, .expires = start + 500 * ms };
	ck_assert(stream_append(s, &m, NULL) == RESULT_OK);
	ck_assert(stream_expire(s, start + 20 * ms, refuse, &asked, NULL) == RESULT_OK);
	ck_assert_uint_eq(asked, 1);
	ck_assert(stream_expire(s, start + 600 * ms, refuse, &asked, NULL) == RESULT_OK);
	ck_assert_uint_eq(asked, 12);
	ck_assert_uint_eq(messages(s), 1);
	for (int64_t at = 700; at < 2000; at += 100)
		ck_assert(stream_expire(s, start + at * ms, refuse, &asked, NULL) == RESULT_OK);
	ck_assert_uint_eq(asked, 12);
	for (int64_t at = 2000; at < 4000; at += 100)
		ck_assert(stream_expire(s, start + at * ms, refuse, &asked, NULL) == RESULT_OK);
	ck_assert_uint_eq(asked, 121);
	store_abandon(store);
	disk_free(d);
}
END_TEST

static bool
refuse_last(void *arg, const struct store_message *m, enum removal why, bool last)
{
	(void)arg;
	(void)m;
	(void)why;
	return (!last);
}

/* Or a replica that remembers the refusal would keep what a restarted one removes. */
START_TEST(a_refusal_ends_with_a_newer_message)
{
	const int64_t ms = 1000000, start = wall_now().ns;
	struct disk *d = any_disk(64u << 20);
	struct store *store = rig_open(d);
	struct stream *s = rig_make(store, "S");
	struct store_message m = { .subject = STR("a"), .time = start, .expires = start + 10 * ms };

	ck_assert(stream_append(s, &m, NULL) == RESULT_OK);
	ck_assert(stream_expire(s, start + 20 * ms, refuse_last, NULL, NULL) == RESULT_OK);
	ck_assert_uint_eq(first(s), 1);
	m = (struct store_message){ .subject = STR("a"), .time = start };
	ck_assert(stream_append(s, &m, NULL) == RESULT_OK);
	ck_assert(stream_expire(s, start + 300 * ms, refuse_last, NULL, NULL) == RESULT_OK);
	ck_assert_uint_eq(first(s), 2);
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* ---- the last sequence there is ---- */

START_TEST(no_sequence_is_left)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = rig_open(d);
	struct stream_identity c = { .account = STR("A"), .name = STR("S"),
		.first_seq = STORE_SEQ_MAX - 1 };
	struct store_message m = { .subject = STR("s") };
	uint64_t purged;
	struct stream *s;

	ck_assert(stream_create(store, &c, &s, NULL) == RESULT_OK);
	ck_assert_uint_eq(rig_put(store, s), STORE_SEQ_MAX - 1);
	ck_assert_uint_eq(rig_put(store, s), STORE_SEQ_MAX);
	ck_assert(stream_append(s, &m, NULL) == RESULT_ERROR);
	ck_assert(stream_advance(s, UINT64_MAX, NULL) == RESULT_ERROR);
	ck_assert_int_eq(store_close(store, NULL), 0);
	store = rig_open(d);
	s = rig_find(store, "S");
	ck_assert_uint_eq(messages(s), 2);
	ck_assert(rig_load(s, STORE_SEQ_MAX));
	ck_assert(stream_purge_below(s, UINT64_MAX, &purged, NULL) == RESULT_OK);
	ck_assert_uint_eq(purged, 2);
	ck_assert_uint_eq(first(s), UINT64_MAX);
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* ---- what is not known is not nothing ---- */

#define HOLES 80 /* more of them than the state file says: the block has to be read */

static void
nothing_is_said(struct stream *s)
{
	struct stream_filter *all = stream_filter_new(s, FILTERS_ALL);
	struct stream_limits l = { .max_msgs = 2 };
	struct filter_state st;
	struct store_message m;
	uint64_t n;
	struct err err;

	ck_assert(stream_load(s, 2, &m, &err) == RESULT_ERROR);
	ck_assert(stream_next(all, 1, &m, &err) == RESULT_ERROR);
	ck_assert(stream_remove(s, 2, &err) == RESULT_ERROR);
	ck_assert(stream_purge_keep(s, 1, &n, &err) == RESULT_ERROR);
	ck_assert(stream_digest(s, 1, 10, &n, &err) == RESULT_ERROR);
	if (stream_fenced(s) == NULL) /* what was read last may still be at hand */
		ck_assert(stream_enforce(s, &l, NULL, &err) == RESULT_ERROR);
	else
		ck_assert(stream_last(s, STR("s"), UINT64_MAX, &m, &err) == RESULT_ERROR);
	ck_assert(stream_filtered(all, 1, &st, &err) == RESULT_ERROR);
	ck_assert_ptr_nonnull(strstr(err.text, "input/output error"));
	stream_filter_free(all);
}

static void
make_holes(struct disk *d, const char *index)
{
	struct store_options o = rig_options();
	struct store *store;
	struct stream *s;

	o.index = index;
	store = store_open(d, &o, NULL);
	s = rig_make(store, "S");

	put(store, s, STR("s"), 2 * HOLES);
	rig_checkpoint(store);
	for (uint64_t seq = 1; seq <= 2 * HOLES; seq += 2)
		ck_assert(stream_remove(s, seq, NULL) == RESULT_OK);
	ck_assert_int_eq(store_close(store, NULL), 0);
}

START_TEST(blocks_that_cannot_be_read_faults_48)
{
	const struct fault_plan eio = { .what = FAULT_ERROR, .error = EIO, .nth = 1, .for_good = true,
		.kinds = 1u << DISK_CALL_READ | 1u << DISK_CALL_OPEN };
	struct disk *below = any_disk(64u << 20), *d = disk_faulty(below);
	struct store_options o = rig_options();
	char index[] = STORE_DIR_INIT;
	struct store *store;
	struct stream *s;

	ck_assert_ptr_nonnull(store_dir_make(index));
	make_holes(d, index);
	o.index = index; /* with it opening does not look into blocks */
	store = store_open(d, &o, NULL);
	s = rig_find(store, "S");
	disk_faulty_plan(d, &eio);
	nothing_is_said(s);
	disk_faulty_plan(d, &(struct fault_plan){ .what = FAULT_NONE });
	ck_assert_uint_eq(messages(s), HOLES);
	ck_assert_uint_eq(first(s), 2);
	store_abandon(store);
	store_dir_remove(index);
	disk_free(d);
	disk_free(below);
}
END_TEST

/* A disk that takes nothing any more says so each time, and not that it is full; and it heals. */
START_TEST(the_reason_stays_faults_48)
{
	const struct fault_plan plan = { .what = FAULT_ERROR, .error = _i == 0 ? EROFS : EIO, .nth = 1,
		.for_good = true, .kinds = FAULT_CHANGES };
	struct disk *below = any_disk(64u << 20), *d = disk_faulty(below);
	struct store *store = rig_open(d);
	struct stream *s = rig_make(store, "S");
	struct store_message m = { .subject = STR("s"), .time = 1 };
	struct err err;

	ck_assert(rig_put(store, s) == 1);
	disk_faulty_plan(d, &plan);
	ck_assert(stream_append(s, &m, NULL) == RESULT_OK);
	for (unsigned i = 0; i < 8; i++) {
		ck_assert(store_wait(store, &err) == RESULT_ERROR);
		ck_assert_int_eq(err.sys, plan.error);
		ck_assert(stream_append(s, &m, &err) == RESULT_ERROR);
		ck_assert_int_eq(err.sys, plan.error);
		store_turn(store, mono_now());
	}
	disk_faulty_plan(d, &(struct fault_plan){ .what = FAULT_NONE });
	ck_assert(store_wait(store, &err) == RESULT_OK);
	ck_assert_uint_eq(messages(s), 2);
	ck_assert(stream_append(s, &m, &err) == RESULT_OK);
	store_abandon(store);
	disk_free(d);
	disk_free(below);
}
END_TEST

/* The n-th open of a file fails: of the lives in which the stream is offline for it. */
START_TEST(streams_that_are_offline_faults_53)
{
	struct fault_plan eio = { .what = FAULT_ERROR, .error = EIO, .kinds = 1u << DISK_CALL_OPEN };
	struct disk *below = any_disk(64u << 20), *d = disk_faulty(below);
	struct store_options o = rig_options();
	unsigned offline = 0;
	struct store *store;
	struct str value;

	make_holes(d, NULL);
	do {
		struct stream *s;

		eio.nth++;
		disk_faulty_plan(d, &eio);
		store = store_open(d, &o, NULL);
		if (store == NULL)
			continue;
		s = rig_find(store, "S");
		if (stream_fenced(s) != NULL) {
			offline++;
			nothing_is_said(s);
			ck_assert(stream_get(s, STR("k"), &value) == RESULT_ERROR);
			ck_assert(stream_truncate(s, 1000, NULL) == RESULT_ERROR);
		}
		store_abandon(store);
	} while (disk_faulty_hit(d));
	ck_assert_uint_gt(offline, 0);
	disk_free(d);
	disk_free(below);
}
END_TEST

UNIT_MAIN("store_limits",
    tcase_add_test(tc, what_is_admitted);
    tcase_add_test(tc, what_is_over_them_goes);
    tcase_add_test(tc, the_ageless_are_passed_over);
    tcase_add_test(tc, a_refusal_is_of_one_message);
    tcase_add_test(tc, a_refusal_ends_with_a_newer_message);
    tcase_add_test(tc, no_sequence_is_left);
    tcase_add_test(tc, blocks_that_cannot_be_read_faults_48);
    tcase_add_loop_test(tc, the_reason_stays_faults_48, 0, 2);
    tcase_add_test(tc, streams_that_are_offline_faults_53);)
