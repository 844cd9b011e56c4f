/*
 * Requests that only look: lists, infos with their diagnoses, and monitoring reports.  Under faults they
 * may be behind, but what they show has to fit together.
 */
#include "config.h"

#include "common/message/account_table.h"
#include "common/message/frame.h"
#include "tests/sim/cluster/work/work.h"

#define ALL_DETAILS (QUERY_STATS | QUERY_TOTALS | QUERY_ACCOUNTS | QUERY_STREAMS | QUERY_CONSUMERS | \
	QUERY_DIRECT | QUERY_CONFIG | QUERY_LATENCY | QUERY_DIAGNOSIS | QUERY_GROUPS)

static bool
lists(struct client *c, const struct stream *s, const char *operation, const char *name)
{
	const struct reply *r = request_next(client_send(c, s->name, text_of("$JS.API.%s", operation), "",
	    STR("")), PROGRESS_NS / 4);

	return (succeeded(r) && strstr(r->packet->payload.p, json_of("'%s'", name)) != NULL);
}

const char *
stream_is_listed(struct client *c, struct stream *s)
{
	const char *verb = dice_percent(&c->dice, 50) ? "NAMES" : "LIST";

	if (!lists(c, s, text_of("STREAM.%s", verb), s->name))
		return (text_of("STREAM.%s lacks the stream", verb));
	if (s->has_consumer && !lists(c, s, text_of("CONSUMER.%s.%s", verb, s->name), CONSUMER))
		return (text_of("CONSUMER.%s lacks the consumer", verb));
	return (NULL);
}

json_t *
server_report(struct server *server, uint32_t parts)
{
	const char *text = server->up ? front_report(server, parts, PATIENCE_NS) : NULL;
	json_t *report = text == NULL ? NULL : json_loads(text, JSON_DECODE_INT_AS_REAL, NULL);

	if (text != NULL)
		JUDGE(RULE_INFO, NULL, report == NULL, "a report of %s is no JSON: %s", server->label, text);
	return (report);
}

/* Requests for a cluster in trouble must be refused by one that is whole. */
const char *
refuses_first_aid(struct client *auditor, struct stream *s)
{
	const struct server *server = &servers[dice_below(&auditor->dice, cluster.servers)];
	static unsigned count;
	struct client *c = client_new(text_of("aid%u", ++count), ACCOUNT_SYSTEM);
	const struct reply *r = request_next(client_send(c, s->name, "$JS.API.NATSD.ORPHAN.DELETE", "",
	    str_of(json_of("{'server':'%s','account':'%s','stream':'%s'}", server->name,
	    account_name(s->account), s->name))), PATIENCE_NS);

	JUDGE(RULE_INFO, s->name, succeeded(r), "%s deletes the stream as an orphan", server->label);
	if (lists(c, s, "NATSD.ORPHAN.LIST", s->name))
		return ("the stream is listed as an orphan");
	r = request_next(client_send(c, s->name, "$JS.API.META.RESCUE", "",
	    str_of(json_of("{'quorum_needed':%u}", cluster.servers / 2 + 1))), PATIENCE_NS);
	return (r == NULL || succeeded(r) ? "a rescue of the meta group is not refused" : NULL);
}

const char *
servers_are_healthy(void)
{
	const char *wrong = NULL;

	for (struct server *x = servers; x < servers + cluster.servers; x++)
		if (!server_is_ready(x))
			return (text_of("a program of %s does not run", x->label));
	for (struct server *x = servers; x < servers + cluster.servers && wrong == NULL; x++) {
		json_t *report = server_report(x, QUERY_HEALTH);

		if (report == NULL)
			wrong = text_of("%s sends no health report", x->label);
		else if (json_array_size(json_object_get(report, "faults")) > 0 || json_object_get(report, "meta_fault") != NULL)
			wrong = text_of("%s reports %s", x->label, json_dumps(report, JSON_COMPACT));
		json_decref(report);
	}
	return (wrong);
}

static const char *
stream_info_fits(struct client *c, struct stream *s)
{
	uint64_t seen = s->highest_seq, messages;
	const struct reply *r = api_ask(c, s, "STREAM.INFO",
	    json_of("{'subjects_filter':'>','deleted_details':true,'natsd_diagnose':true}"));

	judge_error(r);
	if (!succeeded(r))
		return (NULL);
	messages = reply_number(r, "state.messages");
	if ((cluster.servers == 1 && reply_number(r, "state.last_seq") < seen) || (messages > 0 &&
	    reply_number(r, "state.first_seq") + messages + reply_number(r, "state.num_deleted") !=
	    reply_number(r, "state.last_seq") + 1))
		return (json_dumps(reply_member(r, "state"), JSON_COMPACT));
	return (NULL);
}

static const char *
consumer_info_fits(struct client *c, struct stream *s)
{
	const struct reply *r = api_ask(c, s, "CONSUMER.INFO", json_of("{'natsd_diagnose':true}"));

	judge_error(r);
	if (succeeded(r) && reply_number(r, "ack_floor.stream_seq") + reply_number(r, "num_ack_pending") >
	    reply_number(r, "delivered.stream_seq"))
		return (r->packet->payload.p);
	return (NULL);
}

void
op_inspect(struct client *c, struct stream *s)
{
	int64_t began = now();
	const char *wrong;

	if (dice_percent(&c->dice, 30)) {
		json_decref(server_report(&servers[dice_below(&c->dice, cluster.servers)],
		    dice_percent(&c->dice, 50) ? ALL_DETAILS : QUERY_HEALTH));
	} else if (dice_percent(&c->dice, 30)) {
		wrong = stream_is_listed(c, s);
		JUDGE_UNLESS(is_troubled(s->history.scope, ALL_SERVERS | META_LEADER, CAUSES_ERRORS, began, now()), RULE_INFO, s->name,
		    wrong != NULL, "%s", wrong);
	} else {
		wrong = (s->has_consumer && dice_percent(&c->dice, 50) ? consumer_info_fits : stream_info_fits)(c, s);
		JUDGE(RULE_INFO, s->name, wrong != NULL, "these figures cannot be: %s", wrong);
	}
}
