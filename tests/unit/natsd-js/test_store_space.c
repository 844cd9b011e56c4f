/*
 * Real bytes follow live bytes: compaction, and a journal and reserve that are sized by the traffic.
 * Faults of the disk that an operator has to see, or must not.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "natsd-js/store/find/filter.h"
#include "tests/support/disk_faulty.h"
#include "tests/support/disk_memory.h"
#include "natsd-js/store/block/block.h"
#include "natsd-js/store/commit/commit.h"
#include "tests/unit/natsd-js/store_dir.h"
#include "tests/unit/seed.h"
#include "tests/unit/unit.h"

#define KEYS 400u
#define MIB (UINT64_C(1) << 20)

static struct store_options options;
static struct disk *disk;
static struct store *store;
static struct stream *stream;
static struct mono now;
static struct seed dice;
static char payload[32000];
static unsigned faults, recoveries;

static void
on_report(void *arg, bool damage, const char *text)
{
	(void)arg;
	ck_assert_msg(!damage, "%s", text);
	recoveries += strstr(text, "is written again") != NULL;
}

static void
configure(uint32_t block_bytes)
{
	options = store_options_default();
	options.thread = false;
	options.report = on_report;
	options.reserve = 0;
	options.care_rate = 1; /* the background scan does next to nothing */
	options.block_bytes = block_bytes;
	options.write_cache = block_bytes;
	options.journal.segment_bytes = 4 * block_bytes;
	options.journal.first_bytes = JOURNAL_SEGMENT_MIN;
}

static void
begin_on(struct disk *on)
{
	const struct stream_identity identity = { .account = STR("A"), .name = STR("S") };

	disk = on;
	ck_assert_ptr_nonnull(store = store_open(disk, &options, NULL));
	ck_assert(stream_create(store, &identity, &stream, NULL) == RESULT_OK);
	now = mono_now();
}

static void
begin(void)
{
	begin_on(disk_memory(256 * MIB));
}

static void
end(void)
{
	store_abandon(store);
	disk_free(disk);
}

/* A turn with the smallest slice, so many milliseconds after the last one. */
static void
turn(int64_t ms)
{
	now = mono_add_ms(now, ms);
	store_submit(store);
	while (store_run(store) == JOURNAL_RAN)
		;
	steps_begin_turn(STEPS_SLICE_MIN);
	store_turn(store, now);
	steps_end_turn();
}

static void
pass_seconds(unsigned seconds)
{
	for (unsigned i = 0; i < 10 * seconds; i++)
		turn(100);
}

struct usage {
	const char *part; /* of the path */
	uint64_t bytes, files;
};

static void
add_file(void *arg, const char *path, uint8_t *data, size_t n)
{
	struct usage *u = arg;

	(void)data;
	u->bytes += strstr(path, u->part) != NULL ? n : 0;
	u->files += strstr(path, u->part) != NULL;
}

static struct usage
usage(const char *part)
{
	struct usage u = { .part = part };

	disk_memory_each(disk, add_file, &u);
	return (u);
}

/* Replaces the key's message, which is *seq. */
static void
overwrite(unsigned key, size_t bytes, uint64_t *seq)
{
	char subject[16];
	struct store_message m = { .payload = { .p = payload, .n = bytes } };

	snprintf(subject, sizeof(subject), "k.%u", key);
	m.subject = str_of(subject);
	while (!store_has_room(store, bytes))
		turn(1);
	ck_assert(stream_append(stream, &m, NULL) == RESULT_OK);
	ck_assert(*seq == 0 || stream_remove(stream, *seq, NULL) == RESULT_OK);
	*seq = m.seq;
	turn(0);
}

/* ---- compaction ---- */

static uint64_t
bound(void)
{
	return (2 * (stream_bytes(stream) + RECORD_HEAD * stream_messages(stream) +
	    stream_last_seq(stream) / 4 + 256 * stream->blocks->count));
}

/* _i: hot keys among cold ones; all keys at random; a queue.  No time passes while it is written. */
START_TEST(block_files_stay_within_twice_the_live_bytes)
{
	static uint64_t seqs[KEYS];
	struct store_message m;

	dice = seed_start("store_space");
	configure(64u << 10);
	begin();
	for (unsigned i = 0; i < 3000; i++) {
		unsigned hot = i % 20 == 0 ? 10 + i / 20 : seed_below(&dice, 10);

		hot = _i == 0 ? hot : _i == 1 ? seed_below(&dice, KEYS) : i % 5;
		overwrite(hot, seed_below(&dice, 2000), &seqs[hot]);
		if (i % 50 == 0)
			ck_assert_uint_le(usage(".blk").bytes, bound() + 5 * options.write_cache);
	}
	pass_seconds(10);
	ck_assert_uint_le(usage(".blk").bytes, bound() + options.block_bytes);
	ck_assert_uint_le(usage(".blk").files, 40);
	ck_assert(!store_is_dirty(store));
	for (unsigned key = 0; key < KEYS; key++)
		ck_assert(seqs[key] == 0 || stream_load(stream, seqs[key], &m, NULL) == RESULT_OK);
	end();
}
END_TEST

/* false: it was refused for ten seconds. */
static bool
append_patiently(void)
{
	struct store_message m = { .subject = STR("k"), .payload = { .p = payload, .n = sizeof(payload) } };

	for (unsigned i = 0; i < 1000; i++) {
		if (store_has_room(store, sizeof(payload)) && stream_append(stream, &m, NULL) == RESULT_OK)
			return (true);
		turn(10);
	}
	return (false);
}

/* A start with little free space chooses small blocks, while those on the disk stay large. */
START_TEST(large_blocks_of_an_earlier_start_are_compacted)
{
	configure(8 * MIB);
	options.journal.segment_bytes = MIB / 2;
	options.journal.segments = 8;
	begin_on(disk_memory(64 * MIB));
	for (unsigned i = 0; i < 1100; i++)
		ck_assert(append_patiently());
	ck_assert(store_checkpoint(store, NULL) == RESULT_OK);
	store_abandon(store);
	options.reserve = store_options_default().reserve;
	store_options_fit(&options, 32 * MIB);
	ck_assert_ptr_nonnull(store = store_open(disk, &options, NULL));
	stream = stream_find(store, STR("A"), STR("S"));
	while (append_patiently())
		;
	for (uint64_t seq = 1; seq < 1000; seq += 3)
		ck_assert(stream_remove(stream, seq, NULL) == RESULT_OK);
	for (unsigned i = 0; i < 100; i++)
		ck_assert(append_patiently());
	end();
}
END_TEST

/*
 * Two thirds of a small volume are live.  _i: the milliseconds of a turn, so with 0 the disk fills
 * before the clock moves.  Time also passes while a message is refused.
 */
START_TEST(overwrites_leave_room_for_compaction)
{
	static uint64_t seqs[44 * MIB / sizeof(payload)];
	const unsigned keys = sizeof(seqs) / sizeof(seqs[0]);

	dice = seed_start("store_space");
	memset(seqs, 0, sizeof(seqs));
	configure(8 * MIB);
	options.reserve = store_options_default().reserve;
	store_options_fit(&options, 64 * MIB);
	begin_on(disk_memory(64 * MIB));
	for (unsigned i = 0; i < 3 * keys; i++) {
		struct store_message m = { .subject = STR("k"), .payload = { .p = payload, .n = sizeof(payload) } };
		uint64_t *seq = &seqs[i < keys ? i : seed_below(&dice, keys)];
		unsigned refusals = 0;

		while (!store_has_room(store, sizeof(payload)) || stream_append(stream, &m, NULL) != RESULT_OK) {
			ck_assert_msg(++refusals < 1000, "no room for message %u", i);
			turn(refusals < 100 ? _i : 10);
		}
		ck_assert(*seq == 0 || stream_remove(stream, *seq, NULL) == RESULT_OK);
		*seq = m.seq;
		ck_assert_ptr_null(stream_fenced(stream));
	}
	end();
}
END_TEST

START_TEST(an_open_block_is_reclaimed)
{
	uint64_t seq = 0;

	configure(4u << 20);
	begin();
	for (unsigned i = 0; i < 100; i++)
		overwrite(0, 20000, &seq);
	pass_seconds(5);
	ck_assert_uint_le(usage(".blk").bytes, 21000);
	end();
}
END_TEST

static uint64_t durable[8];
static unsigned cuts;

/* Each key has exactly one message, and that is not older than the acknowledged one. */
static void
cut_power(void *arg, struct disk *d)
{
	struct steps_held held = steps_hold();
	struct choice choice = choice_seed(seed_next(&dice));
	struct disk *image = disk_memory_image(d, &choice);
	struct store *recovered = store_open(image, &options, NULL);
	struct store_message m;
	struct stream *s;
	char subject[16];

	(void)arg;
	ck_assert_ptr_nonnull(recovered);
	ck_assert_ptr_nonnull(s = stream_find(recovered, STR("A"), STR("S")));
	ck_assert_uint_eq(stream_messages(s), 8);
	for (unsigned key = 0; key < 8; key++) {
		snprintf(subject, sizeof(subject), "k.%u", key);
		ck_assert(stream_last(s, str_of(subject), UINT64_MAX, &m, NULL) == RESULT_OK);
		ck_assert_uint_ge(m.seq, durable[key]);
	}
	store_abandon(recovered);
	disk_free(image);
	cuts++;
	(void)steps_unhold(held); /* this recovery is no work of the interrupted turn */
}

START_TEST(a_power_cut_during_compaction_loses_nothing)
{
	dice = seed_start("store_space_cuts");
	configure(16u << 10);
	options.large_bytes = 3000;
	begin();
	for (unsigned key = 0; key < 8; key++)
		overwrite(key, 100, &durable[key]);
	disk_memory_on_change(disk, cut_power, NULL);
	for (unsigned i = 0; i < 80; i++) {
		unsigned key = seed_below(&dice, i % 8 == 0 ? 8 : 2);
		uint64_t seq = durable[key];

		overwrite(key, seed_below(&dice, 4000), &seq);
		durable[key] = seq;
	}
	pass_seconds(30); /* the journal shrinks, too */
	disk_memory_on_change(disk, NULL, NULL);
	ck_assert_uint_gt(cuts, 160);
	ck_assert_uint_le(usage(".jnl").bytes, 4 * JOURNAL_SEGMENT_MIN);
	ck_assert_uint_le(usage(".blk").bytes, bound() + options.block_bytes);
	end();
}
END_TEST

/* ---- journal and reserve ---- */

static void
append_megabytes(unsigned megabytes)
{
	struct store_message m = { .subject = STR("s"), .payload = { payload, sizeof(payload) } };

	for (unsigned i = 0; i < 4 * megabytes; i++) {
		while (!store_has_room(store, MIB / 4))
			turn(1);
		for (unsigned n = 0; n < 8; n++)
			ck_assert(stream_append(stream, &m, NULL) == RESULT_OK);
		turn(100);
	}
}

START_TEST(journal_and_reserve_follow_the_traffic)
{
	uint64_t last;

	configure(256u << 10);
	options.write_cache = 4 * MIB;
	options.reserve = 8 * MIB;
	options.journal.policy = _i == 0 ? JOURNAL_DURABLE : JOURNAL_INTERVAL;
	begin();
	pass_seconds(1);
	ck_assert(usage("reserve").bytes > 2 * MIB && usage("reserve").bytes < 3 * MIB);
	append_megabytes(5);
	pass_seconds(8);
	ck_assert_uint_ge(usage(".jnl").bytes, 2 * MIB);
	ck_assert(usage("reserve").bytes > 8 * MIB && usage("reserve").bytes < 9 * MIB);
	pass_seconds(40);
	ck_assert_uint_le(usage(".jnl").bytes, 4 * JOURNAL_SEGMENT_MIN);
	ck_assert(usage("reserve").bytes > 2 * MIB && usage("reserve").bytes < 3 * MIB);
	append_megabytes(1);
	last = stream_last_seq(stream);
	store_abandon(store);
	ck_assert_ptr_nonnull(store = store_open(disk, &options, NULL));
	ck_assert_uint_eq(stream_messages(stream_find(store, STR("A"), STR("S"))), last);
	end();
}
END_TEST

/* Another program takes whatever is free. */
static void
fill_disk(void)
{
	uint64_t space;

	disk_memory_set_capacity(disk, usage("").bytes);
	ck_assert_int_eq(disk_space(disk, DISK_ROOT, &space), 0);
	ck_assert_uint_lt(space, 4096);
}

/* _i: a purge, a delete. */
START_TEST(a_removal_frees_space_after_the_reserve_was_taken)
{
	uint64_t purged;

	configure(1u << 20);
	options.reserve = 4 * MIB;
	begin();
	append_megabytes(6);
	pass_seconds(3);
	for (unsigned i = 0; i < 3; i++) {
		fill_disk();
		ck_assert(stream_put(stream, STR("cursor"), (struct str){ payload, 9000 }, NULL) == RESULT_OK);
		pass_seconds(3);
	}
	fill_disk();
	ck_assert((_i == 0 ? stream_purge_all(stream, &purged, NULL) : stream_delete(stream, NULL)) == RESULT_OK);
	pass_seconds(20);
	ck_assert_uint_eq(usage(".blk").bytes, 0);
	end();
}
END_TEST

START_TEST(the_shortfall_includes_what_was_taken_since_the_last_turn)
{
	uint64_t before;

	configure(1u << 20);
	options.reserve = 4 * MIB;
	begin();
	pass_seconds(3);
	disk_memory_set_capacity(disk, usage("").bytes + MIB);
	turn(100);
	before = store_shortfall(store);
	fill_disk();
	ck_assert_uint_eq(store_shortfall(store), before + MIB);
	end();
}
END_TEST

/* No time passes, so the messages stay in the write cache if they fit. */
static void
rush(uint64_t bytes)
{
	for (uint64_t sent = 0; sent < bytes; sent += sizeof(payload)) {
		overwrite(0, sizeof(payload), &(uint64_t){ 0 });
		(void)store_done(store);
	}
}

static void
restart(void)
{
	store_abandon(store);
	ck_assert_ptr_nonnull(store = store_open(disk, &options, NULL));
	stream = stream_find(store, STR("A"), STR("S"));
}

/*
 * The disk fills while the write cache holds 6 - _i / 4 MiB.  With bit 0 of _i, the other program
 * goes on taking all free space for a while.  With bit 1, the store restarts before the removal.
 */
START_TEST(a_removal_cures_a_disk_that_filled_under_a_large_write_cache)
{
	uint64_t first, cached = (6 - (unsigned)_i / 4) * MIB, removed = 3 * MIB / sizeof(payload), count;

	configure(1u << 20);
	options.journal.segment_bytes = 2 * MIB;
	options.write_cache = 16 * MIB;
	options.reserve = UINT64_MAX;
	begin();
	rush(12 * MIB);
	pass_seconds(3);
	rush(cached);
	fill_disk();
	for (unsigned i = 0; i < 50; i++) {
		turn(100);
		if (_i & 1)
			fill_disk();
	}
	if (_i & 2)
		restart();
	first = stream_first_seq(stream);
	count = stream_messages(stream);
	ck_assert_uint_ge(count * sizeof(payload), 12 * MIB + cached);
	for (uint64_t seq = first; seq < first + removed; seq++) {
		ck_assert(stream_remove(stream, seq, NULL) == RESULT_OK);
		turn(0);
	}
	pass_seconds(8);
	ck_assert_msg(!store_is_full(store), "%" PRIu64 " KiB are lacking", store_shortfall(store) >> 10);
	ck_assert_uint_eq(stream_messages(stream), count - removed);
	end();
}
END_TEST

/* Large messages go straight to their blocks, but a restart before their checkpoint has to copy them. */
static void
fill_disk_after_large_messages(uint64_t reserve, unsigned turns_while_full)
{
	configure(1u << 20);
	options.large_bytes = sizeof(payload) / 2;
	options.write_cache = 16 * MIB;
	options.write_age_ns = 3600 * NS_PER_S;
	options.reserve = UINT64_MAX;
	begin();
	rush(1); /* so that the stream gets its folder */
	ck_assert(store_checkpoint(store, NULL) == RESULT_OK);
	options.reserve = reserve; /* with 0, its file stays small, as in earlier releases */
	restart();
	rush(14 * MIB);
	fill_disk();
	for (unsigned i = 0; i < turns_while_full; i++) {
		turn(100);
		fill_disk();
	}
	options.reserve = UINT64_MAX;
	store_options_fit(&options, 0);
	restart();
	pass_seconds(3);
}

/* _i: the restart comes at once, or when the store has noticed the full disk. */
START_TEST(the_reserve_covers_the_replay_of_large_messages)
{
	fill_disk_after_large_messages(UINT64_MAX, 10 * (unsigned)_i);
	ck_assert_pstr_eq(stream_fenced(stream), NULL);
	ck_assert(store_checkpoint(store, NULL) == RESULT_OK);
	ck_assert_uint_ge(stream_bytes(stream), 14 * MIB);
	end();
}
END_TEST

START_TEST(a_replay_that_does_not_fit_holds_up_no_removal)
{
	fill_disk_after_large_messages(0, 0);
	ck_assert_ptr_nonnull(stream_fenced(stream));
	ck_assert(store_has_room(store, 0));
	ck_assert(stream_delete(stream, NULL) == RESULT_OK);
	pass_seconds(5);
	ck_assert(!store_is_full(store));
	end();
}
END_TEST

START_TEST(a_filtered_purge_of_large_messages_keeps_to_its_slices)
{
	enum result result = RESULT_AGAIN;
	uint64_t purged;

	configure(4u << 20);
	begin();
	for (unsigned i = 0; i < 64; i++)
		overwrite(i / 60, sizeof(payload), &(uint64_t){ 0 });
	pass_seconds(3);
	while (is_unfinished(result)) {
		steps_begin_turn(STEPS_SLICE_MIN);
		result = stream_purge_filter(stream, filter_parse(STR("k.0")), 0, 0, &purged, NULL);
		steps_end_turn();
		ck_assert_uint_le(purged, 8);
	}
	ck_assert_uint_eq(stream_messages(stream), 4);
	end();
}
END_TEST

/* ---- faults ---- */

static void
on_fault(void *arg, const char *text)
{
	(void)arg;
	ck_assert_ptr_nonnull(strstr(text, "nput/output error"));
	faults++;
}

/* _i: the stream's files fail; the journal does. */
START_TEST(a_fault_and_its_recovery_are_reported_once)
{
	struct disk *below = disk_memory(256 * MIB);

	configure(64u << 10);
	options.fault = on_fault;
	begin_on(disk_faulty(below));
	pass_seconds(3);
	if (_i == 0)
		overwrite(0, 100, &(uint64_t){ 0 });
	disk_faulty_plan(disk, &(struct fault_plan){ .what = FAULT_ERROR, .error = EIO,
	    .kinds = 1u << DISK_CALL_WRITE, .nth = 1, .for_good = true });
	if (_i == 1)
		overwrite(0, 100, &(uint64_t){ 0 });
	pass_seconds(6);
	ck_assert_uint_eq(faults, 1);
	ck_assert_uint_eq(recoveries, 0);
	disk_faulty_plan(disk, &(struct fault_plan){ .nth = 0 });
	pass_seconds(6);
	ck_assert_uint_eq(faults, 1);
	ck_assert_uint_eq(recoveries, 1);
	end();
	disk_free(below);
}
END_TEST

/* The sync of the interval loses pages; a power cut later must still find their messages.
 * _i: those of a large message; those of the journal, which cannot even be read back. */
START_TEST(a_failed_sync_of_the_interval_heals)
{
	struct disk *below = disk_memory(256 * MIB), *image;
	struct choice nothing_unsynced = { .chance = true };
	struct store_message m;
	struct store *recovered;

	configure(64u << 10);
	options.fault = on_fault;
	options.large_bytes = 3000;
	options.journal.policy = JOURNAL_INTERVAL;
	begin_on(disk_faulty(below));
	overwrite(0, 100, &(uint64_t){ 0 });
	pass_seconds(5);
	overwrite(1, _i == 0 ? 20000 : 100, &(uint64_t){ 0 });
	disk_faulty_plan(disk, &(struct fault_plan){ .what = FAULT_SYNC_LOST, .error = EIO,
	    .kinds = 1u << DISK_CALL_SYNC | 1u << DISK_CALL_READ, .nth = 1, .for_good = _i == 1 });
	journal_want_commit(store->journal);
	(void)store_run(store);
	store_tend(store, now);
	disk_faulty_plan(disk, &(struct fault_plan){ .nth = 0 });
	pass_seconds(6);
	ck_assert_uint_eq(faults, 1);
	ck_assert_uint_eq(recoveries, 1);
	overwrite(2, 20000, &(uint64_t){ 0 });
	pass_seconds(3);
	ck_assert_ptr_nonnull(recovered = store_open(image = disk_memory_image(below, &nothing_unsynced), &options, NULL));
	for (uint64_t seq = 1; seq <= 3; seq++)
		ck_assert(stream_load(stream_find(recovered, STR("A"), STR("S")), seq, &m, NULL) == RESULT_OK);
	store_abandon(recovered);
	disk_free(image);
	end();
	disk_free(below);
}
END_TEST

/* The contents of a block have only a hash of each subject, so a search has to read the record. */
START_TEST(a_failed_read_is_no_match)
{
	struct disk *below = disk_memory(256 * MIB);
	uint32_t number;

	configure(256u << 10);
	begin_on(disk_faulty(below));
	for (unsigned key = 0; key < 20; key++)
		overwrite(key, sizeof(payload), &(uint64_t){ 0 });
	ck_assert(store_checkpoint(store, NULL) == RESULT_OK);
	store_abandon(store);
	ck_assert_ptr_nonnull(store = store_open(disk, &options, NULL));
	stream = stream_find(store, STR("A"), STR("S"));
	ck_assert(subject_seek(stream->blocks->list[0], STR("k.6"), 0, _i == 1, &number, NULL) == RESULT_OK);
	disk_faulty_plan(disk, &(struct fault_plan){ FAULT_ERROR, EIO, 1u << DISK_CALL_READ, 1, true });
	ck_assert(subject_seek(stream->blocks->list[0], STR("k.1"), 1, _i == 1, &number, NULL) == RESULT_ERROR);
	end();
	disk_free(below);
}
END_TEST

#ifdef __linux__
/* Takes the place of the C library's, and answers as gVisor does. */
int
sync_file_range(int fd, off64_t offset, off64_t count, unsigned flags)
{
	(void)fd;
	(void)offset;
	(void)count;
	(void)flags;
	errno = ENOSYS;
	return (-1);
}
#endif

START_TEST(a_missing_hint_is_no_fault)
{
	char dir[] = STORE_DIR_INIT;

	configure(64u << 10);
	ck_assert_ptr_nonnull(store_dir_make(dir));
	begin_on(store_dir_open(dir));
	overwrite(0, 100, &(uint64_t){ 0 });
	ck_assert(store_checkpoint(store, NULL) == RESULT_OK);
	end();
	store_dir_remove(dir);
}
END_TEST

UNIT_MAIN("store_space",
    tcase_set_timeout(tc, 120);
    tcase_add_loop_test(tc, block_files_stay_within_twice_the_live_bytes, 0, 3);
    tcase_add_loop_test(tc, a_fault_and_its_recovery_are_reported_once, 0, 2);
    tcase_add_loop_test(tc, a_failed_sync_of_the_interval_heals, 0, 2);
    tcase_add_loop_test(tc, a_failed_read_is_no_match, 0, 2);
    tcase_add_test(tc, a_missing_hint_is_no_fault);
    tcase_add_test(tc, an_open_block_is_reclaimed);
    tcase_add_test(tc, large_blocks_of_an_earlier_start_are_compacted);
    tcase_add_loop_test(tc, overwrites_leave_room_for_compaction, 0, 4);
    tcase_add_test(tc, a_power_cut_during_compaction_loses_nothing);
    tcase_add_loop_test(tc, journal_and_reserve_follow_the_traffic, 0, 2);
    tcase_add_loop_test(tc, a_removal_cures_a_disk_that_filled_under_a_large_write_cache, 0, getenv("NATSD_LONG") != NULL ? 24 : 4);
    tcase_add_loop_test(tc, the_reserve_covers_the_replay_of_large_messages, 0, 2);
    tcase_add_test(tc, a_replay_that_does_not_fit_holds_up_no_removal);
    tcase_add_test(tc, the_shortfall_includes_what_was_taken_since_the_last_turn);
    tcase_add_test(tc, a_filtered_purge_of_large_messages_keeps_to_its_slices);
    tcase_add_loop_test(tc, a_removal_frees_space_after_the_reserve_was_taken, 0, 2);)
