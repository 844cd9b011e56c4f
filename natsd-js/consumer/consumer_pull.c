/*
 * Pull requests: admitted, served in turn, and ended.
 */
#include "config.h"

#include <inttypes.h>
#include <string.h>

#include "common/base/num.h"
#include "common/json/json_in.h"
#include "common/subject/subject.h"
#include "common/text/duration.h"
#include "common/text/header.h"
#include "natsd-js/api/api_fields.h"
#include "natsd-js/api/api_level.h"
#include "natsd-js/consumer/consumer.h"

#define PRIORITY_LAST 10u /* of a request that is no JSON */
#define HEARTBEAT_MIN NS_PER_MS

/* ---- the queue ---- */

static bool
goes_before(const struct pull *a, const struct pull *b)
{
	if (a->consumer->config->priority_policy == PRIORITY_PRIORITIZED && a->priority != b->priority)
		return (a->priority < b->priority);
	return (a->turn < b->turn);
}

static void
insert(struct pull *p)
{
	struct pull_list *list = &p->consumer->pulls;
	struct pull *before = TAILQ_LAST(list, pull_list);

	while (before != NULL && goes_before(p, before))
		before = TAILQ_PREV(before, pull_list, link);
	if (before == NULL)
		TAILQ_INSERT_HEAD(list, p, link);
	else
		TAILQ_INSERT_AFTER(list, before, p, link);
}

struct pull *
pull_add(struct js_consumer *c, const struct pull *like)
{
	struct pull *p = must_have(malloc(sizeof(*p) + like->reply.n));
	char *text = (char *)(p + 1);

	*p = *like;
	p->consumer = c;
	p->reply = str_place(&text, like->reply);
	p->heartbeat_at = p->heartbeat > 0 ? later(c->js->now, p->heartbeat) : TIMER_NEVER;
	insert(p);
	c->waiting++;
	c->abandoned += p->abandoned;
	if (c->tickets < p->turn)
		c->tickets = p->turn;
	return (p);
}

void
pull_free(struct pull *p)
{
	TAILQ_REMOVE(&p->consumer->pulls, p, link);
	p->consumer->waiting--;
	p->consumer->abandoned -= p->abandoned;
	watch_end(p->consumer->js, &p->watch);
	free(p);
}

static void
track_activity(struct js_consumer *c)
{
	c->active_at = c->js->now;
	if (c->waiting == c->abandoned && c->config->inactive_threshold > 0)
		consumer_due(c, later(c->active_at, c->config->inactive_threshold));
}

static void
drop(struct pull *p)
{
	struct js_consumer *c = p->consumer;
	bool abandoned = p->abandoned;

	if (p->watch.id != 0)
		c->log->record(c, &(struct consumer_event){ EVENT_PULL_ENDS, .reply = p->reply });
	pull_forget(p);
	pull_free(p);
	if (!abandoned)
		track_activity(c);
	if (c->waiting == 0 && c->timer.events != 0) /* a delivery need not wait any more */
		consumer_due(c, c->js->now);
}

static void
drop_abandoned(struct js_consumer *c)
{
	for (struct pull *p = TAILQ_FIRST(&c->pulls), *next; p != NULL && c->abandoned > 0; p = next) {
		next = TAILQ_NEXT(p, link);
		if (p->abandoned)
			drop(p);
	}
}

static void
end(struct pull *p, const char *status, bool pending)
{
	if (pending)
		consumer_status(p->consumer, p->reply, STR_NONE, "%s\r\nNats-Pending-Messages: %" PRId64
		    "\r\nNats-Pending-Bytes: %" PRId64, status, p->batch, p->max_bytes);
	else
		consumer_status(p->consumer, p->reply, STR_NONE, "%s", status);
	drop(p);
}

void
consumer_end_pulls(struct js_consumer *c, const char *status, bool pending)
{
	while (c->waiting > 0)
		end(TAILQ_FIRST(&c->pulls), status, pending);
}

void
consumer_drop_pulls_to(struct js_consumer *c, struct str reply)
{
	for (struct pull *p = TAILQ_FIRST(&c->pulls), *next; p != NULL; p = next) {
		next = TAILQ_NEXT(p, link);
		if (str_eq(p->reply, reply))
			drop(p);
	}
}

/* ---- waiting ---- */

/* A request without a subscriber stays until the next message, request or heartbeat, so that it
 * outlasts a quick reconnect of its client. */
static void
on_interest(struct watch *w, bool interest)
{
	struct pull *p = OWNER_OF(w, struct pull, watch);
	struct js_consumer *c = p->consumer;

	if (p->abandoned != interest)
		return;
	p->abandoned = !interest;
	if (interest && c->hitches.pull.kind == PULL_UNHEARD)
		c->hitches.pull.kind = PULL_FINE;
	c->abandoned = interest ? c->abandoned - 1 : c->abandoned + 1;
	track_activity(c);
}

/* Returns when it next needs attention. */
static int64_t
keep_waiting(struct js_consumer *c, struct pull *p)
{
	if (p->watch.id == 0) {
		p->watch = (struct watch){ .changed = on_interest, .matching = true, .doubts = p->abandoned };
		watch_begin(c->stream->account, &p->watch, p->reply, STR_NONE);
		c->log->record(c, &(struct consumer_event){ EVENT_PULL_BEGINS, .reply = p->reply });
	}
	consumer_heartbeat(c, p->reply, p->heartbeat, &p->heartbeat_at);
	return (earlier_of(p->expires, p->heartbeat_at));
}

/*
 * A follower's copy gets a message a moment after its publisher has the acknowledgement.  The status could not leave
 * before the request's deliveries are committed, so a no_wait request takes what arrives until then.
 */
static bool
awaits_commit(struct js_consumer *c, struct pull *p)
{
	struct consumer_log_status log = c->log->status(c);

	if (p->ends_after == 0)
		p->ends_after = log.proposed;
	return (p->served && log.confirmed < p->ends_after && p->ends_after <= log.proposed);
}

static void
end_no_wait(struct js_consumer *c, struct pull *p)
{
	if (!awaits_commit(c, p)) {
		end(p, "404 No Messages", false);
		return;
	}
	consumer_resume(c, WAIT_PEER);
	consumer_due(c, p->expires);
}

void
consumer_tend_pulls(struct js_consumer *c, bool at_end)
{
	int64_t due = TIMER_NEVER;

	for (struct pull *p = TAILQ_FIRST(&c->pulls), *next; p != NULL; p = next) {
		next = TAILQ_NEXT(p, link);
		if (p->abandoned && p->heartbeat_at <= c->js->now)
			drop(p);
		else if (p->expires <= c->js->now)
			end(p, "408 Request Timeout", true);
		else if ((at_end || p->heartbeat_at <= c->js->now) && p->no_wait &&
		    (p->expires == TIMER_NEVER || p->served))
			end_no_wait(c, p);
		else
			due = earlier_of(due, keep_waiting(c, p));
	}
	consumer_due(c, due);
}

/* ---- serving ---- */

static void
end_too_small(struct js_consumer *c, struct pull *p, const struct outgoing *out)
{
	if (!p->served)
		c->hitches.pull = (struct failed_pull){ .kind = PULL_TOO_SMALL, .wall = c->js->wall,
			.seq = out->next.m.seq, .size = out->size, .max_bytes = p->max_bytes };
	end(p, "409 Message Size Exceeds MaxBytes", true);
}

/* The first request that takes the message; those that never will are ended on the way. */
static struct pull *
choose(struct js_consumer *c, const struct outgoing *out)
{
	drop_abandoned(c);
	for (struct pull *p = TAILQ_FIRST(&c->pulls), *next; p != NULL; p = next) {
		enum turn turn = consumer_turn_of(c, p, out);

		next = TAILQ_NEXT(p, link);
		if (p->expires <= c->js->now)
			end(p, "408 Request Timeout", true);
		else if (turn == TURN_NEVER)
			end(p, "423 Nats-Wrong-Pin-Id", true);
		else if (turn == TURN_NOW && p->max_bytes > 0 && out->size > (uint64_t)p->max_bytes)
			end_too_small(c, p, out);
		else if (turn == TURN_NOW)
			return (p);
	}
	return (NULL);
}

static void
queue_again(struct js_consumer *c, struct pull *p)
{
	p->served = true;
	if (p->heartbeat > 0)
		p->heartbeat_at = later(c->js->now, p->heartbeat);
	if (c->waiting > 1) {
		p->turn = ++c->tickets;
		TAILQ_REMOVE(&c->pulls, p, link);
		insert(p);
	}
	pull_changed(p);
}

bool
consumer_offer_pulls(struct js_consumer *c, struct outgoing *out)
{
	struct pull *p = choose(c, out);

	if (p == NULL)
		return (false);
	if (c->config->priority_policy == PRIORITY_PINNED_CLIENT)
		consumer_pin(c, p, out);
	if (!consumer_deliver(c, p->reply, out))
		return (false);
	if (p->max_bytes > 0 && (p->max_bytes -= (int64_t)out->size) == 0)
		p->batch = 1;
	if (p->batch > INT64_MIN && --p->batch > 0)
		queue_again(c, p);
	else if (p->max_bytes > 0)
		end(p, "409 Batch Completed", true);
	else
		drop(p);
	return (true);
}

/* ---- admission ---- */

static const struct json_field body_fields[] = { ALWAYS(pull_body, INT, expires),
	ALWAYS(pull_body, INT, batch), ALWAYS(pull_body, INT, max_bytes),
	ALWAYS(pull_body, BOOL, no_wait), ALWAYS(pull_body, INT, idle_heartbeat),
	ALWAYS(pull_body, STR, group), ALWAYS(pull_body, INT, min_pending),
	ALWAYS(pull_body, INT, min_ack_pending), ALWAYS(pull_body, STR, id),
	ALWAYS(pull_body, INT, priority) };
static const struct json_record body_record = JSON_RECORD("JSApiConsumerGetNextRequest", body_fields);

/* In these checks the text of an error is the status to reply with. */
static int
read_body(struct str text, struct pull_body *q, struct arena *memory, struct err *status)
{
	char why[JSON_RECORD_WHY_MAX];

	text = request_trimmed(text);
	if (text.n == 0 || text.p[0] != '{') {
		if (num_parse_go_int(text, &q->batch) != 0)
			q->batch = 1;
		return (0);
	}
	q->is_json = true;
	if (json_in_check(text, why) != 0 ||
	    json_record_take(text, &body_record, q, memory, false, why) != 0)
		return (err_set(status, "400 Bad Request - %s", why));
	if (q->idle_heartbeat > 0 && q->idle_heartbeat > q->expires / 2)
		return (err_set(status, "400 Bad Request - heartbeat value too large"));
	return (0);
}

static int
check_limits(const struct consumer_config *c, const struct pull_body *q, struct err *status)
{
	char text[DURATION_TEXT_MAX];

	if (c->max_batch > 0 && q->batch > c->max_batch)
		return (err_set(status, "409 Exceeded MaxRequestBatch of %" PRId64, c->max_batch));
	if (c->max_expires > 0 && q->expires > c->max_expires)
		return (err_set(status, "409 Exceeded MaxRequestExpires of %s",
		    duration_print(c->max_expires, text)));
	if (c->max_bytes > 0 && q->max_bytes > c->max_bytes)
		return (err_set(status, "409 Exceeded MaxRequestMaxBytes of %" PRId64, c->max_bytes));
	return (0);
}

static int
check_no_wait(struct js_consumer *c, const struct pull_body *q, struct err *status)
{
	uint64_t available, promised = 0;
	const struct pull *p;

	if (consumer_count(c) != RESULT_OK)
		return (0); /* it waits for the count, and ends then if nothing is left */
	if ((available = consumer_left(c) + c->progress.open.queued) == 0)
		return (q->expires == 0 ? err_set(status, "404 No Messages") : 0);
	TAILQ_FOREACH(p, &c->pulls, link)
		if (p->batch > 0 && (promised += (uint64_t)p->batch) > available)
			return (err_set(status, "408 Requests Pending"));
	return (0);
}

/* The faults of the request itself, which its client would repeat. */
static int
check_request(struct js_consumer *c, const struct request *rq, struct str body, struct pull_body *q,
    struct arena *memory, struct err *status)
{
	const char *refusal;

	if (consumer_is_push(c->config))
		return (err_set(status, "409 Consumer is push based"));
	if (api_level_asked(header_get(rq->msg.headers, STR("Nats-Required-Api-Level"))))
		return (err_set(status, "412 Required Api Level"));
	if (read_body(body, q, memory, status) != 0 || check_limits(c->config, q, status) != 0)
		return (-1);
	return ((refusal = consumer_group_refusal(c, q)) == NULL ? 0 : err_set(status, "%s", refusal));
}

static void
track_refusal(struct js_consumer *c, const char *status)
{
	struct failed_pull *last = &c->hitches.pull;

	*last = (struct failed_pull){ .kind = PULL_REFUSED, .wall = c->js->wall };
	memcpy(last->status, status, strnlen(status, sizeof(last->status) - 1));
}

static int
admit(struct js_consumer *c, const struct pull_body *q, struct err *status)
{
	c->hitches.pull.kind = PULL_FINE;
	if (q->no_wait && check_no_wait(c, q, status) != 0)
		return (-1);
	if (c->waiting < c->config->max_waiting)
		return (0);
	/* No status for a client that misses its heartbeats instead: it would pull again at once. */
	return (err_set(status, "%s", q->idle_heartbeat > 0 ? "" : "409 Exceeded MaxWaiting"));
}

/* A client may subscribe to the reply subject just after its request. */
static void
enqueue(struct js_consumer *c, const struct frame_msg *m, const struct pull_body *q)
{
	struct pull p = { .id = c->tickets + 1, .turn = c->tickets + 1, .batch = q->batch,
		.max_bytes = q->max_bytes, .no_wait = q->no_wait, .grouped = q->group.n > 0,
		.expires = q->expires != 0 ? later(c->js->now, q->expires) : TIMER_NEVER,
		.priority = q->is_json ? (unsigned)q->priority : PRIORITY_LAST,
		.min_pending = q->min_pending, .min_ack_pending = q->min_ack_pending, .reply = m->reply,
		.abandoned = (m->flags & FRAME_MSG_REPLY_HEARD) == 0 };

	if (q->idle_heartbeat > 0)
		p.heartbeat = q->idle_heartbeat > HEARTBEAT_MIN ? q->idle_heartbeat : HEARTBEAT_MIN;
	str_terminate(p.pin, sizeof(p.pin), q->id);
	if (p.abandoned)
		c->hitches.pull = (struct failed_pull){ .kind = PULL_UNHEARD, .wall = c->js->wall };
	pull_changed(pull_add(c, &p));
	if (c->config->priority_policy == PRIORITY_PRIORITIZED)
		consumer_wake(c); /* a more urgent request may follow in this turn */
	else
		consumer_tend_pulls(c, consumer_serve(c) == RESULT_NONE && !c->limited);
}

void
consumer_pull(struct js_consumer *c, const struct request *rq, struct str body)
{
	struct arena memory = ARENA_INIT;
	struct pull_body q = { .batch = 0 };
	struct err status = { .text = "" };

	if (!subject_valid_publish(rq->msg.reply) || str_starts(rq->msg.reply, STR("$JS.")))
		return;
	c->active_at = c->js->now;
	drop_abandoned(c);
	if (check_request(c, rq, body, &q, &memory, &status) != 0)
		track_refusal(c, status.text);
	else if (admit(c, &q, &status) == 0)
		enqueue(c, &rq->msg, &q);
	if (status.text[0] != '\0')
		request_status(rq, status.text);
	arena_free(&memory);
}
