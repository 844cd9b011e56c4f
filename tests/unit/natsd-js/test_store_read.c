/*
 * Single messages are found where they should be, by a store that has not looked through its blocks; and what
 * it remembers of a file is not believed when the file is another one since.
 */
#include "config.h"

#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "natsd-js/store/block/block.h"
#include "natsd-js/store/store.h"
#include "tests/unit/natsd-js/any_disk.h"
#include "tests/unit/seed.h"
#include "tests/unit/natsd-js/store_coding.h"
#include "tests/unit/natsd-js/store_dir.h"
#include "tests/unit/unit.h"

#define LONGEST 30000u

static char text[LONGEST];

static void
must(enum result result, const struct err *err)
{
	if (result != RESULT_OK)
		ck_abort_msg("%d: %s", result, err->text);
}

static struct store *
open_with(struct disk *d, struct store_options o)
{

	o.journal.segment_bytes = 1u << 20;
	o.journal.segments = 6;
	o.reserve = 0;
	o.care_rate = 0;
	o.thread = false;
	return (store_test_open(d, &o));
}

static struct store *
open_store(struct disk *d, uint32_t block_bytes)
{
	struct store_options o = store_options_default();

	o.block_bytes = block_bytes;
	return (open_with(d, o));
}

/* One that has no memory for what it read. */
static struct store *
open_forgetful(struct disk *d)
{
	struct store_options o = store_options_default();

	o.block_bytes = 16u << 10;
	o.read_cache = 0;
	return (open_with(d, o));
}

/* One that notes what 4,096 messages are, of blocks that are not full. */
static struct store *
open_narrow(struct disk *d)
{
	struct store_options o = store_options_default();

	o.block_bytes = 150u << 10; /* some 3,000 of them */
	o.write_cache = 256u << 10;
	return (open_with(d, o));
}

static struct stream *
the_stream(struct store *store)
{
	struct stream *s = stream_find(store, STR("A"), STR("S"));

	ck_assert_ptr_nonnull(s);
	return (s);
}

/* How long the message is: nearly all are short, and some are not. */
static size_t
length_of(uint64_t seq)
{
	uint64_t x = seq * UINT64_C(0x9e3779b97f4a7c15) >> 32;

	return (x % 50 == 0 ? x / 50 % LONGEST : x % 7 * 40);
}

static void
fill(struct store *store, uint64_t messages, size_t (*length)(uint64_t))
{
	struct stream_identity c = { .account = STR("A"), .name = STR("S"), .created = 1 };
	struct stream *s = stream_find(store, c.account, c.name);
	struct err err;
	char subject[32];

	if (s == NULL)
		must(stream_create(store, &c, &s, &err), &err);
	for (uint64_t seq = 1; seq <= messages; seq++) {
		struct store_message m = { .time = (int64_t)seq,
			.payload = { .p = text, .n = length(seq) } };

		snprintf(subject, sizeof(subject), "s.%u", (unsigned)(seq % 500));
		m.subject = str_of(subject);
		while (stream_append(s, &m, &err) != RESULT_OK)
			must(store_checkpoint(store, &err), &err);
	}
	must(store_checkpoint(store, &err), &err);
	must(store_checkpoint(store, &err), &err);
}

static void
remove_one(struct store *store, uint64_t seq)
{
	struct err err;

	while (is_unfinished(stream_remove(the_stream(store), seq, &err)))
		must(store_checkpoint(store, &err), &err);
}

static void
check(struct stream *s, uint64_t seq, bool there)
{
	struct store_message m;
	struct err err = { .text = "" };
	enum result result = stream_load(s, seq, &m, &err);

	if (result != (there ? RESULT_OK : RESULT_NONE))
		ck_abort_msg("%u: %d: %s", (unsigned)seq, result, err.text);
	ck_assert(!there || (m.seq == seq && m.time == (int64_t)seq &&
	    m.payload.n == length_of(seq)));
}

#define MESSAGES 6000u

/* Each life asks for some, in no order, and goes on writing. */
START_TEST(messages_at_random)
{
	struct seed x = seed_start("at random");
	struct disk *d = any_disk(256u << 20);
	struct store *store = open_store(d, 256u << 10);
	static bool gone[MESSAGES + 1];
	struct err err;
	uint64_t seq;

	fill(store, MESSAGES, length_of);
	for (unsigned life = 0; life < 20; life++) {
		/* At first fewer of a block than the state file has room for, then more. */
		for (unsigned i = 0; i < 10 * life; i++) {
			seq = seed_next(&x) % MESSAGES + 1;
			remove_one(store, seq);
			gone[seq] = true;
		}
		must(store_checkpoint(store, &err), &err);
		store_abandon(store);
		store = open_store(d, 256u << 10);
		for (unsigned i = 0; i < 20 + 200 * (life % 3); i++) {
			seq = seed_next(&x) % MESSAGES + 1;
			check(the_stream(store), seq, !gone[seq]);
		}
	}
	for (seq = 1; seq <= MESSAGES; seq++)
		check(the_stream(store), seq, !gone[seq]);
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* A life that knows only the end of its last block, because it wrote that. */
START_TEST(written_behind_what_was_not_read)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = open_store(d, 4u << 20);
	struct stream *s;
	struct err err;

	fill(store, 1005, length_of);
	for (unsigned life = 0; life < 5; life++) {
		store_abandon(store);
		store = open_store(d, 4u << 20);
		s = the_stream(store);
		for (uint64_t seq = 1006 + 10 * life; seq < 1016 + 10 * life; seq++) {
			struct store_message m = { .time = (int64_t)seq, .subject = STR("more"),
				.payload = { .p = text, .n = length_of(seq) } };

			must(stream_append(s, &m, &err), &err);
			check(s, seq, true);
		}
		for (uint64_t seq = 1015 + 10 * life; seq > 980; seq--)
			check(s, seq, true);
		must(store_checkpoint(store, &err), &err);
		check(s, 500, true);
	}
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* ---- what is remembered ---- */

static size_t
short_one(uint64_t seq)
{
	(void)seq;
	return (100);
}

/* Both a full block, which has contents, and the last one, which is scanned. */
START_TEST(a_loaded_block_has_tables_of_its_size)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = open_store(d, 256u << 10);
	struct stream *s;
	struct err err;

	fill(store, 3000, short_one);
	for (uint64_t seq = 2; seq <= 3000; seq += 2)
		remove_one(store, seq);
	must(store_checkpoint(store, &err), &err);
	store_abandon(store);
	store = open_store(d, 256u << 10);
	s = the_stream(store);
	ck_assert_uint_eq(s->blocks->count, 2);
	for (uint32_t i = 0; i < s->blocks->count; i++) {
		struct block *b = s->blocks->list[i];

		must(block_need_removals(b, &err), &err);
		ck_assert_uint_eq(b->steps_room, block_numbers(b) / BLOCK_STEP + 1);
		ck_assert_uint_eq(b->dead_words, block_numbers(b) / 64 + 1);
	}
	store_abandon(store);
	disk_free(d);
}
END_TEST

static unsigned
count(struct stream *s, struct str filter)
{
	struct stream_filter *f = stream_filter_new(s, filters_parse(&filter, 1));
	struct store_message m = { .seq = 0 };
	unsigned n = 0;

	for (uint64_t at = 1; stream_next(f, at, &m, NULL) == RESULT_OK; at = m.seq + 1)
		n++;
	stream_filter_free(f);
	return (n);
}

/* Some of the end of each block that is full, where it says what it holds. */
static void
damage_end(void *arg, const char *path, uint8_t *data, size_t n)
{
	unsigned *blocks = arg;

	if (strstr(path, ".blk") == NULL || n < 1000000)
		return;
	for (size_t i = n - n / 50; i < n; i += 64)
		data[i] ^= 1;
	++*blocks;
}

START_TEST(contents_that_changed_are_not_believed)
{
	struct disk *d = any_disk(256u << 20);
	struct store *store = open_store(d, 1u << 20);
	unsigned blocks = 0;

	fill(store, 30000, short_one);
	store_abandon(store);
	store = open_store(d, 1u << 20);
	ck_assert_uint_eq(count(the_stream(store), STR("s.77")), 60);
	any_disk_each(d, damage_end, &blocks);
	ck_assert(blocks > 2 || store_is_coded());
	ck_assert_uint_eq(count(the_stream(store), STR("s.78")), 60);
	ck_assert_uint_eq(count(the_stream(store), STR("s.*")), 30000);
	store_abandon(store);
	store = open_store(d, 1u << 20); /* nor by one that never saw them as they were */
	for (unsigned i = 80; i < 100; i++) {
		char subject[8];

		snprintf(subject, sizeof(subject), "s.%u", i);
		ck_assert_uint_eq(count(the_stream(store), str_of(subject)), 60);
	}
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* A tombstone that is not in the file yet: what the file says of the block is not all there is to know, however
 * little memory there is for that. */
START_TEST(removed_while_it_is_written)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = open_forgetful(d);
	struct mono now = mono_now();
	struct err err;

	fill(store, 6000, short_one);
	store_abandon(store);
	store = open_forgetful(d);
	for (uint64_t seq = 50; seq <= 6000; seq += 100)
		remove_one(store, seq);
	/* The checkpoint begins, and waits for the journal, which nobody writes. */
	store_turn(store, mono_add_ms(now, 10000));
	for (unsigned i = 0; i < 3; i++) {
		ck_assert_uint_eq(count(the_stream(store), STR("s.*")), 6000 - 60);
		ck_assert_uint_eq(count(the_stream(store), STR("s.50")), 0);
		store_turn(store, mono_add_ms(now, 20000));
	}
	for (uint64_t seq = 1; seq <= 6000; seq++) {
		struct store_message m;

		ck_assert(stream_load(the_stream(store), seq, &m, &err) ==
		    (seq % 100 == 50 ? RESULT_NONE : RESULT_OK));
	}
	store_abandon(store);
	disk_free(d);
}
END_TEST

static size_t
empty_one(uint64_t seq)
{
	(void)seq;
	return (0);
}

/* For two blocks there is no room to note what they hold, and for one again later: that one is read back. */
START_TEST(noted_for_a_part_only)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = open_narrow(d);
	struct stream_identity c = { .account = STR("A"), .name = STR("other"), .created = 1 };
	struct store_message m = { .subject = STR("other"), .time = 1 };
	struct stream *other;
	struct err err;

	fill(store, 1900, empty_one);
	must(stream_create(store, &c, &other, &err), &err);
	for (unsigned i = 0; i < 1900; i++) {
		must(stream_append(other, &m, &err), &err);
		must(store_wait(store, &err), &err);
	}
	fill(store, 300, empty_one);
	must(stream_delete(other, &err), &err);
	fill(store, 8000, empty_one);
	store_abandon(store);
	store = open_narrow(d);
	ck_assert_uint_eq(count(the_stream(store), STR("s.77")), 4 + 1 + 16);
	ck_assert_uint_eq(count(the_stream(store), STR("s.3*")), 0);
	ck_assert_uint_eq(count(the_stream(store), STR("*.77")), 4 + 1 + 16);
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* Somebody cuts a file of which many messages were read: an error, and not our end. */
START_TEST(file_that_was_cut)
{
	char path[] = STORE_DIR_INIT, pattern[200];
	struct store_message m;
	struct store *store;
	struct disk *d;
	struct err err;
	glob_t found;

	ck_assert_ptr_nonnull(store_dir_make(path));
	d = store_dir_open(path);
	store = open_store(d, 8u << 20);
	fill(store, 20000, short_one);
	for (uint64_t i = 0; i < 5000; i++)
		must(stream_load(the_stream(store), i * 7919 % 20000 + 1, &m, &err), &err);
	snprintf(pattern, sizeof(pattern), "%s/natsd/streams/*/*.blk", path);
	ck_assert_int_eq(glob(pattern, 0, NULL, &found), 0);
	ck_assert_int_eq(truncate(found.gl_pathv[0], 1000000), 0);
	globfree(&found);
	ck_assert_int_eq(stream_load(the_stream(store), 19000, &m, &err), RESULT_DAMAGED);
	must(stream_load(the_stream(store), 100, &m, &err), &err);
	store_abandon(store);
	disk_free(d);
	store_dir_remove(path);
}
END_TEST

UNIT_MAIN("store_read",
    tcase_add_test(tc, messages_at_random);
    tcase_add_test(tc, written_behind_what_was_not_read);
    tcase_add_test(tc, a_loaded_block_has_tables_of_its_size);
    tcase_add_test(tc, contents_that_changed_are_not_believed);
    tcase_add_test(tc, removed_while_it_is_written);
    tcase_add_test(tc, noted_for_a_part_only);
    tcase_add_test(tc, file_that_was_cut);)
