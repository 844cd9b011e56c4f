/*
 * Drills in which the copies of a replicated stream are replaced, damaged or at odds.
 */
#include "config.h"

#include "common/disk/foreign_store.h"
#include "tests/sim/cluster/drill/drill.h"
#include "tests/sim/cluster/model/consensus.h"

#define R3 "'num_replicas':3"
#define MESSAGES 600u

static void
compact_logs_often(struct options *o)
{
	without_key(o);
	o->raft_compact_count = 2;
	o->js_slice_steps = 20;
	o->js_max_catchup = 256 * KIB;
}

static void
replace_nats_server(struct options *o)
{
	compact_logs_often(o);
	o->js_replaces = true;
}

/* ---- a server that takes the place of a nats-server ---- */

/* It records that it has its streams only when it has all of them, since the old store may be removed then. */
void
switch_to_natsd(void)
{
	struct server *s = &servers[2];

	usual_sizes();
	drill.adjust = compact_logs_often;
	stage_start(3);
	create("X", R3);
	add_consumer("X", "C", "");
	put_row((struct row_of_puts){ "X", 1, MESSAGES, 5, 10 * KIB, false });
	await_checkpoint();
	server_stop(s);
	volume_wipe(s);
	drill.adjust = replace_nats_server;
	drill.has_damage = true;
	machine_of(s)->sync_ns = 100 * MS;
	start(s);
	await_log("n3 has~fetched~the~streams");
	(void)files_like(s, FOREIGN_FETCHED_NAME);
	confirm_text("the report of n3", front_report(s, QUERY_TOTALS, PATIENCE_NS), text_of("'consumers':1, 'messages':%u,", MESSAGES));
	await_checkpoint(); /* the new copy is compared with the leader's meanwhile */
	await_replicas("X");
}

/* ---- a message that all copies have lost ---- */

static void
spoil_everywhere(const char *text)
{
	stage_stop();
	for (const struct server *s = servers; s < servers + cluster.servers; s++)
		confirm(spoil_text(s, "streams/*/*.blk", text) == 1, "a block has the message");
	for (struct server *s = servers; s < servers + cluster.servers; s++)
		start(s);
}

/* A server with a new disk learns that the message is lost, and does not take it for deleted. */
void
lose_message_everywhere(void)
{
	struct server *s;

	usual_sizes();
	drill.adjust = compact_logs_often;
	drill.has_damage = true;
	stage_start(3);
	create("X", R3);
	put_row((struct row_of_puts){ "X", 1, 20, 2, 20, false });
	await_checkpoint();
	spoil_everywhere("p10~");
	(void)api_soon("STREAM.MSG.GET.X", "{'seq':10}", "10051");
	server_stop(s = other_than(leader_of("STREAM.INFO.X"), NULL));
	volume_wipe(s);
	start(s);
	await_report(s, QUERY_ACCOUNTS | QUERY_STREAMS, "'messages':19, 'last_seq':20, 'lost':{'msgs':[10]");
	(void)expect_soon(drill.user, "X.a", "Nats-Msg-Id: 21|", "p21", "'seq':21");
	has("X", 11);
}

/* ---- a Raft log that is lost while the account has no JetStream ---- */

/* The stream is not loaded then.  Its copy must still not count as deleted when its assignment is found to be gone. */
void
lose_meta_log_of_unserved(void)
{
	struct server *s = &servers[2];

	drill.has_damage = true;
	stage_start(3);
	create("X", R3);
	put("X.a", "", 1);
	await_checkpoint();
	server_stop(s);
	(void)api_soon("STREAM.DELETE.X", "", "");
	volume_remove_tree(volume_path(&s->programs[RAFT], "."));
	s->account_without_js = DRILL_ACCOUNT;
	start(s);
	await_log("n3 does~not~serve A~>~X");
	await_report(s, QUERY_STATS, "'leader':'n");
	await_checkpoint();
	server_stop(s);
	s->account_without_js = 0;
	start(s);
	await_report(s, QUERY_TROUBLE, "'counts':{'orphan':1}");
	await_report(s, QUERY_TOTALS, "'messages':1,");
}

/* ---- a copy from another history ---- */

static void
copy_disk(const struct server *s, unsigned program, bool saves)
{
	const char *disk = volume_path(&s->programs[program], ""), *saved = text_of("%s/%s-%u.saved/", cluster.folder, s->label, program);

	volume_copy_tree(saves ? disk : saved, saves ? saved : disk);
}

static void
put_after_start(const char *history, unsigned last)
{
	stage_start(3);
	for (unsigned seq = 2; seq <= last; seq++)
		(void)expect_soon(drill.user, "X.a", text_of("Nats-Msg-Id: %s%u|", history, seq), history, text_of("'seq':%u", seq));
	await_checkpoint();
}

/*
 * All disks are restored from a backup, except the streams of n3.  Its copy is taken out of service, and kept.  If n3 catches
 * up from a snapshot, only the comparison with the leader finds the difference, and the copy answers gets until then.
 */
void
restore_all_but_one_store(void)
{
	struct server *s = &servers[2];

	drill.has_damage = cluster.has_forks = true;
	stage_start(3);
	create("X", R3 ",'allow_direct':true");
	put("X.a", "", 1);
	await_checkpoint();
	stage_stop();
	for (unsigned i = 0; i < 3 * PROGRAMS_EACH; i++)
		copy_disk(&servers[i / PROGRAMS_EACH], i % PROGRAMS_EACH, true);
	put_after_start("old", 3);
	stage_stop();
	for (unsigned i = 0; i < 3 * PROGRAMS_EACH; i++)
		if (i != s->index * PROGRAMS_EACH + JS)
			copy_disk(&servers[i / PROGRAMS_EACH], i % PROGRAMS_EACH, false);
	start(&servers[0]);
	start(&servers[1]);
	for (unsigned seq = 2; seq <= 9; seq++)
		(void)expect_soon(drill.user, "X.a", text_of("Nats-Msg-Id: new%u|", seq), "new", text_of("'seq':%u", seq));
	start(s);
	await_log("n3 is~set~aside");
	client_connect(drill.user, s);
	for (unsigned i = 0; i < 20; i++)
		(void)api("DIRECT.GET.X", "{'seq':2}", "new");
	await_report(s, QUERY_TROUBLE | QUERY_TOTALS, "'orphan':1 'streams':1, !'messages':0,");
}

/* ---- a memory stream that loses its source during a scale-up ---- */

static void
delay_route(const struct server *from, const struct server *to, int64_t ns)
{
	route_between(from->index, to->index)->delay_ns = ns;
	route_changed(from->index, to->index);
}

static unsigned
messages_on(struct server *s)
{
	json_t *report = server_report(s, QUERY_TOTALS);
	unsigned messages = (unsigned)json_number_value(member_at(report, "messages"));

	json_decref(report);
	return (messages);
}

/* Returns the new member when it has all messages.  The consumer's move then still keeps the scale-up from ending. */
static struct server *
begin_scale_up(struct server *founder)
{
	struct server *s = other_than(founder, NULL);

	create("X", text_of("'storage':'memory',%s", on_server(founder)));
	add_consumer("X", "C", "");
	put_row((struct row_of_puts){ "X", 1, MESSAGES, 2, 10 * KIB, false });
	update("X", "'storage':'memory','num_replicas':2", "");
	for (; messages_on(s) == 0; s = other_than(founder, s))
		fiber_sleep(MS);
	await_report(s, QUERY_TOTALS, text_of("'messages':%u,", MESSAGES));
	return (s);
}

/*
 * An empty member passes its lead to the founder, from whose copy the stream is scaled up.  The founder must lead although
 * it had lost its copy, and has fetched none of it again; in the second form, a part of it.
 */
void
interrupt_refill_of_founder(void)
{
	struct server *founder = servers, *source;

	usual_sizes();
	drill.adjust = compact_logs_often;
	drill.has_damage = true;
	stage_start(3);
	source = begin_scale_up(founder);
	fiber_sleep(50 * MS);
	server_kill(founder);
	delay_route(founder, source, 400 * MS);
	server_start(founder);
	await_log("n1 Catchup");
	while (drill.is_second_form && messages_on(founder) == 0)
		fiber_sleep(10 * MS);
	program_kill(&founder->programs[RAFT]);
	server_kill(source);
	start(source);
	delay_route(founder, source, 0);
	(void)expect_soon(drill.user, "X.last", "Nats-Msg-Id: last|", "last", "");
	await_replicas("X");
}

/* ---- a log in memory that loses its leader during a refill ---- */

static bool
refills_log(struct server *s)
{
	return (text_shows(front_ask(&s->programs[RAFT], &(struct frame_query){ .parts = QUERY_RAFTZ, .account = STR("A") }, PATIENCE_NS),
	    "'catching_up':true"));
}

/* The member starts its log again.  That is no second failure: its vote still elects the complete member. */
void
interrupt_refill_of_log(void)
{
	struct server *restarted = &servers[2], *leader;

	usual_sizes();
	stage_start(3);
	create("X", R3 ",'storage':'memory'");
	lead_from("STREAM", "X", restarted);
	server_kill(restarted);
	lead_from("STREAM", "X", leader = &servers[1]);
	put("X.first", "", 1);
	delay_route(leader, restarted, 400 * MS);
	delay_route(servers, restarted, 100 * MS);
	start(restarted);
	while (!refills_log(restarted))
		fiber_sleep(10 * MS);
	server_kill(leader);
	(void)expect_soon(drill.user, "X.last", "Nats-Msg-Id: last|", "last", "'seq':2");
}

/* ---- a memory stream whose only copy is on a learner ---- */

static void
restart_with_slow_fetch(struct server *s, const struct server *leader)
{
	server_kill(s);
	delay_route(leader, s, 400 * MS);
	start(s);
	await_log(text_of("%s Catchup", s->label));
	fiber_sleep(2 * SECONDS); /* its log is whole by then */
}

/* No member has all messages, and the learner cannot campaign.  In the second form it lacks some too. */
void
leave_learner_with_only_copy(void)
{
	struct server *leader, *learner, *first, *second = servers;
	unsigned fetched = 3 * MESSAGES, stored = fetched + (drill.is_second_form ? MESSAGES : 0);

	usual_sizes();
	drill.adjust = compact_logs_often;
	drill.has_damage = true;
	stage_start(4);
	create("X", R3 ",'storage':'memory'");
	put_row((struct row_of_puts){ "X", 1, stored, 2, 10 * KIB, false });
	leader = leader_of("STREAM.INFO.X");
	learner = server_without("X");
	first = other_than(leader, learner);
	while (second == leader || second == learner || second == first)
		second++;
	restart_with_slow_fetch(first, leader);
	delay_route(leader, first, 800 * MS); /* or it could finish during an election of the meta leader */
	restart_with_slow_fetch(second, leader);
	delay_route(leader, learner, 10 * MS);
	update("X", "'storage':'memory','num_replicas':4", "");
	while (messages_on(learner) < fetched)
		fiber_sleep(20 * MS);
	confirm(messages_on(first) < fetched && messages_on(second) < fetched, "the members have fetched less");
	server_kill(leader);
	delay_route(leader, first, 0);
	delay_route(leader, second, 0);
	start(leader);
	(void)expect_soon(drill.user, "X.last", "Nats-Msg-Id: last|", "last", "");
	has("X", fetched);
	await_replicas("X");
}

/* ---- a power cut in a scale-down to one replica ---- */

#define STORE_SYNC_NS (200 * MS)

static bool
has_group(const struct server *s, const char *group)
{
	return ((consensus_holders(group) >> s->index & 1) != 0);
}

/* Waits until the server has the Raft group or lacks it, as asked.  false: that did not happen in time. */
static bool
await_holding(const struct server *s, const char *group, bool holds, int64_t patience_ns)
{
	for (int64_t waited = 0; has_group(s, group) != holds && waited < patience_ns; waited += MS / 4)
		fiber_sleep(MS / 4);
	return (has_group(s, group) == holds);
}

/*
 * The remaining server loses power as soon as it has deleted the Raft log of the stream, or in the second form that of the
 * consumer.  Its store must no longer name that log, or the server would open the group empty and elect itself.
 */
void
cut_power_in_scale_down(void)
{
	const char *info = drill.is_second_form ? "CONSUMER.INFO.X.C" : "STREAM.INFO.X", *group;
	struct server *s;

	lockstep->tuning.tracks_unsynced = true;
	stage_start(3);
	create("X", R3);
	add_consumer("X", "C", "");
	put_row((struct row_of_puts){ "X", 1, 3, 1, 0, false });
	acknowledge(next("X", "C", 1), "");
	(void)next("X", "C", 2);
	group = reply_text(api_soon(info, "", "'raft_group'"), "cluster.raft_group");
	s = leader_of(info);
	client_connect(drill.user, other_than(s, NULL));
	disk_faults_of(&s->programs[JS])->delay_ns = STORE_SYNC_NS;
	confirm(has_group(s, group), "the leader has the group");
	if (drill.is_second_form)
		(void)send_as(drill.user, "$JS.API.CONSUMER.CREATE.X.C", "", "{'stream_name':'X','config':{'durable_name':'C',"
		    "'ack_policy':'explicit','ack_wait':600" S ",'num_replicas':1}}");
	else
		(void)send_as(drill.user, "$JS.API.STREAM.UPDATE.X", "", stream_json("X", "'num_replicas':1"));
	confirm(await_holding(s, group, false, 30 * NS_PER_S), "the remaining server deletes the log");
	fiber_sleep(STORE_SYNC_NS / 2); /* natsd-raft syncs the deletion meanwhile */
	server_cut_power(s, &drill.dice);
	disk_faults_of(&s->programs[JS])->delay_ns = 0;
	server_start(s);
	confirm(!await_holding(s, group, true, 3 * NS_PER_S), "the deleted group is not opened again");
	confirm(leader_of(info) == s, "the leader has kept its replica");
	(void)state_soon("X", "'messages':3,");
	(void)api_soon("CONSUMER.INFO.X.C", "", "'num_ack_pending':1, 'num_pending':1,");
}

/* ---- a disk that fails while it gets the only copy ---- */

static void
sync_seldom(struct options *o)
{
	o->js_sync_interval = 120 * SECONDS;
	if (drill.is_second_form) /* or a checkpoint would meet the fault before the requested sync does */
		o->write_cache_age = 120 * SECONDS;
}

/* Returns before that server has synced the messages: at once, or when it has fetched the stream that moves there. */
static void
leave_only_copy_to(struct server *s)
{
	create("X", drill.is_second_form ? on_server(&servers[0]) : R3);
	if (!drill.is_second_form)
		lead_from("STREAM", "X", s);
	put_row((struct row_of_puts){ "X", 1, 3, 1, 0, false });
	disk_faults_of(&s->programs[JS])->delay_ns = STORE_SYNC_NS;
	(void)send_as(drill.user, "$JS.API.STREAM.UPDATE.X", "", stream_json("X", drill.is_second_form ? on_server(s) : "'num_replicas':1"));
	while (drill.is_second_form && messages_on(s) < 3)
		fiber_sleep(MS);
}

/*
 * With sync_interval, a stream is scaled down to one replica, or in the second form moved.  The disk of the remaining copy fails
 * each sync and each read, so another copy must be kept.  Then that disk recovers, with or without a power cut.
 */
void
lose_sync_of_remaining_copy(void)
{
	struct server *s = &servers[1];
	struct disk_faults *faults = disk_faults_of(&s->programs[JS]);

	lockstep->tuning.tracks_unsynced = true;
	drill.adjust = sync_seldom;
	drill.has_damage = true;
	stage_start(3);
	client_connect(drill.user, &servers[2]);
	leave_only_copy_to(s);
	s->had_disk_fault = s->had_failed_reads = true;
	*faults = (struct disk_faults){ .delay_ns = STORE_SYNC_NS, .failing = FAIL_SYNCS | FAIL_READS, .percent = 100 };
	fiber_sleep(8 * SECONDS);
	confirm(messages_on(&servers[0]) == 3 || messages_on(&servers[2]) == 3, "a copy on a sound disk is kept");
	/* A move gives the lead to a member that has reported a synced copy. */
	if (drill.is_second_form)
		confirm(strstr(drill.log, "n2 JetStream cluster new leader for stream") == NULL, "the unsynced copy has not led");
	*faults = (struct disk_faults){ .failing = 0 };
	if (dice_percent(&drill.dice, 50)) {
		server_cut_power(s, &drill.dice);
		start(s);
	}
	for (int64_t deadline = now() + RECOVERY_NS; messages_on(servers) + messages_on(s) + messages_on(&servers[2]) != 3; fiber_sleep(100 * MS))
		confirm(now() < deadline, "one copy remains");
	(void)expect_soon(drill.user, "X.a", "Nats-Msg-Id: 4|", "p4", "'seq':4");
	has("X", 1);
}
