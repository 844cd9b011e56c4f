/*
 * Snapshots show one moment, whatever happens to the stream meanwhile.
 */
#include "config.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/unit/natsd-js/any_disk.h"
#include "tests/unit/natsd-js/snapshot_rig.h"
#include "tests/unit/natsd-js/store_coding.h"
#include "tests/unit/natsd-js/store_dir.h"
#include "tests/unit/natsd-js/store_model.h"
#include "tests/unit/unit.h"

/* ---- one moment ---- */

#define SNAPSHOTS 3u

struct running {
	struct taken taken;
	struct model_stream *then;
	unsigned stream;
	uint32_t life;
	bool active;
};

static void
running_begin(struct running *x, struct model *m, struct store *store, struct seed *seed)
{
	struct stream *s;

	x->stream = seed_below(seed, MODEL_STREAMS);
	s = stream_find(store, STR("ACC"), model_name(x->stream));
	if (s == NULL)
		return;
	*x->then = m->streams[x->stream];
	memset(x->then->ids, 0, sizeof(x->then->ids)); /* a snapshot has none */
	x->life = m->streams[x->stream].life;
	taken_begin(&x->taken, s);
	x->active = true;
}

/* What was erased meanwhile it does not show: in all that it did not say yet.  Both are right. */
static void
compare(struct running *x, const struct model *m, struct stream *copy)
{
	struct store_message found;
	const char *why;

	for (uint64_t seq = 1; seq <= x->then->last; seq++)
		if (x->then->messages[seq].here &&
		    m->streams[x->stream].erased[seq] > x->then->erasures)
			x->then->messages[seq].here = stream_load(copy, seq, &found, NULL) ==
			    RESULT_OK;
	why = model_stream_differs(x->then, copy);
	if (why != NULL)
		ck_abort_msg("%s", why);
}

static void
running_end(struct running *x, const struct model *m, struct seed *seed, const char *index)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = snap_open_with(d, false, index);
	size_t piece = seed_below(seed, 4) == 0 ? 1 + seed_below(seed, 60) :
	    1 + seed_below(seed, 40000);
	struct stream *s;

	s = snap_restored(store, model_name(x->stream), &x->taken, piece);
	compare(x, m, s);
	store_abandon(store);
	store = snap_open_with(d, false, index);
	s = stream_find(store, STR("ACC"), model_name(x->stream));
	ck_assert_ptr_nonnull(s);
	compare(x, m, s);
	store_abandon(store);
	disk_free(d);
	taken_free(&x->taken);
	x->active = false;
}

/* A piece of each; several may be over because the stream, or the store, is. */
static void
running_step(struct running *x, const struct model *m, struct seed *seed, const char *index)
{
	enum result result = RESULT_OK;

	for (unsigned i = seed_below(seed, 4); i > 0 && result == RESULT_OK; i--)
		result = taken_some(&x->taken, 1 + seed_below(seed, 3000));
	if (result == RESULT_OK)
		return;
	if (!m->streams[x->stream].here || m->streams[x->stream].life != x->life) {
		taken_free(&x->taken);
		x->active = false;
		return;
	}
	running_end(x, m, seed, index);
}

START_TEST(it_shows_one_moment)
{
	struct seed seed = seed_start("it_shows_one_moment");
	struct disk *d = any_disk(64u << 20);
	struct model *m = calloc(1, sizeof(*m));
	struct running x[SNAPSHOTS] = { 0 };
	char dir[] = STORE_DIR_INIT, other[] = STORE_DIR_INIT;
	const char *index = _i == 2 ? store_dir_make(dir) : NULL, *index2 = _i == 2 ? store_dir_make(other) : NULL;
	struct store *store = snap_open_with(d, _i == 1, index);
	struct mono now_mono = mono_now();
	unsigned turns = snap_is_long() ? 60000 : 2500;
	int64_t now = 1000;
	struct err err;

	snap_damage = 0;
	for (unsigned i = 0; i < SNAPSHOTS; i++)
		x[i].then = calloc(1, sizeof(*x[i].then));
	for (unsigned turn = 0; turn < turns; turn++) {
		for (unsigned n = seed_below(&seed, 6); n > 0; n--)
			if (!model_step(m, store, &seed, now += 3))
				break;
		now_mono = mono_add_ms(now_mono, 150);
		store_turn(store, now_mono);
		snap_must(store_wait(store, &err), &err);
		if (store_wants_checkpoint(store) || seed_below(&seed, 100) == 0)
			snap_must(store_checkpoint(store, &err), &err);
		for (unsigned i = 0; i < SNAPSHOTS; i++)
			if (x[i].active)
				running_step(&x[i], m, &seed, index2);
			else if (seed_below(&seed, 10) == 0)
				running_begin(&x[i], m, store, &seed);
		if (seed_below(&seed, 400) == 0) { /* those that are read end with the store */
			store_abandon(store);
			for (unsigned i = 0; i < SNAPSHOTS; i++) {
				if (x[i].active) {
					ck_assert(taken_some(&x[i].taken, 10) == RESULT_NONE);
					taken_free(&x[i].taken);
				}
				x[i].active = false;
			}
			store = snap_open_with(d, _i == 1, index);
			if (model_differs(m, store) != NULL)
				ck_abort_msg("%s", model_differs(m, store));
		}
	}
	if (snap_damage != 0)
		ck_abort_msg("%s", snap_report);
	for (unsigned i = 0; i < SNAPSHOTS; i++) {
		taken_free(&x[i].taken);
		free(x[i].then);
	}
	ck_assert_int_eq(store_close(store, &err), 0);
	if (index != NULL) {
		store_dir_remove(index);
		store_dir_remove(index2);
	}
	disk_free(d);
	free(m);
}
END_TEST

/* ---- what goes meanwhile ---- */

/* _i: purged while all is in files, while some waits; then the files go when it was read. */
START_TEST(what_is_purged_stays_for_it)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = snap_open(d);
	struct stream *s = snap_make(store, STR("S")), *copy;
	uint64_t purged, digest, again;
	struct taken t;
	struct err err;

	snap_fill(store, s, 200);
	if (_i == 0)
		snap_must(store_checkpoint(store, &err), &err);
	ck_assert(stream_digest(s, 1, 200, &digest, NULL) == RESULT_OK);
	taken_begin(&t, s);
	ck_assert(taken_some(&t, 3000) == RESULT_OK);
	ck_assert(stream_purge_all(s, &purged, NULL) == RESULT_OK);
	snap_fill(store, s, 10);
	snap_must(store_checkpoint(store, &err), &err);
	snap_must(store_checkpoint(store, &err), &err);
	if (_i == 0)
		ck_assert_uint_gt(snap_blocks(d), 3);
	while (taken_some(&t, 3000) == RESULT_OK)
		;
	snap_must(store_checkpoint(store, &err), &err);
	ck_assert_uint_eq(snap_blocks(d), 1);
	copy = snap_restored(store, STR("COPY"), &t, 5000);
	ck_assert(stream_digest(copy, 1, 200, &again, NULL) == RESULT_OK);
	ck_assert(digest == again);
	ck_assert_int_eq(stream_created(copy), 77);
	taken_free(&t);
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* Files that stayed for a snapshot do not outlive the process. */
START_TEST(a_kill_leaves_no_file_of_it)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = snap_open(d);
	struct stream *s = snap_make(store, STR("S"));
	struct taken t;
	uint64_t purged;
	struct err err;

	snap_fill(store, s, 200);
	snap_must(store_checkpoint(store, &err), &err);
	taken_begin(&t, s);
	ck_assert(stream_purge_all(s, &purged, NULL) == RESULT_OK);
	snap_must(store_checkpoint(store, &err), &err);
	ck_assert_uint_gt(snap_blocks(d), 3);
	store_abandon(store);
	taken_free(&t);
	snap_damage = 0;
	store = snap_open(d);
	snap_must(store_checkpoint(store, &err), &err);
	ck_assert_uint_eq(snap_blocks(d), 0);
	ck_assert_uint_eq(snap_damage, 0);
	store_abandon(store);
	disk_free(d);
}
END_TEST

#define SECRET "the secret that nobody may read"

static void
search(void *arg, const char *path, uint8_t *data, size_t n)
{
	unsigned *found = arg;

	(void)path;
	for (size_t i = 0; i + sizeof(SECRET) - 1 <= n; i++)
		*found += memcmp(data + i, SECRET, sizeof(SECRET) - 1) == 0;
}

/* _i: it stands in a block that stays for the snapshot, written anew meanwhile, or not. */
START_TEST(what_is_erased_is_in_no_byte)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = _i == 0 ? snap_open(d) : snap_open_large(d);
	struct stream *s = snap_make(store, STR("S")), *copy;
	struct mono now = mono_now();
	struct store_message m;
	unsigned found = 0, more = _i == 0 ? 1000 : 8000;
	struct taken t;
	struct err err;
	uint64_t cut;

	for (unsigned i = 0; i < 20; i++)
		snap_put(store, s, "a message of some length");
	snap_put(store, s, SECRET);
	snap_fill(store, s, more);
	snap_must(store_checkpoint(store, &err), &err);
	taken_begin(&t, s);
	ck_assert(taken_some(&t, 200) == RESULT_OK);
	for (uint64_t seq = 23; _i == 1 && seq <= more; seq++)
		while (stream_remove(s, seq, NULL) != RESULT_OK)
			snap_must(store_checkpoint(store, &err), &err);
	for (unsigned i = 0; _i == 1 && i < 30; i++) {
		now = mono_add_ms(now, 1000);
		store_turn(store, now);
		snap_must(store_wait(store, &err), &err);
	}
	snap_must(store_checkpoint(store, &err), &err);
	ck_assert(stream_erase(s, 21, &cut, NULL) == RESULT_OK);
	while (store_cuts(store) < cut)
		snap_must(store_checkpoint(store, &err), &err);
	any_disk_each(d, search, &found);
	ck_assert_uint_eq(found, 0);
	while (taken_some(&t, 3000) == RESULT_OK)
		;
	search(&found, "", t.bytes, t.n);
	ck_assert_uint_eq(found, 0);
	copy = snap_restored(store, STR("COPY"), &t, 5000);
	ck_assert(stream_load(copy, 20, &m, NULL) == RESULT_OK);
	ck_assert(stream_load(copy, 21, &m, NULL) == RESULT_NONE);
	ck_assert(stream_load(copy, 22, &m, NULL) == RESULT_OK);
	taken_free(&t);
	store_abandon(store);
	disk_free(d);
}
END_TEST

START_TEST(it_ends_with_its_stream)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = snap_open(d);
	struct stream *s = snap_make(store, STR("S"));
	struct taken t;
	struct err err;

	snap_fill(store, s, 100);
	taken_begin(&t, s);
	ck_assert(taken_some(&t, 3000) == RESULT_OK);
	snap_must(stream_delete(s, &err), &err);
	snap_must(store_checkpoint(store, &err), &err);
	ck_assert(taken_some(&t, 3000) == RESULT_NONE);
	taken_free(&t);
	store_abandon(store);
	disk_free(d);
}
END_TEST

static void
flip(void *arg, const char *path, uint8_t *data, size_t n)
{
	(void)arg;
	if (strstr(path, "00000001.blk") != NULL && n > 2000)
		data[2000] ^= 4;
}

START_TEST(what_the_medium_lost_is_left_out)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = snap_open(d);
	struct stream *s = snap_make(store, STR("S")), *copy;
	struct stream_state st;
	struct store_message m;
	unsigned lost = 0;
	struct taken t;
	struct err err;

	snap_fill(store, s, 100);
	snap_must(store_checkpoint(store, &err), &err);
	any_disk_each(d, flip, NULL);
	taken_all(&t, s);
	copy = snap_restored(store, STR("COPY"), &t, 5000);
	stream_state(copy, &st);
	ck_assert_uint_eq(st.messages, 99);
	ck_assert_uint_eq(st.last_seq, 100);
	for (uint64_t seq = 1; seq <= 100; seq++)
		lost += stream_load(copy, seq, &m, NULL) != RESULT_OK;
	ck_assert_uint_eq(lost, 1);
	taken_free(&t);
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* ---- bounded ---- */

static size_t
anonymous_bytes(void)
{
	FILE *f = fopen("/proc/self/status", "r");
	unsigned long kb = 0;
	char line[128];

	while (f != NULL && fgets(line, sizeof(line), f) != NULL)
		if (strncmp(line, "RssAnon:", 8) == 0)
			(void)sscanf(line + 8, "%lu", &kb);
	if (f != NULL)
		fclose(f);
	return (kb * 1024);
}

#define LARGE_MESSAGES 60000u
#define LARGE_BYTES 1024u
#define LARGE_MEMORY (16u << 20)

/* 60 MB go through 64 KiB, and memory stays what it was but for the caches. */
START_TEST(memory_is_bounded)
{
	char dir[] = STORE_DIR_INIT;
	const char *path = store_dir_make(dir);
	struct disk *d = store_dir_open(path);
	struct store *store = snap_open_large(d);
	struct stream_identity c = { .account = STR("A"), .name = STR("COPY") };
	struct stream *s = snap_make(store, STR("S")), *copy;
	static uint8_t payload[LARGE_BYTES];
	struct store_message next;
	size_t before, most = 0;
	uint64_t total = 0, digest, again;
	struct snapshot *snap;
	struct restore *r;
	enum result result;
	struct err err;

	for (unsigned i = 0; i < LARGE_MESSAGES; i++) {
		struct store_message m = { .subject = STR("a"), .time = 1,
			.payload = { .p = (const char *)payload, .n = sizeof(payload) } };

		memcpy(payload, &i, sizeof(i));
		while (stream_append(s, &m, NULL) != RESULT_OK)
			snap_must(store_checkpoint(store, &err), &err);
	}
	snap_must(store_checkpoint(store, &err), &err);
	before = anonymous_bytes();
	snap_must(snapshot_begin(s, &snap, &err), &err);
	snap_must(restore_begin(store, &c, &r, &err), &err);
	while (snapshot_next(snap, &next, &err) == RESULT_OK) {
		ck_assert(restore_message(r, &next, &err) == 0);
		total += next.subject.n + next.payload.n;
		if (next.seq % 64 != 0)
			continue;
		result = restore_ready(r, &err);
		snap_must(is_unfinished(result) ? store_checkpoint(store, &err) : result, &err);
		most = most > anonymous_bytes() ? most : anonymous_bytes();
	}
	ck_assert(restore_complete(r, 0, LARGE_MESSAGES, 0, &err) == 0);
	snap_must(snap_finish(store, &r, &copy, &err), &err);
	snapshot_end(snap);
	ck_assert_uint_gt(total, (uint64_t)LARGE_MESSAGES * LARGE_BYTES);
	printf("%zu KiB more, for %u KiB\n", (most - before) / 1024, (unsigned)(total / 1024));
	if (getenv("NATSD_SANITIZED") == NULL || strcmp(getenv("NATSD_SANITIZED"), "yes") != 0)
		ck_assert_uint_lt(most, before + LARGE_MEMORY);
	ck_assert(stream_digest(s, 1, LARGE_MESSAGES, &digest, &err) == RESULT_OK);
	ck_assert(stream_digest(copy, 1, LARGE_MESSAGES, &again, &err) == RESULT_OK);
	ck_assert(digest == again);
	store_abandon(store);
	disk_free(d);
	store_dir_remove(path);
}
END_TEST

/* ---- ages ---- */

static unsigned due_calls;

static void
due(void *arg, struct stream *s)
{
	(void)arg;
	(void)s;
	due_calls++;
}

START_TEST(what_expires_is_due_when_it_is_there)
{
	struct disk *d = any_disk(32u << 20);
	struct store *store = snap_open(d);
	struct stream *s = snap_make(store, STR("S"));
	int64_t now = wall_now().ns;
	struct mono at = mono_now();
	struct store_message m = { .subject = STR("a"), .expires = now + NS_PER_S, .time = now };
	struct restore *r;
	struct taken t;
	struct err err;

	snap_must(stream_append(s, &m, &err), &err);
	taken_all(&t, s);
	snap_must(stream_delete(s, &err), &err);
	store_due(store, at, due, NULL);
	snap_must(snap_restore(store, STR("R"), &t, 3000, &r, &err), &err);
	store_due(store, mono_add_ms(at, 1500), due, NULL);
	ck_assert_uint_eq(due_calls, 0);
	snap_must(snap_finish(store, &r, &s, &err), &err);
	store_due(store, mono_add_ms(at, 3000), due, NULL);
	ck_assert_uint_eq(due_calls, 1);
	ck_assert(stream_expire(s, now + 2 * NS_PER_S, NULL, NULL, &err) == RESULT_OK);
	ck_assert(stream_load(s, 1, &m, NULL) == RESULT_NONE);
	taken_free(&t);
	store_abandon(store);
	disk_free(d);
}
END_TEST

static void
add_tests(TCase *tc)
{
	tcase_add_loop_test(tc, it_shows_one_moment, 0, 3);
	if (unit_threads_only())
		return;
	tcase_add_loop_test(tc, what_is_purged_stays_for_it, 0, 2);
	tcase_add_test(tc, a_kill_leaves_no_file_of_it);
	tcase_add_loop_test(tc, what_is_erased_is_in_no_byte, 0, 2);
	tcase_add_test(tc, it_ends_with_its_stream);
	if (!store_is_coded())
		tcase_add_test(tc, what_the_medium_lost_is_left_out);
	tcase_add_test(tc, memory_is_bounded);
	tcase_add_test(tc, what_expires_is_due_when_it_is_there);
}

UNIT_MAIN("store_snapshot", add_tests(tc);)
