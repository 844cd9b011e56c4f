/*
 * Fast batches.  The reply subject of each message says where it belongs:
 *
 *	<inbox>.<id>.<flow>.<ok|fail>.<sequence>.<operation>.$FI
 *
 * flow: the most messages between two acknowledgements.  ok: gaps and refusals do not end the batch.
 */
#include "config.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/num.h"
#include "natsd-js/api/api_fields.h"
#include "natsd-js/batch/batch.h"

#define FLOW_DEFAULT 10u
#define FLOW_SHARED 500u /* unacknowledged messages, divided among the batches of a stream */

enum operation { OP_START, OP_APPEND, OP_COMMIT, OP_COMMIT_EMPTY, OP_PING };

struct fast {
	struct request *rq;
	struct publish *p;
	struct batch *b;
	struct str id;
	uint64_t flow, seq, operation;
	bool tolerant;
};

/* ---- the reply subject ---- */

struct request_info {
	struct str reply;
};
static const struct json_field info_fields[] = { ALWAYS(request_info, STR, reply) };
static const struct json_record info_record = JSON_RECORD("ClientInfo", info_fields);

/* A service import has replaced the reply, and passes the publisher's on in a header. */
static struct str
original_reply(const struct request *rq, struct publish *p)
{
	struct request_info info = { .reply = rq->msg.reply };
	char why[JSON_RECORD_WHY_MAX];

	if (p->h->request_info.n > 0)
		(void)json_record_take(p->h->request_info, &info_record, &info, &p->memory, false, why);
	return (info.reply);
}

bool
batch_is_fast(const struct request *rq, struct publish *p)
{
	struct str reply = original_reply(rq, p);

	return (reply.n > 4 && memcmp(reply.p + reply.n - 4, ".$FI", 4) == 0);
}

/* Empty: there is no dot left. */
static struct str
cut_last_token(struct str *subject)
{
	const char *dot = memrchr(subject->p, '.', subject->n), *end = subject->p + subject->n;

	if (dot == NULL)
		return (STR_NONE);
	subject->n = (size_t)(dot - subject->p);
	return ((struct str){ dot + 1, (size_t)(end - dot) - 1 });
}

static bool
read_reply(struct fast *f)
{
	struct str reply = original_reply(f->rq, f->p), mode;

	(void)cut_last_token(&reply);
	if (num_parse_u64(cut_last_token(&reply), OP_START, OP_PING, &f->operation) != 0 ||
	    num_parse_u64(cut_last_token(&reply), 1, UINT64_MAX - 1, &f->seq) != 0)
		return (false);
	mode = cut_last_token(&reply);
	f->tolerant = str_eq(mode, STR("ok"));
	if (num_parse_u64(cut_last_token(&reply), 1, INT64_MAX, &f->flow) != 0)
		f->flow = FLOW_DEFAULT;
	f->id = cut_last_token(&reply);
	if (f->id.n == 0 || (!f->tolerant && !str_eq(mode, STR("fail"))))
		return (false);
	if (f->operation == OP_COMMIT || f->operation == OP_PING)
		return (true);
	return ((f->operation == OP_START) == (f->seq == 1));
}

/* ---- to the publisher ---- */

static void
tell(const struct fast *f, const char *type, const char *first, uint64_t a, const char *second,
    uint64_t b)
{
	char text[128];

	(void)snprintf(text, sizeof(text), "{\"type\":\"%s\",\"%s\":%" PRIu64 ",\"%s\":%" PRIu64 "}",
	    type, first, a, second, b);
	if (!f->rq->stream->config->no_ack)
		request_reply(f->rq, STR_NONE, str_of(text));
}

static void
tell_flow(const struct fast *f)
{
	tell(f, "ack", "seq", f->b->progress.acked, "msgs", f->b->progress.spacing);
}

static void
tell_gap(const struct fast *f, uint64_t received)
{
	tell(f, "gap", "last_seq", f->b->progress.count + 1, "seq", received);
}

static void
tell_error(const struct fast *f)
{
	struct buf *body = &f->rq->lane->scratch;
	struct json_out j;

	body->len = 0;
	json_begin(&j, body, 0);
	json_object_begin(&j);
	json_kstr(&j, "type", STR("err"));
	json_ku64(&j, "seq", f->seq);
	json_key(&j, "error");
	api_failure_write(&j, &f->p->why);
	json_object_end(&j);
	must(json_end(&j));
	request_reply(f->rq, STR_NONE, buf_str(body));
}

static void
finish(const struct fast *f)
{
	const struct batch_progress *at = &f->b->progress;
	bool duplicate = f->p->duplicate != 0 && f->seq == 1 && !f->tolerant;

	publish_ack(f->rq, &(struct pub_ack){ .seq = duplicate ? f->p->duplicate : at->stored_seq,
	    .duplicate = duplicate, .batch = f->id, .count = at->count });
	batch_close(f->b);
}

/* Doubles or halves the spacing towards the batch's share.  false: no acknowledgement is due. */
static bool
advance_flow(const struct fast *f)
{
	uint64_t share = FLOW_SHARED / f->rq->stream->batches[BATCH_FAST].count;
	struct batch_progress *at = &f->b->progress;

	if (at->count - at->acked < at->spacing)
		return (false);
	at->acked = at->count - (at->count - at->acked) % at->spacing;
	share = share == 0 ? 1 : share < f->flow ? share : f->flow;
	if (at->spacing * 2 < share)
		at->spacing *= 2;
	else
		at->spacing = at->spacing / 2 > share ? at->spacing / 2 : share;
	return (true);
}

/* ---- operations ---- */

static void
ping(const struct fast *f)
{
	if (f->seq > f->b->progress.count) {
		tell_gap(f, f->seq + 1);
		if (!f->tolerant) {
			finish(f);
			return;
		}
		f->b->progress.count = f->seq;
		(void)advance_flow(f);
	}
	tell_flow(f);
}

static void
refused(const struct fast *f)
{
	if (f->seq == 1 && !f->tolerant) {
		publish_nak(f->rq, &f->p->why);
		batch_close(f->b);
		return;
	}
	f->rq->stream->log->confirm_refusal(f->rq->stream); /* as in publish_nak() */
	tell_error(f);
	if (f->tolerant && f->operation != OP_COMMIT)
		f->b->progress.count = f->seq;
	else
		finish(f);
}

static void
store(const struct fast *f)
{
	struct batch_progress *at = &f->b->progress;
	enum result r = publish_decide(f->p);

	if (request_defer(f->rq, r))
		return;
	if (f->operation == OP_START)
		tell_flow(f);
	if (r == RESULT_OK && request_defer(f->rq, r = publish_propose(f->p)))
		return;
	if (r != RESULT_OK) {
		refused(f);
		return;
	}
	at->count = f->seq;
	if (f->p->duplicate == 0)
		at->stored_seq = f->p->proposed.m.seq;
	if (f->operation == OP_COMMIT)
		finish(f);
	else if (advance_flow(f))
		tell_flow(f);
}

static void
append(const struct fast *f)
{
	struct batch_progress *at = &f->b->progress;

	if (f->seq != at->count + 1)
		tell_gap(f, f->seq);
	if (f->tolerant && f->seq > at->count)
		at->count = f->seq - 1;
	if (f->seq != at->count + 1 || f->operation == OP_COMMIT_EMPTY)
		finish(f);
	else
		store(f);
}

static int
find_or_open(struct fast *f)
{
	struct js_stream *s = f->rq->stream;

	/* The account's limit is an error of the message, and is found again there. */
	if (publish_admissible(f->p) != 0 && f->p->why.error != API_ACCOUNT_RESOURCES_EXCEEDED)
		return (-1);
	if (!s->config->allow_batched)
		return (publish_refuse(f->p, API_BATCH_PUBLISH_DISABLED));
	if (!read_reply(f))
		return (publish_refuse(f->p, API_BATCH_PUBLISH_INVALID_PATTERN));
	if (f->id.n > BATCH_ID_MAX)
		return (publish_refuse(f->p, API_BATCH_PUBLISH_INVALID_BATCH_ID));
	if ((f->b = batch_find(s, BATCH_FAST, f->id)) != NULL)
		return (0);
	if (f->seq != 1 || f->operation == OP_PING)
		return (publish_refuse(f->p, API_BATCH_PUBLISH_UNKNOWN_BATCH_ID));
	if ((f->b = batch_open(s, BATCH_FAST, f->id)) == NULL)
		return (publish_refuse(f->p, API_BATCH_PUBLISH_TOO_MANY_INFLIGHT));
	f->b->progress.spacing = s->batches[BATCH_FAST].count > 1 ? 1 :
	    f->flow < FLOW_SHARED ? f->flow : FLOW_SHARED;
	return (0);
}

void
batch_take_fast(struct request *rq, struct publish *p)
{
	struct fast f = { .rq = rq, .p = p };

	if (find_or_open(&f) != 0 || batch_strip_level(p) != 0) {
		publish_nak(rq, &p->why);
		if (f.b != NULL)
			batch_close(f.b);
		return;
	}
	batch_changed(f.b, 0);
	if (f.operation == OP_PING)
		ping(&f);
	else
		append(&f);
}
