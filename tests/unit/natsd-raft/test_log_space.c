/*
 * Random histories of a Raft log whose disk another program fills and keeps full.  Whatever entries
 * the log has admitted, and wherever it is killed, it must start and commit the small entry of a purge.
 * NATSD_SIM_SEEDS is the number of histories.
 */
#include "config.h"

#include "common/base/log.h"
#include "common/reserve/reserve.h"
#include "natsd-raft/log/store_priv.h"
#include "tests/support/disk_memory.h"
#include "tests/unit/seed.h"
#include "tests/unit/unit.h"

#define VOLUME_BYTES ((uint64_t)200 << 20)
#define ENTRY_MOST 1000000u

static struct seed seed;
static struct disk *disk, *killed; /* killed: the disk as it was at the moment of a kill or power cut */
static unsigned changes_until_kill;
static struct raft_store_options options;
static struct raft_host *host;
static struct raft_store *store;
static struct raft *group;
static uint64_t committed;
static char noise[ENTRY_MOST];

/* Each length has other bytes, so a record that was joined wrongly shows. */
static struct str
payload(size_t bytes)
{
	return ((struct str){ noise + bytes * 7 % (ENTRY_MOST + 1 - bytes), bytes });
}

static void
expect_committed(void)
{
	ck_assert(!group->doubt);
	ck_assert_uint_ge(group->log.last.index, committed);
	ck_assert(str_eq(group->snapshot->data, payload(group->snapshot->data.n)));
	for (uint64_t i = group->snapshot->at.index + 1; i <= group->log.last.index; i++) {
		struct str items = raft_entry_items(raft_entry(group, i));
		struct rd in = rd_of(items.p, items.n);
		struct wire_item item;

		while (group_item_next(&in, &item.type, &item.data))
			ck_assert(item.type != ITEM_NORMAL || str_eq(item.data, payload(item.data.n)));
	}
}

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

static void
before_change(void *arg, struct disk *d)
{
	struct choice power_cut = choice_seed(seed.state);

	(void)arg;
	if (changes_until_kill > 0 && --changes_until_kill == 0)
		killed = must_have(disk_memory_image(d, &power_cut));
}

/* Like natsd-raft's turn, which does not measure each time. */
static void
turn(void)
{
	host->now += 20;
	raft_synced(host, raft_store_synced(store));
	if (host->free_bytes == UINT64_MAX || host->backlog_bytes > 0 || raft_store_uses_reserve(store) || seed_below(&seed, 5) == 0) {
		host->free_as_of = host->synced;
		raft_store_measure(store);
	}
	(void)raft_flush(host);
	raft_store_submit(store);
	if (killed == NULL && group->commit > committed)
		committed = group->commit;
}

static struct raft *
open_group(struct str name, bool in_memory)
{
	struct wire_members members = { .size = 1, .count = 1, .ids = { host->id } };
	struct raft *g = raft_store_create(store, name, &members, false, in_memory)->raft;

	raft_start(g, (struct raft_mode){ .in_memory = in_memory });
	return (g);
}

static void
open_log(void)
{
	static const struct raft_env env = { on_send, raft_store_write, on_changed, NULL, NULL, NULL };
	struct err e;

	disk_memory_on_change(disk, before_change, NULL);
	host = raft_host_new(&env, NULL, STR("n1"), 1, 1);
	host->kept_for_js_bytes = 6 * (uint64_t)options.segment_bytes;
	store = raft_store_open(disk, host, &options, &e);
	ck_assert_msg(store != NULL, "%s", e.text);
}

static void
start(void)
{
	open_log();
	group = open_group(STR("G"), false);
	expect_committed();
	for (int i = 0; i < 8; i++)
		turn();
}

static void
stop(void)
{
	if (seed_below(&seed, 4) == 0)
		raft_store_stop(store, true);
	changes_until_kill = 0;
	raft_store_free(store);
	raft_host_free(host);
	if (killed != NULL) {
		disk_free(disk);
		disk = killed;
		killed = NULL;
	}
}

/* A leader resigns when it has no room for an entry.  Returns whether this one was committed. */
static bool
append(size_t bytes)
{
	uint64_t index;

	raft_campaign(group);
	for (int i = 0; i < 8 && group->role != RAFT_LEADER; i++)
		turn();
	index = raft_propose(group, &(struct wire_item){ ITEM_NORMAL, payload(bytes) });
	for (int i = 0; i < 8 && group->commit < index; i++)
		turn();
	return (index != 0 && group->commit >= index);
}

static void
traffic(void)
{
	unsigned most = ENTRY_MOST >> seed_below(&seed, 5);

	for (unsigned n = seed_below(&seed, 3 * ENTRY_MOST / most); n > 0; n--)
		(void)append(most - seed_below(&seed, most / 2));
	if (seed_below(&seed, 3) == 0)
		raft_compact(group, group->commit, payload(seed_below(&seed, 60000)));
}

/* Small writes that are never refused, and leave the log as long as it is. */
static void
acknowledgements(void)
{
	static const char state[4000];
	struct raft *other = open_group(STR("other"), false);

	for (unsigned n = seed_below(&seed, 400); n > 0 && killed == NULL; n--) {
		(void)raft_propose(other, &(struct wire_item){ ITEM_NORMAL, STR(state) });
		raft_compact(other, other->commit, STR(state));
		turn();
	}
}

/* A memory stream's log is written only at an orderly restart. */
static void
memory_traffic(void)
{
	struct raft *g = open_group(STR("memory"), true);

	for (int i = 0; i < 4; i++) {
		turn();
		(void)raft_propose(g, &(struct wire_item){ ITEM_NORMAL, payload(seed_below(&seed, ENTRY_MOST)) });
	}
}

static void
rest(void)
{
	for (int i = 0; i < 25; i++) {
		host->now += 1000;
		turn();
	}
}

static void
plan_kill(unsigned doublings)
{
	changes_until_kill = seed_below(&seed, 10u << seed_below(&seed, doublings));
}

static void
restart(void)
{
	stop();
	if (seed_below(&seed, 2) == 0) {
		plan_kill(6);
		start();
		stop();
	}
	start();
}

static void
begin(uint64_t number)
{
	log_set_levels(LOG_LVL_ERROR, false, false);
	seed.state = number;
	for (size_t i = 0; i < sizeof(noise); i++)
		noise[i] = (char)seed_next(&seed);
	options.segment_bytes = (256u << 10) << seed_below(&seed, 5);
	options.generation_bytes = 8 * (uint64_t)options.segment_bytes;
	disk = disk_memory(VOLUME_BYTES);
	committed = 0;
	start();
}

static void
play(uint64_t number)
{
	struct err e;

	begin(number);
	traffic();
	if (seed_below(&seed, 2) == 0)
		rest();
	disk_memory_set_capacity(disk, 0);
	for (int round = 0; round < 10; round++) {
		plan_kill(12);
		if (seed_below(&seed, 3) == 0)
			memory_traffic();
		(seed_below(&seed, 3) == 0 ? acknowledgements : traffic)();
		restart();
		ck_assert_msg(!raft_store_error(store, &e), "NATSD_SEED=%" PRIx64 ": %s", number, e.text);
		ck_assert_msg(append(100), "NATSD_SEED=%" PRIx64 ": a small entry is not committed", number);
	}
	stop();
	disk_free(disk);
}

START_TEST(a_purge_commits_after_any_kill)
{
	const char *given = getenv("NATSD_SIM_SEEDS");
	uint64_t first = seed_start("log_space").state, count = given != NULL ? strtoull(given, NULL, 10) : 30 / unit_step(10);

	for (uint64_t i = 0; i < count; i++)
		play(first + i);
}
END_TEST

/* Lets the reserve grow for a long log, compacts that, and returns in the turn in which the reserve shrinks. */
static void
shrink_reserve(void)
{
	uint64_t size;

	for (unsigned n = 2 + seed_below(&seed, 8); n > 0; n--)
		ck_assert(append(ENTRY_MOST));
	raft_compact(group, group->commit, STR(""));
	size = reserve_status(store->reserve.disk).bytes;
	ck_assert_uint_gt(size, GROUP_RESERVE_BYTES);
	for (int i = 0; reserve_status(store->reserve.disk).bytes >= size; i++) {
		ck_assert_int_lt(i, 2000);
		turn();
	}
}

/* The burst arrives before the disk is measured again, so only the reserve's size limits it. */
START_TEST(a_burst_fits_a_reserve_that_has_just_shrunk)
{
	struct err e;

	begin((uint64_t)_i);
	shrink_reserve();
	disk_memory_set_capacity(disk, 0);
	for (size_t bytes = ENTRY_MOST >> seed_below(&seed, 3), sum = 0; sum < 8 * ENTRY_MOST; sum += bytes) {
		(void)raft_propose(group, &(struct wire_item){ ITEM_NORMAL, payload(bytes) });
		(void)raft_flush(host);
	}
	for (int i = 0; i < 50; i++)
		turn();
	ck_assert_msg(!raft_store_error(store, &e), "%s", e.text);
	ck_assert(append(100));
	stop();
	disk_free(disk);
}
END_TEST

/* Runs the log alone, until the planned kill or until it has nothing more to write. */
static void
start_without_groups(void)
{
	open_log();
	group = raft_store_find(store, STR("G"))->raft;
	expect_committed();
	raft_store_stop(store, false);
	stop();
}

/* The disk has no room for a new copy at each of these starts. */
START_TEST(an_interrupted_rewrite_is_finished)
{
	begin((uint64_t)_i);
	ck_assert(append(ENTRY_MOST));
	disk_memory_set_capacity(disk, 0);
	stop();
	for (int i = 0; i < 8; i++) {
		changes_until_kill = 140 + 25 * (unsigned)_i;
		start_without_groups();
	}
	start();
	ck_assert(append(100));
	stop();
	disk_free(disk);
}
END_TEST

/* _i: bit 0, the log is encrypted.  No start lasts until its rewrite is complete. */
START_TEST(a_row_of_crashes_leaves_the_reserve)
{
	static struct coding_keys keys = { .cipher = CIPHER_AES };

	ck_assert_int_eq(coding_keys_add(&keys, STR("secret"), NULL), 0);
	options.keys = (_i & 1) != 0 ? &keys : NULL;
	begin((uint64_t)_i);
	ck_assert(append(ENTRY_MOST / 4));
	disk_memory_set_capacity(disk, 0);
	for (int i = 0; i < 100; i++) {
		raft_store_free(store);
		raft_host_free(host);
		open_log();
	}
	stop();
	start();
	ck_assert(append(100));
	stop();
	disk_free(disk);
}
END_TEST

UNIT_MAIN("log_space",
	tcase_add_loop_test(tc, a_row_of_crashes_leaves_the_reserve, 0, 4);
	tcase_add_test(tc, a_purge_commits_after_any_kill);
	tcase_add_loop_test(tc, a_burst_fits_a_reserve_that_has_just_shrunk, 0, 10);
	tcase_add_loop_test(tc, an_interrupted_rewrite_is_finished, 0, 10);
)
