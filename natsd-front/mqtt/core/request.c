#include "config.h"

#include "natsd-front/mqtt/core/request.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/num.h"
#include "common/subject/subject.h"
#include "natsd-front/mqtt/core/device.h"
#include "natsd-front/mqtt/core/domain.h"
#include "natsd-front/mqtt/core/env.h"

#define TIMEOUT_NS (5 * NS_PER_S)
#define RETRY_MS 50	/* wait before retrying a request that reached no subscriber */
#define SILENCE_MS 1000 /* wait for a reply before an idempotent request is sent again */
#define DELAY_MS 250
#define SHORT_ACK_TOKENS 9u /* $JS.ACK.<stream>.<consumer>.<attempt>.<seq>.<number>.<time>.<pending> */
#define REPLY_MAX 64
#define KEPT_BYTES (1u << 20) /* an empty queue keeps its buffer up to this size */

/* Heads a request in broker->outbox; the subject, the rest of the MSG line, body and CR LF
 * follow. */
struct queued {
	struct account *account;
	uint64_t call; /* id of the call that awaits the reply; 0: none */
	struct mono deadline;
	size_t subject_n, reply_n, line_n, headers_n, body_n;
};

static size_t
record_size(const uint8_t *record)
{
	struct queued q;

	memcpy(&q, record, sizeof(q));
	return (sizeof(q) + q.subject_n + q.line_n + q.body_n + 2);
}

static struct mono
deadline(const struct mqtt_broker *b)
{
	int64_t ns = b->options->mqtt_js_api_timeout;

	return (mono_add_ns(b->now, ns > 0 ? ns : TIMEOUT_NS));
}

static void
consume(struct buf *queue, size_t n)
{
	if (n > 0)
		buf_drop_front(queue, n);
	if (queue->len == 0 && queue->size > KEPT_BYTES)
		buf_free(queue);
}

static void
drop_kept(struct mqtt_call *call)
{
	if (call->kept == NULL)
		return;
	call->tenant->broker->kept_bytes -= record_size(call->kept);
	if (!call->repeatable)
		call->tenant->held--;
	free(call->kept);
	call->kept = NULL;
}

static void
call_free(struct mqtt_call *call)
{
	drop_kept(call);
	mqtt_resend_forget(call->tenant->broker, &call->sent);
	mqtt_overwrite_end(call->tenant->broker, &call->overwrite, false);
	call->tenant->broker->brief_waits -= call->brief;
	mqtt_context_release(call->context);
	free(call);
}

void
mqtt_requests_cancel(struct mqtt_broker *b)
{
	struct mqtt_call *call;

	for (size_t at = 0; (call = id_table_next(&b->calls, &at)) != NULL;)
		call_free(call);
	id_table_free(&b->calls);
	TAILQ_INIT(&b->calls_by_age);
}

struct mqtt_device *
mqtt_call_device(const struct mqtt_call *call)
{
	struct mqtt_device *d = id_table_get(&call->tenant->broker->devices, call->device);

	return (d == NULL || mqtt_is_closing(d) ? NULL : d);
}

/* ---- replies ---- */

/* Parses the reply subject of a consumer's message; false if it is none.  The longer form of a
 * $JS.ACK subject has a domain and an account before the stream. */
bool
mqtt_delivery_of(struct str reply, struct mqtt_delivery *out)
{
	uint64_t *const numbers[] = { &out->attempt, &out->seq, &out->number };

	if (!str_starts(reply, STR("$JS.ACK.")))
		return (false);
	for (int skip = subject_tokens(reply) > SHORT_ACK_TOKENS ? 5 : 3; skip > 0; skip--)
		(void)str_cut(&reply, '.');
	out->consumer = str_cut(&reply, '.');
	for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
		if (num_parse_u64(str_cut(&reply, '.'), 0, UINT64_MAX, numbers[i]) != 0)
			return (false);
	return (out->attempt > 0 && out->seq > 0);
}

/* Appends the reply to request `id` to the queue.  Without memory it is dropped, and the request
 * times out. */
static void
add_reply(struct buf *queue, uint64_t id, struct str text)
{
	size_t size = sizeof(uint64_t) + sizeof(uint32_t) + text.n;
	uint8_t *room = buf_room(queue, size);
	struct wr out;

	if (room == NULL)
		return;
	out = wr_of(room, size);
	wr_u64(&out, id);
	wr_str32(&out, text);
	queue->len += size;
}

static void
queue_reply(struct mqtt_broker *b, uint64_t id, struct str text)
{
	add_reply(&b->inbox, id, text);
}

void
mqtt_reply_arrived(void *tenant, const struct msg *m)
{
	struct mqtt_tenant *t = tenant;
	struct str to = msg_to(m);
	const char *dot = memrchr(to.p, '.', to.n);
	const struct mqtt_call *call;
	uint64_t id;

	if (dot == NULL ||
	    num_parse_u64((struct str){ dot + 1, (size_t)(to.p + to.n - dot - 1) }, 1, UINT64_MAX, &id) != 0)
		return;
	call = id_table_get(&t->broker->calls, id);
	if (call == NULL || call->tenant != t)
		return;
	if (call->take != NULL) {
		if (call->take(call, m))
			queue_reply(t->broker, id, STR(""));
	} else if (m->hdr == 0 || m->body.n > m->hdr) { /* a status without a body is ignored */
		queue_reply(t->broker, id, (struct str){ m->body.p + m->hdr, m->body.n - m->hdr });
	}
}

static struct mqtt_reply
parse_reply(const struct mqtt_call *call, struct str text, struct err *why)
{
	struct mqtt_reply r = { .error = NULL };
	struct json_value error, name, value;

	if ((call->unparsed && str_starts(text, STR("{\"stream\":"))) ||
	    (call->confirms && text.n == 0))
		return (r);
	r.json = pick_document(text);
	error = pick(r.json, "error");
	if (error.text.n == 0 && pick_next_member(r.json, &(size_t){ 0 }, &name, &value))
		return (r);
	r.code = (int64_t)mqtt_json_number(error, "err_code");
	r.error = mqtt_json_text(call->tenant, error, "description").p;
	if (r.error[0] == '\0')
		r.error = "invalid JetStream response";
	if (r.code != 0) {
		(void)err_set(why, "(%lld) %s", (long long)r.code, r.error);
		r.error = why->text;
	}
	return (r);
}

/* Whether a publish acknowledgement is from another JetStream domain, which stores the message too
 * across a leaf connection.  It says nothing about our streams, which may be cut off. */
static bool
is_foreign_ack(struct mqtt_tenant *t, struct str text)
{
	const struct str key = STR(",\"domain\":\"");
	struct str domain = STR("");
	const char *at;

	if (!mqtt_has_peers(t) || !str_starts(text, STR("{\"stream\":")))
		return (false);
	if ((at = memmem(text.p, text.n, key.p, key.n)) != NULL) {
		text = (struct str){ at + key.n, text.n - (size_t)(at - text.p) - key.n };
		domain = str_cut(&text, '"');
	}
	return (!str_eq(domain, mqtt_acks_domain(t)) && mqtt_domain_is_certain(t));
}

/* Notes from a STREAM.INFO reply which JetStream domain holds the MQTT streams. */
static void
on_domain(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct mqtt_tenant *t = call->tenant;

	if (r->error == NULL) {
		free(t->domain);
		t->domain = strdup(mqtt_json_text(t, r->json, "domain").p);
	}
	t->domain_state = MQTT_DOMAIN_KNOWN;
	t->broker->has_new_domain = true;
}

void
mqtt_ask_domain(struct mqtt_tenant *t)
{
	size_t calls = t->broker->calls.count;

	if (t->domain_state != MQTT_DOMAIN_ASSUMED)
		return;
	mqtt_api(t, "STREAM.INFO.", "$MQTT_sess", MQTT_NO_BODY,
	    &(struct mqtt_call){ .done = on_domain, .background = true });
	if (t->broker->calls.count != calls)
		t->domain_state = MQTT_DOMAIN_ASKED;
}

/* Keeps a publish acknowledgement from an unexpected JetStream domain, and asks JetStream which
 * domain really holds the MQTT streams.  The answer decides whether it counts. */
static void
set_aside(struct mqtt_tenant *t, uint64_t id, struct str text)
{
	mqtt_ask_domain(t);
	if (t->domain_state == MQTT_DOMAIN_ASKED)
		add_reply(&t->broker->unplaced, id, text);
}

static void
finish(struct mqtt_broker *b, uint64_t id, struct str text, void (*finished)(const struct mqtt_call *))
{
	struct mqtt_call *call = id_table_get(&b->calls, id);
	struct mqtt_reply r;
	struct err why;

	if (call == NULL)
		return;
	if (is_foreign_ack(call->tenant, text)) {
		set_aside(call->tenant, id, text);
		return;
	}
	r = parse_reply(call, text, &why);
	if (r.code == MQTT_JS_NO_LEADER && (call->kept != NULL || call->sent.record != NULL))
		return;
	if (call->resendable && !mqtt_resend_accept_reply(mqtt_call_device(call), &call->sent, r.error == NULL))
		return;
	id_table_remove(&b->calls, id);
	TAILQ_REMOVE(&b->calls_by_age, call, link);
	mqtt_overwrite_end(b, &call->overwrite, r.error == NULL);
	if (call->done != NULL)
		call->done(call, &r);
	if (call->session != NULL && b->scratch.failed)
		mqtt_session_fail(call->session, "reply", "out of memory");
	if (call->session != NULL)
		call->session->calls--;
	finished(call);
	call_free(call);
}

#define FAILURE(text) STR("{\"error\":{\"description\":\"" text "\"}}")

/* Runs the callbacks of the requests that are answered or have timed out.  The callbacks deliver no
 * messages, so no reply is added to b->inbox while it is read. */
void
mqtt_requests_finish(struct mqtt_broker *b, void (*finished)(const struct mqtt_call *))
{
	const struct mqtt_call *call;

	TAILQ_FOREACH(call, &b->calls_by_age, link) {
		if (mono_before(b->now, call->deadline))
			break;
		queue_reply(b, call->id, FAILURE("timeout waiting for JetStream"));
	}
	if (b->inbox.len > 0) {
		for (struct rd in = rd_of(b->inbox.data, b->inbox.len); rd_left(&in) > 0;) {
			uint64_t id = rd_u64(&in);

			arena_free(&b->scratch);
			finish(b, id, rd_str32(&in), finished);
		}
		consume(&b->inbox, b->inbox.len);
	}
	if (b->has_new_domain && b->unplaced.len > 0) {
		(void)buf_add_str(&b->inbox, buf_str(&b->unplaced));
		buf_free(&b->unplaced);
	}
	b->has_new_domain = false;
}

/* ---- requests ---- */

/* Registers a copy of the call.  Returns its id, or 0 without memory. */
static uint64_t
begin_call(struct mqtt_tenant *t, const struct mqtt_call *wanted)
{
	struct mqtt_broker *b = t->broker;
	struct mqtt_call *call = malloc(sizeof(*call));
	struct mqtt_device *d;

	if (call == NULL || id_table_put(&b->calls, ++b->last_call, call) != 0) {
		free(call);
		if (wanted->session != NULL)
			mqtt_session_fail(wanted->session, "request", "out of memory");
		if ((d = id_table_get(&b->devices, wanted->device)) != NULL)
			mqtt_close_no_memory(d, "a JetStream request");
		return (0);
	}
	*call = *wanted;
	if (call->context != NULL)
		call->context->references++;
	call->tenant = t;
	call->id = b->last_call;
	call->deadline = deadline(b);
	TAILQ_INSERT_TAIL(&b->calls_by_age, call, link);
	b->brief_waits += call->brief;
	if (call->session != NULL)
		call->session->calls++;
	return (call->id);
}

void
mqtt_wake(struct mqtt_session *s)
{
	queue_reply(s->tenant->broker,
	    begin_call(s->tenant, &(struct mqtt_call){ .session = s, .confirms = true }), STR(""));
}

void
mqtt_wait(struct mqtt_tenant *t, const struct mqtt_call *call)
{
	(void)begin_call(t, call);
}

static struct str
reply_subject(const struct mqtt_broker *b, const struct mqtt_call *call, uint64_t id,
    char out[REPLY_MAX])
{
	char *end = stpcpy(stpcpy(out, MQTT_REPLIES), b->name);

	end = call->saves && call->session != NULL ? stpcpy(stpcpy(end, ".SP."), call->session->hash) : stpcpy(end, ".R");
	*end++ = '.';
	return ((struct str){ out, (size_t)(end - out) + num_put_u64(end, id) });
}

static void
enqueue(struct mqtt_broker *b, struct account *account, const struct mqtt_request *r,
    struct str reply, uint64_t call)
{
	struct queued q = { .account = account, .deadline = deadline(b), .call = call,
		.subject_n = r->prefix.n + r->subject.n, .headers_n = r->headers.n,
		.body_n = r->headers.n + r->payload.n };
	size_t most = q.subject_n + MSG_LINE_MAX(reply.n) + q.body_n + 2;
	uint8_t *room = buf_room(&b->outbox, sizeof(q) + most);
	struct wr out;

	if (room == NULL) {
		mqtt_count_lost(b); /* the request's call, if it has one, will time out */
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
mqtt_send(struct mqtt_tenant *t, const struct mqtt_request *r, const struct mqtt_call *call)
{
	uint64_t id = call == NULL ? 0 : begin_call(t, call);
	char text[REPLY_MAX];

	enqueue(t->broker, t->account, r,
	    id != 0 ? reply_subject(t->broker, call, id, text) : r->reply, id);
}

/* Gives a retained message the version that orders it within its topic, and makes it the next
 * request's id.  After a hand-over, the next front finds that id in the reply subject. */
static struct mqtt_overwrite
new_version(struct mqtt_tenant *t, const struct mqtt_request *r)
{
	struct mqtt_version version = t->broker->env->retaining(t, mqtt_join(t, r->prefix, r->subject));

	t->broker->last_call = version.number - 1;
	if (t->broker->scratch.failed) /* mqtt_join() has failed, so the topic is unknown */
		version.number = 0;
	return ((struct mqtt_overwrite){ .version = version });
}

void
mqtt_send_retained(struct mqtt_tenant *t, const struct mqtt_request *r, const struct mqtt_call *wanted)
{
	struct mqtt_call call = *wanted;

	call.overwrite = new_version(t, r);
	mqtt_send(t, r, &call);
}

/* Restores the version of a retained message that the previous front had queued for JetStream, so
 * that it keeps its order.  New messages get higher versions. */
static struct mqtt_overwrite
inherit_version(struct mqtt_tenant *t, const struct mqtt_request *r, struct str former_id)
{
	struct mqtt_overwrite o;
	uint64_t former = 0;

	(void)num_parse_u64(former_id, 1, INT64_MAX, &former);
	if (former > t->broker->last_call)
		t->broker->last_call = former;
	o = new_version(t, r);
	if (former != 0 && o.version.number != 0)
		o.version.number = former;
	mqtt_overwrite_note_waiting(t->broker, &o);
	return (o);
}

/*
 * Queues a request that the previous front had not sent.  Only the request id at the end of the
 * reply subject is replaced, since other servers read from the rest which session is being stored.
 * A $JS.ACK is sent without awaiting a reply, since the restored delivery repeats the
 * acknowledgement if necessary.
 */
void
mqtt_send_inherited(struct mqtt_tenant *t, const struct mqtt_request *r, bool is_retained)
{
	struct mqtt_call call = { .resumable = true };
	char text[2 * REPLY_MAX], *number;
	uint64_t id;

	if (!str_starts(r->reply, STR(MQTT_REPLIES)) || r->reply.n >= REPLY_MAX || str_starts(r->subject, STR("$JS.ACK."))) {
		mqtt_send(t, r, NULL);
		return;
	}
	str_terminate(text, sizeof(text), r->reply);
	number = strrchr(text, '.') + 1;
	if (is_retained)
		call.overwrite = inherit_version(t, r, str_of(number));
	if ((id = begin_call(t, &call)) == 0)
		mqtt_overwrite_end(t->broker, &call.overwrite, false);
	enqueue(t->broker, t->account, r, (struct str){ text, (size_t)(number - text) + num_put_u64(number, id) }, id);
}

void
mqtt_post(struct mqtt_broker *b, struct account *account, const struct mqtt_request *r)
{
	enqueue(b, account, r, STR_NONE, 0);
}

void
mqtt_api(struct mqtt_tenant *t, const char *operation, const char *name, struct str body,
    const struct mqtt_call *wanted)
{
	struct mqtt_call call = wanted != NULL ? *wanted : (struct mqtt_call){ .done = NULL };
	struct str domain = mqtt_api_domain(t);
	char prefix[512];

	call.repeatable = strcmp(operation, MQTT_PURGE) != 0 && call.take == NULL;
	(void)snprintf(prefix, sizeof(prefix), "$JS." STR_FMT "%sAPI.%s", STR_ARG(domain),
	    domain.n > 0 ? "." : "", operation);
	/* If memory ran out while the body was built, send nothing and let the request time out.
	 * An incomplete body is dangerous: a purge without its filter removes all messages. */
	if (body.n > 0 && !t->broker->scratch.failed)
		mqtt_send(t, &(struct mqtt_request){ .prefix = str_of(prefix), .subject = str_of(name),
		    .payload = body }, &call);
	else
		(void)begin_call(t, &call);
}

/* ---- sending ---- */

static struct msg
message_in(const uint8_t *record, struct queued *q)
{
	struct msg m = { .source = MSG_FROM_ACCOUNT, .joined = true };

	memcpy(q, record, sizeof(*q));
	m.subject = (struct str){ (const char *)record + sizeof(*q), q->subject_n };
	m.line = (struct str){ m.subject.p + m.subject.n, q->line_n };
	m.reply = (struct str){ m.line.p + 1, q->reply_n };
	m.body = (struct str){ m.line.p + m.line.n, q->body_n };
	m.hdr = (uint32_t)q->headers_n;
	return (m);
}

/* Tries to publish a queued request, with the subject mappings of `mapper` unless that is NULL. */
static enum mqtt_outcome
attempt(struct mqtt_broker *b, const uint8_t *record, struct mqtt_tenant *mapper)
{
	struct queued q;
	struct msg m = message_in(record, &q);

	if (mapper != NULL && (m.subject = mqtt_tenant_map(mapper, m.subject)).n == 0)
		return (MQTT_REACHED_NOBODY);
	return (b->env->publish(b, q.account, &m, mono_before(b->now, q.deadline)));
}

/* Keeps a copy of the request, to send it after wait_ms.  Without memory the call times out. */
static void
keep(struct mqtt_call *call, const uint8_t *record, int64_t wait_ms)
{
	struct mqtt_broker *b = call->tenant->broker;
	size_t size = record_size(record);

	call->retry_at = mono_add_ms(b->now, wait_ms);
	if (call->kept != NULL || (call->kept = malloc(size)) == NULL)
		return;
	memcpy(call->kept, record, size);
	b->kept_bytes += size;
	if (!call->repeatable)
		call->tenant->held++;
}

/* Whether the request may be sent now.  False for a retained message that a newer one has replaced,
 * or that must wait for the reply to another on its topic. */
static bool
has_its_turn(struct mqtt_call *call, const uint8_t *record)
{
	enum mqtt_turn turn = mqtt_overwrite_begin(call->tenant->broker, &call->overwrite);

	if (turn == MQTT_TURN_WAIT)
		keep(call, record, 0);
	if (turn == MQTT_TURN_REPLACED) {
		drop_kept(call);
		call->confirms = true;
		queue_reply(call->tenant->broker, call->id, STR(""));
	}
	return (turn == MQTT_TURN_SEND);
}

static enum mqtt_outcome
attempt_call(struct mqtt_call *call, const uint8_t *record)
{
	enum mqtt_outcome outcome = attempt(call->tenant->broker, record, call->tenant);

	if (outcome != MQTT_SENT)
		mqtt_overwrite_unsent(call->tenant->broker, &call->overwrite);
	return (outcome);
}

/* Sends the request, and keeps a copy if it may need a retry.  Returns false if natsd-js cannot
 * take the request now, so that later requests must wait too. */
static bool
send_and_keep(struct mqtt_call *call, const uint8_t *record)
{
	enum mqtt_outcome outcome;

	if (!has_its_turn(call, record))
		return (true);
	if ((outcome = attempt_call(call, record)) == MQTT_SENT && call->resendable) {
		mqtt_resend_note(call->tenant->broker, &call->sent, record, record_size(record));
		/* Track the order of QoS 1 messages (seq is 0), so that one that is stored ahead of
		 * the client's earlier ones is sent again after them.  That cannot work for QoS 2,
		 * whose second copy the stream drops as a duplicate. */
		if (call->seq == 0)
			mqtt_resend_rank(mqtt_call_device(call), &call->sent);
	}
	if (outcome == MQTT_REACHED_NOBODY)
		keep(call, record, 0);
	else if (outcome == MQTT_SENT && call->repeatable)
		keep(call, record, SILENCE_MS);
	else if (outcome == MQTT_SENT)
		drop_kept(call);
	return (outcome != MQTT_MUST_WAIT);
}

static bool
send_among_peers(struct mqtt_call *call, const uint8_t *record)
{
	if (call->delayed)
		keep(call, record, DELAY_MS);
	else if (!call->repeatable && call->tenant->held > 0)
		keep(call, record, 0);
	else
		return (send_and_keep(call, record));
	return (true);
}

static bool
send_one(struct mqtt_broker *b, const uint8_t *record)
{
	struct mqtt_call *call;
	enum mqtt_outcome outcome;
	struct queued q;

	memcpy(&q, record, sizeof(q));
	if (q.call != 0)
		b->sending = q.call;
	call = id_table_get(&b->calls, q.call);
	if (call != NULL && mqtt_has_peers(call->tenant))
		return (send_among_peers(call, record));
	if (call != NULL && !has_its_turn(call, record))
		return (true);
	outcome = call != NULL ? attempt_call(call, record) : attempt(b, record, NULL);
	if (outcome == MQTT_REACHED_NOBODY && call != NULL)
		queue_reply(b, q.call, FAILURE("JetStream is not available"));
	return (outcome != MQTT_MUST_WAIT);
}

static void
on_leader_known(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	if (r->error == NULL)
		mqtt_resend_take_info(call->tenant, r->json);
}

/* Sends an unanswered message again if the stream's leader has changed.  Nothing is resent for a
 * client that has left: it may have reconnected and sent newer messages. */
static void
resend_if_due(struct mqtt_call *call)
{
	struct mqtt_device *d = mqtt_call_device(call);
	enum mqtt_resend_step step;

	if (call->device != 0 && d == NULL)
		return;
	step = mqtt_resend_step(call->tenant, d, &call->sent);
	if (step == MQTT_RESEND_ASK)
		mqtt_api(call->tenant, "STREAM.INFO.", "$MQTT_msgs", MQTT_NO_BODY,
		    &(struct mqtt_call){ .done = on_leader_known, .background = true, .resumable = true });
	else if (step == MQTT_RESEND_NOW && attempt_call(call, call->sent.record) == MQTT_SENT)
		mqtt_resend_done(call->tenant->broker, d, &call->sent);
}

static void
retry(struct mqtt_broker *b)
{
	struct mono now = b->now;
	struct mqtt_call *call;

	if (mono_before(now, b->retry_at))
		return;
	b->retry_at = mono_add_ms(now, RETRY_MS);
	TAILQ_FOREACH(call, &b->calls_by_age, link) {
		if (call->brief)
			queue_reply(b, call->id, STR(""));
		else if (call->kept != NULL && !mono_before(now, call->retry_at) &&
		    !send_and_keep(call, call->kept))
			break;
		else
			resend_if_due(call);
	}
}

/* Sends the queued requests until one has to wait for natsd-js.  Requests that are queued meanwhile
 * go to a new buffer, so that the one being read is not reallocated. */
static void
send_outbox(struct mqtt_broker *b)
{
	struct buf queue = b->outbox;
	size_t at = 0;

	b->outbox = MQTT_BUF;
	b->sending = 1;
	while (at < queue.len && send_one(b, queue.data + at))
		at += record_size(queue.data + at);
	b->sending = 0;
	b->blocked = at < queue.len;
	consume(&queue, at);
	if (b->outbox.len > 0 && buf_add_str(&queue, buf_str(&b->outbox)) != 0)
		mqtt_count_lost(b);
	buf_free(&b->outbox);
	b->outbox = queue;
}

bool
mqtt_requests_are_drained(const struct mqtt_broker *b)
{
	const struct mqtt_call *call;

	TAILQ_FOREACH(call, &b->calls_by_age, link)
		if (!call->background)
			return (false);
	return (b->outbox.len == 0);
}

static void
note_waiting(struct mqtt_broker *b)
{
	struct mqtt_call *call;

	TAILQ_FOREACH_REVERSE(call, &b->calls_by_age, mqtt_calls, link) {
		if (call->id <= b->last_waiting)
			break;
		mqtt_overwrite_note_waiting(b, &call->overwrite);
	}
	b->last_waiting = b->last_call;
}

static bool
needs_retries(const struct mqtt_broker *b)
{
	return (b->kept_bytes > 0 || b->sent_bytes > 0 || b->brief_waits > 0);
}

void
mqtt_requests_flush(struct mqtt_broker *b)
{
	if (needs_retries(b))
		retry(b);
	if (b->outbox.len > 0)
		send_outbox(b);
	if (b->blocked || b->kept_bytes > 0)
		note_waiting(b);
	arena_free(&b->scratch);
}

struct mono
mqtt_requests_due(const struct mqtt_broker *b)
{
	const struct mqtt_call *oldest = TAILQ_FIRST(&b->calls_by_age);

	if (b->inbox.len > 0 || (b->outbox.len > 0 && !b->blocked))
		return (b->now);
	if (b->blocked)
		return (mono_add_ms(b->now, 1));
	if (oldest == NULL)
		return ((struct mono){ 0 });
	if (needs_retries(b) && mono_before(b->retry_at, oldest->deadline))
		return (b->retry_at);
	return (oldest->deadline);
}

static void
show(const uint8_t *record, mqtt_request_fn *fn, void *ctx)
{
	struct queued q;
	struct msg m = message_in(record, &q);

	fn(ctx, q.account, &(struct mqtt_request){ .subject = m.subject, .reply = m.reply,
	    .headers = { m.body.p, m.hdr }, .payload = { m.body.p + m.hdr, m.body.n - m.hdr } });
}

/* Calls fn for each unsent request, oldest first.  Messages that wait for a stream leader come
 * first, since they are older than b->outbox. */
void
mqtt_requests_each(const struct mqtt_broker *b, mqtt_request_fn *fn, void *ctx)
{
	const struct mqtt_call *call;

	TAILQ_FOREACH(call, &b->calls_by_age, link)
		if (call->kept != NULL && !call->repeatable)
			show(call->kept, fn, ctx);
	for (size_t at = 0; at < b->outbox.len; at += record_size(b->outbox.data + at))
		show(b->outbox.data + at, fn, ctx);
}
