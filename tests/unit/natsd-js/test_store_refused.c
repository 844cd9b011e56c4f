/*
 * A store that something is refused to: by the system, or because what lies there is somebody else's.  It says
 * why, changes nothing, and goes on when it can.
 */
#include "config.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "common/disk/disk_coded.h"
#include "natsd-js/store/checkpoint/checkpoint.h"
#include "tests/support/disk_faulty.h"
#include "tests/unit/natsd-js/damage_rig.h"

START_TEST(two_of_them_faults_55)
{
	struct disk *d = base(true);
	struct err err;
	struct store *store = open_store(d, &err);

	ck_assert_ptr_null(open_store(d, &err));
	ck_assert_ptr_nonnull(strstr(err.text, "in use by pid"));
	store_abandon(store);
	store = open_store(d, &err);
	ck_assert_ptr_nonnull(store);
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* Also when it is no folder, but a link to one, which is as little a folder here as a file. */
START_TEST(theirs_is_refused)
{
	struct disk *d = any_disk(1 << 20);
	struct err err;

	if (_i == 0)
		ck_assert_int_eq(disk_mkdir(d, DISK_ROOT, "jetstream"), 0);
	else
		disk_close(d, disk_open(d, DISK_ROOT, "jetstream", DISK_CREATE));
	ck_assert_ptr_null(open_store(d, &err));
	ck_assert_ptr_nonnull(strstr(err.text, "nats-server"));
	ck_assert_int_eq(disk_open(d, DISK_ROOT, "natsd", DISK_DIR), -1);
	disk_free(d);
}
END_TEST

/* ---- what is none of ours ---- */

static bool
is_there(struct disk *d, int dir, const char *name, enum disk_open how)
{
	int handle = disk_open(d, dir, name, how);

	disk_close(d, handle);
	return (handle >= 0);
}

static void
file_put(struct disk *d, int dir, const char *name)
{
	int handle = disk_open(d, dir, name, DISK_CREATE);

	ck_assert_int_eq(disk_write_all(d, handle, "somebody's words", 16, 0), 0);
	disk_close(d, handle);
}

/* A folder that neither the catalogue nor the journal knows may be a stream that an older catalogue does not
 * have; and a block that is none may have come from another place.  Neither is used, or removed. */
START_TEST(what_nobody_knows_is_set_aside)
{
	struct disk *d = base(true);
	char name[20], stray[] = "00000000deadbeef";
	int folder = stream_folder_open(d, name, uid_of(d)), top, dir;
	struct store *store;
	struct seen seen;
	struct err err;

	top = disk_open(d, DISK_ROOT, "natsd", DISK_DIR);
	dir = disk_open(d, top, "streams", DISK_DIR);
	ck_assert_int_eq(disk_mkdir(d, dir, stray), 0);
	file_put(d, folder, "00000077.blk");
	for (unsigned life = 0; life < 2; life++) {
		store = open_store(d, &err);
		ck_assert_uint_eq(reports, life == 0 ? 2 : 0);
		look(store, &seen);
		ck_assert_uint_eq(seen.right, MESSAGES - MESSAGES / 10);
		ck_assert_int_eq(store_close(store, &err), 0);
	}
	ck_assert(is_there(d, folder, "00000077.blk.set-aside", DISK_READ));
	ck_assert(!is_there(d, dir, stray, DISK_DIR));
	disk_close(d, dir);
	dir = disk_open(d, top, "quarantine", DISK_DIR);
	ck_assert(is_there(d, dir, stray, DISK_DIR));
	disk_close(d, dir);
	disk_close(d, top);
	disk_close(d, folder);
	disk_free(d);
}
END_TEST

/* The process died in a new block's first write, after _i bytes of the header. */
START_TEST(a_partial_block_header_is_no_damage)
{
	struct disk *d = base(true);
	uint8_t payload[36] = { 0 }, header[BLOCK_HEAD];
	struct wr out = wr_of(payload, sizeof(payload));
	struct record r = { .type = RECORD_BLOCK, .seq = MESSAGES + 1,
		.payload = { .p = (const char *)payload, .n = sizeof(payload) } };
	uint64_t uid = uid_of(d);
	char name[20];
	int folder = stream_folder_open(d, name, uid), file = disk_open(d, folder, "00000077.blk", DISK_CREATE);
	struct store *store;
	struct err err;

	wr_u64(&out, uid);
	wr_u32(&out, 0x77);
	ck_assert_uint_eq(record_length(&r), sizeof(header));
	record_encode(header, record_place(uid, RECORD_IN_BLOCK, 0x77, 0), &r);
	ck_assert_int_eq(disk_write_all(d, file, header, (size_t)_i, 0), 0);
	disk_close(d, file);
	store = open_store(d, &err);
	ck_assert_ptr_nonnull(store);
	ck_assert_uint_eq(reports, 0);
	ck_assert_int_eq(store_close(store, &err), 0);
	ck_assert(!is_there(d, folder, "00000077.blk", DISK_READ));
	ck_assert(!is_there(d, folder, "00000077.blk.set-aside", DISK_READ));
	disk_close(d, folder);
	disk_free(d);
}
END_TEST

/* A block that no state names is removed when it is of a checkpoint that was not finished: that has to be seen. */
START_TEST(what_cannot_be_read_is_not_removed)
{
	struct fault_plan eio = { .what = FAULT_ERROR, .error = EIO,
		.kinds = 1u << DISK_CALL_READ | 1u << DISK_CALL_OPEN };
	struct disk *below = base(true), *d = disk_faulty(below);
	char name[20];
	int folder = stream_folder_open(below, name, uid_of(below));
	struct store *store;
	struct err err;
	bool hit;

	file_put(below, folder, "00000077.blk");
	do {
		eio.nth++;
		disk_faulty_plan(d, &eio);
		store = open_store(d, &err);
		hit = disk_faulty_hit(d);
		disk_faulty_plan(d, &(struct fault_plan){ .what = FAULT_NONE });
		if (store != NULL)
			(void)store_checkpoint(store, &err);
		store_abandon(store);
		if (!is_there(below, folder, "00000077.blk", DISK_READ))
			ck_assert_int_eq(disk_rename(below, folder, "00000077.blk.set-aside", folder,
			    "00000077.blk"), 0);
	} while (hit);
	disk_close(below, folder);
	disk_free(d);
	disk_free(below);
}
END_TEST

/* ---- the catalogue, for who opens nothing ---- */

struct listing {
	void (*fn)(void *, const struct store_entry *);
	void *arg;
};

static int
entry_list(void *arg, const struct catalogue_entry *x, struct err *err)
{
	struct listing *l = arg;

	(void)err;
	if (x->what == ENTRY_STREAM || x->what == ENTRY_YOUNG)
		l->fn(l->arg, &x->e);
	return (0);
}

static int
store_catalogue(struct disk *below, const struct coding_keys *keys,
    void (*fn)(void *, const struct store_entry *), void *arg, struct err *err)
{
	const struct coding_keys none = { .cipher = CIPHER_NONE };
	struct disk *disk = disk_coded(below, keys == NULL ? &none : keys);
	struct listing l = { .fn = fn, .arg = arg };
	int top, result;
	uint64_t id;

	if (disk == NULL)
		return (err_set(err, "out of memory"));
	disk_coded_look(disk);
	top = disk_open(disk, DISK_ROOT, "natsd", DISK_DIR);
	result = top < 0 ? err_sys(err, "open directory natsd") :
	    catalogue_read(disk, top, &id, entry_list, &l, err);
	disk_close(disk, top);
	disk_free(disk);
	return (result);
}

struct listed {
	unsigned count;
	char text[200];
};

static void
list_one(void *arg, const struct store_entry *e)
{
	struct listed *l = arg;

	l->count++;
	snprintf(l->text, sizeof(l->text), "%.*s %.*s %d %.*s", (int)e->account.n, e->account.p,
	    (int)e->name.n, e->name.p, (int)e->created, (int)e->subjects.n, e->subjects.p);
}

static void
lists(struct disk *d, const char *text)
{
	struct listed l = { .count = 0 };

	ck_assert_int_eq(store_catalogue(d, NULL, list_one, &l, NULL), 0);
	ck_assert_uint_eq(l.count, 1);
	ck_assert_str_eq(l.text, text);
}

/* While another one has the store open, and when the stream's own files cannot be read. */
START_TEST(catalogue_says_the_subjects)
{
	struct stream_identity c = { .account = STR("A"), .name = STR("S"), .created = 7 };
	struct disk *below = any_disk(4 << 20), *d = disk_faulty(below);
	const struct fault_plan none = { .what = FAULT_NONE };
	struct fault_plan eio = { .what = FAULT_ERROR, .error = EIO, .kinds = 1u << DISK_CALL_OPEN };
	unsigned offline = 0;
	struct store *store;
	struct stream *s;
	struct err err;
	bool hit;

	ck_assert_int_eq(store_catalogue(d, NULL, list_one, NULL, &err), -1);
	ck_assert_int_eq(err.sys, ENOENT);
	store = open_store(d, &err);
	ck_assert(stream_create(store, &c, &s, &err) == RESULT_OK);
	ck_assert(stream_put(s, STORE_SUBJECTS, STR("a.*"), &err) == RESULT_OK);
	ck_assert(store_checkpoint(store, &err) == RESULT_OK);
	lists(d, "A S 7 a.*");
	ck_assert(stream_put(s, STORE_SUBJECTS, STR("a.* b"), &err) == RESULT_OK);
	ck_assert(store_wait(store, &err) == RESULT_OK);
	store_abandon(store); /* only the journal knows */
	store = open_store(d, &err);
	ck_assert(store_checkpoint(store, &err) == RESULT_OK);
	lists(d, "A S 7 a.* b");
	store_abandon(store);
	do {
		eio.nth++;
		disk_faulty_plan(d, &eio);
		store = open_store(d, &err);
		hit = disk_faulty_hit(d);
		disk_faulty_plan(d, &none);
		if (store != NULL && stream_fenced(stream_find(store, c.account, c.name)) != NULL) {
			offline++;
			ck_assert(stream_create(store, &(struct stream_identity){
			    .name = STR("other") }, &s, &err) == RESULT_OK);
			ck_assert(stream_delete(s, &err) == RESULT_OK);
			ck_assert(store_checkpoint(store, &err) == RESULT_OK);
		}
		store_abandon(store);
		lists(d, "A S 7 a.* b");
	} while (hit);
	ck_assert_uint_gt(offline, 0);
	disk_free(d);
	disk_free(below);
}
END_TEST

/* ---- calls that fail ---- */

START_TEST(quota_is_a_full_disk_faults_52)
{
	struct disk *below = base(true), *d = disk_faulty(below);
	struct fault_plan plan = { .what = FAULT_ERROR, .error = _i == 0 ? EDQUOT : ENOSPC,
		.kinds = 1u << DISK_CALL_WRITE, .nth = 1, .for_good = true };
	const struct fault_plan none = { .what = FAULT_NONE };
	static uint8_t memory[MODEL_MESSAGE_MAX];
	struct store_message m;
	struct err err;
	struct store *store = open_store(d, &err);
	struct stream *s = stream_find(store, STR("A"), STR("S"));

	fill(1, &m, memory);
	ck_assert(stream_append(s, &m, &err) == RESULT_OK);
	ck_assert(store_wait(store, &err) == RESULT_OK);
	disk_faulty_plan(d, &plan);
	ck_assert(store_checkpoint(store, &err) == RESULT_FULL);
	ck_assert_int_eq(err.sys, plan.error);
	ck_assert(stream_append(s, &m, &err) == RESULT_FULL);
	disk_faulty_plan(d, &none);
	ck_assert(store_checkpoint(store, &err) == RESULT_OK);
	ck_assert(stream_append(s, &m, &err) == RESULT_OK);
	store_abandon(store);
	disk_free(d);
	disk_free(below);
}
END_TEST

/* The n-th opening of a file or folder fails while the store is opened: it says why, or the stream
 * is offline with the reason; and nothing was changed because of it. */
START_TEST(offline_with_the_reason_faults_53)
{
	static const int errors[] = { EMFILE, EACCES, EIO };
	struct disk *below = base(true), *d = disk_faulty(below);
	struct fault_plan plan = { .what = FAULT_ERROR, .error = errors[_i],
		.kinds = 1u << DISK_CALL_OPEN };
	const struct fault_plan none = { .what = FAULT_NONE };
	unsigned offline = 0, refused = 0;
	struct store *store;
	struct seen seen;
	struct err err;

	for (plan.nth = 1;; plan.nth++) {
		struct stream *s;
		bool hit;

		disk_faulty_plan(d, &plan);
		store = open_store(d, &err);
		hit = disk_faulty_hit(d);
		disk_faulty_plan(d, &none);
		s = store == NULL ? NULL : stream_find(store, STR("A"), STR("S"));
		if (store == NULL) {
			refused++;
			ck_assert_int_eq(err.sys, errors[_i]);
		} else if (stream_fenced(s) != NULL) {
			offline++;
			ck_assert_msg(strstr(stream_fenced(s), strerror(errors[_i]) + 1) != NULL,
			    "call %u: %s", (unsigned)plan.nth, stream_fenced(s));
			ck_assert(stream_append(s, &(struct store_message){ .subject = STR("x") },
			    &err) == RESULT_ERROR);
		}
		store_abandon(store);
		store = open_store(d, &err);
		ck_assert_ptr_nonnull(store);
		look(store, &seen);
		ck_assert_uint_eq(seen.right, MESSAGES - MESSAGES / 10);
		store_abandon(store);
		if (!hit)
			break;
	}
	ck_assert_uint_gt(offline, 0);
	ck_assert_uint_gt(refused, 0);
	disk_free(d);
	disk_free(below);
}
END_TEST

/* ---- a full disk ---- */

START_TEST(full_disk_heals_faults_50)
{
	struct disk *d = base(true), *copy;
	static uint8_t memory[MODEL_MESSAGE_MAX];
	struct store_message m;
	struct store *store, *other;
	struct stream *s;
	struct seen seen;
	struct err err;
	enum result result = RESULT_OK;
	struct mono heals;
	unsigned i;

	store = open_store(d, &err);
	s = stream_find(store, STR("A"), STR("S"));
	store_run(store);
	fill(1, &m, memory);
	ck_assert(stream_append(s, &m, &err) == RESULT_OK);
	ck_assert(store_wait(store, &err) == RESULT_OK);
	any_disk_remove_reserve(d);
	any_disk_set_capacity(d, 0);
	ck_assert(store_checkpoint(store, &err) == RESULT_FULL);
	ck_assert_int_eq(err.sys, ENOSPC);
	ck_assert_ptr_nonnull(stream_fenced(s));
	ck_assert(stream_append(s, &m, &err) == RESULT_FULL);
	look(store, &seen); /* reads, removals and small state go on */
	ck_assert_uint_eq(seen.right, MESSAGES - MESSAGES / 10);
	ck_assert(stream_remove(s, 1, &err) == RESULT_OK);
	ck_assert(stream_put(s, STR("key"), STR("other"), &err) == RESULT_OK);
	ck_assert(store_wait(store, &err) == RESULT_OK);
	copy = any_disk_copy(d); /* a crash now: what could not be written is in the journal */
	any_disk_set_capacity(copy, 16u << 20);
	other = open_store(copy, &err);
	ck_assert(stream_load(stream_find(other, STR("A"), STR("S")), MESSAGES + 1, &m, &err) ==
	    RESULT_OK);
	store_abandon(other);
	disk_free(copy);
	any_disk_set_capacity(d, 16u << 20);
	ck_assert(store_checkpoint(store, &err) == RESULT_OK);
	ck_assert_ptr_null(stream_fenced(s));
	heals = mono_add_ms(mono_now(), 1000);
	for (i = 0; i < 300 && result == RESULT_OK; i++) {
		fill(i, &m, memory);
		while ((result = stream_append(s, &m, &err)) == RESULT_FULL &&
		    mono_before(mono_now(), heals))
			store_turn(store, mono_now());
		ck_assert(store_wait(store, &err) == RESULT_OK);
		if (store_wants_checkpoint(store))
			ck_assert(store_checkpoint(store, &err) == RESULT_OK);
	}
	ck_assert_uint_eq(i, 300);
	store_abandon(store);
	disk_free(d);
}
END_TEST

UNIT_MAIN("store_refused",
    tcase_add_test(tc, two_of_them_faults_55);
    tcase_add_test(tc, what_nobody_knows_is_set_aside);
    tcase_add_loop_test(tc, a_partial_block_header_is_no_damage, 1, BLOCK_HEAD + 1);
    tcase_add_test(tc, what_cannot_be_read_is_not_removed);
    tcase_add_loop_test(tc, theirs_is_refused, 0, 2);
    if (!store_is_coded()) tcase_add_test(tc, catalogue_says_the_subjects);
    tcase_add_loop_test(tc, quota_is_a_full_disk_faults_52, 0, 2);
    tcase_add_loop_test(tc, offline_with_the_reason_faults_53, 0, 3);
    tcase_add_test(tc, full_disk_heals_faults_50);)
