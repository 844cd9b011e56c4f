/*
 * The Raft core in the simulator: random histories, and one scripted history for each promise.
 * NATSD_SEED=<hex> is the first seed of the random ones, NATSD_SIM_SEEDS their number.
 */
#include "config.h"

#include "tests/sim/sim.h"
#include "tests/unit/unit.h"

#define VARIANTS 10 /* seeds of each scripted history */

static struct sim *sim;
static struct sim_server *leader, *second, *third;

static uint64_t
setting(const char *name, int base, uint64_t otherwise)
{
	const char *text = getenv(name);

	return (text == NULL ? otherwise : strtoull(text, NULL, base));
}

START_TEST(random_histories)
{
	uint64_t first = setting("NATSD_SEED", 16, 0);
	uint64_t count = setting("NATSD_SIM_SEEDS", 10, 1000 / unit_step(5));

	printf("random_histories: %" PRIu64 " from NATSD_SEED=%" PRIx64 "\n", count, first);
	for (uint64_t i = 0; i < count; i++)
		chaos_run(first + i);
}
END_TEST

static void
find_roles(void)
{
	leader = sim_leader(sim);
	ck_assert_ptr_nonnull(leader);
	second = &sim->servers[(leader->number + 1) % 3];
	third = &sim->servers[(leader->number + 2) % 3];
}

static void
commit_one(void)
{
	uint64_t index = sim_propose(leader);

	sim_run(sim, 50);
	ck_assert_uint_gt(index, 0);
	ck_assert_uint_ge(raft_applicable(leader->raft), index);
}

static void
start_all(void)
{
	FOR_SERVERS(s, sim)
		sim_start(s);
	sim_run(sim, 10000 + sim_below(sim, 1000));
	find_roles();
}

static void
start_three(int seed)
{
	sim = sim_new((uint64_t)seed, 3);
	start_all();
}

static void
finish(void)
{
	if (sim != NULL)
		sim_free(sim);
	sim = NULL;
}

START_TEST(an_idle_group_sends_nothing)
{
	start_three(_i);
	sim->group_messages = 0;
	sim_run(sim, 60000);
	ck_assert_uint_eq(sim->group_messages, 0);
	commit_one();
	ck_assert_uint_eq(raft_applicable(third->raft), sim->commit);
	ck_assert_uint_eq(sim->group_messages, 4); /* the entry, two replies, the commit */
}
END_TEST

/* With some of these lengths, the last commit follows a heartbeat, and is still untold at the next timeout. */
START_TEST(a_group_sleeps_after_unawaited_commits)
{
	start_three(_i);
	sim->unawaited = true;
	for (unsigned length = 1; length <= 60; length++) {
		for (unsigned i = 0; i < length; i++) {
			(void)sim_propose(leader);
			sim_run(sim, 1);
		}
		sim_run(sim, 100);
		ck_assert_uint_eq(raft_applicable(third->raft), leader->raft->log.last.index);
		sim_run(sim, 3000);
		FOR_SERVERS(s, sim)
			ck_assert(s->raft->asleep);
	}
}
END_TEST

START_TEST(a_dead_leader_is_replaced_in_about_a_second)
{
	start_three(_i);
	sim_crash(leader);
	sim_run(sim, 1200);
	find_roles();
	commit_one();
}
END_TEST

START_TEST(a_silent_nats_server_is_replaced_after_4_to_9_seconds)
{
	sim = sim_new((uint64_t)_i, 3);
	FOR_SERVERS(s, sim)
		s->foreign = true;
	start_all();
	commit_one();
	sim_crash(leader);
	sim_run(sim, 3900);
	ck_assert_ptr_null(sim_leader(sim));
	sim_run(sim, 5200);
	find_roles();
}
END_TEST

START_TEST(only_an_orderly_restart_keeps_the_term)
{
	uint64_t term;

	start_three(_i);
	term = leader->raft->term;
	sim_suspend(leader);
	sim_run(sim, 2000);
	sim_start(leader);
	commit_one();
	ck_assert_uint_eq(leader->raft->term, term);
	sim_crash(leader);
	sim_start(leader);
	sim_run(sim, 100);
	commit_one();
	ck_assert_uint_eq(leader->raft->term, term + 1);
}
END_TEST

/* The front of the leader or of a follower pauses, while the group is busy or asleep. */
START_TEST(an_announced_pause_keeps_the_leader)
{
	struct sim_server *paused;
	uint64_t term;

	start_three(_i);
	paused = _i % 2 == 0 ? leader : third;
	term = leader->raft->term;
	commit_one();
	sim_run(sim, _i % 4 < 2 ? sim_below(sim, 1000) : 10000);
	raft_host_announce_absence(sim_enter(paused)->host, true);
	FOR_SERVERS(s, sim)
		sim->arrival[s->number][paused->number] = sim->arrival[paused->number][s->number] = sim->now + 3700;
	for (int i = 0; i < 100; i++) {
		sim_run(sim, 100);
		FOR_SERVERS(s, sim)
			ck_assert(s->raft->leader == leader->id && s->raft->term == term);
	}
	raft_host_announce_absence(sim_enter(leader)->host, true); /* and its front never returns */
	network_isolate(leader);
	sim_run(sim, 6000);
	ck_assert_uint_gt(sim_leader(sim)->raft->term, term);
}
END_TEST

START_TEST(an_isolated_follower_causes_no_election)
{
	uint64_t term;

	start_three(_i);
	term = leader->raft->term;
	network_isolate(third);
	sim_run(sim, 30000);
	network_heal(sim);
	sim_run(sim, 5000);
	commit_one();
	ck_assert_uint_eq(third->raft->term, term);
}
END_TEST

START_TEST(a_lost_resignation_is_noticed)
{
	start_three(_i);
	network_isolate(leader);
	raft_stop(sim_enter(leader));
	network_heal(sim);
	sim_run(sim, 10000);
	find_roles();
}
END_TEST

START_TEST(a_leader_without_quorum_neither_reads_nor_proposes)
{
	uint64_t last;

	start_three(_i);
	last = leader->raft->log.last.index;
	sim_read(leader);
	sim_run(sim, 20);
	ck_assert_uint_eq(sim->reads, 1);
	ck_assert_uint_eq(leader->raft->log.last.index, last);
	network_isolate(leader);
	sim_read(leader);
	sim_run(sim, 9100);
	ck_assert_uint_eq(sim->reads, 1);
	ck_assert_uint_eq(sim_propose(leader), 0);
}
END_TEST

START_TEST(transfers_reach_the_preferred_member)
{
	start_three(_i);
	for (int i = 0; i < 100; i++) {
		uint64_t index = sim_propose(leader), term = leader->raft->term;

		raft_transfer(sim_enter(leader), third->id);
		sim_run(sim, 80);
		ck_assert_ptr_eq(sim_leader(sim), third);
		ck_assert_uint_eq(sim->committed[index].term, term);
		find_roles();
	}
	network_isolate(third);
	raft_transfer(sim_enter(leader), third->id);
	sim_run(sim, 1200);
	ck_assert_ptr_eq(sim_leader(sim), second);
}
END_TEST

START_TEST(a_transfer_does_not_wait_for_a_failed_disk)
{
	uint64_t index, term;

	start_three(_i);
	term = leader->raft->term;
	leader->full_until = sim->now + 500;
	index = sim_propose(leader);
	leader->host->disk_failed = true;
	raft_transfer(sim_enter(leader), third->id);
	sim_run(sim, 80);
	ck_assert_ptr_eq(sim_leader(sim), third);
	ck_assert_uint_eq(sim->committed[index].term, term);
}
END_TEST

START_TEST(a_snapshot_travels_in_checked_chunks)
{
	start_three(_i);
	sim->snapshot_bytes = 2500000;
	sim_wipe(third);
	commit_one();
	sim_compact(leader);
	sim->weather.corrupt = 1000;
	sim_start(third);
	sim_run(sim, 500);
	ck_assert_uint_eq(third->raft->commit, 0);
	sim->weather.corrupt = 0;
	sim->weather.loss = 20;
	sim_run(sim, 15000);
	ck_assert_uint_eq(third->raft->snapshot->data.n, sim->snapshot_bytes);
	ck_assert_uint_le(sim->largest_payload, 65536 + WIRE_SIGNAL_HEAD);
}
END_TEST

static void
propose_four_megabytes(void)
{
	static const char payload[100000];

	for (int i = 0; i < 40; i++) {
		ck_assert_uint_gt(raft_propose(sim_enter(leader), &(struct wire_item){ ITEM_NORMAL, STR(payload) }), 0);
		sim_run(sim, 10);
	}
}

/* The free space is measured only once here, so all later writes count against it, twice. */
START_TEST(a_follower_without_space_catches_up_by_a_snapshot)
{
	start_three(_i);
	third->host->free_bytes = 9 << 20;
	third->host->kept_for_js_bytes = 2 << 20;
	if (_i % 2 == 1)
		network_isolate(third);
	propose_four_megabytes();
	network_heal(sim);
	sim_run(sim, 5000);
	ck_assert_uint_lt(third->host->written, 3 << 20);
	ck_assert(leader->raft->lead.snapshot_wanted);
	if (_i % 4 < 2) /* Otherwise the follower has to try the entries after all. */
		sim_compact(leader);
	sim_run(sim, 5000);
	third->host->free_bytes = UINT64_MAX;
	ck_assert_uint_eq(third->raft->log.last.index, leader->raft->log.last.index);
	sim_crash(second);
	commit_one();
}
END_TEST

START_TEST(a_needed_follower_keeps_room_for_a_snapshot)
{
	start_three(_i);
	third->host->free_bytes = 3 << 20;
	third->host->kept_for_js_bytes = 1 << 20;
	sim_crash(second);
	propose_four_megabytes();
	sim_run(sim, 10000);
	ck_assert_uint_lt(third->host->written, third->host->free_bytes);
	third->host->free_bytes = UINT64_MAX;
	sim_run(sim, 5000);
	commit_one();
}
END_TEST

START_TEST(a_burst_reaches_a_disk_no_faster_than_its_reserve_could_take_it)
{
	struct sim_server *slow;

	start_three(_i);
	slow = _i % 2 == 0 ? leader : third;
	slow->host->free_bytes = UINT64_C(1) << 40;
	slow->full_until = sim->now + 600;
	propose_four_megabytes();
	ck_assert_uint_lt(slow->host->written - slow->host->synced, GROUP_RESERVE_BYTES / 4);
	sim_run(sim, 500);
	ck_assert_uint_eq(raft_applicable(slow->raft), raft_last_accepted(leader->raft));
	ck_assert_uint_gt(slow->raft->log.bytes, 4000000);
}
END_TEST

/* The small entry of commit_one() stands for a purge. */
START_TEST(entries_that_no_majority_has_room_for_block_no_later_one)
{
	start_three(_i);
	second->host->free_bytes = third->host->free_bytes = 0;
	if (_i % 2 == 1)
		sim_crash(second);
	sim_run(sim, 4000);
	propose_four_megabytes();
	if (_i % 4 == 3) { /* an orderly stop */
		raft_stop(sim_enter(leader));
		sim_run(sim, 100);
	}
	if (_i % 4 >= 2) {
		sim_crash(leader);
		sim_start(leader);
	}
	sim_run(sim, 6000);
	leader = sim_leader(sim);
	commit_one();
	ck_assert_uint_lt(leader->raft->log.bytes, 100000);
}
END_TEST

/* The leader has committed the entry with the second server, and forgets that in its crash. */
START_TEST(a_blocked_leader_keeps_the_entries_of_an_earlier_term)
{
	uint64_t index;

	start_three(_i);
	third->host->free_bytes = 0;
	sim->proposal_bytes = 100000;
	index = sim_propose(leader);
	sim_run(sim, 100);
	ck_assert_uint_eq(sim->commit, index);
	sim_crash(second);
	sim_crash(leader);
	sim_start(leader);
	sim_run(sim, 20000);
	ck_assert_uint_lt(leader->raft->commit, index);
	ck_assert_uint_eq(leader->raft->lead.blocked_term, leader->raft->term);
	ck_assert_uint_gt(raft_entry(leader->raft, index)->size, 100000);
}
END_TEST

/* The second has installed a snapshot, and is needed.  The third is cut off, and alone has that snapshot's entries. */
static void
depend_on_an_incomplete_member(int seed)
{
	start_three(seed);
	network_isolate(second);
	commit_one();
	sim_compact(leader);
	network_heal(sim);
	sim_run(sim, 3000);
	ck_assert(second->raft->incomplete);
	network_isolate(third);
	commit_one();
}

static void
restart_as_observer(struct sim_server *s)
{
	sim_crash(s);
	sim_start(s);
	raft_set_mode(sim_enter(s), (struct raft_mode){ .observer = true });
}

START_TEST(no_snapshot_replaces_the_only_other_copy)
{
	uint64_t base;

	depend_on_an_incomplete_member(_i);
	base = leader->raft->snapshot->at.index;
	sim_compact(leader);
	restart_as_observer(second);
	restart_as_observer(third);
	sim_crash(leader);
	sim_start(leader);
	sim_compact(leader);
	sim_run(sim, 5000);
	commit_one();
	sim_compact(leader);
	ck_assert_uint_eq(leader->raft->snapshot->at.index, base);
	network_heal(sim);
	sim_run(sim, 5000);
	ck_assert_uint_eq(third->raft->snapshot->at.index, 0);
	ck_assert_uint_eq(third->raft->log.last.index, leader->raft->log.last.index);
	ck_assert_uint_eq(leader->raft->snapshot->at.index, leader->raft->log.last.index);
}
END_TEST

START_TEST(a_leader_that_may_not_compact_is_congested_until_the_member_is_complete)
{
	depend_on_an_incomplete_member(_i);
	propose_four_megabytes();
	sim_run(sim, 100); /* until the last entry is committed */
	ck_assert_uint_eq(raft_applicable(leader->raft), leader->raft->log.last.index);
	sim_compact(leader);
	sim_run(sim, 1000);
	ck_assert_int_eq(leader->raft->lead.congested_at, 0);
	leader->host->free_bytes = 16 << 20;
	sim_run(sim, 1100);
	ck_assert_int_ne(leader->raft->lead.congested_at, 0);
	ck_assert(raft_wants_snapshot(second->raft));
	sim_compact(second);
	sim_run(sim, 2200);
	ck_assert_int_eq(leader->raft->lead.congested_at, 0);
	ck_assert_uint_eq(leader->raft->log.bytes, 0);
	ck_assert_uint_eq(second->raft->log.bytes, 0);
}
END_TEST

START_TEST(an_idle_leader_admits_no_message_while_the_disks_of_its_majority_are_full)
{
	start_three(_i);
	sim_run(sim, 5000);
	FOR_SERVERS(s, sim)
		s->host->kept_for_js_bytes = 3 << 20;
	second->host->free_bytes = 0;
	sim_run(sim, 500);
	ck_assert_int_eq(leader->raft->lead.congested_at, 0);
	third->host->free_bytes = 0;
	sim_run(sim, 500);
	ck_assert_int_ne(leader->raft->lead.congested_at, 0);
	sim_run(sim, 10000);
	ck_assert(leader->raft->asleep);
	ck_assert_int_ne(leader->raft->lead.congested_at, 0);
	second->host->free_bytes = UINT64_MAX;
	sim_run(sim, 500);
	ck_assert_int_eq(leader->raft->lead.congested_at, 0);
}
END_TEST

START_TEST(two_full_followers_do_not_both_get_the_snapshot_that_they_ask_for)
{
	start_three(_i);
	propose_four_megabytes();
	sim_compact(leader);
	second->host->free_bytes = third->host->free_bytes = 0;
	for (int i = 0; i < 10; i++) {
		network_isolate(i % 2 == 0 ? second : third);
		(void)sim_propose(leader);
		sim_run(sim, 1500);
		network_heal(sim);
		(void)sim_propose(leader);
		sim_run(sim, 7000);
	}
	ck_assert_uint_eq(second->raft->snapshot->at.index, 0);
	ck_assert_uint_eq(third->raft->snapshot->at.index, 0);
}
END_TEST

/* Only the leader's owner applies the entries.  Returns whether it had to refuse one. */
static bool
propose_beyond_the_log_limit(void)
{
	FOR_SERVERS(s, sim)
		s->host->memory_budget = 2 << 20;
	sim->proposal_bytes = 100000;
	for (int i = 0; i < 60; i++) {
		if (leader->raft->lead.congested_at != 0)
			return (true);
		ck_assert_uint_gt(sim_propose(leader), 0);
		sim_run(sim, 1100);
		sim_compact(leader);
	}
	return (false);
}

START_TEST(complete_followers_keep_their_long_logs_and_hold_the_leader_back)
{
	start_three(_i);
	ck_assert(propose_beyond_the_log_limit());
	sim_run(sim, 10000);
	ck_assert_int_ne(leader->raft->lead.congested_at, 0);
	sim_compact(second);
	sim_run(sim, 2000);
	ck_assert_int_eq(leader->raft->lead.congested_at, 0);
}
END_TEST

START_TEST(new_members_that_still_fetch_do_not_hold_the_leader_back)
{
	sim = sim_new((uint64_t)_i, 3);
	sim->founders = 1;
	start_all();
	sim_compact(leader);
	sim_wipe(second);
	sim_wipe(third);
	start_all();
	ck_assert_ptr_null(raft_add(sim_enter(leader), second->id));
	sim_run(sim, 1000);
	ck_assert_ptr_null(raft_add(sim_enter(leader), third->id));
	ck_assert(!propose_beyond_the_log_limit());
	ck_assert(second->raft->incomplete && third->raft->incomplete);
	ck_assert_uint_lt(second->raft->log.bytes, 3 << 20);
	ck_assert_uint_lt(third->raft->log.bytes, 3 << 20);
}
END_TEST

START_TEST(a_follower_with_a_stale_commit_index_keeps_its_entries)
{
	uint64_t base, index;

	start_three(_i);
	base = third->raft->snapshot->at.index;
	index = sim_propose(leader);
	sim->cut[second->number][leader->number] = sim->cut[third->number][leader->number] = true;
	sim_run(sim, 50);
	network_heal(sim);
	network_isolate(third);
	sim_run(sim, 3000);
	sim_compact(leader);
	sim_compact(second);
	ck_assert_uint_eq(second->raft->log.base.index, index);
	ck_assert_uint_eq(third->raft->log.last.index, index);
	ck_assert_uint_lt(third->raft->commit, index);
	raft_transfer(sim_enter(leader), second->id);
	sim_run(sim, 3000);
	network_heal(sim);
	sim_run(sim, 12000);
	ck_assert_uint_gt(third->raft->commit, index);
	ck_assert_uint_eq(third->raft->snapshot->at.index, base);
}
END_TEST

START_TEST(a_wiped_member_elects_no_stale_one)
{
	start_three(_i);
	sim_crash(third);
	commit_one();
	sim_crash(leader);
	sim_wipe(second);
	sim_start(second);
	sim_start(third);
	sim_run(sim, 30000);
	ck_assert_ptr_null(sim_leader(sim));
	start_all();
	commit_one();
}
END_TEST

START_TEST(a_wiped_member_does_not_help_a_deposed_leader)
{
	struct sim_server *deposed, *helper;
	uint64_t index;

	start_three(_i);
	deposed = leader;
	network_isolate(deposed);
	sim_run(sim, 1500);
	find_roles();
	commit_one();
	helper = second == deposed ? third : second;
	sim_crash(leader);
	sim_wipe(helper);
	network_heal(sim);
	sim_start(helper);
	index = sim_propose(deposed);
	sim_run(sim, 3000);
	ck_assert_uint_eq(helper->raft->log.last.index, index);
	ck_assert_uint_lt(deposed->raft->commit, index);
}
END_TEST

START_TEST(a_member_restored_from_an_older_copy_is_doubted)
{
	size_t copy;

	start_three(_i);
	copy = second->synced;
	sim_crash(third);
	commit_one();
	sim_crash(second);
	second->disk.len = copy;
	sim_start(second);
	sim_run(sim, 2000);
	ck_assert(second->raft->doubt);
	start_all();
	ck_assert(!second->raft->doubt);
}
END_TEST

START_TEST(a_member_that_never_ran_counts_at_once)
{
	sim = sim_new((uint64_t)_i, 3);
	sim_start(&sim->servers[0]);
	sim_start(&sim->servers[1]);
	sim_run(sim, 5000);
	find_roles();
	commit_one();
	sim_crash(&sim->servers[_i % 2]);
	sim_start(&sim->servers[2]);
	sim_run(sim, 10000);
	find_roles();
	commit_one();
}
END_TEST

static void
start_three_in_memory(int seed)
{
	sim = sim_new((uint64_t)seed, 3);
	sim->in_memory = true;
	start_all();
}

/* After a long absence the leader has stepped down, and needs the vote of the restarted member. */
START_TEST(a_restarted_member_of_a_memory_group_counts_again)
{
	start_three_in_memory(_i);
	sim_crash(third);
	commit_one();
	for (int64_t absence = 100; absence < 100000; absence *= 200) {
		struct sim_server *restarted = second->raft != NULL ? second : third;

		sim_crash(restarted);
		sim_run(sim, absence);
		sim_start(restarted);
		sim_run(sim, 6000);
		find_roles();
		commit_one();
	}
}
END_TEST

START_TEST(a_restarted_member_of_a_memory_group_elects_no_stale_one)
{
	start_three_in_memory(_i);
	network_isolate(third);
	commit_one();
	network_heal(sim);
	network_isolate(leader);
	sim_crash(second);
	sim_start(second);
	sim_run(sim, 30000);
	ck_assert_ptr_null(sim_leader(sim));
	network_heal(sim);
	start_all();
	commit_one();
}
END_TEST

START_TEST(empty_servers_found_no_group_beside_a_log)
{
	sim = sim_new((uint64_t)_i, 5);
	sim->open = true;
	sim->founders = 3;
	for (unsigned i = 0; i < 3; i++)
		sim_start(&sim->servers[i]);
	sim_run(sim, 5000);
	find_roles();
	commit_one();
	sim_crash(second);
	sim_crash(third);
	sim_run(sim, 20000);
	sim->founders = 2; /* as guessed from a single seed route */
	sim_start(&sim->servers[3]);
	sim_start(&sim->servers[4]);
	sim_run(sim, 20000);
	ck_assert_ptr_null(sim_leader(sim));
	start_all();
	ck_assert_uint_eq(leader->raft->size, 5);
}
END_TEST

START_TEST(a_new_meta_group_waits_for_all_and_then_grows)
{
	struct sim_server *late;

	sim = sim_new((uint64_t)_i, 4);
	sim->open = true;
	sim->founders = 3;
	late = &sim->servers[3];
	sim_start(&sim->servers[0]);
	sim_start(&sim->servers[1]);
	sim_run(sim, 20000);
	ck_assert_ptr_null(sim_leader(sim));
	sim_start(&sim->servers[2]);
	sim_run(sim, 1500);
	find_roles();
	start_all();
	ck_assert_uint_eq(leader->raft->size, 4);
	ck_assert_ptr_null(raft_remove(sim_enter(leader), late->id));
	sim_run(sim, 290000);
	ck_assert_uint_eq(leader->raft->size, 3);
	sim_run(sim, 20000);
	ck_assert_uint_eq(leader->raft->size, 4);
}
END_TEST

START_TEST(a_learner_applies_and_is_added)
{
	sim = sim_new((uint64_t)_i, 3);
	sim->founders = 1;
	start_all();
	commit_one();
	ck_assert_uint_eq(second->raft->log.last.index, sim->commit);
	ck_assert_uint_eq(raft_applicable(second->raft), sim->commit);
	ck_assert(!second->raft->self->member && raft_quorum(leader->raft) == 1);
	ck_assert_ptr_null(raft_add(sim_enter(leader), second->id));
	ck_assert_str_eq(raft_add(leader->raft, third->id), "raft: membership change in progress");
	commit_one();
	ck_assert_uint_eq(raft_applicable(second->raft), sim->commit);
	ck_assert_ptr_null(raft_remove(sim_enter(leader), leader->id));
	sim_run(sim, 100);
	ck_assert_ptr_eq(sim_leader(sim), second);
	sim_crash(second);
	sim_run(sim, 20000);
	ck_assert_ptr_null(sim_leader(sim));
}
END_TEST

START_TEST(an_empty_server_is_added_beside_a_dead_member)
{
	struct sim_server *added;

	sim = sim_new((uint64_t)_i, 4);
	sim->founders = 3;
	start_all();
	added = &sim->servers[3];
	sim_crash(second);
	sim_wipe(added);
	ck_assert_ptr_null(raft_add(sim_enter(leader), added->id));
	sim_start(added);
	sim_run(sim, 4000);
	commit_one();
}
END_TEST

START_TEST(the_last_survivor_can_be_rescued)
{
	struct wire_members gone = { 0 };

	start_three(_i);
	ck_assert_str_eq(raft_rescue(sim_enter(third), 1), "raft: leader is known");
	wire_members_add(&gone, leader->id);
	wire_members_add(&gone, second->id);
	sim_crash(leader);
	sim_crash(second);
	sim_run(sim, 10000);
	if (_i % 2 == 0)
		ck_assert_ptr_null(raft_rescue(sim_enter(third), 1));
	else
		ck_assert_ptr_null(raft_evict(sim_enter(third), &gone, false));
	sim_run(sim, 500);
	find_roles();
	commit_one();
}
END_TEST

#define SCRIPT(test) tcase_add_loop_test(tc, test, 0, VARIANTS / (int)unit_step(5))

UNIT_MAIN("sim",
	tcase_add_checked_fixture(tc, NULL, finish);
	SCRIPT(an_idle_group_sends_nothing);
	SCRIPT(a_group_sleeps_after_unawaited_commits);
	SCRIPT(a_dead_leader_is_replaced_in_about_a_second);
	SCRIPT(a_silent_nats_server_is_replaced_after_4_to_9_seconds);
	SCRIPT(only_an_orderly_restart_keeps_the_term);
	SCRIPT(an_announced_pause_keeps_the_leader);
	SCRIPT(an_isolated_follower_causes_no_election);
	SCRIPT(a_lost_resignation_is_noticed);
	SCRIPT(a_leader_without_quorum_neither_reads_nor_proposes);
	SCRIPT(transfers_reach_the_preferred_member);
	SCRIPT(a_transfer_does_not_wait_for_a_failed_disk);
	SCRIPT(a_snapshot_travels_in_checked_chunks);
	SCRIPT(a_follower_without_space_catches_up_by_a_snapshot);
	SCRIPT(a_needed_follower_keeps_room_for_a_snapshot);
	SCRIPT(a_burst_reaches_a_disk_no_faster_than_its_reserve_could_take_it);
	SCRIPT(entries_that_no_majority_has_room_for_block_no_later_one);
	SCRIPT(a_blocked_leader_keeps_the_entries_of_an_earlier_term);
	SCRIPT(no_snapshot_replaces_the_only_other_copy);
	SCRIPT(a_leader_that_may_not_compact_is_congested_until_the_member_is_complete);
	SCRIPT(an_idle_leader_admits_no_message_while_the_disks_of_its_majority_are_full);
	SCRIPT(two_full_followers_do_not_both_get_the_snapshot_that_they_ask_for);
	SCRIPT(complete_followers_keep_their_long_logs_and_hold_the_leader_back);
	SCRIPT(new_members_that_still_fetch_do_not_hold_the_leader_back);
	SCRIPT(a_follower_with_a_stale_commit_index_keeps_its_entries);
	SCRIPT(a_wiped_member_elects_no_stale_one);
	SCRIPT(a_wiped_member_does_not_help_a_deposed_leader);
	SCRIPT(a_member_restored_from_an_older_copy_is_doubted);
	SCRIPT(a_member_that_never_ran_counts_at_once);
	SCRIPT(a_restarted_member_of_a_memory_group_counts_again);
	SCRIPT(a_restarted_member_of_a_memory_group_elects_no_stale_one);
	SCRIPT(empty_servers_found_no_group_beside_a_log);
	SCRIPT(a_new_meta_group_waits_for_all_and_then_grows);
	SCRIPT(a_learner_applies_and_is_added);
	SCRIPT(an_empty_server_is_added_beside_a_dead_member);
	SCRIPT(the_last_survivor_can_be_rescued);
	suite_add_tcase(suite, tc);
	tc = tcase_create("random");
	tcase_set_timeout(tc, UNIT_SECONDS);
	tcase_add_test(tc, random_histories);
)
