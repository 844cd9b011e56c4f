#include "config.h"

#include "common/json/json_in.h"
#include "natsd-js/serve/api_call.h"

struct requester
requester_of(const struct request *rq)
{
	return ((struct requester){ rq->msg.tail.client, rq->msg.subject, rq->msg.reply,
	    rq->msg.payload });
}

bool
answer_requester(struct js_account *account, struct lane *lane, const struct requester *asked,
    api_writer *write, void *arg)
{
	struct request rq = { .js = account->js, .account = account, .lane = lane,
		.msg = { .subject = asked->subject, .reply = asked->reply,
		    .payload = asked->body, .tail.client = asked->client } };

	rq.js->api->reply_later(&rq, write, arg);
	return (!request_is_deferred(&rq));
}

int
api_refuse(struct api_call *c, enum api_error error)
{
	api_fail(&c->why, error, NULL, NULL);
	return (-1);
}

int
api_succeed(struct api_call *c, void *arg)
{
	(void)arg;
	json_kbool(c->j, "success", true);
	return (0);
}

int
api_read(struct api_call *c, const struct json_record *record, void *to, struct arena *memory)
{
	bool strict = c->js->options->js_strict;
	char why[JSON_RECORD_WHY_MAX];

	if (json_record_take(c->rq->msg.payload, record, to, memory, strict, why) != 0)
		return (api_fail(&c->why, API_INVALID_JSON, why, NULL));
	return (0);
}

int
api_read_optional(struct api_call *c, const struct json_record *record, void *to,
    struct arena *memory)
{
	struct str body = request_trimmed(c->rq->msg.payload);

	if (body.n == 0 || (body.p[0] != '{' && body.p[0] != '['))
		return (0);
	return (api_read(c, record, to, memory));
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

uint64_t
api_write_page(struct json_out *j, uint64_t total, int64_t offset, unsigned limit)
{
	uint64_t first = offset < 0 ? 0 : (uint64_t)offset < total ? (uint64_t)offset : total;

	json_ku64(j, "total", total);
	json_ku64(j, "offset", first);
	json_ku64(j, "limit", limit);
	return (first);
}

void
write_when(struct json_out *j, const struct json_when *when)
{
	char text[JSON_WHEN_MAX];

	json_str(j, when->said ? str_of(json_when_print(when, text)) : STR("0001-01-01T00:00:00Z"));
}
