/*
 * What the medium does to a store: flipped bits, cut, missing, swapped and older files.  Never
 * wrong bytes, never a crash; the rest stays readable, and what is lost is named.
 */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "natsd-js/store/snapshot.h"
#include "tests/unit/natsd-js/damage_rig.h"

#ifndef STEP
#define STEP 7u /* bytes, from one place that is hit to the next */
#endif

struct flip {
	size_t at, seen;
	uint8_t mask;
	bool done;
	char path[64];
};

static void
flip_do(void *arg, const char *path, uint8_t *data, size_t n)
{
	struct flip *x = arg;

	if (!x->done && x->at >= x->seen && x->at - x->seen < n) {
		data[x->at - x->seen] ^= x->mask;
		x->done = true;
		snprintf(x->path, sizeof(x->path), "%.60s", path);
	}
	x->seen += n;
}

/* Zeros of the journal that were never written are passed over in larger steps. */
static void
flip_everywhere(bool clean, unsigned step)
{
	struct disk *d = base(clean);
	struct err err;
	struct seen seen;

	for (size_t at = 0;; at += step) {
		struct flip x = { .at = at, .mask = (uint8_t)(1u << (at + at / 64) % 8) };
		struct disk *copy = any_disk_copy(d);
		struct store *store;

		any_disk_each(copy, flip_do, &x);
		if (!x.done) {
			disk_free(copy);
			break;
		}
		store = open_store(copy, &err);
		ck_assert_msg(store != NULL, "%s %zu: %s", x.path, at, err.text);
		look(store, &seen);
		/* In a coded file damage costs all that was written with it. */
		ck_assert_msg(store_is_coded() ||
		    seen.right >= MESSAGES - MESSAGES / 10 - 1, "%s %zu: %u right",
		    x.path, at, seen.right);
		ck_assert_msg(seen.right == MESSAGES - MESSAGES / 10 || reports > 0 ||
		    seen.damaged > 0, "%s %zu: unreported", x.path, at);
		store_abandon(store);
		disk_free(copy);
	}
	disk_free(d);
}

START_TEST(one_bit_clean)
{
	flip_everywhere(true, getenv("NATSD_LONG") != NULL ? 1 : STEP * unit_step(3));
}
END_TEST

START_TEST(one_bit_with_a_journal)
{
	flip_everywhere(false, getenv("NATSD_LONG") != NULL ? 1 : STEP * unit_step(3));
}
END_TEST

/* ---- each length of truncation ---- */

struct cutting {
	unsigned file, seen; /* which, in the order of the walk */
	size_t to;
	size_t size; /* out */
	char path[64];
};

static void
cut_find(void *arg, const char *path, uint8_t *data, size_t n)
{
	struct cutting *x = arg;

	(void)data;
	if (x->seen++ != x->file)
		return;
	x->size = n;
	snprintf(x->path, sizeof(x->path), "%.60s", path);
}

/* The directory of the path, and its last component. */
static int
cut_open(struct disk *d, const char *path, const char **name)
{
	int dir = DISK_ROOT, next;
	char part[64];
	const char *end;

	for (; (end = strchr(path, '/')) != NULL; path = end + 1) {
		snprintf(part, sizeof(part), "%.*s", (int)(end - path), path);
		next = disk_open(d, dir, part, DISK_DIR);
		ck_assert_int_ge(next, 0);
		if (dir != DISK_ROOT)
			disk_close(d, dir);
		dir = next;
	}
	*name = path;
	return (dir);
}

static void
cut_one(struct disk *d, const struct cutting *x)
{
	struct disk *copy = any_disk_copy(d);
	struct store_message m = { .subject = STR("s"), .payload = STR("p") };
	const char *name;
	int dir = cut_open(copy, x->path, &name), h = disk_open(copy, dir, name, DISK_WRITE);
	struct store *store;
	struct stream *s;
	struct seen seen;
	struct err err;

	ck_assert_int_ge(h, 0);
	ck_assert_int_eq(disk_truncate(copy, h, x->to), 0);
	disk_close(copy, h);
	disk_close(copy, dir);
	store = open_store(copy, &err);
	ck_assert_msg(store != NULL, "%s to %zu: %s", x->path, x->to, err.text);
	look(store, &seen);
	s = stream_find(store, STR("A"), STR("S"));
	ck_assert_msg(seen.right == MESSAGES - MESSAGES / 10 || reports > 0 || s == NULL ||
	    stream_fenced(s) != NULL, "%s to %zu: %u right, unreported", x->path, x->to,
	    seen.right);
	/* What was used is not used again. */
	if (s != NULL && stream_fenced(s) == NULL && strstr(x->path, "journal") == NULL &&
	    stream_append(s, &m, &err) == RESULT_OK)
		ck_assert_msg(m.seq > MESSAGES, "%s to %zu: sequence %u again", x->path, x->to,
		    (unsigned)m.seq);
	store_abandon(store);
	disk_free(copy);
}

START_TEST(each_truncation)
{
	struct disk *d = base(_i == 0);
	size_t step = getenv("NATSD_LONG") != NULL ? 1 : (2 * STEP - 1) * unit_step(3);

	for (struct cutting x = { .file = 0 };; x.file++) {
		x.seen = 0;
		x.size = SIZE_MAX;
		any_disk_each(d, cut_find, &x);
		if (x.size == SIZE_MAX)
			break;
		for (x.to = 0; x.to < x.size; x.to += x.to < 9000 ? step : 1000)
			cut_one(d, &x);
	}
	disk_free(d);
}
END_TEST

START_TEST(missing_block_is_named)
{
	struct disk *d = base(true);
	char name[20];
	uint64_t uid = uid_of(d);
	int folder = stream_folder_open(d, name, uid);
	struct stream_state st;
	struct store *store;
	struct stream *s;
	struct seen seen;
	struct err err;

	ck_assert_int_eq(disk_unlink(d, folder, "00000002.blk"), 0);
	disk_close(d, folder);
	store = open_store(d, &err);
	ck_assert_ptr_nonnull(store);
	s = stream_find(store, STR("A"), STR("S"));
	stream_state(s, &st);
	look(store, &seen);
	ck_assert_uint_gt(seen.damaged, 0);
	ck_assert_uint_eq(seen.damaged, st.lost);
	ck_assert_uint_eq(seen.right + seen.damaged, MESSAGES - MESSAGES / 10);
	ck_assert_uint_eq(st.last_seq, MESSAGES);
	ck_assert(strstr(last_report, "are lost") != NULL);
	store_abandon(store);
	disk_free(d);
}
END_TEST

START_TEST(swapped_blocks_are_noticed)
{
	struct disk *d = base(true);
	char name[20];
	uint64_t uid = uid_of(d);
	int folder = stream_folder_open(d, name, uid);
	struct store *store;
	struct seen seen;
	struct err err;

	ck_assert_int_eq(disk_rename(d, folder, "00000001.blk", folder, "x"), 0);
	ck_assert_int_eq(disk_rename(d, folder, "00000002.blk", folder, "00000001.blk"), 0);
	ck_assert_int_eq(disk_rename(d, folder, "x", folder, "00000002.blk"), 0);
	disk_close(d, folder);
	store = open_store(d, &err);
	look(store, &seen);
	ck_assert_uint_gt(seen.damaged, 0);
	ck_assert_uint_gt(reports, 0);
	ck_assert_uint_eq(seen.right + seen.damaged, MESSAGES - MESSAGES / 10);
	store_abandon(store);
	disk_free(d);
}
END_TEST

START_TEST(missing_state_is_offline)
{
	struct disk *d = base(true);
	char name[20];
	uint64_t uid = uid_of(d);
	int folder = stream_folder_open(d, name, uid);
	static uint8_t memory[MODEL_MESSAGE_MAX];
	struct store_message m;
	struct store *store;
	struct stream *s;
	struct err err;
	uint64_t bytes;
	int h;

	ck_assert_int_eq(disk_unlink(d, folder, "state"), 0);
	store = open_store(d, &err);
	ck_assert_ptr_nonnull(store);
	s = stream_find(store, STR("A"), STR("S"));
	ck_assert_ptr_nonnull(s);
	ck_assert_ptr_nonnull(stream_fenced(s));
	fill(1, &m, memory);
	ck_assert(stream_append(s, &m, &err) == RESULT_ERROR);
	ck_assert_int_eq(store_close(store, &err), 0);
	h = disk_open(d, folder, "00000001.blk", DISK_READ); /* its files are left alone */
	ck_assert_int_ge(h, 0);
	ck_assert_int_eq(disk_size(d, h, &bytes), 0);
	ck_assert_uint_gt(bytes, 100);
	disk_close(d, h);
	disk_close(d, folder);
	disk_free(d);
}
END_TEST

START_TEST(catalogue_is_made_again)
{
	struct disk *d = base(true);
	struct err err;
	int top = disk_open_dir(d, DISK_ROOT, "natsd", &err);
	struct store *store;
	struct seen seen;

	ck_assert_int_eq(disk_unlink(d, top, "catalogue"), 0);
	ck_assert_int_eq(disk_replace(d, top, "catalogue", "NATSDCATxxxx", 12, &err), 0);
	disk_close(d, top);
	store = open_store(d, &err);
	ck_assert_ptr_nonnull(store);
	ck_assert_uint_eq(reports, 1);
	look(store, &seen);
	ck_assert_uint_eq(seen.right, MESSAGES - MESSAGES / 10);
	ck_assert_int_eq(store_close(store, &err), 0);
	store = open_store(d, &err);
	ck_assert_uint_eq(reports, 0);
	look(store, &seen);
	ck_assert_uint_eq(seen.right, MESSAGES - MESSAGES / 10);
	store_abandon(store);
	disk_free(d);
}
END_TEST

static void
size_add(void *arg, const char *path, uint8_t *data, size_t n)
{
	uint64_t *sum = arg;

	(void)data;
	/* Names and sizes: what is moved, cut or grows makes another sum. */
	for (; *path != '\0'; path++)
		*sum = *sum * 31 + (unsigned char)*path;
	*sum = *sum * 31 + n;
}

static uint64_t
sizes(struct disk *d)
{
	uint64_t sum = 0;

	any_disk_each(d, size_add, &sum);
	return (sum);
}

START_TEST(reading_damage_changes_no_size_faults_34)
{
	struct disk *d = base(true);
	struct flip x = { .mask = 4 };
	uint64_t before;
	struct store *store;
	struct seen seen;
	struct err err;
	unsigned hit = 0;

	before = sizes(d);
	for (x.done = true; x.done; x.at += 101) {
		struct disk *copy = any_disk_copy(d);

		x.seen = 0;
		x.done = false;
		any_disk_each(copy, flip_do, &x);
		if (x.done && strstr(x.path, ".blk") != NULL) {
			store = open_store(copy, &err);
			ck_assert_ptr_nonnull(store);
			if (store_coding_changes()) /* opening with another key writes files */
				before = sizes(copy);
			look(store, &seen);
			hit += seen.damaged;
			store_abandon(store);
			ck_assert(sizes(copy) == before);
		}
		disk_free(copy);
	}
	ck_assert_uint_gt(hit, 0);
	disk_free(d);
}
END_TEST

/* ---- without the journal ---- */

static void
journal_remove(struct disk *d)
{
	struct err err;
	int top = disk_open_dir(d, DISK_ROOT, "natsd", &err), dir;
	char name[20];

	dir = disk_open_dir(d, top, "journal", &err);
	for (unsigned i = 0; i < 8; i++) {
		snprintf(name, sizeof(name), "%08x.jnl", i);
		(void)disk_unlink(d, dir, name);
	}
	disk_close(d, dir);
	ck_assert_int_eq(disk_rmdir(d, top, "journal"), 0);
	disk_close(d, top);
}

/* Its commits would be counted from 1 again, and the state of a stream says up to which it has them. */
START_TEST(new_journal_goes_on_behind_the_states)
{
	struct disk *d = base(true);
	static uint8_t memory[MODEL_MESSAGE_MAX];
	struct store_message m;
	struct stream_state st;
	struct store *store;
	struct stream *s;
	struct err err;

	journal_remove(d);
	for (unsigned life = 1; life <= 3; life++) {
		store = open_store(d, &err);
		ck_assert_ptr_nonnull(store);
		ck_assert_uint_eq(reports, life == 1); /* something may be lost */
		s = stream_find(store, STR("A"), STR("S"));
		stream_state(s, &st);
		ck_assert_uint_eq(st.last_seq, MESSAGES + life - 1);
		fill(1, &m, memory);
		ck_assert(stream_append(s, &m, &err) == RESULT_OK);
		ck_assert(store_wait(store, &err) == RESULT_OK);
		store_abandon(store);
	}
	disk_free(d);
}
END_TEST

/* The first block is missing, and an earlier life of the store has found that. */
static struct store *
open_with_lost_start(struct disk *d)
{
	char name[20];
	int folder = stream_folder_open(d, name, uid_of(d));
	struct store *store;
	struct seen seen;
	struct err err;

	ck_assert_int_eq(disk_unlink(d, folder, "00000001.blk"), 0);
	disk_close(d, folder);
	look(store = open_store(d, &err), &seen);
	ck_assert_uint_gt(seen.damaged, 2);
	ck_assert_int_eq(store_close(store, &err), 0);
	return (open_store(d, &err));
}

START_TEST(a_loss_outlives_a_restart_and_fails_the_reads_across_it)
{
	struct disk *d = base(true);
	struct store *store = open_with_lost_start(d);
	struct stream *s = stream_find(store, STR("A"), STR("S"));
	struct stream_filter *all = stream_filter_new(s, FILTERS_ALL);
	struct stream_lasts lasts;
	struct snapshot *backup;
	struct store_message m;
	struct err err;
	uint64_t n;

	ck_assert(stream_lost_after(s, 0) == 1 && stream_lost_recently(s) == 0);
	ck_assert(stream_next(all, 0, &m, &err) == RESULT_DAMAGED && m.seq == 1);
	ck_assert(stream_last(s, STR("unknown"), UINT64_MAX, &m, &err) == RESULT_DAMAGED);
	ck_assert(stream_digest(s, 1, MESSAGES, &n, &err) == RESULT_DAMAGED);
	ck_assert(stream_at_time(s, 0, &n, &err) == RESULT_OK && n == 1);
	ck_assert(stream_lasts(all, MESSAGES, SIZE_MAX, &lasts, &err) == RESULT_DAMAGED);
	free(lasts.seqs);
	ck_assert(stream_next_surviving(all, 0, &m, &err) == RESULT_OK && m.seq == stream_first_seq(s));
	stream_set_outlook(s, LOSSES_AWAIT_REPAIR);
	ck_assert(stream_next_surviving(all, 0, &m, &err) == RESULT_DAMAGED && stream_first_seq(s) == 1);
	ck_assert(stream_load_surviving(s, 2, &m, &err) == RESULT_DAMAGED);
	stream_trust_removals(s);
	ck_assert(stream_remove(s, 2, &err) == RESULT_OK && stream_load(s, 2, &m, &err) == RESULT_NONE && stream_lost_removals(s));
	ck_assert(snapshot_begin(s, &backup, &err) == RESULT_OK && snapshot_next(backup, &m, &err) == RESULT_ERROR);
	snapshot_end(backup);
	stream_filter_free(all);
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* Once from the journal, and once from the state file. */
START_TEST(a_removal_ends_a_loss_for_good)
{
	struct disk *d = base(true);
	struct store *store = open_with_lost_start(d);
	struct stream *s = stream_find(store, STR("A"), STR("S"));
	struct stream_limits limits = { .max_msgs = stream_messages(s) - 1 };
	uint64_t left = _i == 0 ? stream_lost(s) - 1 : 0, purged;
	struct seen seen;
	struct err err;

	ck_assert((_i == 0 ? stream_remove(s, 2, &err) : _i == 1 ? stream_enforce(s, &limits, NULL, &err) :
	    _i == 2 ? stream_purge_all(s, &purged, &err) : stream_truncate(s, 0, &err)) == RESULT_OK);
	ck_assert(store_wait(store, &err) == RESULT_OK);
	store_abandon(store);
	for (unsigned life = 0; life < 2; life++) {
		look(store = open_store(d, &err), &seen);
		ck_assert_uint_eq(seen.damaged, left);
		ck_assert_int_eq(store_close(store, &err), 0);
	}
	disk_free(d);
}
END_TEST

static void
flip_first_time(void *arg, const char *path, uint8_t *data, size_t n)
{
	uint64_t time = htole64(1001);
	uint8_t *at = strstr(path, "00000001.blk") == NULL ? NULL : memmem(data, n, &time, sizeof(time));

	if (at != NULL) {
		*at ^= 1;
		*(bool *)arg = true;
	}
}

START_TEST(a_damaged_message_frees_its_bytes_for_the_limit)
{
	struct disk *d = base(true);
	struct store *store;
	struct stream *s;
	struct err err;
	bool flipped = false;

	store = open_store(d, &err); /* first, or its recount would find the damage */
	if (!store_is_coded())
		any_disk_each(d, flip_first_time, &flipped);
	ck_assert(flipped || store_is_coded());
	s = stream_find(store, STR("A"), STR("S"));
	ck_assert(stream_enforce(s, &(struct stream_limits){ .max_bytes = stream_bytes(s) - 1 }, NULL, &err) == RESULT_OK);
	ck_assert_uint_eq(stream_first_seq(s), 2);
	store_abandon(store);
	disk_free(d);
}
END_TEST

UNIT_MAIN("store_damage",
    tcase_add_test(tc, a_damaged_message_frees_its_bytes_for_the_limit);
    tcase_add_test(tc, a_loss_outlives_a_restart_and_fails_the_reads_across_it);
    tcase_add_loop_test(tc, a_removal_ends_a_loss_for_good, 0, 4);
    tcase_add_test(tc, new_journal_goes_on_behind_the_states);
    tcase_add_test(tc, one_bit_clean);
    tcase_add_test(tc, one_bit_with_a_journal);
    tcase_add_loop_test(tc, each_truncation, 0, 2);
    tcase_add_test(tc, missing_block_is_named);
    tcase_add_test(tc, swapped_blocks_are_noticed);
    tcase_add_test(tc, missing_state_is_offline);
    tcase_add_test(tc, catalogue_is_made_again);
    tcase_add_test(tc, reading_damage_changes_no_size_faults_34);)
