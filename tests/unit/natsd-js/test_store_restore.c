/*
 * What is restored from a snapshot is that stream, all of it or nothing; bytes that are none are refused.
 */
#include "config.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/cursor.h"
#include "tests/support/disk_faulty.h"
#include "natsd-js/store/base/record.h"
#include "tests/unit/natsd-js/any_disk.h"
#include "tests/unit/natsd-js/snapshot_rig.h"
#include "tests/unit/natsd-js/store_coding.h"
#include "tests/unit/natsd-js/store_model.h"
#include "tests/unit/unit.h"

/* ---- all or nothing ---- */

struct whole { /* a stream to be restored */
	struct model_stream is;
	struct taken taken;
};

/* Fixed, with everything in it. */
static struct whole *
whole_make(unsigned steps)
{
	struct whole *w = calloc(1, sizeof(*w));
	struct model *m = calloc(1, sizeof(*m));
	struct disk *d = any_disk(64u << 20);
	struct store *store = snap_open(d);
	struct seed seed = { .state = 42 };
	struct stream *s;
	int64_t now = 1000;
	struct err err;

	for (unsigned i = 0; i < steps || !m->streams[0].here; i++) {
		(void)model_step(m, store, &seed, now += 3);
		if (store_wants_checkpoint(store))
			snap_must(store_checkpoint(store, &err), &err);
	}
	s = stream_find(store, STR("ACC"), model_name(0));
	taken_all(&w->taken, s);
	w->is = m->streams[0];
	store_abandon(store);
	disk_free(d);
	free(m);
	return (w);
}

static void
whole_free(struct whole *w)
{
	taken_free(&w->taken);
	free(w);
}

static void
in_streams(void *arg, const char *path, uint8_t *data, size_t n)
{
	bool *found = arg;

	(void)data;
	(void)n;
	*found |= strstr(path, "streams/") != NULL || strstr(path, "quarantine/") != NULL;
}

static void
must_be(const struct whole *w, struct stream *s)
{
	const char *why = model_stream_differs(&w->is, s);

	if (why != NULL)
		ck_abort_msg("%s", why);
}

/* Nothing of it, or all of it; which. */
static bool
is_there(struct disk *d, const struct whole *w)
{
	struct store *store;
	bool files = false;
	struct stream *s;
	struct err err;

	snap_damage = 0;
	store = snap_open(d);
	s = stream_find(store, STR("ACC"), STR("R"));
	if (s != NULL)
		must_be(w, s);
	if (snap_damage != 0)
		ck_abort_msg("%s", snap_report);
	snap_must(store_checkpoint(store, &err), &err);
	store_abandon(store);
	any_disk_each(d, in_streams, &files);
	ck_assert(files == (s != NULL));
	return (s != NULL);
}

struct cuts {
	const struct whole *whole;
	uint64_t seed;
	unsigned images, there;
	bool acked;
};

static void
cut(void *arg, struct disk *d)
{
	struct cuts *x = arg;
	struct choice c = choice_seed(x->seed++);
	struct disk *image = any_disk_image(d, &c);
	bool there = is_there(image, x->whole);

	ck_assert(there || !x->acked);
	x->images++;
	x->there += there;
	disk_free(image);
}

START_TEST(a_cut_leaves_all_or_nothing)
{
	struct whole *w = whole_make(600);
	struct cuts x = { .whole = w, .seed = 1000 };
	unsigned rounds = snap_is_long() ? 100 : 12;

	for (unsigned i = 0; i < rounds; i++) {
		struct disk *d = any_disk(64u << 20);
		struct store *store = snap_open(d);
		struct restore *r;
		struct stream *s;
		struct err err;

		any_disk_on_change(d, cut, &x);
		x.acked = false;
		snap_must(snap_restore(store, STR("R"), &w->taken, 3000, &r, &err), &err);
		snap_must(snap_finish(store, &r, &s, &err), &err);
		snap_must(store_wait(store, &err), &err);
		x.acked = true;
		for (unsigned k = 0; k < 2; k++) {
			snap_must(stream_remove(s, 0, &err) == RESULT_NONE ? RESULT_OK : RESULT_ERROR, &err);
			snap_must(store_checkpoint(store, &err), &err);
			cut(&x, d);
		}
		any_disk_on_change(d, NULL, NULL);
		store_abandon(store);
		disk_free(d);
	}
	printf("%u images, %u with it\n", x.images, x.there);
	ck_assert_uint_gt(x.there, rounds);
	whole_free(w);
}
END_TEST

static const enum fault faults[] = { FAULT_ERROR, FAULT_SHORT, FAULT_HALF_ERROR, FAULT_SYNC_LOST,
	FAULT_DIE, FAULT_DIE_HALF, FAULT_DIE_AFTER };
static const int errors[] = { EIO, ENOSPC, EMFILE };

static bool
fault_run(const struct whole *w, enum fault what, int error, uint64_t nth)
{
	struct disk *below = any_disk(64u << 20), *d = disk_faulty(below), *image;
	struct fault_plan plan = { .what = what, .error = error, .nth = nth,
		.kinds = FAULT_ALL_CALLS & ~(1u << DISK_CALL_READ | 1u << DISK_CALL_OTHER) };
	const struct fault_plan none = { .what = FAULT_NONE };
	struct store *store = snap_open(d);
	struct choice c = choice_seed(nth * 5 + 1);
	struct restore *r = NULL;
	enum result result;
	struct stream *s;
	bool hit, there;
	struct err err;

	disk_faulty_plan(d, &plan);
	result = snap_restore(store, STR("R"), &w->taken, 3000, &r, &err);
	if (result == RESULT_OK)
		result = snap_finish(store, &r, &s, &err);
	if (result == RESULT_OK)
		result = store_wait(store, &err);
	hit = disk_faulty_hit(d);
	if (what < FAULT_DIE) { /* one fault is survived, or said */
		disk_faulty_plan(d, &none);
		if (result == RESULT_FULL || result == RESULT_ERROR)
			snap_must(store_checkpoint(store, &err), &err);
		if (result == RESULT_OK)
			must_be(w, s);
	}
	image = any_disk_image(below, &c);
	restore_abandon(r);
	store_abandon(store);
	there = is_there(image, w);
	ck_assert(there || result != RESULT_OK);
	if (result == RESULT_OK && what >= FAULT_DIE)
		ck_assert(!hit);
	disk_free(image);
	disk_free(d);
	disk_free(below);
	return (hit);
}

START_TEST(every_call_fails_once)
{
	struct whole *w = whole_make(300);
	uint64_t n = 1;

	while (fault_run(w, faults[_i], errors[n % 3], n))
		n++;
	printf("%u calls\n", (unsigned)n);
	ck_assert_uint_gt(n, 20);
	whole_free(w);
}
END_TEST

START_TEST(one_that_is_given_up_leaves_nothing)
{
	struct whole *w = whole_make(600);

	for (unsigned i = 0; i < 4; i++) {
		struct disk *d = any_disk(64u << 20);
		struct store *store = snap_open(d);
		struct taken half = { .bytes = w->taken.bytes, .n = w->taken.n * i / 3 };
		struct restore *r;
		struct err err;

		snap_must(snap_restore(store, STR("R"), &half, 3000, &r, &err), &err);
		if (i % 2 == 0)
			snap_must(store_checkpoint(store, &err), &err);
		restore_abandon(r);
		snap_must(store_checkpoint(store, &err), &err);
		ck_assert_ptr_null(stream_find(store, STR("ACC"), STR("R")));
		if (i > 1) /* or the next life finds it */
			snap_must(store_checkpoint(store, &err), &err);
		store_abandon(store);
		ck_assert(!is_there(d, w));
		disk_free(d);
	}
	whole_free(w);
}
END_TEST

/* The name may be taken meanwhile. */
START_TEST(the_name_belongs_to_who_is_first)
{
	struct whole *w = whole_make(100);
	struct disk *d = any_disk(64u << 20);
	struct store *store = snap_open(d);
	struct stream *s, *other;
	struct restore *r, *r2;
	struct err err;

	snap_must(snap_restore(store, STR("R"), &w->taken, 3000, &r, &err), &err);
	snap_must(snap_restore(store, STR("R"), &w->taken, 3000, &r2, &err), &err);
	other = snap_make(store, STR("R"));
	snap_must(store_checkpoint(store, &err), &err);
	ck_assert(restore_end(&r, &s, &err) == RESULT_ERROR);
	snap_must(stream_delete(other, &err), &err);
	snap_must(snap_finish(store, &r, &s, &err), &err);
	ck_assert(restore_end(&r2, &s, &err) == RESULT_ERROR);
	ck_assert(restore_begin(store, &(struct stream_identity){ .account = STR("ACC"),
		.name = STR("R") }, &r, &err) == RESULT_ERROR);
	restore_abandon(r2);
	snap_must(store_wait(store, &err), &err);
	store_abandon(store);
	ck_assert(is_there(d, w));
	disk_free(d);
	whole_free(w);
}
END_TEST

/* Deleted, and all of that forgotten but for the journal. */
START_TEST(deleted_again_it_is_not_missed)
{
	struct whole *w = whole_make(100);
	struct disk *d = any_disk(64u << 20);
	struct store *store = snap_open(d);
	struct stream *s = snap_restored(store, STR("R"), &w->taken, 3000);
	struct err err;

	snap_put(store, s, "more");
	snap_must(stream_delete(s, &err), &err);
	for (unsigned i = 0; i < 3; i++)
		snap_must(store_checkpoint(store, &err), &err);
	store_abandon(store);
	ck_assert(!is_there(d, w));
	disk_free(d);
	whole_free(w);
}
END_TEST

/* ---- bytes that are not right ---- */

/* The bytes are refused, and why; nothing of them is left. */
static void
must_refuse(const struct taken *t, size_t upto, const char *say)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = snap_open(d);
	struct restore *r;
	struct stream *s;
	struct err err = { .sys = 0 };
	enum result result = snap_restore(store, STR("R"), t, 3000, &r, &err);
	unsigned at;

	if (result == RESULT_OK)
		result = snap_finish(store, &r, &s, &err);
	ck_assert(result == RESULT_ERROR);
	ck_assert_ptr_nonnull(strstr(err.text, say));
	ck_assert_int_eq(sscanf(strstr(err.text, "byte "), "byte %u", &at), 1);
	ck_assert_uint_le(at, upto);
	restore_abandon(r);
	ck_assert_ptr_null(stream_find(store, STR("ACC"), STR("R")));
	store_abandon(store);
	disk_free(d);
}

START_TEST(a_flipped_bit_is_found)
{
	struct whole *w = whole_make(60);
	unsigned step = snap_is_long() ? 1 : 37;

	for (size_t bit = 0; bit < w->taken.n * 8; bit += step) {
		w->taken.bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
		must_refuse(&w->taken, w->taken.n, "snapshot: ");
		w->taken.bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
	}
	whole_free(w);
}
END_TEST

START_TEST(an_end_that_is_missing_is_found)
{
	struct whole *w = whole_make(60);
	struct taken t = w->taken;

	for (t.n = 0; t.n < w->taken.n; t.n += 13)
		must_refuse(&t, t.n, "it has no end");
	whole_free(w);
}
END_TEST

/* Records swapped, left out, said twice, of another snapshot, and more behind the end. */
START_TEST(records_that_do_not_belong_are_found)
{
	struct whole *w = whole_make(100), *other = whole_make(100);
	size_t at[2] = { 0, 0 };
	struct record r;
	struct taken t = { .bytes = malloc(TAKEN_MAX) };

	/* The same bytes, but for the id: each place of one is of the other. */
	ck_assert_uint_eq(w->taken.n, other->taken.n);
	record_peek(w->taken.bytes, &r);
	at[0] = record_padded(r.bytes);
	record_peek(w->taken.bytes + at[0], &r);
	at[1] = at[0] + record_padded(r.bytes);
	memcpy(t.bytes, w->taken.bytes, w->taken.n);
	memcpy(t.bytes + at[0], other->taken.bytes + at[0], at[1] - at[0]);
	t.n = w->taken.n;
	must_refuse(&t, at[0], "does not verify");
	memcpy(t.bytes, w->taken.bytes, at[0]);
	memcpy(t.bytes + at[0], w->taken.bytes + at[1], w->taken.n - at[1]);
	t.n = w->taken.n - (at[1] - at[0]);
	must_refuse(&t, at[0], "does not verify");
	memcpy(t.bytes, w->taken.bytes, at[1]);
	memcpy(t.bytes + at[1], w->taken.bytes + at[0], w->taken.n - at[0]);
	t.n = w->taken.n + at[1] - at[0];
	must_refuse(&t, at[1], "does not verify");
	memcpy(t.bytes, w->taken.bytes, w->taken.n);
	memset(t.bytes + w->taken.n, 0, 64);
	t.n = w->taken.n + 64;
	must_refuse(&t, t.n, "snapshot: ");
	free(t.bytes);
	whole_free(w);
	whole_free(other);
}
END_TEST

/* ---- bytes that verify, and make no sense ---- */

struct sealed {
	uint8_t bytes[4096];
	size_t n;
	uint32_t link;
};

#define SEALED_ID 99u

static void
seal(struct sealed *x, struct record r)
{
	r.link = x->link;
	record_encode(x->bytes + x->n,
	    record_place(x->n == 0 ? 0 : SEALED_ID, RECORD_IN_SNAPSHOT, 0, x->n), &r);
	x->link = (uint32_t)r.check;
	x->n += record_length(&r);
}

static void
seal_numbers(struct sealed *x, struct record r, const uint64_t *numbers, size_t count)
{
	uint8_t payload[64];
	struct wr out = wr_of(payload, sizeof(payload));

	for (size_t i = 0; i < count; i++)
		wr_u64(&out, numbers[i]);
	r.payload = (struct str){ .p = (const char *)payload, .n = 8 * count };
	seal(x, r);
}

static const struct senseless {
	const char *say;
	uint8_t version, types[3];
	uint64_t seqs[3], lasts[3]; /* as they come; of ranges and of the end */
	uint64_t messages, lost, records;
} senseless[] = {
	{ NULL, 1, { 2, 2, 6 }, { 1, 2, 2 }, { 0 }, 2, 0, 3 }, /* this one is right */
	{ "of no such type", 1, { 2, 8, 6 }, { 1, 2, 2 }, { 0 }, 2, 0, 3 },
	{ "does not follow", 1, { 2, 2, 6 }, { 1, 1, 2 }, { 0 }, 2, 0, 3 },
	{ "does not follow", 1, { 2, 2, 6 }, { 2, 3, 3 }, { 0 }, 2, 0, 3 },
	{ "does not follow", 1, { 2, 2, 6 }, { 1, 3, 3 }, { 0 }, 2, 0, 3 },
	{ "do not follow", 1, { 2, 3, 6 }, { 1, 2, 5 }, { 0, 9 }, 1, 0, 3 },
	{ "do not follow", 1, { 2, 3, 6 }, { 1, 2, 5 }, { 0, 1 }, 1, 0, 3 },
	{ "do not follow", 1, { 2, 3, 6 }, { 1, 3, 5 }, { 0, 5 }, 1, 0, 3 },
	{ "an end that", 1, { 2, 2, 6 }, { 1, 2, 3 }, { 0 }, 2, 0, 3 },
	{ "an end that", 1, { 2, 2, 6 }, { 1, 2, 2 }, { 0 }, 3, 0, 3 },
	{ "an end that", 1, { 2, 2, 6 }, { 1, 2, 2 }, { 0 }, 2, 1, 3 },
	{ "an end that", 1, { 2, 2, 6 }, { 1, 2, 2 }, { 0 }, 2, 0, 4 },
	{ "not known", 2, { 2, 2, 6 }, { 1, 2, 2 }, { 0 }, 2, 0, 3 },
	{ "no such size", 1, { 4, 2, 6 }, { 1, 1, 1 }, { 0 }, 1, 0, 3 },
	{ "no such type", 1, { 5, 2, 6 }, { 1, 1, 1 }, { 0 }, 1, 0, 3 },
};

START_TEST(what_makes_no_sense_is_refused)
{
	const struct senseless *row = &senseless[_i];
	struct record head = { .type = RECORD_IDENTITY, .flags = row->version, .seq = SEALED_ID };
	struct sealed x = { .n = 0 };
	struct taken t = { .bytes = x.bytes };
	struct store *store;
	struct disk *d;

	seal_numbers(&x, head, (const uint64_t[]){ row->seqs[2], 0, 0, 0 }, 4);
	for (unsigned i = 0; i < 3; i++) {
		struct record r = { .type = row->types[i], .seq = row->seqs[i],
			.time = (int64_t)row->lasts[i] };

		if (r.type == RECORD_POINT)
			seal_numbers(&x, r, (const uint64_t[]){ row->messages,
				30 * row->messages, row->lost, row->records }, 4);
		else
			seal(&x, r);
	}
	t.n = x.n;
	if (row->say != NULL) {
		must_refuse(&t, t.n, row->say);
		return;
	}
	d = any_disk(64u << 20);
	store = snap_open(d);
	(void)snap_restored(store, STR("R"), &t, 1000);
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* The example of FORMAT, section 7. */
START_TEST(the_bytes_are_those_of_the_format)
{
	static const char expect[] = "a691186184950cd6000000004a00000007010100010000008877665544332211"
	    "0500000000000000415307000000000000000900000000000000010000000000"
	    "00002500000000000000000000000000"
	    "1d53f8d76dc29cbfa69118612800000003000000000000000100000000000000"
	    "0600000000000000";
	uint8_t payload[32] = { 7, [8] = 9, [16] = 1, [24] = 37 }, bytes[120];
	struct record head = { .type = RECORD_IDENTITY, .flags = 1, .time = 5, .subject = STR("A"),
		.seq = UINT64_C(0x1122334455667788), .headers = STR("S"),
		.payload = { .p = (const char *)payload, .n = sizeof(payload) } };
	struct record gap = { .type = RECORD_REMOVED, .seq = 1, .time = 6 };
	char text[2 * sizeof(bytes) + 1];

	record_encode(bytes, record_place(0, RECORD_IN_SNAPSHOT, 0, 0), &head);
	ck_assert_uint_eq(record_length(&head), 80);
	gap.link = (uint32_t)head.check;
	record_encode(bytes + 80, record_place(head.seq, RECORD_IN_SNAPSHOT, 0, 80), &gap);
	for (unsigned i = 0; i < sizeof(bytes); i++)
		snprintf(text + 2 * (size_t)i, 3, "%02x", bytes[i]);
	ck_assert_str_eq(text, expect);
}
END_TEST

UNIT_MAIN("store_restore",
    tcase_add_test(tc, a_cut_leaves_all_or_nothing);
    unit_rows(tc, every_call_fails_once, faults);
    tcase_add_test(tc, one_that_is_given_up_leaves_nothing);
    tcase_add_test(tc, the_name_belongs_to_who_is_first);
    tcase_add_test(tc, deleted_again_it_is_not_missed);
    tcase_add_test(tc, a_flipped_bit_is_found);
    tcase_add_test(tc, an_end_that_is_missing_is_found);
    tcase_add_test(tc, records_that_do_not_belong_are_found);
    unit_rows(tc, what_makes_no_sense_is_refused, senseless);
    tcase_add_test(tc, the_bytes_are_those_of_the_format);)
