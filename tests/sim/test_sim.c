/*
 * The Raft core in the simulator: random histories, and one scripted history for each promise.
 * NATSD_SEED=<hex> is the first seed of the random ones, NATSD_SIM_SEEDS their number.
 */
#include "config.h"

#include "tests/sim/script.h"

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

/* The two members that have the log may not serve.  One is elected, and gives up the leadership at once. */
START_TEST(a_relay_stays_until_a_log_in_memory_is_refilled)
{
	const struct raft_mode observer = { .in_memory = true, .observer = true };

	sim = sim_new((uint64_t)_i, 3);
	sim->in_memory = true;
	sim->snapshot_bytes = 2500000;
	start_all();
	commit_one();
	sim_run(sim, 1500);
	sim_compact(leader);
	sim_compact(second);
	sim_crash(third);
	raft_transfer(sim_enter(leader), second->id);
	while (second->raft->role != RAFT_LEADER)
		sim_run(sim, 1);
	sim_start(third);
	raft_set_mode(sim_enter(leader), observer);
	while (third->raft->leader == 0)
		sim_run(sim, 1);
	raft_set_mode(sim_enter(second), observer);
	while (second->raft->role == RAFT_LEADER)
		sim_run(sim, 1);
	ck_assert_uint_ge(third->raft->log.last.index, second->raft->term_start);
}
END_TEST

/* The former leader may be about to stop, and its vote may be needed. */
START_TEST(a_successor_whose_disk_has_failed_is_replaced_at_once)
{
	const struct raft_mode observer = { .observer = true };

	sim = sim_new((uint64_t)_i, 3);
	start_all();
	commit_one();
	raft_set_mode(sim_enter(second), observer);
	second->raft->host->disk_failed = true;
	raft_transfer(sim_enter(leader), second->id);
	raft_set_mode(sim_enter(leader), observer);
	sim_run(sim, 700);
	ck_assert_int_eq(third->raft->role, RAFT_LEADER);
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

/*
 * Returns a member that has stored the addition of a fourth server, but does not know that it is committed.  The others have
 * lost their logs.  One of them stays down, so that nobody is elected.  Another reports a copy of a later term.
 */
static const struct raft *
meet_newer_copy(int seed, bool is_on_added)
{
	struct sim_server *laggard, *added, *holder;

	finish();
	sim = sim_new((uint64_t)seed, 4);
	sim->founders = 3;
	sim->in_memory = true;
	FOR_SERVERS(s, sim)
		sim_start(s);
	sim_run(sim, 10000);
	leader = sim_leader(sim);
	laggard = &sim->servers[(leader->number + 1) % 3];
	added = &sim->servers[3];
	ck_assert_ptr_null(raft_add(sim_enter(leader), added->id));
	while (laggard->raft->members < 4)
		sim_run(sim, 1);
	network_isolate(laggard);
	ck_assert_uint_lt(laggard->raft->commit, laggard->raft->change_index);
	sim_run(sim, 3000);
	raft_transfer(sim_enter(leader), added->id);
	sim_run(sim, 3000);
	ck_assert_uint_gt(sim->committed[sim->commit].term, laggard->raft->log.last.term);
	FOR_SERVERS(s, sim)
		if (s != laggard)
			sim_crash(s);
	sim_start(holder = is_on_added ? added : leader);
	raft_set_mode(sim_enter(laggard), (struct raft_mode){ .in_memory = true });
	raft_set_mode(sim_enter(holder), (struct raft_mode){ .in_memory = true });
	raft_note_copy(sim_enter(holder), sim->committed[sim->commit].term);
	network_heal(sim);
	sim_run(sim, 10000);
	return (laggard->raft);
}

START_TEST(a_newer_copy_shortens_a_log_but_keeps_its_own_server_a_member)
{
	const struct raft *laggard = meet_newer_copy(_i, false);

	ck_assert_uint_eq(laggard->log.last.index, laggard->commit);
	ck_assert_uint_eq(laggard->members, 3);
	ck_assert_uint_eq(meet_newer_copy(_i, true)->members, 4);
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

/* Stops the leader and more servers for good, `removed` in all, and takes the logs of `emptied` others. */
static struct wire_members
lose_members(unsigned removed, unsigned emptied)
{
	struct wire_members gone = { 0 };

	for (unsigned i = 0; i < removed + emptied; i++) {
		struct sim_server *s = &sim->servers[(leader->number + i) % sim->count];

		sim_crash(s);
		if (i < removed)
			wire_members_add(&gone, s->id);
		else if (!sim->in_memory)
			sim_wipe(s);
		if (i >= removed)
			sim_start(s);
	}
	return (gone);
}

/* Asks each running server for the eviction during 10 s, as natsd-js does.  Returns how often it was granted. */
static unsigned
keep_evicting(const struct wire_members *gone)
{
	unsigned granted = 0;

	for (unsigned round = 0; round < 50; round++) {
		FOR_SERVERS(s, sim)
			granted += s->raft != NULL && raft_evict(sim_enter(s), gone, false) == NULL;
		sim_run(sim, 200);
	}
	return (granted);
}

static void
start_for_eviction(int seed, unsigned count)
{
	finish();
	sim = sim_new((uint64_t)seed, count);
	sim->in_memory = seed % 2 == 0;
	sim->quorum_varies = true;
	start_all();
	commit_one();
}

START_TEST(one_log_suffices_once_the_lost_members_are_evicted)
{
	for (unsigned count = 3; count <= SIM_SERVERS; count++)
		for (unsigned removed = 1; removed < count; removed++)
			for (unsigned emptied = 0; removed + emptied < count; emptied++) {
				struct wire_members gone;

				start_for_eviction(_i, count);
				gone = lose_members(removed, emptied);
				(void)keep_evicting(&gone);
				ck_assert_msg(sim_leader(sim) != NULL, "%u members, %u removed, %u emptied", count, removed, emptied);
				find_roles();
				commit_one();
			}
}
END_TEST

START_TEST(an_eviction_waits_for_a_member_that_may_have_a_better_log)
{
	struct wire_members gone;

	start_for_eviction(_i, 5);
	gone = lose_members(1, 2);
	network_isolate(&sim->servers[(leader->number + 3) % 5]);
	ck_assert_uint_eq(keep_evicting(&gone), 0);
	network_heal(sim);
	ck_assert_uint_gt(keep_evicting(&gone), 0);
	find_roles();
	commit_one();
}
END_TEST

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
	SCRIPT(a_relay_stays_until_a_log_in_memory_is_refilled);
	SCRIPT(a_successor_whose_disk_has_failed_is_replaced_at_once);
	SCRIPT(a_transfer_does_not_wait_for_a_failed_disk);
	SCRIPT(a_snapshot_travels_in_checked_chunks);
	SCRIPT(a_wiped_member_elects_no_stale_one);
	SCRIPT(a_wiped_member_does_not_help_a_deposed_leader);
	SCRIPT(a_member_restored_from_an_older_copy_is_doubted);
	SCRIPT(a_member_that_never_ran_counts_at_once);
	SCRIPT(a_restarted_member_of_a_memory_group_counts_again);
	SCRIPT(a_restarted_member_of_a_memory_group_elects_no_stale_one);
	SCRIPT(a_newer_copy_shortens_a_log_but_keeps_its_own_server_a_member);
	SCRIPT(empty_servers_found_no_group_beside_a_log);
	SCRIPT(a_new_meta_group_waits_for_all_and_then_grows);
	SCRIPT(a_learner_applies_and_is_added);
	SCRIPT(an_empty_server_is_added_beside_a_dead_member);
	SCRIPT(the_last_survivor_can_be_rescued);
	SCRIPT(one_log_suffices_once_the_lost_members_are_evicted);
	SCRIPT(an_eviction_waits_for_a_member_that_may_have_a_better_log);
	suite_add_tcase(suite, tc);
	tc = tcase_create("random");
	tcase_set_timeout(tc, UNIT_SECONDS);
	tcase_add_test(tc, random_histories);
)
