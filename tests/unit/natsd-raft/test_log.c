/* The Raft store on a disk in memory, written by groups of one member. */
#include "config.h"

#include <fcntl.h>
#include <limits.h>

#include "common/base/log.h"
#include "tests/support/disk_faulty.h"
#include "tests/support/disk_memory.h"
#include "natsd-raft/core/raft_priv.h"
#include "natsd-raft/log/store_priv.h"
#include "tests/unit/seed.h"
#include "tests/unit/unit.h"

#define DISK_BYTES (1u << 20)

struct server {
	struct raft_host *host;
	struct raft_store *store;
};

static struct disk *disk;
static struct coding_keys keys;
static struct server server;
static uint64_t server_run = 1;
static char filler[40000];

static void
on_send(void *ctx, const struct raft_message *m)
{
	(void)ctx;
	(void)m;
}

static void
on_changed(void *ctx, struct raft *g)
{
	(void)ctx;
	(void)g;
}

static struct server
open_on(struct disk *d)
{
	static const struct raft_env env = { on_send, raft_store_write, on_changed, NULL, NULL, NULL };
	struct raft_store_options options = { .keys = &keys, .server_run = server_run,
		.segment_bytes = JOURNAL_SEGMENT_MIN, .generation_bytes = 32768 };
	struct server s = { .host = raft_host_new(&env, NULL, STR("n1"), 1, 1) };

	s.store = raft_store_open(d, s.host, &options, NULL);
	s.host->free_bytes = UINT64_MAX; /* unknown, since these tests never measure it again */
	return (s);
}

static void
close_server(struct server s)
{
	if (s.store != NULL)
		raft_store_free(s.store);
	raft_host_free(s.host);
}

static void
reopen(void)
{
	close_server(server);
	server = open_on(disk);
}

static void
settle(void)
{
	for (int i = 0; i < 3; i++) {
		raft_synced(server.host, raft_store_synced(server.store));
		(void)raft_flush(server.host);
		raft_store_submit(server.store);
	}
}

static struct raft *
found(struct server s, const char *name)
{
	struct stored_group *g;

	ck_assert_ptr_nonnull(s.store);
	g = raft_store_find(s.store, str_of(name));
	ck_assert_ptr_nonnull(g);
	return (g->raft);
}

static struct raft *
start(const char *name, bool in_memory)
{
	struct wire_members members = { .size = 1, .count = 1, .ids = { server.host->id } };
	struct raft *g =
	    raft_store_create(server.store, str_of(name), &members, false, in_memory)->raft;

	raft_start(g, (struct raft_mode){ .open = false });
	settle();
	return (g);
}

static uint64_t
append(struct raft *g, struct str data)
{
	uint64_t index = raft_propose(g, &(struct wire_item){ ITEM_NORMAL, data });

	settle();
	return (index);
}

static void
expect_entry(const struct raft *g, uint64_t index, struct str data)
{
	ck_assert_ptr_nonnull(raft_entry(g, index));
	ck_assert(str_ends(raft_entry_items(raft_entry(g, index)), data));
}

static void
setup(void)
{
	for (size_t i = 0; i < sizeof(filler); i++)
		filler[i] = (char)(i % 251);
	log_set_levels(LOG_LVL_ERROR, false, false);
	disk = disk_memory(DISK_BYTES);
	server = open_on(disk);
}

static void
teardown(void)
{
	close_server(server);
	disk_free(disk);
}

START_TEST(an_idle_group_pins_no_space)
{
	struct raft *busy = start("busy", false);

	append(start("idle", false), STR("kept"));
	for (size_t written = 0; written < (size_t)10 * DISK_BYTES; written += sizeof(filler)) {
		uint64_t index = append(busy, STR(filler));

		ck_assert_uint_eq(raft_applicable(busy), index);
		raft_compact(busy, index, STR("state"));
	}
	ck_assert_uint_eq(busy->log.bytes, 0);
	reopen();
	expect_entry(found(server, "idle"), 2, STR("kept"));
}
END_TEST

START_TEST(a_growing_log_is_not_copied)
{
	struct raft *g = start("growing", false);

	for (int i = 0; i < 8; i++)
		append(g, STR(filler));
	ck_assert_uint_lt(server.host->written, 9 * sizeof(filler));
}
END_TEST

static void
cut_power(void *seed, struct disk *d)
{
	struct choice choice = choice_seed(seed_next(seed));
	struct disk *image = disk_memory_image(d, &choice);
	struct server after = open_on(image);
	const struct raft *was = found(server, "busy"), *is = found(after, "busy");

	ck_assert(!is->doubt);
	ck_assert_uint_eq(is->term, was->term);
	ck_assert_uint_ge(is->log.last.index, raft_applicable(was));
	for (uint64_t i = was->snapshot->at.index + 1; i <= is->log.last.index; i++)
		expect_entry(is, i, raft_entry_items(raft_entry(was, i)));
	expect_entry(found(after, "idle"), 2, STR("kept"));
	close_server(after);
	disk_free(image);
}

START_TEST(power_cuts_keep_what_was_committed)
{
	struct seed seed = seed_start("power_cuts");
	struct raft *busy = start("busy", false);

	append(start("idle", false), STR("kept"));
	disk_memory_on_change(disk, cut_power, &seed);
	for (unsigned i = 0; i < 120 / unit_step(4); i++) {
		uint64_t index = append(busy, (struct str){ filler, seed_below(&seed, 20000) });

		if (i % 3 == 0)
			raft_compact(busy, index - 1, (struct str){ filler, 7000 });
	}
	disk_memory_on_change(disk, NULL, NULL);
}
END_TEST

START_TEST(groups_share_a_sync_and_wait_for_a_full_disk)
{
	struct disk *faulty = disk_faulty(disk);
	struct raft *groups[50];
	char name[16];

	close_server(server);
	server = open_on(faulty);
	for (unsigned i = 0; i < 50; i++) {
		snprintf(name, sizeof(name), "G%u", i);
		groups[i] = start(name, false);
	}
	disk_faulty_plan(faulty, &(struct fault_plan){ .kinds = 1u << DISK_CALL_SYNC });
	for (unsigned i = 0; i < 50; i++)
		(void)raft_propose(groups[i], &(struct wire_item){ ITEM_NORMAL, STR("x") });
	settle();
	ck_assert_uint_le(disk_faulty_calls(faulty), 5); /* a new segment takes some too */
	ck_assert_uint_eq(raft_applicable(groups[49]), 2);

	disk_faulty_plan(faulty, &(struct fault_plan){FAULT_ERROR, ENOSPC, FAULT_CHANGES, 1, true});
	for (unsigned i = 0; i < 5; i++)
		append(groups[0], STR(filler));
	ck_assert(raft_store_error(server.store, NULL));
	ck_assert_uint_eq(raft_applicable(groups[0]), 2);
	disk_faulty_plan(faulty, &(struct fault_plan){ .what = FAULT_NONE });
	settle();
	ck_assert_uint_eq(raft_applicable(groups[0]), 4);
	reopen();
	expect_entry(found(server, "G0"), 3, STR(filler));
	/* The proposals that waited for its sync share the next entry. */
	ck_assert_uint_eq(raft_entry_items(raft_entry(found(server, "G0"), 4)).n,
	    4 * (GROUP_ITEM_HEAD + STR(filler).n));
	disk_free(faulty);
}
END_TEST

static void
damage_secret(void *hits, const char *path, uint8_t *data, size_t n)
{
	uint8_t *at = n == 0 ? NULL : memmem(data, n, "secret", 6);

	(void)path;
	if (at != NULL) {
		*at ^= 1;
		++*(unsigned *)hits;
	}
}

static unsigned
damage_secrets(void)
{
	unsigned hits = 0;

	disk_memory_each(disk, damage_secret, &hits);
	return (hits);
}

START_TEST(damage_leaves_a_prefix_in_doubt)
{
	struct raft *g = start("G", false);

	append(g, STR("first"));
	append(g, STR("secret"));
	append(g, STR("last"));
	ck_assert_uint_eq(damage_secrets(), 1);
	for (int i = 0; i < 3; i++) {
		reopen();
		settle();
		ck_assert(found(server, "G")->doubt);
		ck_assert_uint_eq(found(server, "G")->log.last.index, 2);
	}
}
END_TEST

START_TEST(damage_of_the_last_commit_is_no_torn_write)
{
	append(start("G", false), STR("secret"));
	ck_assert_uint_eq(damage_secrets(), 1);
	reopen();
	ck_assert(found(server, "G")->doubt);
}
END_TEST

START_TEST(the_log_is_encrypted)
{
	ck_assert_int_eq(coding_keys_configure(&keys, "aes", "key", "", NULL), 0);
	reopen();
	append(start("G", false), STR("secret"));
	ck_assert_uint_eq(damage_secrets(), 0);
	coding_keys_wipe(&keys);
	ck_assert_int_eq(coding_keys_configure(&keys, "aes", "other", "", NULL), 0);
	reopen();
	ck_assert_ptr_null(server.store);
	ck_assert_int_eq(coding_keys_add(&keys, STR("key"), NULL), 0);
	reopen();
	expect_entry(found(server, "G"), 2, STR("secret"));
}
END_TEST

/* Traffic until the store reports that all of its files have the current key. */
static void
finish_encryption(void)
{
	struct raft *g = found(server, "G");

	raft_start(g, (struct raft_mode){ .open = false });
	settle();
	for (unsigned i = 0; i < 20 && raft_store_has_other_key(server.store); i++)
		append(g, STR("later"));
	ck_assert(!raft_store_has_other_key(server.store));
}

struct kills {
	struct disk *disks[200];
	unsigned count;
};

static void
keep_copy(void *arg, struct disk *d)
{
	struct kills *kills = arg;

	ck_assert_uint_lt(kills->count, sizeof(kills->disks) / sizeof(kills->disks[0]));
	kills->disks[kills->count++] = disk_memory_copy(d);
}

/* _i: the disk is full. */
START_TEST(a_kill_in_the_first_encryption_leaves_no_plaintext)
{
	struct kills kills = { .count = 0 };
	struct raft *g = start("G", false);

	for (unsigned i = 0; i < 20; i++) /* more commits than the restart writes over them */
		append(g, STR("secret"));
	close_server(server);
	ck_assert_int_eq(coding_keys_configure(&keys, "aes", "key", "", NULL), 0);
	if (_i != 0)
		disk_memory_set_capacity(disk, 0);
	disk_memory_on_change(disk, keep_copy, &kills);
	server = open_on(disk);
	finish_encryption();
	disk_memory_on_change(disk, NULL, NULL);
	ck_assert_uint_gt(kills.count, 4);
	for (unsigned i = 0; i < kills.count; i++) {
		close_server(server);
		disk_free(disk);
		server = open_on(disk = kills.disks[i]);
		finish_encryption();
		ck_assert_msg(damage_secrets() == 0, "kill %u of %u leaves plaintext", i, kills.count);
		expect_entry(found(server, "G"), 2, STR("secret"));
	}
}
END_TEST

static void
restart_with(const char *key, const char *previous)
{
	raft_store_stop(server.store, true);
	coding_keys_wipe(&keys);
	ck_assert_int_eq(coding_keys_configure(&keys, "aes", key, previous, NULL), 0);
	reopen();
}

START_TEST(an_orderly_restart_wipes_only_for_another_key)
{
	append(start("G", false), STR("secret"));
	restart_with("key", "");
	ck_assert(raft_store_has_other_key(server.store));
	restart_with("key", ""); /* before the wipe has ended */
	ck_assert(raft_store_has_other_key(server.store));
	finish_encryption();
	ck_assert_uint_eq(damage_secrets(), 0);
	restart_with("key", "");
	ck_assert(!raft_store_has_other_key(server.store));
	restart_with("other", "key");
	ck_assert(raft_store_has_other_key(server.store));
}
END_TEST

START_TEST(a_suspension_counts_once_and_in_one_run)
{
	struct raft *file = start("file", false), *memory = start("memory", true);

	append(memory, STR("secret"));
	ck_assert_uint_eq(raft_applicable(memory), 2);
	ck_assert_uint_eq(damage_secrets(), 0);
	raft_store_find(server.store, STR("memory"))->took_over_at = 7;
	raft_suspend(file);
	raft_suspend(memory);
	raft_store_stop(server.store, true);
	if (_i == 0) {
		reopen();
		ck_assert_int_eq(raft_store_find(server.store, STR("memory"))->took_over_at, 7);
		ck_assert_int_eq(raft_store_find(server.store, STR("file"))->took_over_at, 0);
		ck_assert_uint_eq(start("file", false)->term, 1);
		expect_entry(start("memory", true), 2, STR("secret"));
	} else {
		server_run++;
	}
	reopen();
	ck_assert_uint_eq(start("file", false)->term, 2);
	ck_assert_uint_eq(found(server, "memory")->log.last.index, 0);
	ck_assert_uint_eq(start("memory", true)->term, 2);
}
END_TEST

static void
write_sample(void)
{
	struct raft *g = start("S-R3F-sample", false);

	raft_compact(g, append(g, STR("compacted")), STR("state"));
	append(g, (struct str){ filler, 6000 });
	append(start("memory", true), STR("lost"));
	raft_store_delete(start("deleted", false)->owner);
	raft_suspend(g);
	raft_store_stop(server.store, true);
}

static bool
copy_file(void *from, const char *name, bool is_dir)
{
	size_t n;
	uint8_t *bytes = disk_load(from, DISK_ROOT, name, DISK_BYTES, &n);

	ck_assert(bytes != NULL && !is_dir);
	ck_assert_int_eq(disk_replace(disk, DISK_ROOT, name, bytes, n, NULL), 0);
	free(bytes);
	return (true);
}

/* The files are what an earlier commit wrote; see FORMAT.  They never change. */
static void
load_sample(const char *name)
{
	const char *top = getenv("srcdir");
	char path[PATH_MAX];
	struct disk *files;

	snprintf(path, sizeof(path), "%s/tests/unit/natsd-raft/%s", top != NULL ? top : ".", name);
	files = disk_posix(open(path, O_RDONLY | O_DIRECTORY));
	teardown();
	disk = disk_memory(DISK_BYTES);
	ck_assert_int_eq(disk_list(files, DISK_ROOT, copy_file, files), 0);
	disk_free(files);
	server = open_on(disk);
}

START_TEST(version_1_opens)
{
	const struct raft *g;

	if (_i == 0)
		write_sample();
	else
		load_sample("log-v1");
	server_run++;
	reopen();
	g = found(server, "S-R3F-sample");
	ck_assert(g->term == 1 && g->vote == server.host->id && g->self->member && !g->doubt);
	ck_assert_uint_eq(g->commit, 3);
	ck_assert(g->snapshot->at.index == 2 && str_eq(g->snapshot->data, STR("state")));
	expect_entry(g, 3, (struct str){ filler, 6000 });
	ck_assert_uint_eq(found(server, "memory")->term, 1);
	ck_assert_ptr_null(raft_store_find(server.store, STR("deleted")));
}
END_TEST

/* A history and a lineage in the list of members, the record RESUMED, and the removal of entry 3. */
static void
write_extensions(void)
{
	struct wire_members members = { .size = 1, .count = 1, .ids = { server.host->id },
		.history = 0x8877665544, .lineage = { .count = 1, .terms = { { .index = 1, .nonce = 0x12345679 } } } };
	struct raft *g = raft_store_create(server.store, STR("extended"), &members, false, false)->raft;

	raft_start(g, (struct raft_mode){ .open = false });
	settle();
	store_write_mark(server.store, RECORD_RESUMED, &(uint64_t){ 0 }, 0);
	append(g, STR("kept"));
	raft_propose(g, &(struct wire_item){ ITEM_NORMAL, STR("removed") });
	leader_flush(g);
	ck_assert(g->log.last.index == 3 && g->commit == 2);
	entries_truncate(g, 2);
	state_write_cut(g);
	raft_store_stop(server.store, false);
}

START_TEST(extensions_of_version_1_open)
{
	const struct raft *g;

	if (_i == 0) {
		write_extensions();
		reopen();
	} else {
		load_sample("log-v1-extended");
	}
	g = found(server, "extended");
	ck_assert(!g->doubt);
	ck_assert_uint_eq(g->history.id, 0x8877665544);
	ck_assert(g->lineage.count == 1 && g->lineage.terms[0].index == 1 && g->lineage.terms[0].nonce == 0x12345679);
	ck_assert_uint_eq(g->log.last.index, 2);
	expect_entry(g, 2, STR("kept"));
}
END_TEST

UNIT_MAIN("log",
	tcase_add_checked_fixture(tc, setup, teardown);
	tcase_add_test(tc, an_idle_group_pins_no_space);
	tcase_add_test(tc, a_growing_log_is_not_copied);
	tcase_add_test(tc, power_cuts_keep_what_was_committed);
	tcase_add_test(tc, groups_share_a_sync_and_wait_for_a_full_disk);
	tcase_add_test(tc, damage_leaves_a_prefix_in_doubt);
	tcase_add_test(tc, damage_of_the_last_commit_is_no_torn_write);
	tcase_add_test(tc, the_log_is_encrypted);
	tcase_add_loop_test(tc, a_kill_in_the_first_encryption_leaves_no_plaintext, 0, 2);
	tcase_add_test(tc, an_orderly_restart_wipes_only_for_another_key);
	tcase_add_loop_test(tc, a_suspension_counts_once_and_in_one_run, 0, 2);
	tcase_add_loop_test(tc, version_1_opens, 0, 2);
	tcase_add_loop_test(tc, extensions_of_version_1_open, 0, 2);
)
