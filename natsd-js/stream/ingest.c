/*
 * A client's message on a subject of a stream, and the reply to it.
 */
#include "config.h"

#include <inttypes.h>

#include "common/base/num.h"
#include "common/text/header.h"
#include "natsd-js/batch/batch.h"
#include "natsd-js/stream/hold.h"

static void
send_nak(struct request *rq, const struct api_failure *why)
{
	struct buf *body = &rq->lane->scratch;
	struct str headers = STR_NONE;
	struct json_out j;

	if (rq->stream->config->no_ack)
		return;
	if (why->error == API_STREAM_TOO_MANY_REQUESTS)
		headers = STR("NATS/1.0 429 Too Many Requests\r\n\r\n");
	body->len = 0;
	json_begin(&j, body, 0);
	json_object_begin(&j);
	json_key(&j, "error");
	api_failure_write(&j, why);
	json_kstr(&j, "stream", rq->stream->name);
	json_ku64(&j, "seq", 0);
	json_object_end(&j);
	must(json_end(&j));
	request_reply(rq, headers, buf_str(body));
}

void
publish_nak(struct request *rq, const struct api_failure *why)
{
	/* The message may also have reached a newer leader, which stores it. */
	if (rq->msg.reply.n > 0)
		rq->stream->log->confirm_refusal(rq->stream);
	send_nak(rq, why);
}

static void
add_batch(struct buf *body, const struct pub_ack *ack)
{
	struct json_out j;

	must(buf_add_str(body, STR(",\"batch\":")));
	json_begin(&j, body, 0);
	json_str(&j, ack->batch);
	must(json_end(&j) | buf_addf(body, ",\"count\":%" PRIu64, ack->count));
}

void
publish_ack(const struct request *rq, const struct pub_ack *ack)
{
	const struct js_stream *s = rq->stream;
	struct buf *body = &rq->lane->scratch;
	char *at;

	if (s->config->no_ack || rq->msg.reply.n == 0)
		return;
	body->len = 0;
	at = must_have(buf_room(body, s->ack_head.n + 20));
	body->len = str_place(&at, s->ack_head).n;
	body->len += num_put_u64(at, ack->seq);
	if (ack->duplicate)
		must(buf_add_str(body, STR(",\"duplicate\": true")));
	if (ack->total.n > 0)
		must(buf_addf(body, ",\"val\":\"" STR_FMT "\"", STR_ARG(ack->total)));
	if (ack->batch.n > 0)
		add_batch(body, ack);
	must(buf_add_str(body, STR("}")));
	request_reply(rq, STR_NONE, buf_str(body));
}

static void
take_single(struct request *rq, struct publish *p)
{
	enum result r;
	uint64_t seq;

	p->proposed.reply = rq->msg.reply;
	p->rq = rq;
	if (request_defer(rq, r = publish_now(p)))
		return;
	if (r != RESULT_OK) {
		publish_nak(rq, &p->why);
		return;
	}
	if (p->duplicate == 0 && stream_is_replicated(p->stream))
		return; /* it is acknowledged when it is committed */
	seq = p->duplicate != 0 ? p->duplicate : p->proposed.m.seq;
	publish_ack(rq, &(struct pub_ack){ .seq = seq, .duplicate = p->duplicate != 0,
	    .total = p->total });
}

static void
take_batched(struct request *rq, struct publish *p, const struct store_message *m)
{
	if (!batch_is_fast(rq, p))
		batch_take_atomic(rq, p);
	else if (!publish_reads_wait(rq, m))
		batch_take_fast(rq, p);
}

static void
take(struct request *rq, void *arg)
{
	struct store_message m = { .subject = rq->msg.subject, .headers = rq->msg.headers,
		.payload = rq->msg.payload };
	struct publish p;

	(void)arg;
	m.journalled = rq->crowds && m.payload.n <= STORE_SLACK_BYTES; /* its block would cost the commit a second sync */
	publish_begin(&p, rq->stream, FROM_CLIENT, &m);
	if (!hold_is_own(rq) && !publish_awaits_readers(rq, p.h->rollup.n > 0) && rq->stream->log->defers(&p))
		rq->result = WAIT_PEER;
	if (!request_is_deferred(rq) && (batch_is_fast(rq, &p) || p.h->batch_id.n > 0))
		take_batched(rq, &p, &m);
	else if (!request_is_deferred(rq))
		take_single(rq, &p);
	publish_end(&p);
}

static bool
is_trace_only(struct str headers)
{
	struct str value = header_get(headers, STR("Nats-Trace-Only"));

	return (str_eq(value, STR("1")) || str_eq_fold(value, STR("true")) || str_eq_fold(value, STR("on")));
}

/* A message of a batch is decided with its batch, later. */
static void
dry_run(struct request *rq, const struct hub_request *from)
{
	struct store_message m = { .subject = rq->msg.subject, .headers = rq->msg.headers,
		.payload = rq->msg.payload };
	struct frame_traced f = { .token = rq->msg.tail.serial, .stream = rq->stream->name };
	struct publish p;

	publish_begin(&p, rq->stream, FROM_CLIENT, &m);
	if (p.h->batch_id.n != 0 || batch_is_fast(rq, &p)) {
		if (is_trace_only(m.headers))
			f.error = STR("batch publish does not support trace-only messages");
	} else {
		if (publish_decide(&p) != RESULT_OK)
			f.error = str_of(p.why.text);
		else if (p.duplicate != 0)
			f.error = STR("msgid is duplicate");
		else
			f.subject = p.proposed.m.subject;
		f.no_interest = p.proposed.skipped;
	}
	hub_traced(from, &f);
	publish_end(&p);
}

static void
route(struct request *rq)
{
	/* The commit of an atomic batch stores more than it brings, against shared limits. */
	bool may_commit = rq->msg.headers.n > 0 && rq->stream->config->allow_atomic;

	rq->kind = may_commit ? REQUEST_INGEST : REQUEST_INGEST | REQUEST_LOCAL;
}

const struct endpoint_ops publish_endpoint = { .route = route, .take = take, .refuse = send_nak,
	.dry_run = dry_run };
