/*
 * Consumers that deliver without being asked, to a subject where somebody listens (jetstream-consumers.md 15).
 */
#include "config.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/subject/subject.h"
#include "natsd-js/consumer/consumer.h"
#include "natsd-js/jetstream/names.h"

#define WINDOW_MOST (INT64_C(32) << 20) /* bytes on their way before the receiver has to answer */
#define WINDOW_FIRST (WINDOW_MOST / 16)
#define TURN_MESSAGES 512u
#define FLOW_SUBJECT_MAX (2 * JS_NAME_MAX + 40)

/* ---- statuses ---- */

static struct str
flow_subject(const struct js_consumer *c, char text[FLOW_SUBJECT_MAX])
{
	int n = snprintf(text, FLOW_SUBJECT_MAX, "$JS.FC." STR_FMT ".%s.%s", STR_ARG(c->stream->config->name), c->name,
	    c->push.flow);

	return ((struct str){ text, n < 0 ? 0 : (size_t)n });
}

static void
beat(struct jetstream *js, struct js_consumer *c, int64_t now)
{
	char text[FLOW_SUBJECT_MAX], stalled[FLOW_SUBJECT_MAX + 40] = "";

	if (c->push.flow[0] != '\0')
		snprintf(stalled, sizeof(stalled), "\r\nNats-Consumer-Stalled: " STR_FMT, STR_ARG(flow_subject(c, text)));
	consumer_say(js, c, 0, c->config->deliver_subject, STR_NONE,
	    "100 Idle Heartbeat\r\nNats-Last-Consumer: %" PRIu64 "\r\nNats-Last-Stream: %" PRIu64 "%s",
	    c->next_number - 1, c->next_seq - 1, stalled);
	c->push.beat_at = later(now, c->config->idle_heartbeat);
}

/* ---- flow control ---- */

/* Behind a message of that size: the receiver is to say when it has come so far. */
static void
flow_ask(struct jetstream *js, struct js_consumer *c, size_t size)
{
	struct push *p = &c->push;
	char text[FLOW_SUBJECT_MAX], name[NAME_SHORT];

	p->bytes += (int64_t)size;
	if (p->flow[0] != '\0') {
		if (p->bytes - p->asked >= p->window)
			p->asked += (int64_t)size;
		return;
	}
	if (p->bytes <= p->window / 2 || name_make(name) != 0)
		return;
	memcpy(p->flow, name, sizeof(p->flow) - 1);
	p->asked = p->bytes;
	consumer_say(js, c, 0, c->config->deliver_subject, flow_subject(c, text), "100 FlowControl Request");
}

void
consumer_flow(struct jetstream *js, struct js_consumer *c, const struct hub_request *rq)
{
	struct push *p = &c->push;
	struct answer *a = answer_new(js, rq);
	char text[FLOW_SUBJECT_MAX];

	if (p->flow[0] != '\0' && str_eq(rq->msg.subject, flow_subject(c, text))) {
		p->window = p->window * 2 < WINDOW_MOST ? p->window * 2 : WINDOW_MOST;
		p->bytes = p->bytes > p->asked ? p->bytes - p->asked : 0;
		p->flow[0] = '\0';
		p->asked = 0;
		consumer_wake(js, c);
	}
	if (a == NULL)
		return;
	a->silent = true;
	answer_send(js, a);
}

/* ---- so many bytes a second ---- */

/* When a message of that size may go; it goes. */
static int64_t
rate(struct js_consumer *c, size_t size, int64_t now)
{
	uint64_t bytes = c->config->rate_limit_bps / 8;
	int64_t burst = c->stream->config->max_msg_size, cost, from = c->push.rate_at > now ? c->push.rate_at : now;

	if (bytes == 0)
		return (now);
	if (burst <= 0)
		burst = 1 << 20;
	cost = (int64_t)((double)size * (double)NS_PER_S / (double)bytes);
	burst = (int64_t)((double)burst * (double)NS_PER_S / (double)bytes);
	if (c->push.rate_at > now && from + cost - burst > now)
		return (from + cost - burst);
	c->push.rate_at = from + cost;
	return (now);
}

/* ---- delivering ---- */

void
consumer_push_begin(struct js_consumer *c)
{
	c->push = (struct push){ .window = WINDOW_FIRST, .heard = c->push.heard, .change = c->push.change };
}

/* false: not now. */
static bool
deliver(struct jetstream *js, struct js_consumer *c, struct next_message *next, int64_t now)
{
	struct outgoing out;
	int64_t when;

	if (consumer_outgoing(js, c, next, &out) != 0)
		return (false);
	when = consumer_replay_at(c, next, now);
	if (when <= now)
		when = rate(c, out.size, now);
	if (when > now) {
		consumer_due(js, c, when);
		return (false);
	}
	if (!consumer_send(js, c, 0, c->config->deliver_subject, &out)) {
		consumer_wake(js, c);
		return (false);
	}
	consumer_note(js, c, next, now);
	c->push.beat_at = later(now, c->config->idle_heartbeat);
	if (c->config->flow_control)
		flow_ask(js, c, c->config->deliver_subject.n + out.size - next->m.subject.n);
	return (true);
}

void
consumer_serve_push(struct jetstream *js, struct js_consumer *c, int64_t now)
{
	struct next_message next;
	unsigned n = 0;

	c->limited = false;
	while (c->push.heard && !consumer_is_paused(c) &&
	    !(c->config->flow_control && c->push.bytes > c->push.window)) {
		if (n++ == TURN_MESSAGES) {
			js->more = true;
			consumer_wake(js, c);
			return;
		}
		switch (consumer_next(js, c, &next)) {
		case NEXT_LIMIT:
			c->limited = true;
			return;
		case NEXT_NONE:
			return;
		case NEXT_MESSAGE:
			break;
		}
		if (!deliver(js, c, &next, now)) {
			consumer_not_next(c, &next);
			return;
		}
	}
}

int64_t
consumer_push_look(struct jetstream *js, struct js_consumer *c, int64_t now)
{
	if (c->config->idle_heartbeat <= 0 || !c->push.heard)
		return (INT64_MAX);
	if (c->push.beat_at <= now)
		beat(js, c, now);
	return (c->push.beat_at);
}

void
consumer_heard(struct jetstream *js, struct js_consumer *c, const struct frame_heard *f)
{
	int64_t now = mono_now().ns;

	if (f->change <= c->push.change)
		return;
	c->push.change = f->change;
	c->push.heard = f->heard != 0;
	c->active_at = now;
	c->push.beat_at = later(now, c->config->idle_heartbeat);
	if (c->push.heard)
		consumer_wake(js, c);
	consumer_clock(js, c, now);
}
