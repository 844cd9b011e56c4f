/*
 * The delivery loop, and the messages and statuses that leave a consumer.
 */
#include "config.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "natsd-js/consumer/consumer_order.h"
#include "natsd-js/stream/headers.h"
#include "natsd-js/stream/retention.h"

#define STATUS_MAX (CONSUMER_SUBJECT_MAX + 256)
#define TURN_MESSAGES 512u /* for one consumer, before the others have theirs */
#define BURST_MAX 16384u   /* pending messages for whose delivery a purge waits */

static void
send_out(const struct js_consumer *c, struct frame_pub *pub)
{
	if (consumer_is_volatile(c)) /* a heartbeat changes nothing, but must stay ahead of later deliveries */
		js_stream_bar_bypass(c->stream);
	if (c->gate != NULL)
		c->gate->publish(c->gate, pub);
	else
		lane_deliver(c->stream->lane, pub);
}

void
consumer_status(const struct js_consumer *c, struct str to, struct str reply, const char *fmt, ...)
{
	struct frame_pub pub = { .account = c->stream->account->id, .subject = to, .reply = reply };
	char status[STATUS_MAX], text[STATUS_MAX + sizeof("NATS/1.0 \r\n\r\n")];
	va_list args;

	va_start(args, fmt);
	vsnprintf(status, sizeof(status), fmt, args);
	va_end(args);
	snprintf(text, sizeof(text), "NATS/1.0 %s\r\n\r\n", status);
	pub.headers = str_of(text);
	send_out(c, &pub);
}

void
consumer_heartbeat(const struct js_consumer *c, struct str to, int64_t interval, int64_t *at)
{
	char text[CONSUMER_SUBJECT_MAX];
	struct str stalled = STR("");

	if (*at > c->js->now)
		return;
	if (c->push.flow[0] != '\0')
		stalled = consumer_flow_subject(c, text);
	consumer_status(c, to, STR_NONE, "100 Idle Heartbeat\r\nNats-Last-Consumer: %" PRIu64
	    "\r\nNats-Last-Stream: %" PRIu64 "%s" STR_FMT, c->progress.delivered.number, c->progress.next_seq - 1,
	    stalled.n > 0 ? "\r\nNats-Consumer-Stalled: " : "", STR_ARG(stalled));
	*at = later(*at, interval);
	if (*at <= c->js->now)
		*at = later(c->js->now, interval);
}

/* ---- one message ---- */

void
consumer_apply_delivery(struct proposal *p)
{
	struct position here = { p->progress.number, p->progress.seq };
	struct js_consumer *c = p->consumer;
	struct delivery *d;

	c->left -= here.seq >= c->progress.next_seq;
	c->delivered_wall = p->time;
	d = p->progress.key != 0 ? consumer_order_apply_delivery(c, p) :
	    progress_deliver(&c->progress, here, p->progress.attempt, c->config->ack_policy != ACK_NONE);
	if (d == NULL) {
		consumer_changed(c, 0);
		return;
	}
	d->unseen = false;
	consumer_await(c, d, p->time);
}

static void
track_sent(struct js_consumer *c, const struct next_message *next)
{
	c->active_at = c->replay.sent_at = c->js->now;
	c->hitches.pull.kind = PULL_FINE;
	c->replay.last_wall = next->m.time;
	if (c->progress.next_seq > c->replay.until)
		c->replay.until = 0;
	if (consumer_unacknowledged(c) == c->config->max_ack_pending && next->attempt == 1) {
		c->hitches.filled.seq = c->progress.delivered.seq;
		c->hitches.filled.wall = c->js->wall;
	}
	if (c->config->sample_freq.n == 0 || next->attempt > 1)
		return;
	if (c->latency == NULL)
		c->latency = must_alloc(sizeof(*c->latency));
	histogram_add(c->latency, c->js->wall - next->m.time);
}

bool
consumer_deliver(struct js_consumer *c, struct str to, const struct outgoing *out)
{
	const struct next_message *next = &out->next;
	struct proposal p = { .kind = PROPOSE_DELIVERY, .time = c->js->wall, .stream = c->stream,
		.consumer = c, .progress = { .seq = next->m.seq, .number = c->progress.delivered.number + 1,
		    .attempt = next->attempt, .key = next->key, .successor = next->successor } };
	struct frame_pub pub = { .account = c->stream->account->id, .flags = FRAME_PUB_TELL,
		.subject = next->m.subject, .reply = out->reply, .headers = out->headers,
		.payload = out->payload, .tail.to = to };
	uint64_t from = c->progress.next_seq;
	struct api_failure why;

	if (propose(&p, &why) != 0) {
		consumer_due(c, c->js->now + NS_PER_S);
		return (false);
	}
	send_out(c, &pub);
	track_sent(c, next);
	if (consumer_is_replicated(c))
		return (true);
	if (c->config->ack_policy == ACK_NONE)
		retention_release(c->stream, next->m.seq);
	retention_delivered(c->stream, &c->progress, from);
	return (true);
}

/* ---- the loop ---- */

static void
prepare(struct js_consumer *c, struct outgoing *out)
{
	const struct store_message *m = &out->next.m;

	out->reply = consumer_ack_subject(c, &out->next, out->text);
	out->headers = m->headers;
	out->payload = m->payload;
	if (c->config->headers_only) {
		headers_begin(&c->stream->lane->scratch, m->headers);
		headers_add_number(&c->stream->lane->scratch, "Nats-Msg-Size", m->payload.n);
		out->headers = headers_end(&c->stream->lane->scratch);
		out->payload = STR_NONE;
	}
	out->size = m->subject.n + out->reply.n + out->headers.n + out->payload.n;
}

/* When the message may leave, if the original gaps between messages are kept. */
static int64_t
replay_at(const struct replay *r, int64_t wall)
{
	if (r->until == 0 || r->last_wall == 0 || wall - r->last_wall <= NS_PER_MS)
		return (0);
	return (later(r->sent_at, wall - r->last_wall));
}

static enum result
postpone(struct js_consumer *c, int64_t until)
{
	consumer_due(c, until);
	return (RESULT_AGAIN);
}

/* `from` was its position when the slice began. */
static enum result
end_slice(struct js_consumer *c, uint64_t from)
{
	if (c->progress.next_seq > from && consumer_left(c) <= BURST_MAX)
		c->stream->delivers_at = c->js->now + 1;
	return (postpone(c, c->js->now + 1));
}

enum result
consumer_serve(struct js_consumer *c)
{
	bool push = consumer_is_push(c->config);
	uint64_t from = c->progress.next_seq;
	struct outgoing out;
	enum result found;
	int64_t at;

	c->limited = false;
	if (consumer_pause_left(c) > 0)
		return (RESULT_NONE);
	if (consumer_order_is_foreign(c))
		return (postpone(c, c->js->now));
	for (unsigned n = 0; push ? consumer_push_ready(c) : c->waiting > 0; n++) {
		if (n == TURN_MESSAGES || (n > 0 && steps_spent()) || !lane_has_room(c->stream->lane, 0))
			return (end_slice(c, from));
		if (lane_lacks_space_for(c->stream->lane, USE_PROGRESS)) {
			consumer_resume(c, WAIT_ROOM);
			return (WAIT_ROOM);
		}
		if (!c->log->has_room(c)) {
			consumer_resume(c, WAIT_PEER);
			return (WAIT_PEER);
		}
		if ((found = consumer_next(c, &out.next)) != RESULT_OK)
			return (found);
		if ((at = replay_at(&c->replay, out.next.m.time)) > c->js->now)
			return (postpone(c, c->replay.due_at = at));
		prepare(c, &out);
		if (!(push ? consumer_offer_push(c, &out) : consumer_offer_pulls(c, &out)))
			break;
	}
	return (RESULT_NONE);
}
