/*
 * Ids of messages: known for the window and no longer, whatever becomes of the messages, and read
 * only when somebody asks.
 */
#include "config.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/support/disk_faulty.h"
#include "common/base/steps.h"
#include "natsd-js/store/ids/stream_ids.h"
#include "natsd-js/store/core/stream.h"
#include "tests/unit/natsd-js/any_disk.h"
#include "tests/unit/natsd-js/store_coding.h"
#include "tests/unit/unit.h"

#define WINDOW 1000

static unsigned damage_reports;
static uint64_t id_cache; /* 0: as it is */

static void
report(void *arg, bool damage, const char *text)
{
	(void)arg;
	(void)text;
	damage_reports += damage;
}

static struct store *
open_store(struct disk *d)
{
	struct store_options o = store_options_default();
	struct store *store;
	struct err err;

	o.journal.segment_bytes = 1u << 20;
	o.journal.segments = 6;
	o.thread = false;
	o.report = report;
	if (id_cache > 0)
		o.id_cache = id_cache;
	damage_reports = 0;
	store_test_coding(&o);
	store = store_open(d, &o, &err);
	if (store == NULL)
		ck_abort_msg("%s", err.text);
	return (store);
}

static void
must(enum result result, const struct err *err)
{
	if (result != RESULT_OK)
		ck_abort_msg("%d: %s", result, err->text);
}

static struct stream *
make(struct store *store)
{
	struct stream_identity c = { .account = STR("A"), .name = STR("S"), .created = 1 };
	struct stream *s;
	struct err err;

	must(stream_create(store, &c, &s, &err), &err);
	stream_ids(s, WINDOW, 0);
	return (s);
}

static struct stream *
find(struct store *store, int64_t now)
{
	struct stream *s = stream_find(store, STR("A"), STR("S"));

	ck_assert_ptr_nonnull(s);
	stream_ids(s, WINDOW, now);
	return (s);
}

static struct str
id_of(uint64_t k)
{
	static char text[24];

	snprintf(text, sizeof(text), "id-%llu", (unsigned long long)k);
	return (str_of(text));
}

static void
put(struct store *store, struct stream *s, uint64_t k, int64_t time)
{
	struct store_message m = { .subject = STR("a"), .payload = STR("x"), .time = time,
		.id = id_of(k) };
	struct err err;

	while (stream_append(s, &m, &err) != RESULT_OK)
		must(store_checkpoint(store, &err), &err);
}

static uint64_t
known(struct stream *s, uint64_t k, int64_t now)
{
	uint64_t seq;
	struct err err;
	enum result result = stream_id(s, id_of(k), now, &seq, &err);

	if (result == RESULT_NONE)
		return (0);
	must(result, &err);
	return (seq);
}

struct files {
	unsigned count;
	uint64_t bytes;
};

static void
count_files(void *arg, const char *path, uint8_t *data, size_t n)
{
	struct files *f = arg;

	(void)data;
	if (strstr(path, ".ids") == NULL)
		return;
	f->count++;
	f->bytes += n;
}

static struct files
files_of(struct disk *d)
{
	struct files f = { .count = 0 };

	any_disk_each(d, count_files, &f);
	return (f);
}

/* _i: by the table alone, after a kill, after a clean stop. */
START_TEST(an_id_outlives_its_message)
{
	struct disk *d = any_disk(32u << 20);
	struct store *store = open_store(d);
	struct stream *s = make(store);
	uint64_t purged;
	struct err err;

	for (uint64_t k = 1; k <= 100; k++)
		put(store, s, k, (int64_t)k);
	must(stream_id_put(s, &(struct store_message){ .id = STR("skipped"), .seq = 100, .time = 100 }, &err), &err);
	must(stream_remove(s, 7, &err), &err);
	must(stream_purge_below(s, 50, &purged, &err), &err);
	must(store_wait(store, &err), &err);
	if (_i == 1)
		store_abandon(store);
	if (_i == 2)
		ck_assert_int_eq(store_close(store, &err), 0);
	if (_i > 0) {
		store = open_store(d);
		s = find(store, 100);
	}
	for (uint64_t k = 1; k <= 100; k++)
		ck_assert_uint_eq(known(s, k, 100), k);
	ck_assert_uint_eq(known(s, 101, 100), 0);
	ck_assert(stream_id(s, STR("skipped"), 100, &purged, &err) == RESULT_OK);
	/* The window is from its time up to, and without, that and the window. */
	ck_assert_uint_eq(known(s, 30, 30 + WINDOW - 1), 30);
	ck_assert_uint_eq(known(s, 30, 30 + WINDOW), 0);
	ck_assert_uint_eq(known(s, 31, 30 + WINDOW), 31);
	stream_ids(s, 10, 30 + WINDOW); /* a smaller one forgets */
	ck_assert_uint_eq(known(s, 100, 30 + WINDOW), 0);
	stream_ids(s, 0, 30 + WINDOW);
	put(store, s, 200, 30 + WINDOW);
	ck_assert_uint_eq(known(s, 200, 30 + WINDOW), 0);
	must(store_checkpoint(store, &err), &err);
	must(store_checkpoint(store, &err), &err);
	ck_assert_uint_eq(files_of(d).count, 0);
	ck_assert_uint_eq(damage_reports, 0);
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* Ten windows of ids: what is over leaves no file, and the last window is known exactly. */
START_TEST(files_go_when_they_are_over)
{
	struct disk *d = any_disk(512u << 20);
	struct store *store = open_store(d);
	struct stream *s = make(store);
	uint64_t each = 60; /* at one time */
	struct files f;
	struct err err;
	int64_t now = 0;

	for (uint64_t k = 0; k < 10 * WINDOW * each; k++) {
		if (k % each == 0 && ++now % 20 == 0)
			must(store_checkpoint(store, &err), &err);
		put(store, s, k, now);
	}
	must(store_checkpoint(store, &err), &err);
	f = files_of(d);
	ck_assert_uint_le(f.bytes, 2 * WINDOW * each * 34);
	ck_assert_uint_le(f.count, 12);
	store_abandon(store);
	store = open_store(d);
	s = find(store, now);
	for (uint64_t k = 0; k < 10 * WINDOW * each; k += 997)
		ck_assert_uint_eq(known(s, k, now), k < 9 * WINDOW * each ? 0 : k + 1);
	ck_assert_uint_eq(damage_reports, 0);
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* Opening asks the disk no more with many ids than with few. */
START_TEST(they_are_read_when_somebody_asks)
{
	const struct fault_plan reads = { .what = FAULT_ERROR, .error = EIO,
		.kinds = 1u << DISK_CALL_READ | 1u << DISK_CALL_OPEN };
	struct fault_plan fail = reads;
	uint64_t calls[2], seq;

	for (unsigned i = 0; i < 2; i++) {
		struct disk *below = any_disk(64u << 20), *d = disk_faulty(below);
		struct store *store = open_store(d);
		struct stream *s = make(store);
		struct err err;

		for (uint64_t k = 0; k < (i == 0 ? 100 : 100000); k++)
			put(store, s, k, 1);
		ck_assert_int_eq(store_close(store, &err), 0);
		disk_faulty_plan(d, &reads);
		store = open_store(d);
		s = find(store, 1);
		put(store, s, 7, 1);
		calls[i] = disk_faulty_calls(d);
		fail.nth = 1;
		disk_faulty_plan(d, &fail);
		ck_assert(stream_id(s, id_of(5), 1, &seq, &err) == RESULT_ERROR);
		ck_assert_int_eq(err.sys, EIO);
		disk_faulty_plan(d, &reads);
		ck_assert_uint_eq(known(s, 5, 1), 6);
		ck_assert_uint_eq(known(s, 7, 1), i == 0 ? 101 : 100001);
		seq = disk_faulty_calls(d);
		ck_assert_uint_eq(known(s, 6, 1), 7);
		ck_assert_uint_eq(disk_faulty_calls(d), seq);
		store_abandon(store);
		disk_free(d);
		disk_free(below);
	}
	/* Messages of the last block are looked at, in pieces, whatever ids they have: it is of 8 MiB at most. */
	ck_assert_uint_le(calls[1], calls[0] + (uint64_t)any_disk_calls(64u << 10) * (store_is_coded() ? 512 : 128));
}
END_TEST

static void
flip(void *arg, const char *path, uint8_t *data, size_t n)
{
	(void)arg;
	if (strstr(path, ".ids") != NULL)
		data[n - 20] ^= 4;
}

static void
name_of(void *arg, const char *path, uint8_t *data, size_t n)
{
	char *name = arg;

	(void)data;
	(void)n;
	if (strstr(path, ".ids") != NULL)
		snprintf(name, 20, "%s", strstr(path, ".ids") - 8);
}

/* A checkpoint with its n-th sync lost, then one that works, then a power cut; false: no n-th. */
static bool
sync_run(uint64_t nth, char name[20])
{
	struct disk *below = any_disk(64u << 20), *d = disk_faulty(below), *image;
	const struct fault_plan plan = { .what = FAULT_SYNC_LOST, .error = EIO, .nth = nth,
		.kinds = 1u << DISK_CALL_SYNC };
	struct store *store = open_store(d);
	struct choice c = choice_seed(nth * 4); /* nothing that is not synced */
	struct stream *s = make(store);
	bool hit;
	struct err err;

	for (uint64_t k = 0; k < 40; k++) {
		if (k == 10)
			must(store_checkpoint(store, &err), &err);
		if (k == 20) {
			must(store_wait(store, &err), &err);
			disk_faulty_plan(d, &plan);
			(void)store_checkpoint(store, &err);
		}
		if (k == 30)
			must(store_checkpoint(store, &err), &err);
		put(store, s, k, 1);
	}
	hit = disk_faulty_hit(d);
	must(store_wait(store, &err), &err);
	image = any_disk_image(below, &c);
	any_disk_each(below, name_of, name);
	store_abandon(store);
	store = open_store(image);
	s = find(store, 1);
	for (uint64_t k = 0; k < 40; k++)
		ck_assert_uint_eq(known(s, k, 1), k + 1);
	ck_assert_uint_eq(damage_reports, 0);
	store_abandon(store);
	disk_free(image);
	disk_free(d);
	disk_free(below);
	return (hit);
}

/* What a file should hold whose sync failed stands in another one. */
START_TEST(a_file_that_failed_is_left)
{
	unsigned renewed = 0;
	char name[20] = "";

	for (uint64_t n = 1; sync_run(n, name); n++)
		renewed += strcmp(name, "00000001.ids") != 0;
	ck_assert_uint_ge(renewed, 1);
}
END_TEST

START_TEST(damage_is_said_and_costs_little)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = open_store(d);
	struct stream *s = make(store);
	struct err err;

	put(store, s, 1, 1);
	must(store_checkpoint(store, &err), &err);
	put(store, s, 2, 1);
	ck_assert_int_eq(store_close(store, &err), 0);
	any_disk_each(d, flip, NULL);
	store = open_store(d);
	s = find(store, 1);
	ck_assert_uint_eq(known(s, 1, 1), 1);
	ck_assert_uint_eq(known(s, 2, 1), 0);
	ck_assert_uint_eq(damage_reports, 1);
	put(store, s, 2, 1);
	put(store, s, 3, 1);
	ck_assert_int_eq(store_close(store, &err), 0);
	store = open_store(d);
	s = find(store, 1);
	ck_assert_uint_eq(known(s, 1, 1), 1);
	ck_assert_uint_eq(known(s, 3, 1), 4);
	store_abandon(store);
	disk_free(d);
}
END_TEST

static void
count_spills(void *arg, const char *path, uint8_t *data, size_t n)
{
	(void)data;
	(void)n;
	*(unsigned *)arg += strstr(path, ".spill") != NULL;
}

static unsigned
spills(struct disk *d)
{
	unsigned n = 0;

	any_disk_each(d, count_spills, &n);
	return (n);
}

static void
spoil_spills(void *arg, const char *path, uint8_t *data, size_t n)
{
	(void)arg;
	if (strstr(path, ".spill") != NULL)
		memset(data + n / 2, 0, n - n / 2);
}

static void
small_turn(struct store *store)
{
	(void)store_wait(store, NULL);
	steps_begin_turn(STEPS_SLICE_MIN);
	store_turn(store, mono_now());
	steps_end_turn();
}

static void
expect_known(struct stream *s, uint64_t count, uint64_t upto)
{
	for (uint64_t k = 0; k < count; k += 7)
		if (known(s, k, 1) != (k < upto ? k + 1 : 0))
			ck_abort_msg("id %u", (unsigned)k);
}

/* As publishes wait for the log to be read.  One of its records is read at once. */
static void
load_in_turns(struct store *store, struct stream *s)
{
	enum result result = RESULT_AGAIN;
	uint64_t seq;

	for (uint64_t k = 0; k < 20000; k += is_unfinished(result) ? 0 : 7) {
		steps_begin_turn(STEPS_SLICE_MIN);
		result = stream_should_pause(s) ? RESULT_AGAIN : stream_id(s, id_of(k), 1, &seq, NULL);
		steps_end_turn();
		ck_assert_uint_le(store->ids->bytes, id_cache / 2 * 3 + 2 * sizeof(struct id_entry) * IDS_RECORD_MAX);
		small_turn(store);
	}
}

/* Ids beyond the budget go to files.  None is refused or forgotten, and a small stream's stay in memory. */
START_TEST(memory_is_bounded)
{
	enum { COUNT = 20000 };
	struct stream_identity other = { .account = STR("B"), .name = STR("S"), .created = 1 };
	struct disk *d = any_disk(64u << 20);
	struct stream *s, *small;
	struct store *store;
	struct err err;

	id_cache = 256u << 10;
	store = open_store(d);
	s = make(store);
	must(stream_create(store, &other, &small, &err), &err);
	stream_ids(small, WINDOW, 0);
	put(store, small, 0, 1);
	for (uint64_t k = 0; k < COUNT; k++) {
		put(store, s, k, 1);
		if (k % 100 == 99)
			small_turn(store);
	}
	ck_assert_uint_le(store->ids->bytes, id_cache);
	ck_assert_ptr_nonnull(small->ids->parts[0].slots);
	put(store, small, 1, 1);
	expect_known(s, COUNT + 1000, COUNT);
	must(stream_truncate(s, COUNT / 2, &err), &err);
	any_disk_each(d, spoil_spills, NULL);
	load_in_turns(store, s);
	expect_known(s, COUNT, COUNT / 2);
	ck_assert_uint_gt(spills(d), 0);
	ck_assert_int_eq(store_close(store, &err), 0);
	store = open_store(d);
	ck_assert_uint_eq(spills(d), 0);
	s = find(store, 1);
	load_in_turns(store, s);
	expect_known(s, COUNT, COUNT / 2);
	ck_assert_uint_le(store->ids->bytes, 2 * id_cache);
	ck_assert_uint_gt(spills(d), 0);
	stream_ids(s, WINDOW, 2 * WINDOW);
	do
		small_turn(store);
	while (checkpoint_runs(store) || store_ids_want_errand(store));
	ck_assert_uint_eq(spills(d), 0);
	ck_assert_uint_eq(damage_reports, 0);
	store_abandon(store);
	disk_free(d);
	id_cache = 0;
}
END_TEST

/* Tables as large as each stream's ids call for would not fit, and would go to files while they are nearly empty. */
START_TEST(many_streams_share_the_budget)
{
	enum { STREAMS = 40, COUNT = 600 };
	struct disk *d = any_disk(64u << 20);
	struct stream *all[STREAMS];
	struct store *store;
	struct err err;

	id_cache = 512u << 10;
	store = open_store(d);
	for (unsigned i = 0; i < STREAMS; i++) {
		must(stream_create(store, &(struct stream_identity){ .account = STR("A"), .name = id_of(i), .created = 1 },
		    &all[i], &err), &err);
		stream_ids(all[i], WINDOW, 0);
	}
	must(store_checkpoint(store, &err), &err);
	for (uint64_t k = 0; k < COUNT; k++) {
		for (unsigned i = 0; i < STREAMS; i++) {
			uint64_t slots = 0;

			put(store, all[i], k, 1);
			for (uint32_t n = 0; n < all[i]->ids->part_count; n++)
				slots += all[i]->ids->parts[n].size;
			ck_assert_uint_le(slots, 6 * COUNT);
		}
		do
			small_turn(store);
		while (checkpoint_runs(store) || store_ids_want_errand(store));
	}
	for (unsigned i = 0; i < STREAMS; i++)
		expect_known(all[i], COUNT + 100, COUNT);
	store_abandon(store);
	disk_free(d);
	id_cache = 0;
}
END_TEST

/* Meanwhile more ids come, and go to the log. */
START_TEST(the_log_is_read_in_slices)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = open_store(d);
	struct stream *s = make(store);
	enum result result;
	uint64_t count = 0, seq;
	unsigned turns = 0;

	while (count < 40000)
		put(store, s, count++, 1);
	ck_assert_int_eq(store_close(store, NULL), 0);
	store = open_store(d);
	s = find(store, 1);
	do {
		for (unsigned i = 0; i < 1500; i++)
			put(store, s, count++, 1);
		if (turns % 8 == 7)
			ck_assert(store_checkpoint(store, NULL) == RESULT_OK);
		steps_begin_turn(STEPS_SLICE_MIN);
		result = stream_id(s, id_of(count - 1), 1, &seq, NULL);
		steps_end_turn();
	} while (is_unfinished(result) && ++turns < 100);
	/* After a change of key the next checkpoint reads all of it, to write it again. */
	ck_assert_uint_gt(turns, store_coding_changes() ? 0 : 5);
	ck_assert(result == RESULT_OK && seq == count);
	expect_known(s, count + 100, count);
	store_abandon(store);
	disk_free(d);
}
END_TEST

UNIT_MAIN("store_ids",
    tcase_add_test(tc, memory_is_bounded);
    tcase_add_test(tc, many_streams_share_the_budget);
    tcase_add_test(tc, the_log_is_read_in_slices);
    tcase_add_loop_test(tc, an_id_outlives_its_message, 0, 3);
    tcase_add_test(tc, files_go_when_they_are_over);
    tcase_add_test(tc, they_are_read_when_somebody_asks);
    tcase_add_test(tc, a_file_that_failed_is_left);
    tcase_add_test(tc, damage_is_said_and_costs_little);)
