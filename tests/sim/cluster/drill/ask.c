/*
 * The requests of drills, and the judgement of their replies.
 */
#include "config.h"

#include <sys/param.h>

#include <inttypes.h>
#include <stdlib.h>

#include "common/base/buf.h"
#include "common/base/num.h"
#include "tests/sim/cluster/drill/drill.h"

#define REPLY_NS (10 * SECONDS)
#define RETRY_NS (100 * MS)
#define WINDOW 128u /* publishes of a row that are in flight */

/* ---- texts ---- */

static char *
replaced(const char *text, char sign, const char *by)
{
	struct buf out = BUF_INIT(1u << 30);

	for (; *text != '\0'; text++)
		(void)buf_add_str(&out, *text == sign ? str_of(by) : (struct str){ text, 1 });
	(void)buf_add(&out, "", 1);
	return ((char *)out.data);
}

bool
text_shows(const char *text, const char *words)
{
	for (struct str rest = str_of(json_of("%s", words)); text != NULL && rest.n > 0;) {
		struct str word = str_cut(&rest, ' ');
		bool is_negated = word.p[0] == '!';

		if ((strstr(text, replaced(text_of(STR_FMT, STR_ARG(word)) + is_negated, '~', " ")) != NULL) == is_negated)
			return (false);
	}
	return (text != NULL);
}

void
confirm(bool holds, const char *what)
{
	JUDGE(RULE_SCRIPT, NULL, !holds, "the drill %s expects that %s", drill.name, what);
}

void
confirm_text(const char *what, const char *text, const char *words)
{
	JUDGE(RULE_SCRIPT, NULL, !text_shows(text, words), "the drill %s expects \"%s\" of %s, and gets %s", drill.name, words, what,
	    text == NULL ? "nothing" : text);
}

const char *
padded(const char *text, int64_t bytes)
{
	size_t n = strlen(text), size = MAX((size_t)bytes, n);
	char *payload = allocate(size + 1);

	for (size_t i = 0; i < size; i++)
		payload[i] = (char)(i < n ? text[i] : i == n ? '~' : '0' + (int)dice_below(&drill.dice, 64));
	return (payload);
}

/* ---- any request ---- */

static const char *
text_of_reply(const struct reply *r)
{
	return (r == NULL ? NULL : text_of("%s %s %s", r->packet->subject.p, r->packet->headers.p, r->packet->payload.p));
}

static bool
has_result(const struct reply *r, const char *result)
{
	struct str rest = str_of(result);
	uint64_t error = 0;

	if (num_parse_u64(str_cut(&rest, ' '), 1, UINT16_MAX, &error) == 0)
		result = rest.n > 0 ? rest.p : "";
	return (r != NULL && r->error == error && (result[0] == '\0' || text_shows(text_of_reply(r), result)));
}

static const struct reply *
judge(const struct request *rq, const struct reply *r, const char *result)
{
	JUDGE(RULE_SCRIPT, NULL, !has_result(r, result), "the drill %s expects \"%s\" of %s #%u, and gets %s", drill.name, result,
	    rq->arg != NULL ? (const char *)rq->arg : "a subscription", rq->number, r == NULL ? "nothing" : text_of_reply(r));
	return (r);
}

struct request *
send_as(struct client *c, const char *subject, const char *headers, const char *body)
{
	char *payload = json_of("%s", body);
	struct request *rq = client_send(c, NULL, subject, replaced(headers, '|', "\r\n"), str_of(payload));

	rq->arg = text_of("%s %.200s %.200s", subject, headers, body);
	free(payload);
	return (rq);
}

const struct reply *
expect_next(struct request *rq, const char *result)
{
	return (judge(rq, request_next(rq, now() - rq->sent_at + REPLY_NS), result));
}

void
expect_none(struct request *rq, int64_t ns)
{
	const struct reply *r = request_next(rq, now() - rq->sent_at + ns);

	JUDGE(RULE_SCRIPT, NULL, r != NULL, "the drill %s expects no reply to #%u, and gets %s", drill.name, rq->number, text_of_reply(r));
}

const struct reply *
expect(struct client *c, const char *subject, const char *headers, const char *body, const char *result)
{
	return (expect_next(send_as(c, subject, headers, body), result));
}

const struct reply *
expect_soon(struct client *c, const char *subject, const char *headers, const char *body, const char *result)
{
	int64_t deadline = now() + RECOVERY_NS;
	const struct reply *r;
	struct request *rq;

	while (!has_result(r = request_next(rq = send_as(c, subject, headers, body), PATIENCE_NS), result) && now() < deadline)
		fiber_sleep(RETRY_NS);
	return (judge(rq, r, result));
}

/* ---- the API ---- */

const struct reply *
api(const char *verb, const char *body, const char *result)
{
	return (expect(drill.user, text_of("$JS.API.%s", verb), "", body, result));
}

const struct reply *
api_soon(const char *verb, const char *body, const char *result)
{
	return (expect_soon(drill.user, text_of("$JS.API.%s", verb), "", body, result));
}

const struct reply *
admin_api(const char *verb, const char *body, const char *result)
{
	return (expect(drill.admin, text_of("$JS.API.%s", verb), "", body, result));
}

const struct reply *
admin_api_soon(const char *verb, const char *body, const char *result)
{
	return (expect_soon(drill.admin, text_of("$JS.API.%s", verb), "", body, result));
}

/* ---- streams ---- */

const char *
stream_json(const char *stream, const char *settings)
{
	bool names_subjects = strstr(settings, "'subjects'") != NULL || strstr(settings, "'mirror'") != NULL;

	return (text_of("{'name':'%s'%s%s%s}", stream, names_subjects ? "" : text_of(",'subjects':['%s.>']", stream),
	    settings[0] == '\0' ? "" : ",", settings));
}

/* In a cluster, the other servers then still have to learn of the new subscriptions. */
static void
await_group(const char *info_verb)
{
	if (cluster.servers == 1)
		return;
	(void)api_soon(info_verb, "", "'leader' !'current':false !'desired'");
	fiber_sleep(RETRY_NS);
}

void
await_replicas(const char *stream)
{
	await_group(text_of("STREAM.INFO.%s", stream));
}

void
create(const char *stream, const char *settings)
{
	(void)api(text_of("STREAM.CREATE.%s", stream), stream_json(stream, settings), "");
	await_replicas(stream);
}

void
update(const char *stream, const char *settings, const char *result)
{
	(void)api(text_of("STREAM.UPDATE.%s", stream), stream_json(stream, settings), result);
}

const struct reply *
state_soon(const char *stream, const char *result)
{
	return (api_soon(text_of("STREAM.INFO.%s", stream), "", result));
}

/* ---- messages ---- */

void
put(const char *subject, const char *headers, uint64_t seq)
{
	(void)expect(drill.user, subject, headers, text_of("p%" PRIu64, seq), text_of("'seq':%" PRIu64, seq));
}

void
put_fails(const char *subject, const char *headers, const char *result)
{
	(void)expect(drill.user, subject, headers, "refused", result);
}

void
put_row(struct row_of_puts row)
{
	struct request *window[WINDOW];

	for (uint64_t seq = row.first, end = seq + row.count, n; seq < end; seq += n) {
		n = MIN(end - seq, (uint64_t)MIN(WINDOW, MAX(1, MIB / MAX(row.bytes, 1))));
		for (uint64_t i = 0; i < n; i++)
			window[i] = send_as(drill.user, text_of("%s.%" PRIu64, row.prefix, (seq + i) % MAX(row.keys, 1)),
			    row.has_ids ? text_of("Nats-Msg-Id: %" PRIu64 "|", seq + i) : "", padded(text_of("p%" PRIu64, seq + i), row.bytes));
		for (uint64_t i = 0; i < n; i++)
			confirm(reply_number(expect_next(window[i], ""), "seq") == seq + i, "a row of publishes keeps its order");
	}
}

void
has(const char *stream, uint64_t seq)
{
	(void)api(text_of("STREAM.MSG.GET.%s", stream), text_of("{'seq':%" PRIu64 "}", seq), text_of("'seq':%" PRIu64 ",", seq));
}

void
lacks(const char *stream, uint64_t seq)
{
	(void)api(text_of("STREAM.MSG.GET.%s", stream), text_of("{'seq':%" PRIu64 "}", seq), "10037");
}

/* ---- consumers ---- */

const struct reply *
configure_consumer(const char *stream, const char *name, const char *settings, const char *result)
{
	return (api(text_of("CONSUMER.CREATE.%s.%s", stream, name), text_of("{'stream_name':'%s','config':{'durable_name':'%s',"
	    "'ack_policy':'explicit','ack_wait':600" S "%s%s}}", stream, name, settings[0] == '\0' ? "" : ",", settings), result));
}

void
add_consumer(const char *stream, const char *name, const char *settings)
{
	(void)configure_consumer(stream, name, settings, "");
	await_group(text_of("CONSUMER.INFO.%s.%s", stream, name));
}

const struct reply *
pull(const char *stream, const char *consumer, unsigned count)
{
	struct request *rq = send_as(drill.user, text_of("$JS.API.CONSUMER.MSG.NEXT.%s.%s", stream, consumer), "",
	    text_of("{'batch':%u,'expires':9" S "}", count));

	for (; count > 1; count--)
		(void)expect_next(rq, "");
	return (expect_next(rq, ""));
}

const struct reply *
next(const char *stream, const char *consumer, uint64_t seq)
{
	const struct reply *r = pull(stream, consumer, 1);

	confirm(ack_token(r->packet->reply, ACK_SEQ) == seq, text_of("%s delivers %" PRIu64 ", not %s", consumer, seq, r->packet->reply.p));
	return (r);
}

void
acknowledge(const struct reply *delivery, const char *body)
{
	(void)expect(drill.user, delivery->packet->reply.p, "", body, "");
}

/* ---- subscriptions ---- */

struct client *
listen_to(uint32_t account, const char *subject)
{
	static unsigned count;
	struct client *c = client_new(text_of("listener%u", ++count), account);

	client_listen(c, NULL, subject, "");
	fiber_sleep(RETRY_NS);
	return (c);
}

const struct reply *
hear(struct client *c, const char *result)
{
	return (judge(c->deliveries, client_receive(c, REPLY_NS), result));
}
