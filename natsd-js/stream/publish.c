/*
 * One message on a subject of a stream: the checks in the order of jetstream-streams.md 8.3, then it is stored, and
 * acknowledged when that is durable.
 */
#include "config.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/base/cursor.h"
#include "common/text/duration.h"
#include "common/text/header.h"
#include "common/base/log.h"
#include "common/base/num.h"
#include "common/subject/subject.h"
#include "common/subject/transform.h"
#include "natsd-js/jetstream/applied.h"
#include "natsd-js/consumer/consumer.h"
#include "natsd-js/stream/counter.h"

#define HEADERS_MAX 65535u

struct publish {
	struct jetstream *js;
	struct js_stream *s;
	struct store_message m;
	uint64_t duplicate; /* of the message that has its id */
	uint64_t last;	    /* of its subject, before it */
	bool kept;	    /* it was stored, and not only counted */
	bool rollup_all, rollup_subject;
	struct counted counted; /* of a stream that counts */
	struct buf headers;	/* in place of those that came */
	struct api_failure why;
};

#define REFUSE(p, error) api_fail(&(p)->why, error, NULL, NULL)

static struct str
header(const struct publish *p, const char *name)
{
	return (header_get(p->m.headers, str_of(name)));
}

static int
wrong_sequence(struct publish *p, uint64_t last)
{
	return (api_failf(&p->why, API_STREAM_WRONG_LAST_SEQUENCE, "%" PRIu64, last));
}

/* ---- the checks ---- */

static void
transform(struct publish *p)
{
	static char subject[FRAME_SUBJECT_MAX]; /* until the message is stored */
	struct wr out = wr_of((uint8_t *)subject, sizeof(subject));

	if (p->s->transform != NULL && transform_match(p->s->transform, p->m.subject, NULL, &out) && wr_end(&out) == 0)
		p->m.subject = (struct str){ subject, wr_len(&out) };
}

static int
check_size(struct publish *p)
{
	const struct stream_config *c = p->s->config;

	if (c->sealed)
		return (REFUSE(p, API_STREAM_SEALED));
	if (c->max_msg_size > 0 && p->m.headers.n + p->m.payload.n > (uint64_t)c->max_msg_size)
		return (REFUSE(p, API_STREAM_MESSAGE_EXCEEDS_MAXIMUM));
	if (p->m.headers.n > HEADERS_MAX)
		return (REFUSE(p, API_STREAM_HEADER_EXCEEDS_MAXIMUM));
	return (counter_check(p->s, &p->m, &p->why));
}

static int
check_subject_sequence(struct publish *p)
{
	struct str expected = header(p, "Nats-Expected-Last-Subject-Sequence");
	struct str subject = header(p, "Nats-Expected-Last-Subject-Sequence-Subject");
	struct store_message last;
	struct stream_filter *f;
	uint64_t seq = 0, want;
	struct err err;

	if (expected.n == 0)
		return (subject.n > 0 ? REFUSE(p, API_STREAM_EXPECTED_LAST_SEQ_PER_SUBJECT_INVALID) : 0);
	if (subject.n == 0)
		subject = p->m.subject;
	if (!subject_has_wildcard(subject)) {
		if (stream_last(p->s->stored, subject, UINT64_MAX, &last, &err) == STORE_OK)
			seq = last.seq;
	} else if ((f = stream_filter_new(p->s->stored, &subject, 1)) != NULL) {
		struct filter_state st;

		if (stream_filtered(f, 0, &st, &err) == STORE_OK)
			seq = st.last_seq;
		stream_filter_free(f);
	}
	if (num_parse_u64(expected, 0, UINT64_MAX, &want) != 0 || want != seq)
		return (wrong_sequence(p, seq));
	return (0);
}

static int
check_expected(struct publish *p)
{
	struct str stream = header(p, "Nats-Expected-Stream"), last = header(p, "Nats-Expected-Last-Sequence");
	struct stream_state st;
	uint64_t want;

	if (stream.n > 0 && !str_eq(stream, p->s->config->name))
		return (REFUSE(p, API_STREAM_NOT_MATCH));
	if (header(p, "Nats-TTL").n > 0 && !p->s->config->allow_msg_ttl)
		return (REFUSE(p, API_MESSAGE_TTL_DISABLED));
	if (check_subject_sequence(p) != 0)
		return (-1);
	if (last.n > 0) {
		stream_state(p->s->stored, &st);
		if (num_parse_u64(last, 0, UINT64_MAX, &want) != 0 || want != st.last_seq)
			return (wrong_sequence(p, st.last_seq));
	}
	if (header(p, "Nats-Schedule").n > 0)
		return (REFUSE(p, API_MESSAGE_SCHEDULES_DISABLED));
	return (header(p, "Nats-Stream-Source").n > 0 ? REFUSE(p, API_MESSAGE_SOURCE_HDR_NOT_ALLOWED) : 0);
}

static int
check_id(struct publish *p)
{
	struct str before = header(p, "Nats-Expected-Last-Msg-Id");
	struct err err;

	if (p->s->config->duplicate_window > 0)
		p->m.id = header(p, "Nats-Msg-Id");
	if (p->m.id.n > 0 && stream_id(p->s->stored, p->m.id, p->m.time, &p->duplicate, &err) == STORE_OK)
		return (0);
	p->duplicate = 0;
	if (before.n > 0 && !str_eq(before, str_of(p->s->last_id)))
		return (api_fail(&p->why, API_STREAM_WRONG_LAST_MSG_ID, p->s->last_id, NULL));
	return (0);
}

static int
check_rollup(struct publish *p)
{
	struct str rollup = header(p, "Nats-Rollup");

	if (rollup.n == 0 || p->duplicate != 0)
		return (0);
	if (!p->s->config->allow_rollup_hdrs || p->s->config->deny_purge)
		return (api_fail(&p->why, API_STREAM_ROLLUP_FAILED, "rollup not permitted", NULL));
	p->rollup_subject = rollup.n == 3 && strncasecmp(rollup.p, "sub", 3) == 0;
	p->rollup_all = rollup.n == 3 && strncasecmp(rollup.p, "all", 3) == 0;
	if (!p->rollup_subject && !p->rollup_all)
		return (api_failf(&p->why, API_STREAM_ROLLUP_FAILED, "rollup value invalid: \"" STR_FMT "\"",
		    STR_ARG(rollup)));
	return (0);
}

/* None goes before the marker of its subject would. */
static int
raise_ttl(struct publish *p, int64_t *ns)
{
	char text[24];

	*ns = p->s->config->subject_delete_marker_ttl / NS_PER_S * NS_PER_S;
	snprintf(text, sizeof(text), "%lld", (long long)(*ns / NS_PER_S));
	p->headers = BUF_INIT(FRAME_PAYLOAD_MAX);
	if (header_set(&p->headers, p->m.headers, STR("Nats-TTL"), str_of(text)) != 0)
		return (-1);
	p->m.headers = buf_str(&p->headers);
	return (0);
}

/* "never", whole seconds, or a duration of at least one. */
static int
check_ttl(struct publish *p)
{
	struct str ttl = header(p, "Nats-TTL");
	uint64_t seconds;
	int64_t ns;

	if (ttl.n == 0 || p->duplicate != 0)
		return (0);
	if (ttl.n == 5 && strncasecmp(ttl.p, "never", 5) == 0) {
		p->m.expires = STORE_NEVER;
		return (0);
	}
	if (num_parse_u64(ttl, 1, INT64_MAX / NS_PER_S / 2, &seconds) == 0)
		ns = (int64_t)seconds * NS_PER_S;
	else if (duration_parse(ttl, &ns, NULL) != 0 || ns < NS_PER_S)
		return (REFUSE(p, API_MESSAGE_TTL_INVALID));
	ns = ns / NS_PER_S * NS_PER_S;
	if (ns < p->s->config->subject_delete_marker_ttl && p->s->config->max_msgs_per_subject != 1 &&
	    raise_ttl(p, &ns) != 0)
		return (REFUSE(p, API_INSUFFICIENT_RESOURCES));
	p->m.expires = p->m.time + ns;
	return (0);
}

/* The sum takes the place of what was published. */
static int
check_counter(struct publish *p)
{
	if (!p->s->config->allow_msg_counter || p->duplicate != 0)
		return (0);
	if (counter_add(p->s, &p->m, &p->counted, &p->why) != 0)
		return (-1);
	p->m.headers = buf_str(&p->counted.headers);
	p->m.payload = buf_str(&p->counted.payload);
	if (p->s->config->max_msg_size > 0 &&
	    p->m.headers.n + p->m.payload.n > (uint64_t)p->s->config->max_msg_size)
		return (REFUSE(p, API_STREAM_MESSAGE_EXCEEDS_MAXIMUM));
	return (0);
}

/* ---- storing ---- */

/* The older ones go: of its subject, or all. */
static void
roll_up(struct publish *p)
{
	unsigned tries = 0;
	enum store_result r;
	uint64_t purged;
	struct err err;

	if (!p->rollup_all && !p->rollup_subject)
		return;
	do
		r = p->rollup_all ? stream_purge_keep(p->s->stored, 1, &purged, &err) :
		    stream_purge_filter(p->s->stored, p->m.subject, 0, 1, &purged, &err);
	while (js_again(p->js, r, &tries));
	if (r != STORE_OK)
		log_error("roll-up in " STR_FMT ": %s", STR_ARG(p->s->config->name), err.text);
}

/* Nobody wants it: its sequence is used up, and its id known. */
static int
only_count(struct publish *p)
{
	struct stream_state st;
	unsigned tries = 0;
	enum store_result r;
	struct err err;

	stream_state(p->s->stored, &st);
	p->m.seq = st.last_seq + 1;
	do
		r = stream_advance(p->s->stored, p->m.seq, &err);
	while (js_again(p->js, r, &tries));
	p->s->counted_at = p->m.time;
	if (r == STORE_OK && p->m.id.n > 0)
		r = stream_id_put(p->s->stored, p->m.id, p->m.seq, p->m.time, &err);
	return (r == STORE_OK ? 0 : api_fail(&p->why, API_STREAM_STORE_FAILED, err.text, NULL));
}

static void
note_last(struct publish *p)
{
	struct store_message last;
	struct err err;

	if (p->s->republish != NULL && stream_last(p->s->stored, p->m.subject, UINT64_MAX, &last, &err) == STORE_OK)
		p->last = last.seq;
}

static int
store_it(struct publish *p)
{
	struct stream_limits limits = js_stream_limits(p->s);
	const char *refusal;
	unsigned tries = 0;
	enum store_result r;
	struct err err;

	if (!retention_takes(p->s, p->m.subject))
		return (only_count(p));
	note_last(p);
	if (p->rollup_all || p->rollup_subject)
		limits.discard_new_per_subject = false;
	refusal = stream_admits(p->s->stored, &limits, &p->m);
	if (refusal != NULL)
		return (api_fail(&p->why, API_STREAM_STORE_FAILED, refusal, NULL));
	do
		r = stream_append(p->s->stored, &p->m, &err);
	while (js_again(p->js, r, &tries));
	if (r != STORE_OK) {
		log_error("stream " STR_FMT ": %s", STR_ARG(p->s->config->name), err.text);
		return (r == STORE_FULL ? REFUSE(p, API_INSUFFICIENT_RESOURCES) :
		    api_fail(&p->why, API_STREAM_STORE_FAILED, err.text, NULL));
	}
	snprintf(p->s->last_id, sizeof(p->s->last_id), STR_FMT, STR_ARG(header(p, "Nats-Msg-Id")));
	p->kept = true;
	consumers_see(p->js, p->s, p->m.seq, p->m.subject);
	roll_up(p);
	tries = 0;
	do
		r = stream_enforce(p->s->stored, &limits, &p->m.subject, &err);
	while (js_again(p->js, r, &tries));
	return (0);
}

static int
publish(struct publish *p)
{
	static int (*const steps[])(struct publish *) = { check_size, check_expected, check_id, check_rollup,
		check_counter, check_ttl };

	transform(p);
	for (size_t i = 0; i < sizeof(steps) / sizeof(*steps); i++)
		if (steps[i](p) != 0)
			return (-1);
	return (p->duplicate != 0 ? 0 : store_it(p));
}

static void
publish_free(struct publish *p)
{
	counted_free(&p->counted);
	buf_free(&p->headers);
}

void
js_publish_own(struct jetstream *js, struct js_stream *s, struct str subject, struct str headers)
{
	struct publish p = { .js = js, .s = s, .m = { .subject = subject, .headers = headers, .time = wall_now().ns } };

	if (publish(&p) != 0)
		log_error("stream " STR_FMT ": " STR_FMT ": %s", STR_ARG(s->config->name), STR_ARG(subject), p.why.text);
	publish_free(&p);
}

/* ---- the acknowledgement ---- */

static int
write_failure(const struct js_stream *s, const struct api_failure *why, struct answer *a)
{
	struct json_out j;

	a->body.len = 0;
	json_begin(&j, &a->body, 0);
	json_object_begin(&j);
	json_key(&j, "error");
	api_failure_write(&j, why);
	json_kstr(&j, "stream", s->config->name);
	json_ku64(&j, "seq", 0);
	json_object_end(&j);
	a->verdict = verdict_make(VERDICT_ERROR, why->error);
	return (json_end(&j));
}

/* Of a stream that counts the sum stands in the message. */
static int
write_sum(const struct js_stream *s, uint64_t seq, struct answer *a)
{
	struct str head = STR("{\"val\":"), tail = STR("}");
	struct store_message m;
	struct err err;

	if (!s->config->allow_msg_counter || stream_load(s->stored, seq, &m, &err) != STORE_OK ||
	    !str_starts(m.payload, head))
		return (0);
	return (buf_addf(&a->body, ",\"val\":%.*s", (int)(m.payload.n - head.n - tail.n), m.payload.p + head.n));
}

static int
write_ack(struct publish *p, struct answer *a)
{
	bool again = p->duplicate != 0;
	uint64_t seq = again ? p->duplicate : p->m.seq;

	a->stored_in = again ? NULL : p->s;
	a->stored_as = seq;
	a->verdict = verdict_make(again ? VERDICT_DUPLICATE : VERDICT_STORED, seq);
	if (buf_addf(&a->body, "{\"stream\":\"" STR_FMT "\",\"seq\":%" PRIu64, STR_ARG(p->s->config->name), seq) != 0 ||
	    (again ? buf_add_str(&a->body, STR(",\"duplicate\": true")) : write_sum(p->s, seq, a)) != 0)
		return (-1);
	return (buf_add_str(&a->body, STR("}")));
}

/* Decided in an earlier life, or too dangerous: it is only answered.  false: it is to be done. */
static int
answered_before(struct publish *p, const struct hub_request *rq, bool *before)
{
	uint64_t number = verdict_number(rq->verdict);

	*before = true;
	if (verdict_kind(rq->verdict) == VERDICT_STORED || applied_find(p->s, &rq->ingress, &number))
		p->m.seq = number;
	else if (verdict_kind(rq->verdict) == VERDICT_DUPLICATE)
		p->duplicate = number;
	else if (rq->verdict != 0)
		return (api_fail(&p->why, (enum api_error)number, "", ""));
	else if (rq->poisoned)
		return (REFUSE(p, API_INSUFFICIENT_RESOURCES));
	else
		*before = false;
	return (0);
}

void
js_publish(struct jetstream *js, struct js_stream *s, const struct hub_request *rq)
{
	struct publish p = { .js = js, .s = s,
		.m = { .subject = rq->msg.subject, .headers = rq->msg.headers, .payload = rq->msg.payload,
		    .time = wall_now().ns } };
	struct answer *a = answer_new(js, rq);
	bool before;
	int rc;

	if (a == NULL)
		return;
	rc = answered_before(&p, rq, &before);
	if (!before) {
		rc = publish(&p);
		if (rc == 0 && p.duplicate == 0)
			applied_note(js, s, &rq->ingress, p.m.seq);
		if (p.kept)
			republish(s, &p.m, p.last, a);
	}
	rc = rc == 0 ? write_ack(&p, a) : write_failure(s, &p.why, a);
	a->silent = s->config->no_ack || rc != 0;
	publish_free(&p);
	answer_send(js, a);
}

void
js_publish_failed(struct jetstream *js, const struct js_stream *s, uint64_t seq)
{
	struct api_failure why;

	api_fail(&why, API_INSUFFICIENT_RESOURCES, NULL, NULL);
	for (struct answer *a = js->waiting.first; a != NULL; a = a->next)
		if (a->stored_in == s && a->stored_as == seq)
			a->silent |= write_failure(s, &why, a) != 0;
}
