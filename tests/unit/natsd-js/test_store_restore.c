/*
 * What is restored from a snapshot is that stream, all of it or nothing.
 */
#include "config.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/support/disk_faulty.h"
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
	memset(w->is.ids, 0, sizeof(w->is.ids)); /* a snapshot has none */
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
		ck_assert(restore_end(&r, &(struct stream *){ NULL }, &err) == RESULT_ERROR);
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

UNIT_MAIN("store_restore",
    tcase_add_test(tc, a_cut_leaves_all_or_nothing);
    unit_rows(tc, every_call_fails_once, faults);
    tcase_add_test(tc, one_that_is_given_up_leaves_nothing);
    tcase_add_test(tc, the_name_belongs_to_who_is_first);
    tcase_add_test(tc, deleted_again_it_is_not_missed);)
