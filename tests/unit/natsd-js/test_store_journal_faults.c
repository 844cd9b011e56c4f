/*
 * The journal over all three disks: what is acknowledged is there after every power cut, fault and
 * flipped bit, and nothing is there that was not written.
 */
#include "config.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/support/disk_faulty.h"
#include "tests/unit/natsd-js/any_disk.h"
#include "tests/unit/natsd-js/journal_rig.h"
#include "tests/unit/seed.h"
#include "tests/unit/natsd-js/store_coding.h"
#include "tests/unit/unit.h"

/* ---- power cuts ---- */

struct explorer {
	const struct journal_options *options;
	uint32_t sent, acked, released; /* records */
	bool durable;
	unsigned cuts, images, random; /* random: images a cut; 0: all */
	uint64_t seed;
};

/* What one image holds: a run of records, from the released ones to between acked and sent. */
static void
image_check(struct explorer *x, struct disk *image)
{
	struct found f;
	struct journal *j = open_journal(image, x->options, &f);
	uint32_t first = f.count == 0 ? x->released : f.list[0];

	ck_assert_uint_eq(f.damage, 0);
	ck_assert_uint_le(first, x->released);
	for (uint32_t i = 0; i < f.count; i++)
		ck_assert_uint_eq(f.list[i], first + i);
	if (x->durable)
		ck_assert_uint_ge(first + f.count, x->acked);
	ck_assert_uint_le(first + f.count, x->sent);
	journal_free(j);
	x->images++;
}

static void
cut(void *arg, struct disk *d)
{
	struct explorer *x = arg;
	struct choice c = x->random == 0 ? choice_all() : choice_seed(x->seed++);
	unsigned left = x->random;
	struct disk *image;

	x->cuts++;
	for (;;) {
		image = any_disk_image(d, &c);
		image_check(x, image);
		disk_free(image);
		if (x->random == 0 ? !choice_next(&c) : --left == 0)
			break;
		if (x->random != 0)
			c = choice_seed(x->seed++);
	}
}

/* Each image of the second life comes from an image of the first: a cut in the recovery too. */
static void
explore(struct explorer *x, unsigned commits, unsigned records)
{
	struct disk *d = any_disk(1 << 24);
	struct found f;
	struct journal *j = open_journal(d, x->options, &f);
	struct journal_writer *w = journal_writer_new(j, &DOORBELL_NONE);
	uint64_t ticket = 0;

	any_disk_on_change(d, cut, x);
	for (unsigned k = 0; k < commits; k++) {
		for (unsigned r = 0; r < records; r++)
			ck_assert_int_eq(put(w, x->sent++), 0);
		ticket = journal_submit(w);
		run_all(j);
		ck_assert_uint_eq(journal_done(w), ticket);
		x->acked = x->sent;
		if (journal_free_segments(j) < 2) {
			if (x->options->policy == JOURNAL_INTERVAL) {
				journal_want_commit(j);
				run_all(j);
			}
			journal_release(w, journal_synced(j));
			x->released = x->sent;
		}
	}
	any_disk_on_change(d, NULL, NULL);
	journal_free(j);
	disk_free(d);
	printf("%u cuts, %u images\n", x->cuts, x->images);
}

START_TEST(every_cut_of_a_short_log)
{
	struct explorer x = { .options = &journal_small, .durable = true };

	explore(&x, 24, 9);
	ck_assert_uint_gt(x.images, 50);
}
END_TEST

static int
count_record(void *arg, const struct journal_entry *e, struct err *err)
{
	(void)e;
	(void)err;
	++*(unsigned *)arg;
	return (0);
}

static void
refuse_damage(void *arg, bool damage, const char *text)
{
	(void)arg;
	ck_assert_msg(!damage, "%s", text);
}

static void
cut_finds_both_or_none(void *arg, struct disk *d)
{
	unsigned records;
	const struct journal_replay replay = { .apply = count_record, .report = refuse_damage, .arg = &records };
	struct choice c = choice_all();

	do {
		struct disk *image = disk_memory_image(d, &c);

		records = 0;
		journal_free(journal_open(image, DISK_ROOT, &journal_small, &replay, NULL));
		ck_assert(records == 0 || records == 2);
		*(bool *)arg |= records == 2;
		disk_free(image);
	} while (choice_next(&c));
}

/* A lost sector that held only zeros fails no check.  The second record begins at each place around a sector's end. */
START_TEST(cuts_within_a_payload_of_zeros)
{
	for (size_t n = 880; n < 960; n += 8) {
		const struct journal_replay replay = { .apply = count_record };
		struct disk *d = disk_memory(1 << 24);
		struct journal *j = journal_open(d, DISK_ROOT, &journal_small, &replay, NULL);
		struct journal_writer *w = journal_writer_new(j, &DOORBELL_NONE);
		bool found = false;

		run_all(j);
		for (unsigned i = 0; i < 2; i++) {
			memset(journal_begin(w, n), 0, n);
			journal_end(w, 1, 1, n);
		}
		journal_submit(w);
		disk_memory_on_change(d, cut_finds_both_or_none, &found);
		ck_assert(journal_run(j) == JOURNAL_RAN);
		disk_memory_on_change(d, NULL, NULL);
		ck_assert(found);
		journal_free(j);
		disk_free(d);
	}
}
END_TEST

START_TEST(cuts_of_a_long_log)
{
	struct seed s = seed_start("cuts_of_a_long_log");
	struct explorer x = { .options = &journal_small, .durable = true, .random = 6,
		.seed = seed_next(&s) >> 8 };

	explore(&x, 250, 6);
}
END_TEST

START_TEST(cuts_with_interval_leave_a_prefix)
{
	const struct journal_options o = { .segment_bytes = SEGMENT, .segments = 4,
		.policy = JOURNAL_INTERVAL, .interval_ns = INT64_MAX };
	struct seed s = seed_start("cuts_with_interval");
	struct explorer x = { .options = &o, .random = 6, .seed = seed_next(&s) >> 8 };

	explore(&x, 150, 3);
}
END_TEST

/* _i: the disk fails once, or for a while.  What the failed sync covered survives a power cut. */
START_TEST(a_failed_sync_with_interval_heals)
{
	const struct journal_options o = { .segment_bytes = SEGMENT, .segments = 4,
		.policy = JOURNAL_INTERVAL, .interval_ns = INT64_MAX };
	struct explorer x = { .options = &o, .durable = true, .random = 6 };
	struct disk *d = any_disk(1 << 24), *faulty = disk_faulty(d);
	struct found f;
	struct journal *j = open_journal(faulty, &o, &f);
	struct journal_writer *w = journal_writer_new(j, &DOORBELL_NONE);

	for (unsigned k = 0; k < 12; k++) {
		if (k % 4 == 3)
			disk_faulty_plan(faulty, &(struct fault_plan){ .what = FAULT_SYNC_LOST, .error = EIO,
			    .kinds = 1u << DISK_CALL_SYNC, .nth = 1, .for_good = _i == 1 });
		ck_assert_int_eq(put(w, x.sent++), 0);
		(void)journal_submit(w);
		if (k % 4 == 3) {
			journal_want_commit(j);
			for (unsigned tries = 0; tries < 3; tries++)
				ck_assert((journal_run(j) == JOURNAL_FAILED) == (_i == 1));
			ck_assert(disk_faulty_hit(faulty) && !disk_faulty_wrote_on(faulty));
			disk_faulty_plan(faulty, &(struct fault_plan){ .nth = 0 });
		}
		run_all(j);
		ck_assert(!journal_error(j, NULL));
		ck_assert_uint_eq(journal_done(w), k + 1);
		x.acked = k % 4 == 3 ? x.sent : x.acked;
		cut(&x, d);
	}
	journal_free(j);
	disk_free(faulty);
	disk_free(d);
}
END_TEST

/* false: there was no n-th call. */
static bool
interval_fault_run(enum fault what, uint64_t nth, bool for_good)
{
	const struct journal_options o = { .segment_bytes = SEGMENT, .segments = 8,
		.policy = JOURNAL_INTERVAL, .interval_ns = INT64_MAX };
	struct explorer x = { .options = &o, .durable = true, .random = 3, .seed = 3 * nth };
	struct disk *d = any_disk(1 << 24), *faulty = disk_faulty(d);
	struct found f;
	struct journal *j = open_journal(faulty, &o, &f);
	struct journal_writer *w = journal_writer_new(j, &DOORBELL_NONE);
	bool hit = false;

	disk_faulty_plan(faulty, &(struct fault_plan){ .what = what, .error = EIO, .kinds = FAULT_CHANGES, .nth = nth,
	    .for_good = for_good });
	for (unsigned k = 0; k < 12; k++) {
		ck_assert_int_eq(put(w, x.sent++), 0);
		(void)journal_submit(w);
		if (k % 4 == 3)
			journal_want_commit(j);
		run_all(j);
		if (!hit && disk_faulty_hit(faulty)) {
			hit = true;
			disk_faulty_plan(faulty, &(struct fault_plan){ .nth = 0 });
			run_all(j);
		}
		ck_assert_uint_eq(journal_done(w), k + 1);
		x.acked = journal_synced(j) >= journal_done_commit(w, k + 1) ? x.sent : x.acked;
		cut(&x, d);
	}
	journal_free(j);
	disk_free(faulty);
	disk_free(d);
	return (hit);
}

/* _i: bit 0, the fault lasts for a while; bit 1, a write takes effect in half. */
START_TEST(with_interval_what_counts_as_synced_survives_any_fault)
{
	uint64_t nth = 1;

	while (interval_fault_run((_i & 2) != 0 ? FAULT_HALF_ERROR : FAULT_SYNC_LOST, nth, (_i & 1) != 0))
		nth++;
	ck_assert_uint_gt(nth, 12);
}
END_TEST

/* Lives that each end in a cut, and whose next starts from what it left. */
START_TEST(cut_after_cut)
{
	struct seed s = seed_start("cut_after_cut");
	struct disk *d = any_disk(1 << 24), *image;
	struct explorer x = { .options = &journal_small, .durable = true };
	struct choice c;

	for (unsigned life = 0; life < 300; life++) {
		struct found f;
		struct journal *j = open_journal(d, &journal_small, &f);
		struct journal_writer *w = journal_writer_new(j, &DOORBELL_NONE);
		uint32_t first = f.count == 0 ? x.sent : f.list[0];

		ck_assert_uint_eq(f.damage, 0);
		ck_assert_uint_le(f.count == 0 ? x.released : first, x.released);
		if (f.count > 0 || x.released < x.acked)
			ck_assert_uint_ge(first + f.count, x.acked);
		x.sent = x.acked = f.count > 0 ? first + f.count : x.acked;
		for (unsigned k = seed_below(&s, 12); k > 0; k--) {
			for (unsigned r = 1 + seed_below(&s, 4); r > 0; r--)
				ck_assert_int_eq(put(w, x.sent++), 0);
			journal_submit(w);
			run_all(j);
			x.acked = x.sent;
			if (journal_free_segments(j) < 2 || seed_below(&s, 50) == 0) {
				journal_release(w, journal_synced(j));
				x.released = x.sent;
			}
		}
		/* One commit more, of which anything may be left. */
		if (put(w, x.sent++) == 0 && seed_below(&s, 2) == 0)
			journal_submit(w);
		run_all(j);
		if (journal_done(w) == journal_ticket(w) - 1 && journal_room(w) > 0)
			x.acked = x.sent - (journal_submit(w) > journal_done(w) ? 1 : 0);
		c = choice_seed(seed_next(&s) >> 8);
		image = any_disk_image(d, &c);
		journal_free(j);
		disk_free(d);
		d = image;
	}
	disk_free(d);
}
END_TEST

/* ---- faults ---- */

static const enum fault faults[] = { FAULT_ERROR, FAULT_SHORT, FAULT_HALF_ERROR, FAULT_SYNC_LOST,
	FAULT_DIE, FAULT_DIE_HALF, FAULT_DIE_AFTER };

/* Runs with the n-th call failing; false when there was no n-th call. */
static bool
fault_run(enum fault what, uint64_t nth, bool for_good)
{
	struct disk *below = any_disk(1 << 24), *d = disk_faulty(below), *image;
	struct fault_plan plan = { .what = what, .error = EIO, .nth = nth, .for_good = for_good,
		.kinds = FAULT_CHANGES | 1u << DISK_CALL_OPEN };
	const struct fault_plan none = { .what = FAULT_NONE };
	struct explorer x = { .options = &journal_small, .durable = true };
	struct choice c = choice_seed(nth);
	struct journal_writer *w;
	struct journal *j;
	struct found f;
	bool hit;

	j = open_journal(d, &journal_small, &f);
	w = journal_writer_new(j, &DOORBELL_NONE);
	disk_faulty_plan(d, &plan);
	for (unsigned k = 0; k < 40 && x.acked == x.sent; k++) {
		for (unsigned r = 0; r < 5; r++)
			ck_assert_int_eq(put(w, x.sent++), 0);
		journal_submit(w);
		run_all(j);
		if (journal_done(w) == journal_ticket(w) - 1)
			x.acked = x.sent;
		if (journal_free_segments(j) < 2) {
			journal_release(w, journal_synced(j));
			x.released = x.acked;
		}
	}
	hit = disk_faulty_hit(d);
	image = any_disk_image(below, &c);
	image_check(&x, image);
	disk_free(image);
	if (what < FAULT_DIE && x.acked != x.sent) { /* the disk is well again */
		struct err err;

		disk_faulty_plan(d, &none);
		journal_release(w, journal_synced(j));
		x.released = x.acked;
		run_all(j);
		if (journal_error(j, &err))
			ck_abort_msg("call %u: %s", (unsigned)nth, err.text);
		ck_assert_uint_eq(journal_done(w), journal_ticket(w) - 1);
		x.acked = x.sent;
	}
	ck_assert(!disk_faulty_wrote_on(d));
	journal_free(j);
	image = any_disk_image(below, &c);
	image_check(&x, image);
	disk_free(image);
	disk_free(d);
	disk_free(below);
	return (hit);
}

START_TEST(every_call_fails_once)
{
	uint64_t n = 1;

	while (fault_run(faults[_i], n, false))
		n++;
	ck_assert_uint_gt(n, 40);
	for (n = 1; fault_run(faults[_i], n, true); n++)
		;
}
END_TEST

/* Each failure ends a segment with one commit in it, and the writer releases nothing meanwhile. */
START_TEST(broken_segments_leave_room_for_the_commits_in_flight)
{
	const struct fault_plan once = { .what = FAULT_ERROR, .error = EIO, .kinds = 1u << DISK_CALL_SYNC, .nth = 1 };
	struct disk *below = any_disk(1 << 24), *d = disk_faulty(below);
	struct found f;
	struct journal *j = open_journal(d, &journal_small, &f);
	struct journal_writer *w = journal_writer_new(j, &DOORBELL_NONE);

	for (uint32_t i = 0; i <= journal_small.segments; i++) {
		uint64_t ticket;

		ck_assert_int_eq(put(w, i), 0);
		ticket = journal_submit(w);
		for (unsigned tries = 0; tries < 8; tries++)
			(void)journal_run(j);
		ck_assert_uint_eq(journal_done(w), ticket);
		disk_faulty_plan(d, &once);
	}
	journal_free(j);
	j = open_journal(below, &journal_small, &f);
	ck_assert_uint_eq(f.damage, 0);
	ck_assert_uint_eq(f.count, journal_small.segments + 1);
	journal_free(j);
	disk_free(d);
	disk_free(below);
}
END_TEST

/* ---- a disk on which freed space goes to another program ---- */

static const struct journal_options growing = { .segment_bytes = 16 * SEGMENT, .first_bytes = SEGMENT, .segments = 8,
	.policy = JOURNAL_DURABLE };
static const struct fault_plan no_new_file = { .what = FAULT_ERROR, .error = ENOSPC, .kinds = 1u << DISK_CALL_RENAME,
	.nth = 1, .for_good = true };

static void
commit_record(struct journal *j, struct journal_writer *w, uint32_t i)
{
	uint64_t ticket;

	ck_assert_int_eq(put(w, i), 0);
	ticket = journal_submit(w);
	run_all(j);
	ck_assert_uint_eq(journal_done(w), ticket);
}

/* A writer stops at two free segments, and then needs room for the removal that cures the disk. */
START_TEST(growth_on_a_full_disk_fails_no_commit)
{
	struct disk *below = any_disk(1 << 24), *d = disk_faulty(below);
	struct found f;
	struct journal *j = open_journal(d, &growing, &f);
	struct journal_writer *w = journal_writer_new(j, &DOORBELL_NONE);
	uint32_t n = 0;

	while (n < 1 + 40 * (uint32_t)_i)
		commit_record(j, w, n++);
	disk_faulty_plan(d, &no_new_file);
	while (journal_free_segments(j) >= 2)
		commit_record(j, w, n++);
	commit_record(j, w, n++);
	journal_free(j);
	j = open_journal(below, &growing, &f);
	ck_assert_uint_eq(f.count, n);
	journal_free(j);
	disk_free(d);
	disk_free(below);
}
END_TEST

START_TEST(shrinking_on_a_full_disk_keeps_the_spares)
{
	struct disk *below = any_disk(1 << 24), *d = disk_faulty(below);
	struct found f;
	struct journal *j = open_journal(d, &growing, &f);
	struct journal_writer *w = journal_writer_new(j, &DOORBELL_NONE);
	uint64_t bytes;

	for (uint32_t n = 0; journal_bytes(j) < 4 * (uint64_t)SEGMENT; n++)
		commit_record(j, w, n);
	bytes = journal_bytes(j);
	disk_faulty_plan(d, &no_new_file);
	for (int quiet_periods = 0; quiet_periods < 2; quiet_periods++) {
		journal_trim(j);
		run_all(j);
	}
	ck_assert_uint_eq(journal_bytes(j), bytes);
	journal_free(j);
	disk_free(d);
	disk_free(below);
}
END_TEST

/* Growth closes the spares that are too small.  They would fit again once the journal has shrunk. */
START_TEST(a_spare_that_could_not_be_removed_is_not_used)
{
	const struct fault_plan no_removal = { .what = FAULT_ERROR, .error = EIO, .kinds = 1u << DISK_CALL_UNLINK, .nth = 1 + (uint64_t)_i,
		.for_good = true };
	struct disk *below = any_disk(1 << 24), *d = disk_faulty(below);
	struct found f;
	struct journal *j = open_journal(d, &growing, &f);
	struct journal_writer *w = journal_writer_new(j, &DOORBELL_NONE);
	uint32_t n = 0;

	commit_record(j, w, n++);
	disk_faulty_plan(d, &no_removal);
	while (!disk_faulty_hit(d))
		commit_record(j, w, n++);
	for (int quiet_periods = 0; quiet_periods < 2; quiet_periods++) {
		journal_trim(j);
		run_all(j);
	}
	disk_faulty_plan(d, &(struct fault_plan){ .nth = 0 });
	for (uint32_t end = n + 100; n < end; n++)
		commit_record(j, w, n);
	ck_assert_uint_eq(journal_faults(j), 0);
	journal_free(j);
	disk_free(d);
	disk_free(below);
}
END_TEST

/* ---- damage ---- */

#define DAMAGE_RECORDS 24u

static struct disk *
damage_base(void)
{
	struct disk *d = any_disk(1 << 24);
	struct found f;
	struct journal *j = open_journal(d, &journal_small, &f);
	struct journal_writer *w = journal_writer_new(j, &DOORBELL_NONE);

	for (uint32_t i = 0; i < DAMAGE_RECORDS; i++) {
		ck_assert_int_eq(put(w, i), 0);
		if (i % 4 == 3)
			journal_submit(w);
		run_all(j);
	}
	journal_want_commit(j);
	run_all(j);
	journal_free(j);
	return (d);
}

struct damage {
	size_t at; /* byte of all files, one behind the other */
	uint8_t mask;
	size_t seen;
	bool done;
};

static void
damage_do(void *arg, const char *path, uint8_t *data, size_t n)
{
	struct damage *x = arg;

	(void)path;
	if (!x->done && x->at >= x->seen && x->at - x->seen < n) {
		data[x->at - x->seen] ^= x->mask;
		x->done = true;
	}
	x->seen += n;
}

START_TEST(one_bit_costs_one_record)
{
	struct seed s = seed_start("one_bit_costs_one_record");
	unsigned step = unit_step(11);
	struct disk *d = damage_base();
	struct found f;
	struct journal *j;

	for (size_t at = seed_below(&s, step);; at += step) {
		struct damage x = { .at = at, .mask = (uint8_t)(1u << (at * 5 + at / 8) % 8) };
		struct disk *copy = any_disk_copy(d);

		any_disk_each(copy, damage_do, &x);
		if (!x.done) {
			disk_free(copy);
			break;
		}
		j = open_journal(copy, &journal_small, &f);
		ck_assert_uint_ge(f.count, DAMAGE_RECORDS - 1);
		ck_assert_uint_le(f.count, DAMAGE_RECORDS);
		ck_assert(f.count == DAMAGE_RECORDS || f.damage > 0);
		for (uint32_t i = 1; i < f.count; i++)
			ck_assert_uint_lt(f.list[i - 1], f.list[i]);
		journal_free(j);
		disk_free(copy);
	}
	disk_free(d);
}
END_TEST

static void
blank_count(void *arg, const char *path, uint8_t *data, size_t n)
{
	unsigned *blank = arg;

	(void)path;
	*blank += n == SEGMENT && data[0] == 0 && memcmp(data, data + 1, n - 1) == 0;
}

static void
blank_flip(void *arg, const char *path, uint8_t *data, size_t n)
{
	unsigned *bit = arg, blank = 0;

	blank_count(&blank, path, data, n);
	if (blank > 0)
		data[*bit / 8] = (uint8_t)(1u << *bit % 8);
}

/* A segment that was never used is not lost for one bit in the place of its header. */
START_TEST(a_blank_one_is_made_anew)
{
	struct disk *d = any_disk(1 << 24);
	unsigned before = 0, after = 0, bit = (unsigned)_i * 67;
	struct found f;
	struct journal *j = open_journal(d, &journal_small, &f);
	struct journal_writer *w = journal_writer_new(j, &DOORBELL_NONE);

	ck_assert_int_eq(put(w, 0), 0);
	ck_assert_uint_gt(journal_submit(w), 0);
	run_all(j);
	journal_free(j);
	any_disk_each(d, blank_count, &before);
	ck_assert_uint_gt(before, 0);
	any_disk_each(d, blank_flip, &bit);
	j = open_journal(d, &journal_small, &f);
	ck_assert_uint_eq(f.count, 1);
	ck_assert_uint_eq(f.damage, 0);
	ck_assert_uint_gt(f.notes, 0);
	journal_free(j);
	any_disk_each(d, blank_count, &after);
	ck_assert_uint_eq(after, before);
	disk_free(d);
}
END_TEST

START_TEST(any_length_is_left)
{
	struct disk *d = damage_base();

	for (uint64_t n = 0; n < 6000; n += 61) {
		struct disk *copy = any_disk_copy(d);
		int h = disk_open(copy, DISK_ROOT, "00000000.jnl", DISK_WRITE);
		struct found f;
		struct journal *j;

		ck_assert_int_eq(disk_truncate(copy, h, n), 0);
		disk_close(copy, h);
		j = open_journal(copy, &journal_small, &f);
		for (uint32_t i = 0; i < f.count; i++)
			ck_assert_uint_eq(f.list[i], i);
		ck_assert(f.count == DAMAGE_RECORDS || n < 512 || f.damage > 0);
		journal_free(j);
		disk_free(copy);
	}
	disk_free(d);
}
END_TEST

START_TEST(foreign_files_are_left_alone)
{
	struct disk *d = damage_base();
	uint8_t *p, *q;
	size_t n, m;
	struct err err;
	struct found f;
	struct journal *j;

	p = disk_load(d, DISK_ROOT, "00000000.jnl", 1 << 20, &n);
	ck_assert_int_eq(disk_replace(d, DISK_ROOT, "00000007.jnl", p, n, &err), 0);
	p[16] ^= 1; /* both copies of the header */
	p[272] ^= 1;
	ck_assert_int_eq(disk_replace(d, DISK_ROOT, "00000008.jnl", p, n, &err), 0);
	ck_assert_int_eq(disk_replace(d, DISK_ROOT, "notes.txt", "hello", 5, &err), 0);
	j = open_journal(d, &journal_small, &f);
	ck_assert_uint_eq(f.count, DAMAGE_RECORDS);
	ck_assert_uint_eq(f.damage, 2);
	journal_free(j);
	q = disk_load(d, DISK_ROOT, "00000008.jnl", 1 << 20, &m);
	ck_assert_uint_eq(m, n);
	ck_assert_int_eq(memcmp(p, q, n), 0);
	free(p);
	free(q);
	disk_free(d);
}
END_TEST

START_TEST(a_damaged_segment_is_reported_until_its_commits_are_released)
{
	struct disk *d = damage_base();
	struct err err;
	struct found f;
	size_t n;
	uint8_t *p = disk_load(d, DISK_ROOT, "00000000.jnl", 1 << 20, &n);

	p[16] ^= 1;
	p[272] ^= 1;
	ck_assert_int_eq(disk_replace(d, DISK_ROOT, "00000008.jnl", p, _i == 0 ? 0 : n, &err), 0);
	free(p);
	for (unsigned start = 0; start < 3; start++) {
		struct journal *j = open_journal(d, &journal_small, &f);
		struct journal_writer *w = journal_writer_new(j, &DOORBELL_NONE);

		ck_assert_uint_eq(f.damage, start < 2);
		if (start == 1)
			journal_release(w, journal_synced(j));
		journal_want_commit(j);
		run_all(j);
		journal_free(j);
	}
	p = disk_load(d, DISK_ROOT, "00000008.jnl.damaged", 1 << 20, &n);
	ck_assert_ptr_nonnull(p);
	free(p);
	disk_free(d);
}
END_TEST

static void
add_tests(TCase *tc)
{
	tcase_add_test(tc, every_cut_of_a_short_log);
	tcase_add_test(tc, cuts_within_a_payload_of_zeros);
	tcase_add_test(tc, cuts_of_a_long_log);
	tcase_add_test(tc, cuts_with_interval_leave_a_prefix);
	tcase_add_loop_test(tc, a_failed_sync_with_interval_heals, 0, 2);
	tcase_add_loop_test(tc, with_interval_what_counts_as_synced_survives_any_fault, 0, 4);
	tcase_add_test(tc, cut_after_cut);
	tcase_add_loop_test(tc, a_damaged_segment_is_reported_until_its_commits_are_released, 0, 2);
	tcase_add_test(tc, broken_segments_leave_room_for_the_commits_in_flight);
	tcase_add_loop_test(tc, growth_on_a_full_disk_fails_no_commit, 0, 6);
	tcase_add_loop_test(tc, a_spare_that_could_not_be_removed_is_not_used, 0, 6);
	tcase_add_test(tc, shrinking_on_a_full_disk_keeps_the_spares);
	unit_rows(tc, every_call_fails_once, faults);
	if (!store_is_coded())
		tcase_add_test(tc, one_bit_costs_one_record);
	tcase_add_loop_test(tc, a_blank_one_is_made_anew, 0, 60);
	tcase_add_test(tc, any_length_is_left);
	tcase_add_test(tc, foreign_files_are_left_alone);
}

UNIT_MAIN("store_journal_faults", add_tests(tc);)
