/*
 * Drills of the problems that natsd-js reports to the monitoring pages (natsd-js/trouble.h).
 */
#include "config.h"

#include "tests/sim/cluster/drill/drill.h"

#define R3 "'num_replicas':3"
#define BEHIND_ARROW "\\u003e~" /* as JSON has it in "account > stream > consumer" */
#define STUCK_CONSUMERS 20u /* more than a report lists */

static void
await_problems(struct server *s, const char *words)
{
	await_report(s, QUERY_TROUBLE, words);
}

/* ---- a single server ---- */

/* A consumer at its max_ack_pending counts as waiting, and as held up once its acknowledgement is overdue. */
static void
hold_up_consumer(void)
{
	add_consumer("X", "FULL", "'max_ack_pending':1,'sample_freq':'100%','ack_wait':2" S);
	acknowledge(next("X", "FULL", 1), "+ACK");
	await_report(servers, QUERY_ACCOUNTS | QUERY_STREAMS | QUERY_CONSUMERS | QUERY_LATENCY, "'delivery_latency':{'p50': 'p99':");
	acknowledge(next("X", "FULL", 2), "-NAK 1h");
	await_problems(servers, "'counts':{'reader_waits':1} FULL !'account'");
	await_problems(servers, "'counts':{'held_up':1} 'held_up':[{'account':'A','count':1}]");
	(void)api("CONSUMER.DELETE.X.FULL", "", "");
}

static void
hold_up_sources(void)
{
	create("FINE", "'sources':[{'name':'X'}]");
	create("NONE", "'sources':[{'name':'X','filter_subject':'X.other'}]");
	create("LOST", "'mirror':{'name':'ABSENT'}");
	await_problems(servers, "'counts':{'held_up':1,'reader_waits':1} origin~ABSENT source~X NONE !FINE");
	(void)api("STREAM.DELETE.NONE", "", "");
	(void)api("STREAM.DELETE.LOST", "", "");
}

static void
hold_up_many_consumers(void)
{
	for (unsigned i = 0; i < STUCK_CONSUMERS; i++)
		add_consumer("X", text_of("PUSH%02u", i), "'deliver_subject':'nobody'");
	await_problems(servers, text_of("'counts':{'held_up':%u} PUSH15 !PUSH16", STUCK_CONSUMERS));
}

/* The streams of an account that has lost its JetStream stay on the disk. */
static void
leave_data_unserved(void)
{
	server_stop(servers);
	servers->account_without_js = DRILL_ACCOUNT;
	start(servers);
	await_log("does~not~serve A~>~X");
	await_problems(servers, "'counts':{'unserved_data':1} 'subject':'A'");
	server_stop(servers);
	servers->account_without_js = 0;
	start(servers);
	(void)state_soon("X", "'messages':3,");
	await_problems(servers, "!unserved_data");
}

void
report_problems(void)
{
	drill.adjust = use_short_slices;
	stage_start(1);
	create("X", "");
	put_row((struct row_of_puts){ "X", 1, 3, 1, 0, false });
	await_problems(servers, "'found':[],'counts':{},'held_up':[],'servers':[]");
	hold_up_consumer();
	hold_up_sources();
	hold_up_many_consumers();
	leave_data_unserved();
}

/* ---- a cluster ---- */

/* The server that has no copy of X has the only one of ALONE. */
static void
lose_sole_host(struct server *leader, struct server *spare)
{
	await_problems(leader, "'found':[] 'sole_streams':1, ALONE !'offline' !'lagging'");
	server_stop(spare);
	await_problems(leader, text_of("'name':'%s' 'offline':true", spare->name));
	start(spare);
	await_problems(leader, "'found':[] !'offline' !'lagging'");
}

static void
lose_replicas(struct server *leader, struct server *spare)
{
	struct server *follower = other_than(leader, spare), *last;

	client_connect(drill.user, leader);
	server_stop(follower);
	put("X.a", "", 1);
	(void)api_soon("CONSUMER.MSG.NEXT.X.C", "{'batch':1,'expires':100000000}", "p1");
	await_problems(leader, "'found':[] 'lagging':");
	server_stop(last = other_than(leader, spare));
	await_problems(leader, "'no_leader':3 the~JetStream~cluster " BEHIND_ARROW "C");
	server_stop(leader);
	await_problems(spare, "'stream_unreachable':1 " BEHIND_ARROW "X");
	start(leader);
	start(follower);
	start(last);
	await_replicas("X");
	for (struct server *s = servers; s < servers + cluster.servers; s++)
		await_problems(s, "'found':[] !'offline' !'lagging'");
}

/* No server can take the place of the removed one in WIDE. */
static void
remove_replica(struct server *s)
{
	create("WIDE", "'num_replicas':4");
	server_stop(s);
	(void)admin_api_soon("SERVER.REMOVE", text_of("{'peer':'%s'}", s->name), "");
	await_problems(leader_of("STREAM.INFO.WIDE"), "'too_few_replicas':1 WIDE");
}

void
report_cluster_problems(void)
{
	struct server *leader, *spare;

	stage_start(4);
	create("X", R3);
	add_consumer("X", "C", "");
	leader = leader_of("STREAM.INFO.X");
	create("ALONE", on_server(spare = server_without("X")));
	lose_sole_host(leader, spare);
	lose_replicas(leader, spare);
	remove_replica(leader);
}
