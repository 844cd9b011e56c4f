/*
 * Random operations on the store and on a slow model; after each turn, restart, power cut and fault
 * the store holds what the model says.
 */
#include "config.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/support/disk_faulty.h"
#include "tests/unit/natsd-js/any_disk.h"
#include "tests/unit/natsd-js/store_dir.h"
#include "tests/unit/natsd-js/store_life.h"
#include "tests/unit/natsd-js/store_model.h"
#include "tests/unit/unit.h"

static unsigned damage_reports;
static char last_report[256];
static struct life life; /* of the store that the test runs */

static void
report(void *arg, bool damage, const char *text)
{
	(void)arg;
	if (!damage)
		return;
	damage_reports++;
	snprintf(last_report, sizeof(last_report), "%s", text);
}

static struct store_options
small_options(void)
{
	struct store_options o = store_options_default();

	o.journal.segment_bytes = 32u << 10;
	o.journal.segments = 6;
	o.block_bytes = 4096;
	o.large_bytes = 1500;
	o.write_cache = 20000;
	o.write_age_ns = 3600 * NS_PER_S; /* no clock decides what a seed does */
	o.read_cache = 20000;
	o.thread = false;
	o.report = report;
	return (o);
}

/* index: path of a folder, or NULL. */
static struct store *
open_with(struct disk *d, bool thread, const char *index)
{
	struct store_options o = small_options();
	struct store *store;
	struct err err;

	life_next(&life);
	o.thread = thread;
	o.index = index;
	o.subject_cache = 500; /* five of the eight subjects */
	if (thread)
		o.write_age_ns = NS_PER_MS;
	life_options(&life, &o);
	store = store_open(d, &o, &err);
	if (store == NULL)
		ck_abort_msg("%s", err.text);
	life_streams(&life, store);
	return (store);
}

static struct store *
open_store(struct disk *d)
{
	return (open_with(d, false, NULL));
}

static void
must_equal(const struct model *m, struct store *store, const char *when)
{
	const char *why = model_differs(m, store);

	if (why != NULL)
		ck_abort_msg("%s: %s", when, why);
}

static bool
is_long(void)
{
	return (getenv("NATSD_LONG") != NULL);
}

/* ---- what all owners do ---- */

/* All that was changed is acknowledged. */
static bool
wait_all(struct store *store)
{
	struct store *owner;
	struct err err;
	bool good = true;

	for (unsigned i = 0; (owner = store_owner_at(store, i)) != NULL; i++)
		if (store_wait(owner, &err) != RESULT_OK)
			good = false;
	return (good);
}

static void
turn_all(struct store *store, struct mono now)
{
	struct store *owner;

	for (unsigned i = 0; (owner = store_owner_at(store, i)) != NULL; i++)
		store_turn(owner, now);
}

/* A checkpoint of those that want one, or of all; what they answer, if one fails. */
static enum result
checkpoint_all(struct store *store, bool all, struct err *err)
{
	enum result result = RESULT_OK, one;
	struct store *owner;

	for (unsigned i = 0; (owner = store_owner_at(store, i)) != NULL; i++) {
		if (!all && !store_wants_checkpoint(owner))
			continue;
		one = store_checkpoint(owner, result == RESULT_OK ? err : NULL);
		result = result == RESULT_OK ? one : result;
	}
	return (result);
}

START_TEST(random_operations)
{
	struct seed seed = seed_start("random_operations");
	struct disk *d = any_disk(64u << 20);
	struct model *m = calloc(1, sizeof(*m));
	bool thread = _i % 3 != 0; /* with threads, or by hand */
	char dir[] = STORE_DIR_INIT;
	const char *index = _i % 3 == 2 ? store_dir_make(dir) : NULL;
	struct store *store;
	unsigned turns = is_long() ? 200000 : (thread ? 2000 : 6000) / unit_step(3);
	struct mono now_mono = mono_now(); /* care takes steps of its own time */
	int64_t now = 1000;
	struct err err;
	bool all;

	damage_reports = 0;
	life = life_begin(_i < 3 ? 0 : seed.state);
	store = open_with(d, thread, index);
	for (unsigned turn = 0; turn < turns; turn++) {
		for (unsigned n = seed_below(&seed, 6); n > 0; n--)
			if (!model_step(m, store, &seed, now += 3))
				break;
		store_submit(store);
		ck_assert(thread || store_run(store) != JOURNAL_FAILED);
		now_mono = mono_add_ms(now_mono, 150);
		turn_all(store, now_mono);
		ck_assert(wait_all(store));
		all = store_wants_checkpoint(store) || seed_below(&seed, 300) == 0;
		if (checkpoint_all(store, all, &err) != RESULT_OK)
			ck_abort_msg("%s", err.text);
		model_look(m, store, &seed);
		switch (seed_below(&seed, 200)) {
		case 0:
			if (store_close(store, &err) != 0)
				ck_abort_msg("%s", err.text);
			store = open_with(d, thread, index);
			must_equal(m, store, "after a clean stop");
			break;
		case 1:
			store_abandon(store);
			store = open_with(d, thread, index);
			must_equal(m, store, "after a kill");
			break;
		case 2:
			must_equal(m, store, "while running");
			break;
		default:
			break;
		}
	}
	if (damage_reports != 0)
		ck_abort_msg("%s", last_report);
	ck_assert_int_eq(store_close(store, &err), 0);
	if (index != NULL)
		store_dir_remove(index);
	disk_free(d);
	free(m);
}
END_TEST

/* ---- checkpoints that fail ---- */

/* Until the next plan, one of the next calls that change a file fails, or all from that one on. */
static void
plan_fault(struct disk *d, struct seed *seed)
{
	static const enum fault faults[] = { FAULT_ERROR, FAULT_ERROR, FAULT_DIE, FAULT_DIE_AFTER };
	static const uint32_t kinds[] = { FAULT_CHANGES, 1u << DISK_CALL_SYNC, 1u << DISK_CALL_UNLINK };
	struct fault_plan plan = { .what = faults[seed_below(seed, 4)], .error = EIO };

	plan.kinds = kinds[seed_below(seed, 3)];
	plan.nth = 1 + seed_below(seed, 12);
	plan.for_good = seed_below(seed, 2) == 0;
	disk_faulty_plan(d, &plan);
}

/* The index is written before the state files, so it is often ahead of them here.  That is no damage. */
static void
failures_run(struct seed seed, uint64_t lives, unsigned count)
{
	struct disk *below = any_disk(64u << 20), *d = disk_faulty(below);
	struct model *m = calloc(1, sizeof(*m));
	char dir[] = STORE_DIR_INIT;
	const char *index = store_dir_make(dir);
	struct mono now_mono = mono_now();
	int64_t now = 1000;

	damage_reports = 0;
	life = life_begin(lives);
	while (count-- > 0) {
		struct store *store = open_with(d, false, index);

		ck_assert_msg(damage_reports == 0, "%s", last_report);
		must_equal(m, store, "after a failed checkpoint");
		if (seed_below(&seed, 2) == 0)
			ck_assert(checkpoint_all(store, true, NULL) == RESULT_OK);
		for (unsigned rounds = 1 + seed_below(&seed, 3); rounds > 0; rounds--) {
			for (unsigned n = seed_below(&seed, 6); n > 0; n--)
				(void)model_step(m, store, &seed, now += 3);
			ck_assert(wait_all(store));
			plan_fault(d, &seed);
			turn_all(store, now_mono = mono_add_ms(now_mono, 7200 * 1000));
			if (seed_below(&seed, 4) == 0)
				(void)checkpoint_all(store, true, NULL);
			disk_faulty_plan(d, &(struct fault_plan){ .what = FAULT_NONE });
		}
		store_abandon(store);
	}
	store_dir_remove(index);
	disk_free(d);
	disk_free(below);
	free(m);
}

/* All but the first two leave the state file of a stream that no catalogue knows, whose files the next life replaces. */
static const uint64_t failure_seeds[] = { 1, 2, 0x445523b032fce5ee, 0x1a866bf9a0f25e82, 0x2ef5223b35b8b7c9,
	0xd5c57c0d461f2d6b, 0x546e3e076b1b4bfd };

START_TEST(failed_checkpoints)
{
	failures_run((struct seed){ .state = failure_seeds[_i] }, 0, _i < 2 ? 60 / unit_step(3) : 10);
}
END_TEST

START_TEST(failed_checkpoints_at_random)
{
	struct seed seed = seed_start("failed_checkpoints_at_random");

	failures_run(seed, _i % 2 == 0 ? 0 : seed.state, _i < 2 ? 500 : 10);
}
END_TEST

/* ---- power cuts ---- */

struct cuts {
	struct model_owners owners; /* of the store that runs */
	struct model acked, now;
	uint64_t seed;
	unsigned images, every, count;
	struct seed lives;
	uint64_t next_seed;
	struct disk *next; /* the image that the next life starts from; NULL: not chosen yet */
	struct model next_now;
};

/* Every image opens, and holds either what was acknowledged or the turn that was on its way too. */
static void
cut(void *arg, struct disk *d)
{
	struct cuts *x = arg;
	struct choice c = choice_seed(x->seed++);
	struct model *is;
	const char *why;
	struct disk *image;
	struct store *store;
	struct life running = life;

	if (x->count++ % x->every != 0)
		return;
	image = any_disk_image(d, &c);
	if (x->next == NULL && seed_below(&x->lives, 400) == 0) {
		x->next = any_disk_copy(image);
		x->next_now = x->acked;
		x->next_seed = x->seed;
	}
	damage_reports = 0;
	store = open_store(image);
	running.seed = life.seed;
	life = running;
	if (damage_reports != 0)
		ck_abort_msg("image %" PRIx64 ": %s", x->seed, last_report);
	is = malloc(sizeof(*is));
	*is = x->acked;
	why = model_settles(is, &x->now, store, &x->owners);
	if (why != NULL)
		ck_abort_msg("image %" PRIx64 ": %s", x->seed, why);
	if (x->next != NULL && x->next_seed == x->seed)
		x->next_now = *is;
	free(is);
	store_abandon(store);
	disk_free(image);
	x->images++;
}

/* lives: 0, or the seed of how they are configured. */
static void
cuts_run(struct seed seed, uint64_t lives)
{
	struct disk *d = any_disk(64u << 20);
	struct cuts *x = calloc(1, sizeof(*x));
	struct store *store;
	unsigned turns = is_long() ? 8000 : 400;
	struct mono now_mono = mono_now();
	int64_t now = 1000;
	struct err err;
	bool all;

	life = life_begin(lives);
	store = open_store(d);
	x->seed = seed_next(&seed) >> 8;
	x->lives.state = x->seed;
	x->every = unit_step(7);
	x->owners = model_owners(store);
	any_disk_on_change(d, cut, x);
	for (unsigned turn = 0; turn < turns; turn++) {
		for (unsigned n = 1 + seed_below(&seed, 5); n > 0; n--)
			if (!model_step(&x->now, store, &seed, now += 3))
				break;
		ck_assert(wait_all(store));
		x->acked = x->now;
		turn_all(store, now_mono = mono_add_ms(now_mono, 150)); /* care, too */
		all = store_wants_checkpoint(store) || seed_below(&seed, 4) == 0;
		if (checkpoint_all(store, all, &err) != RESULT_OK)
			ck_abort_msg("%s", err.text);
		if (x->next != NULL) { /* the next life starts from what a cut left */
			any_disk_on_change(d, NULL, NULL);
			store_abandon(store);
			disk_free(d);
			d = x->next;
			x->next = NULL;
			x->now = x->acked = x->next_now;
			store = open_store(d);
			x->owners = model_owners(store);
			must_equal(&x->acked, store, "in the next life");
			any_disk_on_change(d, cut, x);
		}
	}
	printf("%u images\n", x->images);
	any_disk_on_change(d, NULL, NULL);
	store_abandon(store);
	disk_free(d);
	disk_free(x->next);
	free(x);
}

START_TEST(power_cuts)
{
	struct seed seed = seed_start("power_cuts");

	cuts_run(seed, _i == 0 ? 0 : seed.state);
}
END_TEST

/* A state file that was written anew before the blocks that it does not name were gone for good; a
 * block that was emptied before it was written over what an unfinished checkpoint had left, also in
 * the folder of a stream that no catalogue knew yet; two folders of one name, and no catalogue. */
static const uint64_t found_once[] = { 0xd896, 0x2a897, 0x2e675, 0x55121, 0x123f06,
	0x2dcbe2 };

START_TEST(power_cuts_again)
{
	cuts_run((struct seed){ .state = found_once[_i] }, 0);
}
END_TEST

/* The power goes while an id is overwritten, and tears the record that also holds its neighbours. */
START_TEST(power_cut_in_the_erasure_of_an_id)
{
	cuts_run((struct seed){ .state = 0xa8b8c68e76a8486 }, 0xa8b8c68e76a8486);
}
END_TEST

/* A torn commit has released all others, and a new key has the journal wiped before the next commit. */
START_TEST(power_cut_in_the_wipe_of_a_released_journal)
{
	cuts_run((struct seed){ .state = 0x885ff0994ddd03f7 }, 0x885ff0994ddd03f7);
}
END_TEST

struct away {
	uint64_t seed;
	unsigned images;
};

static void
away_cut(void *arg, struct disk *d)
{
	struct away *x = arg;

	for (unsigned i = 0; i < 20; i++, x->images++) {
		struct choice c = choice_seed(x->seed++);
		struct disk *image = any_disk_image(d, &c);

		damage_reports = 0;
		store_abandon(open_store(image));
		if (damage_reports != 0)
			ck_abort_msg("%s", last_report);
		disk_free(image);
	}
}

/* The file of a block that went is away, or named by the state: also when the state is written anew
 * without it. */
START_TEST(unlinked_blocks_stay_away)
{
	struct stream_identity c = { .account = STR("A"), .name = STR("S"), .created = 1 };
	struct store_message m = { .subject = STR("a"), .payload = STR("b"), .time = 1 };
	struct disk *d = any_disk(64u << 20);
	struct store *store = open_store(d);
	struct away x = { .seed = 1 };
	struct stream *s;
	struct err err;

	ck_assert(stream_create(store, &c, &s, &err) == RESULT_OK);
	for (unsigned i = 0; i < 10; i++)
		ck_assert(stream_append(s, &m, &err) == RESULT_OK);
	ck_assert(store_checkpoint(store, &err) == RESULT_OK);
	any_disk_on_change(d, away_cut, &x);
	for (unsigned i = 0; i < 3; i++) { /* nothing else is written than a state */
		ck_assert(stream_truncate(s, 0, &err) == RESULT_OK);
		ck_assert(store_checkpoint(store, &err) == RESULT_OK);
		ck_assert(stream_advance(s, 3, &err) == RESULT_OK);
	}
	any_disk_on_change(d, NULL, NULL);
	ck_assert_uint_gt(x.images, 200);
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* ---- faults ---- */

static const enum fault faults[] = { FAULT_ERROR, FAULT_SHORT, FAULT_HALF_ERROR, FAULT_SYNC_LOST,
	FAULT_DIE, FAULT_DIE_HALF, FAULT_DIE_AFTER };
static const int errors[] = { EIO, ENOSPC, EMFILE };

/* A fixed run with the n-th call failing; false: there was no n-th call.  lives: as for cuts_run. */
static bool
fault_run(enum fault what, int error, uint64_t nth, uint64_t lives)
{
	struct seed seed = { .state = 42 };
	struct disk *below = any_disk(64u << 20), *d = disk_faulty(below), *image;
	struct fault_plan plan = { .what = what, .error = error, .nth = nth,
		.kinds = FAULT_ALL_CALLS & ~(1u << DISK_CALL_READ | 1u << DISK_CALL_OTHER) };
	const struct fault_plan none = { .what = FAULT_NONE };
	struct model *m = calloc(2, sizeof(*m)), *acked = m + 1;
	struct choice c = choice_seed(nth * 5 + 1);
	bool hit, known = true; /* the last turn is done */
	struct model_owners owners;
	struct store *store;
	const char *why;
	struct err err;
	int64_t now = 1000;

	life = life_begin(lives);
	store = open_store(d);
	owners = model_owners(store);
	disk_faulty_plan(d, &plan);
	for (unsigned turn = 0; turn < 60 && known; turn++) {
		for (unsigned n = 0; n < 4; n++)
			if (!model_step(m, store, &seed, now += 3))
				break;
		known = wait_all(store);
		if (known)
			*acked = *m;
		if (turn % 12 == 11)
			(void)checkpoint_all(store, true, &err);
	}
	hit = disk_faulty_hit(d);
	if (what < FAULT_DIE) { /* one fault is survived, and heals */
		disk_faulty_plan(d, &none);
		ck_assert(known);
		if (checkpoint_all(store, true, &err) != RESULT_OK)
			ck_abort_msg("call %u: %s", (unsigned)nth, err.text);
		must_equal(m, store, "after a fault");
	}
	ck_assert(!disk_faulty_wrote_on(d));
	image = any_disk_image(below, &c);
	store_abandon(store);
	damage_reports = 0;
	store = open_store(image);
	if (damage_reports != 0)
		ck_abort_msg("call %u: %s", (unsigned)nth, last_report);
	if ((why = model_settles(acked, m, store, &owners)) != NULL)
		ck_abort_msg("call %u: after a fault and a cut: %s", (unsigned)nth, why);
	store_abandon(store);
	disk_free(image);
	disk_free(d);
	disk_free(below);
	free(m);
	return (hit);
}

/*
 * The process dies at the n-th call, the next one finds what is in the page cache and builds on it;
 * then the power goes.  What the second life saw must not vanish.
 */
static bool
kill_then_cut(enum fault what, uint64_t nth, uint64_t lives)
{
	struct seed seed = { .state = 42 };
	struct disk *below = any_disk(64u << 20), *d = disk_faulty(below), *image;
	struct fault_plan plan = { .what = what, .error = EIO, .nth = nth,
		.kinds = FAULT_ALL_CALLS & ~(1u << DISK_CALL_READ | 1u << DISK_CALL_OTHER) };
	struct model *m = calloc(2, sizeof(*m)), *acked = m + 1;
	struct store_options o = small_options();
	struct model_owners owners;
	struct store *store;
	bool hit, known = true;
	struct choice c;
	const char *why;
	struct err err;
	int64_t now = 1000;

	disk_faulty_plan(d, &plan);
	life = life_begin(lives);
	life_options(&life, &o);
	store = store_open(d, &o, &err);
	owners = model_owners(store);
	for (unsigned turn = 0; store != NULL && turn < 40 && known; turn++) {
		for (unsigned n = 0; n < 4; n++)
			if (!model_step(m, store, &seed, now += 3))
				break;
		known = wait_all(store);
		if (known)
			*acked = *m;
		if (turn % 8 == 7)
			(void)checkpoint_all(store, true, &err);
	}
	hit = disk_faulty_hit(d);
	store_abandon(store);
	disk_free(d);
	damage_reports = 0;
	store = open_store(below);
	if ((why = model_settles(acked, m, store, &owners)) != NULL)
		ck_abort_msg("call %u: after a kill: %s", (unsigned)nth, why);
	*m = *acked;
	for (unsigned i = 0; i < 2; i++) { /* what is released in one is used again by the next */
		while (!model_step(m, store, &seed, now += 3))
			;
		if (checkpoint_all(store, true, &err) != RESULT_OK)
			ck_abort_msg("call %u: %s", (unsigned)nth, err.text);
	}
	store_run(store);
	store_abandon(store);
	for (uint64_t k = 0; k < 5; k++) { /* nothing un-synced, all, any */
		c = choice_seed(nth * 5 + k);
		image = any_disk_image(below, &c);
		store = open_store(image);
		if ((why = model_differs(m, store)) != NULL)
			ck_abort_msg("call %u: after a kill and cut %u: %s", (unsigned)nth,
			    (unsigned)k, why);
		store_abandon(store);
		disk_free(image);
	}
	if (damage_reports != 0)
		ck_abort_msg("call %u: %s", (unsigned)nth, last_report);
	disk_free(below);
	free(m);
	return (hit);
}

static const enum fault deaths[] = { FAULT_DIE, FAULT_DIE_HALF, FAULT_DIE_AFTER };

/* Each call of a plain store (in a sanitized build some of them); then some of those of stores that are configured by
 * chance, or all. */
#define KINDS (int)(sizeof(faults) / sizeof(faults[0]))
#define DEATHS (int)(sizeof(deaths) / sizeof(deaths[0]))
#define STEP (is_long() ? 1 : 7)

static void
each_call(bool (*run)(int kind, uint64_t nth, uint64_t lives), int kind, bool varied, const char *name)
{
	struct seed seed = seed_start(name);
	unsigned step = varied ? STEP * unit_step(2) : unit_step(11);
	uint64_t n = 1 + seed_below(&seed, step);

	while (run(kind, n, varied ? seed.state : 0))
		n += step;
	printf("%u calls\n", (unsigned)n);
	ck_assert_uint_gt(n, 100);
}

static bool
run_killed(int kind, uint64_t nth, uint64_t lives)
{
	return (kill_then_cut(deaths[kind], nth, lives));
}

static bool
run_failing(int kind, uint64_t nth, uint64_t lives)
{
	return (fault_run(faults[kind], errors[nth % 3], nth, lives));
}

START_TEST(power_goes_after_a_kill)
{
	each_call(run_killed, _i % DEATHS, _i >= DEATHS, "power_goes_after_a_kill");
}
END_TEST

START_TEST(every_call_fails_once)
{
	each_call(run_failing, _i % KINDS, _i >= KINDS, "every_call_fails_once");
}
END_TEST

static void
add_tests(TCase *tc)
{
	/* The second half of these loops varies the configuration.  NATSD_CODING fixes that, so it would repeat the first half. */
	int halves = store_is_coded() ? 1 : 2;

	tcase_add_loop_test(tc, random_operations, 0, halves * 3);
	if (unit_threads_only())
		return;
	unit_rows(tc, failed_checkpoints, failure_seeds);
	if (is_long())
		tcase_add_loop_test(tc, failed_checkpoints_at_random, 0, 2000);
	tcase_add_loop_test(tc, power_cuts, 0, halves);
	unit_rows(tc, power_cuts_again, found_once);
	tcase_add_test(tc, power_cut_in_the_erasure_of_an_id);
	tcase_add_test(tc, power_cut_in_the_wipe_of_a_released_journal);
	tcase_add_test(tc, unlinked_blocks_stay_away);
	tcase_add_loop_test(tc, every_call_fails_once, 0, halves * KINDS);
	tcase_add_loop_test(tc, power_goes_after_a_kill, 0, halves * DEATHS);
}

UNIT_MAIN("store_model", add_tests(tc);)
