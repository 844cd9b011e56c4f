/*
 * Drills of requests and settings that neither the model nor a script covers, and of their refusals.
 */
#include "config.h"

#include "tests/sim/cluster/drill/drill.h"

#define PAST "'2001-01-01T00:00:00Z'"
#define FUTURE "'2101-01-01T00:00:00Z'"
#define SILENCE_NS (300 * MS)

static const char *
repeated(char sign, size_t count)
{
	return (memset(allocate(count + 1), sign, count));
}

/* ---- the API ---- */

static void
refuse_strangers(void)
{
	if (cluster.servers == 1) /* a member answers only what its front has marked as from a client */
		(void)admin_api("STREAM.NAMES", "", "10039");
	expect_none(send_as(drill.user, "$JS.API.ACCOUNT.PURGE.A", "", ""), SILENCE_NS);
	expect_none(send_as(drill.user, "$JS.API.STREAM.INFO.X.Y", "", ""), SILENCE_NS);
	(void)expect(drill.user, "$JS.API.STREAM.INFO.NONE", "Nats-Required-Api-Level: 99|", "", "10185");
	(void)api("STREAM.NAMES", "{'subject':'X.a'}", "'X' 'total':1");
	(void)api("STREAM.LIST", "{'offset':5}", "'streams':[]");
	(void)api("CONSUMER.LIST.NONE", "", cluster.servers == 1 ? "10059" : "'consumers':[]");
	(void)api("STREAM.CREATE.X", stream_json("X", ""), "'messages':3");
}

static void
refuse_consumers(void)
{
	const char *name = repeated('n', 256);

	(void)expect(drill.user, "$JS.API.CONSUMER.CREATE.X.C", "Nats-Stream-Identity: other|",
	    "{'stream_name':'X','config':{'deliver_subject':'to','direct':true}}", "10225");
	(void)api(text_of("CONSUMER.CREATE.X.%s", name), text_of("{'stream_name':'X','config':{'name':'%s'}}", name), "10102");
	add_consumer("X", "C", "'inactive_threshold':600" S ",'max_ack_pending':50");
	update("X", "'consumer_limits':{'max_ack_pending':5}", "10069 limits");
	update("X", "'consumer_limits':{'inactive_threshold':1" S "}", "10069 limits");
	add_consumer("X", "C", "'inactive_threshold':900" S ",'max_ack_pending':50");
	(void)api("CONSUMER.UNPIN.X.C", "{'group':''}", "10025");
	(void)api("CONSUMER.UNPIN.X.C", "{'group':'a b'}", "10162");
	(void)api("CONSUMER.UNPIN.X.C", "{'group':'g'}", "10160");
	(void)api("CONSUMER.UNPIN.X.C", "{'group':1}", "10025");
	(void)api("CONSUMER.PAUSE.X.NONE", "", "10014");
	(void)api("CONSUMER.RESET.X.C", "{'seq':'one'}", "10025");
	(void)expect(drill.user, "$JS.API.CONSUMER.RESET.X.C", "Nats-Stream-Identity: |", "", "Nats-Stream-Identity");
	(void)expect(drill.user, "$JS.API.CONSUMER.MSG.NEXT.X.C", "Nats-Required-Api-Level: 99|", "", "412");
}

static void
refuse_resets(void)
{
	add_consumer("X", "SEQ", "'deliver_policy':'by_start_sequence','opt_start_seq':2");
	(void)api("CONSUMER.RESET.X.SEQ", "{'seq':1}", "10204 below~start~seq");
	(void)api("CONSUMER.RESET.X.SEQ", "{'seq':3}", "'reset_seq':3");
	(void)next("X", "SEQ", 3);
	add_consumer("X", "TIME", "'deliver_policy':'by_start_time','opt_start_time':" FUTURE);
	(void)api("CONSUMER.RESET.X.TIME", "{'seq':1}", "10204 below~start~time");
	add_consumer("X", "NEW", "'deliver_policy':'new'");
	(void)api("CONSUMER.RESET.X.NEW", "{'seq':1}", "10204 not~allowed");
}

static void
refuse_transfers(void)
{
	(void)api("STREAM.SNAPSHOT.X", "", "10003");
	(void)api("STREAM.SNAPSHOT.X", "{'deliver_subject':'a.*'}", "10015");
	(void)api("STREAM.SNAPSHOT.X", "{'deliver_subject':1}", "10025");
	(void)api("STREAM.RESTORE.Y", "", "10003");
	(void)api("STREAM.RESTORE.Y", "{", "10025");
	(void)api("STREAM.RESTORE.Y", "{'config':{'name':'Y'},'other':1}", "10025 unknown");
	(void)api("STREAM.RESTORE.Y", "{'config':{'name':'Z'}}", "10056");
	(void)api("STREAM.RESTORE.Y/Z", "{'config':{}}", "10128");
	(void)api("STREAM.RESTORE.X", "{'config':{'name':'X'},'state':{}}", "10130");
}

void
refuse_api_requests(void)
{
	create("X", "");
	put_row((struct row_of_puts){ "X", 1, 3, 3, 0, false });
	refuse_strangers();
	refuse_consumers();
	refuse_resets();
	refuse_transfers();
	(void)state_soon("X", "'messages':3, 'consumer_count':4");
}

/* ---- settings that the records lack ---- */

static void
refuse_stream(const char *settings, const char *result)
{
	(void)api("STREAM.CREATE.Y", stream_json("Y", settings), result);
}

static void
refuse_stream_settings(void)
{
	refuse_stream("", "10113");
	refuse_stream("'max_bytes':2000000", "10122");
	refuse_stream("'max_bytes':9,'duplicate_window':61" S, "10052 server~limit");
	refuse_stream("'max_bytes':9,'pedantic':true", "10157");
	refuse_stream(text_of("'metadata':{'a':'%s'}", repeated('m', 140000)), "10052 metadata");
	refuse_stream("'max_bytes':9,'sources':[{'name':'X','filter_subject':'a..b'}]", "10145");
	refuse_stream("'max_bytes':9,'sources':[{'name':'X'},{'name':'FAR','external':{'api':'far','deliver':'X'}}]", "10022");
	refuse_stream("'max_bytes':9,'sources':[{'name':'X','subject_transforms':[{'src':'a','dest':'b'}]},"
	    "{'name':'X','subject_transforms':[{'src':'a','dest':'b'}]}]", "10140");
	(void)api(text_of("STREAM.CREATE.%s", repeated('n', 256)), stream_json(repeated('n', 256), ""), "10052 too~long");
}

static void
refuse_extensions(void)
{
	static const char *const rows[][2] = {
		{ "'metadata':{'natsd.order_key':'2,2'}", "different~token~positions" },
		{ "'metadata':{'natsd.order_key':'2'},'ack_policy':'all'", "needs~ack_policy~explicit" },
		{ "'metadata':{'natsd.order_key':'2'},'deliver_policy':'last_per_subject','filter_subject':'X.*'", "last_per_subject" },
		{ "'metadata':{'natsd.order_key':'2'},'replay_policy':'original'", "replay_policy" },
		{ "'metadata':{'natsd.max_deliver_policy':'burn'}", "drop~or~dead_letter" },
		{ "'metadata':{'natsd.max_deliver_policy':'drop'}", "needs~max_deliver" },
		{ "'metadata':{'natsd.max_deliver_policy':'dead_letter'},'max_deliver':1", "need~each~other" },
		{ "'metadata':{'natsd.max_deliver_policy':'dead_letter','natsd.dead_letter':'a.*'},'max_deliver':1", "literal~subject" },
	};

	for (unsigned i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		(void)configure_consumer("X", "C", rows[i][0], text_of("10012 %s", rows[i][1]));
}

static void
set_server_limits(struct options *o)
{
	o->js_duplicate_window = 60 * SECONDS;
	o->js_max_request_batch = 10;
}

void
refuse_settings(void)
{
	drill.adjust = set_server_limits;
	stage_start(1);
	server_limits(servers, DRILL_ACCOUNT)->tiers[0].max_bytes_required = true;
	server_limits(servers, DRILL_ACCOUNT)->tiers[0].store_max_stream_bytes = MIB;
	server_reload(servers);
	(void)api_soon("INFO", "", "'max_bytes_required':true");
	(void)api("STREAM.CREATE.X", stream_json("X", "'max_bytes':9999"), "'duplicate_window':60" S);
	refuse_stream_settings();
	refuse_extensions();
	(void)configure_consumer("X", "C", "'max_batch':11", "10125");
	(void)configure_consumer("X", "C", text_of("'metadata':{'a':'%s'}", repeated('m', 140000)), "10135");
	(void)api("CONSUMER.CREATE.X.C", "{'stream_name':'X','config':{'durable_name':'C'},'pedantic':true}", "10157");
	(void)configure_consumer("X", "C", "", "'max_batch':10");
}

/* ---- publishes ---- */

static void
refuse_headers(const char *replicas)
{
	create("X", text_of("%s,'allow_msg_ttl':true,'allow_rollup_hdrs':true,'subject_delete_marker_ttl':5" S, replicas));
	put_fails("X.a", "Nats-Stream-Source: Y 1|", "10227");
	put_fails("X.a", "Nats-Expected-Last-Subject-Sequence-Subject: X.*|", "10193");
	put_fails("X.a", text_of("Padding: %s|", repeated('x', 70000)), "10097");
	put("X.a", "Nats-TTL: 2|", 1);
	(void)api("STREAM.MSG.GET.X", "{'seq':1}", "TkFUUy8xLjANCk5hdHMtVFRMOiA1DQoNCg=="); /* the TTL is that of markers */
	put("X.*", "", 2);
	put("X.*", "Nats-Rollup: sub|", 3);
	lacks("X", 2);
	has("X", 1);
}

static void
publish_quietly(const char *replicas)
{
	create("Q", text_of("%s,'no_ack':true,'max_msg_size':9", replicas));
	expect_none(send_as(drill.user, "Q.a", "", "small"), SILENCE_NS);
	expect_none(send_as(drill.user, "Q.a", "", "more than nine bytes"), SILENCE_NS);
	(void)state_soon("Q", "'messages':1, 'last_seq':1,");
}

/* Each replica has to store the subject that the leader has drawn. */
static void
publish_at_random(const char *replicas)
{
	const char *subject;

	create("R", text_of("%s,'allow_direct':true,'subject_transform':{'src':'R.*','dest':'R.{{random(999)}}.{{wildcard(1)}}'}", replicas));
	put("R.a", "Nats-Expected-Last-Subject-Sequence: 0|", 1);
	subject = reply_text(api("STREAM.MSG.GET.R", "{'seq':1}", ".a'"), "message.subject");
	for (struct server *s = servers; s < servers + cluster.servers; s++) {
		client_connect(drill.user, s);
		drill.user->stays_local = true;
		(void)api_soon("DIRECT.GET.R", "{'seq':1}", subject);
	}
}

static const char *
all_replicas(void)
{
	return (text_of("'num_replicas':%u", cluster.servers));
}

void
refuse_publishes(void)
{
	refuse_headers(all_replicas());
	publish_quietly(all_replicas());
	publish_at_random(all_replicas());
	create("LAST", "'first_seq':9223372036854775807");
	(void)state_soon("LAST", "'messages':0,");
}

/* ---- atomic batches ---- */

#define COMMIT "Nats-Batch-Commit: 1|"

static const char *
part(const char *id, unsigned number, const char *more)
{
	return (text_of("Nats-Batch-Id: %s|Nats-Batch-Sequence: %u|%s", id, number, more));
}

static void
stage(const char *subject, const char *id, unsigned number, const char *more)
{
	(void)expect(drill.user, subject, part(id, number, more), "staged", "");
}

static void
refuse_atomic_batches(void)
{
	put_fails("X.a", part(repeated('i', 65), 1, ""), "10179");
	put_fails("X.a", "Nats-Batch-Id: a|", "10175");
	put_fails("X.a", part("b", 1, "Nats-Batch-Commit: 2|"), "10200");
	put_fails("X.a", part("c", 1, "Nats-Required-Api-Level: 99|"), "10185");
	put_fails("X.a", part("d", 1, "Nats-Expected-Last-Msg-Id: x|" COMMIT), "10177");
	stage("X.a", "e", 1, "");
	put_fails("X.a", part("e", 2, "Nats-Expected-Last-Sequence: 1|" COMMIT), "10164");
	stage("X.a", "f", 1, "");
	put_fails("X.b", part("f", 2, "Nats-Expected-Last-Subject-Sequence: 0|Nats-Expected-Last-Subject-Sequence-Subject: X.*|" COMMIT), "10164");
	for (unsigned i = 1; i <= 1000; i++)
		client_send(drill.user, NULL, "X.a", text_of("Nats-Batch-Id: g\r\nNats-Batch-Sequence: %u\r\n", i), STR(""))->packet->reply = STR("");
	put_fails("X.a", part("g", 1001, COMMIT), "10199");
	lacks("X", 1);
}

/* The first roll-up takes longer than a slice, so the removals of the others wait in tasks. */
static void
roll_up_in_batch(void)
{
	put_row((struct row_of_puts){ "X", 1, 4500, 10, 0, false });
	stage("X.0", "h", 1, "Nats-Rollup: all|Nats-Required-Api-Level: 2|");
	stage("X.1", "h", 2, "Nats-Rollup: SUB|");
	stage("X.2", "h", 3, "");
	put("X.3", part("h", 4, "Nats-Rollup: sub|" COMMIT), 4504);
	(void)state_soon("X", "'messages':4, 'first_seq':4501,");
}

static void
count_in_batch(void)
{
	create("SUM", text_of("%s,'allow_atomic':true,'allow_msg_counter':true", all_replicas()));
	(void)expect(drill.user, "SUM.a", part("i", 1, "Nats-Incr: 2|"), "", "");
	(void)expect(drill.user, "SUM.a", part("i", 2, "Nats-Incr: 3|" COMMIT), "", "'val':'5'");
	(void)expect(drill.user, "SUM.a", "Nats-Incr: 1|Nats-Expected-Last-Sequence: 2|", "", "10171");
	(void)expect(drill.user, "SUM.a", "Nats-Incr: +|", "", "10171");
}

void
use_atomic_batches(void)
{
	drill.adjust = use_short_slices;
	stage_start(drill.is_second_form ? 3 : 1);
	create("PLAIN", "");
	put_fails("PLAIN.a", part("a", 1, ""), "10174");
	create("X", text_of("%s,'allow_atomic':true,'allow_rollup_hdrs':true,'max_msgs_per_subject':500", all_replicas()));
	refuse_atomic_batches();
	roll_up_in_batch();
	count_in_batch();
	for (unsigned i = 0; i < 50; i++)
		stage("X.a", text_of("open%u", i), 1, "");
	put_fails("X.a", part("more", 1, ""), "10210");
}

/* ---- fast batches ---- */

/* place: "<id>.<flow>.<ok or fail>.<number>.<operation>" */
static struct request *
send_fast(const char *subject, const char *place, const char *headers)
{
	struct request *rq = send_as(drill.user, subject, headers, "fast");

	request_extend_inbox(rq, text_of("%s.$FI", place));
	return (rq);
}

static struct request *
fast(const char *place, const char *headers, const char *result)
{
	struct request *rq = send_fast("X.a", place, headers);

	(void)expect_next(rq, result);
	return (rq);
}

#define WRONG "Nats-Expected-Last-Sequence: 99|"

static void
tolerate_faults(void)
{
	(void)fast("a.x.ok.1.0", "", "'ack' 'msgs':10");
	(void)fast("a.10.ok.2.1", WRONG, "10071 'err' 'seq':2");
	(void)fast("a.10.ok.5.1", "", "'gap' 'last_seq':3 'seq':5");
	(void)fast("a.10.ok.5.4", "", "'ack'");
	(void)expect_next(fast("a.10.ok.7.4", "", "'gap' 'seq':8"), "'ack'");
	(void)fast("a.10.ok.8.2", "", "'seq':3 'batch':'a' 'count':8");
}

static void
end_at_faults(void)
{
	(void)fast("b.10.fail.1.0", "", "'ack'");
	(void)expect_next(fast("b.10.fail.2.1", WRONG, "10071 'err'"), "'seq':4 'count':1");
	(void)fast("b.10.fail.3.1", "", "10208");
	(void)fast("c.10.fail.1.0", "", "'ack'");
	(void)expect_next(fast("c.10.fail.3.4", "", "'gap'"), "'seq':5 'count':1");
	(void)fast("d.10.fail.1.0", "", "'ack'");
	(void)fast("d.10.fail.2.1", "Nats-Required-Api-Level: 99|", "10185");
}

/* A batch that begins beside another gets an acknowledgement for each message, and then for ever more. */
static void
share_flow(void)
{
	(void)fast("e.100.fail.1.0", "", "'msgs':100");
	(void)expect_next(fast("f.100.fail.1.0", "", "'msgs':1}"), "'seq':1, 'msgs':2}");
	(void)expect(drill.user, "X.a", "Nats-Request-Info: {\"reply\":\"_INBOX.f.100.fail.2.2.$FI\"}|", "imported", "'batch':'f' 'count':2");
}

void
use_fast_batches(void)
{
	create("PLAIN", "");
	(void)expect_next(send_fast("PLAIN.a", "a.10.ok.1.0", ""), "10205");
	create("X", text_of("%s,'allow_batched':true", all_replicas()));
	(void)fast("a.10.ok.1.9", "", "10206");
	(void)fast("a.10.maybe.1.0", "", "10206");
	(void)fast(text_of("%s.10.ok.1.0", repeated('i', 65)), "", "10207");
	tolerate_faults();
	end_at_faults();
	share_flow();
	(void)state_soon("X", "'messages':9,");
}

/* ---- schedules ---- */

#define TARGET "Nats-Schedule-Target: X.out|"

static void
refuse_schedules(void)
{
	static const char *const patterns[] = { "* * * * * * *", "61 * * * * *", "*/0 * * * * *", "5-1 * * * * *", "0 0 0 * foo *",
		"0 0 0 30 feb *", "@at never" };

	for (unsigned i = 0; i < sizeof(patterns) / sizeof(patterns[0]); i++)
		put_fails("X.s", text_of("Nats-Schedule: %s|" TARGET, patterns[i]), "10189");
	put_fails("PLAIN.s", "Nats-Schedule: @hourly|", "10188");
	put_fails("PLAIN.s", "Nats-Schedule-Next: purge|Nats-Scheduler: PLAIN.t|", "10188");
	put_fails("X.s", "Nats-Schedule: @hourly|Nats-Schedule-Time-Zone: Nowhere|" TARGET, "10223");
	put_fails("X.s", "Nats-Schedule: @hourly|Nats-Schedule-TTL: soon|" TARGET, "10191");
	put_fails("X.s", "Nats-Schedule: @hourly|Nats-Schedule-Rollup: all|" TARGET, "10192");
	put_fails("X.s", "Nats-Schedule: @hourly|Nats-Rollup: all|" TARGET, "10192");
	put_fails("X.s", "Nats-Schedule: @hourly|Nats-Schedule-Target: PLAIN.a|", "10190");
	put_fails("X.s", "Nats-Schedule: @hourly|Nats-Schedule-Source: X.out|" TARGET, "10203");
	put_fails("X.s", "Nats-Schedule-Next: soon|Nats-Scheduler: X.t|", "10212");
}

/* The simulated clock shows Friday, 2027-01-15, a little after 08:00.  The second day and the first weekday are alternatives. */
static void
fire_by_calendar(void)
{
	const char *both = "Nats-Schedule: 0,30 15-45/15 9 2 mar-dec MON|Nats-Schedule-Target: X.date|";

	put("X.cal", both, 6);
	machine_of(servers)->wall_offset_ns += wall_parse("2027-03-01T09:14:58Z") - now();
	(void)api_soon("DIRECT.GET.X.X.date", "", "Nats-Schedule-Next:~2027-03-01T09:15:30Z");
	(void)expect(drill.user, "X.a", "Nats-Schedule-Next: purge|Nats-Scheduler: X.cal|", "the end", "'seq':8");
	lacks("X", 6);
}

static void
erase_schedule(void)
{
	create("GONE", "'allow_msg_schedules':true");
	put("GONE.s", "Nats-Schedule: @every 2s|Nats-Schedule-Target: GONE.out|", 1);
	(void)api("STREAM.MSG.DELETE.GONE", "{'seq':1}", "");
	confirm(spoil_text(servers, "streams/*/state", "GONE.s") == 0, "the subject of an erased schedule is in no state file");
	await_checkpoint();
	(void)api("STREAM.INFO.GONE", "", "'messages':0, 'last_seq':1,");
}

void
use_schedules(void)
{
	create("PLAIN", "");
	create("X", "'allow_msg_schedules':true,'allow_msg_ttl':true,'allow_direct':true");
	refuse_schedules();
	put("X.in", "Colour: red|", 1);
	put_fails("X.a", "Nats-Schedule-Next: purge|Nats-Scheduler: X.in|", "10212");
	put("X.out", "", 2);
	put("X.s", "Nats-Schedule: @at 2001-01-01T00:00:00Z|Nats-Schedule-Source: X.in|Nats-Schedule-TTL: 1s|Nats-Schedule-Rollup: sub|" TARGET, 3);
	(void)api_soon("DIRECT.GET.X", "{'seq':4}", "p1 red Nats-TTL");
	(void)state_soon("X", "'messages':1, 'last_seq':4,");
	put("X.year", "Nats-Schedule: @yearly|" TARGET, 5);
	fire_by_calendar();
	has("X", 5);
	erase_schedule();
}

/* ---- why a consumer gets nothing ---- */

static void
diagnose(const char *consumer, const char *cause)
{
	(void)api_soon(text_of("CONSUMER.INFO.X.%s", consumer), "{'natsd_diagnose':true}", text_of("'code':'%s'", cause));
}

static void
diagnose_pushes(void)
{
	struct client *c = listen_to(DRILL_ACCOUNT, "push");

	add_consumer("X", "SLOW", "'deliver_subject':'push','ack_policy':'none','rate_limit_bps':8");
	diagnose("SLOW", "rate_limit");
	add_consumer("X", "FLOW", "'deliver_subject':'push','ack_policy':'flow_control','ack_wait':0,'flow_control':true,"
	    "'idle_heartbeat':1" S ",'max_ack_pending':2");
	diagnose("FLOW", "flow_control");
	(void)api("CONSUMER.MSG.NEXT.X.FLOW", "", "409 push");
	client_disconnect(c);
}

static void
diagnose_pulls(void)
{
	struct request *waiting;

	add_consumer("X", "FULL", "'max_ack_pending':1");
	acknowledge(next("X", "FULL", 1), "-NAK soon");
	await_log("bad~NAK~delay");
	acknowledge(next("X", "FULL", 1), "-NAK 1h");
	diagnose("FULL", "max_ack_pending");
	waiting = send_as(drill.user, "$JS.API.CONSUMER.MSG.NEXT.X.FULL", "", "{'batch':50}");
	(void)api("CONSUMER.MSG.NEXT.X.FULL", "{'batch':1,'no_wait':true}", "408");
	(void)api("CONSUMER.DELETE.X.FULL", "", "");
	(void)expect_next(waiting, "409 Deleted");
	add_consumer("X", "REPLAY", "'replay_policy':'original','deliver_policy':'by_start_sequence','opt_start_seq':6");
	(void)next("X", "REPLAY", 6);
	(void)send_as(drill.user, "$JS.API.CONSUMER.MSG.NEXT.X.REPLAY", "", "1");
	diagnose("REPLAY", "replay_timing");
}

/* An unacknowledged delivery keeps a consumer for its ack_wait beyond the threshold. */
static void
outlive_threshold(void)
{
	add_consumer("X", "IDLE", "'inactive_threshold':1" S ",'ack_wait':3" S ",'sample_freq':'100%'");
	acknowledge(next("X", "IDLE", 1), "+ACK");
	(void)next("X", "IDLE", 2);
	fiber_sleep(2 * SECONDS);
	(void)api("CONSUMER.INFO.X.IDLE", "", "'num_ack_pending':1");
	(void)api_soon("CONSUMER.INFO.X.IDLE", "", "10014");
}

void
diagnose_consumers(void)
{
	create("X", "");
	put_row((struct row_of_puts){ "X", 1, 6, 2, 100 * KIB, false });
	fiber_sleep(2 * SECONDS);
	put("X.a", "", 7);
	diagnose_pushes();
	diagnose_pulls();
	outlive_threshold();
}
