/*
 * Messages that count: each adds to the last one of its subject, with numbers of any length (jetstream-streams.md 8.6).
 */
#include "config.h"

#include <string.h>

#include <openssl/bn.h>
#include <openssl/crypto.h>

#include "common/text/header.h"
#include "common/json/json_in.h"
#include "natsd-js/api/api_fields.h"
#include "natsd-js/stream/counter.h"

#define REFUSE(why, error) api_fail(why, error, NULL, NULL)
#define SOURCES STR("Nats-Counter-Sources")

/* An optional sign, and digits. */
static bool
is_number(struct str s)
{
	size_t i = s.n > 0 && (s.p[0] == '+' || s.p[0] == '-');

	if (i == s.n)
		return (false);
	for (; i < s.n; i++)
		if (s.p[i] < '0' || s.p[i] > '9')
			return (false);
	return (true);
}

static bool
says(const struct store_message *m, const char *header)
{
	return (header_get(m->headers, str_of(header)).n > 0);
}

int
counter_check(const struct js_stream *s, const struct store_message *m, struct api_failure *why)
{
	static const char *const others[] = { "Nats-Rollup", "Nats-Expected-Stream", "Nats-Expected-Last-Msg-Id",
		"Nats-Expected-Last-Sequence", "Nats-Expected-Last-Subject-Sequence",
		"Nats-Expected-Last-Subject-Sequence-Subject" };
	struct str by = header_get(m->headers, STR("Nats-Incr"));

	if (by.n == 0)
		return (0);
	if (!s->config->allow_msg_counter)
		return (REFUSE(why, API_MESSAGE_INCR_DISABLED));
	if (!is_number(by))
		return (REFUSE(why, API_MESSAGE_INCR_INVALID));
	if (m->payload.n > 0)
		return (REFUSE(why, API_MESSAGE_INCR_PAYLOAD));
	for (size_t i = 0; i < sizeof(others) / sizeof(*others); i++)
		if (says(m, others[i]))
			return (REFUSE(why, API_MESSAGE_INCR_INVALID));
	return (0);
}

/* ---- the sum ---- */

struct total {
	struct str val;
};
static const struct json_field total_fields[] = { ALWAYS(total, STR, val) };
static const struct json_record total_record = JSON_RECORD("CounterValue", total_fields);

static BIGNUM *
number_of(struct str text)
{
	char *digits = is_number(text) ? strndup(text.p + (text.p[0] == '+'), text.n - (text.p[0] == '+')) : NULL;
	BIGNUM *n = NULL;

	if (digits != NULL && BN_dec2bn(&n, digits) == 0) {
		BN_free(n);
		n = NULL;
	}
	free(digits);
	return (n);
}

/* What the last message of the subject says; no message: 0.  NULL: it is none that counts. */
static BIGNUM *
before(const struct js_stream *s, struct str subject, struct buf *sources)
{
	struct arena memory = ARENA_INIT;
	struct total total = { .val = STR("0") };
	char why[JSON_RECORD_WHY_MAX];
	struct store_message last;
	BIGNUM *n = NULL;
	struct err err;

	if (stream_last(s->stored, subject, UINT64_MAX, &last, &err) != STORE_OK)
		return (number_of(total.val));
	if (buf_add_str(sources, header_get(last.headers, SOURCES)) == 0 &&
	    json_record_take(last.payload, &total_record, &total, &memory, false, why) == 0 && last.payload.n > 0)
		n = number_of(total.val);
	arena_free(&memory);
	return (n);
}

static int
put(struct counted *c, const struct store_message *m, const BIGNUM *sum, const struct buf *sources)
{
	char *text = BN_bn2dec(sum);
	int rc = text == NULL || buf_add_str(&c->val, str_of(text)) != 0 ||
	    buf_addf(&c->payload, "{\"val\":\"%s\"}", text) != 0 ||
	    (sources->len > 0 ? header_set(&c->headers, m->headers, SOURCES, buf_str(sources)) :
	    buf_add_str(&c->headers, m->headers)) != 0 ? -1 : 0;

	OPENSSL_free(text);
	return (rc);
}

int
counter_add(const struct js_stream *s, const struct store_message *m, struct counted *c, struct api_failure *why)
{
	struct buf sources = BUF_INIT(FRAME_PAYLOAD_MAX);
	struct str by = header_get(m->headers, STR("Nats-Incr"));
	BIGNUM *sum, *more;
	int rc = 0;

	*c = (struct counted){ BUF_INIT(FRAME_PAYLOAD_MAX), BUF_INIT(FRAME_PAYLOAD_MAX), BUF_INIT(FRAME_PAYLOAD_MAX) };
	if (by.n == 0)
		return (REFUSE(why, API_MESSAGE_INCR_MISSING));
	sum = before(s, m->subject, &sources);
	more = number_of(by);
	if (sum == NULL)
		rc = REFUSE(why, API_MESSAGE_COUNTER_BROKEN);
	else if (more == NULL || BN_add(sum, sum, more) == 0 || put(c, m, sum, &sources) != 0)
		rc = REFUSE(why, API_INSUFFICIENT_RESOURCES);
	BN_free(sum);
	BN_free(more);
	buf_free(&sources);
	return (rc);
}

void
counted_free(struct counted *c)
{
	buf_free(&c->headers);
	buf_free(&c->payload);
	buf_free(&c->val);
}
