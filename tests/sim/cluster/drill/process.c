/*
 * Drills of natsd-js and natsd-raft as programs: their deaths, their options, and what the front asks of them.
 */
#include "config.h"

#include "common/base/killpoint.h"
#include "common/message/frame_io.h"
#include "tests/sim/cluster/drill/drill.h"

#define ECHOES 3u

/* ---- the echoes of --dev-roles ---- */

static void
echo(const char *role, unsigned sequence)
{
	(void)expect(drill.admin, text_of("$SYS.REQ.DEV.ECHO.%s", role), "", text_of("e%u", sequence),
	    text_of("'payload':'e%u' 'sequence':%u,", sequence, sequence));
}

/* So many lives of the program die when they first pass that kill point. */
static void
arm(struct program *p, const char *point, unsigned lives)
{
	p->may_die = true;
	p->kill_spec = text_of("%s@1", point);
	p->armed_lives = lives;
	p->short_lives = 0;
	program_kill(p);
	await_ready(p->server);
}

/* A request that has ended three lives is set aside. */
static void
poison(const char *role, struct program *p, const char *point)
{
	if (!KILLPOINT_BUILD)
		return;
	arm(p, point, 3);
	(void)expect(drill.admin, text_of("$SYS.REQ.DEV.ECHO.%s", role), "", "poison", "'verdict':'error'");
}

/* Wherever natsd-js dies, each echo is stored once. */
void
echo_once(void)
{
	static const char *const points[ECHOES] = { "js: before effect", "js: effect, verdict", "js: verdict, answer" };
	struct program *raft = &servers->programs[RAFT];

	cluster.has_echoes = true;
	stage_start(3);
	for (unsigned i = 1; i < cluster.servers; i++)
		server_kill(&servers[i]);
	fiber_sleep(STALE_NS);
	for (unsigned i = 0; i < ECHOES; i++) {
		arm(&servers->programs[JS], points[i], 1);
		echo("JS", i + 1);
	}
	await_report(servers, 0, "'last_sequence':3");
	arm(raft, "raft: verdict, answer", 1);
	echo("RAFT", 1);
	confirm_text("the status of natsd-raft", front_ask(raft, &(struct frame_query){ .parts = 0 }, PATIENCE_NS),
	    KILLPOINT_BUILD ? "'applied':0 'replayed':1" : "'applied':1");
	poison("JS", &servers->programs[JS], "js: before effect");
	poison("RAFT", raft, "raft: before effect");
}

/* ---- kill points ---- */

/* The progress of a memory consumer does not wait for the disk, and still outlives natsd-js. */
static void
die_before_commit_of_memory_consumer(void)
{
	create("FILE", "");
	put_row((struct row_of_puts){ "FILE", 1, 3, 1, 0, false });
	await_checkpoint();
	machine_of(servers)->sync_ns = 60 * SECONDS;
	add_consumer("FILE", "M", "'mem_storage':true");
	acknowledge(next("FILE", "M", 1), "+ACK");
	(void)next("FILE", "M", 2);
	machine_of(servers)->sync_ns = cluster.sync_ns;
	crash(servers);
	(void)api_soon("CONSUMER.INFO.FILE.M", "", "'ack_floor':{'consumer_seq':1,'stream_seq':1 'num_ack_pending':1, 'num_pending':1,");
	(void)next("FILE", "M", 3);
}

/* The next process finds the point of the commit or its output, and answers the request once. */
void
die_at_kill_points(void)
{
	static const char *const points[] = { "js: decided", "js: applied", "js: before commit", "js: submitted", "js: committed", "js: sent" };
	struct program *js = &servers->programs[JS];
	uint64_t seq = 0;

	create("X", drill.is_second_form ? "'storage':'memory'" : "");
	add_consumer("X", "C", "");
	for (unsigned i = 0; i < sizeof(points) / sizeof(points[0]); i++) {
		struct request *rq;

		arm(js, points[i], 1);
		rq = send_as(drill.user, "X.a", "", "once");
		(void)expect_next(rq, text_of("'seq':%u}", (unsigned)++seq));
		arm(js, points[i], 1);
		(void)expect(drill.user, text_of("$JS.API.STREAM.CREATE.S%u", i), text_of("Nats-Request-Id: %u|", i),
		    stream_json(text_of("S%u", i), ""), "'did_create':true");
		arm(js, i % 2 == 0 ? "js: before carry" : "js: carried", 1);
		(void)next("X", "C", seq);
		expect_none(rq, 0);
	}
	(void)api_soon("CONSUMER.INFO.X.C", "", "'num_ack_pending':6, 'num_redelivered':0,");
	die_before_commit_of_memory_consumer();
}

/* ---- assets that keep ending natsd-js (natsd-js/core/blame.h) ---- */

#define LOADER "kill-load-99"
#define REPORTER "kill-report-99"
#define SERVER "kill-request-99"

static void
blame_stream(void)
{
	(void)send_as(drill.user, "$JS.API.STREAM.CREATE." LOADER, "", stream_json(LOADER, ""));
	(void)state_soon(LOADER, "");
	program_kill(&servers->programs[JS]);
	(void)state_soon(LOADER, "10194 loading~it");
	(void)api("STREAM.LIST", "", "'offline':{'" LOADER "' 'name':'X'");
	(void)api("STREAM.INFO." LOADER, "{'natsd_diagnose':true}", "10194 'code':'offline'");
	(void)api("STREAM.CREATE.Y", stream_json("Y", "'subjects':['" LOADER ".a']"), "10065");
	await_report(servers, QUERY_HEALTH | QUERY_TOTALS, LOADER " died~repeatedly");
}

static void
blame_consumer(void)
{
	add_consumer("X", REPORTER, "");
	for (unsigned i = 0; i < 3; i++) {
		(void)front_report(servers, QUERY_ACCOUNTS | QUERY_STREAMS | QUERY_CONSUMERS, STALE_NS);
		await_ready(servers);
	}
	(void)api_soon("CONSUMER.INFO.X." REPORTER, "{'natsd_diagnose':true}", "10195 reporting~on~it");
	(void)api("CONSUMER.LIST.X", "", "'offline':{'" REPORTER "'");
	(void)api("CONSUMER.RESET.X." REPORTER, "", "10195");
	(void)api("CONSUMER.PAUSE.X." REPORTER, "", "10195");
	await_report(servers, QUERY_HEALTH, "'type':'CONSUMER'");
}

/* A request that has ended natsd-js three times is refused. */
static void
blame_request(void)
{
	create(SERVER, "");
	put_fails(SERVER ".a", "", "10023");
}

/* One death makes a stream a suspect, which a change and a deletion end. */
static void
acquit_suspects(void)
{
	const char *name = text_of("kill-report-%u", servers->programs[JS].life);

	create(name, "");
	(void)front_report(servers, QUERY_ACCOUNTS | QUERY_STREAMS, STALE_NS);
	await_ready(servers);
	put(text_of("%s.a", name), "", 1);
	(void)api(text_of("STREAM.DELETE.%s", name), "", "");
}

void
blame_assets(void)
{
	if (!KILLPOINT_BUILD)
		return;
	servers->programs[JS].may_die = true;
	create("X", "");
	acquit_suspects();
	blame_stream();
	blame_consumer();
	put("X.a", "", 1);
	restart(servers);
	(void)state_soon(LOADER, "10194");
	(void)api("STREAM.DELETE." LOADER, "", "");
	(void)api_soon("CONSUMER.DELETE.X." REPORTER, "", "");
	await_report(servers, QUERY_HEALTH, "'life' !offline");
	blame_request();
}

/* The other members go on serving what one server has taken offline. */
void
blame_in_cluster(void)
{
	struct server *s;

	if (!KILLPOINT_BUILD)
		return;
	s = servers;
	create("X", "'num_replicas':3");
	create("kill-assignment-99", on_server(s + 1));
	add_consumer("X", "C", "");
	s->programs[JS].may_die = true;
	program_kill(&s->programs[JS]);
	await_log("n1 unsupported reading~its~assignment");
	(void)expect_soon(drill.user, "X.a", "Nats-Msg-Id: 1|", "p1", "'seq':1");
	(void)api_soon("CONSUMER.INFO.X.C", "", "'num_pending':1");
}

/* ---- reloads ---- */

static void
offer(const char *words)
{
	confirm_text("new options", program_offer(&servers->programs[JS], PATIENCE_NS), words);
}

static void
lower_limits(void)
{
	struct options *o = &servers->options;

	o->js_max_store = 2 * MIB;
	offer("accepted");
	o->js_max_store = KIB;
	offer("refused max_file_store 1048576");
	o->js_max_memory = KIB;
	offer("refused max_memory_store");
	o->js_max_memory = o->js_max_store = 2 * MIB;
	server_reload(servers);
	(void)api_soon("STREAM.CREATE.Y", stream_json("Y", "'max_bytes':2000000"), "10047");
	(void)api("STREAM.CREATE.Y", stream_json("Y", "'max_bytes':2000000,'storage':'memory'"), "10028");
}

/* A reload that is only planned names the streams that it would end, and ends none. */
static void
plan_reload(void)
{
	servers->options.is_plan = true;
	offer("[:0] accepted");
	server_limits(servers, DRILL_ACCOUNT)->enabled = false;
	offer("[A~X:0] [A~M:0] [:2] accepted");
	servers->options.is_plan = false;
	has("X", 1);
}

/* A memory stream ends with its account's JetStream, and the waiting pulls are told. */
static void
disable_account(void)
{
	struct request *waiting;

	add_consumer("M", "C", "");
	waiting = send_as(drill.user, "$JS.API.CONSUMER.MSG.NEXT.M.C", "", "1");
	fiber_sleep(STALE_NS);
	server_reload(servers);
	(void)expect_next(waiting, "409");
	(void)state_soon("X", "10039");
	(void)admin_api("ACCOUNT.PURGE.A", "", "");
	server_limits(servers, DRILL_ACCOUNT)->enabled = true;
	server_reload(servers);
	(void)api_soon("STREAM.NAMES", "", "'total':0");
}

void
check_reloads(void)
{
	create("X", "'max_bytes':1048576");
	create("M", "'max_bytes':1048576,'storage':'memory'");
	put("X.a", "", 1);
	lower_limits();
	plan_reload();
	disable_account();
}

/* ---- an account from a JWT, with limits for each number of replicas ---- */

#define TIERED_ACCOUNT (FIRST_CLIENT_ACCOUNT + CLIENT_ACCOUNTS)

static void
tell_account(const struct server *s, uint32_t account, uint32_t what)
{
	(void)frame_send_account(front_ring(&s->programs[JS]), &(struct frame_account){ .account = account, .what = what }, NULL);
	(void)ring_out_flush(front_ring(&s->programs[JS]));
}

static void
log_in_tiered(const struct server *s)
{
	const struct access_limits tier = { .exists = true, .max_memory = MIB, .max_store = 8 * MIB, .max_streams = 1, .max_consumers = 2,
		.max_ack_pending = ACCESS_NO_LIMIT, .memory_max_stream_bytes = ACCESS_NO_LIMIT, .store_max_stream_bytes = ACCESS_NO_LIMIT };
	struct account_table *table = account_table_attach(s->accounts, true, NULL);

	confirm(table != NULL && account_table_add(table, STR("D"), NULL) == TIERED_ACCOUNT, "an account can be added");
	account_table_set_limits(table, TIERED_ACCOUNT,
	    &(struct access_jetstream){ .enabled = true, .tiered = true, .tiers = { [0] = tier, [2] = tier } });
	account_table_detach(table);
	tell_account(s, TIERED_ACCOUNT, FRAME_ACCOUNT_CHANGED);
}

void
limit_by_tiers(void)
{
	stage_start(3);
	drill.user = client_new("tiered", TIERED_ACCOUNT);
	expect_none(send_as(drill.user, "$JS.API.INFO", "", ""), 3 * SECONDS);
	for (struct server *s = servers; s < servers + cluster.servers; s++)
		log_in_tiered(s);
	(void)api_soon("INFO", "", "'R1' 'R3' !'R2'");
	(void)api("STREAM.CREATE.X", stream_json("X", "'num_replicas':2"), "10120");
	(void)api("STREAM.CREATE.X", stream_json("X", "'num_replicas':3,'max_consumers':3"), "10026");
	(void)api("STREAM.CREATE.X", stream_json("X", "'num_replicas':3,'max_bytes':9000000"), "10047");
	create("X", "'num_replicas':3");
	create("Y", "");
	(void)api("STREAM.CREATE.Z", stream_json("Z", ""), "10027");
	put("X.a", "", 1);
	(void)api_soon("INFO", "", "'R3':{'memory':0,'storage':105,");
}

/* ---- the limits of queues ---- */

static void
use_short_queues(struct options *o)
{
	o->js_max_buffered_msgs = o->js_request_queue_limit = o->js_info_queue_limit = 2;
}

/* The requests wait behind an erasure, which needs the disk. */
void
limit_queues(void)
{
	struct request *erasure, *puts[3], *purges[4];
	struct client *advisories;

	drill.adjust = use_short_queues;
	stage_start(1);
	advisories = listen_to(ACCOUNT_SYSTEM, "$JS.EVENT.ADVISORY.API.LIMIT_REACHED");
	create("X", "");
	put("X.a", "", 1);
	disk_faults_of(&servers->programs[JS])->delay_ns = 300 * MS;
	erasure = send_as(drill.user, "$JS.API.STREAM.MSG.DELETE.X", "", "{'seq':1}");
	fiber_sleep(50 * MS);
	for (unsigned i = 0; i < 3; i++)
		puts[i] = send_as(drill.user, "X.a", "", "waits");
	for (unsigned i = 0; i < 4; i++)
		purges[i] = send_as(drill.user, "$JS.API.STREAM.PURGE.X", "", "{'filter':'X.none'}");
	(void)expect_next(puts[2], "10167 429");
	(void)expect_next(purges[3], "10167");
	(void)hear(advisories, "api_limit_reached");
	disk_faults_of(&servers->programs[JS])->delay_ns = 0;
	(void)expect_next(erasure, "");
	(void)expect_next(puts[0], "'seq':2");
	(void)expect_next(puts[1], "'seq':3");
}

/* ---- what only the front asks ---- */

static void
trace_message(struct server *s, const char *subject, const char *headers, const char *words)
{
	(void)front_publish(s, &(struct packet){ .account = DRILL_ACCOUNT, .source = FROM_CLIENT, .is_dry_run = true, .stays_local = true,
	    .subject = str_of(subject), .headers = str_of(text_of("NATS/1.0\r\n%s\r\n", headers)) });
	fiber_sleep(STALE_NS / 5);
	confirm_text("a message trace", front_last_traced(s), words);
}

static void
trace_messages(void)
{
	struct server *s = leader_of("STREAM.INFO.X");

	trace_message(s, "X.a", "", "X~X.a");
	trace_message(s, "X.a", "Nats-Msg-Id: one\r\n", "duplicate");
	trace_message(s, "X.a", "Nats-Expected-Last-Sequence: 9\r\n", "wrong~last~sequence");
	trace_message(s, "X.a", "Nats-Batch-Id: a\r\nNats-Trace-Only: on\r\n", "trace-only");
	trace_message(s, "$JS.API.DIRECT.GET.X", "", "!X");
	lacks("X", 2);
}

static void
show_raft_groups(void)
{
	struct program *p = &meta_leader()->programs[RAFT];
	const char *group = reply_text(state_soon("X", ""), "cluster.raft_group");

	confirm_text("/raftz", front_ask(p, &(struct frame_query){ .parts = QUERY_RAFTZ }, PATIENCE_NS),
	    "'_meta_' 'state':'LEADER' 'size':3 'quorum_needed':2 'last_seen' 'leader_since' !S-R3F");
	confirm_text("/raftz", front_ask(p, &(struct frame_query){ .parts = QUERY_RAFTZ, .account = STR("A"), .stream = str_of(group) },
	    PATIENCE_NS), text_of("%s 'ever_had_leader':true !_meta_ !C-R3F", group));
}

/* The server of the subscriber has dropped the deliveries, and tells the consumer's leader. */
static void
deny_elsewhere(void)
{
	const struct program *p = &other_than(leader_of("CONSUMER.INFO.X.C"), NULL)->programs[JS];
	const struct reply *deliveries[] = { next("X", "D", 1), next("X", "C", 1) };

	for (unsigned i = 0; i < 2; i++)
		(void)frame_send_nobody(front_ring(p), &(struct frame_nobody){ .account = DRILL_ACCOUNT, .to = STR("_INBOX.denied"),
		    .reply = deliveries[i]->packet->reply, .denied = true }, NULL);
	(void)ring_out_flush(front_ring(p));
	(void)api_soon("CONSUMER.INFO.X.C", "{'natsd_diagnose':true}", "permission_denied");
}

/* With jetstream_cluster_migrate, a server whose leaf remote is down gives up what it can. */
static void
lose_leaf_remote(void)
{
	struct server *s = leader_of("STREAM.INFO.X");

	create("ALONE", on_server(s));
	tell_account(s, DRILL_ACCOUNT, FRAME_ACCOUNT_CUT_OFF);
	await_log("Moving~the~leaders ALONE");
	(void)state_soon("X", text_of("'leader' !'leader':'%s'", s->name));
	await_report(s, QUERY_TOTALS, "'immovable':[{'account':'A','stream':'ALONE'}");
	tell_account(s, DRILL_ACCOUNT, FRAME_ACCOUNT_LINKED);
	tell_account(s, ACCOUNT_SYSTEM, FRAME_ACCOUNT_OWN_DOMAIN);
	await_report(s, QUERY_TOTALS, "'streams' !ALONE");
}

void
serve_front(void)
{
	create("X", "'num_replicas':3,'allow_direct':true");
	add_consumer("X", "C", "");
	add_consumer("X", "D", "");
	put("X.a", "Nats-Msg-Id: one|", 1);
	trace_messages();
	show_raft_groups();
	deny_elsewhere();
	lose_leaf_remote();
}
