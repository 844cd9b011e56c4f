/*
 * A stream whose files cannot be written: the others go on without end, what it has stays, and it
 * heals; whenever the process ends, and whatever a power cut leaves.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "natsd-js/store/commit/commit.h"
#include "tests/support/disk_faulty.h"
#include "tests/unit/natsd-js/any_disk.h"
#include "tests/unit/seed.h"
#include "tests/unit/natsd-js/store_rig.h"
#include "tests/unit/unit.h"

#define JOURNAL_MESSAGES 1000u /* more than the whole journal holds */

static struct rig_disk *spoilt;
static char folder[20];

static void
spoil(struct stream *s, int error)
{
	snprintf(folder, sizeof(folder), "%016" PRIx64, stream_uid(s));
	rig_disk_spoil(spoilt, folder, error);
}

/* Turns of the owner, of 50 ms each. */
static void
turns(struct store *store, struct mono *now, unsigned n)
{
	for (; n > 0; n--) {
		*now = mono_add_ms(*now, 50);
		store_turn(store, *now);
		store_run(store);
	}
}

/* So many messages, none of which is refused; the last sequence. */
static uint64_t
fill(struct store *store, struct stream *s, struct mono *now, unsigned n)
{
	uint64_t seq = 0;

	for (unsigned i = 0; i < n; i++) {
		for (unsigned tries = 0; (seq = rig_put(store, s)) == 0; tries++) {
			ck_assert_uint_lt(tries, 20);
			turns(store, now, 1);
		}
		if (i % 97 == 0) /* a checkpoint, though the journal has room */
			*now = mono_add_ms(*now, 3600 * 1000);
		if (i % 10 == 0)
			turns(store, now, 1);
	}
	return (seq);
}

static void
count_kept(void *arg, const char *path, uint8_t *data, size_t n)
{
	unsigned *count = arg;

	(void)data;
	(void)n;
	*count += strncmp(path, "natsd/kept/", 11) == 0;
}

static unsigned
kept_files(struct disk *d)
{
	unsigned count = 0;

	any_disk_each(d, count_kept, &count);
	return (count);
}

static void
all_there(struct stream *s, uint64_t last, uint64_t removed)
{
	struct stream_state st;

	stream_state(s, &st);
	ck_assert_uint_eq(st.last_seq, last);
	ck_assert_uint_eq(st.lost, 0);
	for (uint64_t seq = 1; seq <= last; seq++)
		ck_assert_msg(rig_load(s, seq) == (seq != removed), "%" PRIu64, seq);
}

/* with_folder: it had files before; else all of it is in the journal. */
static void
others_go_on(bool with_folder)
{
	struct disk *below = any_disk(64u << 20);
	struct store *store;
	struct stream *bad, *good;
	struct mono now = mono_now();
	struct str value;
	uint64_t last;

	spoilt = rig_disk(below);
	store = rig_open(rig_disk_of(spoilt));
	bad = rig_make(store, "bad");
	good = rig_make(store, "good");
	ck_assert_uint_eq(rig_put(store, bad), 1);
	if (with_folder)
		rig_checkpoint(store);
	spoil(bad, EIO);
	ck_assert_uint_eq(rig_put(store, bad), 2);
	ck_assert_uint_eq(rig_put(store, bad), 3);
	last = fill(store, good, &now, JOURNAL_MESSAGES);
	ck_assert_ptr_nonnull(stream_fenced(bad));
	ck_assert_ptr_null(stream_fenced(good));
	ck_assert_uint_gt(kept_files(below), 0);
	ck_assert_uint_eq(rig_put(store, bad), 0);
	/* Removals and state go on. */
	ck_assert(stream_remove(bad, 2, NULL) == RESULT_OK);
	ck_assert(stream_put(bad, STR("key"), STR("value"), NULL) == RESULT_OK);
	last = fill(store, good, &now, JOURNAL_MESSAGES);
	all_there(bad, 3, 2);
	/* Another life, in which it is no better. */
	store_abandon(store);
	store = rig_open(rig_disk_of(spoilt));
	ck_assert_msg(rig_damage == 0, "%s", rig_report);
	bad = rig_find(store, "bad");
	good = rig_find(store, "good");
	all_there(bad, 3, 2);
	last = fill(store, good, &now, JOURNAL_MESSAGES);
	ck_assert(stream_get(bad, STR("key"), &value) == RESULT_OK);
	ck_assert(str_eq(value, STR("value")));
	/* It heals by itself within a second. */
	spoil(bad, 0);
	turns(store, &now, 20);
	ck_assert_ptr_null(stream_fenced(bad));
	ck_assert_uint_eq(rig_put(store, bad), 4);
	rig_checkpoint(store);
	rig_checkpoint(store);
	ck_assert_uint_eq(kept_files(below), 0);
	ck_assert_int_eq(store_close(store, NULL), 0);
	store = rig_open(below);
	all_there(rig_find(store, "bad"), 4, 2);
	all_there(rig_find(store, "good"), last, 0);
	ck_assert_msg(rig_damage == 0, "%s", rig_report);
	store_abandon(store);
	rig_disk_free(spoilt);
	disk_free(below);
}

START_TEST(others_go_on_beside_one_with_files)
{
	others_go_on(true);
}
END_TEST

START_TEST(others_go_on_beside_one_without)
{
	others_go_on(false);
}
END_TEST

/* Its files cannot even be read when the store is opened. */
/* The catalogue knows it already, its files are still to come, and nothing else was ever said of it. */
START_TEST(an_empty_one_gets_its_files_later)
{
	struct disk *below = any_disk(64u << 20);
	struct store *store;
	struct mono now = mono_now();

	spoilt = rig_disk(below);
	store = rig_open(rig_disk_of(spoilt));
	(void)rig_make(store, "good");
	spoil(rig_make(store, "empty"), EIO);
	ck_assert(store_checkpoint(store, NULL) != RESULT_OK);
	store_abandon(store);
	rig_disk_spoil(spoilt, "", 0);
	for (unsigned life = 0; life < 3; life++) {
		store = rig_open(rig_disk_of(spoilt));
		ck_assert_msg(rig_damage == 0, "%s", rig_report);
		ck_assert_ptr_null(stream_fenced(rig_find(store, "empty")));
		(void)fill(store, rig_find(store, "good"), &now, JOURNAL_MESSAGES);
		store_abandon(store);
	}
	rig_disk_free(spoilt);
	disk_free(below);
}
END_TEST

START_TEST(offline_holds_up_nobody)
{
	struct disk *below = any_disk(64u << 20);
	struct mono now = mono_now();
	struct store *store;
	struct stream *bad;
	struct err err;
	int top, streams, quarantine;

	store = rig_open(below);
	bad = rig_make(store, "bad");
	(void)rig_make(store, "good");
	ck_assert_uint_eq(rig_put(store, bad), 1);
	rig_checkpoint(store);
	ck_assert_uint_eq(rig_put(store, bad), 2);
	snprintf(folder, sizeof(folder), "%016" PRIx64, stream_uid(bad));
	store_abandon(store);
	top = disk_open_dir(below, DISK_ROOT, "natsd", &err);
	streams = disk_open_dir(below, top, "streams", &err);
	quarantine = disk_open_dir(below, top, "away", &err);
	ck_assert_int_eq(disk_rename(below, streams, folder, quarantine, folder), 0);
	store = rig_open(below);
	ck_assert_ptr_nonnull(stream_fenced(rig_find(store, "bad")));
	(void)fill(store, rig_find(store, "good"), &now, 2 * JOURNAL_MESSAGES);
	store_abandon(store);
	ck_assert_int_eq(disk_rename(below, quarantine, folder, streams, folder), 0);
	store = rig_open(below);
	ck_assert_msg(rig_damage == 0, "%s", rig_report);
	all_there(rig_find(store, "bad"), 2, 0);
	store_abandon(store);
	disk_free(below);
}
END_TEST

/* One that was deleted while it was stuck does not come back. */
START_TEST(deleted_stays_deleted)
{
	struct disk *below = any_disk(64u << 20);
	struct mono now = mono_now();
	struct store *store;
	struct stream *bad, *worse, *good;
	char both[40];

	spoilt = rig_disk(below);
	store = rig_open(rig_disk_of(spoilt));
	bad = rig_make(store, "bad");
	good = rig_make(store, "good");
	spoil(bad, EIO);
	(void)rig_put(store, bad);
	/* Another one keeps the files. */
	worse = rig_make(store, "worse");
	snprintf(both, sizeof(both), "%016" PRIx64 " %016" PRIx64, stream_uid(bad), stream_uid(worse));
	rig_disk_spoil(spoilt, both, EIO);
	(void)rig_put(store, worse);
	(void)fill(store, good, &now, JOURNAL_MESSAGES);
	ck_assert_uint_gt(kept_files(below), 0);
	ck_assert(stream_delete(bad, NULL) == RESULT_OK);
	spoil(worse, EIO);
	(void)fill(store, good, &now, JOURNAL_MESSAGES);
	for (unsigned life = 0; life < 3; life++) {
		store_abandon(store);
		store = rig_open(rig_disk_of(spoilt));
		ck_assert_ptr_null(stream_find(store, STR("A"), STR("bad")));
		ck_assert(rig_load(rig_find(store, "worse"), 1));
		(void)fill(store, rig_find(store, "good"), &now, JOURNAL_MESSAGES / 2);
	}
	store_abandon(store);
	rig_disk_free(spoilt);
	disk_free(below);
}
END_TEST

/* All of it up to the checkpoint, whose journal is wiped behind it. */
START_TEST(the_last_change_is_kept)
{
	struct disk *below = any_disk(64u << 20);
	struct store *store;
	struct stream *bad, *good;
	struct str value;
	uint64_t cut;

	spoilt = rig_disk(below);
	store = rig_open(rig_disk_of(spoilt));
	bad = rig_make(store, "bad");
	good = rig_make(store, "good");
	(void)rig_put(store, good);
	rig_checkpoint(store);
	spoil(bad, EIO);
	(void)rig_put(store, bad);
	for (unsigned i = 0; i < 3; i++) {
		char text[2] = { (char)('0' + i), 0 };

		ck_assert(store_checkpoint(store, NULL) == RESULT_ERROR);
		ck_assert(stream_put(bad, STR("key"), str_of(text), NULL) == RESULT_OK);
		ck_assert(rig_put(store, good) > 0);
		ck_assert(stream_erase(good, i + 1, &cut, NULL) == RESULT_OK);
		ck_assert(stream_put(bad, STR("last"), str_of(text), NULL) == RESULT_OK);
		ck_assert(store_checkpoint(store, NULL) == RESULT_ERROR);
		ck_assert_uint_ge(store_cuts(store), cut);
		store_abandon(store);
		store = rig_open(rig_disk_of(spoilt));
		bad = rig_find(store, "bad");
		good = rig_find(store, "good");
		ck_assert(stream_get(bad, STR("last"), &value) == RESULT_OK);
		ck_assert(str_eq(value, str_of(text)));
		all_there(bad, 1, 0);
	}
	store_abandon(store);
	rig_disk_free(spoilt);
	disk_free(below);
}
END_TEST

START_TEST(a_stuck_erasure_holds_up_no_other)
{
	struct disk *below = any_disk(64u << 20);
	struct rig_disk *d = rig_disk(below);
	struct store *store = rig_open(rig_disk_of(d));
	struct stream *bad = rig_make(store, "bad"), *good = rig_make(store, "good");
	uint64_t bad_cut, good_cut;

	ck_assert(rig_put(store, bad) == 1 && rig_put(store, good) == 1);
	rig_checkpoint(store);
	snprintf(folder, sizeof(folder), "%016" PRIx64, stream_uid(bad));
	rig_disk_spoil(d, folder, EIO);
	ck_assert(stream_erase(bad, 1, &bad_cut, NULL) == RESULT_OK);
	ck_assert(store_checkpoint(store, NULL) == RESULT_ERROR);
	ck_assert(stream_erase(good, 1, &good_cut, NULL) == RESULT_OK);
	ck_assert(store_checkpoint(store, NULL) == RESULT_ERROR);
	ck_assert(stream_is_erased(good, good_cut) && !stream_is_erased(bad, bad_cut));
	store_abandon(store);
	rig_disk_free(d);
	disk_free(below);
}
END_TEST

/* ---- power cuts ---- */

struct cutting {
	struct seed seed;
	unsigned countdown, images;
	uint64_t bad, good; /* acknowledged */
	uint64_t removed;
};

static void
image_check(struct disk *d, const struct cutting *c)
{
	struct store *store = rig_open(d);
	struct stream *bad = rig_find(store, "bad"), *good = rig_find(store, "good");
	struct stream_state st;

	ck_assert_msg(rig_damage == 0, "%s", rig_report);
	stream_state(bad, &st);
	ck_assert_uint_ge(st.last_seq, c->bad);
	for (uint64_t seq = 1; seq <= c->bad; seq++)
		ck_assert(seq == c->removed || rig_load(bad, seq));
	ck_assert(c->removed == 0 || !rig_load(bad, c->removed));
	for (uint64_t seq = 1; seq <= c->good; seq++)
		ck_assert(rig_load(good, seq));
	store_abandon(store);
}

static void
on_change(void *arg, struct disk *d)
{
	struct cutting *c = arg;
	struct choice choice;
	struct disk *image;

	if (--c->countdown > 0)
		return;
	c->countdown = 1 + seed_below(&c->seed, 40);
	choice = choice_seed(seed_next(&c->seed));
	image = any_disk_image(d, &choice);
	image_check(image, c);
	disk_free(image);
	c->images++;
}

START_TEST(power_cuts_at_any_time)
{
	struct cutting c = { .seed = seed_start("stuck"), .countdown = 1 };
	struct disk *below = any_disk(64u << 20);
	struct mono now = mono_now();
	struct store *store;
	struct stream *bad, *good;

	spoilt = rig_disk(below);
	store = rig_open(rig_disk_of(spoilt));
	bad = rig_make(store, "bad");
	good = rig_make(store, "good");
	if (_i == 0)
		rig_checkpoint(store);
	ck_assert(store_wait(store, NULL) == RESULT_OK);
	any_disk_on_change(below, on_change, &c);
	for (unsigned round = 0; round < 4; round++) {
		spoil(bad, round % 2 == 0 ? EIO : 0);
		for (unsigned i = 0; i < 150; i++) {
			uint64_t seq = rig_put(store, i % 20 == 0 ? bad : good);

			if (seq != 0)
				*(i % 20 == 0 ? &c.bad : &c.good) = seq;
			if (i % 3 == 0)
				turns(store, &now, 1);
		}
		if (round == 1 && stream_remove(bad, 2, NULL) == RESULT_OK) {
			any_disk_on_change(below, NULL, NULL);
			ck_assert(store_wait(store, NULL) == RESULT_OK);
			c.removed = 2;
			any_disk_on_change(below, on_change, &c);
		}
	}
	ck_assert_uint_gt(c.images, 50);
	ck_assert_uint_gt(c.bad, 8);
	any_disk_on_change(below, NULL, NULL);
	store_abandon(store);
	rig_disk_free(spoilt);
	disk_free(below);
}
END_TEST

static void
add_bytes(void *arg, const char *path, uint8_t *data, size_t n)
{
	(void)path;
	(void)data;
	*(uint64_t *)arg += n;
}

START_TEST(a_copy_that_fails_leaves_no_files)
{
	struct disk *below = any_disk(64u << 20);
	struct mono now = mono_now();
	struct store *store;
	struct stream *bad;
	uint64_t used = 0;
	char value[1000] = { 0 };

	spoilt = rig_disk(below);
	store = rig_open(rig_disk_of(spoilt));
	bad = rig_make(store, "bad");
	spoil(bad, ENOSPC);
	for (unsigned i = 0; i < 28; i++) {
		ck_assert(stream_put(bad, STR("key"), (struct str){ value, sizeof(value) }, NULL) == RESULT_OK);
		ck_assert(store_wait(store, NULL) == RESULT_OK);
	}
	any_disk_each(below, add_bytes, &used);
	any_disk_set_capacity(below, used + 16384);
	ck_assert(store_checkpoint(store, NULL) != RESULT_OK);
	turns(store, &now, 20);
	ck_assert_uint_eq(kept_files(below), 0);
	store_abandon(store);
	rig_disk_free(spoilt);
	disk_free(below);
}
END_TEST

/* ---- a sync that has failed beyond repair ---- */

static struct store *
open_with_interval(struct disk *d)
{
	struct store_options o = rig_options();
	struct store *store;

	o.journal.policy = JOURNAL_INTERVAL;
	o.journal.interval_ns = INT64_MAX;
	o.write_age_ns = NS_PER_S;
	ck_assert_ptr_nonnull(store = store_open(d, &o, NULL));
	return (store);
}

/* Commits a change of the stream's state.  Its sync fails, and the journal cannot be read back at that moment. */
static void
lose_sync(struct store *store, struct disk *faulty, struct stream *s)
{
	(void)store_run(store); /* a sync may still be requested */
	ck_assert(stream_put(s, STR("key"), STR("value"), NULL) == RESULT_OK);
	(void)store_submit(store);
	(void)store_run(store);
	disk_faulty_plan(faulty, &(struct fault_plan){ .what = FAULT_SYNC_LOST, .error = EIO,
	    .kinds = 1u << DISK_CALL_SYNC | 1u << DISK_CALL_READ, .nth = 1, .for_good = true });
	ck_assert(!store_sync(store));
	(void)store_run(store);
	disk_faulty_plan(faulty, &(struct fault_plan){ .nth = 0 });
	ck_assert(store_has_lost_sync(store));
}

/* An idle store begins no checkpoint, and has no change to save. */
START_TEST(the_lost_sync_of_an_empty_commit_needs_no_checkpoint)
{
	struct disk *below = disk_memory(64u << 20), *faulty = disk_faulty(below);
	struct store *store = open_with_interval(faulty);

	ck_assert_uint_eq(rig_put(store, rig_make(store, "good")), 1);
	rig_checkpoint(store);
	disk_faulty_plan(faulty, &(struct fault_plan){ .what = FAULT_SYNC_LOST, .error = EIO,
	    .kinds = 1u << DISK_CALL_SYNC | 1u << DISK_CALL_READ, .nth = 1, .for_good = true });
	journal_want_commit(store->journal);
	(void)store_run(store);
	ck_assert(disk_faulty_hit(faulty));
	ck_assert(!store_has_lost_sync(store));
	store_abandon(store);
	disk_free(faulty);
	disk_free(below);
}
END_TEST

/* The journal is almost empty, so only the lost sync gives a reason to copy the stuck stream's records.
 * _i: the lost commit changes the sound stream; the stuck one. */
START_TEST(a_lost_sync_is_made_good_beside_a_stuck_stream)
{
	struct disk *below = disk_memory(64u << 20), *faulty = disk_faulty(below), *image;
	struct choice nothing_unsynced = { .chance = true };
	const char *changed = _i == 0 ? "good" : "bad";
	struct mono now = mono_now();
	struct store *store;
	struct stream *bad;
	struct str value;

	spoilt = rig_disk(faulty);
	store = open_with_interval(rig_disk_of(spoilt));
	bad = rig_make(store, "bad");
	ck_assert_uint_eq(rig_put(store, rig_make(store, "good")), 1);
	rig_checkpoint(store);
	spoil(bad, EIO);
	ck_assert_uint_eq(rig_put(store, bad), 1);
	ck_assert(store_checkpoint(store, NULL) == RESULT_ERROR);
	ck_assert_uint_eq(kept_files(below), 0);
	lose_sync(store, faulty, rig_find(store, changed));
	for (unsigned i = 0; store_has_lost_sync(store); i++) {
		ck_assert_uint_lt(i, 100);
		turns(store, &now, 1);
	}
	ck_assert_ptr_nonnull(stream_fenced(bad));
	image = disk_memory_image(below, &nothing_unsynced);
	store_abandon(store);
	store = open_with_interval(image);
	all_there(rig_find(store, "bad"), 1, 0);
	all_there(rig_find(store, "good"), 1, 0);
	ck_assert(stream_get(rig_find(store, changed), STR("key"), &value) == RESULT_OK);
	store_abandon(store);
	disk_free(image);
	rig_disk_free(spoilt);
	disk_free(faulty);
	disk_free(below);
}
END_TEST

UNIT_MAIN("store_stuck",
    tcase_add_test(tc, a_copy_that_fails_leaves_no_files);
    tcase_add_test(tc, others_go_on_beside_one_with_files);
    tcase_add_test(tc, others_go_on_beside_one_without);
    tcase_add_test(tc, an_empty_one_gets_its_files_later);
    tcase_add_test(tc, offline_holds_up_nobody);
    tcase_add_test(tc, deleted_stays_deleted);
    tcase_add_test(tc, the_last_change_is_kept);
    tcase_add_test(tc, a_stuck_erasure_holds_up_no_other);
    tcase_add_test(tc, the_lost_sync_of_an_empty_commit_needs_no_checkpoint);
    tcase_add_loop_test(tc, a_lost_sync_is_made_good_beside_a_stuck_stream, 0, 2);
    tcase_add_loop_test(tc, power_cuts_at_any_time, 0, 2);)
