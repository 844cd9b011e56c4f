/*
 * Drills of mirrors and sources whose settings, or whose origins, are unusual.
 */
#include "config.h"

#include "tests/sim/cluster/drill/drill.h"

static void
diagnose(const char *stream, const char *cause)
{
	(void)api_soon(text_of("STREAM.INFO.%s", stream), "{'natsd_diagnose':true}", text_of("'code':'%s'", cause));
}

/* ---- counters ---- */

static void
count(const char *subject, int by, int total)
{
	(void)expect(drill.user, subject, text_of("Nats-Incr: %d|", by), "", text_of("'val':'%d'", total));
}

/* The total of a counter with sources is the sum of theirs, and of its own increments. */
void
source_counters(void)
{
	const char *sources = "'sources':[{'name':'A','subject_transforms':[{'src':'A.*','dest':'SUM.{{wildcard(1)}}'}]},"
	    "{'name':'B','subject_transforms':[{'src':'B.x','dest':'SUM.x'},{'src':'B.y','dest':'SUM.y'}]}]";

	create("A", "'allow_msg_counter':true");
	create("B", "'allow_msg_counter':true");
	create("SUM", text_of("'allow_msg_counter':true,'allow_direct':true,%s", sources));
	count("A.x", 5, 5);
	count("B.x", 70, 70);
	count("A.x", -2, 3);
	count("B.y", 1, 1);
	(void)api_soon("DIRECT.GET.SUM.SUM.x", "", "'val':'73' 'A.x':'3' 'B.x':'70'");
	count("SUM.x", 100, 173);
	crash(servers);
	count("B.x", 1, 71);
	(void)api_soon("DIRECT.GET.SUM.SUM.x", "", "'val':'174' 'B.x':'71'");
}

/* ---- settings ---- */

/* A source that is added again finds its position in the headers of the copies. */
static void
add_source_again(void)
{
	create("COPY", "'sources':[{'name':'X'}]");
	(void)state_soon("COPY", "'messages':3,");
	update("COPY", "", "");
	put("X.a", "", 4);
	put("COPY.own", "", 4);
	update("COPY", "'sources':[{'name':'X'}]", "");
	(void)state_soon("COPY", "'messages':5,");
	diagnose("COPY", "caught_up");
}

static void
recreate_origin(void)
{
	(void)api("STREAM.DELETE.X", "", "");
	create("X", "");
	put("X.new", "", 1);
	await_log("was~recreated");
	(void)state_soon("COPY", "'messages':6,");
}

static void
use_given_consumer(void)
{
	add_consumer("X", "GOOD", "'deliver_subject':'to.good','ack_policy':'flow_control','ack_wait':0,'flow_control':true,'idle_heartbeat':1" S);
	add_consumer("X", "BAD", "'deliver_subject':'to.bad'");
	create("GIVEN", "'sources':[{'name':'X','consumer':{'name':'GOOD','deliver_subject':'to.good'}}]");
	(void)state_soon("GIVEN", "'messages':1,");
	create("WRONG", "'mirror':{'name':'X','consumer':{'name':'BAD','deliver_subject':'to.bad'}}");
	(void)state_soon("WRONG", "'err_code':10214 'messages':0,");
	diagnose("WRONG", "origin_refuses");
}

static void
diagnose_sources(void)
{
	create("NONE", "'sources':[{'name':'X','filter_subject':'X.other'}]");
	diagnose("NONE", "filter_matches_nothing");
	create("ELSE", "'sources':[{'name':'X','filter_subject':'Y.a'}]");
	diagnose("ELSE", "filter_cannot_match");
	create("FULL", "'discard':'new','max_msgs':1,'sources':[{'name':'COPY'}]");
	diagnose("FULL", "destination_refuses");
}

void
source_with_settings(void)
{
	create("X", "");
	put_row((struct row_of_puts){ "X", 1, 3, 3, 0, false });
	add_source_again();
	recreate_origin();
	use_given_consumer();
	diagnose_sources();
}

/* ---- an origin behind an import, which the drill plays ---- */

static void
answer(struct client *origin, const struct reply *request, const char *body)
{
	client_tell(origin, NULL, request->packet->reply.p, json_of("%s", body));
}

static void
send_heartbeat(struct client *origin, const char *subject, const char *headers)
{
	struct request *rq = client_send(origin, NULL, subject, "", STR(""));

	rq->packet->reply = STR("");
	rq->packet->headers = str_of(text_of("NATS/1.0 100 Idle Heartbeat\r\n%s\r\n", headers));
}

/* An old nats-server knows none of the levels of the API, so the source asks for ever less. */
static const struct reply *
refuse_levels(struct client *origin)
{
	const char *too_old = "{'error':{'code':412,'err_code':10185,'description':'level'}}";

	answer(origin, hear(origin, "Level:~5 JS_SRC_"), too_old);
	answer(origin, hear(origin, "Level:~4"), too_old);
	return (hear(origin, "!Level"));
}

static void
refuse_source(struct client *origin, const struct reply *request)
{
	confirm_text("the reply subject", request->packet->reply.p, "$JSC.R.hub. .FAR.");
	answer(origin, request, "{'error':{'code':503,'err_code':10008,'description':'later'}}");
	(void)api_soon("STREAM.INFO.COPY", "{'natsd_diagnose':true}", "origin_unreachable later");
	answer(origin, client_receive(origin, RECOVERY_NS), "{'name':'a b'}");
	(void)state_soon("COPY", "no~push~consumer");
	answer(origin, client_receive(origin, RECOVERY_NS), "{'name':1}");
	(void)state_soon("COPY", "unmarshal");
}

static void
fall_silent(struct client *origin)
{
	answer(origin, client_receive(origin, RECOVERY_NS), "{'name':'C','config':{'deliver_subject':'near.c','idle_heartbeat':1" S "}}");
	diagnose("COPY", "caught_up");
	for (unsigned i = 0; i < 6; i++) {
		send_heartbeat(origin, "near.c", "Nats-Last-Consumer: 0\r\nNats-Consumer-Stalled: $JS.FC.FAR.C.x\r\n");
		fiber_sleep(SECONDS);
	}
	diagnose("COPY", "flow_control");
	(void)api_soon("STREAM.INFO.COPY", "{'natsd_diagnose':true}", "origin_unreachable");
	confirm(client_receive(origin, RECOVERY_NS) != NULL, "the source asks a silent origin again");
	(void)api_soon("STREAM.INFO.COPY", "{'natsd_diagnose':true}", "origin_unreachable answer");
}

static void
use_domain(struct options *o)
{
	o->js_api_reply_v2 = true;
	if (option_set_string(o, options_row("js_domain"), STR("hub"), NULL) != 0)
		lockstep_fail("no memory");
}

void
source_from_mock(void)
{
	struct client *origin;

	drill.adjust = use_domain;
	stage_start(1);
	create("COPY", "'sources':[{'name':'FAR','external':{'api':'far.API','deliver':'near'}}]");
	(void)api_soon("STREAM.INFO.COPY", "{'natsd_diagnose':true}", "Nobody~serves 'api':'far.API'");
	origin = listen_to(DRILL_ACCOUNT, "far.API.>");
	refuse_source(origin, refuse_levels(origin));
	fall_silent(origin);
}
