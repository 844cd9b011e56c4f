/*
 * A store that is sealed: nothing of it can be read without the key, and who has another one changes
 * nothing.
 */
#include "config.h"

#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "natsd-js/store/store.h"
#include "tests/support/disk_faulty.h"
#include "tests/unit/natsd-js/any_disk.h"
#include "tests/unit/natsd-js/store_dir.h"
#include "tests/unit/unit.h"

#define MESSAGES 60u

static char index_dir[80];
static unsigned reports;
static uint32_t block_bytes = 8u << 10;
static uint64_t care_rate;

static void
report(void *arg, bool damage, const char *text)
{
	(void)arg;
	(void)text;
	reports += damage;
}

static struct store *
open_with(struct disk *d, enum cipher cipher, const char *key, const char *previous, struct err *err)
{
	struct store_options o = store_options_default();
	struct coding_keys keys = { .cipher = cipher };

	if (key != NULL)
		ck_assert_int_eq(coding_keys_add(&keys, str_of(key), NULL), 0);
	if (previous != NULL)
		ck_assert_int_eq(coding_keys_add(&keys, str_of(previous), NULL), 0);
	o.journal.segment_bytes = 64u << 10;
	o.journal.segments = 4;
	o.block_bytes = block_bytes;
	o.large_bytes = 3000;
	o.care_rate = care_rate;
	o.thread = false;
	o.index = index_dir[0] == '\0' ? NULL : index_dir;
	o.subject_cache = 1;
	o.keys = &keys;
	o.report = report;
	return (store_open(d, &o, err));
}

static struct store *
must_open(struct disk *d, enum cipher cipher, const char *key, const char *previous)
{
	struct err err;
	struct store *store = open_with(d, cipher, key, previous, &err);

	if (store == NULL)
		ck_abort_msg("%s", err.text);
	return (store);
}

/* Everything a store keeps, each with a mark that can be looked for. */
static void
fill(struct store *store, unsigned from, unsigned to)
{
	struct stream_identity c = { .account = STR("MARKaccount"), .name = STR("MARKname"),
		.created = 1 };
	struct stream *s = stream_find(store, c.account, c.name);
	static char payload[5000];
	char subject[40], id[40];
	struct err err;

	if (s == NULL)
		ck_assert(stream_create(store, &c, &s, NULL) == RESULT_OK);
	stream_ids(s, INT64_MAX / 2, 1);
	for (unsigned i = from; i < to; i++) {
		struct store_message m = { .headers = STR("MARKheaders"),
			.payload = { .p = payload, .n = i % 10 == 0 ? 5000 : 200 }, .time = i };

		snprintf(subject, sizeof(subject), "MARK.a%u.MARKsubject", i % 30);
		m.subject = str_of(subject);
		snprintf(id, sizeof(id), "MARKid%u", i);
		m.id = str_of(id);
		memset(payload, (int)('a' + i % 26), sizeof(payload));
		memcpy(payload, "MARKpayload", 11);
		if (stream_append(s, &m, &err) != RESULT_OK)
			ck_abort_msg("%s", err.text);
		ck_assert(store_wait(store, &err) == RESULT_OK);
		if (i % 15 == 14)
			ck_assert(store_checkpoint(store, &err) == RESULT_OK);
	}
	ck_assert(stream_put(s, STR("MARKkey"), STR("MARKvalue"), NULL) == RESULT_OK);
	ck_assert(store_wait(store, &err) == RESULT_OK);
}

static void
must_have(struct store *store, unsigned n)
{
	struct stream *s = stream_find(store, STR("MARKaccount"), STR("MARKname"));
	struct store_message m;
	struct stream_filter *f;
	struct filter_state st;
	struct str value, filter = STR("MARK.a3.*");

	ck_assert_ptr_nonnull(s);
	for (unsigned i = 0; i < n; i++) {
		ck_assert(stream_load(s, i + 1, &m, NULL) == RESULT_OK);
		ck_assert_uint_eq(m.payload.n, i % 10 == 0 ? 5000 : 200);
		ck_assert_int_eq(m.payload.p[100], 'a' + (int)(i % 26));
	}
	ck_assert(stream_last(s, STR("MARK.a3.MARKsubject"), UINT64_MAX, &m, NULL) == RESULT_OK);
	ck_assert_uint_eq(m.seq, (n - 4) / 30 * 30 + 4);
	ck_assert(stream_last(s, STR("MARK.a3"), UINT64_MAX, &m, NULL) == RESULT_NONE);
	f = stream_filter_new(s, filters_parse(&filter, 1));
	ck_assert(stream_filtered(f, 0, &st, NULL) == RESULT_OK);
	ck_assert_uint_eq(st.messages, (n + 26) / 30);
	stream_filter_free(f);
	ck_assert(stream_get(s, STR("MARKkey"), &value) == RESULT_OK && str_eq(value, STR("MARKvalue")));
}

/* Whole marks: the tests search so much ciphertext that it would hold the four letters alone by chance. */
static bool
has_mark(const uint8_t *data, size_t n)
{
	static const char *const marks[] = { "MARKaccount", "MARKname", "MARKheaders", "MARK.a", "MARKsubject", "MARKid",
		"MARKpayload", "MARKkey", "MARKvalue" };

	for (size_t i = 0; i < sizeof(marks) / sizeof(marks[0]); i++)
		if (memmem(data, n, marks[i], strlen(marks[i])) != NULL)
			return (true);
	return (false);
}

static void
no_mark(void *arg, const char *path, uint8_t *data, size_t n)
{
	unsigned *files = arg;

	(*files)++;
	if (has_mark(data, n))
		ck_abort_msg("%s can be read", path);
}

static void
index_begin(char *dir)
{
	ck_assert_ptr_nonnull(store_dir_make(dir));
	snprintf(index_dir, sizeof(index_dir), "%s/index", dir);
}

/* The files of the index are the machine's. */
static bool
index_has_mark(void)
{
	static uint8_t data[4u << 20];
	char path[100];
	glob_t found;
	size_t n = 0;

	snprintf(path, sizeof(path), "%s/*", index_dir);
	ck_assert_int_eq(glob(path, 0, NULL, &found), 0);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		FILE *f = fopen(found.gl_pathv[i], "re");

		ck_assert_ptr_nonnull(f);
		n += fread(data + n, 1, sizeof(data) - n, f);
		fclose(f);
	}
	globfree(&found);
	ck_assert_uint_gt(n, 4096); /* A run without subjects is smaller. */
	return (has_mark(data, n));
}

START_TEST(nothing_can_be_read)
{
	static const enum cipher ciphers[] = { CIPHER_AES, CIPHER_CHACHA };
	struct disk *d = any_disk(64u << 20);
	char dir[] = STORE_DIR_INIT;
	struct store *store;
	unsigned files = 0;
	struct err err;

	index_begin(dir);
	store = must_open(d, ciphers[_i], "key", NULL);
	fill(store, 0, MESSAGES);
	any_disk_each(d, no_mark, &files); /* in the journal, too */
	must_have(store, MESSAGES);
	ck_assert_int_eq(store_close(store, &err), 0);
	any_disk_each(d, no_mark, &files);
	ck_assert_uint_gt(files, 20);
	ck_assert(!index_has_mark());
	store = must_open(d, ciphers[_i], "key", NULL);
	must_have(store, MESSAGES);
	store_abandon(store);
	disk_free(d);
	store_dir_remove(dir);
}
END_TEST

struct sum {
	uint64_t files, bytes;
};

static void
sum_up(void *arg, const char *path, uint8_t *data, size_t n)
{
	struct sum *sum = arg;

	for (; *path != '\0'; path++)
		sum->bytes = sum->bytes * 31 + (uint8_t)*path;
	for (size_t i = 0; i < n; i++)
		sum->bytes = sum->bytes * 31 + data[i];
	sum->files++;
}

static void
must_refuse(struct disk *d, enum cipher cipher, const char *key, const char *previous)
{
	struct sum before = { 0, 0 }, after = { 0, 0 };
	struct err err;

	any_disk_each(d, sum_up, &before);
	ck_assert_ptr_null(open_with(d, cipher, key, previous, &err));
	ck_assert_int_eq(err.sys, EKEYREJECTED);
	any_disk_each(d, sum_up, &after);
	ck_assert_uint_eq(before.files, after.files);
	ck_assert_uint_eq(before.bytes, after.bytes);
}

static void
lose_names(void *arg, const char *path, uint8_t *data, size_t n)
{
	(void)arg;
	if (strcmp(path, "natsd/keys") == 0)
		memset(data, 'x', n);
}

/* Closed well or not, with the names of the keys or without. */
START_TEST(another_key_changes_nothing)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = must_open(d, CIPHER_AES, "right", NULL);

	index_dir[0] = '\0';
	fill(store, 0, MESSAGES);
	if (_i % 2 == 0)
		store_abandon(store);
	else
		ck_assert_int_eq(store_close(store, NULL), 0);
	if (_i >= 2)
		any_disk_each(d, lose_names, NULL);
	must_refuse(d, CIPHER_AES, "wrong", NULL);
	must_refuse(d, CIPHER_CHACHA, "wrong", "and another");
	must_refuse(d, CIPHER_NONE, NULL, NULL);
	store = must_open(d, CIPHER_CHACHA, "new", "right");
	must_have(store, MESSAGES);
	fill(store, MESSAGES, MESSAGES + 20);
	must_have(store, MESSAGES + 20);
	store_abandon(store);
	must_refuse(d, CIPHER_AES, "right", NULL);
	/* The store has kept the old key, sealed with the new one. */
	store = must_open(d, CIPHER_CHACHA, "new", NULL);
	must_have(store, MESSAGES + 20);
	store_abandon(store);
	must_refuse(d, CIPHER_CHACHA, "wrong", "right");
	store = must_open(d, CIPHER_CHACHA, "new", "right");
	must_have(store, MESSAGES + 20);
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* _i: which part of the names of the keys is left; 0: not even the file. */
START_TEST(without_names_of_keys_nothing_goes_faults_40)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = must_open(d, CIPHER_AES, "key", NULL);
	int top, handle;

	index_dir[0] = '\0';
	fill(store, 0, MESSAGES);
	ck_assert_int_eq(store_close(store, NULL), 0);
	top = disk_open(d, DISK_ROOT, "natsd", DISK_DIR);
	if (_i == 0)
		ck_assert_int_eq(disk_unlink(d, top, "keys"), 0);
	handle = _i == 0 ? -1 : disk_open(d, top, "keys", DISK_WRITE);
	if (_i != 0)
		ck_assert_int_eq(disk_truncate(d, handle, (uint64_t)(_i - 1) * 10), 0);
	disk_close(d, handle);
	disk_close(d, top);
	must_refuse(d, CIPHER_NONE, NULL, NULL);
	store = must_open(d, CIPHER_AES, "key", NULL);
	must_have(store, MESSAGES);
	ck_assert_uint_eq(reports, 0);
	store_abandon(store);
	disk_free(d);
}
END_TEST

static void
keys_remove(struct disk *d)
{
	int top = disk_open(d, DISK_ROOT, "natsd", DISK_DIR);

	ck_assert_int_eq(disk_unlink(d, top, "keys"), 0);
	disk_close(d, top);
}

/* Only blocks are compressed, or sealed: the catalogue says nothing of it. */
START_TEST(blocks_say_themselves_how_they_are_coded)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = must_open(d, _i == 0 ? CIPHER_NONE : CIPHER_AES, "key", NULL);

	index_dir[0] = '\0';
	fill(store, 0, 1);
	if (_i == 0)
		stream_compress(stream_find(store, STR("MARKaccount"), STR("MARKname")), true);
	fill(store, 1, MESSAGES);
	ck_assert_int_eq(store_close(store, NULL), 0);
	store = must_open(d, CIPHER_NONE, NULL, "key");
	must_have(store, MESSAGES);
	ck_assert_int_eq(store_close(store, NULL), 0);
	for (unsigned life = 0; life < 3; life++) {
		keys_remove(d);
		if (_i != 0)
			must_refuse(d, CIPHER_NONE, NULL, NULL);
		store = must_open(d, CIPHER_NONE, NULL, "key");
		must_have(store, MESSAGES);
		ck_assert_int_eq(store_close(store, NULL), 0);
		ck_assert_uint_eq(reports, 0);
	}
	disk_free(d);
}
END_TEST

/* When nothing of the old key is left it can go; and sealing can begin and end. */
START_TEST(codings_follow_each_other)
{
	struct disk *d = any_disk(64u << 20);
	char dir[] = STORE_DIR_INIT;
	struct store_message m;
	struct store *store;
	struct stream *s;
	uint64_t purged;

	index_begin(dir);
	store = must_open(d, CIPHER_NONE, NULL, NULL);
	fill(store, 0, 30);
	ck_assert_int_eq(store_close(store, NULL), 0);
	ck_assert(index_has_mark());
	store = must_open(d, CIPHER_AES, "one", NULL);
	must_have(store, 30);
	fill(store, 30, 60);
	ck_assert_int_eq(store_close(store, NULL), 0);
	ck_assert(!index_has_mark());
	store = must_open(d, CIPHER_AES, "two", "one");
	must_have(store, 60);
	s = stream_find(store, STR("MARKaccount"), STR("MARKname"));
	ck_assert(stream_purge_all(s, &purged, NULL) == RESULT_OK);
	ck_assert(store_checkpoint(store, NULL) == RESULT_OK);
	fill(store, 60, 90);
	ck_assert(store_checkpoint(store, NULL) == RESULT_OK);
	ck_assert_int_eq(store_close(store, NULL), 0);
	store = must_open(d, CIPHER_AES, "two", NULL);
	ck_assert(stream_load(stream_find(store, STR("MARKaccount"), STR("MARKname")), 90, &m, NULL) ==
	    RESULT_OK);
	store_abandon(store);
	store = must_open(d, CIPHER_NONE, NULL, "two");
	fill(store, 90, 95);
	ck_assert_int_eq(store_close(store, NULL), 0);
	/* Some blocks are still sealed, though nothing else is. */
	must_refuse(d, CIPHER_NONE, NULL, NULL);
	disk_free(d);
	store_dir_remove(dir);
}
END_TEST

/* Keys are replaced again and again, while only the last one is kept beside the new one; sealing begins late,
 * and ends: what stands in full blocks is written anew with time. */
START_TEST(old_keys_are_needed_no_more)
{
	static const struct { enum cipher cipher; const char *key, *previous; } lives[] = {
		{ CIPHER_NONE, NULL, NULL }, { CIPHER_AES, "one", NULL }, { CIPHER_AES, "two", "one" },
		{ CIPHER_AES, "three", "two" }, { CIPHER_NONE, NULL, "three" }, { CIPHER_NONE, NULL, NULL } };
	struct disk *d = any_disk(64u << 20);
	struct mono now = mono_now();
	unsigned files = 0;

	index_dir[0] = '\0';
	care_rate = 1u << 20;
	for (unsigned life = 0; life < sizeof(lives) / sizeof(lives[0]); life++) {
		struct store *store = must_open(d, lives[life].cipher, lives[life].key, lives[life].previous);

		if (life == 0)
			fill(store, 0, MESSAGES);
		for (unsigned i = 0; i < 60; i++) {
			now = mono_add_ms(now, 1000);
			store_turn(store, now);
			ck_assert(store_wait(store, NULL) == RESULT_OK);
		}
		must_have(store, MESSAGES);
		ck_assert_int_eq(store_close(store, NULL), 0);
		if (lives[life].cipher != CIPHER_NONE)
			any_disk_each(d, no_mark, &files);
	}
	care_rate = 0;
	ck_assert_uint_eq(reports, 0);
	disk_free(d);
}
END_TEST

static void
finish_rotation(struct store *store)
{
	struct mono now = mono_now();

	for (unsigned i = 0; i < 60; i++) {
		now = mono_add_ms(now, 1000);
		store_turn(store, now);
		ck_assert(store_wait(store, NULL) == RESULT_OK);
	}
	must_have(store, MESSAGES);
	ck_assert_int_eq(store_close(store, NULL), 0);
}

/* 0: a crash came just before the file was removed; 1: encryption ends within a rotation. */
START_TEST(the_file_of_old_keys_goes)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store;
	uint8_t *previous;
	size_t n;
	int top;

	index_dir[0] = '\0';
	care_rate = 1u << 20;
	fill(store = must_open(d, CIPHER_AES, "one", NULL), 0, MESSAGES);
	ck_assert_int_eq(store_close(store, NULL), 0);
	store_abandon(must_open(d, CIPHER_AES, "two", "one"));
	top = disk_open(d, DISK_ROOT, "natsd", DISK_DIR);
	ck_assert_ptr_nonnull(previous = disk_load(d, top, "keys.previous", 1u << 20, &n));
	if (_i == 0) {
		finish_rotation(must_open(d, CIPHER_AES, "two", NULL));
		ck_assert_int_eq(disk_replace(d, top, "keys.previous", previous, n, NULL), 0);
		finish_rotation(must_open(d, CIPHER_AES, "two", NULL));
	} else {
		finish_rotation(must_open(d, CIPHER_NONE, NULL, "two"));
		finish_rotation(must_open(d, CIPHER_NONE, NULL, NULL));
	}
	ck_assert_int_lt(disk_open(d, top, "keys.previous", DISK_READ), 0);
	care_rate = 0;
	free(previous);
	disk_close(d, top);
	disk_free(d);
}
END_TEST

/* The store reports the rotation as complete within five minutes of its own clock. */
static bool
rotation_completes(struct store *store)
{
	struct mono now = mono_now();

	for (unsigned i = 0; i < 300 && store_rotation(store).needs_previous; i++) {
		now = mono_add_ms(now, 1000);
		store_turn(store, now);
		(void)store_wait(store, NULL);
		(void)store_run(store);
	}
	return (!store_rotation(store).needs_previous);
}

struct leftover {
	uint64_t key_id; /* of the key "one" */
	uint64_t nth;
};

static void
no_leftover(void *arg, const char *path, uint8_t *data, size_t n)
{
	const struct leftover *x = arg;

	if (has_mark(data, n) || memmem(data, n, &x->key_id, sizeof(x->key_id)) != NULL)
		ck_abort_msg("call %u: %s is readable without the new key", (unsigned)x->nth, path);
}

static const struct interruption {
	const char *previous;
	enum fault fault;
	bool power_cut;
} interruptions[] = {
	{ NULL, FAULT_DIE, false }, { NULL, FAULT_DIE, true }, { NULL, FAULT_ERROR, false },
	{ "one", FAULT_DIE, false }, { "one", FAULT_DIE, true }, { "one", FAULT_ERROR, false },
};

/* false: the rotation has no n-th call. */
static bool
rotate_with_fault(struct disk *before, const struct interruption *row, struct leftover *x)
{
	struct disk *below = any_disk_copy(before), *d = disk_faulty(below), *after;
	struct choice c = choice_seed(x->nth);
	struct store *store;
	bool hit;

	disk_faulty_plan(d, &(struct fault_plan){ .what = row->fault, .error = EIO, .nth = x->nth,
	    .kinds = row->fault == FAULT_DIE ? FAULT_CHANGES : FAULT_ALL_CALLS });
	store = open_with(d, CIPHER_AES, "two", row->previous, NULL);
	if (store != NULL && rotation_completes(store))
		any_disk_each(below, no_leftover, x);
	hit = disk_faulty_hit(d);
	after = row->power_cut ? any_disk_image(below, &c) : any_disk_copy(below);
	if (store != NULL)
		store_abandon(store);
	store = must_open(after, CIPHER_AES, "two", row->previous);
	ck_assert_msg(rotation_completes(store), "call %u: the rotation does not end", (unsigned)x->nth);
	any_disk_each(after, no_leftover, x);
	must_have(store, MESSAGES);
	store_abandon(store);
	disk_free(after);
	disk_free(d);
	disk_free(below);
	return (hit);
}

/* Whichever call of a rotation fails or is the last, it is complete only when all data needs the new key. */
START_TEST(an_interrupted_rotation_leaves_nothing_behind)
{
	const struct interruption *row = &interruptions[_i];
	struct coding_keys keys = { .cipher = CIPHER_AES };
	struct disk *d = any_disk(64u << 20);
	struct leftover x = { .nth = 1 };
	struct store *store;

	index_dir[0] = '\0';
	care_rate = 1u << 20;
	ck_assert_int_eq(coding_keys_add(&keys, STR("one"), NULL), 0);
	x.key_id = coding_keys_id(&keys);
	store = must_open(d, row->previous == NULL ? CIPHER_NONE : CIPHER_AES, row->previous, NULL);
	fill(store, 0, MESSAGES);
	ck_assert_int_eq(store_close(store, NULL), 0);
	while (rotate_with_fault(d, row, &x))
		x.nth++;
	ck_assert_uint_gt(x.nth, 40);
	care_rate = 0;
	disk_free(d);
}
END_TEST

struct flip {
	size_t at, seen;
	bool done;
};

static void
flip(void *arg, const char *path, uint8_t *data, size_t n)
{
	struct flip *x = arg;

	if (strstr(path, "/streams/") == NULL)
		return;
	if (!x->done && x->at >= x->seen && x->at - x->seen < n) {
		data[x->at - x->seen] ^= 4;
		x->done = true;
	}
	x->seen += n;
}

/* Whatever is damaged, what was removed does not come back, and what is read is right.  So many are
 * removed from one block that only its tombstones say it. */
#define MANY 120u
START_TEST(a_flip_brings_nothing_back)
{
	struct disk *d = any_disk(64u << 20), *copy;
	struct store *store;
	size_t step = getenv("NATSD_LONG") != NULL ? 13 : 463;
	struct store_message m;
	struct stream *s;
	struct flip x = { .done = true };

	index_dir[0] = '\0';
	block_bytes = 1u << 20;
	store = must_open(d, CIPHER_AES, "key", NULL);
	fill(store, 0, MANY);
	s = stream_find(store, STR("MARKaccount"), STR("MARKname"));
	ck_assert(store_checkpoint(store, NULL) == RESULT_OK);
	for (unsigned seq = 3; seq < MANY; seq += 3)
		ck_assert(stream_remove(s, seq, NULL) == RESULT_OK);
	ck_assert_int_eq(store_close(store, NULL), 0);
	for (size_t at = 0; x.done; at += step) {
		x = (struct flip){ .at = at };
		copy = any_disk_copy(d);
		any_disk_each(copy, flip, &x);
		reports = 0;
		store = must_open(copy, CIPHER_AES, "key", NULL);
		s = stream_find(store, STR("MARKaccount"), STR("MARKname"));
		for (unsigned seq = 1; s != NULL && seq <= MANY; seq++) {
			enum result result = stream_load(s, seq, &m, NULL);

			if (result == RESULT_OK && seq % 3 == 0 && seq < MANY)
				ck_abort_msg("flip %zu brings %u back", at, seq);
			if (result == RESULT_OK)
				ck_assert_int_eq(m.payload.p[100], 'a' + (int)((seq - 1) % 26));
			else if (seq % 3 != 0 && reports == 0 && result != RESULT_DAMAGED)
				ck_abort_msg("flip %zu: %u is gone, and nobody says so", at, seq);
		}
		store_abandon(store);
		disk_free(copy);
	}
	disk_free(d);
}
END_TEST

struct secret {
	uint8_t bytes[600];
	unsigned found;
};

static void
find_secret(void *arg, const char *path, uint8_t *data, size_t n)
{
	struct secret *x = arg;

	(void)path;
	x->found += memmem(data, n, x->bytes + 300, 40) != NULL;
}

/* Compressed files can be searched for what does not shrink. */
START_TEST(erased_is_gone)
{
	struct disk *d = any_disk(64u << 20);
	struct store_options o = store_options_default();
	struct stream_identity c = { .account = STR("A"), .name = STR("S"), .created = 1 };
	struct secret x = { .found = 0 };
	struct store_message m;
	struct store *store;
	struct stream *s;
	uint64_t cut;

	ck_assert_int_eq(coding_chance(x.bytes, sizeof(x.bytes)), 0);
	o.journal.segment_bytes = 64u << 10;
	o.journal.segments = 4;
	o.thread = false;
	store = store_open(d, &o, NULL);
	ck_assert(stream_create(store, &c, &s, NULL) == RESULT_OK);
	stream_compress(s, true);
	for (unsigned i = 0; i < 30; i++) {
		m = (struct store_message){ .subject = STR("s"), .time = 1,
			.payload = i == 7 ? (struct str){ (const char *)x.bytes, sizeof(x.bytes) } :
			STR("some text that can be made shorter, some text") };
		ck_assert(stream_append(s, &m, NULL) == RESULT_OK);
	}
	ck_assert(store_checkpoint(store, NULL) == RESULT_OK);
	any_disk_each(d, find_secret, &x);
	ck_assert_uint_gt(x.found, 0);
	ck_assert(stream_erase(s, 8, &cut, NULL) == RESULT_OK);
	while (store_cuts(store) < cut)
		ck_assert(store_checkpoint(store, NULL) == RESULT_OK);
	for (unsigned i = 0; i < 20; i++)
		(void)store_run(store);
	x.found = 0;
	any_disk_each(d, find_secret, &x);
	ck_assert_uint_eq(x.found, 0);
	for (uint64_t seq = 1; seq <= 30; seq++)
		ck_assert(stream_load(s, seq, &m, NULL) == (seq == 8 ? RESULT_NONE : RESULT_OK));
	store_abandon(store);
	disk_free(d);
}
END_TEST

UNIT_MAIN("store_sealed",
    tcase_add_loop_test(tc, nothing_can_be_read, 0, 2);
    tcase_add_loop_test(tc, another_key_changes_nothing, 0, 4);
    tcase_add_loop_test(tc, without_names_of_keys_nothing_goes_faults_40, 0, 5);
    tcase_add_loop_test(tc, blocks_say_themselves_how_they_are_coded, 0, 2);
    tcase_add_test(tc, codings_follow_each_other);
    tcase_add_loop_test(tc, the_file_of_old_keys_goes, 0, 2);
    tcase_add_test(tc, old_keys_are_needed_no_more);
    unit_rows(tc, an_interrupted_rotation_leaves_nothing_behind, interruptions);
    tcase_add_test(tc, a_flip_brings_nothing_back);
    tcase_add_test(tc, erased_is_gone);)
