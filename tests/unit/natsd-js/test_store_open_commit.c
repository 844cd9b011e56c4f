/*
 * Commits that stay open for a while: carried ones outlive the process without any I/O, and messages of a
 * replicated log reach their blocks first and skip the journal.
 */
#include "config.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "tests/support/disk_faulty.h"
#include "tests/support/disk_memory.h"
#include "natsd-js/store/core/owner.h"
#include "natsd-js/store/store.h"
#include "tests/unit/natsd-js/store_rig.h"
#include "tests/unit/seed.h"
#include "tests/unit/unit.h"

#define DISK_BYTES (256u << 20)
#define LIFE 7u
#define SEQS 4096u
#define PAYLOAD_MAX 3000u

static uint64_t carry[512];

static struct store *
open_store(struct disk *d, bool with_carry)
{
	struct store_options o = rig_options();
	struct store *store;
	struct err err;

	o.journal.segment_bytes = 256u << 10;
	o.block_bytes = 20000;
	o.large_bytes = 64u << 10;
	o.write_cache = 128u << 10; /* a bundle has 4 KiB */
	o.carry = with_carry ? carry : NULL;
	o.carry_bytes = sizeof(carry);
	rig_damage = 0;
	if ((store = store_open(d, &o, &err)) == NULL)
		ck_abort_msg("%s", err.text);
	return (store);
}

static void
commit(struct store *store)
{
	ck_assert(store_wait(store, NULL) == RESULT_OK);
}

/* ---- carried commits ---- */

static void
set(struct store *store, const char *value)
{
	ck_assert(stream_put(rig_find(store, "S"), STR("key"), str_of(value), NULL) == RESULT_OK);
}

static struct store *
restart(struct store *store, struct disk *d, bool with_carry)
{
	store_abandon(store);
	return (open_store(d, with_carry));
}

static void
expect(struct store *store, const char *value, uint64_t messages, uint64_t mark)
{
	struct str found;

	ck_assert(stream_get(rig_find(store, "S"), STR("key"), &found) == RESULT_OK);
	ck_assert(str_eq(found, str_of(value)));
	ck_assert_uint_eq(stream_messages(rig_find(store, "S")), messages);
	ck_assert_uint_eq(store_marked(store, LIFE), mark);
}

/* Two messages and "durable" at mark 10; then one message and "carried" at mark 30. */
static struct store *
with_carried_commit(struct disk *d)
{
	struct store *store;
	struct stream *s;

	memset(carry, 0, sizeof(carry));
	store = open_store(d, true);
	s = rig_make(store, "S");
	ck_assert(rig_put(store, s) == 1 && rig_put(store, s) == 2);
	set(store, "durable");
	store_mark(store, LIFE, 10);
	commit(store);
	disk_faulty_plan(d, &(struct fault_plan){ .kinds = FAULT_CHANGES });
	ck_assert(stream_remove(s, 1, NULL) == RESULT_OK);
	ck_assert(!store_carry(store, LIFE, 10));
	ck_assert(store_carry(store, LIFE, 20));
	set(store, "carried");
	ck_assert(store_carry(store, LIFE, 30));
	ck_assert_uint_eq(disk_faulty_calls(d), 0);
	return (store);
}

START_TEST(a_carried_commit_outlives_the_process)
{
	struct disk *below = disk_memory(DISK_BYTES), *d = disk_faulty(below);
	struct store *store = with_carried_commit(d);

	set(store, "neither");
	for (unsigned i = 0; i < 2; i++) {
		store = restart(store, d, true);
		expect(store, "carried", 1, 30);
	}
	if (_i == 1) /* the next process takes it into the journal */
		commit(store);
	store = restart(store, d, false);
	expect(store, _i == 1 ? "carried" : "durable", _i == 1 ? 1 : 2, _i == 1 ? 30 : 10);
	store_abandon(store);
	disk_free(d);
	disk_free(below);
}
END_TEST

START_TEST(an_outdated_copy_is_not_replayed)
{
	struct disk *below = disk_memory(DISK_BYTES), *d = disk_faulty(below);
	struct store *store = with_carried_commit(d);

	set(store, "later");
	(void)store_submit(store);
	ck_assert(!store_carry(store, LIFE, 40));
	commit(store);
	if (_i == 1)
		rig_checkpoint(store);
	store = restart(store, d, true);
	expect(store, "later", 1, 30);
	set(store, "carried again");
	ck_assert(store_carry(store, LIFE, 40));
	store = restart(store, d, true);
	expect(store, "carried again", 1, 40);
	store_abandon(store);
	disk_free(d);
	disk_free(below);
}
END_TEST

START_TEST(messages_and_large_state_are_not_carried)
{
	struct disk *below = disk_memory(DISK_BYTES), *d = disk_faulty(below);
	struct store *store = with_carried_commit(d);
	static char large[sizeof(carry)];

	set(store, "refused");
	if (_i == 0)
		ck_assert(stream_append(rig_find(store, "S"), &(struct store_message){ .subject = STR("s") }, NULL) ==
		    RESULT_OK);
	else
		ck_assert(stream_put(rig_find(store, "S"), STR("large"), (struct str){ large, sizeof(large) }, NULL) ==
		    RESULT_OK);
	ck_assert(!store_carry(store, LIFE, 40));
	store = restart(store, d, true);
	expect(store, "carried", 1, 30);
	store_abandon(store);
	disk_free(d);
	disk_free(below);
}
END_TEST

/* ---- bundles ---- */

struct expected {
	uint64_t last;
	uint32_t what[SEQS]; /* of which each payload is made; 0: removed */
};

struct world {
	struct seed seed;
	struct disk *below, *disk;
	struct store *store;
	struct expected durable, now;
	bool small; /* a burst of small messages follows each other one */
};

static struct str
payload(uint32_t what)
{
	static char bytes[PAYLOAD_MAX];

	memset(bytes, (int)(what % 251), sizeof(bytes));
	memcpy(bytes, &what, sizeof(what));
	return ((struct str){ bytes, sizeof(what) + what % (PAYLOAD_MAX - sizeof(what)) });
}

static bool
holds(struct store *store, const struct expected *c)
{
	struct stream *s = rig_find(store, "S");
	struct store_message m;

	for (uint64_t seq = 1; seq <= c->last; seq++) {
		enum result found = stream_load(s, seq, &m, NULL);

		if (c->what[seq] == 0 ? found != RESULT_NONE :
		    found != RESULT_OK || !str_eq(m.payload, payload(c->what[seq])))
			return (false);
	}
	return (stream_last_seq(s) == c->last && stream_lost(s) == 0);
}

static void
append(struct world *w, uint32_t what)
{
	struct store_message m = { .subject = STR("s"), .payload = payload(what), .journalled = true, .logged = true };

	if (stream_append(rig_find(w->store, "S"), &m, NULL) == RESULT_OK)
		w->now.what[++w->now.last] = what;
}

static void
world_commit(struct world *w)
{
	commit(w->store);
	w->durable = w->now;
}

/* The stream is busy enough for bundles, and the store has the format for series. */
static void
world_begin(struct world *w)
{
	w->below = disk_memory(DISK_BYTES);
	w->disk = disk_faulty(w->below);
	w->store = open_store(w->disk, false);
	(void)rig_make(w->store, "S");
	w->now.last = 0;
	for (unsigned i = 0; i < 4; i++)
		append(w, 2000);
	world_commit(w);
	store_tend(w->store, mono_now());
	rig_checkpoint(w->store);
}

static void
world_end(struct world *w)
{
	store_abandon(w->store);
	disk_free(w->disk);
	disk_free(w->below);
}

static struct disk *
image_of(struct world *w)
{
	struct choice c = choice_seed(seed_next(&w->seed));

	return (disk_memory_image(w->below, &c));
}

static void
cut_power(struct world *w)
{
	struct disk *image = image_of(w);

	world_end(w);
	w->below = image;
	w->disk = disk_faulty(image);
	w->store = open_store(w->disk, false);
	w->now = w->durable;
	ck_assert_msg(rig_damage == 0, "%s", rig_report);
	ck_assert(holds(w->store, &w->now));
}

static void
count_copies(void *arg, const char *path, uint8_t *data, size_t n)
{
	struct str wanted = payload(2500);
	unsigned *copies = arg;

	if (memmem(data, n, wanted.p, wanted.n) != NULL)
		copies[strstr(path, ".jnl") != NULL]++;
}

/* 0: all is well; 1: the write fails; 2: its sync does. */
START_TEST(a_payload_skips_the_journal_unless_its_block_fails)
{
	static struct world w;
	unsigned copies[2] = { 0, 0 };

	world_begin(&w);
	for (unsigned i = 0; i < 6; i++)
		append(&w, i % 2 == 0 ? 2500 : 1100);
	disk_faulty_plan(w.disk, &(struct fault_plan){ .what = FAULT_SYNC_LOST, .error = EIO, .nth = _i > 0,
	    .kinds = 1u << (_i == 1 ? DISK_CALL_WRITE : DISK_CALL_SYNC) });
	world_commit(&w);
	ck_assert(disk_faulty_hit(w.disk) == (_i > 0) && stream_fenced(rig_find(w.store, "S")) == NULL);
	ck_assert(holds(w.store, &w.now));
	disk_memory_each(w.below, count_copies, copies);
	ck_assert_uint_eq(copies[1], _i > 0);
	cut_power(&w);
	world_end(&w);
}
END_TEST

#define SERIES 16u /* small messages, which fit one bundle */

static void
commit_a_series(struct world *w)
{
	world_begin(w);
	for (unsigned i = 0; i < 2; i++) {
		append(w, 1900);
		append(w, 1900);
		world_commit(w);
	}
	append(w, 1000);
	for (unsigned i = 0; i < SERIES; i++)
		append(w, 100 + i);
}

static void
count_small_copies(void *arg, const char *path, uint8_t *data, size_t n)
{
	unsigned *copies = arg;

	for (unsigned i = 0; i < SERIES; i++)
		copies[strstr(path, ".jnl") != NULL] += memmem(data, n, payload(100 + i).p, payload(100 + i).n) != NULL;
}

/* 1: the write to the block fails. */
START_TEST(small_messages_of_a_log_skip_the_journal)
{
	static struct world w;
	unsigned copies[2] = { 0, 0 };

	commit_a_series(&w);
	disk_faulty_plan(w.disk, &(struct fault_plan){ .what = FAULT_ERROR, .error = EIO, .nth = (unsigned)_i,
	    .kinds = 1u << DISK_CALL_WRITE });
	world_commit(&w);
	disk_memory_each(w.below, count_small_copies, copies);
	ck_assert_uint_eq(copies[1], _i == 0 ? 0 : SERIES);
	cut_power(&w);
	world_end(&w);
}
END_TEST

static void
damage_one(void *arg, const char *path, uint8_t *data, size_t n)
{
	struct str wanted = payload(105);
	uint8_t *found = memmem(data, n, wanted.p, wanted.n);

	(void)arg;
	(void)path;
	if (found != NULL)
		found[50] ^= 1;
}

/* 0: its commit is the last, and so was torn. */
START_TEST(damage_in_a_series_costs_one_message)
{
	static struct world w;
	struct store_message m;
	struct stream *s;

	commit_a_series(&w);
	commit(w.store);
	if (_i == 1) {
		set(w.store, "later");
		commit(w.store);
	}
	store_abandon(w.store);
	disk_memory_each(w.below, damage_one, NULL);
	s = rig_find(w.store = open_store(w.disk, false), "S");
	ck_assert(_i == 1 || holds(w.store, &w.durable));
	ck_assert_uint_eq(stream_lost(s), (unsigned)_i);
	for (uint64_t seq = 1; _i == 1 && seq <= w.now.last; seq++)
		ck_assert((stream_load(s, seq, &m, NULL) == RESULT_OK) == (w.now.what[seq] != 105));
	world_end(&w);
}
END_TEST

/* ---- the format ---- */

static void
note_format(void *format, const char *path, uint8_t *data, size_t n)
{
	if (strcmp(path, "natsd/keys") == 0 && n > 8)
		*(unsigned *)format = data[8];
}

static unsigned
format_of(struct disk *memory)
{
	unsigned format = 0;

	disk_memory_each(memory, note_format, &format);
	return (format);
}

static int
note_series(void *found, const struct journal_entry *e, struct err *err)
{
	(void)err;
	*(bool *)found |= e->type == STORE_J_SERIES;
	return (0);
}

static bool
replays_series(struct disk *d)
{
	struct journal_options o = rig_options().journal;
	int top = disk_open(d, DISK_ROOT, "natsd", DISK_DIR), dir = disk_open(d, top, "journal", DISK_DIR);
	bool found = false;
	struct journal *j;

	o.read_only = true;
	j = journal_open(d, dir, &o, &(struct journal_replay){ .apply = note_series, .arg = &found }, NULL);
	ck_assert_ptr_nonnull(j);
	journal_free(j);
	disk_close(d, dir);
	disk_close(d, top);
	return (found);
}

static void
close_and_open(struct world *w)
{
	world_commit(w);
	ck_assert_int_eq(store_close(w->store, NULL), 0);
	ck_assert_uint_eq(format_of(w->below), 1);
	w->store = open_store(w->disk, false);
}

static void
commit_small_ones(struct world *w)
{
	append(w, 1900);
	append(w, 1900);
	for (unsigned i = 0; i < SERIES; i++)
		append(w, 100 + i);
	world_commit(w);
	store_tend(w->store, mono_now());
}

/* 1: the disk has no space left.  2: the stream's files cannot be written. */
START_TEST(the_format_bars_earlier_releases_until_the_files_have_all_series)
{
	static struct world w;

	commit_a_series(&w);
	world_commit(&w);
	cut_power(&w);
	ck_assert(replays_series(w.below));
	ck_assert_uint_eq(format_of(w.below), 2);
	if (_i == 1) {
		uint64_t left;

		rig_checkpoint(w.store);
		ck_assert_int_eq(disk_space(w.below, DISK_ROOT, &left), 0);
		disk_memory_set_capacity(w.below, DISK_BYTES - left);
	} else if (_i == 2) {
		disk_faulty_plan(w.disk, &(struct fault_plan){ .what = FAULT_ERROR, .error = EIO, .nth = 1,
		    .kinds = 1u << DISK_CALL_RENAME | 1u << DISK_CALL_SYNC, .for_good = true });
	}
	ck_assert_int_eq(store_close(w.store, NULL), _i == 2 ? -1 : 0);
	if (_i == 1) { /* The series is in the reserve until the disk has room. */
		ck_assert_uint_gt(format_of(w.below), 2);
		disk_memory_set_capacity(w.below, DISK_BYTES);
		ck_assert_int_eq(store_close(open_store(w.disk, false), NULL), 0);
	}
	ck_assert_uint_eq(format_of(w.below), _i == 2 ? 2 : 1);
	w.store = NULL;
	cut_power(&w);
	ck_assert_uint_eq(format_of(w.below), _i == 2 ? 2 : 1);
	world_end(&w);
}
END_TEST

/* 0: nothing fails; 1: writing the format does; 2: its sync. */
START_TEST(no_series_is_written_before_its_format)
{
	static struct world w;

	world_begin(&w);
	close_and_open(&w);
	append(&w, 100);
	world_commit(&w);
	store_tend(w.store, mono_now());
	ck_assert_uint_eq(format_of(w.below), 1); /* a quiet stream needs no series */
	append(&w, 2900);
	append(&w, 2900);
	world_commit(&w);
	disk_faulty_plan(w.disk, &(struct fault_plan){ .what = FAULT_SYNC_LOST, .error = EIO, .nth = _i > 0,
	    .kinds = 1u << (_i == 1 ? DISK_CALL_WRITE : DISK_CALL_SYNC) });
	store_tend(w.store, mono_now());
	ck_assert(disk_faulty_hit(w.disk) == (_i > 0));
	for (unsigned i = 0; i < 4; i++)
		commit_small_ones(&w);
	ck_assert(replays_series(w.below) == (_i == 0));
	cut_power(&w);
	world_end(&w);
}
END_TEST

static void
add_to_digest(void *digest, const char *path, uint8_t *data, size_t n)
{
	*(uint64_t *)digest += XXH3_64bits_withSeed(data, n, XXH3_64bits(path, strlen(path)));
}

/* 0: it is of a stream; 1: of none. */
START_TEST(an_unknown_record_of_the_journal_is_refused)
{
	static struct world w;
	struct store_options o;
	uint64_t before = 0, after = 0;
	struct err err;

	commit_a_series(&w);
	world_commit(&w);
	o = w.store->options;
	o.keys = o.journal.keys = NULL;
	ck_assert_ptr_nonnull(journal_begin(w.store->writer, 0));
	journal_end(w.store->writer, 99, _i == 0 ? stream_uid(rig_find(w.store, "S")) : 0, 0);
	commit(w.store);
	store_abandon(w.store);
	disk_memory_each(w.below, add_to_digest, &before);
	ck_assert_ptr_null(w.store = store_open(w.disk, &o, &err));
	ck_assert_ptr_nonnull(strstr(err.text, "a later release of natsd: its journal has a record of type 99"));
	disk_memory_each(w.below, add_to_digest, &after);
	ck_assert_uint_eq(after, before);
	world_end(&w);
}
END_TEST

/* ---- random steps ---- */

static void
check_a_cut(void *world, struct disk *d)
{
	struct world *w = world;
	struct store *store;
	struct disk *image;

	(void)d;
	if (seed_below(&w->seed, 8) != 0)
		return;
	image = image_of(w);
	ck_assert(format_of(image) == 2 || !replays_series(image));
	store = open_store(image, false);
	ck_assert_msg(rig_damage == 0, "%s", rig_report);
	ck_assert(holds(store, &w->durable) || holds(store, &w->now));
	store_abandon(store);
	disk_free(image);
}

static void
remove_one(struct world *w)
{
	uint64_t seq = w->now.last - seed_below(&w->seed, w->now.last < 12 ? 1 : 12), cut;
	struct stream *s = rig_find(w->store, "S");

	if ((seed_below(&w->seed, 12) == 0 ? stream_erase(s, seq, &cut, NULL) : stream_remove(s, seq, NULL)) == RESULT_OK)
		w->now.what[seq] = 0;
}

static void
append_some(struct world *w)
{
	uint32_t span = PAYLOAD_MAX - sizeof(uint32_t), what = 1 + (uint32_t)seed_below(&w->seed, 1u << 30);

	append(w, what);
	for (uint32_t i = 1; w->small && i <= 1 + what % 9; i++)
		append(w, what - what % span + 40 * i);
}

/* Later messages must not be replayed before these. */
static void
move_end(struct world *w)
{
	uint64_t last = w->now.last + seed_below(&w->seed, 6) - 3;
	struct stream *s = rig_find(w->store, "S");

	if (last > w->now.last && stream_advance(s, last, NULL) == RESULT_OK)
		while (w->now.last < last)
			w->now.what[++w->now.last] = 0;
	else if (last < w->now.last && last > 4 && stream_truncate(s, last, NULL) == RESULT_OK)
		w->now.last = last;
}

static void
random_step(struct world *w)
{
	uint64_t what = seed_below(&w->seed, 100);

	if (what < 52) {
		append_some(w);
	} else if (what < 55) {
		move_end(w);
	} else if (what < 70) {
		remove_one(w);
	} else if (what < 71) {
		close_and_open(w);
	} else if (what < 90) {
		store_tend(w->store, mono_now());
	} else if (what < 91) {
		disk_faulty_plan(w->disk, &(struct fault_plan){ .what = FAULT_SYNC_LOST, .error = EIO,
		    .kinds = FAULT_CHANGES, .nth = 1 + seed_below(&w->seed, 3) });
		world_commit(w);
		disk_faulty_plan(w->disk, &(struct fault_plan){ .nth = 0 });
	} else if (what < 99) {
		world_commit(w);
		if (what > 96)
			rig_checkpoint(w->store);
		else
			store_turn(w->store, mono_now());
	} else {
		cut_power(w);
	}
}

START_TEST(a_submitted_bundle_takes_no_more)
{
	static struct world w;

	world_begin(&w);
	append(&w, 2500);
	ck_assert(!store_wants_submit(w.store));
	(void)store_submit(w.store);
	(void)store_run(w.store);
	append(&w, 1100);
	append(&w, 2900);
	append(&w, 1100);
	ck_assert(store_wants_submit(w.store));
	world_commit(&w);
	cut_power(&w);
	world_end(&w);
}
END_TEST

START_TEST(bundles_pause_while_a_publisher_waits)
{
	static struct world w;
	struct store_message awaited = { .subject = STR("r") };
	struct stream *unreplicated;

	world_begin(&w);
	unreplicated = rig_make(w.store, "R");
	for (unsigned round = 0; round < 16; round++) {
		if (round < 2)
			ck_assert(stream_append(unreplicated, &awaited, NULL) == RESULT_OK);
		for (unsigned i = 0; i < 4; i++)
			append(&w, 2000);
		if (round < 4 || round == 15)
			ck_assert(store_wants_submit(w.store) == (round == 15));
		world_commit(&w);
	}
	cut_power(&w);
	world_end(&w);
}
END_TEST

/* A restart would read them all into memory.  0: bundles; 1: large messages. */
START_TEST(payloads_wait_when_no_checkpoint_follows)
{
	static char bytes[100 << 10];
	static struct world w;
	struct store_message m = { .subject = STR("s"), .payload = { bytes, _i == 0 ? 8192 : sizeof(bytes) }, .logged = _i == 0 };

	world_begin(&w);
	for (size_t written = 0; store_has_room(w.store, m.payload.n); written += m.payload.n) {
		ck_assert_uint_le(written, 1u << 20);
		ck_assert(stream_append(rig_find(w.store, "S"), &m, NULL) == RESULT_OK);
		commit(w.store);
	}
	rig_checkpoint(w.store);
	ck_assert(store_has_room(w.store, m.payload.n));
	world_end(&w);
}
END_TEST

/* Only two streams add a sync to a commit.  One small commit does not end their bundles, but a run of them does. */
START_TEST(busy_streams_without_replicas_are_written_once)
{
	static char bytes[4096];
	struct store_message m = { .subject = STR("s"), .payload = { bytes, sizeof(bytes) } };
	struct store_options o = store_options_default();
	struct disk *d = disk_memory(DISK_BYTES);
	struct stream *streams[3];
	struct store *store;

	o.thread = false;
	o.reserve = 0;
	o.large_bytes = 16u << 10; /* a stream is busy from 64 KiB */
	o.journal.segment_bytes = 1u << 20;
	ck_assert_ptr_nonnull(store = store_open(d, &o, NULL));
	for (unsigned i = 0; i < 3; i++)
		streams[i] = rig_make(store, &"RST"[i]);
	for (unsigned round = 0; round < 20; round++) {
		unsigned each = round < 12 ? 25 : 1;

		for (unsigned i = 0; i < 3 * each; i++)
			ck_assert(stream_append(streams[i % 3], &m, NULL) == RESULT_OK);
		if (round == 11 || round == 13 || round == 19)
			ck_assert_uint_eq(store_cached_bytes(store) / sizeof(bytes), round < 19 ? each : 3 * each);
		rig_checkpoint(store);
	}
	store_abandon(store);
	disk_free(d);
}
END_TEST

START_TEST(power_cuts_leave_whole_commits)
{
	static struct world w;

	w.seed = seed_start("power_cuts_leave_whole_commits");
	for (unsigned round = 0; round < 6; round++) {
		world_begin(&w);
		w.small = round % 2 == 1;
		for (unsigned i = 0; i < 600; i++) {
			disk_memory_on_change(w.below, check_a_cut, &w);
			random_step(&w);
		}
		ck_assert(holds(w.store, &w.now));
		world_end(&w);
	}
}
END_TEST

UNIT_MAIN("store_open_commit",
    tcase_add_loop_test(tc, a_carried_commit_outlives_the_process, 0, 2);
    tcase_add_loop_test(tc, an_outdated_copy_is_not_replayed, 0, 2);
    tcase_add_loop_test(tc, messages_and_large_state_are_not_carried, 0, 2);
    tcase_add_loop_test(tc, a_payload_skips_the_journal_unless_its_block_fails, 0, 3);
    tcase_add_loop_test(tc, small_messages_of_a_log_skip_the_journal, 0, 2);
    tcase_add_loop_test(tc, damage_in_a_series_costs_one_message, 0, 2);
    tcase_add_loop_test(tc, the_format_bars_earlier_releases_until_the_files_have_all_series, 0, 3);
    tcase_add_loop_test(tc, no_series_is_written_before_its_format, 0, 3);
    tcase_add_loop_test(tc, an_unknown_record_of_the_journal_is_refused, 0, 2);
    tcase_add_test(tc, a_submitted_bundle_takes_no_more);
    tcase_add_test(tc, bundles_pause_while_a_publisher_waits);
    tcase_add_loop_test(tc, payloads_wait_when_no_checkpoint_follows, 0, 2);
    tcase_add_test(tc, busy_streams_without_replicas_are_written_once);
    tcase_add_test(tc, power_cuts_leave_whole_commits);)
