#include "config.h"

#include "natsd-front/mqtt/request.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/num.h"
#include "common/text/base64.h"
#include "natsd-front/deliver/deliver.h"
#include "natsd-front/mqtt/session.h"

#define TIMEOUT_NS (5 * NS_PER_S)
#define REPLY_MAX 64
#define KEPT_BYTES (1u << 20) /* of an empty queue */

struct queued { /* in the outbox; then subject, line, body and CR LF */
	struct account *account;
	uint64_t call; /* 0: none */
	struct mono deadline;
	size_t subject_n, reply_n, line_n, headers_n, body_n;
};

static struct mono
deadline(const struct worker *w)
{
	int64_t ns = w->settings->o.mqtt_js_api_timeout;

	return (mono_add_ns(w->now, ns > 0 ? ns : TIMEOUT_NS));
}

static void
consume(struct buf *queue, size_t n)
{
	if (n > 0)
		buf_drop_front(queue, n);
	if (queue->len == 0 && queue->size > KEPT_BYTES)
		buf_free(queue);
}

/* ---- replies ---- */

struct str
mqtt_json_text(const json_t *object, const char *key)
{
	return (str_of(json_string_value(json_object_get(object, key))));
}

uint64_t
mqtt_json_number(const json_t *object, const char *key)
{
	json_int_t n = json_integer_value(json_object_get(object, key));

	return (n < 0 ? 0 : (uint64_t)n);
}

static struct str
decode(struct str text, char *to)
{
	return ((struct str){ to, text.n == 0 ? 0 : base64_decode_std(text, (uint8_t *)to, text.n) });
}

int
mqtt_stored_of(const struct mqtt_reply *r, struct mqtt_stored *m)
{
	const json_t *message = json_object_get(r->json, "message");
	struct str headers = mqtt_json_text(message, "hdrs"), data = mqtt_json_text(message, "data");

	m->seq = mqtt_json_number(message, "seq");
	m->subject = mqtt_json_text(message, "subject");
	if (m->seq == 0 || (m->memory = malloc(headers.n + data.n + 1)) == NULL)
		return (-1);
	m->headers = decode(headers, m->memory);
	m->payload = decode(data, m->memory + headers.n);
	if (m->headers.n != SIZE_MAX && m->payload.n != SIZE_MAX)
		return (0);
	free(m->memory);
	return (-1);
}

/* Without memory for the reply its call times out. */
static void
queue_reply(struct mqtt_broker *b, uint64_t id, struct str text)
{
	size_t size = sizeof(uint64_t) + sizeof(uint32_t) + text.n;
	uint8_t *room = buf_room(&b->inbox, size);
	struct wr out;

	if (room == NULL)
		return;
	out = wr_of(room, size);
	wr_u64(&out, id);
	wr_str32(&out, text);
	b->inbox.len += size;
}

void
mqtt_reply_arrived(struct mqtt_tenant *t, const struct msg *m)
{
	struct str rest = m->subject, last = STR_NONE;
	const struct mqtt_call *call;
	uint64_t id;

	while (rest.n > 0)
		last = str_cut(&rest, '.');
	if (num_parse_u64(last, 1, UINT64_MAX, &id) != 0)
		return;
	call = id_table_get(&t->broker->calls, id);
	if (call != NULL && call->tenant == t)
		queue_reply(t->broker, id, (struct str){ m->body.p + m->hdr, m->body.n - m->hdr });
}

static struct mqtt_reply
parse_reply(const struct mqtt_call *call, struct str text)
{
	struct mqtt_reply r = { .error = NULL };
	const json_t *error;

	if (call->unparsed && str_starts(text, STR("{\"stream\":")))
		return (r);
	r.json = json_loadb(text.p, text.n, 0, NULL);
	error = json_object_get(r.json, "error");
	r.code = json_integer_value(json_object_get(error, "err_code"));
	r.error = mqtt_json_text(error, "description").p;
	if (r.error == NULL && (error != NULL || json_object_size(r.json) == 0))
		r.error = "invalid JetStream response";
	return (r);
}

static void
finish(struct mqtt_broker *b, uint64_t id, struct str text)
{
	struct mqtt_call *call = id_table_get(&b->calls, id);
	struct mqtt_reply r;

	if (call == NULL)
		return;
	id_table_remove(&b->calls, id);
	TAILQ_REMOVE(&b->calls_by_age, call, link);
	r = parse_reply(call, text);
	if (call->done != NULL)
		call->done(call, &r);
	json_decref(r.json);
	if (call->session != NULL && --call->session->calls == 0)
		mqtt_session_proceed(call->session);
	free(call);
}

#define FAILURE(text) STR("{\"error\":{\"description\":\"" text "\"}}")

/* Callbacks do not deliver, so the inbox stays as it is meanwhile. */
void
mqtt_take_replies(struct mqtt_broker *b)
{
	const struct mqtt_call *call;

	TAILQ_FOREACH(call, &b->calls_by_age, link) {
		if (mono_before(b->worker->now, call->deadline))
			break;
		queue_reply(b, call->id, FAILURE("timeout waiting for JetStream"));
	}
	if (b->inbox.len > 0) {
		for (struct rd in = rd_of(b->inbox.data, b->inbox.len); rd_left(&in) > 0;) {
			uint64_t id = rd_u64(&in);

			finish(b, id, rd_str32(&in));
		}
		consume(&b->inbox, b->inbox.len);
	}
	wheel_run(b->timers, b->worker->now, mqtt_session_timer, NULL);
}

/* ---- requests ---- */

/* Returns its id, or 0 without memory. */
static uint64_t
begin_call(struct mqtt_tenant *t, const struct mqtt_call *wanted)
{
	struct mqtt_broker *b = t->broker;
	struct mqtt_call *call = malloc(sizeof(*call));
	struct conn *c;

	if (call == NULL || id_table_put(&b->calls, ++b->last_call, call) != 0) {
		free(call);
		if (wanted->session != NULL)
			mqtt_session_fail(wanted->session, "request", "out of memory");
		if ((c = slots_find(&b->worker->conns, wanted->conn)) != NULL)
			conn_no_memory(c, REASON_READ_ERROR, "a JetStream request");
		return (0);
	}
	*call = *wanted;
	call->tenant = t;
	call->id = b->last_call;
	call->deadline = deadline(b->worker);
	TAILQ_INSERT_TAIL(&b->calls_by_age, call, link);
	if (call->session != NULL)
		call->session->calls++;
	return (call->id);
}

static struct str
reply_subject(const struct mqtt_broker *b, uint64_t call, char out[REPLY_MAX])
{
	char *end = stpcpy(stpcpy(stpcpy(out, MQTT_REPLIES), b->node), ".R.");

	return ((struct str){ out, (size_t)(end - out) + num_put_u64(end, call) });
}

void
mqtt_send(struct mqtt_tenant *t, const struct mqtt_request *r, const struct mqtt_call *call)
{
	struct mqtt_broker *b = t->broker;
	struct queued q = { .account = t->agent.account, .deadline = deadline(b->worker),
		.call = call == NULL ? 0 : begin_call(t, call), .subject_n = r->prefix.n + r->subject.n,
		.headers_n = r->headers.n, .body_n = r->headers.n + r->payload.n };
	char text[REPLY_MAX];
	struct str reply = q.call != 0 ? reply_subject(b, q.call, text) : r->reply;
	size_t most = q.subject_n + MSG_LINE_MAX(reply.n) + q.body_n + 2;
	uint8_t *room = buf_room(&b->outbox, sizeof(q) + most);
	struct wr out;

	if (room == NULL) {
		b->worker->stats.dropped++; /* and the call times out */
		return;
	}
	out = wr_of(room + sizeof(q), most);
	wr_bytes(&out, r->prefix.p, r->prefix.n);
	wr_bytes(&out, r->subject.p, r->subject.n);
	q.reply_n = reply.n;
	q.line_n = msg_line_write((char *)out.at, reply, q.headers_n, q.body_n);
	out.at += q.line_n;
	wr_bytes(&out, r->headers.p, r->headers.n);
	wr_bytes(&out, r->payload.p, r->payload.n);
	wr_bytes(&out, "\r\n", 2);
	memcpy(room, &q, sizeof(q));
	b->outbox.len += sizeof(q) + wr_len(&out);
}

void
mqtt_api(struct mqtt_tenant *t, const char *operation, const char *name, json_t *body,
    const struct mqtt_call *call)
{
	const char *domain = mqtt_options(t)->mqtt_js_domain;
	char prefix[512], *text = json_dumps(body, JSON_COMPACT);

	(void)snprintf(prefix, sizeof(prefix), "$JS.%s%sAPI.%s", domain, domain[0] != '\0' ? "." : "",
	    operation);
	/* An empty body must not stand in: a purge without its filter removes everything. */
	if (text != NULL)
		mqtt_send(t, &(struct mqtt_request){ .prefix = str_of(prefix), .subject = str_of(name),
		    .payload = str_of(text) }, call);
	else if (call != NULL)
		(void)begin_call(t, call);
	free(text);
	json_decref(body);
}

void
mqtt_get_last(struct mqtt_tenant *t, const char *stream, struct str prefix, struct str subject,
    const struct mqtt_call *call)
{
	mqtt_api(t, "STREAM.MSG.GET.", stream,
	    json_pack("{s:s%+%}", "last_by_subj", prefix.p, prefix.n, subject.p, subject.n), call);
}

void
mqtt_delete(struct mqtt_tenant *t, const char *stream, uint64_t seq, const struct mqtt_call *call)
{
	mqtt_api(t, "STREAM.MSG.DELETE.", stream,
	    json_pack("{s:I,s:b}", "seq", (json_int_t)seq, "no_erase", 1), call);
}

/* Returns the size of the record, or 0 if it has to wait. */
static size_t
send_one(struct mqtt_broker *b, const uint8_t *record)
{
	struct msg m = { .source = MSG_FROM_ACCOUNT, .joined = true };
	struct worker *w = b->worker;
	struct queued q;

	memcpy(&q, record, sizeof(q));
	m.subject = (struct str){ (const char *)record + sizeof(q), q.subject_n };
	m.line = (struct str){ m.subject.p + m.subject.n, q.line_n };
	m.reply = (struct str){ m.line.p + 1, q.reply_n };
	m.body = (struct str){ m.line.p + m.line.n, q.body_n };
	m.hdr = (uint32_t)q.headers_n;
	if (mono_before(w->now, q.deadline) && (w->congested || w->early != NULL ||
	    (w->roles_unready && deliver_must_wait(w, q.account, m.subject))))
		return (0);
	if (deliver(w, q.account, &m, NULL) == DELIVER_NOBODY && q.call != 0)
		queue_reply(b, q.call, FAILURE("JetStream is not available"));
	return (sizeof(q) + q.subject_n + q.line_n + q.body_n + 2);
}

/* A delivery may queue further requests, which must not move the one in work. */
void
mqtt_send_requests(struct mqtt_broker *b)
{
	struct buf queue = b->outbox;
	size_t at = 0, n;

	b->outbox = MQTT_BUF;
	while (at < queue.len && (n = send_one(b, queue.data + at)) > 0)
		at += n;
	b->blocked = at < queue.len;
	consume(&queue, at);
	if (b->outbox.len > 0 && buf_add_str(&queue, buf_str(&b->outbox)) != 0)
		b->worker->stats.dropped++;
	buf_free(&b->outbox);
	b->outbox = queue;
}

struct mono
mqtt_next_turn(const struct mqtt_broker *b)
{
	const struct mqtt_call *oldest = TAILQ_FIRST(&b->calls_by_age);
	struct mono when = { 0 };

	if (b->inbox.len > 0 || (b->outbox.len > 0 && !b->blocked))
		return (b->worker->now);
	if (b->blocked)
		return (mono_add_ms(b->worker->now, 1));
	if (!wheel_next(b->timers, &when) || (oldest != NULL && mono_before(oldest->deadline, when)))
		when = oldest != NULL ? oldest->deadline : (struct mono){ 0 };
	return (when);
}
