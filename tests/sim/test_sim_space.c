/* Scripted histories of the Raft core in which logs lack space, or may not be compacted. */
#include "config.h"

#include "tests/sim/script.h"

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

START_TEST(a_follower_that_reports_no_refusal_blocks_no_later_entry)
{
	uint64_t index;

	start_three(_i);
	third->is_1_1_0 = true;
	second->is_1_1_0 = _i % 2 == 1;
	second->host->free_bytes = third->host->free_bytes = 7 << 20;
	propose_four_megabytes();
	sim_run(sim, 300);
	ck_assert_uint_lt(leader->raft->commit, leader->raft->log.last.index);
	sim_run(sim, 6000);
	leader = sim_leader(sim);
	index = sim_propose(leader);
	ck_assert_uint_gt(index, 0);
	sim_run(sim, 2500); /* a follower that is short of space catches up at a heartbeat */
	ck_assert_uint_ge(leader->raft->commit, index);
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
	ck_assert(raft_is_blocked(leader->raft));
	ck_assert_uint_gt(raft_entry(leader->raft, index)->size, 100000);
}
END_TEST

static void
start_two(int seed)
{
	sim = sim_new((uint64_t)seed, 2);
	start_all();
	second = &sim->servers[1 - leader->number];
}

START_TEST(an_entry_that_one_of_two_members_lacks_is_kept)
{
	uint64_t index;
	size_t copy;

	start_two(_i);
	copy = second->synced;
	sim->proposal_bytes = 100000;
	index = sim_propose(leader);
	sim_run(sim, 100);
	ck_assert_uint_eq(sim->commit, index);
	sim_crash(leader);
	sim_crash(second);
	second->disk.len = copy;
	sim_start(second);
	second->host->free_bytes = 0;
	sim_start(leader);
	sim_run(sim, 20000);
	ck_assert(raft_is_blocked(leader->raft));
	second->host->free_bytes = UINT64_MAX;
	sim_run(sim, 3000);
	ck_assert(!raft_is_blocked(leader->raft));
	ck_assert_uint_gt(raft_entry(second->raft, index)->size, 100000);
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

START_TEST(a_needed_follower_waits_for_no_snapshot_that_its_leader_may_not_make)
{
	uint64_t index;

	depend_on_an_incomplete_member(_i);
	third->host->free_bytes = 8 << 20;
	third->host->reserve_bytes = third->host->kept_for_js_bytes = 32 << 20;
	network_heal(sim);
	sim_run(sim, 3000);
	propose_four_megabytes();
	sim_run(sim, 100);
	sim_compact(leader);
	ck_assert_uint_lt(third->raft->log.last.index, leader->raft->commit);
	ck_assert_ptr_nonnull(leader->raft->postponed[0]);
	network_isolate(second);
	index = sim_propose(leader);
	sim_run(sim, 2500);
	ck_assert_uint_ge(leader->raft->commit, index);
}
END_TEST

START_TEST(a_leader_learns_of_little_space_before_the_next_keep_alive)
{
	const struct raft_remote *remote;

	start_three(_i);
	remote = id_table_get(&leader->host->remotes, third->id);
	ck_assert_uint_eq(raft_flight_limit(leader->host, remote), UINT64_MAX);
	third->host->free_bytes = 32 << 20;
	(void)sim_propose(leader);
	sim_run(sim, 50);
	ck_assert_uint_eq(raft_flight_limit(leader->host, remote), 2 << 20);
	third->host->free_bytes = UINT64_MAX;
	sim_run(sim, 4000);
	ck_assert_uint_eq(raft_flight_limit(leader->host, remote), UINT64_MAX);
	sim_crash(third);
	sim_run(sim, 2000);
	ck_assert_uint_eq(raft_flight_limit(leader->host, remote), 0);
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

START_TEST(a_member_that_is_down_does_not_stand_in_for_a_full_one)
{
	start_three(_i);
	third->host->kept_for_js_bytes = 3 << 20;
	third->host->free_bytes = 0;
	sim_run(sim, 500);
	commit_one();
	ck_assert_int_eq(leader->raft->lead.congested_at, 0);
	if (_i % 2 == 0) { /* an orderly stop */
		raft_host_announce_absence(second->host, false);
		sim_run(sim, 100);
	} else {
		sim_crash(second);
		sim_run(sim, 1400);
	}
	ck_assert_int_ne(leader->raft->lead.congested_at, 0);
	if (second->host != NULL)
		sim_crash(second);
	second->foreign = _i % 4 >= 2; /* a nats-server takes its place */
	sim_start(second);
	sim_run(sim, 5000);
	ck_assert_int_eq(leader->raft->lead.congested_at, 0);
}
END_TEST

/* The followers' logs are within their credit, and their disks do not count as full. */
START_TEST(a_leader_holds_back_a_large_entry_that_would_not_fit)
{
	static const char payload[SIM_PROPOSAL_MAX];

	start_three(_i);
	second->host->free_bytes = third->host->free_bytes = 3 << 20;
	second->host->kept_for_js_bytes = third->host->kept_for_js_bytes = 4 << 20;
	commit_one();
	ck_assert_int_eq(leader->raft->lead.congested_at, 0);
	ck_assert_uint_gt(raft_propose(sim_enter(leader), &(struct wire_item){ ITEM_NORMAL, STR(payload) }), 0);
	sim_run(sim, 1000);
	ck_assert_uint_eq(leader->raft->commit, leader->raft->log.last.index);
	ck_assert_int_ne(leader->raft->lead.congested_at, 0);
	second->host->free_bytes = 8 << 20;
	sim_run(sim, 1500);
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

UNIT_MAIN("sim_space",
	tcase_add_checked_fixture(tc, NULL, finish);
	SCRIPT(a_follower_without_space_catches_up_by_a_snapshot);
	SCRIPT(a_needed_follower_keeps_room_for_a_snapshot);
	SCRIPT(a_burst_reaches_a_disk_no_faster_than_its_reserve_could_take_it);
	SCRIPT(entries_that_no_majority_has_room_for_block_no_later_one);
	SCRIPT(a_follower_that_reports_no_refusal_blocks_no_later_entry);
	SCRIPT(a_blocked_leader_keeps_the_entries_of_an_earlier_term);
	SCRIPT(an_entry_that_one_of_two_members_lacks_is_kept);
	SCRIPT(no_snapshot_replaces_the_only_other_copy);
	SCRIPT(a_leader_that_may_not_compact_is_congested_until_the_member_is_complete);
	SCRIPT(a_needed_follower_waits_for_no_snapshot_that_its_leader_may_not_make);
	SCRIPT(a_leader_learns_of_little_space_before_the_next_keep_alive);
	SCRIPT(an_idle_leader_admits_no_message_while_the_disks_of_its_majority_are_full);
	SCRIPT(a_member_that_is_down_does_not_stand_in_for_a_full_one);
	SCRIPT(a_leader_holds_back_a_large_entry_that_would_not_fit);
	SCRIPT(two_full_followers_do_not_both_get_the_snapshot_that_they_ask_for);
	SCRIPT(complete_followers_keep_their_long_logs_and_hold_the_leader_back);
	SCRIPT(new_members_that_still_fetch_do_not_hold_the_leader_back);
	SCRIPT(a_follower_with_a_stale_commit_index_keeps_its_entries);
)
