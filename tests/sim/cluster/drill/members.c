/*
 * Drills of what operators seldom do to a cluster: orphans, rescues, removals and placements.
 */
#include "config.h"

#include <stdio.h>
#include <unistd.h>

#include "tests/sim/cluster/drill/drill.h"
#include "tests/sim/cluster/model/consensus.h"

#define R3 "'num_replicas':3"

static const char *
peer_json(const struct server *s)
{
	return (text_of("{'peer':'%s'}", s->name));
}

/* Every server answers. */
static void
list_orphans(const struct server *s, const char *words)
{
	struct request *rq = send_as(drill.admin, "$JS.API.NATSD.ORPHAN.LIST", "", "");
	const struct reply *r;

	while (strcmp(reply_text(r = expect_next(rq, ""), "server"), s->name) != 0)
		continue;
	confirm_text("the list of orphans", r->packet->payload.p, words);
}

/* ---- orphans ---- */

static void
delete_orphan(const char *stream, const char *result)
{
	(void)admin_api("NATSD.ORPHAN.DELETE", text_of("{'server':'n1','account':'A','stream':'%s'}", stream), result);
}

/* The streams of a single server are orphans when it has joined a cluster. */
void
adopt_orphans(void)
{
	create("X", "");
	create("Y", "'max_bytes':5000");
	add_consumer("X", "C", "");
	put_row((struct row_of_puts){ "X", 1, 3, 1, 0, false });
	acknowledge(next("X", "C", 1), "+ACK");
	stage_stop();
	stage_start(3);
	await_log("from~outside~the~cluster");
	(void)api("STREAM.INFO.X", "", "10059");
	list_orphans(servers, "'stream':'X','messages':3, 'reserved_bytes':5000");
	(void)api("STREAM.CREATE.Y", stream_json("Y", "'num_replicas':1,'storage':'memory','placement':{'tags':['zone:n2']}"), "");
	(void)admin_api("NATSD.ORPHAN.DELETE", "{}", "10003");
	delete_orphan("Y", "'success':true");
	delete_orphan("Y", "10059");
	create("X", on_server(servers));
	(void)api_soon("CONSUMER.INFO.X.C", "", "'num_pending':2");
	fiber_sleep(STALE_NS);
	(void)next("X", "C", 2);
	list_orphans(servers, "'orphans':[]");
}

static void
compact_often(struct options *o)
{
	o->js_meta_compact = 1;
}

/*
 * A server that has missed more elections than a snapshot lists learns from the tombstones of the others what has been deleted
 * meanwhile.  Without its Raft log it cannot tie them to its copies, and keeps those.
 */
void
miss_deletions(void)
{
	struct server *s = &servers[2];
	bool loses_log = dice_percent(&drill.dice, 50);

	drill.adjust = compact_often;
	drill.has_damage = true;
	stage_start(3);
	create("X", R3);
	create("Y", R3);
	add_consumer("Y", "C", "");
	put("X.a", "", 1);
	put("Y.a", "", 1);
	server_stop(s);
	for (unsigned elections = 0; elections < 9 && !loses_log; elections++) {
		(void)api_soon("STREAM.NAMES", "", "");
		fiber_sleep(STALE_NS);
		(void)admin_api("META.LEADER.STEPDOWN", "", "'success':true");
		fiber_sleep(STALE_NS);
	}
	(void)api_soon("STREAM.NAMES", "", "");
	(void)api_soon("STREAM.DELETE.X", "", "");
	(void)api_soon("CONSUMER.DELETE.Y.C", "", "");
	await_checkpoint();
	create("Z", "");
	await_checkpoint();
	if (loses_log)
		volume_remove_tree(volume_path(&s->programs[RAFT], "."));
	start(s);
	await_log(loses_log ? "n3 Detected~orphaned X" : "n3 deletes~its~copy X was~deleted");
	await_replicas("Y");
	await_report(s, QUERY_TOTALS, loses_log ? "'streams':2, 'consumers':0, 'messages':2," : "'streams':1, 'consumers':0, 'messages':1,");
}

/* All Raft state is removed.  No namesake deletes a copy, and any of them can be adopted. */
static void
adopt_replica(void)
{
	struct server *host = &servers[dice_below(&drill.dice, 3)];

	create("X", R3);
	add_consumer("X", "C", "");
	put_row((struct row_of_puts){ "X", 1, 3, 1, 0, false });
	fiber_sleep(STALE_NS);
	stage_stop();
	for (const struct server *s = servers; s < servers + 3; s++)
		volume_remove_tree(volume_path(&s->programs[RAFT], "."));
	consensus_forget();
	stage_start(3);
	(void)api("STREAM.CREATE.X", stream_json("X", R3), "10049 orphan");
	(void)api_soon("STREAM.INFO.X", "", "10059");
	create("X", on_server(host));
	(void)api_soon("CONSUMER.INFO.X.C", "", "'num_pending':3");
	restart(host);
	(void)next("X", "C", 1);
	put("X.a", "", 4);
	(void)api("STREAM.DELETE.X", "", "");
	await_checkpoint();
	for (const struct server *s = servers; s < servers + 3; s++)
		list_orphans(s, s == host ? "'orphans':[]" : "'stream':'X','messages':3,");
}

/* The only copy of a stream is given up while its server is down.  It outlasts the empty successor. */
static void
adopt_given_up_copy(void)
{
	struct server *host = other_than(meta_leader(), NULL);

	(void)api_soon("STREAM.CREATE.Y", stream_json("Y", on_server(host)), "");
	add_consumer("Y", "C", "");
	put_row((struct row_of_puts){ "Y", 1, 3, 1, 0, false });
	acknowledge(next("Y", "C", 1), "+ACK");
	update("Y", "", "");
	server_stop(host);
	(void)api_soon("STREAM.PEER.REMOVE.Y", peer_json(host), "");
	(void)state_soon("Y", "'messages':0,");
	start(host);
	await_log(text_of("%s orphaned~stream Y", host->label));
	(void)api("STREAM.DELETE.Y", "", "");
	(void)api_soon("STREAM.CREATE.Y", stream_json("Y", on_server(host)), "");
	(void)api_soon("CONSUMER.INFO.Y.C", "", "'num_pending':2");
}

#define LATER_DELETIONS 520u /* more than a store keeps the tombstones of */

/* A server is away while one of its replicas moves, and while another is deleted after it has got a new group. */
static void
miss_move_and_deletion(void)
{
	struct server *away;

	create("MOVED", R3);
	create("GONE", "'num_replicas':4");
	away = leader_of("STREAM.INFO.MOVED");
	server_stop(away);
	(void)api_soon("STREAM.PEER.REMOVE.MOVED", peer_json(away), "");
	(void)api_soon("STREAM.UPDATE.GONE", stream_json("GONE", ""), "");
	(void)state_soon("GONE", "'leader' !'desired' !'replicas'");
	(void)api("STREAM.DELETE.GONE", "", "");
	for (unsigned i = 0; i < LATER_DELETIONS; i++) {
		(void)api("STREAM.CREATE.BRIEF", stream_json("BRIEF", "'storage':'memory'"), "");
		(void)api("STREAM.DELETE.BRIEF", "", "");
	}
	await_checkpoint();
	create("Z", on_server(other_than(NULL, NULL)));
	await_checkpoint();
	start(away);
	await_report(away, QUERY_TOTALS, "'streams':0,");
	confirm_text("the log", drill.log, "has~moved was~deleted !orphan");
}

void
orphan_replicas(void)
{
	drill.adjust = compact_often;
	drill.has_damage = true;
	stage_start(drill.is_second_form ? 4 : 3);
	if (drill.is_second_form) {
		miss_move_and_deletion();
		adopt_given_up_copy();
	} else {
		adopt_replica();
	}
}

/* ---- lost and removed servers ---- */

static void
diagnose_without_majority(const char *cause)
{
	(void)api_soon("CONSUMER.INFO.X.C", "{'natsd_diagnose':true}", text_of("10008 %s", cause));
}

/* One server of three is left for good. */
void
rescue_cluster(void)
{
	struct server *left = &servers[dice_below(&drill.dice, 3)];

	create("X", R3);
	add_consumer("X", "C", "");
	put("X.a", "", 1);
	fiber_sleep(STALE_NS);
	(void)admin_api("META.RESCUE", "{'quorum_needed':9}", "10224 between");
	for (struct server *s = servers; s < servers + 3; s++)
		if (s != left)
			server_kill(s);
	diagnose_without_majority("no_quorum");
	(void)admin_api_soon("META.RESCUE", "{'quorum_needed':1}", "'prev_quorum':2 'new_quorum':1");
	await_report(left, QUERY_STATS, "'meta_leader':true 'rescue':true");
	for (struct server *s = servers; s < servers + 3; s++)
		if (s != left)
			(void)admin_api_soon("SERVER.REMOVE", peer_json(s), "");
	(void)api_soon("STREAM.MSG.GET.X", "{'seq':1}", "");
	(void)expect_soon(drill.user, "X.a", "Nats-Msg-Id: 2|", "p2", "'seq':2");
	create("Y", "");
}

/* The stream WIDE has no spare server.  Only a start of the whole server ends its evacuation. */
static void
take_back_after_restart(struct server *s)
{
	uint32_t parts = QUERY_ACCOUNTS | QUERY_STREAMS | QUERY_DIAGNOSIS;
	struct server *other = other_than(s, NULL);

	await_report(s, QUERY_TOTALS, "'streams':0,");
	restart(s);
	await_checkpoint();
	await_report(other, parts, "'missing_replicas':1");
	server_stop(s);
	start(s);
	await_report(other, parts, "'WIDE' !missing_replicas");
	(void)state_soon("WIDE", text_of("'%s' !'desired'", s->name));
	await_report(s, QUERY_TOTALS, "'streams':1,");
	(void)admin_api_soon("SERVER.EVACUATE", peer_json(s), "");
	await_report(s, QUERY_TOTALS, "'streams':0,");
}

/* A server with the only copy of a stream is removed only after its evacuation, and then serves nothing. */
void
remove_live_server(void)
{
	struct server *s = other_than(meta_leader(), NULL);
	struct client *advisories;

	create("X", on_server(s));
	create("WIDE", R3);
	put("X.a", "", 1);
	update("X", "", "");
	await_replicas("X");
	s = leader_of("STREAM.INFO.X");
	(void)api("STREAM.PEER.REMOVE.X", peer_json(s), "10075 last~complete~copy");
	(void)admin_api("SERVER.REMOVE", peer_json(s), "10075 last~complete~copy");
	(void)admin_api("SERVER.EVACUATE", "{'peer':'nobody'}", "10044");
	(void)admin_api("SERVER.EVACUATE", peer_json(s), "");
	(void)state_soon("X", text_of("'leader' !'%s' !'desired'", s->name));
	take_back_after_restart(s);
	advisories = listen_to(ACCOUNT_SYSTEM, "$JS.EVENT.ADVISORY.SERVER.REMOVED");
	(void)admin_api_soon("SERVER.REMOVE", peer_json(s), "");
	(void)hear(advisories, text_of("'server':'%s'", s->name));
	await_report(s, QUERY_STATS, "'removed':true");
	client_connect(drill.user, other_than(s, NULL));
	(void)api_soon("STREAM.MSG.GET.X", "{'seq':1}", "");
}

/* ---- placements ---- */

static void
choose_successors(void)
{
	const struct server *wanted = other_than(leader_of("STREAM.INFO.X"), NULL);

	(void)api("STREAM.LEADER.STEPDOWN.X", "{'placement':{'tags':['none']}}", "10005");
	(void)api("STREAM.LEADER.STEPDOWN.X", text_of("{'placement':{'cluster':'sim','tags':['zone:%s']}}", wanted->label), "");
	(void)state_soon("X", text_of("'leader':'%s'", wanted->name));
	(void)api("STREAM.PEER.REMOVE.X", "{'peer':''}", "10003");
	(void)api("STREAM.PEER.REMOVE.NONE", "{'peer':'n1'}", "10059");
	(void)api("STREAM.CANCEL_MOVE.NONE", "", "10059");
	(void)admin_api("ACCOUNT.STREAM.MOVE.NOBODY.X", "{'server':'n1'}", "10035");
}

static void
move_by_placement(void)
{
	create("Y", on_server(servers));
	add_consumer("Y", "C", "");
	put("Y.a", "", 1);
	update("Y", text_of("%s,'num_replicas':2", on_server(servers + 1)), "10123");
	update("Y", "'placement':{'tags':['none']}", "10005");
	update("Y", on_server(servers + 1), "");
	(void)state_soon("Y", "'leader':'n2' 'messages':1, !'desired'");
	update("Y", text_of("%s,'max_bytes':999000000000", on_server(servers + 1)), "10047");
	(void)api("STREAM.CREATE.HUGE", stream_json("HUGE", "'max_bytes':999000000000"), "10005 insufficient~storage");
	(void)api_soon("CONSUMER.INFO.Y.C", "", "'leader':'n2' 'num_pending':1");
}

static void
move_consumers(void)
{
	const struct server *host;

	add_consumer("X", "ONE", "'num_replicas':1");
	host = leader_of("CONSUMER.INFO.X.ONE");
	(void)api("CONSUMER.PEER.EVACUATE.X.ONE", peer_json(host), "");
	(void)api_soon("CONSUMER.INFO.X.ONE", "", text_of("'leader' !'%s' !'desired'", host->name));
	(void)api("CONSUMER.PEER.REMOVE.X.ONE", peer_json(leader_of("CONSUMER.INFO.X.ONE")), "");
	(void)api_soon("CONSUMER.INFO.X.ONE", "", "'leader' !'desired'");
	add_consumer("X", "BRIEF", "'num_replicas':1,'inactive_threshold':1" S);
	(void)api_soon("CONSUMER.INFO.X.BRIEF", "", "10014");
}

/* The meta group, X and its consumer C are the three. */
static void
reach_ha_limit(void)
{
	add_consumer("X", "C", "");
	(void)api_soon("STREAM.CREATE.MORE", stream_json("MORE", R3), "10005");
	(void)configure_consumer("X", "D", "", "10023");
	(void)configure_consumer("X", "ONE", R3, "10023");
	update("Y", text_of("%s," R3, on_server(servers + 1)), "10023");
}

static void
allow_few_groups(struct options *o)
{
	o->js_max_ha_assets = 2;
}

void
place_assets(void)
{
	drill.adjust = allow_few_groups;
	stage_start(3);
	create("X", R3);
	(void)api("STREAM.CREATE.X", stream_json("X", R3), "");
	choose_successors();
	move_by_placement();
	move_consumers();
	reach_ha_limit();
}

/* ---- more consumers than the catalog visits at once ---- */

#define CONSUMERS 20u
#define RESETS 50u /* so many short slices of replay end only after the stream has its leader again */

static void
compact_in_short_slices(struct options *o)
{
	o->js_slice_steps = 20;
	o->js_meta_compact = 5;
}

static void
await_consumers(const char *words)
{
	(void)api_soon("CONSUMER.LIST.X", "", text_of("'total':%u, !'desired' !'missing' !'current':false %s", CONSUMERS, words));
}

/* The stream's leader learns of a reset only by replaying the consumer's log, and must then release what the reset has passed. */
static void
replay_reset(void)
{
	struct server *leader, *other;

	create("Y", "'retention':'interest'," R3);
	add_consumer("Y", "C", "");
	put_row((struct row_of_puts){ "Y", 1, 3, 1, 0, false });
	leader = leader_of("STREAM.INFO.Y");
	lead_from("CONSUMER", "Y.C", other = other_than(leader, NULL));
	client_connect(drill.user, other);
	pace_of(leader->programs[JS].process)->paused_until = now() + 2 * SECONDS;
	for (unsigned i = 0; i < RESETS; i++)
		(void)api("CONSUMER.RESET.Y.C", "{'seq':3}", "'reset_seq':3");
	crash(leader);
	(void)state_soon("Y", "'messages':1, 'first_seq':3,");
}

void
host_many_consumers(void)
{
	drill.adjust = compact_in_short_slices;
	stage_start(3);
	create("X", "'retention':'interest'");
	for (unsigned i = 0; i < CONSUMERS; i++)
		(void)configure_consumer("X", text_of("C%u", i), "", "");
	put("X.a", "", 1);
	(void)api("STREAM.SNAPSHOT.X", "{'deliver_subject':'nobody'}", "'consumer_count':20");
	update("X", "'retention':'interest'," R3, "");
	await_replicas("X");
	await_consumers("'replicas' !'num_pending':0");
	crash(meta_leader());
	await_consumers("'replicas' !'num_pending':0");
	(void)api_soon("STREAM.UPDATE.X", stream_json("X", "'retention':'interest'"), "");
	(void)admin_api_soon("ACCOUNT.PURGE.A", "", "");
	for (struct server *s = servers; s < servers + 3; s++)
		await_report(s, QUERY_TOTALS, "'streams':0, 'consumers':0,");
	replay_reset();
}

/* ---- stores that do not name their server, as before 1.0.0 ---- */

static void
start_unnamed(struct server *s, const char *name)
{
	server_stop(s);
	confirm(unlink(js_path(s, "server")) == 0, "the store names its server");
	s->name = name;
	start(s);
}

void
join_with_old_stores(void)
{
	create("X", R3);
	put("X.a", "", 1);
	start_unnamed(&servers[1], "n2");
	await_replicas("X");
	confirm(access(js_path(&servers[1], "server"), F_OK) == 0, "a member that has joined records its name");
	start_unnamed(&servers[2], "stranger");
	await_log("n3 does~not~join");
	await_report(&servers[2], QUERY_HEALTH, "another~server_name");
	server_stop(&servers[2]);
	servers[2].name = "n3";
	start(&servers[2]);
	await_replicas("X");
	await_report(&servers[2], QUERY_TOTALS, "'messages':1,");
}

/* ---- a Raft log from an earlier time ---- */

/* An empty store takes the place of the Raft log of n3 for a while.  Then its old log returns, which its streams are ahead of. */
void
return_with_old_log(void)
{
	struct server *s = &servers[2];
	const char *log = volume_path(&s->programs[RAFT], ""), *aside = js_path(s, "../old-raft");

	drill.has_damage = true;
	create("X", R3);
	put("X.a", "", 1);
	server_stop(s);
	confirm(rename(log, aside) == 0, "the log can be set aside");
	start(s);
	for (unsigned seq = 2; seq <= 5; seq++)
		(void)expect_soon(drill.user, "X.a", text_of("Nats-Msg-Id: %u|", seq), "p", text_of("'seq':%u", seq));
	await_report(s, QUERY_TOTALS, "'messages':5,");
	await_checkpoint();
	server_stop(s);
	volume_remove_tree(log);
	confirm(rename(aside, log) == 0, "the old log can return");
	start(s);
	await_log("n3 Raft~log~has~lost~its~end");
	(void)expect_soon(drill.user, "X.a", "Nats-Msg-Id: 6|", "p", "'seq':6");
	await_report(s, QUERY_TOTALS, "'messages':6,");
}

void
lose_all_memory(void)
{
	usual_sizes();
	stage_start(3);
	amnesia_check();
}
