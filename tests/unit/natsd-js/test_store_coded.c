/*
 * The disk on which files are compressed and sealed, beside one whose bytes are plain.
 */
#include "config.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/disk/disk_coded.h"
#include "tests/support/disk_faulty.h"
#include "tests/unit/natsd-js/any_disk.h"
#include "tests/unit/seed.h"
#include "tests/unit/unit.h"

struct way {
	enum cipher cipher;
	enum disk_open how;
};
static const struct way ways[] = { { CIPHER_NONE, DISK_CREATE_PACKED }, { CIPHER_AES, DISK_CREATE },
	{ CIPHER_AES, DISK_CREATE_PACKED }, { CIPHER_CHACHA, DISK_CREATE_PACKED } };

static struct disk *
coded(struct disk *below, enum cipher cipher, const char *key, const char *previous)
{
	struct coding_keys keys = { .cipher = cipher };
	struct disk *d;

	if (cipher != CIPHER_NONE)
		ck_assert_int_eq(coding_keys_add(&keys, str_of(key), NULL), 0);
	if (previous != NULL)
		ck_assert_int_eq(coding_keys_add(&keys, str_of(previous), NULL), 0);
	d = disk_coded(below, &keys);
	ck_assert_ptr_nonnull(d);
	disk_coded_look(d);
	return (d);
}

static bool
is_long(void)
{
	return (getenv("NATSD_LONG") != NULL);
}

/* ---- a file beside its model ---- */

#define MODEL_MAX (1u << 20)

struct model {
	uint8_t now[MODEL_MAX];
	uint64_t size;
	uint8_t safe[MODEL_MAX]; /* what a power cut must leave; where `loose` is not set */
	bool loose[MODEL_MAX];
	uint64_t safe_size;
};

static struct model m;
static uint8_t bytes[MODEL_MAX];

/* Text that shrinks, or none. */
static void
fill(struct seed *s, uint8_t *p, size_t n)
{
	bool noise = seed_below(s, 3) == 0;
	uint64_t x = seed_next(s), byte;

	for (size_t i = 0; i < n; i++) {
		if (noise && i % 8 == 0)
			x = seed_next(s);
		byte = noise ? x >> i % 8 * 8 : 'a' + (x + i / 7) % 23;
		p[i] = (uint8_t)(byte & 0xff);
	}
}

static void
model_put(uint64_t at, size_t n)
{
	memcpy(m.now + at, bytes, n);
	if (at + n > m.size)
		m.size = at + n;
	memset(m.loose + at, true, n);
}

static void
model_cut(uint64_t size)
{
	memset(m.now + size, 0, MODEL_MAX - size);
	memset(m.loose + size, true, MODEL_MAX - size);
	m.size = size;
}

static void
model_sync(void)
{
	memcpy(m.safe, m.now, sizeof(m.safe));
	memset(m.loose, false, sizeof(m.loose));
	m.safe_size = m.size;
}

static void
must_read(struct disk *d, int h, uint64_t at, size_t n)
{
	size_t want = at >= m.size ? 0 : m.size - at < n ? (size_t)(m.size - at) : n;
	ssize_t got = disk_read(d, h, bytes, n, at);

	ck_assert_int_eq(got, (ssize_t)want);
	for (size_t i = 0; i < want; i++)
		if (bytes[i] != m.now[at + i])
			ck_abort_msg("byte %zu is %02x, not %02x", (size_t)at + i, bytes[i],
			    m.now[at + i]);
}

static void
must_equal(struct disk *d, int h)
{
	uint64_t size;

	ck_assert_int_eq(disk_size(d, h, &size), 0);
	ck_assert_uint_eq(size, m.size);
	must_read(d, h, 0, MODEL_MAX);
}

/* Appended most times; else ahead of a hole, or over what is there. */
static int
random_write(struct seed *s, struct disk *d, int h)
{
	size_t n = 1 + seed_below(s, seed_below(s, 20) == 0 ? 150000 : 600);
	uint64_t at = m.size;

	if (seed_below(s, 6) == 0)
		at = seed_below(s, (unsigned)m.size + 5000);
	if (at + n > MODEL_MAX)
		return (0);
	fill(s, bytes, n);
	model_put(at, n);
	return (disk_write_all(d, h, bytes, n, at));
}

static int
random_erase(struct seed *s, struct disk *d, int h)
{
	size_t n = 1 + seed_below(s, 300);
	uint64_t at;

	if (m.size <= n)
		return (0);
	at = seed_below(s, (unsigned)(m.size - n));
	memset(bytes, 0, n);
	memcpy(m.now + at, bytes, n);
	if (disk_erase(d, h, bytes, n, at) != 0) {
		memset(m.loose + at, true, n);
		return (-1);
	}
	memcpy(m.safe + at, bytes, n);
	return (0);
}

START_TEST(as_a_plain_one)
{
	struct seed s = seed_start("as_a_plain_one");
	struct disk *memory = any_disk(256u << 20);
	struct disk *d = coded(memory, ways[_i].cipher, "k", NULL);
	int h = disk_open(d, DISK_ROOT, "f", ways[_i].how), other;

	memset(&m, 0, sizeof(m));
	ck_assert_int_ge(h, 0);
	other = disk_open(d, DISK_ROOT, "f", DISK_WRITE);
	for (unsigned turn = is_long() ? 100000 : 1500; turn > 0; turn--) {
		int which = seed_below(&s, 2) == 0 ? h : other;

		switch (seed_below(&s, 100)) {
		case 0:
			model_cut(seed_below(&s, 8) == 0 ? 0 : seed_below(&s, (unsigned)m.size + 999));
			ck_assert_int_eq(disk_truncate(d, which, m.size), 0);
			break;
		case 1:
			disk_close(d, h);
			h = disk_open(d, DISK_ROOT, "f", DISK_WRITE);
			ck_assert_int_ge(h, 0);
			break;
		case 2:
			must_equal(d, which);
			break;
		case 3:
			ck_assert_int_eq(random_erase(&s, d, which), 0);
			break;
		default:
			if (seed_below(&s, 2) == 0)
				ck_assert_int_eq(random_write(&s, d, which), 0);
			else
				must_read(d, which, seed_below(&s, (unsigned)m.size + 100),
				    1 + seed_below(&s, 70000));
		}
	}
	must_equal(d, h);
	must_equal(d, other);
	disk_close(d, h);
	disk_close(d, other);
	disk_free(d);
	disk_free(memory);
}
END_TEST

/* ---- power cuts ---- */

static struct seed cut_seed;
static enum cipher cut_cipher;
static unsigned cuts, changes_per_cut;

/* Before every change of the disk below: what was synced is there, whatever the cut takes. */
static void
cut(void *arg, struct disk *memory)
{
	struct choice c = choice_seed(seed_next(&cut_seed));
	struct disk *image, *d;
	static uint8_t found[MODEL_MAX];
	ssize_t got;
	int h;

	(void)arg;
	if (seed_below(&cut_seed, changes_per_cut) != 0)
		return;
	image = any_disk_image(memory, &c);
	d = coded(image, cut_cipher, "k", NULL);
	h = disk_open(d, DISK_ROOT, "f", DISK_READ);
	ck_assert_int_ge(h, 0);
	memset(found, 0, sizeof(found));
	got = disk_read(d, h, found, sizeof(found), 0);
	ck_assert_int_ge(got, 0);
	for (uint64_t i = 0; i < m.safe_size; i++)
		if (!m.loose[i] && found[i] != m.safe[i])
			ck_abort_msg("byte %zu is %02x, not %02x", (size_t)i, found[i], m.safe[i]);
	disk_close(d, h);
	disk_free(d);
	disk_free(image);
	cuts++;
}

/* Changes a new file for so many turns, and cuts the power at about one change in `one_in`. */
static void
cut_history(struct seed *s, const struct way *way, unsigned turns, unsigned one_in)
{
	struct disk *memory = any_disk(256u << 20);
	struct disk *d = coded(memory, way->cipher, "k", NULL);
	int h = disk_open(d, DISK_ROOT, "f", way->how);

	memset(&m, 0, sizeof(m));
	cuts = 0;
	changes_per_cut = one_in;
	cut_seed = *s;
	cut_cipher = way->cipher;
	ck_assert_int_eq(disk_sync(d, h), 0);
	ck_assert_int_eq(disk_sync(d, DISK_ROOT), 0);
	any_disk_on_change(memory, cut, NULL);
	for (unsigned turn = turns; turn > 0; turn--) {
		unsigned what = seed_below(s, 12);

		if (what == 0) {
			/* While it goes on the bytes may be those before or behind. */
			size_t n = 1 + seed_below(s, 300);
			uint64_t at = m.size <= n ? 0 : seed_below(s, (unsigned)(m.size - n));

			if (m.size <= n)
				continue;
			memset(bytes, 0, n);
			memset(m.loose + at, true, n);
			memset(m.now + at, 0, n);
			ck_assert_int_eq(disk_erase(d, h, bytes, n, at), 0);
		} else if (what < 5) {
			ck_assert_int_eq(disk_sync(d, h), 0);
			model_sync();
		} else {
			ck_assert_int_eq(random_write(s, d, h), 0);
		}
	}
	any_disk_on_change(memory, NULL, NULL);
	must_equal(d, h);
	ck_assert_uint_gt(cuts, 10);
	disk_close(d, h);
	disk_free(d);
	disk_free(memory);
}

/* Each cut copies and reads the whole file, which grows with every turn, so the longest history has the fewest. */
START_TEST(power_cuts)
{
	struct seed s = seed_start("power_cuts");

	cut_history(&s, &ways[_i], 250, 8);
	if (!is_long())
		return;
	for (unsigned i = 0; i < 20; i++)
		cut_history(&s, &ways[_i], 1000, 8);
	cut_history(&s, &ways[_i], 20000, 400);
}
END_TEST

/* ---- faults ---- */

static bool
write_some(struct disk *d, uint64_t seed)
{
	struct seed s = { .state = seed };
	int h = disk_open(d, DISK_ROOT, "f", DISK_CREATE);
	bool good = h >= 0;

	memset(&m, 0, sizeof(m));
	for (unsigned i = 0; i < 12 && good; i++) {
		good = random_write(&s, d, h) == 0 && (i % 3 != 0 || disk_sync(d, h) == 0);
		if (good && i % 5 == 4)
			good = random_erase(&s, d, h) == 0;
		if (good)
			model_sync();
	}
	disk_close(d, h);
	return (good);
}

/* The n-th call of any kind fails, above and below: it says so, and what was there before is there. */
START_TEST(each_call_fails)
{
	static const enum fault faults[] = { FAULT_ERROR, FAULT_SHORT, FAULT_HALF_ERROR };
	struct seed s = seed_start("each_call_fails");
	uint64_t seed = seed_next(&s);
	bool good = false;

	for (unsigned nth = 1; !good; nth++) {
		struct fault_plan plan = { .what = faults[_i], .error = EIO, .nth = nth,
			.kinds = FAULT_ALL_CALLS };
		struct disk *memory = any_disk(64u << 20), *faulty = disk_faulty(memory);
		struct disk *d = coded(faulty, CIPHER_CHACHA, "k", NULL);
		int h;

		disk_faulty_plan(faulty, &plan);
		good = write_some(d, seed);
		ck_assert(good || disk_faulty_hit(faulty));
		if (faults[_i] == FAULT_SHORT && disk_faulty_hit(faulty))
			good = false;
		plan.nth = 0;
		disk_faulty_plan(faulty, &plan);
		h = disk_open(d, DISK_ROOT, "f", DISK_READ);
		if (h >= 0) {
			ck_assert_int_ge(disk_read(d, h, bytes, sizeof(bytes), 0), 0);
			for (uint64_t i = 0; i < m.safe_size; i++)
				if (!m.loose[i] && bytes[i] != m.safe[i])
					ck_abort_msg("byte %zu is %02x, not %02x", (size_t)i, bytes[i],
					    m.safe[i]);
		} else {
			ck_assert_int_eq(errno, ENOENT);
		}
		disk_close(d, h);
		disk_free(d);
		disk_free(faulty);
		disk_free(memory);
		ck_assert_uint_lt(nth, 2000);
	}
}
END_TEST

/* ---- damage ---- */

struct spot {
	uint64_t at;
	unsigned bit;
	size_t size;
	const uint8_t *needle; /* which must not be in the file */
	size_t n;
};

static void
flip(void *arg, const char *name, uint8_t *data, size_t n)
{
	struct spot *spot = arg;

	(void)name;
	spot->size = n;
	if (spot->at < n)
		data[spot->at] ^= (uint8_t)(1u << spot->bit);
}

/* Any bit: the bytes are right, or zeros, and not many are. */
START_TEST(damage_is_zeros)
{
	struct seed s = seed_start("damage_is_zeros");
	struct disk *memory = any_disk(16u << 20), *d = coded(memory, CIPHER_AES, "k", NULL);
	int h = disk_open(d, DISK_ROOT, "f", DISK_CREATE);
	struct spot spot = { .at = UINT64_MAX };

	memset(&m, 0, sizeof(m));
	for (unsigned i = 0; i < 300; i++) {
		size_t n = 50 + seed_below(&s, 700);

		fill(&s, bytes, n);
		for (size_t k = 0; k < n; k++)
			bytes[k] |= 1; /* no zeros */
		ck_assert_int_eq(disk_write_all(d, h, bytes, n, m.size), 0);
		model_put(m.size, n);
	}
	disk_close(d, h);
	any_disk_each(memory, flip, &spot);
	for (unsigned i = 0; i < (is_long() ? 100000 : 1500); i++) {
		size_t zeros = 0;

		spot.at = i < 64 ? i : i < 128 ? 4032 + i : seed_below(&s, (unsigned)spot.size);
		spot.bit = seed_below(&s, 8);
		any_disk_each(memory, flip, &spot);
		h = disk_open(d, DISK_ROOT, "f", DISK_READ);
		ck_assert_int_ge(h, 0);
		memset(bytes, 0, m.size);
		ck_assert_int_ge(disk_read(d, h, bytes, m.size, 0), 0);
		for (size_t k = 0; k < m.size; k++) {
			if (bytes[k] != m.now[k] && bytes[k] != 0)
				ck_abort_msg("byte %zu is %02x, not %02x", k, bytes[k], m.now[k]);
			zeros += bytes[k] == 0;
		}
		ck_assert_uint_le(zeros, 750);
		disk_close(d, h);
		any_disk_each(memory, flip, &spot);
	}
	disk_free(d);
	disk_free(memory);
}
END_TEST

static void
search(void *arg, const char *name, uint8_t *data, size_t n)
{
	struct spot *spot = arg;

	(void)name;
	spot->size = n;
	if (memmem(data, n, spot->needle, spot->n) != NULL)
		ck_abort_msg("it is in the file");
}

/* What was written over does not show when that which hides it is damaged. */
START_TEST(damage_shows_nothing_older)
{
	struct disk *memory = any_disk(16u << 20), *d = coded(memory, CIPHER_AES, "k", NULL);
	int h = disk_open(d, DISK_ROOT, "f", DISK_CREATE);
	struct spot spot = { .at = UINT64_MAX };

	memset(bytes, 'a', 200);
	ck_assert_int_eq(disk_write_all(d, h, bytes, 200, 0), 0);
	memset(bytes, 'b', 200);
	ck_assert_int_eq(disk_write_all(d, h, bytes, 200, 0), 0);
	disk_close(d, h);
	any_disk_each(memory, flip, &spot);
	for (spot.at = 0; spot.at < spot.size; spot.at++) {
		any_disk_each(memory, flip, &spot);
		h = disk_open(d, DISK_ROOT, "f", DISK_READ);
		memset(bytes, 0, 200);
		ck_assert_int_ge(disk_read(d, h, bytes, 200, 0), 0);
		ck_assert_msg(memchr(bytes, 'a', 200) == NULL, "a flip at %u", (unsigned)spot.at);
		disk_close(d, h);
		any_disk_each(memory, flip, &spot);
	}
	disk_free(d);
	disk_free(memory);
}
END_TEST

/* Without a cipher it can be looked for. */
START_TEST(erased_is_gone)
{
	struct disk *memory = any_disk(16u << 20), *d = coded(memory, CIPHER_NONE, NULL, NULL);
	int h = disk_open(d, DISK_ROOT, "f", DISK_CREATE_PACKED);
	struct seed s = { .state = 5 };
	uint8_t secret[64], text[5000], zeros[64] = { 0 };
	struct spot spot = { .needle = secret, .n = 20 };

	for (size_t i = 0; i < sizeof(secret); i++)
		secret[i] = (uint8_t)seed_next(&s);
	for (size_t i = 0; i < sizeof(text); i++)
		text[i] = (uint8_t)seed_next(&s);
	memcpy(text + 777, secret, sizeof(secret));
	ck_assert_int_eq(disk_write_all(d, h, text, sizeof(text), 0), 0);
	/* What an unfinished write left stands there, too, under what came later. */
	ck_assert_int_eq(disk_write_all(d, h, text, sizeof(text), 0), 0);
	ck_assert_int_eq(disk_write_all(d, h, text, 700, 5000), 0);
	ck_assert_int_eq(disk_erase(d, h, zeros, sizeof(zeros), 777), 0);
	any_disk_each(memory, search, &spot);
	memset(text + 777, 0, sizeof(secret));
	ck_assert_int_eq(disk_read_all(d, h, bytes, 5700, 0), 0);
	ck_assert_int_eq(memcmp(bytes, text, sizeof(text)), 0);
	disk_close(d, h);
	disk_free(d);
	disk_free(memory);
}
END_TEST

/* ---- keys ---- */

static void
remember(void *arg, const char *name, uint8_t *data, size_t n)
{
	uint64_t *sum = arg;

	(void)name;
	for (size_t i = 0; i < n; i++)
		*sum = *sum * 31 + data[i];
}

/* Whatever a crash left of the last frame, what the next life writes behind it is found by the one after. */
START_TEST(a_torn_frame_keeps_its_place)
{
	const struct way *w = &ways[_i];
	uint64_t begin, end;
	struct seed s;
	struct disk *below, *d;
	int h, raw;

	for (unsigned cut = 8, more = 1; more != 0; cut += 41) {
		memset(&m, 0, sizeof(m));
		s.state = 5;
		below = any_disk(16u << 20);
		d = coded(below, w->cipher, "key", NULL);
		h = disk_open(d, DISK_ROOT, "file", w->how);
		raw = disk_open(below, DISK_ROOT, "file", DISK_WRITE);
		for (unsigned i = 0; i < 4; i++) {
			size_t n = i == 1 ? 3000 : 150;

			fill(&s, bytes, n);
			ck_assert_int_eq(disk_size(below, raw, &begin), 0);
			ck_assert_int_eq(disk_write_all(d, h, bytes, n, m.size), 0);
			ck_assert_int_eq(disk_size(below, raw, &end), 0);
			if (i != 1) {
				model_put(m.size, n);
				continue;
			}
			more = end - begin > cut + 41;
			ck_assert_int_eq(disk_truncate(below, raw, end - cut), 0);
			disk_close(d, h);
			disk_free(d);
			d = coded(below, w->cipher, "key", NULL);
			h = disk_open(d, DISK_ROOT, "file", DISK_WRITE);
			must_equal(d, h);
		}
		disk_close(d, h);
		disk_free(d);
		d = coded(below, w->cipher, "key", NULL);
		h = disk_open(d, DISK_ROOT, "file", DISK_READ);
		must_equal(d, h);
		disk_close(d, h);
		disk_free(d);
		disk_close(below, raw);
		disk_free(below);
	}
}
END_TEST

/* After an erasure a read that fails is tried again, but not for ever. */
START_TEST(a_dead_disk_is_given_up)
{
	const struct fault_plan plan = { .what = FAULT_ERROR, .error = EIO, .nth = 1,
		.kinds = FAULT_ALL_CALLS, .for_good = true };
	struct disk *below = any_disk(16u << 20), *faulty = disk_faulty(below);
	struct disk *d = coded(faulty, CIPHER_AES, "key", NULL);
	int h = disk_open(d, DISK_ROOT, "file", DISK_CREATE);

	memset(bytes, 'x', 400);
	ck_assert_int_eq(disk_write_all(d, h, bytes, 400, 0), 0);
	ck_assert_int_eq(disk_read(d, h, bytes, 400, 0), 400);
	ck_assert_int_eq(disk_erase(d, h, bytes + 500, 10, 20), 0);
	disk_faulty_plan(faulty, &plan);
	ck_assert_int_eq(disk_read(d, h, bytes, 400, 0), -1);
	disk_close(d, h);
	disk_free(d);
	disk_free(faulty);
	disk_free(below);
}
END_TEST

START_TEST(keys_change)
{
	struct disk *memory = any_disk(16u << 20), *d = coded(memory, CIPHER_AES, "old", NULL);
	uint64_t before = 0, after = 0, id = 0;
	struct err err;
	uint8_t *p;
	size_t n;
	int h;

	ck_assert_int_eq(disk_replace(d, DISK_ROOT, "f", "secret", 6, &err), 0);
	disk_free(d);
	any_disk_each(memory, remember, &before);
	d = coded(memory, CIPHER_CHACHA, "new", NULL);
	ck_assert_int_eq(disk_open(d, DISK_ROOT, "f", DISK_WRITE), -1);
	ck_assert_int_eq(errno, EKEYREJECTED);
	disk_free(d);
	any_disk_each(memory, remember, &after);
	ck_assert_uint_eq(before, after);
	d = coded(memory, CIPHER_CHACHA, "new", "old");
	h = disk_open(d, DISK_ROOT, "f", DISK_WRITE);
	ck_assert_int_eq(disk_write_all(d, h, " too", 4, 6), 0);
	disk_close(d, h);
	ck_assert_int_eq(disk_replace(d, DISK_ROOT, "g", "other", 5, &err), 0);
	disk_free(d);
	d = coded(memory, CIPHER_AES, "old", NULL);
	p = disk_load(d, DISK_ROOT, "f", 100, &n);
	ck_assert(p != NULL && n == 10 && memcmp(p, "secret too", 10) == 0);
	free(p);
	ck_assert_ptr_null(disk_load(d, DISK_ROOT, "g", 100, &n));
	ck_assert_int_eq(disk_coded_peek(memory, DISK_ROOT, "g", &id), 1);
	ck_assert_uint_ne(id, 0);
	disk_free(d);
	disk_free(memory);
}
END_TEST

/* ---- a slow stream ---- */

#define SLOW 20000u
#define SLOW_BYTES 150u

static uint64_t
calls(struct disk *faulty)
{
	uint64_t n = disk_faulty_calls(faulty);
	struct fault_plan plan = { .kinds = 1u << DISK_CALL_READ };

	disk_faulty_plan(faulty, &plan);
	return (n);
}

/* Each time a few bytes more: the file grows as they do, and any of them is found with a few reads. */
START_TEST(many_small_ones)
{
	struct disk *memory = any_disk(64u << 20), *faulty = disk_faulty(memory);
	struct disk *d = coded(faulty, CIPHER_AES, "k", NULL);
	struct spot spot = { .at = UINT64_MAX };
	uint8_t piece[SLOW_BYTES], found[SLOW_BYTES];
	struct seed s = { .state = 9 };
	uint64_t most = 0, n;
	int h = disk_open(d, DISK_ROOT, "f", DISK_CREATE);

	disk_close(d, h);
	calls(faulty);
	for (unsigned i = 0; i < SLOW; i++) {
		memset(piece, (int)(i % 251), sizeof(piece));
		h = disk_open(d, DISK_ROOT, "f", DISK_WRITE);
		ck_assert_int_eq(disk_write_all(d, h, piece, sizeof(piece), i * SLOW_BYTES), 0);
		disk_close(d, h);
		n = calls(faulty);
		most = n > most ? n : most;
		if (i % 500 == 0)
			disk_sync(d, DISK_ROOT); /* the disk in memory keeps all changes */
	}
	ck_assert_uint_le(most, UINT64_C(10) * any_disk_calls(DISK_PAGE));
	any_disk_each(memory, flip, &spot);
	printf("%u pieces of %u bytes take %zu, at most %" PRIu64 " reads to append\n", SLOW, SLOW_BYTES,
	    spot.size, most);
	ck_assert_uint_le(spot.size, 2u * SLOW * SLOW_BYTES);
	most = 0;
	for (unsigned k = 0; k < 2000; k++) {
		unsigned i = seed_below(&s, SLOW);

		h = disk_open(d, DISK_ROOT, "f", DISK_READ);
		ck_assert_int_eq(disk_read_all(d, h, found, sizeof(found), i * SLOW_BYTES), 0);
		memset(piece, (int)(i % 251), sizeof(piece));
		ck_assert_int_eq(memcmp(piece, found, sizeof(piece)), 0);
		disk_close(d, h);
		n = calls(faulty);
		most = n > most ? n : most;
	}
	printf("at most %" PRIu64 " reads to load one\n", most);
	ck_assert_uint_le(most, UINT64_C(10) * any_disk_calls(DISK_PAGE));
	disk_free(d);
	disk_free(faulty);
	disk_free(memory);
}
END_TEST

UNIT_MAIN("store_coded",
    unit_rows(tc, as_a_plain_one, ways);
    unit_rows(tc, power_cuts, ways);
    tcase_add_loop_test(tc, each_call_fails, 0, 3);
    tcase_add_test(tc, damage_is_zeros);
    tcase_add_test(tc, damage_shows_nothing_older);
    tcase_add_test(tc, erased_is_gone);
    unit_rows(tc, a_torn_frame_keeps_its_place, ways);
    tcase_add_test(tc, a_dead_disk_is_given_up);
    tcase_add_test(tc, keys_change);
    tcase_add_test(tc, many_small_ones);)
