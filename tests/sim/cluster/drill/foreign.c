/*
 * Drills with what only other servers than this natsd put into a cluster: nats-server's entries, the assignments of
 * a later release, and members that lack natsd's capabilities.
 *
 * A leader logs whatever is proposed on "$NRG.P.<group>", which is how nats-server forwards entries.  The drills
 * encode theirs without natsd's code.
 */
#include "config.h"

#include "common/base/cursor.h"
#include "common/message/capability.h"
#include "common/message/group_frame.h"
#include "common/s2/s2.h"
#include "tests/sim/cluster/drill/drill.h"

#define R3 "'num_replicas':3"
#define ENTRY_BYTES 1024u

enum {
	ASSIGN_STREAM = 0, ASSIGN_CONSUMER = 1, MESSAGE = 4, PURGE = 5, ACKED = 8, PACKED_CONSUMER = 9, SKIP = 10,
	PACKED_MESSAGE = 14, DELETE_RANGE = 15, BATCH_MESSAGE = 16, UNKNOWN = 99,
};

static struct str
with_op(unsigned op, struct str body)
{
	char *entry = allocate(body.n + 1);
	struct wr out = wr_of(entry, body.n + 1);

	wr_u8(&out, (uint8_t)op);
	wr_bytes(&out, body.p, body.n);
	return ((struct str){ entry, body.n + 1 });
}

static void
forward(const char *group, struct str entry)
{
	(void)expect_next(client_send(drill.admin, NULL, text_of("$NRG.P.%s", group), "", entry), "");
}

static void
forward_json(const char *group, unsigned op, const char *json)
{
	forward(group, with_op(op, str_of(json_of("%s", json))));
}

static const char *
group_of(const char *info_verb)
{
	return (reply_text(api(info_verb, "", ""), "cluster.raft_group"));
}

/* ---- the meta log ---- */

#define GOOD "'name':'GOOD','ack_policy':'explicit','inactive_threshold':600" S ",'ack_wait':600" S ",'max_deliver':-1,'max_waiting':9"

/* asset: its members beside those that all assignments have. */
static const char *
assignment(const char *group, const char *asset)
{
	return (text_of("{'client':{'acc':'A'},'created':'2027-01-01T00:00:00Z','group':{'name':'%s','peers':['%s'],'store':'file',"
	    "'cluster':'sim'},%s}", group, peer_text(peer_of_name(STR("n1"))).text, asset));
}

static void
assign_stream(const char *name, const char *settings)
{
	forward_json("_meta_", ASSIGN_STREAM, assignment(text_of("S-R1F-%s", name), text_of("'stream':%s", stream_json(name, settings))));
}

static void
assign_consumer(const char *name, const char *settings)
{
	const char *json = assignment(text_of("C-R1F-%s", name), text_of("'name':'%s','stream':'X','consumer':{%s}", name, settings));
	struct buf packed = BUF_INIT(1u << 16);

	confirm(s2_write(&packed, str_of(json_of("%s", json)), S2_FAST) == 0, "an assignment can be packed");
	forward("_meta_", with_op(PACKED_CONSUMER, buf_str(&packed)));
}

static void
assign_unsupported_streams(void)
{
	assign_stream("LATER", "'metadata':{'_nats.req.level':'99'}");
	assign_stream("ODD", "'retention':'forever'");
	(void)state_soon("LATER", "10194 required~API~level:~99");
	(void)state_soon("ODD", "10194 forever retention");
	(void)api("STREAM.LIST", "", "'offline':{'LATER' 'ODD' 'name':'X'");
	(void)api("STREAM.PEER.REMOVE.ODD", "{'peer':'n1'}", "10194");
	(void)configure_consumer("ODD", "C", "", "10194");
	await_report(servers, QUERY_HEALTH | QUERY_TOTALS, "'streams':1,");
	(void)api("STREAM.DELETE.ODD", "", "");
	(void)state_soon("ODD", "10059");
}

static void
assign_consumers(void)
{
	assign_consumer("GOOD", GOOD);
	(void)api_soon("CONSUMER.INFO.X.GOOD", "", "'num_pending':1");
	fiber_sleep(STALE_NS);
	assign_consumer("ODD", "'durable_name':'ODD','ack_policy':'never'");
	assign_consumer("LOOP", "'durable_name':'LOOP','deliver_subject':'$JS.API.INFO'");
	(void)api_soon("CONSUMER.INFO.X.ODD", "", "10195 never ack_policy");
	(void)api_soon("CONSUMER.INFO.X.LOOP", "", "10195");
	(void)api("CONSUMER.LIST.X", "", "'offline':{'LOOP' 'ODD'");
	(void)api("CONSUMER.PAUSE.X.ODD", "", "10195");
	(void)api("CONSUMER.DELETE.X.ODD", "", "");
}

/* A nats-server as the meta leader lets an update change natsd.order_key. */
static void
change_order_key(void)
{
	acknowledge(next("X", "GOOD", 1), "+WPI");
	assign_consumer("GOOD", GOOD ",'metadata':{'natsd.order_key':'2'}");
	await_log("GOOD goes~back~to~its~ack~floor");
	(void)next("X", "GOOD", 1);
}

static void
assign_to_unknown_account(void)
{
	const char *json = assignment("S-R1F-FAR", "'stream':{'name':'FAR'}");

	forward_json("_meta_", ASSIGN_STREAM, text_of("{'client':{'acc':'FAR'}%s", strchr(json, '}') + 1));
	await_log("n1 cannot~host FAR");
}

void
apply_foreign_assignments(void)
{
	drill.has_damage = true;
	create("X", R3);
	put("X.a", "", 1);
	assign_unsupported_streams();
	assign_consumers();
	change_order_key();
	assign_to_unknown_account();
	forward_json("_meta_", ASSIGN_CONSUMER, "{'name':'no account'}");
	await_log("passes~over~a~malformed~assignment");
	put("X.a", "", 2);
	forward_json("_meta_", UNKNOWN, "{}");
	await_report(servers, QUERY_HEALTH, "unknown~meta~entry~op~type:~99");
}

/* ---- the logs of a stream and a consumer ---- */

/* Without the flags, which old releases of nats-server do not send. */
static struct str
message(uint64_t seq, const char *reply, const char *headers, const char *payload)
{
	char *bytes = allocate(ENTRY_BYTES);
	struct wr out = wr_of(bytes, ENTRY_BYTES);

	wr_u64(&out, seq - 1);
	wr_u64(&out, (uint64_t)(WALL_ORIGIN + now() - TIME_ORIGIN));
	wr_str16(&out, STR("X.foreign"));
	wr_str16(&out, str_of(reply));
	wr_str16(&out, str_of(headers));
	wr_str32(&out, str_of(payload));
	return ((struct str){ bytes, wr_len(&out) });
}

static void
forward_packed(const char *group, uint64_t seq)
{
	struct buf packed = BUF_INIT(1u << 16);

	confirm(s2_encode_block(&packed, message(seq, "", "", "packed"), S2_FAST) == 0, "a message can be packed");
	forward(group, with_op(PACKED_MESSAGE, buf_str(&packed)));
}

static void
forward_in_batch(const char *group, unsigned op, const char *id, unsigned number, uint64_t seq)
{
	struct str body = message(seq, "", "", id);
	char bytes[ENTRY_BYTES];
	struct wr out = wr_of(bytes, sizeof(bytes));

	wr_u8(&out, (uint8_t)op);
	wr_str16(&out, str_of(id));
	wr_u8(&out, (uint8_t)number); /* as a varint */
	wr_u8(&out, MESSAGE);
	wr_bytes(&out, body.p, body.n);
	forward(group, (struct str){ bytes, wr_len(&out) });
}

/* A message of a batch that is never committed takes a number in the log, but no sequence. */
static void
forward_messages(const char *group)
{
	forward_packed(group, 4);
	forward(group, with_op(MESSAGE, message(5, "$JS.FC.X.C.abcd", "NATS/1.0 100 FlowControl Request\r\n\r\n", "")));
	forward_json(group, DELETE_RANGE, "{'First':5,'Num':2}");
	forward_in_batch(group, BATCH_MESSAGE, "left", 1, 7);
	forward_in_batch(group, BATCH_MESSAGE, "torn", 1, 8);
	forward_in_batch(group, BATCH_MESSAGE, "torn", 3, 9);
	forward_in_batch(group, BATCH_MESSAGE, "open", 1, 10);
	forward(group, with_op(MESSAGE, message(11, "", "", "plain")));
	forward_json(group, PURGE, "{'stream':'X','last_seq':1,'request':{'filter':'>','seq':2}}");
}

static void
check_copies(void)
{
	for (struct server *s = servers; s < servers + cluster.servers; s++) {
		client_connect(drill.user, s);
		drill.user->stays_local = true;
		/* The last message comes first: a copy that lags also lacks the purged one. */
		(void)api_soon("DIRECT.GET.X", "{'seq':5,'next_by_subj':'>'}", "plain Sequence:~7");
		(void)api_soon("DIRECT.GET.X", "{'seq':1}", "404");
		(void)api("DIRECT.GET.X", "{'seq':4}", "packed");
	}
}

/* nats-server's skip has no more than the next sequence. */
static void
forward_skip(const char *group)
{
	char bytes[8];
	struct wr out = wr_of(bytes, sizeof(bytes));

	wr_u64(&out, 4);
	forward(group, with_op(SKIP, (struct str){ bytes, sizeof(bytes) }));
	change_leader("CONSUMER", "X.C");
	(void)next("X", "C", 4);
}

/* natsd would log this acknowledgement in parts.  700 is 0xbc 0x05 as a varint. */
static void
forward_ack_of_all(void)
{
	create("Y", R3);
	put_row((struct row_of_puts){ "Y", 1, 700, 1, 0, false });
	add_consumer("Y", "C", "'ack_policy':'all','max_deliver':1,'ack_wait':1" S);
	(void)pull("Y", "C", 699);
	(void)api_soon("CONSUMER.INFO.Y.C", "", "'num_ack_pending':0,");
	(void)next("Y", "C", 700);
	forward(group_of("CONSUMER.INFO.Y.C"), with_op(ACKED, STR("\xbc\x05\xbc\x05")));
	change_leader("CONSUMER", "Y.C");
	(void)api_soon("CONSUMER.INFO.Y.C", "", "'ack_floor':{'consumer_seq':700,'stream_seq':700 'num_redelivered':0,");
}

void
apply_foreign_entries(void)
{
	const char *stream, *consumer;

	drill.has_damage = true;
	create("X", R3 ",'allow_direct':true,'allow_atomic':true");
	add_consumer("X", "C", "");
	put_row((struct row_of_puts){ "X", 1, 3, 1, 0, false });
	forward_messages(stream = group_of("STREAM.INFO.X"));
	check_copies();
	change_leader("STREAM", "X");
	put("X.a", "", 8);
	forward_ack_of_all();
	forward_skip(consumer = group_of("CONSUMER.INFO.X.C"));
	forward_json(consumer, UNKNOWN, "");
	await_report(servers, QUERY_HEALTH, "unknown~consumer~entry~op~type:~99");
	forward_json(stream, UNKNOWN, "");
	await_report(servers, QUERY_HEALTH, "unknown~stream~entry~op~type:~99");
}

/* ---- a member without natsd's capabilities ---- */

#define ORDERED "'metadata':{'natsd.order_key':'2'}"
#define LETTERS_TO_DEAD "'max_deliver':1,'metadata':{'natsd.max_deliver_policy':'dead_letter','natsd.dead_letter':'DEAD.a'}"

static void
restart_with(struct server *s, uint64_t incapable)
{
	server_stop(s);
	s->incapable = incapable;
	start(s);
	await_replicas("X");
	(void)api_soon("STREAM.NAMES", "", "");
	fiber_sleep(STALE_NS);
}

static void
refuse_extensions(void)
{
	(void)configure_consumer("X", "NEW", ORDERED, "10012 natsd.order_key n3");
	(void)configure_consumer("NEAR", "NEW", LETTERS_TO_DEAD, "10012 natsd.dead_letter n3");
	update("NEAR", R3, "10005");
	put_fails("X.*", "Nats-Rollup: sub|", "10111 wildcard");
}

static void
hold_deliveries_back(void)
{
	lead_from("CONSUMER", "X.KEYS", servers);
	(void)api("CONSUMER.MSG.NEXT.X.KEYS", "{'batch':1,'expires':100000000}", "408");
	(void)api_soon("CONSUMER.INFO.X.KEYS", "{'natsd_diagnose':true}", "'code':'unsupported'");
	await_report(servers, QUERY_HEALTH, "does~not~support");
	acknowledge(next("NEAR", "JOBS", 1), "-NAK");
	await_log("holds~its~dead~letters~back");
	lacks("DEAD", 1);
}

void
serve_beside_plain_server(void)
{
	stage_start(3);
	create("X", R3 ",'allow_rollup_hdrs':true");
	create("DEAD", R3);
	create("NEAR", on_server(servers));
	add_consumer("X", "KEYS", ORDERED);
	add_consumer("NEAR", "JOBS", LETTERS_TO_DEAD);
	put("X.a", "", 1);
	put("NEAR.a", "", 1);
	update("NEAR", "", "");
	restart_with(&servers[2], CAPABLE_OF_ALL & ~CAPABLE_OF_JETSTREAM);
	if (meta_leader() == &servers[2])
		(void)admin_api("META.LEADER.STEPDOWN", "", "");
	(void)api_soon("STREAM.NAMES", "", "");
	refuse_extensions();
	hold_deliveries_back();
	restart_with(&servers[2], 0);
	(void)state_soon("DEAD", "'messages':1,");
	(void)api_soon("CONSUMER.MSG.NEXT.X.KEYS", "{'batch':1,'expires':100000000}", "p1");
}

static void
compact_logs_often(struct options *o)
{
	without_key(o);
	o->raft_compact_count = 2;
}

/* The leader does not tell which ids and gaps a member has missed, so the member does without them. */
static void
catch_up_without_reconciling(struct server *s)
{
	server_stop(s);
	client_connect(drill.user, servers);
	put_row((struct row_of_puts){ "X", 4, 20, 2, 20, false });
	await_checkpoint();
	start(s);
	await_report(s, QUERY_TOTALS, "'messages':23,");
	await_replicas("X");
}

/* The other members do not report their fitness, so a damaged one asks them. */
static void
repair_from_plain_leader(struct server *s)
{
	drill.has_damage = true;
	await_checkpoint();
	confirm(spoil_text(s, "streams/*/*.blk", "p10~") > 0, "a block has the message");
	client_connect(drill.user, s);
	drill.user->stays_local = true;
	restart(s);
	(void)api_soon("DIRECT.GET.X", "{'seq':10}", "p10");
	await_replicas("X");
}

void
follow_plain_leader(void)
{
	usual_sizes();
	drill.adjust = compact_logs_often;
	servers[0].incapable = servers[1].incapable = CAPABLE_OF_ALL & ~CAPABLE_OF_JETSTREAM;
	stage_start(3);
	create("X", R3 ",'allow_direct':true");
	lead_from("STREAM", "X", servers);
	put_row((struct row_of_puts){ "X", 1, 3, 2, 20, false });
	catch_up_without_reconciling(&servers[2]);
	repair_from_plain_leader(&servers[2]);
}

/* ---- members that take each other for nats-servers ---- */

static void
put_soon(unsigned first, unsigned last)
{
	for (unsigned seq = first; seq <= last; seq++)
		(void)expect_soon(drill.user, "X.a", text_of("Nats-Msg-Id: %u|", seq), "p", text_of("'seq':%u", seq));
}

static void
miss_messages(struct server *s, unsigned first, unsigned last, bool loses_disk)
{
	server_kill(s);
	if (loses_disk)
		volume_wipe(s);
	put_soon(first, last);
	fiber_sleep(last - first > 2 ? 3 * SECONDS : 0);
	start(s);
	await_report(s, QUERY_TOTALS, text_of("'messages':%u,", last));
	await_replicas("X");
}

static void
compact_logs_at_ten(struct options *o)
{
	o->raft_compact_count = 10;
}

/* A follower catches up from the log, and then from a snapshot; the leader dies; a member loses its disk. */
void
speak_like_nats_server(void)
{
	usual_sizes();
	drill.adjust = compact_logs_at_ten;
	cluster.hides_natsd = true;
	stage_start(3);
	create("X", R3);
	add_consumer("X", "C", "");
	miss_messages(other_than(leader_of("STREAM.INFO.X"), meta_leader()), 1, 2, false);
	miss_messages(other_than(leader_of("STREAM.INFO.X"), meta_leader()), 3, 30, false);
	miss_messages(leader_of("STREAM.INFO.X"), 31, 32, false);
	miss_messages(other_than(leader_of("STREAM.INFO.X"), meta_leader()), 33, 34, true);
	(void)api_soon("CONSUMER.INFO.X.C", "", "'num_pending':34, !'current':false");
}

/* ---- a server without JetStream ---- */

static void
count_four_routes(struct options *o)
{
	o->js_cluster_size = 4;
}

/* The size of the meta group follows from the routes, until a server reports that it has no JetStream. */
void
meet_core_server(void)
{
	drill.adjust = count_four_routes;
	cluster.servers = 3;
	for (struct server *s = servers; s < servers + cluster.servers; s++)
		start(s);
	fiber_sleep(SECONDS);
	await_report(servers, QUERY_STATS, "'cluster_size':4, !'leader'");
	client_tell(drill.admin, NULL, "$SYS.SERVER.CORE.STATSZ", json_of("{'server':{'name':'core','id':'CORE','cluster':'sim'}}"));
	await_report(servers, QUERY_STATS, "'cluster_size':3, 'quorum_needed':2,");
	(void)api_soon("STREAM.CREATE.X", stream_json("X", R3), "");
}
