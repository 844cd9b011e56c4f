/*
 * What the store takes is what it was given: a large stream is appended, opened, read, scrubbed, thinned
 * out and written anew, and the process is looked at all the while.
 */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "natsd-js/store/store.h"
#include "tests/unit/natsd-js/store_coding.h"
#include "tests/unit/natsd-js/store_dir.h"
#include "tests/unit/unit.h"

#define MESSAGES 400000u
#define SUBJECTS 150000u
#define MIB (UINT64_C(1) << 20)
#define BUDGET (8 * MIB)
#define BESIDE (8 * MIB) /* for all that is no cache */

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define HAS_SHADOW 1
#else
#define HAS_SHADOW 0
#endif

static char dir[64], index_dir[80];
static uint64_t before, most;

static uint64_t
memory(void)
{
	FILE *f = fopen("/proc/self/status", "re");
	unsigned long kib, sum = 0;
	char line[200];

	while (f != NULL && fgets(line, sizeof(line), f) != NULL)
		if (sscanf(line, "RssAnon: %lu", &kib) == 1 ||
		    sscanf(line, "RssShmem: %lu", &kib) == 1)
			sum += kib;
	if (f != NULL)
		fclose(f);
	return ((uint64_t)sum * 1024);
}

/* A sanitizer keeps what was freed: then this is only a run of everything at once. */
static void
look(const char *what)
{
	uint64_t now = memory();

	most = now > most ? now : most;
	ck_assert_msg(HAS_SHADOW || now <= before + BUDGET + BESIDE, "%s: %llu KiB", what,
	    (unsigned long long)((now - before) / 1024));
}

static struct store *
open_store(struct disk *d)
{
	struct store_options o = store_options_default();

	o.journal.segment_bytes = 1u << 20;
	o.journal.segments = 32;
	o.block_bytes = 1u << 20;
	o.write_cache = BUDGET / 4;
	o.subject_cache = BUDGET / 4;
	o.read_cache = BUDGET / 4;
	o.index = index_dir;
	return (store_test_open(d, &o));
}

static struct str
subject(unsigned i, char *text)
{
	return ((struct str){ .p = text,
	    .n = (size_t)snprintf(text, 40, "orders.%u.new", i * 7919 % SUBJECTS) });
}

static int64_t ahead; /* of the machine's clock: it may run fast, but never back */

static struct mono
clock_now(void)
{
	return (mono_add_ns(mono_now(), ahead));
}

/* Ends a turn; what is done meanwhile is waited for when the store is busy. */
static void
turn(struct store *store, enum result r, const char *what)
{
	ck_assert_msg(r == RESULT_OK || is_unfinished(r) || r == RESULT_NONE, "%s: %d", what, r);
	store_submit(store);
	store_turn(store, clock_now());
	if (is_unfinished(r))
		ck_assert(store_wait(store, NULL) == RESULT_OK);
	look(what);
}

static void
append(struct store *store, struct stream *s)
{
	static char payload[100];
	char text[40];

	for (unsigned i = 0; i < MESSAGES;) {
		struct store_message m = { .subject = subject(i, text), .time = 1 + i,
			.payload = { .p = payload, .n = sizeof(payload) } };
		enum result r = stream_append(s, &m, NULL);

		i += r == RESULT_OK;
		if (r != RESULT_OK || i % 500 == 0)
			turn(store, r, "append");
	}
}

static void
thin_out(struct store *store, struct stream *s)
{
	for (unsigned seq = 1; seq <= MESSAGES / 2;) {
		enum result r = seq % 4 == 0 ? RESULT_OK : stream_remove(s, seq, NULL);

		seq += !is_unfinished(r);
		if (is_unfinished(r) || seq % 500 == 0)
			turn(store, r, "remove");
	}
	ck_assert(store_checkpoint(store, NULL) == RESULT_OK);
}

static void
read_all(struct store *store, struct stream *s, uint64_t want)
{
	struct stream_filter *f = stream_filter_new(s, filters_parse(&STR("orders.*.new"), 1));
	struct store_message m;
	uint64_t n = 0;
	char text[40];

	for (uint64_t seq = 0; stream_next(f, seq, &m, NULL) == RESULT_OK; seq = m.seq + 1)
		if (n++ % 5000 == 0)
			turn(store, RESULT_OK, "read");
	ck_assert_uint_eq(n, want);
	stream_filter_free(f);
	for (unsigned i = 0; i < SUBJECTS; i++) {
		ck_assert(stream_last(s, subject(i, text), UINT64_MAX, &m, NULL) <= RESULT_NONE);
		if (i % 1000 == 0)
			turn(store, RESULT_OK, "last");
	}
}

/* A clock that runs fast: each block had its turn. */
static void
care(struct store *store, struct stream *s)
{
	struct stream_state st;

	stream_state(s, &st);
	for (uint64_t i = 0; i < 3 * st.blocks; i++) {
		ahead += 2 * NS_PER_S;
		store_turn(store, clock_now());
		look("care");
	}
}

/* As the messages say. */
static uint64_t
subjects_left(struct stream *s)
{
	static bool seen[SUBJECTS];
	struct store_message m;
	uint64_t n = 0;

	for (uint64_t seq = 1; seq <= MESSAGES; seq++)
		if (stream_load(s, seq, &m, NULL) == RESULT_OK) {
			unsigned i = (unsigned)strtoul(m.subject.p + strlen("orders."), NULL, 10);

			n += !seen[i];
			seen[i] = true;
		}
	return (n);
}

START_TEST(takes_what_it_was_given)
{
	struct stream_identity c = { .account = STR("A"), .name = STR("S"), .created = 1 };
	struct stream_state st;
	struct store *store;
	struct stream *s;
	struct disk *d;

	snprintf(dir, sizeof(dir), STORE_DIR_ON_DISK); /* what is mapped of a file in memory would count */
	ck_assert_ptr_nonnull(mkdtemp(dir));
	snprintf(index_dir, sizeof(index_dir), "%s/index", dir);
	d = store_dir_open(dir);
	before = memory();
	store = open_store(d);
	ck_assert(stream_create(store, &c, &s, NULL) == RESULT_OK);
	append(store, s);
	ck_assert_int_eq(store_close(store, NULL), 0);
	store = open_store(d);
	look("open");
	s = stream_find(store, STR("A"), STR("S"));
	read_all(store, s, MESSAGES);
	care(store, s);
	thin_out(store, s);
	stream_state(s, &st);
	ck_assert_uint_eq(st.messages, MESSAGES / 2 + MESSAGES / 8);
	care(store, s);
	read_all(store, s, st.messages);
	printf("most: %llu KiB\n", (unsigned long long)((most - before) / 1024));
	store_abandon(store);
	store = open_store(d);
	look("open after a kill");
	ck_assert_uint_eq(stream_find(store, STR("A"), STR("S")) != NULL, 1);
	store_abandon(store);
	store_dir_remove(index_dir);
	store = open_store(d);
	look("open without the index");
	s = stream_find(store, STR("A"), STR("S"));
	read_all(store, s, st.messages);
	stream_state(s, &st);
	ck_assert_uint_eq(st.subjects, subjects_left(s));
	store_abandon(store);
	disk_free(d);
	store_dir_remove(dir);
}
END_TEST

#define MUCH (32 * MIB)

/* The buffers of a large checkpoint stay for the next one; when none comes they go. */
START_TEST(gives_back_what_nobody_uses)
{
	static char payload[4096];
	struct store_options o = store_options_default();
	struct stream_identity c = { .account = STR("A"), .name = STR("S"), .created = 1 };
	struct store_message m = { .subject = STR("s"), .time = 1,
		.payload = { .p = payload, .n = sizeof(payload) } };
	struct disk *d;
	struct store *store;
	struct stream *s;
	uint64_t kept;

	snprintf(dir, sizeof(dir), STORE_DIR_ON_DISK); /* what is mapped of a file in memory would count */
	ck_assert_ptr_nonnull(mkdtemp(dir));
	d = store_dir_open(dir);
	o.reserve = 0; /* it would have to grow first, in turns */
	store_test_coding(&o);
	store = store_open(d, &o, NULL);
	ck_assert(stream_create(store, &c, &s, NULL) == RESULT_OK);
	before = memory();
	for (uint64_t sent = 0; sent < MUCH;) {
		enum result r = stream_append(s, &m, NULL);

		sent += r == RESULT_OK ? sizeof(payload) : 0;
		if (r != RESULT_OK || sent % MIB == 0)
			ck_assert(store_wait(store, NULL) == RESULT_OK);
	}
	ck_assert(store_checkpoint(store, NULL) == RESULT_OK);
	kept = memory() - before;
	for (unsigned i = 0; i < 4; i++) {
		ahead += 2 * o.write_age_ns + NS_PER_S;
		store_turn(store, clock_now());
	}
	ck_assert(HAS_SHADOW || kept > MUCH / 2);
	ck_assert(HAS_SHADOW || memory() < before + MUCH / 2);
	store_abandon(store);
	disk_free(d);
	store_dir_remove(dir);
}
END_TEST

/* While no checkpoint comes no more is taken than twice what may wait. */
START_TEST(waits_no_longer_than_it_may)
{
	static char payload[1000];
	struct store_options o = store_options_default();
	struct stream_identity c = { .account = STR("A"), .name = STR("S"), .created = 1 };
	struct store_message m = { .subject = STR("s"), .time = 1,
		.payload = { .p = payload, .n = sizeof(payload) } };
	uint64_t sent = 0;
	struct store *store;
	struct stream *s;
	struct disk *d;

	snprintf(dir, sizeof(dir), STORE_DIR_INIT);
	ck_assert_ptr_nonnull(mkdtemp(dir));
	d = store_dir_open(dir);
	o.journal.segment_bytes = 1u << 20;
	o.journal.segments = 40;
	o.write_cache = 2 * MIB;
	o.thread = false;
	o.reserve = 0;
	store_test_coding(&o);
	store = store_open(d, &o, NULL);
	ck_assert(stream_create(store, &c, &s, NULL) == RESULT_OK);
	while (stream_append(s, &m, NULL) == RESULT_OK) {
		sent += sizeof(payload);
		store_submit(store);
		store_run(store);
	}
	ck_assert_uint_gt(sent, 2 * MIB);
	ck_assert_uint_lt(sent, 5 * MIB);
	ck_assert(store_checkpoint(store, NULL) == RESULT_OK);
	ck_assert(stream_append(s, &m, NULL) == RESULT_OK);
	store_abandon(store);
	disk_free(d);
	store_dir_remove(dir);
}
END_TEST

UNIT_MAIN("store_memory",
    tcase_add_test(tc, waits_no_longer_than_it_may);
    tcase_add_test(tc, gives_back_what_nobody_uses);
    tcase_add_test(tc, takes_what_it_was_given);)
