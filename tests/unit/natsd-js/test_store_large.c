/*
 * Large records: only their heads are in the journal, their bytes lie in the block at once, and what
 * cannot be written goes to the journal.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/support/disk_faulty.h"
#include "natsd-js/store/block/block.h"
#include "natsd-js/store/store.h"
#include "tests/unit/natsd-js/any_disk.h"
#include "tests/unit/seed.h"
#include "tests/unit/natsd-js/store_coding.h"
#include "tests/unit/unit.h"

#define LARGE (256u << 10)
#define SMALL 100u

static unsigned reports;
static char last_report[256];

static void
report(void *arg, bool damage, const char *text)
{
	(void)arg;
	if (!damage)
		return;
	reports++;
	snprintf(last_report, sizeof(last_report), "%s", text);
}

static struct store_options
options(void)
{
	struct store_options o = store_options_default();

	o.journal.segment_bytes = 64u << 10;
	o.journal.segments = 6;
	o.block_bytes = 1u << 20;
	o.thread = false;
	o.report = report;
	o.write_age_ns = 3600 * NS_PER_S;
	return (o);
}

static struct store *
open_as(struct disk *d, const struct store_options *o)
{
	struct store_options coded = *o;
	struct store *store;
	struct err err;

	reports = 0;
	store_test_coding(&coded);
	store = store_open(d, &coded, &err);
	if (store == NULL)
		ck_abort_msg("%s", err.text);
	return (store);
}

static struct store *
open_store(struct disk *d)
{
	struct store_options o = options();

	return (open_as(d, &o));
}

static void
wait(struct store *store)
{
	struct err err;

	if (store_wait(store, &err) != RESULT_OK)
		ck_abort_msg("%s", err.text);
}

static void
checkpoint(struct store *store)
{
	struct err err;

	if (store_checkpoint(store, &err) != RESULT_OK)
		ck_abort_msg("%s", err.text);
}

static struct stream *
make(struct store *store, const char *name)
{
	struct stream_identity c = { .account = STR("A"), .name = str_of(name), .created = 1 };
	struct stream *s;

	ck_assert(stream_create(store, &c, &s, NULL) == RESULT_OK);
	checkpoint(store); /* it has a folder */
	return (s);
}

static struct stream *
find(struct store *store, const char *name)
{
	struct stream *s = stream_find(store, STR("A"), str_of(name));

	ck_assert_ptr_nonnull(s);
	return (s);
}

/* The payload of sequence seq, of n bytes: it names itself all over. */
static struct str
payload(uint64_t seq, size_t n)
{
	static char memory[4u << 20];

	memset(memory, (int)('a' + seq % 26), n);
	for (size_t i = 0; i + 16 <= n; i += 1000)
		memcpy(memory + i, &seq, sizeof(seq));
	return ((struct str){ .p = memory, .n = n });
}

static enum result
put(struct stream *s, uint64_t seq, size_t n)
{
	struct store_message m = { .subject = STR("large.one"), .payload = payload(seq, n),
		.time = 1000 };
	enum result result = stream_append(s, &m, NULL);

	if (result == RESULT_OK)
		ck_assert_uint_eq(m.seq, seq);
	return (result);
}

static bool
is_there(struct stream *s, uint64_t seq, size_t n)
{
	struct store_message m;

	if (stream_load(s, seq, &m, NULL) != RESULT_OK || m.payload.n != n)
		return (false);
	ck_assert(str_eq(m.payload, payload(seq, n)));
	return (true);
}

/* ---- where the bytes are ---- */

struct looking {
	const char *kind; /* of file */
	uint64_t seq;
	unsigned found;
	uint64_t bytes;
};

static void
look(void *arg, const char *path, uint8_t *data, size_t n)
{
	struct looking *x = arg;
	char text[16];

	if (strstr(path, x->kind) == NULL)
		return;
	memset(text, (int)('a' + x->seq % 26), sizeof(text));
	memcpy(text, &x->seq, sizeof(x->seq));
	for (size_t i = 0; i + sizeof(text) <= n; i++)
		x->found += memcmp(data + i, text, sizeof(text)) == 0;
	x->bytes += n;
}

static unsigned
lies_in(struct disk *d, const char *kind, uint64_t seq)
{
	struct looking x = { .kind = kind, .seq = seq };

	any_disk_each(d, look, &x);
	return (x.found);
}

/* Before it is done, done, killed, in the file by a checkpoint, opened again. */
START_TEST(only_the_head_is_journalled)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = open_store(d);
	struct stream *s = make(store, "S");

	ck_assert(put(s, 1, SMALL) == RESULT_OK);
	ck_assert(put(s, 2, LARGE) == RESULT_OK);
	ck_assert(put(s, 3, SMALL) == RESULT_OK);
	ck_assert(is_there(s, 1, SMALL) && is_there(s, 2, LARGE) && is_there(s, 3, SMALL));
	wait(store);
	ck_assert(is_there(s, 1, SMALL) && is_there(s, 2, LARGE) && is_there(s, 3, SMALL));
	ck_assert_uint_gt(lies_in(d, ".jnl", 1), 0);
	ck_assert_uint_eq(lies_in(d, ".jnl", 2), 0);
	ck_assert_uint_eq(lies_in(d, ".blk", 1), 0);
	ck_assert_uint_gt(lies_in(d, ".blk", 2), 100);
	for (unsigned life = 0; life < 3; life++) {
		if (life == 2)
			checkpoint(store);
		store_abandon(store);
		store = open_store(d);
		s = find(store, "S");
		ck_assert(is_there(s, 1, SMALL) && is_there(s, 2, LARGE) && is_there(s, 3, SMALL));
		ck_assert_uint_eq(reports, 0);
	}
	ck_assert(put(s, 4, LARGE) == RESULT_OK);
	wait(store);
	checkpoint(store);
	ck_assert(is_there(s, 2, LARGE) && is_there(s, 4, LARGE));
	ck_assert_uint_gt(lies_in(d, ".blk", 1), 0);
	ck_assert_int_eq(store_close(store, NULL), 0);
	store = open_store(d);
	s = find(store, "S");
	ck_assert(is_there(s, 1, SMALL) && is_there(s, 2, LARGE) && is_there(s, 4, LARGE));
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* More than a segment of the journal holds. */
START_TEST(larger_than_the_journal)
{
	struct disk *d = any_disk(64u << 20);
	struct store_options o = options();
	struct stream_identity c = { .account = STR("A"), .name = STR("S"), .created = 1 };
	struct store *store;
	struct stream *s;

	o.reserve = 0; /* A reserve smaller than the message would ask for a checkpoint, and leave nothing to replay. */
	store = open_as(d, &o);
	ck_assert(stream_create(store, &c, &s, NULL) == RESULT_OK);
	ck_assert(is_unfinished(put(s, 1, 3u << 20))); /* there is no folder */
	wait(store);
	ck_assert(store_wants_checkpoint(store));
	checkpoint(store);
	ck_assert(put(s, 1, 3u << 20) == RESULT_OK);
	wait(store);
	ck_assert(put(s, 2, SMALL) == RESULT_OK);
	wait(store);
	store_abandon(store);
	store = open_store(d);
	s = find(store, "S");
	ck_assert(is_there(s, 1, 3u << 20) && is_there(s, 2, SMALL));
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* So much on its way that the next one has to wait. */
START_TEST(memory_is_bounded)
{
	struct disk *d = any_disk(64u << 20);
	struct store_options o = options();
	struct store *store;
	struct stream *s;
	unsigned n = 0;

	o.write_cache = 4 * LARGE;
	store = open_as(d, &o);
	s = make(store, "S");
	ck_assert(put(s, ++n, LARGE) == RESULT_OK);
	ck_assert(store_has_room(store, 8 * LARGE)); /* a larger one has the same chance */
	store_submit(store);
	while (n < 100 && put(s, n + 1, LARGE) == RESULT_OK)
		n++;
	ck_assert_uint_le(n, 2);
	ck_assert(put(s, n + 1, SMALL) == RESULT_OK);
	wait(store);
	ck_assert(put(s, n + 2, LARGE) == RESULT_OK);
	wait(store);
	ck_assert(put(s, n + 3, LARGE) == RESULT_OK);
	wait(store);
	/* What reading back would have to hold is bounded, too. */
	ck_assert(put(s, n + 4, LARGE) == RESULT_OK);
	wait(store);
	ck_assert(store_wants_checkpoint(store));
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* ---- what cannot be written ---- */

static struct store *
open_without_reserve(struct disk *d)
{
	struct store_options o = options();

	o.reserve = 0;
	return (open_as(d, &o));
}

/* The block fails in a commit with another stream's change.  _i: its writing, its sync. */
START_TEST(one_that_fails_goes_to_the_journal_faults_48_49)
{
	struct disk *below = any_disk(64u << 20), *d = disk_faulty(below), *copy;
	struct fault_plan plan = { .what = FAULT_ERROR, .error = _i == 0 ? ENOSPC : EIO, .nth = 1,
		.kinds = 1u << (_i == 0 ? DISK_CALL_WRITE : DISK_CALL_SYNC) };
	const struct fault_plan none = { .what = FAULT_NONE };
	struct store *store = open_without_reserve(d), *crashed;
	struct stream *s = make(store, "S"), *other = make(store, "other");
	struct stream_state st;

	ck_assert(put(s, 1, LARGE) == RESULT_OK);
	wait(store);
	disk_faulty_plan(d, &plan); /* the first call of the commit is that of the record */
	ck_assert(put(other, 1, SMALL) == RESULT_OK);
	ck_assert(put(s, 2, LARGE) == RESULT_OK);
	ck_assert(put(s, 3, SMALL) == RESULT_OK);
	wait(store);
	ck_assert(disk_faulty_hit(d));
	disk_faulty_plan(d, &none);
	ck_assert_ptr_nonnull(stream_fenced(s));
	ck_assert(stream_fenced(s) != NULL && stream_fenced(other) == NULL);
	ck_assert(put(s, 4, SMALL) == RESULT_FULL);
	ck_assert(put(other, 2, LARGE) == RESULT_OK);
	wait(store);
	for (unsigned life = 0; life < 2; life++) {
		stream_state(s, &st);
		ck_assert_uint_eq(st.last_seq, 3);
		ck_assert_uint_eq(st.messages, 3);
		ck_assert_uint_eq(st.lost, 0);
		ck_assert(is_there(s, 1, LARGE) && is_there(s, 2, LARGE) && is_there(s, 3, SMALL));
		ck_assert(is_there(other, 1, SMALL) && is_there(other, 2, LARGE));
		if (life == 1)
			break;
		copy = any_disk_copy(below); /* a crash now */
		crashed = open_store(copy);
		ck_assert(is_there(find(crashed, "S"), 2, LARGE) && is_there(find(crashed, "S"), 3, SMALL));
		store_abandon(crashed);
		ck_assert_uint_eq(reports, 0);
		disk_free(copy);
		checkpoint(store); /* heals, in a file of another number */
		ck_assert_ptr_null(stream_fenced(s));
		ck_assert(!disk_faulty_wrote_on(d));
		ck_assert_uint_eq(lies_in(below, "00000001.blk", 3), 0);
		ck_assert_uint_gt(lies_in(below, "00000002.blk", 3), 0);
		store_abandon(store);
		store = open_store(d);
		ck_assert_uint_eq(reports, 0);
		s = find(store, "S");
		other = find(store, "other");
	}
	ck_assert(put(s, 4, LARGE) == RESULT_OK);
	wait(store);
	ck_assert(is_there(s, 4, LARGE));
	store_abandon(store);
	disk_free(d);
	disk_free(below);
}
END_TEST

/* Three of one commit, each on its way while the next is copied.  The journal has what does not arrive, whatever the
 * sync behind it says: the power goes then.  _i from 3 on: they are one direct write, and the sync of the file or
 * of its folder fails. */
START_TEST(one_that_does_not_arrive_faults_47)
{
	struct disk *below = any_disk(64u << 20), *d = disk_faulty(below), *image;
	struct fault_plan plan = { .what = FAULT_SYNC_LOST, .error = EIO, .nth = 1 + (uint64_t)_i % 3,
		.kinds = 1u << DISK_CALL_SYNC };
	struct store *store = open_store(d);
	struct stream *s = make(store, "S");
	struct choice choice = choice_seed(0);

	s->blocks->read_at = _i < 3 ? 1000 : 0;
	disk_faulty_plan(d, &plan);
	for (uint64_t seq = 1; seq <= 3; seq++)
		ck_assert(put(s, seq, LARGE) == RESULT_OK);
	wait(store);
	ck_assert(disk_faulty_hit(d));
	ck_assert_ptr_nonnull(stream_fenced(s));
	ck_assert(!disk_faulty_wrote_on(d));
	choice.kind = 0;
	image = any_disk_image(below, &choice);
	store_abandon(store);
	store = open_store(image);
	ck_assert_uint_eq(reports, 0);
	for (uint64_t seq = 1; seq <= 3; seq++)
		ck_assert(is_there(find(store, "S"), seq, LARGE));
	store_abandon(store);
	disk_free(image);
	disk_free(d);
	disk_free(below);
}
END_TEST

/* The checkpoint that counts the record as stored is on its way when it fails. */
START_TEST(a_checkpoint_with_one_that_fails)
{
	struct disk *below = any_disk(64u << 20), *d = disk_faulty(below);
	struct fault_plan plan = { .what = FAULT_ERROR, .error = EIO, .nth = 1,
		.kinds = 1u << DISK_CALL_WRITE };
	const struct fault_plan none = { .what = FAULT_NONE };
	struct store *store = open_store(d);
	struct stream *s = make(store, "S");
	struct mono later = mono_add_ms(mono_now(), 2 * 3600 * 1000);

	ck_assert(put(s, 1, SMALL) == RESULT_OK);
	ck_assert(put(s, 2, LARGE) == RESULT_OK);
	ck_assert(put(s, 3, SMALL) == RESULT_OK);
	store_submit(store);
	store_turn(store, later); /* the cut, which is not durable yet */
	disk_faulty_plan(d, &plan);
	wait(store);
	ck_assert_ptr_nonnull(stream_fenced(s));
	disk_faulty_plan(d, &none);
	store_turn(store, later);
	store_abandon(store);
	store = open_store(d);
	s = find(store, "S");
	ck_assert(is_there(s, 1, SMALL) && is_there(s, 2, LARGE) && is_there(s, 3, SMALL));
	ck_assert_uint_eq(reports, 0);
	checkpoint(store);
	store_abandon(store);
	store = open_store(d);
	ck_assert_uint_eq(reports, 0);
	store_abandon(store);
	disk_free(d);
	disk_free(below);
}
END_TEST

/* A block that has to move is not moved while another record is on its way to it, which fails, too. */
START_TEST(two_that_fail_one_after_the_other)
{
	struct disk *below = any_disk(64u << 20), *d = disk_faulty(below);
	struct fault_plan plan = { .what = FAULT_ERROR, .error = EIO, .nth = 1,
		.kinds = 1u << DISK_CALL_WRITE };
	struct store *store = open_store(d);
	struct stream *s = make(store, "S");
	struct mono later = mono_add_ms(mono_now(), 2 * 3600 * 1000);

	ck_assert(put(s, 1, SMALL) == RESULT_OK);
	ck_assert(put(s, 2, LARGE) == RESULT_OK);
	store_submit(store);
	store_turn(store, later); /* what comes now is of another commit */
	ck_assert(put(s, 3, LARGE) == RESULT_OK);
	store_submit(store);
	disk_faulty_plan(d, &plan);
	store_run(store);
	store_turn(store, later);
	ck_assert_ptr_nonnull(stream_fenced(s));
	store_turn(store, mono_add_ms(later, 1000));
	store_turn(store, mono_add_ms(later, 1000));
	wait(store);
	for (unsigned life = 0; life < 3; life++) {
		ck_assert(is_there(s, 1, SMALL) && is_there(s, 2, LARGE) &&
		    is_there(s, 3, LARGE));
		checkpoint(store);
		store_abandon(store);
		store = open_store(d);
		ck_assert_uint_eq(reports, 0);
		s = find(store, "S");
	}
	store_abandon(store);
	disk_free(d);
	disk_free(below);
}
END_TEST

START_TEST(one_without_space_is_refused_beforehand)
{
	struct disk *d = any_disk(3u << 20);
	struct store *store = open_store(d);
	struct stream *s = make(store, "S");

	ck_assert(put(s, 1, 3u << 20) == RESULT_FULL);
	ck_assert(!store_changed(store));
	ck_assert(put(s, 1, LARGE) == RESULT_OK);
	wait(store);
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* ---- damage ---- */

static void
flip(void *arg, const char *path, uint8_t *data, size_t n)
{
	size_t *at = arg;

	if (strstr(path, ".blk") != NULL && n > *at)
		data[*at] ^= 1;
}

/* Acknowledged, and only the journal knows: the sequence is named, the others are there. */
START_TEST(damage_is_named)
{
	struct disk *d = any_disk(64u << 20), *copy;
	struct store *store = open_store(d);
	struct stream *s = make(store, "S");
	struct stream_state st;

	ck_assert(put(s, 1, LARGE) == RESULT_OK);
	ck_assert(put(s, 2, SMALL) == RESULT_OK);
	wait(store);
	ck_assert(put(s, 3, LARGE) == RESULT_OK);
	wait(store);
	ck_assert(put(s, 4, SMALL) == RESULT_OK);
	wait(store); /* says that the commit before it was durable */
	store_abandon(store);
	for (size_t at = 200; at < 2 * LARGE; at += 20011) {
		copy = any_disk_copy(d);
		any_disk_each(copy, flip, &at);
		store = open_store(copy);
		s = find(store, "S");
		stream_state(s, &st);
		ck_assert_uint_eq(reports, 1);
		ck_assert_ptr_nonnull(strstr(last_report, "lost"));
		ck_assert_uint_eq(st.lost, 1);
		ck_assert_uint_eq(st.last_seq, 4);
		ck_assert(is_there(s, 2, SMALL) && is_there(s, 4, SMALL));
		ck_assert(is_there(s, 1, LARGE) != is_there(s, 3, LARGE));
		store_abandon(store);
		disk_free(copy);
	}
	disk_free(d);
}
END_TEST

/* Nobody may have been told of it yet: it never happened. */
START_TEST(the_torn_end_never_happened)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = open_store(d);
	struct stream *s = make(store, "S");
	struct stream_state st;
	size_t at = 1000;

	ck_assert(put(s, 1, LARGE) == RESULT_OK);
	wait(store);
	store_abandon(store);
	any_disk_each(d, flip, &at);
	store = open_store(d);
	s = find(store, "S");
	stream_state(s, &st);
	ck_assert_uint_eq(reports, 0);
	ck_assert_uint_eq(st.lost, 0);
	ck_assert_uint_eq(st.last_seq, 0);
	ck_assert(put(s, 1, LARGE) == RESULT_OK);
	wait(store);
	ck_assert(put(s, 2, SMALL) == RESULT_OK);
	wait(store);
	store_abandon(store);
	store = open_store(d);
	s = find(store, "S");
	ck_assert(is_there(s, 1, LARGE) && is_there(s, 2, SMALL));
	ck_assert_uint_eq(reports, 0);
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* ---- with an interval ---- */

struct prefix {
	struct store_options o;
	uint64_t seed;
	unsigned images, long_ones;
};

static size_t
size_of(uint64_t seq)
{
	return (seq % 3 == 0 ? 3000 + 100 * seq : SMALL);
}

static void
prefix_cut(void *arg, struct disk *d)
{
	struct prefix *x = arg;
	struct choice c = choice_seed(x->seed++);
	struct disk *image = any_disk_image(d, &c);
	struct store *store = open_as(image, &x->o);
	struct stream *s = stream_find(store, STR("A"), STR("S"));
	struct stream_state st = { .last_seq = 0 };

	if (reports != 0)
		ck_abort_msg("%s", last_report);
	if (s != NULL)
		stream_state(s, &st);
	for (uint64_t seq = 1; seq <= st.last_seq; seq++)
		ck_assert(is_there(s, seq, size_of(seq)));
	x->images++;
	x->long_ones += st.last_seq > 20;
	store_abandon(store);
	disk_free(image);
}

START_TEST(cuts_with_interval_leave_a_prefix_faults_7)
{
	struct disk *d = any_disk(64u << 20);
	struct prefix x = { .o = options(), .seed = seed_start("prefix").state };
	struct store *store;
	struct stream *s;

	x.o.journal.policy = JOURNAL_INTERVAL;
	x.o.journal.interval_ns = 0;
	x.o.large_bytes = 2000;
	x.o.block_bytes = 16u << 10;
	store = open_as(d, &x.o);
	s = make(store, "S");
	x.o.journal.interval_ns = 3600 * NS_PER_S;
	any_disk_on_change(d, prefix_cut, &x);
	for (uint64_t seq = 1; seq <= 60; seq++) {
		ck_assert(put(s, seq, size_of(seq)) == RESULT_OK);
		store_submit(store);
		store_run(store);
		if (seq % 15 == 0)
			checkpoint(store);
	}
	any_disk_on_change(d, NULL, NULL);
	ck_assert_uint_gt(x.images, 200);
	ck_assert_uint_gt(x.long_ones, 50);
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* The next process finds the payloads in the page cache, and its commits call theirs durable. */
START_TEST(a_cut_after_a_crash_with_interval_leaves_a_prefix)
{
	struct disk *d = any_disk(64u << 20);
	struct prefix x = { .o = options(), .seed = seed_start("crash").state };
	struct store *store;

	x.o.journal.policy = JOURNAL_INTERVAL;
	x.o.journal.interval_ns = 3600 * NS_PER_S;
	x.o.large_bytes = 2000;
	x.o.block_bytes = 16u << 10;
	store = open_as(d, &x.o);
	(void)make(store, "S");
	any_disk_on_change(d, prefix_cut, &x);
	for (uint64_t seq = 1; seq <= 30; seq++) {
		ck_assert(put(find(store, "S"), seq, size_of(seq)) == RESULT_OK);
		store_submit(store);
		store_run(store);
		if (seq == 20) {
			store_abandon(store);
			store = open_as(d, &x.o);
		}
	}
	any_disk_on_change(d, NULL, NULL);
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* ---- beside checkpoints ---- */

/* Blocks whose files the checkpoint's thread makes take none meanwhile. */
START_TEST(large_ones_beside_checkpoints)
{
	struct disk *d = any_disk(256u << 20);
	struct store_options o = options();
	struct seed seed = seed_start("beside");
	struct store *store;
	struct stream *s;
	uint64_t seq = 0;

	o.thread = true;
	o.write_age_ns = NS_PER_MS;
	o.large_bytes = 2000;
	o.block_bytes = 30000;
	store = open_as(d, &o);
	s = make(store, "S");
	for (unsigned turn = 0; turn < 3000; turn++) {
		for (unsigned n = seed_below(&seed, 3); n > 0; n--)
			if (put(s, seq + 1, seed_below(&seed, 3) == 0 ? 3000 : SMALL) == RESULT_OK)
				seq++;
		store_submit(store);
		store_turn(store, mono_now());
		if (seed_below(&seed, 500) == 0) {
			wait(store);
			store_abandon(store);
			store = open_as(d, &o);
			ck_assert_uint_eq(reports, 0);
			s = find(store, "S");
			for (uint64_t i = 1; i <= seq; i++)
				ck_assert(is_there(s, i, SMALL) || is_there(s, i, 3000));
		}
	}
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* A replay puts the large message into a new block.  The old block is emptied during that replay, or after it. */
START_TEST(a_full_disk_keeps_the_file_of_a_replayed_one)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = open_store(d);
	struct stream *s = make(store, "S");

	ck_assert(put(s, 1, SMALL) == RESULT_OK);
	checkpoint(store);
	ck_assert(put(s, 2, LARGE) == RESULT_OK);
	for (int life = 0; life < 2; life++) {
		if (life == _i)
			ck_assert(stream_remove(s, 1, NULL) == RESULT_OK);
		wait(store);
		if (life == 1) {
			any_disk_remove_reserve(d);
			any_disk_set_capacity(d, 1);
			ck_assert(store_checkpoint(store, NULL) != RESULT_OK);
		}
		store_abandon(store);
		any_disk_set_capacity(d, 64u << 20);
		store = open_store(d);
		ck_assert_msg(reports == 0, "%s", last_report);
		s = find(store, "S");
		ck_assert(is_there(s, 2, LARGE));
	}
	checkpoint(store);
	ck_assert(!is_there(s, 1, SMALL) && is_there(s, 2, LARGE));
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* Without the payload, the last commit would pass for torn, and take another stream's message along. */
START_TEST(a_full_disk_keeps_the_file_of_one_purged_in_its_commit)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = open_store(d);
	struct stream *s = make(store, "S"), *other = make(store, "T");
	uint64_t purged;

	for (uint64_t seq = 1; seq <= 5; seq++) { /* two blocks */
		checkpoint(store);
		ck_assert(put(s, seq, LARGE) == RESULT_OK);
	}
	ck_assert(stream_purge_all(s, &purged, NULL) == RESULT_OK);
	ck_assert(put(other, 1, SMALL) == RESULT_OK);
	wait(store);
	any_disk_remove_reserve(d);
	any_disk_set_capacity(d, 1);
	ck_assert(store_checkpoint(store, NULL) != RESULT_OK);
	store_abandon(store);
	any_disk_set_capacity(d, 64u << 20);
	store = open_store(d);
	ck_assert(is_there(find(store, "T"), 1, SMALL));
	ck_assert_uint_eq(stream_last_seq(find(store, "S")), 5);
	ck_assert_uint_eq(stream_lost(find(store, "S")), 0);
	store_abandon(store);
	disk_free(d);
}
END_TEST

static void
run_turn(struct store *store)
{
	store_submit(store);
	(void)store_run(store);
	store_turn(store, mono_now());
}

/* With an interval that holds for each commit since the last sync.  The crash comes _i turns after the disk is full. */
START_TEST(a_full_disk_keeps_the_file_of_one_purged_before_its_sync)
{
	struct disk *d = any_disk(64u << 20);
	struct store_options o = options();
	struct stream *s, *other;
	struct store *store;
	uint64_t purged;

	o.journal.policy = JOURNAL_INTERVAL;
	store = open_as(d, &o);
	s = make(store, "S");
	other = make(store, "T");
	for (uint64_t seq = 1; seq <= 5; seq++) {
		checkpoint(store);
		ck_assert(put(s, seq, LARGE) == RESULT_OK);
	}
	run_turn(store);
	(void)store_done(store);
	ck_assert(stream_purge_all(s, &purged, NULL) == RESULT_OK && put(other, 1, SMALL) == RESULT_OK);
	run_turn(store);
	any_disk_set_capacity(d, 1);
	(void)store_cut_soon(store);
	for (int i = 0; i < _i; i++)
		run_turn(store);
	store_abandon(store);
	any_disk_set_capacity(d, 64u << 20);
	store = open_as(d, &o);
	ck_assert(is_there(find(store, "T"), 1, SMALL));
	store_abandon(store);
	disk_free(d);
}
END_TEST

UNIT_MAIN("store_large",
    tcase_add_loop_test(tc, a_full_disk_keeps_the_file_of_one_purged_before_its_sync, 1, 7);
    tcase_add_test(tc, a_full_disk_keeps_the_file_of_one_purged_in_its_commit);
    tcase_add_loop_test(tc, a_full_disk_keeps_the_file_of_a_replayed_one, 0, 2);
    if (!store_is_coded()) tcase_add_test(tc, only_the_head_is_journalled);
    tcase_add_test(tc, larger_than_the_journal);
    tcase_add_test(tc, memory_is_bounded);
    if (!store_is_coded()) tcase_add_loop_test(tc, one_that_fails_goes_to_the_journal_faults_48_49, 0, 2);
    tcase_add_loop_test(tc, one_that_does_not_arrive_faults_47, 0, 5);
    tcase_add_test(tc, a_checkpoint_with_one_that_fails);
    tcase_add_test(tc, one_without_space_is_refused_beforehand);
    tcase_add_test(tc, two_that_fail_one_after_the_other);
    if (!store_is_coded()) tcase_add_test(tc, damage_is_named);
    if (!store_is_coded()) tcase_add_test(tc, the_torn_end_never_happened);
    tcase_add_test(tc, cuts_with_interval_leave_a_prefix_faults_7);
    tcase_add_test(tc, a_cut_after_a_crash_with_interval_leaves_a_prefix);
    tcase_add_test(tc, large_ones_beside_checkpoints);)
