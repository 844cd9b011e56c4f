/*
 * $JS.API: who is asked what, and what all answers have (jetstream-streams.md 1 to 3).
 */
#include "config.h"

#include <string.h>

#include "common/text/header.h"
#include "common/json/json_in.h"
#include "common/base/log.h"
#include "common/subject/subject.h"
#include "natsd-js/api/api_level.h"
#include "natsd-js/consumer/consumer.h"
#include "natsd-js/stream/message_get.h"

#define TYPE_PREFIX "io.nats.jetstream.api.v1."
#define ANSWER_MAX ((size_t)32 << 20)

struct row {
	const char *subject; /* behind $JS.API. */
	int (*answer)(struct api_call *);
	const char *type;
	const char *without; /* members that an error has beside it */
	bool clustered;	     /* there is nobody else to be asked about */
};

#define STREAM(what, fn, type, without) { "STREAM." what ".*", fn, "stream_" type "_response", without, false }
#define CONSUMER(what, fn, type, without) { "CONSUMER." what, fn, "consumer_" type "_response", without, false }
#define CLUSTER(subject, type) { subject, NULL, type "_response", NULL, true }
static const struct row rows[] = {
	{ "INFO", api_account_info, "account_info_response", NULL, false },
	STREAM("CREATE", api_stream_create, "create", NULL),
	STREAM("UPDATE", api_stream_update, "update", NULL),
	STREAM("INFO", api_stream_info, "info", "\"total\":0,\"offset\":0,\"limit\":0"),
	STREAM("DELETE", api_stream_delete, "delete", NULL),
	STREAM("PURGE", api_stream_purge, "purge", "\"purged\":0"),
	STREAM("MSG.GET", api_message_get, "msg_get", NULL),
	STREAM("MSG.DELETE", api_message_delete, "msg_delete", NULL),
	{ "STREAM.NAMES", api_stream_names, "stream_names_response",
	    "\"total\":0,\"offset\":0,\"limit\":0,\"streams\":null", false },
	{ "STREAM.LIST", api_stream_list, "stream_list_response",
	    "\"total\":0,\"offset\":0,\"limit\":0,\"streams\":null", false },
	CONSUMER("CREATE.>", api_consumer_create, "create", NULL),
	CONSUMER("DURABLE.CREATE.*.*", api_consumer_create, "create", NULL),
	CONSUMER("INFO.*.*", api_consumer_info, "info", NULL),
	CONSUMER("DELETE.*.*", api_consumer_delete, "delete", NULL),
	CONSUMER("PAUSE.*.*", api_consumer_pause, "pause",
	    "\"paused\":false,\"pause_until\":\"0001-01-01T00:00:00Z\""),
	CONSUMER("UNPIN.*.*", api_consumer_unpin, "unpin", NULL),
	CONSUMER("RESET.*.*", api_consumer_reset, "reset", "\"reset_seq\":0"),
	CONSUMER("NAMES.*", api_consumer_names, "names", "\"total\":0,\"offset\":0,\"limit\":0,\"consumers\":[]"),
	CONSUMER("LIST.*", api_consumer_list, "list", "\"total\":0,\"offset\":0,\"limit\":0,\"consumers\":[]"),
	CLUSTER("CONSUMER.LEADER.STEPDOWN.*.*", "consumer_leader_stepdown"),
	CLUSTER("CONSUMER.PEER.REMOVE.*.*", "consumer_remove_peer"),
	CLUSTER("CONSUMER.PEER.EVACUATE.*.*", "consumer_evacuate_peer"),
	CLUSTER("STREAM.LEADER.STEPDOWN.*", "stream_leader_stepdown"),
	CLUSTER("STREAM.PEER.REMOVE.*", "stream_remove_peer"),
	CLUSTER("STREAM.PEER.EVACUATE.*", "stream_evacuate_peer"),
	CLUSTER("STREAM.CANCEL_MOVE.*", "stream_cancel_move"),
};

/* Behind the prefix; NULL: nobody answers. */
static const struct row *
row_find(struct str subject)
{
	for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++)
		if (subject_matches(subject, str_of(rows[i].subject)))
			return (&rows[i]);
	return (NULL);
}

static struct str
last_token(struct str subject)
{
	struct subject_iter rest = subject_iter(subject);
	struct str token = STR_NONE;

	while (subject_next(&rest, &token))
		;
	return (token);
}

void
write_when(struct json_out *j, const struct json_when *when)
{
	char text[JSON_WHEN_MAX];

	json_str(j, when->said ? str_of(json_when_print(when, text)) : STR("0001-01-01T00:00:00Z"));
}

bool
api_is_empty(struct str body)
{
	char why[JSON_IN_WHY];
	struct json_value v, member;
	struct str key;
	size_t at = 0;

	if (body.n == 0)
		return (true);
	if (json_in_check(body, why) != 0)
		return (false);
	v = json_in_value(body);
	return (v.kind == JSON_OBJECT && !json_in_next_member(&v, &at, &key, &member));
}

struct js_stream *
api_stream(struct api_call *c)
{
	struct js_stream *s = js_stream_find(c->account, c->stream);

	if (s == NULL)
		api_fail(&c->why, API_STREAM_NOT_FOUND, NULL, NULL);
	return (s);
}

int
api_read_optional(struct api_call *c, const struct json_record *record, void *to, struct arena *memory)
{
	struct str body = c->rq->msg.payload;
	char why[JSON_RECORD_WHY_MAX];
	size_t at = 0;

	while (at < body.n && strchr(" \t\r\n", body.p[at]) != NULL && body.p[at] != '\0')
		at++;
	if (at == body.n || (body.p[at] != '{' && body.p[at] != '['))
		return (0);
	return (json_record_take(body, record, to, memory, true, why) == 0 ? 0 :
	    api_fail(&c->why, API_INVALID_JSON, why, NULL));
}

static int
ask(const struct row *row, struct api_call *c)
{
	if (row->clustered)
		return (api_fail(&c->why, API_CLUSTER_REQUIRED, NULL, NULL));
	if (api_level_asked(header_get(c->rq->msg.headers, STR("Nats-Required-Api-Level"))))
		return (api_fail(&c->why, API_REQUIRED_API_LEVEL, NULL, NULL));
	return (row->answer(c));
}

static void
type_write(struct json_out *j, const struct row *row)
{
	char type[100] = TYPE_PREFIX;

	strncat(type, row->type, sizeof(type) - sizeof(TYPE_PREFIX));
	json_object_begin(j);
	json_kstr(j, "type", str_of(type));
}

/* The answer of a call that failed has nothing of what it wrote before. */
static void
error_write(struct answer *a, const struct row *row, const struct api_failure *why)
{
	struct json_out j;

	a->body.len = 0;
	json_begin(&j, &a->body, 0);
	type_write(&j, row);
	json_key(&j, "error");
	api_failure_write(&j, why);
	if (row->without != NULL && buf_addf(&a->body, ",%s", row->without) != 0)
		j.failed = true;
	json_object_end(&j);
	a->verdict = verdict_make(VERDICT_ERROR, why->error);
	a->silent |= json_end(&j) != 0;
}

/* As the front says it when nobody listens. */
static void
nobody_answers(struct jetstream *js, const struct hub_request *rq)
{
	struct answer *a = answer_new(js, rq);

	if (a == NULL)
		return;
	a->silent = buf_addf(&a->headers, "NATS/1.0 503\r\nNats-Subject: " STR_FMT "\r\n\r\n",
	    STR_ARG(rq->msg.subject)) != 0;
	answer_send(js, a);
}

/* $JS.API.CONSUMER.MSG.NEXT.<stream>.<consumer> and $JS.API.DIRECT.GET.<stream> are no questions: the answer is messages. */
static bool
is_read(struct jetstream *js, const struct hub_request *rq, struct str subject)
{
	struct str prefix = STR("CONSUMER.MSG.NEXT."), direct = STR("DIRECT.GET."), stream, name;
	struct js_account *a = js_account_of(js, rq->msg.account);
	struct js_consumer *c = NULL;
	struct subject_iter rest;
	struct js_stream *s;

	if (str_starts(subject, direct)) {
		if (a == NULL || !direct_get(js, a, rq, (struct str){ subject.p + direct.n, subject.n - direct.n }))
			nobody_answers(js, rq);
		return (true);
	}
	if (!str_starts(subject, prefix))
		return (false);
	rest = subject_iter((struct str){ subject.p + prefix.n, subject.n - prefix.n });
	if (a != NULL && subject_next(&rest, &stream) && subject_next(&rest, &name) &&
	    (s = js_stream_find(a, stream)) != NULL)
		c = js_consumer_find(s, name);
	if (c != NULL)
		consumer_pull(js, c, rq, rq->msg.payload);
	else
		nobody_answers(js, rq);
	return (true);
}

void
api_request(struct jetstream *js, const struct hub_request *rq)
{
	struct str subject = { rq->msg.subject.p + 8, rq->msg.subject.n > 8 ? rq->msg.subject.n - 8 : 0 };
	struct api_call call = { .js = js, .rq = rq };
	const struct row *row;
	struct answer *a;
	struct json_out j;

	if (is_read(js, rq, subject) || (a = answer_new(js, rq)) == NULL)
		return;
	row = row_find(subject);
	call.account = js_account_of(js, rq->msg.account);
	call.stream = last_token(subject);
	if (row == NULL || call.account == NULL) { /* nobody knows that subject: no answer at all */
		a->silent = true;
		answer_send(js, a);
		return;
	}
	a->body.max = ANSWER_MAX;
	json_begin(&j, &a->body, 0);
	type_write(&j, row);
	call.j = &j;
	call.account->api_total++;
	if (ask(row, &call) != 0) {
		call.account->api_errors++;
		error_write(a, row, &call.why);
	} else {
		json_object_end(&j);
		if (json_end(&j) != 0) {
			api_fail(&call.why, API_INSUFFICIENT_RESOURCES, NULL, NULL);
			error_write(a, row, &call.why);
		}
	}
	a->silent |= call.unheard;
	answer_send(js, a);
}
