/*
 * Damage of the index in LMDB: what is found is right, or the index is made again; a process that
 * dies of it does so twice at most.
 */
#include "config.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "natsd-js/store/store.h"
#include "natsd-js/store/subject/sums.h"
#include "tests/support/disk_faulty.h"
#include "tests/unit/natsd-js/store_coding.h"
#include "tests/unit/natsd-js/store_dir.h"
#include "tests/unit/unit.h"

#define MESSAGES 400u
#define SUBJECTS 120u
#define MEMORY (1u << 20)

static char dir[64], index_dir[80], index_file[120];

static struct store *
open_store(struct disk *d)
{
	struct store_options o = store_options_default();
	struct err err;
	struct store *store;

	o.journal.segment_bytes = 64u << 10;
	o.journal.segments = 4;
	o.block_bytes = 8u << 10;
	o.thread = false;
	o.index = index_dir;
	o.subject_cache = 1;
	store_test_coding(&o);
	store = store_open(d, &o, &err);
	if (store == NULL)
		fprintf(stderr, "%s\n", err.text);
	return (store);
}

static struct str
subject(unsigned i, char *text)
{
	return ((struct str){ .p = text, .n = (size_t)snprintf(text, 300, "a.%u.%0*u", i,
	    i % 10 == 0 ? 250 : 3, i) });
}

/* The index is small, so it is only a base, or one run if it is encrypted. */
static void
find_index_file(void)
{
	glob_t found;

	snprintf(index_file, sizeof(index_file), "%s/*", index_dir);
	ck_assert_int_eq(glob(index_file, 0, NULL, &found), 0);
	ck_assert_uint_eq(found.gl_pathc, 1);
	snprintf(index_file, sizeof(index_file), "%s", found.gl_pathv[0]);
	globfree(&found);
}

static void
make(void)
{
	struct stream_identity c = { .account = STR("A"), .name = STR("S"), .created = 1 };
	struct store *store;
	struct stream *s;
	struct disk *d;
	char text[300];

	snprintf(dir, sizeof(dir), STORE_DIR_INIT);
	ck_assert_ptr_nonnull(store_dir_make(dir));
	snprintf(index_dir, sizeof(index_dir), "%s/index", dir);
	d = store_dir_open(dir);
	store = open_store(d);
	ck_assert(stream_create(store, &c, &s, NULL) == RESULT_OK);
	for (unsigned i = 1; i <= MESSAGES; i++) {
		struct store_message m = { .subject = subject(i % SUBJECTS, text),
			.payload = STR("payload"), .time = i };

		ck_assert(stream_append(s, &m, NULL) == RESULT_OK);
		ck_assert(store_wait(store, NULL) == RESULT_OK);
		if (i % 50 == 0)
			ck_assert(store_checkpoint(store, NULL) == RESULT_OK);
	}
	ck_assert_int_eq(store_close(store, NULL), 0);
	disk_free(d);
	find_index_file();
}

/* 0: everything is as it has to be. */
static int
look(void)
{
	struct disk *d = store_dir_open(dir);
	struct store *store = open_store(d);
	struct stream *s = store == NULL ? NULL : stream_find(store, STR("A"), STR("S"));
	struct store_message m;
	struct stream_state st;
	char text[300];
	int bad = s == NULL;

	for (unsigned i = 0; i < 3 && bad == 0; i++)
		store_turn(store, mono_now()); /* it looks at what it found */
	for (unsigned i = 0; i < SUBJECTS && bad == 0; i++) {
		unsigned last = MESSAGES - (MESSAGES + SUBJECTS - i) % SUBJECTS;

		bad = stream_last(s, subject(i, text), UINT64_MAX, &m, NULL) != RESULT_OK ||
		    m.seq != last;
	}
	if (bad == 0)
		bad = stream_last(s, STR("none"), UINT64_MAX, &m, NULL) != RESULT_NONE;
	if (bad == 0)
		stream_state(s, &st);
	if (bad == 0 && st.subjects != SUBJECTS)
		bad = 1;
	store_abandon(store);
	disk_free(d);
	return (bad);
}

/* In a process of its own: how it ended. */
static int
look_apart(void)
{
	int status;
	pid_t pid = fork();

	if (pid == 0) {
		unit_may_die();
		_exit(look());
	}
	ck_assert_int_eq(waitpid(pid, &status, 0), pid);
	return (status);
}

static uint8_t *
index_load(size_t *n)
{
	uint8_t *p = malloc(4u << 20);
	FILE *f;

	f = fopen(index_file, "re");
	ck_assert_ptr_nonnull(f);
	*n = fread(p, 1, 4u << 20, f);
	fclose(f);
	return (p);
}

static void
index_save(const uint8_t *p, size_t n)
{
	FILE *f;

	store_dir_remove(index_dir);
	ck_assert_int_eq(mkdir(index_dir, 0700), 0);
	f = fopen(index_file, "we");
	ck_assert_ptr_nonnull(f);
	ck_assert_uint_eq(fwrite(p, 1, n, f), n);
	fclose(f);
}

/* Third time lucky, at the latest. */
static void
must_recover(const char *what, size_t at)
{
	for (unsigned i = 0; i <= SUMS_DEATHS; i++) {
		int status = look_apart();

		if (WIFEXITED(status) && WEXITSTATUS(status) == 0)
			return;
		ck_assert_msg(!WIFEXITED(status), "%s %zu: wrong", what, at);
	}
	ck_abort_msg("%s %zu: dies again and again", what, at);
}

START_TEST(flips_of_the_index_faults_38)
{
	size_t n, step = getenv("NATSD_LONG") != NULL ? 7 : 211;
	uint8_t *p;

	make();
	p = index_load(&n);
	ck_assert_int_eq(look_apart(), 0);
	for (size_t at = 0; at < n; at += step) {
		p[at] ^= (uint8_t)(1u << at % 8);
		index_save(p, n);
		p[at] ^= (uint8_t)(1u << at % 8);
		must_recover("flip", at);
	}
	free(p);
	store_dir_remove(dir);
}
END_TEST

START_TEST(cuts_of_the_index_faults_38)
{
	size_t n;
	uint8_t *p;

	make();
	p = index_load(&n);
	for (size_t to = 0; to < n; to += 2048) {
		index_save(p, to);
		must_recover("cut", to);
	}
	memset(p, 'x', n);
	index_save(p, n);
	must_recover("all of it", n);
	free(p);
	store_dir_remove(dir);
}
END_TEST

/* ---- appends ---- */

/* Whoever reads the index now is killed. */
[[noreturn]] static void
append_without(bool ask)
{
	struct disk *d = store_dir_open(dir);
	struct store *store = open_store(d);
	struct stream *s = stream_find(store, STR("A"), STR("S"));
	char text[300];
	struct store_message m;

	if (truncate(index_file, 0) != 0 && !store_is_coded())
		_exit(1);
	for (unsigned i = 0; i < SUBJECTS; i++) {
		m = (struct store_message){ .subject = subject(i, text), .time = MESSAGES + 1 };
		if (stream_append(s, &m, NULL) != RESULT_OK)
			_exit(1);
	}
	if (store_wait(store, NULL) != RESULT_OK)
		_exit(1);
	if (ask)
		(void)stream_last(s, subject(1, text), UINT64_MAX, &m, NULL);
	_exit(0);
}

START_TEST(appends_do_not_wait_for_it)
{
	int status;
	pid_t pid;

	make();
	pid = fork();
	if (pid == 0)
		append_without(_i == 1);
	ck_assert_int_eq(waitpid(pid, &status, 0), pid);
	ck_assert_int_eq(status != 0, _i == 1 && !store_is_coded()); /* then another one was begun */
	store_dir_remove(dir);
}
END_TEST

/* What a look-up learnt goes to the index with the next change; who closes does not wait for it. */
START_TEST(closing_ends_after_a_look_up)
{
	struct store_message m;
	struct store *store;
	struct stream *s;
	struct disk *d;
	char text[300];

	make();
	d = store_dir_open(dir);
	store = open_store(d);
	s = stream_find(store, STR("A"), STR("S"));
	ck_assert(stream_remove(s, MESSAGES, NULL) == RESULT_OK);
	ck_assert(store_checkpoint(store, NULL) == RESULT_OK);
	ck_assert(stream_last(s, subject(MESSAGES % SUBJECTS, text), UINT64_MAX, &m, NULL) == RESULT_OK);
	ck_assert_uint_eq(m.seq, MESSAGES - SUBJECTS);
	ck_assert_int_eq(store_close(store, NULL), 0);
	disk_free(d);
	store_dir_remove(dir);
}
END_TEST

/* ---- a batch of several transactions ---- */

#define MANY 6000u

static struct sums *
open_index(const char *folder)
{
	static const struct coding_keys none;

	return (sums_open(&(struct sums_options){ .folder = folder, .keys = &none, .memory = MEMORY }, NULL));
}

/* Of each round all sums say the round, and so does the point. */
[[noreturn]] static void
write_rounds(const char *folder, unsigned from)
{
	struct sums *t = open_index(folder);

	if (t == NULL)
		_exit(1);
	for (uint64_t round = from;; round++) {
		struct sum sum = { .first = 1, .last = round, .count = 1 };
		struct buf b = BUF_INIT(1u << 30);
		struct sums_batch batch = { .uid = 7, .sums = &b,
			.point = { .commit = round, .subjects = MANY, .life = 1 } };
		char text[300];

		for (unsigned i = 0; i < MANY; i++)
			if (sums_put(&b, subject(i, text), &sum) != 0)
				_exit(1);
		if (sums_write(t, &batch, 1, NULL) != 0)
			_exit(1);
		buf_free(&b);
	}
}

static bool
is_round(void *arg, struct str text, bool whole, const struct sum *sum)
{
	uint64_t *seen = arg; /* the round; how many */

	(void)text;
	(void)whole;
	ck_assert_uint_eq(sum->last, seen[0]);
	seen[1]++;
	return (true);
}

/* Killed at any time: the next life finds all of a round, without making anything again. */
START_TEST(a_large_batch_is_whole)
{
	char folder[] = STORE_DIR_INIT;
	struct sums_point p = { .commit = 1 };
	unsigned between = 0;

	ck_assert_ptr_nonnull(store_dir_make(folder));
	/* A slow machine gets further lives, each twice as long, until one has written a round. */
	for (unsigned life = 0; life < 25 || (between == 0 && life < 32); life++) {
		uint64_t seen[2] = { 0, 0 }, before = p.commit;
		enum result found;
		struct sums *t;
		int status;
		pid_t pid = fork();

		if (pid == 0)
			write_rounds(folder, (unsigned)p.commit + 1);
		usleep(life < 25 ? 20000 + life * 3000 : 200000u << (life - 25));
		ck_assert_int_eq(kill(pid, SIGKILL), 0);
		ck_assert_int_eq(waitpid(pid, &status, 0), pid);
		ck_assert(WIFSIGNALED(status));
		t = open_index(folder);
		ck_assert_ptr_nonnull(t);
		found = sums_point(t, 7, &p);
		if (found == RESULT_OK) {
			ck_assert_uint_gt(p.commit, 0);
			seen[0] = p.commit;
			ck_assert(sums_each_from(t, 7, STR_NONE, &(struct sums_cursor){ .n = 0 }, is_round, seen) == RESULT_OK);
			ck_assert_uint_eq(seen[1], MANY);
		} else {
			p.commit = before;
		}
		between += p.commit > before;
		sums_close(t);
	}
	ck_assert_uint_gt(between, 0);
	store_dir_remove(folder);
}
END_TEST

/* ---- a clean stop ---- */

#define AT_STOP 70000u /* more than one checkpoint writes */

/* The next life has nothing to make again. */
START_TEST(index_is_whole_after_a_stop)
{
	struct store_options o = store_options_default();
	struct stream_identity c = { .account = STR("A"), .name = STR("S"), .created = 1 };
	struct sums_point p = { .commit = 0 };
	struct store *store;
	struct stream *s;
	struct sums *t;
	struct disk *d;
	uint64_t uid;
	char text[32];
	struct err err;

	snprintf(dir, sizeof(dir), "%s", STORE_DIR_INIT);
	ck_assert_ptr_nonnull(store_dir_make(dir));
	snprintf(index_dir, sizeof(index_dir), "%s/index", dir);
	d = store_dir_open(dir);
	o.index = index_dir;
	o.subject_cache = 64u << 20;
	o.reserve = 0;
	o.thread = false;
	store = store_open(d, &o, &err);
	ck_assert_ptr_nonnull(store);
	ck_assert_int_eq(stream_create(store, &c, &s, &err), RESULT_OK);
	uid = stream_uid(s);
	for (unsigned i = 0; i < AT_STOP; i++) {
		struct store_message m = { .time = i, .subject = { .p = text,
			.n = (size_t)snprintf(text, sizeof(text), "a.%u", i) } };

		while (stream_append(s, &m, &err) != RESULT_OK)
			ck_assert_int_eq(store_wait(store, &err), RESULT_OK);
	}
	ck_assert_int_eq(store_close(store, &err), 0);
	disk_free(d);
	t = open_index(index_dir);
	ck_assert_ptr_nonnull(t);
	ck_assert(sums_point(t, uid, &p) == RESULT_OK);
	ck_assert_uint_gt(p.commit, 0);
	ck_assert_uint_eq(p.subjects, AT_STOP);
	sums_close(t);
	store_dir_remove(dir);
}
END_TEST

static enum result
count_changed(struct stream *s, struct filter_state *found)
{
	struct stream_filter *f = stream_filter_new(s, FILTERS_OF(((struct filter){ .text = STR("a.changed.*") })));
	enum result result;

	ck_assert_ptr_nonnull(f);
	while ((result = stream_filtered(f, 0, found, NULL)) == RESULT_AGAIN)
		continue;
	stream_filter_free(f);
	return (result);
}

/* Only its message has the text of a long subject. */
START_TEST(a_search_that_cannot_read_a_long_subject_fails)
{
	struct fault_plan unreadable = { FAULT_ERROR, EIO, 1u << DISK_CALL_READ, 1, true };
	struct store_message m = { .payload = STR("payload"), .time = MESSAGES };
	struct filter_state found;
	struct store *store;
	struct disk *d, *faulty;
	char text[600];

	make();
	d = store_dir_open(dir);
	ck_assert_ptr_nonnull(faulty = disk_faulty(d));
	ck_assert_ptr_nonnull(store = open_store(faulty));
	for (unsigned i = 0; i < MESSAGES; i++) {
		m.subject = i > 0 ? STR("a.other") : (struct str){ text, (size_t)snprintf(text, sizeof(text), "a.changed.%0500u", i) };
		ck_assert(stream_append(stream_find(store, STR("A"), STR("S")), &m, NULL) == RESULT_OK);
		ck_assert((i % 50 == 0 ? store_checkpoint(store, NULL) : store_wait(store, NULL)) == RESULT_OK);
	}
	ck_assert_int_eq(store_close(store, NULL), 0);
	ck_assert_ptr_nonnull(store = open_store(faulty));
	disk_faulty_plan(faulty, &unreadable);
	if (count_changed(stream_find(store, STR("A"), STR("S")), &found) != RESULT_ERROR)
		ck_assert(store_coding_changes() && found.messages == 1); /* the opening with a new key has read the message */
	store_abandon(store);
	disk_faulty_plan(faulty, &(struct fault_plan){ .what = FAULT_NONE });
	ck_assert_ptr_nonnull(store = open_store(faulty));
	ck_assert(count_changed(stream_find(store, STR("A"), STR("S")), &found) == RESULT_OK);
	ck_assert_uint_eq(found.messages, 1);
	store_abandon(store);
	disk_free(faulty);
	disk_free(d);
	store_dir_remove(dir);
}
END_TEST

UNIT_MAIN("store_index",
    tcase_add_test(tc, a_search_that_cannot_read_a_long_subject_fails);
    tcase_add_test(tc, index_is_whole_after_a_stop);
    tcase_add_test(tc, a_large_batch_is_whole);
    tcase_add_loop_test(tc, appends_do_not_wait_for_it, 0, 2);
    tcase_add_test(tc, closing_ends_after_a_look_up);
    tcase_add_test(tc, flips_of_the_index_faults_38);
    tcase_add_test(tc, cuts_of_the_index_faults_38);)
