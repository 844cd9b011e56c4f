/*
 * Faults that no request makes obvious: block files that cannot be read, and a damaged end of a state file.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>

#include "tests/support/disk_faulty.h"
#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/reclaim/reclaim.h"
#include "natsd-js/store/restore.h"
#include "tests/unit/natsd-js/store_dir.h"
#include "tests/unit/natsd-js/store_rig.h"
#include "tests/unit/unit.h"

#define MESSAGES 120u /* several blocks */
#define READS (1u << DISK_CALL_READ)

static struct disk *below, *disk;
static struct store *store;
static struct stream *s;
static char index_dir[sizeof(STORE_DIR_INIT)], folder_name[20], fault[256];
static unsigned faults;
static struct mono now;

static void
on_fault(void *arg, const char *text)
{
	(void)arg;
	faults++;
	snprintf(fault, sizeof(fault), "%s", text);
}

static void
open_store(bool with_index)
{
	struct store_options o = rig_options();

	o.index = with_index ? index_dir : NULL;
	o.fault = on_fault;
	o.care_rate = 0;
	faults = rig_damage = 0;
	ck_assert_ptr_nonnull(store = store_open(disk, &o, NULL));
	s = stream_find(store, STR("A"), STR("S"));
	now = mono_now();
}

static void
close_store(void)
{
	ck_assert_int_eq(store_close(store, NULL), 0);
}

static void
put_messages(unsigned n)
{
	while (n-- > 0)
		ck_assert(rig_put(store, s) != 0);
}

/* Leaves the store open, with all of the stream in its files. */
static void
begin(bool with_index)
{
	disk = disk_faulty(below = any_disk(64u << 20));
	memcpy(index_dir, STORE_DIR_INIT, sizeof(index_dir));
	ck_assert_ptr_nonnull(store_dir_make(index_dir));
	open_store(with_index);
	s = rig_make(store, "S");
	snprintf(folder_name, sizeof(folder_name), "%016" PRIx64, stream_uid(s));
	put_messages(MESSAGES);
	rig_checkpoint(store);
	close_store();
	open_store(with_index);
}

static void
end(void)
{
	store_abandon(store);
	store_dir_remove(index_dir);
	disk_free(disk);
	disk_free(below);
}

static int
open_folder(void)
{
	int top = disk_open(below, DISK_ROOT, "natsd", DISK_DIR), streams = disk_open(below, top, "streams", DISK_DIR);
	int folder = disk_open(below, streams, folder_name, DISK_DIR);

	ck_assert_int_ge(folder, 0);
	disk_close(below, streams);
	disk_close(below, top);
	return (folder);
}

static void
rename_file(const char *from, const char *to)
{
	int folder = open_folder();

	ck_assert_int_eq(disk_rename(below, folder, from, folder, to), 0);
	disk_close(below, folder);
}

static void
fail_calls(uint32_t kinds, int error)
{
	disk_faulty_plan(disk, &(struct fault_plan){ .what = kinds == 0 ? FAULT_NONE : FAULT_ERROR, .error = error,
	    .kinds = kinds, .nth = 1, .for_good = true });
}

static void
let_seconds_pass(unsigned n)
{
	while (n-- > 0)
		store_tend(store, now = mono_add_ms(now, 1000));
}

/* ---- unreadable blocks ---- */

START_TEST(an_unreadable_block_is_reported_once_and_clears_by_itself)
{
	begin(true);
	fail_calls(_i == 0 ? READS : 1u << DISK_CALL_OPEN, _i == 0 ? EIO : EACCES);
	for (unsigned round = 0; round < 3; round++) {
		ck_assert(!rig_load(s, 1) && !rig_load(s, MESSAGES));
		ck_assert(rig_load(s, rig_put(store, s))); /* from memory */
		let_seconds_pass(2);
		ck_assert_ptr_nonnull(stream_unreadable(s));
	}
	ck_assert_uint_eq(faults, 1);
	ck_assert_msg(strstr(fault, "(A > S)") && strstr(fault, _i == 0 ? "output error" : "permission denied"), "%s", fault);
	fail_calls(0, 0);
	let_seconds_pass(1);
	ck_assert(stream_unreadable(s) == NULL && !store_has_unreadable(store));
	ck_assert(rig_load(s, 1) && faults == 1 && rig_damage == 0);
	end();
}
END_TEST

START_TEST(a_scan_reports_it_too_and_a_purge_clears_it)
{
	uint64_t n;

	begin(true);
	fail_calls(READS, EIO);
	ck_assert(block_verify(s->blocks->list[0], NULL) == RESULT_ERROR);
	ck_assert(faults == 1 && stream_unreadable(s) != NULL);
	ck_assert(stream_purge_all(s, &n, NULL) == RESULT_OK);
	ck_assert_ptr_null(stream_unreadable(s));
	let_seconds_pass(1);
	ck_assert(!store_has_unreadable(store));
	end();
}
END_TEST

/* On a full disk its file goes as soon as the journal has the removal. */
START_TEST(an_emptied_block_without_its_file_stays_removed)
{
	uint64_t purged;

	begin(true);
	ck_assert(s->blocks->list[0]->sealed);
	ck_assert(stream_purge_below(s, s->blocks->list[0]->last + 1, &purged, NULL) == RESULT_OK);
	store_submit(store);
	ck_assert(store_wait(store, NULL) == RESULT_OK);
	store_abandon(store);
	rename_file("00000001.blk", "away");
	open_store(true);
	close_store();
	open_store(true);
	ck_assert_uint_eq(stream_messages(s), MESSAGES - purged);
	ck_assert_uint_eq(stream_lost(s), 0);
	end();
}
END_TEST

START_TEST(a_search_for_expiry_times_finds_lost_messages)
{
	struct store_message m = { .subject = STR("ttl"), .expires = wall_now().ns };
	char name[BLOCK_NAME_BYTES];

	begin(true);
	ck_assert(stream_append(s, &m, NULL) == RESULT_OK);
	block_name(name, block_find(s, m.seq)->number);
	close_store();
	open_store(true);
	rename_file(name, "away");
	stream_max_age(s, 0, m.expires);
	(void)stream_expire(s, m.expires + NS_PER_S, NULL, NULL, NULL);
	ck_assert_uint_eq(stream_last_lost(s), m.seq);
	end();
}
END_TEST

START_TEST(a_late_read_is_no_fault)
{
	begin(true);
	fail_calls(READS, ETIMEDOUT);
	bounded_reads_begin();
	bounded_reads_give_up();
	ck_assert(!rig_load(s, 1));
	ck_assert(bounded_reads_end());
	ck_assert(faults == 0 && stream_unreadable(s) == NULL);
	end();
}
END_TEST

START_TEST(a_lack_of_resources_is_no_fault)
{
	static const int errors[] = { EMFILE, ENFILE, ENOMEM, EINTR, ETIMEDOUT };

	begin(true);
	fail_calls(1u << DISK_CALL_OPEN, errors[_i]);
	ck_assert(!rig_load(s, 1));
	ck_assert(faults == 0 && stream_unreadable(s) == NULL);
	fail_calls(0, 0);
	ck_assert(rig_load(s, 1));
	end();
}
END_TEST

START_TEST(the_retry_waits_for_a_file_that_was_taken_away)
{
	begin(true);
	fail_calls(READS, EIO);
	ck_assert(!rig_load(s, 1));
	fail_calls(0, 0);
	rename_file("00000001.blk", "away");
	let_seconds_pass(2);
	ck_assert(stream_unreadable(s) != NULL && stream_lost(s) == 0);
	if (_i == 0)
		rename_file("away", "00000001.blk");
	else
		ck_assert(block_verify(s->blocks->list[0], NULL) == RESULT_OK); /* as the scrub does */
	let_seconds_pass(1);
	ck_assert(stream_unreadable(s) == NULL && rig_load(s, 1) == (_i == 0));
	end();
}
END_TEST

/* ---- the end of the state file ---- */

static uint64_t
state_bytes(void)
{
	return (s->files->state_bytes);
}

enum harm { SMALL_IN_BOTH_COPIES, ALL_ZEROS, CUT_OFF };

static void
harm_state(uint64_t from, enum harm how)
{
	int folder = open_folder();
	size_t n;
	uint8_t *data = disk_load(below, folder, "state", 1u << 20, &n);

	ck_assert(data != NULL && from <= n);
	for (size_t at = from; at < n; at++)
		if (how == ALL_ZEROS || (at + 8 <= n && memcmp(data + at, "########", 8) == 0))
			data[at] = 0;
	ck_assert_int_eq(disk_replace(below, folder, "state", data, how == CUT_OFF ? from : n, NULL), 0);
	free(data);
	disk_close(below, folder);
}

static void
put_small(void)
{
	ck_assert(stream_put(s, STR("key"), STR("########"), NULL) == RESULT_OK && store_wait(store, NULL) == RESULT_OK);
}

static bool
has_small(void)
{
	struct str value;

	return (stream_get(s, STR("key"), &value) == RESULT_OK);
}

static bool
count_set_aside(void *arg, const char *name, bool is_dir)
{
	(void)is_dir;
	*(unsigned *)arg += strstr(name, ".set-aside") != NULL;
	return (true);
}

static unsigned
files_set_aside(void)
{
	int folder = open_folder();
	unsigned n = 0;

	rig_checkpoint(store);
	ck_assert_int_eq(disk_list(below, folder, count_set_aside, &n), 0);
	disk_close(below, folder);
	return (n);
}

/* No single life doubles the file. */
START_TEST(restarts_do_not_keep_the_state_file_from_being_rewritten)
{
	static const char value[4096] = "x";

	begin(false);
	for (unsigned life = 0; life < 30; life++) {
		ck_assert(stream_put(s, STR("key"), (struct str){ value, sizeof(value) }, NULL) == RESULT_OK);
		close_store();
		open_store(false);
		ck_assert(has_small() && rig_load(s, MESSAGES));
		ck_assert_uint_lt(state_bytes(), 100u << 10); /* the slack of 64 KiB, and a few batches */
	}
	end();
}
END_TEST

/* Without a point that verifies, only the index knows of the batch. */
START_TEST(a_lost_last_batch_is_reported_once)
{
	bool with_index = _i != SMALL_IN_BOTH_COPIES;
	uint64_t from;

	begin(with_index);
	rig_checkpoint(store);
	from = state_bytes();
	put_small();
	close_store();
	harm_state(from, (enum harm)_i);
	open_store(with_index);
	ck_assert(!has_small() && rig_load(s, MESSAGES));
	ck_assert_uint_eq(rig_damage, 1);
	ck_assert_ptr_nonnull(strstr(rig_report, "(A > S): the end of its state file is damaged"));
	close_store();
	open_store(with_index);
	ck_assert_uint_eq(rig_damage, 0);
	end();
}
END_TEST

/* The journal still has the last of the lost batches, so that one looks unfinished. */
START_TEST(the_index_counts_no_message_of_an_earlier_lost_batch)
{
	struct stream_state before, after;
	uint64_t from;

	begin(true);
	rig_checkpoint(store);
	stream_state(s, &before);
	from = state_bytes();
	ck_assert(stream_append(s, &(struct store_message){ .subject = STR("late") }, NULL) == RESULT_OK);
	rig_checkpoint(store);
	put_small();
	rig_checkpoint(store);
	store_abandon(store);
	harm_state(from, CUT_OFF);
	open_store(true);
	store_turn(store, now);
	stream_state(s, &after);
	ck_assert(has_small() && after.lost == 1);
	ck_assert_uint_eq(after.subjects, before.subjects);
	ck_assert(stream_lost_removals(s));
	end();
}
END_TEST

static void
zero_state(uint64_t from, uint64_t to)
{
	int folder = open_folder();
	size_t n;
	uint8_t *data = disk_load(below, folder, "state", 1u << 20, &n);

	ck_assert(data != NULL && from < to && to <= n);
	memset(data + from, 0, to - from);
	ck_assert_int_eq(disk_replace(below, folder, "state", data, n, NULL), 0);
	free(data);
	disk_close(below, folder);
}

/* The batch behind it is 0: intact; 1: lost too, but still in the journal. */
START_TEST(an_earlier_lost_batch_without_messages_is_reported_once)
{
	uint64_t from, ends[2];

	begin(true);
	rig_checkpoint(store);
	from = state_bytes();
	put_small();
	rig_checkpoint(store);
	ends[0] = state_bytes();
	ck_assert(stream_put(s, STR("other"), STR("value"), NULL) == RESULT_OK);
	rig_checkpoint(store);
	ends[1] = state_bytes();
	store_abandon(store);
	zero_state(from, ends[_i]);
	open_store(true);
	ck_assert(!has_small() && rig_damage == 1 && stream_lost_removals(s));
	close_store();
	open_store(true);
	ck_assert_uint_eq(rig_damage, 0);
	end();
}
END_TEST

START_TEST(a_first_batch_without_a_whole_copy_is_damage)
{
	begin(false);
	s->state_whole = true;
	put_small();
	close_store();
	harm_state(0, SMALL_IN_BOTH_COPIES);
	open_store(false);
	ck_assert(!has_small() && rig_load(s, MESSAGES) && rig_damage == 1);
	end();
}
END_TEST

/* Messages go into the open block and new ones, and the last sequences into none. */
START_TEST(a_lost_batch_keeps_its_sequences_and_its_blocks)
{
	uint32_t blocks;
	uint64_t from, to;
	struct stream_state st;

	begin(true);
	from = state_bytes();
	blocks = s->blocks->count;
	put_messages(MESSAGES);
	ck_assert(stream_advance(s, 3 * MESSAGES, NULL) == RESULT_OK);
	put_small();
	blocks = s->blocks->count - blocks + 1;
	rig_checkpoint(store);
	to = state_bytes();
	close_store();
	harm_state(to, CUT_OFF); /* the batch that says where the contents of the full blocks are */
	harm_state(from, SMALL_IN_BOTH_COPIES);
	open_store(true);
	stream_state(s, &st);
	ck_assert(st.messages == MESSAGES && st.lost == 2 * MESSAGES && rig_damage > 0);
	ck_assert_uint_eq(rig_put(store, s), 3 * MESSAGES + 1);
	ck_assert_uint_eq(files_set_aside(), blocks);
	end();
}
END_TEST

/* That batch has no records in the journal, and the old file is gone. */
START_TEST(the_block_of_a_lost_compaction_is_kept)
{
	uint64_t from;

	begin(true);
	from = state_bytes();
	ck_assert_int_eq(block_rewrite(s->blocks->list[0], NULL), 0);
	stream_touch(s);
	close_store();
	harm_state(from, CUT_OFF);
	open_store(true);
	ck_assert(rig_damage == 1 && files_set_aside() == 1);
	end();
}
END_TEST

static void
restore_one(void)
{
	struct stream_identity c = { .account = STR("A"), .name = STR("R"), .created = 1 };
	struct stream *restored;
	struct restore *r;

	ck_assert(restore_begin(store, &c, &r, NULL) == RESULT_OK && restore_complete(r, 0, 5, 1, NULL) == 0);
	rig_checkpoint(store);
	ck_assert(restore_end(&r, &restored, NULL) == RESULT_OK);
}

enum work { COMPACTION, CHANGE, CREATION, RESTORE, WORKS };

static void
begin_work(enum work what)
{
	if (what == CHANGE)
		put_small();
	else if (what == CREATION)
		(void)rig_make(store, "N");
	else if (what == RESTORE)
		restore_one();
	ck_assert(store_wait(store, NULL) == RESULT_OK);
	ck_assert_int_eq(block_rewrite(s->blocks->list[0], NULL), 0);
	stream_touch(s);
}

/* The process dies at each write and sync of a checkpoint, after another stream has moved the journal on. */
START_TEST(an_unfinished_batch_is_no_damage)
{
	bool hit = true;

	for (uint64_t nth = 1; hit; nth++) {
		begin(true);
		ck_assert(rig_put(store, rig_make(store, "T")) == 1);
		rig_checkpoint(store);
		begin_work((enum work)(_i % WORKS));
		disk_faulty_plan(disk, &(struct fault_plan){ .what = _i < WORKS ? FAULT_DIE : FAULT_DIE_HALF, .nth = nth,
		    .kinds = FAULT_CHANGES });
		store_turn(store, mono_add_ms(now, 7200 * 1000));
		hit = disk_faulty_hit(disk);
		ck_assert(hit || nth > 3);
		store_abandon(store);
		fail_calls(0, 0);
		open_store(true);
		ck_assert_msg(rig_damage == 0, "call %" PRIu64 ": %s", nth, rig_report);
		ck_assert(has_small() == (_i % WORKS == CHANGE) && rig_load(s, 1) && files_set_aside() == 0);
		end();
	}
}
END_TEST

/* A sync fails, but its batch is in the file.  The next try gets as far as the index, with a later commit. */
START_TEST(a_batch_behind_a_failed_one_is_no_damage)
{
	bool hit = true;

	for (uint64_t nth = 1; hit; nth++) {
		begin(true);
		begin_work((enum work)_i);
		disk_faulty_plan(disk, &(struct fault_plan){ .what = FAULT_ERROR, .error = EIO, .nth = nth,
		    .kinds = 1u << DISK_CALL_SYNC });
		store_turn(store, mono_add_ms(now, 7200 * 1000));
		hit = disk_faulty_hit(disk);
		fail_calls(0, 0);
		(void)rig_make(store, "T");
		ck_assert(store_wait(store, NULL) == RESULT_OK);
		fail_calls(1u << DISK_CALL_RENAME, EIO);
		store_turn(store, mono_add_ms(now, 14400 * 1000));
		store_abandon(store);
		fail_calls(0, 0);
		for (unsigned life = 0; life < 2; life++) {
			open_store(true);
			ck_assert_msg(rig_damage == 0, "call %" PRIu64 ": %s", nth, rig_report);
			ck_assert(has_small() == (_i == CHANGE) && rig_load(s, 1) && files_set_aside() == 0);
			if (life == 0)
				close_store();
		}
		end();
	}
}
END_TEST

UNIT_MAIN("store_reports",
    tcase_add_loop_test(tc, an_unreadable_block_is_reported_once_and_clears_by_itself, 0, 2);
    tcase_add_test(tc, a_scan_reports_it_too_and_a_purge_clears_it);
    tcase_add_test(tc, an_emptied_block_without_its_file_stays_removed);
    tcase_add_test(tc, a_search_for_expiry_times_finds_lost_messages);
    tcase_add_test(tc, a_late_read_is_no_fault);
    tcase_add_loop_test(tc, a_lack_of_resources_is_no_fault, 0, 5);
    tcase_add_loop_test(tc, the_retry_waits_for_a_file_that_was_taken_away, 0, 2);
    tcase_add_test(tc, restarts_do_not_keep_the_state_file_from_being_rewritten);
    tcase_add_loop_test(tc, a_lost_last_batch_is_reported_once, 0, 3);
    tcase_add_test(tc, the_index_counts_no_message_of_an_earlier_lost_batch);
    tcase_add_loop_test(tc, an_earlier_lost_batch_without_messages_is_reported_once, 0, 2);
    tcase_add_test(tc, a_first_batch_without_a_whole_copy_is_damage);
    tcase_add_test(tc, a_lost_batch_keeps_its_sequences_and_its_blocks);
    tcase_add_test(tc, the_block_of_a_lost_compaction_is_kept);
    tcase_add_loop_test(tc, an_unfinished_batch_is_no_damage, 0, 2 * WORKS);
    tcase_add_loop_test(tc, a_batch_behind_a_failed_one_is_no_damage, 0, WORKS);)
