/*
 * Who waits for messages, and gets them (jetstream-consumers.md 14 and 16).
 */
#include "config.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/text/duration.h"
#include "common/text/header.h"
#include "common/json/json_in.h"
#include "common/base/log.h"
#include "common/base/num.h"
#include "natsd-js/api/api_fields.h"
#include "natsd-js/api/api_level.h"
#include "natsd-js/jetstream/applied.h"
#include "natsd-js/consumer/consumer.h"

#define TURN_MESSAGES 512u /* for one consumer, before the others have theirs */
#define STATUS_MAX 512u
#define PENDING "\r\nNats-Pending-Messages: %" PRId64 "\r\nNats-Pending-Bytes: %" PRId64

#define SAY(p, ...) consumer_say(js, c, (p)->thread, str_of((p)->reply), STR_NONE, __VA_ARGS__)

/* ---- the list ---- */

void
consumer_add_pull(struct js_consumer *c, struct pull *p)
{
	struct pull **at = c->pulls_end;

	if (c->config->priority_policy == PRIORITY_PRIORITIZED)
		for (at = &c->pulls; *at != NULL && (*at)->priority <= p->priority;)
			at = &(*at)->next;
	p->next = *at;
	*at = p;
	if (p->next == NULL)
		c->pulls_end = &p->next;
	c->waiting++;
}

static struct pull *
take_out(struct js_consumer *c, struct pull **at)
{
	struct pull *p = *at;

	*at = p->next;
	if (p->next == NULL)
		c->pulls_end = at;
	c->waiting--;
	return (p);
}

static void
pull_end(struct jetstream *js, struct js_consumer *c, struct pull **at)
{
	free(take_out(c, at));
	c->pulls_changed = true;
	consumer_changed(js, c, 0);
}

static void
timed_out(struct jetstream *js, struct js_consumer *c, struct pull **at)
{
	struct pull *p = *at;

	SAY(p, "408 Request Timeout" PENDING, p->batch, p->max_bytes);
	if (p->expires > c->active_at)
		c->active_at = p->expires;
	pull_end(js, c, at);
}

static void
beat(struct jetstream *js, struct js_consumer *c, struct pull *p, int64_t now)
{
	SAY(p, "100 Idle Heartbeat\r\nNats-Last-Consumer: %" PRIu64 "\r\nNats-Last-Stream: %" PRIu64,
	    c->next_number - 1, c->next_seq - 1);
	p->beat_at = later(now, p->beat);
	c->pulls_changed = true;
	consumer_changed(js, c, 0);
}

int64_t
consumer_pulls_look(struct jetstream *js, struct js_consumer *c, int64_t now, bool end)
{
	struct pull **at = &c->pulls, *p;
	int64_t next = INT64_MAX;

	while ((p = *at) != NULL) {
		if (p->expires != 0 && p->expires <= now) {
			timed_out(js, c, at);
			continue;
		}
		if (end && p->no_wait && (p->expires == 0 || p->given > 0)) {
			SAY(p, "404 No Messages");
			c->active_at = now;
			pull_end(js, c, at);
			continue;
		}
		if (p->beat != 0 && p->beat_at <= now)
			beat(js, c, p, now);
		if (p->beat != 0 && p->beat_at < next)
			next = p->beat_at;
		if (p->expires != 0 && p->expires < next)
			next = p->expires;
		at = &p->next;
	}
	return (next);
}

void
consumer_pulls_end(struct jetstream *js, struct js_consumer *c, const char *status)
{
	while (c->pulls != NULL) {
		SAY(c->pulls, "%s", status);
		pull_end(js, c, &c->pulls);
	}
}

void
consumer_unheard(struct jetstream *js, struct js_consumer *c, struct str reply)
{
	struct pull **at = &c->pulls;

	while (*at != NULL)
		if (str_eq(str_of((*at)->reply), reply))
			pull_end(js, c, at);
		else
			at = &(*at)->next;
}

/* ---- a message for one of them ---- */

static bool
takes(struct jetstream *js, struct js_consumer *c, struct pull *p, size_t size)
{
	if (p->max_bytes <= 0 || size <= (uint64_t)p->max_bytes)
		return (true);
	SAY(p, "409 Message Size Exceeds MaxBytes" PENDING, p->batch, p->max_bytes);
	pull_end(js, c, &c->pulls);
	return (false);
}

/* The first whose turn it is and that takes so many bytes; NULL: nobody does. */
static struct pull *
pull_for(struct jetstream *js, struct js_consumer *c, size_t size, int64_t now)
{
	unsigned passed = 0;
	struct pull *p;
	bool pinned;

	while ((p = c->pulls) != NULL) {
		if (p->expires != 0 && p->expires <= now) {
			timed_out(js, c, &c->pulls);
			continue;
		}
		switch (consumer_turn_of(js, c, p, now, &pinned)) {
		case TURN_NEVER:
			SAY(p, "423 Nats-Wrong-Pin-Id" PENDING, p->batch, p->max_bytes);
			pull_end(js, c, &c->pulls);
			continue;
		case TURN_LATER:
			consumer_add_pull(c, take_out(c, &c->pulls));
			if (++passed >= c->waiting)
				return (NULL);
			continue;
		case TURN_NOW:
			break;
		}
		if (takes(js, c, p, size))
			return (p);
		if (pinned)
			consumer_not_pinned(c);
	}
	return (NULL);
}

/* It has got one more: it goes behind the others, or is done. */
static void
pull_served(struct jetstream *js, struct js_consumer *c, struct pull *p, size_t size, int64_t now)
{
	bool bounded = p->max_bytes > 0;

	if (bounded && (p->max_bytes -= (int64_t)size) == 0)
		p->batch = 1;
	p->given++;
	p->batch--;
	c->pulls_changed = true;
	if (p->batch <= 0) {
		if (p->max_bytes > 0)
			SAY(p, "409 Batch Completed" PENDING, p->batch, p->max_bytes);
		pull_end(js, c, &c->pulls);
		return;
	}
	if (p->beat != 0)
		p->beat_at = later(now, p->beat);
	consumer_add_pull(c, take_out(c, &c->pulls));
}

/* false: nobody takes it, or not now. */
static bool
deliver(struct jetstream *js, struct js_consumer *c, struct next_message *next, int64_t now)
{
	int64_t at = consumer_replay_at(c, next, now);
	struct outgoing out;
	struct pull *p;

	if (at > now) {
		consumer_due(js, c, at);
		return (false);
	}
	if (consumer_outgoing(js, c, next, &out) != 0 || (p = pull_for(js, c, out.size, now)) == NULL ||
	    consumer_add_pin(js, c, &out) != 0 || !consumer_send(js, c, p->thread, str_of(p->reply), &out))
		return (false);
	consumer_note(js, c, next, now);
	pull_served(js, c, p, out.size, now);
	return (true);
}

void
consumer_serve(struct jetstream *js, struct js_consumer *c, int64_t now)
{
	enum next found = NEXT_NONE;
	struct next_message next;
	unsigned n = 0;

	while (c->pulls != NULL && !consumer_is_paused(c)) {
		if (n++ == TURN_MESSAGES) {
			js->more = true;
			consumer_wake(js, c);
			return;
		}
		found = consumer_next(js, c, &next);
		if (found != NEXT_MESSAGE)
			break;
		if (!deliver(js, c, &next, now)) {
			consumer_not_next(c, &next);
			consumer_due(js, c, consumer_pulls_look(js, c, now, false));
			consumer_wake(js, c);
			return;
		}
	}
	c->limited = found == NEXT_LIMIT;
	consumer_due(js, c, consumer_pulls_look(js, c, now, !c->limited));
}

/* ---- a request ---- */

static const struct json_field asked_fields[] = { ALWAYS(pull_asked, INT, expires), ALWAYS(pull_asked, INT, batch),
	ALWAYS(pull_asked, INT, max_bytes), ALWAYS(pull_asked, BOOL, no_wait), ALWAYS(pull_asked, INT, idle_heartbeat),
	ALWAYS(pull_asked, STR, group), ALWAYS(pull_asked, INT, min_pending), ALWAYS(pull_asked, INT, min_ack_pending),
	ALWAYS(pull_asked, STR, id), ALWAYS(pull_asked, INT, priority) };
static const struct json_record asked_record = JSON_RECORD("JSApiConsumerGetNextRequest", asked_fields);

#define REFUSE(status, ...) (buf_addf(status, __VA_ARGS__), -1)

static int
read_asked(struct str body, struct pull_asked *q, struct arena *memory, struct buf *status)
{
	char why[JSON_RECORD_WHY_MAX];

	*q = (struct pull_asked){ .batch = 1 };
	body = consumer_trimmed(body);
	if (body.n == 0 || body.p[0] != '{') {
		if (num_parse_go_int(body, &q->batch) != 0)
			q->batch = 1;
		return (0);
	}
	q->batch = 0;
	q->is_json = true;
	if (json_in_check(body, why) != 0 ||
	    json_record_take(body, &asked_record, q, memory, false, why) != 0)
		return (REFUSE(status, "400 Bad Request - %s", why));
	if (q->idle_heartbeat > 0 && q->idle_heartbeat > q->expires / 2)
		return (REFUSE(status, "400 Bad Request - heartbeat value too large"));
	return (0);
}

static int
within_limits(const struct consumer_config *c, const struct pull_asked *q, struct buf *status)
{
	char text[DURATION_TEXT_MAX];

	if (c->max_batch > 0 && q->batch > c->max_batch)
		return (REFUSE(status, "409 Exceeded MaxRequestBatch of %" PRId64, c->max_batch));
	if (c->max_expires > 0 && q->expires > c->max_expires)
		return (REFUSE(status, "409 Exceeded MaxRequestExpires of %s", duration_print(c->max_expires, text)));
	if (c->max_bytes > 0 && q->max_bytes > c->max_bytes)
		return (REFUSE(status, "409 Exceeded MaxRequestMaxBytes of %" PRId64, c->max_bytes));
	return (0);
}

static uint64_t
promised(const struct js_consumer *c)
{
	uint64_t sum = 0;

	for (const struct pull *p = c->pulls; p != NULL && sum <= INT64_MAX; p = p->next)
		sum += p->batch > 0 ? (uint64_t)p->batch : 0;
	return (sum);
}

/* Who does not want to wait is told at once that there is nothing for it. */
static int
there_is_some(struct jetstream *js, struct js_consumer *c, const struct pull_asked *q, struct buf *status)
{
	uint64_t there = consumer_left(c) + c->open.queued;

	if (!q->no_wait)
		return (0);
	if (there == 0 && q->expires == 0)
		return (REFUSE(status, "404 No Messages"));
	if (there > 0)
		(void)consumer_pulls_look(js, c, mono_now().ns, false);
	return (there > 0 && there < promised(c) ? REFUSE(status, "408 Requests Pending") : 0);
}

static int
wait_for(struct js_consumer *c, const struct hub_request *rq, const struct pull_asked *q)
{
	struct str reply = rq->msg.reply;
	struct pull *p = calloc(1, sizeof(*p) + reply.n + 1);
	int64_t now = mono_now().ns;

	if (p == NULL)
		return (-1);
	p->thread = hub_thread(rq->link);
	p->batch = q->batch;
	p->max_bytes = q->max_bytes;
	p->no_wait = q->no_wait;
	p->expires = q->expires > 0 ? later(now, q->expires) : 0;
	p->beat = q->idle_heartbeat;
	p->grouped = q->is_json && q->group.n > 0;
	p->priority = q->is_json ? (unsigned)q->priority : PULL_LAST;
	p->min_pending = q->min_pending;
	p->min_ack_pending = q->min_ack_pending;
	if (q->id.n > 0)
		memcpy(p->pin, q->id.p, q->id.n < sizeof(p->pin) ? q->id.n : sizeof(p->pin) - 1);
	p->beat_at = later(now, q->idle_heartbeat);
	memcpy(p->reply, reply.p, reply.n);
	consumer_add_pull(c, p);
	c->pulls_changed = true;
	return (0);
}

/* -1: the status says why; an empty one: nobody hears anything. */
static int
admit(struct jetstream *js, struct js_consumer *c, const struct hub_request *rq, struct str body, struct buf *status)
{
	struct arena memory = ARENA_INIT;
	const char *refusal;
	struct pull_asked q;
	int rc;

	if (consumer_is_push(c->config))
		return (REFUSE(status, "409 Consumer is push based"));
	if (api_level_asked(header_get(rq->msg.headers, STR("Nats-Required-Api-Level"))))
		return (REFUSE(status, "412 Required Api Level"));
	rc = read_asked(body, &q, &memory, status);
	if (rc == 0)
		rc = within_limits(c->config, &q, status);
	if (rc == 0 && (refusal = consumer_group_refusal(js, c, &q)) != NULL)
		rc = REFUSE(status, "%s", refusal);
	if (rc == 0)
		rc = there_is_some(js, c, &q, status);
	if (rc == 0 && c->waiting >= (uint64_t)c->config->max_waiting)
		rc = q.idle_heartbeat > 0 ? -1 : REFUSE(status, "409 Exceeded MaxWaiting");
	if (rc == 0)
		rc = wait_for(c, rq, &q);
	arena_free(&memory);
	return (rc);
}

void
consumer_pull(struct jetstream *js, struct js_consumer *c, const struct hub_request *rq, struct str body)
{
	struct buf status = BUF_INIT(STATUS_MAX);
	struct answer *a = answer_new(js, rq);
	uint64_t seq;

	if (a == NULL)
		return;
	c->active_at = mono_now().ns;
	a->silent = true;
	/* It waits since an earlier life, or has got what it wanted. */
	if (rq->msg.reply.n == 0 || rq->poisoned || verdict_kind(rq->verdict) == VERDICT_DONE ||
	    applied_find(c->stream, &rq->ingress, &seq)) {
		answer_send(js, a);
		return;
	}
	if (admit(js, c, rq, body, &status) == 0) {
		applied_note(js, c->stream, &rq->ingress, 0);
		consumer_changed(js, c, 0);
		consumer_wake(js, c);
	} else if (status.len > 0) {
		a->silent = buf_addf(&a->headers, "NATS/1.0 " STR_FMT "\r\n\r\n", STR_ARG(buf_str(&status))) != 0;
		a->verdict = verdict_make(VERDICT_ERROR, 0);
	}
	buf_free(&status);
	answer_send(js, a);
}
