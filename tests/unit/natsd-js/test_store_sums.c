/*
 * The index by itself, in parts that become one, against a list: whatever comes, is killed, or is damaged.
 */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "natsd-js/store/subject/sums.h"
#include "natsd-js/store/subject/sums_run.h"
#include "tests/support/disk_faulty.h"
#include "tests/support/disk_memory.h"
#include "tests/unit/seed.h"
#include "tests/unit/natsd-js/store_coding.h"
#include "tests/unit/natsd-js/store_dir.h"
#include "tests/unit/unit.h"

#define STREAMS 3u
#define SUBJECTS 30000u
#define ROUNDS 40u

struct list { /* what has to be in the index */
	uint64_t last[STREAMS][SUBJECTS]; /* 0: none */
	uint64_t count[STREAMS];
};

static struct coding_keys keys;
static size_t memory, base_bytes;
static const char *base_folder; /* NULL: the index has only runs */

static uint64_t
uid_of(unsigned stream)
{
	return (stream == 0 ? 1 : UINT64_MAX / stream); /* the first and the last there can be */
}

static struct str
subject(unsigned i, char *text)
{
	return ((struct str){ .p = text, .n = (size_t)snprintf(text, 500, "s.%u.%0*u", i % 100,
	    i % 500 == 0 ? 450 : 1, i) });
}

static struct sums *
must_open(struct disk *d)
{
	struct sums_options o = { base_folder, d, &keys, memory, base_bytes };
	struct err err;
	struct sums *t = sums_open(&o, &err);

	ck_assert_msg(t != NULL, "%s", err.text);
	return (t);
}

static void
put(struct list *l, struct buf *b, unsigned stream, unsigned i, uint64_t last)
{
	struct sum sum = { .first = 1, .last = last, .count = last != 0 };
	char text[500];

	l->count[stream] += (last != 0) - (uint64_t)(l->last[stream][i] != 0);
	l->last[stream][i] = last;
	ck_assert_int_eq(sums_put(b, subject(i, text), &sum), 0);
}

/* Some streams, of each some neighbours, or all kinds; now and then without what was there. */
static void
write_some(struct sums *t, struct list *l, struct seed *seed, uint64_t round)
{
	struct buf sums[STREAMS];
	struct sums_batch batches[STREAMS];
	struct err err;

	for (unsigned s = 0; s < STREAMS; s++) {
		unsigned n = seed_below(seed, 3) == 0 ? seed_below(seed, 300) : seed_below(seed, 12000);
		unsigned from = seed_below(seed, SUBJECTS), step = seed_below(seed, 2) == 0 ? 1 : 7;
		bool clear = seed_below(seed, 20) == 0;

		sums[s] = BUF_INIT(1u << 30);
		if (clear) {
			memset(l->last[s], 0, sizeof(l->last[s]));
			l->count[s] = 0;
		}
		for (unsigned i = 0; i < n; i++)
			put(l, &sums[s], s, (from + i * step) % SUBJECTS,
			    seed_below(seed, 4) == 0 ? 0 : round);
		batches[s] = (struct sums_batch){ .uid = uid_of(s), .sums = &sums[s], .clear = clear,
			.point = { .commit = round, .subjects = l->count[s], .life = 1 } };
	}
	ck_assert_msg(sums_write(t, batches, STREAMS, &err) == 0, "%s", err.text);
	for (unsigned s = 0; s < STREAMS; s++)
		buf_free(&sums[s]);
}

static void
must_find(struct sums *t, const struct list *l, unsigned stream, unsigned i)
{
	enum result want = l->last[stream][i] == 0 ? RESULT_NONE : RESULT_OK;
	struct sum sum = { .last = 0 };
	char text[500];

	ck_assert_int_eq(sums_find(t, uid_of(stream), subject(i, text), &sum), want);
	ck_assert_uint_eq(sum.last, l->last[stream][i]);
}

struct counting {
	struct str prefix;
	uint64_t seen;
};

static bool
count_one(void *arg, struct str text, bool whole, const struct sum *sum)
{
	struct counting *c = arg;

	ck_assert_uint_gt(sum->last, 0);
	if (whole) {
		ck_assert_uint_ge(text.n, c->prefix.n);
		ck_assert(c->prefix.n == 0 || memcmp(text.p, c->prefix.p, c->prefix.n) == 0);
	}
	c->seen++;
	return (true);
}

static void
must_match(struct sums *t, const struct list *l, struct seed *seed)
{
	struct sums_point p;
	uint64_t below;

	for (unsigned s = 0; s < STREAMS; s++) {
		struct counting all = { .prefix = STR_NONE }, some = { .prefix = STR("s.42.") };
		enum result more = RESULT_AGAIN;

		for (unsigned i = 0; i < 300; i++)
			must_find(t, l, s, seed_below(seed, SUBJECTS));
		ck_assert(sums_each_from(t, uid_of(s), all.prefix, &(struct sums_cursor){ .n = 0 }, count_one, &all) == RESULT_OK);
		ck_assert_uint_eq(all.seen, l->count[s]);
		below = 0;
		for (unsigned i = 42; i < SUBJECTS; i += 100)
			below += l->last[s][i] != 0;
		ck_assert(sums_each_from(t, uid_of(s), some.prefix, &(struct sums_cursor){ .n = 0 }, count_one, &some) == RESULT_OK);
		ck_assert_uint_eq(some.seen, below);
		ck_assert(sums_point(t, uid_of(s), &p) == RESULT_OK);
		ck_assert_uint_eq(p.subjects, l->count[s]);
		while (more == RESULT_AGAIN)
			more = sums_verify(t, uid_of(s), 1000);
		ck_assert_int_eq(more, RESULT_OK);
	}
}

/* The Bloom filters have enough memory, too little, or nearly none.  The last index is sealed. */
START_TEST(parts_are_one_index)
{
	static const size_t memories[] = { 8u << 20, 10u << 10, 1, 8u << 20 };
	struct seed seed = seed_start("sums");
	char folder[] = STORE_DIR_INIT, text[500];
	struct list *l = calloc(1, sizeof(*l));
	struct sum sum;
	struct sums *t;
	struct disk *d;

	ck_assert_ptr_nonnull(store_dir_make(folder));
	d = store_dir_open(folder);
	ck_assert_ptr_nonnull(l);
	memory = memories[_i];
	base_folder = folder;
	base_bytes = _i == 1 ? 6u << 20 : 0;
	keys = (struct coding_keys){ .cipher = CIPHER_NONE };
	if (_i == 3) {
		keys.cipher = CIPHER_AES;
		store_coding_key(&keys, "key");
	}
	t = must_open(d);
	for (unsigned round = 1; round <= ROUNDS; round++) {
		write_some(t, l, &seed, round);
		if (seed_below(&seed, 4) == 0) {
			sums_close(t);
			t = must_open(d);
		}
		if (round % 4 == 0)
			must_match(t, l, &seed);
	}
	sums_remove(t, uid_of(1));
	for (unsigned i = 0; i < SUBJECTS; i += 10)
		ck_assert_int_eq(sums_find(t, uid_of(1), subject(i, text), &sum), RESULT_NONE);
	must_find(t, l, 0, 7);
	sums_close(t);
	free(l);
	disk_free(d);
	store_dir_remove(folder);
}
END_TEST

/* ---- damage ---- */

static struct sums *
begin(struct disk *d, enum cipher cipher)
{
	memory = 8u << 20;
	base_folder = NULL;
	base_bytes = 0;
	keys = (struct coding_keys){ .cipher = cipher };
	if (cipher != CIPHER_NONE)
		store_coding_key(&keys, "key");
	return (must_open(d));
}

struct files {
	unsigned count;
	size_t largest, flip; /* `flip` is the number of a bit in the largest file. */
	uint8_t start[2 * SUMS_PAGE];
};

static void
list_file(void *arg, const char *path, uint8_t *data, size_t n)
{
	struct files *f = arg;

	(void)path;
	f->count++;
	if (n > f->largest && n >= sizeof(f->start)) {
		f->largest = n;
		memcpy(f->start, data, sizeof(f->start));
	}
}

static struct files
files_of(struct disk *d)
{
	struct files f = { .count = 0 };

	disk_memory_each(d, list_file, &f);
	return (f);
}

static void
flip_bit(void *arg, const char *path, uint8_t *data, size_t n)
{
	const struct files *f = arg;

	(void)path;
	if (n == f->largest)
		data[f->flip / 8 % n] ^= (uint8_t)(1u << f->flip % 8);
}

/* No answer is wrong, even before the index is verified. */
START_TEST(damage_of_a_part_faults_38)
{
	struct seed seed = seed_start("sums damage");
	struct list *l = calloc(1, sizeof(*l));
	unsigned flips = getenv("NATSD_LONG") != NULL ? 3000 : (_i == CIPHER_NONE ? 150 : 30) / unit_step(3);
	struct disk *d = disk_memory(64u << 20);
	struct sums *t = begin(d, (enum cipher)_i);
	struct sums_point p;
	struct files files;
	char text[500];

	for (unsigned round = 1; round <= 8; round++)
		write_some(t, l, &seed, round);
	sums_close(t);
	for (files = files_of(d); flips > 0; flips--) {
		struct disk *copy = disk_memory_copy(d);

		files.flip = (size_t)seed_next(&seed);
		disk_memory_each(copy, flip_bit, &files);
		t = must_open(copy);
		for (unsigned i = 0; i < SUBJECTS && sums_point(t, uid_of(0), &p) == RESULT_OK; i += 3) {
			struct sum sum = { .last = 0 };

			if (sums_find(t, uid_of(0), subject(i, text), &sum) != RESULT_ERROR && sum.last != l->last[0][i])
				ck_abort_msg("bit %zu: subject %u is wrong", files.flip, i);
		}
		sums_close(t);
		disk_free(copy);
	}
	free(l);
	disk_free(d);
}
END_TEST

/* The first `count` subjects and the point say the round. */
static int
write_round(struct sums *t, uint64_t uid, unsigned count, uint64_t round, bool clear)
{
	struct buf b = BUF_INIT(1u << 30);
	struct sums_batch batch = { .uid = uid, .sums = &b, .clear = clear, .point = { round, count, 1 } };
	char text[500];
	int result = 0;

	for (unsigned i = 0; i < count; i++)
		result |= sums_put(&b, subject(i, text), &(struct sum){ .first = 1, .last = round, .count = 1 });
	ck_assert_int_eq(result, 0);
	result = sums_write(t, &batch, 1, NULL);
	buf_free(&b);
	return (result);
}

/* Returns the round of which the stream has all, or 0 for an unknown stream. */
static uint64_t
round_of(struct sums *t, uint64_t uid)
{
	struct sums_point p = { .commit = 0 };
	struct sum sum;
	char text[500];

	if (sums_point(t, uid, &p) == RESULT_NONE)
		return (0);
	ck_assert_int_eq(sums_verify(t, uid, UINT32_MAX), RESULT_OK);
	for (unsigned i = 0; i < p.subjects; i += 97)
		if (sums_find(t, uid, subject(i, text), &sum) != RESULT_OK || sum.last != p.commit)
			ck_abort_msg("subject %u is wrong", i);
	return (p.commit);
}

START_TEST(damage_that_a_merge_meets_stays_with_its_stream)
{
	struct disk *d = disk_memory(64u << 20);
	struct sums *t = begin(d, CIPHER_NONE);
	struct sums_point p;
	struct files files;
	struct sum sum;

	ck_assert(write_round(t, 1, 300, 1, false) == 0 && write_round(t, 2, 300, 1, false) == 0);
	files = files_of(d);
	files.flip = 8 * (2 * SUMS_PAGE + 100);
	disk_memory_each(d, flip_bit, &files);
	for (unsigned round = 2; round < 6; round++) {
		ck_assert(write_round(t, 3, 3000, round, false) == 0 && write_round(t, 1, 1, round, false) == 0);
		ck_assert_int_eq(sums_find(t, 1, STR("s.1.1"), &sum), RESULT_ERROR);
		sums_close(t);
		t = must_open(d);
		ck_assert(sums_point(t, 1, &p) == RESULT_ERROR && round_of(t, 2) == 1);
	}
	ck_assert(write_round(t, 1, 300, 6, true) == 0 && round_of(t, 1) == 6);
	sums_close(t);
	disk_free(d);
}
END_TEST

/* ---- failures of the disk ---- */

#define FAULT_ROUNDS 4u

static uint64_t last_written;

static void
cut_power(void *arg, struct disk *d)
{
	struct choice choice = choice_seed(seed_next(arg));
	struct disk *image = disk_memory_image(d, &choice);
	struct sums *t = must_open(image);

	ck_assert_uint_ge(round_of(t, 1), last_written);
	ck_assert_uint_eq(round_of(t, 2), 1);
	sums_close(t);
	disk_free(image);
}

/* The first pass has no failure, and a power cut before every change of the disk. */
START_TEST(each_change_may_fail_or_be_cut_off)
{
	struct seed seed = seed_start("sums faults");
	bool hit = true;

	for (uint64_t nth = 0; hit; nth++) {
		struct disk *below = disk_memory(64u << 20), *d = disk_faulty(below);
		struct sums *t = begin(d, CIPHER_NONE);

		ck_assert_int_eq(write_round(t, 2, 10, 1, false), 0);
		last_written = 0;
		disk_memory_on_change(below, nth == 0 ? cut_power : NULL, &seed);
		disk_faulty_plan(d, &(struct fault_plan){ .what = FAULT_ERROR, .error = EIO, .nth = nth,
		    .kinds = FAULT_CHANGES | 1u << DISK_CALL_OPEN, .for_good = _i == 1 });
		for (unsigned round = 1; round <= FAULT_ROUNDS; round++) {
			if (write_round(t, 1, 3000, round, false) == 0)
				last_written = round;
			ck_assert_uint_eq(round_of(t, 1), last_written);
			cut_power(&seed, below);
		}
		ck_assert(_i == 1 || last_written >= FAULT_ROUNDS - 1);
		hit = nth == 0 || disk_faulty_hit(d);
		sums_close(t);
		disk_free(d);
		disk_free(below);
	}
}
END_TEST

START_TEST(a_removal_on_a_full_disk_is_made_up_for)
{
	struct disk *d = disk_memory(64u << 20);
	struct sums *t = begin(d, CIPHER_NONE);

	ck_assert_int_eq(write_round(t, 1, 40000, 1, false), 0);
	disk_memory_set_capacity(d, 0);
	sums_remove(t, 1);
	disk_memory_set_capacity(d, 64u << 20);
	(void)sums_is_untidy(t);
	ck_assert(sums_is_untidy(t));
	while (sums_tidy(t, false) == RESULT_AGAIN)
		;
	ck_assert_uint_eq(round_of(t, 1), 0);
	ck_assert(files_of(d).count == 1 && files_of(d).largest == 2 * SUMS_PAGE);
	sums_close(t);
	disk_free(d);
}
END_TEST

/* ---- erasing ---- */

#define ERASABLE 3000u

/* Long keys make a deep tree.  The word between the dots belongs to ten neighbours. */
static struct str
erasable(unsigned i, char text[500])
{
	return ((struct str){ text, (size_t)snprintf(text, 500, "%c.w%04uw.%0*u", 'a' + i / 700, i / 10, i % 7 == 0 ? 420 : 90, i) });
}

static void
write_erasable(struct sums *t, const uint64_t *lasts, unsigned from, unsigned to, unsigned step)
{
	struct buf b = BUF_INIT(1u << 30);
	char text[500];

	for (unsigned i = from; i < to; i += step)
		ck_assert_int_eq(sums_put(&b, erasable(i, text), &(struct sum){ .first = 1, .last = lasts[i], .count = lasts[i] != 0 }), 0);
	ck_assert_int_eq(sums_write(t, &(struct sums_batch){ .uid = 1, .sums = &b, .point.commit = 1 }, 1, NULL), 0);
	buf_free(&b);
}

/* Returns whether all runs had to be merged. */
static bool
erase_keys(struct sums *t, unsigned from, unsigned to)
{
	struct sums_erasure e = { .keys = BUF_INIT(1u << 20) };
	char text[500], room[SUMS_KEY_MAX];

	for (unsigned i = from; i < to; i++) {
		struct str key = sums_key(erasable(i, text), room);
		struct wr out = wr_of(buf_room(&e.keys, 2 + key.n), 2 + key.n);

		wr_str16(&out, key);
		e.keys.len += wr_len(&out);
	}
	ck_assert_int_eq(sums_erase(t, 1, &e), RESULT_OK);
	buf_free(&e.keys);
	return (e.unknown);
}

/* A page has a key in two parts, so they are put together. */
static void
must_lack(void *word, const char *path, uint8_t *data, size_t n)
{
	for (const uint8_t *page = data + SUMS_PAGE; page < data + n; page += SUMS_PAGE)
		for (unsigned i = 0; (page[0] == PAGE_LEAF || page[0] == PAGE_BRANCH) && i < page_count(page); i++) {
			struct str prefix = page_prefix(page), rest = page_pair(page, i).key;
			char key[2 * SUMS_PAGE + 1];

			if (rest.p != NULL && prefix.n <= SUMS_KEY_MAX && /* else it is a page of a Bloom filter */
			    snprintf(key, sizeof(key), STR_FMT STR_FMT, STR_ARG(prefix), STR_ARG(rest)) > 0 && strstr(key, word) != NULL)
				ck_abort_msg("%s has %.20s", path, key);
		}
}

static void
must_have_erasable(struct sums *t, const uint64_t *lasts)
{
	struct counting all = { .prefix = STR_NONE };
	uint64_t count = 0;
	char text[500];

	for (unsigned i = 0; i < ERASABLE; i++) {
		struct sum sum = { .last = 0 };
		enum result found = sums_find(t, 1, erasable(i, text), &sum);

		if (found != (lasts[i] == 0 ? RESULT_NONE : RESULT_OK) || sum.last != lasts[i])
			ck_abort_msg("subject %u is wrong", i);
		count += lasts[i] != 0;
	}
	ck_assert(sums_each_from(t, 1, all.prefix, &(struct sums_cursor){ .n = 0 }, count_one, &all) == RESULT_OK);
	ck_assert_uint_eq(all.seen, count);
}

/* All subjects go, ten at a time, in a random order or from the front.  The last index is sealed. */
START_TEST(erased_keys_leave_all_pages_and_the_others_stay)
{
	struct seed seed = seed_start("sums erasure");
	struct disk *d = disk_memory(64u << 20);
	struct sums *t = begin(d, _i == 2 ? CIPHER_AES : CIPHER_NONE);
	unsigned groups = ERASABLE / 10, first = _i == 1 ? 0 : seed_below(&seed, groups), merges = 0;
	uint64_t lasts[ERASABLE];
	char word[16];

	for (unsigned i = 0; i < ERASABLE; i++)
		lasts[i] = 1;
	write_erasable(t, lasts, 0, ERASABLE, 1);
	write_erasable(t, lasts, 0, ERASABLE, 3);
	ck_assert(!erase_keys(t, 0, 100)); /* They have messages. */
	for (unsigned n = 0; n < groups; n++) {
		unsigned group = (first + n * (_i == 1 ? 1 : 127)) % groups;

		memset(&lasts[10 * group], 0, 10 * sizeof(*lasts));
		write_erasable(t, lasts, 10 * group, 10 * group + 10, 1);
		merges += erase_keys(t, 10 * group, 10 * group + 10);
		(void)snprintf(word, sizeof(word), "w%04u", group);
		if (_i != 2)
			disk_memory_each(d, must_lack, word);
		if (n % 50 == 0) {
			sums_close(t);
			t = must_open(d);
		}
		if (n % 25 == 0 || n + 1 == groups)
			must_have_erasable(t, lasts);
	}
	ck_assert_uint_lt(merges, groups / 10);
	sums_close(t);
	disk_free(d);
}
END_TEST

/* ---- the base ---- */

static struct disk *
disk_with_base(void)
{
	static char folder[sizeof(STORE_DIR_INIT)];

	memcpy(folder, STORE_DIR_INIT, sizeof(folder));
	ck_assert_ptr_nonnull(base_folder = store_dir_make(folder));
	keys = (struct coding_keys){ .cipher = CIPHER_NONE };
	memory = 1u << 20;
	base_bytes = 64u << 10;
	return (store_dir_open(folder));
}

static struct sums *
reopen(struct sums *t, struct disk *d)
{
	sums_close(t);
	return (must_open(d));
}

static void
end_with_base(struct sums *t, struct disk *d)
{
	sums_close(t);
	disk_free(d);
	store_dir_remove(base_folder);
}

/* Stream 1 is only in the base when the writes of stream 2 make runs. */
START_TEST(the_base_keeps_its_sums_if_a_run_fails)
{
	bool hit = true;

	for (uint64_t nth = 1; hit; nth++) {
		struct disk *below = disk_with_base(), *d = disk_faulty(below);
		struct sums *t = must_open(d);
		uint64_t written = 0;

		disk_faulty_plan(d, &(struct fault_plan){ .what = FAULT_ERROR, .error = EIO, .nth = nth,
		    .kinds = FAULT_CHANGES, .for_good = true });
		for (unsigned round = 1; round <= 2; round++) {
			ck_assert_int_eq(write_round(t, 1, 10, round, false), 0);
			written = write_round(t, 2, 1000, round, false) == 0 ? round : written;
			ck_assert(round_of(t, 1) == round && round_of(t, 2) == written);
		}
		hit = disk_faulty_hit(d);
		t = reopen(t, below);
		ck_assert(round_of(t, 1) == 2 && round_of(t, 2) == written);
		disk_free(d);
		end_with_base(t, below);
	}
}
END_TEST

START_TEST(a_small_write_clears_and_removes_in_runs_too)
{
	struct disk *d = disk_with_base();
	struct sums *t = must_open(d);

	for (unsigned uid = 1; uid <= 4; uid++)
		ck_assert_int_eq(write_round(t, uid, uid <= 2 ? 1000 : 20, 1, false), 0);
	for (unsigned uid = 4; uid > 0; uid -= 2) {
		sums_remove(t, uid);
		ck_assert_int_eq(write_round(t, uid - 1, 5, 2, true), 0);
		t = reopen(t, d);
		ck_assert(round_of(t, uid) == 0 && round_of(t, uid - 1) == 2);
	}
	end_with_base(t, d);
}
END_TEST

START_TEST(the_base_and_the_runs_do_not_count_alone)
{
	struct disk *d = disk_with_base();
	struct sums *t = must_open(d);

	ck_assert(write_round(t, 1, 1000, 1, false) == 0 && write_round(t, 2, 5, 1, false) == 0);
	ck_assert_int_eq(disk_unlink(d, DISK_ROOT, _i == 0 ? "data.mdb" : run_name(1).text), 0);
	t = reopen(t, d);
	ck_assert(round_of(t, 1) == 0 && round_of(t, 2) == 0);
	ck_assert_int_eq(disk_open(d, DISK_ROOT, run_name(1).text, DISK_READ), -1);
	end_with_base(t, d);
}
END_TEST

/* ---- bytes ---- */

/* FORMAT shows these bytes, which earlier releases also read and write. */
START_TEST(worked_bytes_of_the_base)
{
	static const uint8_t pair[44] = { 0x11, 0x22, 0x33, 0x44, 0x55, 0x66, 0x77, 0x88, 1, 'a', '.', 'b',
		7, [20] = 9, [28] = 2, [36] = 0xb6, 0x23, 0x5e, 0xd2, 0xab, 0x92, 0xb0, 0xee };
	struct disk *d = disk_with_base();
	struct sums *t = must_open(d);
	struct buf b = BUF_INIT(1000);
	uint8_t *file = malloc(1u << 20);
	int handle = disk_open(d, DISK_ROOT, "data.mdb", DISK_READ);
	ssize_t n;

	ck_assert_int_eq(sums_put(&b, STR("a.b"), &(struct sum){ .first = 7, .last = 9, .count = 2 }), 0);
	ck_assert_int_eq(sums_write(t, &(struct sums_batch){ .uid = 0x1122334455667788, .sums = &b }, 1, NULL), 0);
	n = disk_read(d, handle, file, 1u << 20, 0);
	ck_assert(n > 0 && memmem(file, (size_t)n, pair, sizeof(pair)) != NULL);
	disk_close(d, handle);
	free(file);
	buf_free(&b);
	end_with_base(t, d);
}
END_TEST

/* So no key can run out of nonces. */
START_TEST(each_run_has_its_own_key)
{
	struct disk *d = disk_memory(1u << 20);
	struct sums *t = begin(d, CIPHER_AES);
	struct page_coding coding[2];

	for (unsigned i = 0; i < 2; i++) {
		ck_assert_int_eq(write_round(t, 1, 1, 1, false), 0);
		ck_assert_int_eq(page_coding_init(&coding[i], &keys, files_of(d).start + sizeof(RUN_MAGIC)), 0);
	}
	ck_assert(memcmp(coding[0].key.bytes, coding[1].key.bytes, CODING_SECRET) != 0);
	sums_close(t);
	disk_free(d);
}
END_TEST

START_TEST(a_damaged_bloom_filter_hides_no_key)
{
	uint8_t line[BLOOM_LINE] = { 0 };
	const uint64_t hash = 0x123456789abcdef;

	bloom_add(line, hash);
	bloom_finish(line, 1);
	ck_assert(bloom_excludes(line, 1, ~hash) && !bloom_excludes(line, 2, ~hash));
	for (unsigned bit = 0; bit < 8 * BLOOM_LINE; bit++) {
		ck_assert(!bloom_excludes(line, 1, hash));
		line[bit / 8] &= (uint8_t)~(1u << bit % 8);
	}
}
END_TEST

/* Those that natsd-js/store/FORMAT shows. */
START_TEST(worked_bytes)
{
	static const uint8_t leaf[] = { 1, 2, 10, 0, 15, 0, 20, 0, 'a', '.', 3, 'b', 7, 2, 8, 3, 'c', 8, 0, 4, 0 };
	struct disk *d = disk_memory(1u << 20);
	struct sums *t = begin(d, CIPHER_NONE);
	struct buf b = BUF_INIT(1000);

	ck_assert_int_eq(sums_put(&b, STR("a.b"), &(struct sum){ .first = 7, .last = 7, .count = 1 }), 0);
	ck_assert_int_eq(sums_put(&b, STR("a.c"), &(struct sum){ .first = 8, .last = 8, .count = 1 }), 0);
	ck_assert_int_eq(sums_put(&b, STR("a.b"), &(struct sum){ .first = 7, .last = 9, .count = 2 }), 0);
	ck_assert_int_eq(sums_write(t, &(struct sums_batch){ .uid = 1, .sums = &b }, 1, NULL), 0);
	ck_assert(memcmp(files_of(d).start + SUMS_PAGE, leaf, sizeof(leaf)) == 0);
	buf_free(&b);
	sums_close(t);
	disk_free(d);
}
END_TEST

UNIT_MAIN("store_sums",
    tcase_add_test(tc, worked_bytes);
    tcase_add_test(tc, worked_bytes_of_the_base);
    tcase_add_test(tc, the_base_keeps_its_sums_if_a_run_fails);
    tcase_add_test(tc, a_small_write_clears_and_removes_in_runs_too);
    tcase_add_loop_test(tc, the_base_and_the_runs_do_not_count_alone, 0, 2);
    tcase_add_loop_test(tc, parts_are_one_index, 0, 4);
    tcase_add_loop_test(tc, damage_of_a_part_faults_38, 0, CIPHERS);
    tcase_add_test(tc, damage_that_a_merge_meets_stays_with_its_stream);
    tcase_add_loop_test(tc, each_change_may_fail_or_be_cut_off, 0, 2);
    tcase_add_test(tc, a_removal_on_a_full_disk_is_made_up_for);
    tcase_add_loop_test(tc, erased_keys_leave_all_pages_and_the_others_stay, 0, 3);
    tcase_add_test(tc, each_run_has_its_own_key);
    tcase_add_test(tc, a_damaged_bloom_filter_hides_no_key);)
