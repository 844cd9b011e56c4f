/*
 * A full disk: no messages, but removals, state and reads; and messages again when there is space.
 */
#define _GNU_SOURCE
#include "config.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/reserve/reserve.h"
#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/commit/space.h"
#include "natsd-js/store/reclaim/reclaim.h"
#include "tests/support/disk_memory.h"
#include "tests/unit/natsd-js/any_disk.h"
#include "tests/unit/natsd-js/store_dir.h"
#include "tests/unit/natsd-js/store_rig.h"
#include "tests/unit/unit.h"

#define CAPACITY (1u << 20)
#define SECOND 20u /* turns */

struct full {
	struct disk *disk;
	struct store *store;
	struct stream *stream;
	struct mono now;
	uint64_t last, removed;
};

static void
turns(struct full *x, unsigned n)
{
	for (; n > 0; n--) {
		x->now = mono_add_ms(x->now, 1000 / SECOND);
		store_turn(x->store, x->now);
		store_run(x->store);
	}
}

static enum result
append(struct full *x)
{
	static const char payload[500];
	struct store_message m = { .subject = STR("s"), .time = 1,
		.payload = { .p = payload, .n = sizeof(payload) } };
	enum result result = stream_append(x->stream, &m, NULL);

	if (result == RESULT_OK && store_wait(x->store, NULL) == RESULT_OK)
		x->last = m.seq;
	return (result);
}

/* Until no message is taken. */
static void
fill(struct full *x)
{
	enum result result = RESULT_OK;

	for (unsigned i = 0; result != RESULT_FULL; i++) {
		ck_assert_uint_lt(i, 1000000);
		result = append(x);
		ck_assert(result == RESULT_OK || is_unfinished(result) || result == RESULT_FULL);
		if (i % 8 == 0 || is_unfinished(result))
			turns(x, 1);
	}
}

/* The change is taken and durable, at once or after a few turns. */
static void
settled(struct full *x, enum result result)
{
	ck_assert(result == RESULT_OK);
	for (unsigned i = 0; store_wait(x->store, NULL) != RESULT_OK; i++) {
		ck_assert_uint_lt(i, 4);
		turns(x, 1);
	}
}

/* All that is no message, again and again: each change is durable. */
static void
go_on(struct full *x, unsigned rounds)
{
	struct store_message m;
	char value[40];
	struct str got;

	for (unsigned i = 0; i < rounds; i++) {
		struct str v = { .p = value, .n = (size_t)snprintf(value, sizeof(value),
		    "floor %u", i) };

		for (unsigned k = 0; stream_put(x->stream, STR("consumer"), v, NULL) != RESULT_OK; k++) {
			ck_assert_uint_lt(k, 4);
			turns(x, 1);
		}
		settled(x, i % 50 == 0 ? stream_remove(x->stream, ++x->removed, NULL) : RESULT_OK);
		turns(x, 1);
		ck_assert(stream_get(x->stream, STR("consumer"), &got) == RESULT_OK);
		ck_assert(str_eq(got, v));
	}
	ck_assert(stream_load(x->stream, x->last, &m, NULL) == RESULT_OK);
	ck_assert_ptr_null(stream_fenced(x->stream));
}

static void
start(struct full *x, struct disk *d)
{
	*x = (struct full){ .disk = d, .now = mono_now(), .store = rig_open(d) };
	x->stream = rig_make(x->store, "S");
	turns(x, 2);
}

static void
again(struct full *x)
{
	store_abandon(x->store);
	x->store = rig_open(x->disk);
	ck_assert_msg(rig_damage == 0, "%s", rig_report);
	x->stream = rig_find(x->store, "S");
}

static uint64_t
free_bytes(struct disk *d)
{
	uint64_t bytes;

	ck_assert_int_eq(disk_space(d, DISK_ROOT, &bytes), 0);
	return (bytes);
}

static void
purge_and_heal(struct full *x)
{
	struct store_message m;
	uint64_t purged;

	again(x);
	ck_assert(stream_load(x->stream, x->last, &m, NULL) == RESULT_OK);
	ck_assert(stream_purge_keep(x->stream, 10, &purged, NULL) == RESULT_OK);
	ck_assert(store_wait(x->store, NULL) == RESULT_OK);
	rig_checkpoint(x->store);
	turns(x, SECOND);
	ck_assert(append(x) == RESULT_OK);
	again(x);
	ck_assert(append(x) == RESULT_OK);
}

START_TEST(removals_and_state_go_on_faults_49)
{
	struct disk *d = any_disk(CAPACITY);
	struct full x;

	start(&x, d);
	fill(&x);
	/* Somebody else takes what is left. */
	any_disk_set_capacity(d, CAPACITY - free_bytes(d));
	go_on(&x, 3000);
	ck_assert(append(&x) == RESULT_FULL);
	purge_and_heal(&x);
	store_abandon(x.store);
	disk_free(d);
}
END_TEST

START_TEST(space_comes_back_faults_50)
{
	struct disk *d = any_disk(CAPACITY);
	struct full x;

	start(&x, d);
	for (unsigned i = 0; i < 20; i++)
		ck_assert(append(&x) == RESULT_OK);
	for (unsigned round = 0; round < 5; round++) {
		any_disk_set_capacity(d, CAPACITY - free_bytes(d));
		turns(&x, SECOND / 10); /* 100 ms */
		ck_assert(append(&x) == RESULT_FULL);
		go_on(&x, 100);
		any_disk_set_capacity(d, CAPACITY);
		turns(&x, SECOND);
		ck_assert(append(&x) == RESULT_OK);
	}
	store_abandon(x.store);
	disk_free(d);
}
END_TEST

/* ---- the same on a file system that is really full ---- */

/* A tmpfs of our own; who may not mount one gets it within a user namespace. */
static bool
mount_small(const char *dir)
{
	if (unshare(CLONE_NEWNS) != 0 && unshare(CLONE_NEWUSER | CLONE_NEWNS) != 0)
		return (false);
	return (mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0 &&
	    mount("natsd", dir, "tmpfs", 0, "size=1m") == 0);
}

/* Takes all that is left. */
static void
stuff(const char *dir)
{
	char path[100], zeros[4096] = { 0 };
	int fd;

	snprintf(path, sizeof(path), "%s/stuffing", dir);
	fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
	ck_assert_int_ge(fd, 0);
	while (write(fd, zeros, sizeof(zeros)) > 0)
		;
	ck_assert_int_eq(errno, ENOSPC);
	close(fd);
}

START_TEST(a_real_one)
{
	char dir[] = STORE_DIR_INIT;
	struct disk *d;
	struct full x;

	ck_assert_ptr_nonnull(store_dir_make(dir));
	ck_assert_msg(mount_small(dir), "no tmpfs can be mounted: %s", strerror(errno));
	d = store_dir_open(dir);
	start(&x, d);
	fill(&x);
	stuff(dir);
	go_on(&x, 3000);
	/* Each block that those removals emptied gave back a whole page.  Large pages add up to room for messages. */
	if (sysconf(_SC_PAGESIZE) > 4096) {
		stuff(dir);
		turns(&x, SECOND / 10);
	}
	ck_assert(append(&x) == RESULT_FULL);
	purge_and_heal(&x);
	store_abandon(x.store);
	disk_free(d);
	ck_assert_int_eq(umount(dir), 0);
	rmdir(dir);
}
END_TEST

static void
run_until_idle(struct store *store)
{
	while (store_run(store) == JOURNAL_RAN)
		;
}

/* It has no reserve.  No checkpoint can give it a second free segment, so a removal must not wait for one. */
START_TEST(a_journal_of_two_segments_is_exhausted)
{
	struct disk *d = any_disk(3 * rig_options().journal.segment_bytes - 1);
	struct store *store = rig_open(d);
	struct stream *s = rig_make(store, "S");

	while (store_has_room(store, 0)) {
		ck_assert_uint_ne(rig_put(store, s), 0);
		run_until_idle(store);
	}
	rig_checkpoint(store);
	run_until_idle(store);
	store_turn(store, mono_add_ms(mono_now(), 100));
	ck_assert_int_eq(store_level(store), LEVEL_EXHAUSTED);
	ck_assert(store_has_room(store, 0) && stream_remove(s, 1, NULL) == RESULT_OK && store_wait(store, NULL) == RESULT_OK);
	any_disk_set_capacity(d, CAPACITY);
	run_until_idle(store);
	store_turn(store, mono_add_ms(mono_now(), 200));
	ck_assert(store_has_room(store, 0) && !store_is_full(store));
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* ---- a quota, which the free space does not show ---- */

static int
ample_space(struct disk *disk, int dir, uint64_t *bytes)
{
	(void)disk;
	(void)dir;
	*bytes = 512u << 20;
	return (0);
}

START_TEST(an_exceeded_quota_is_a_full_disk)
{
	struct disk *d = disk_memory(CAPACITY);
	struct disk_ops ops = *d->ops;
	struct full x;
	uint64_t purged;

	ops.space = ample_space;
	d->ops = &ops;
	start(&x, d);
	fill(&x);
	for (unsigned i = 0; i < 3 * SECOND; i++) {
		turns(&x, 1);
		ck_assert(store_is_full(x.store));
	}
	settled(&x, stream_purge_all(x.stream, &purged, NULL));
	for (unsigned i = 0; append(&x) != RESULT_OK; i++) {
		ck_assert_uint_lt(i, 10 * SECOND);
		turns(&x, 1);
	}
	ck_assert(!store_is_full(x.store));
	again(&x);
	ck_assert_uint_eq(stream_last_seq(x.stream), x.last);
	store_abandon(x.store);
	disk_free(d);
}
END_TEST

/* The reserve cannot grow for a large state file.  That file is gone before the quota is raised, and another comes much later. */
START_TEST(an_old_refusal_of_the_reserve_is_forgotten)
{
	struct disk *d = disk_memory(CAPACITY);
	struct disk_ops ops = *d->ops;
	struct full x;

	ops.space = ample_space;
	d->ops = &ops;
	start(&x, d);
	space_count_states(x.store, CAPACITY);
	turns(&x, SECOND);
	ck_assert(store_is_full(x.store));
	space_count_states(x.store, 0);
	turns(&x, SECOND);
	ck_assert(!store_is_full(x.store));
	disk_memory_set_capacity(d, 4 * CAPACITY);
	space_count_states(x.store, CAPACITY);
	for (unsigned i = 0; i < SECOND; i++) {
		turns(&x, 1);
		ck_assert(!store_is_full(x.store));
	}
	ck_assert_uint_gt(reserve_status(x.store->below).bytes, CAPACITY);
	ck_assert(append(&x) == RESULT_OK);
	store_abandon(x.store);
	disk_free(d);
}
END_TEST

/* ---- measurements while a checkpoint has both a file and its replacement ---- */

enum copy { COPY_OF_BLOCK, COPY_OF_STATE, COPY_OF_IDS, COPY_KINDS };

static struct {
	struct full x;
	const struct disk_ops *ops;
	unsigned levels[SPACE_LEVELS]; /* how often each was measured */
} watched;

static enum space_level
measure(struct full *x)
{
	x->now = mono_add_ms(x->now, SPACE_MS);
	(void)space_turn(x->store, x->now);
	return (store_level(x->store));
}

static int
measure_and_sync(struct disk *disk, int handle)
{
	struct store *store = watched.x.store;

	if (store->phase == CHECKPOINT_WRITING && reserve_status(store->below).used > 0)
		watched.levels[measure(&watched.x)]++;
	return (watched.ops->sync(disk, handle));
}

static void
start_with_large_files(struct full *x, struct disk *d)
{
	static const char bytes[1000];
	struct store_options o = rig_options();
	char name[20];

	o.block_bytes = 128u << 10;
	o.journal.segment_bytes = 64u << 10;
	*x = (struct full){ .disk = d, .now = mono_now(), .store = store_open(d, &o, NULL) };
	x->stream = rig_make(x->store, "S");
	stream_ids(x->stream, 3600 * NS_PER_S, 1);
	for (unsigned i = 0; i < 2000; i++) {
		struct store_message m = { .subject = STR("s"), .time = 1, .payload = { bytes, 100 },
			.id = { name, (size_t)snprintf(name, sizeof(name), "%u", i) } };

		settled(x, stream_append(x->stream, &m, NULL));
		if (i % 50 == 0)
			settled(x, stream_put(x->stream, m.id, (struct str){ bytes, sizeof(bytes) }, NULL));
		turns(x, 1);
	}
	rig_checkpoint(x->store);
	turns(x, SECOND);
}

static void
replace_a_file(struct stream *s, enum copy copy)
{
	if (copy == COPY_OF_BLOCK)
		ck_assert_int_eq(block_rewrite(s->blocks->list[0], NULL), 0);
	else if (copy == COPY_OF_STATE)
		stream_renew_state(s);
	else
		stream_ids_renew(s);
	stream_touch(s);
	rig_checkpoint(s->store);
}

/* Another stream's state uses the reserve up, step by step.  At no step may a copy change the level while it is written. */
START_TEST(a_copy_does_not_exhaust_the_reserve)
{
	static const char value[2000];
	struct disk *d = disk_memory(8 * CAPACITY);
	struct disk_ops ops = *d->ops;
	struct full *x = &watched.x;
	enum space_level before = LEVEL_FULL;
	struct stream *growing;
	unsigned compared = 0;

	start_with_large_files(x, d);
	growing = rig_make(x->store, "GROWING");
	rig_checkpoint(x->store);
	watched.ops = d->ops;
	ops.sync = measure_and_sync;
	d->ops = &ops;
	disk_memory_set_capacity(d, 8 * CAPACITY - free_bytes(d));
	for (unsigned i = 0; before != LEVEL_EXHAUSTED; i++) {
		ck_assert_uint_lt(i, 1000);
		settled(x, stream_put(growing, (struct str){ (const char *)&i, sizeof(i) }, (struct str){ value, sizeof(value) }, NULL));
		rig_checkpoint(x->store);
		before = measure(x);
		memset(watched.levels, 0, sizeof(watched.levels));
		replace_a_file(x->stream, (enum copy)_i);
		if (measure(x) != before)
			continue;
		ck_assert_msg(watched.levels[before == LEVEL_EXHAUSTED ? LEVEL_FULL : LEVEL_EXHAUSTED] == 0, "the level changed in step %u", i);
		compared += watched.levels[before] > 0;
	}
	ck_assert_uint_gt(compared, 10);
	d->ops = watched.ops;
	store_abandon(x->store);
	disk_free(d);
}
END_TEST

UNIT_MAIN("store_full",
    tcase_add_loop_test(tc, a_copy_does_not_exhaust_the_reserve, 0, COPY_KINDS);
    tcase_add_test(tc, an_exceeded_quota_is_a_full_disk);
    tcase_add_test(tc, an_old_refusal_of_the_reserve_is_forgotten);
    tcase_add_test(tc, a_journal_of_two_segments_is_exhausted);
    tcase_add_test(tc, removals_and_state_go_on_faults_49);
    tcase_add_test(tc, space_comes_back_faults_50);
    tcase_add_test(tc, a_real_one);)
