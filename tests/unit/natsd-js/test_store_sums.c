/*
 * The index by itself, in parts that become one, against a list: whatever comes, is killed, or is damaged.
 */
#include "config.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "natsd-js/store/subject/sums.h"
#include "natsd-js/store/subject/sums_places.h"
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
static size_t memory;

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
must_open(const char *folder)
{
	struct err err;
	struct sums *t = sums_open(folder, &keys, memory, &err);

	ck_assert_msg(t != NULL, "%s", err.text);
	sums_settled(t);
	return (t);
}

static void
put(struct sums *t, struct list *l, struct buf *b, unsigned stream, unsigned i, uint64_t last)
{
	struct sum sum = { .first = 1, .last = last, .count = last != 0 };
	char text[500];

	l->count[stream] += (last != 0) - (uint64_t)(l->last[stream][i] != 0);
	l->last[stream][i] = last;
	ck_assert_int_eq(sums_put(t, b, uid_of(stream), subject(i, text), &sum), 0);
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
			put(t, l, &sums[s], s, (from + i * step) % SUBJECTS,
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
	enum sums_result want = l->last[stream][i] == 0 ? SUMS_NONE : SUMS_OK;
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
		enum sums_result more = SUMS_OK;

		for (unsigned i = 0; i < 300; i++)
			must_find(t, l, s, seed_below(seed, SUBJECTS));
		ck_assert(sums_each(t, uid_of(s), all.prefix, count_one, &all) == SUMS_OK);
		ck_assert_uint_eq(all.seen, l->count[s]);
		below = 0;
		for (unsigned i = 42; i < SUBJECTS; i += 100)
			below += l->last[s][i] != 0;
		ck_assert(sums_each(t, uid_of(s), some.prefix, count_one, &some) == SUMS_OK);
		ck_assert_uint_eq(some.seen, below);
		ck_assert(sums_point(t, uid_of(s), &p) == SUMS_OK);
		ck_assert_uint_eq(p.subjects, l->count[s]);
		while (more == SUMS_OK)
			more = sums_verify(t, uid_of(s), 1000);
		ck_assert_int_eq(more, SUMS_NONE);
	}
}

/* With tables in one part, in several, and without any; sealed. */
START_TEST(parts_are_one_index)
{
	static const size_t memories[] = { 8u << 20, 100u << 10, 1, 8u << 20 };
	struct seed seed = seed_start("sums");
	char folder[] = STORE_DIR_INIT, text[500];
	struct list *l = calloc(1, sizeof(*l));
	struct sum sum;
	struct sums *t;

	ck_assert_ptr_nonnull(store_dir_make(folder));
	ck_assert_ptr_nonnull(l);
	memory = memories[_i];
	keys = (struct coding_keys){ .cipher = CIPHER_NONE };
	if (_i == 3) {
		keys.cipher = CIPHER_AES;
		store_coding_key(&keys, "key");
	}
	t = must_open(folder);
	for (unsigned round = 1; round <= ROUNDS; round++) {
		write_some(t, l, &seed, round);
		if (seed_below(&seed, 4) == 0) {
			sums_close(t);
			t = must_open(folder);
		}
		if (round % 4 == 0)
			must_match(t, l, &seed);
	}
	while (sums_remove(t, uid_of(1)) == SUMS_OK)
		;
	for (unsigned i = 0; i < SUBJECTS; i += 10)
		ck_assert_int_eq(sums_find(t, uid_of(1), subject(i, text), &sum), SUMS_NONE);
	must_find(t, l, 0, 7);
	sums_close(t);
	free(l);
	store_dir_remove(folder);
}
END_TEST

/* ---- damage ---- */

static char *
largest_run(const char *folder)
{
	char command[200];
	static char path[200];
	FILE *f;

	snprintf(command, sizeof(command), "ls -S %s/*.run", folder);
	f = popen(command, "re");
	ck_assert_ptr_nonnull(f);
	ck_assert_ptr_nonnull(fgets(path, sizeof(path), f));
	pclose(f);
	path[strcspn(path, "\n")] = '\0';
	return (path);
}

/* 0: it is said to be damaged, or all of it is right. */
static int
look(const char *folder, const struct list *l)
{
	struct sums *t = sums_open(folder, &keys, memory, NULL);
	enum sums_result found = SUMS_OK;
	struct sums_point p;
	struct sum sum;
	char text[500];

	if (t == NULL)
		return (1);
	if (sums_point(t, uid_of(0), &p) != SUMS_OK)
		return (0); /* all of it was set aside */
	while (found == SUMS_OK)
		found = sums_verify(t, uid_of(0), 1000);
	for (unsigned i = 0; i < SUBJECTS && found == SUMS_NONE; i += 3) {
		sum.last = 0;
		if (sums_find(t, uid_of(0), subject(i, text), &sum) == SUMS_ERROR)
			return (0);
		if (sum.last != l->last[0][i])
			return (1);
	}
	return (0);
}

START_TEST(damage_of_a_part_faults_38)
{
	struct seed seed = seed_start("sums damage");
	char folder[] = STORE_DIR_INIT;
	struct list *l = calloc(1, sizeof(*l));
	unsigned flips = getenv("NATSD_LONG") != NULL ? 3000 : 150 / unit_step(3);
	struct sums *t;
	char *path;
	FILE *f;

	ck_assert_ptr_nonnull(store_dir_make(folder));
	memory = 8u << 20;
	keys = (struct coding_keys){ .cipher = CIPHER_NONE };
	t = must_open(folder);
	for (unsigned round = 1; round <= 8; round++)
		write_some(t, l, &seed, round);
	sums_close(t);
	path = largest_run(folder);
	for (unsigned i = 0; i < flips; i++) {
		long at;
		int status, byte;
		pid_t pid;

		f = fopen(path, "r+e");
		ck_assert_ptr_nonnull(f);
		fseek(f, 0, SEEK_END);
		at = (long)(seed_next(&seed) % (uint64_t)ftell(f));
		fseek(f, at, SEEK_SET);
		byte = fgetc(f);
		fseek(f, at, SEEK_SET);
		fputc(byte ^ 1 << seed_below(&seed, 8), f);
		fflush(f);
		pid = fork();
		if (pid == 0) {
			char own[100];

			unit_may_die();
			/* Another life is not to find out that this one died, and the files are not to go. */
			snprintf(own, sizeof(own), "rm -rf %s.x; cp -r %s %s.x", folder, folder, folder);
			if (system(own) != 0)
				_exit(1);
			snprintf(own, sizeof(own), "%s.x", folder);
			_exit(look(own, l));
		}
		ck_assert_int_eq(waitpid(pid, &status, 0), pid);
		/* Whoever dies of it is asked twice at most (test_store_index.c). */
		ck_assert_msg(WIFSIGNALED(status) || WEXITSTATUS(status) == 0, "at %ld: wrong", at);
		fseek(f, at, SEEK_SET);
		fputc(byte, f);
		fclose(f);
	}
	free(l);
	store_dir_remove(folder);
	strcat(strcpy(path, folder), ".x");
	store_dir_remove(path);
}
END_TEST

/* ---- where keys are ---- */

static bool
is_place(void *arg, int32_t place)
{
	return (*(int32_t *)arg == place);
}

/* A part that is nearly full, in which most go on in other buckets than their own. */
START_TEST(places_when_it_is_crowded)
{
	enum { BUCKETS = 50, COUNT = BUCKETS * PLACES_SLOTS };
	uint8_t *part = calloc(BUCKETS, PLACES_BUCKET);
	struct places p = { .parts = 1, .buckets = BUCKETS, .at = { part } };
	struct seed seed = seed_start("places");
	uint64_t hashes[COUNT];
	unsigned damaged = 0;

	for (int32_t i = 0; i < COUNT; i++) {
		hashes[i] = seed_next(&seed);
		ck_assert(places_add(part, BUCKETS, hashes[i], i - 100));
	}
	ck_assert(!places_add(part, BUCKETS, 1, 1));
	places_seal(part, BUCKETS);
	for (int32_t i = 0; i < COUNT; i++) {
		int32_t want = i - 100;

		ck_assert_int_eq(places_find(&p, hashes[i], is_place, &want), 1);
		want = COUNT;
		ck_assert_int_eq(places_find(&p, hashes[i], is_place, &want), 0);
	}
	part[7 * PLACES_BUCKET + 3] ^= 1;
	for (int32_t i = 0; i < COUNT; i++) {
		int32_t want = i - 100;
		int found = places_find(&p, hashes[i], is_place, &want);

		ck_assert_int_ne(found, 0);
		damaged += found < 0;
	}
	ck_assert_uint_gt(damaged, 0);
	free(part);
}
END_TEST

/* Those that natsd-js/store/FORMAT shows. */
START_TEST(worked_bytes)
{
	static const uint8_t key[] = { 0x11, 0x22, 0x33, 0x44, 0x55, 0x66, 0x77, 0x88, 1, 'a', '.', 'b' };
	static const uint8_t value[32] = { [0] = 7, [8] = 9, [16] = 2, [24] = 0xb6, 0x23, 0x5e, 0xd2, 0xab,
		0x92, 0xb0, 0xee };
	const struct sum sum = { .first = 7, .last = 9, .count = 2 };
	struct buf b = BUF_INIT(1000);
	char folder[] = STORE_DIR_INIT;
	struct sums *t;

	ck_assert_ptr_nonnull(store_dir_make(folder));
	memory = 1u << 20;
	t = must_open(folder);
	ck_assert_int_eq(sums_put(t, &b, 0x1122334455667788, STR("a.b"), &sum), 0);
	ck_assert_ptr_nonnull(memmem(b.data, b.len, key, sizeof(key)));
	ck_assert_ptr_nonnull(memmem(b.data, b.len, value, sizeof(value)));
	buf_free(&b);
	sums_close(t);
	store_dir_remove(folder);
}
END_TEST

UNIT_MAIN("store_sums",
    tcase_add_test(tc, worked_bytes);
    tcase_add_loop_test(tc, parts_are_one_index, 0, 4);
    tcase_add_test(tc, damage_of_a_part_faults_38);
    tcase_add_test(tc, places_when_it_is_crowded);)
