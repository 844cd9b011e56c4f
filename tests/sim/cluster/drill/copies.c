/*
 * Drills in which the copies of a replicated stream are replaced, damaged or at odds.
 */
#include "config.h"

#include "common/disk/foreign_store.h"
#include "tests/sim/cluster/drill/drill.h"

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
