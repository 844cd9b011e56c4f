/*
 * Push consumers deliver to a subject while it has a subscriber.
 */
#include "config.h"

#include "common/base/num.h"
#include "common/text/header.h"
#include "natsd-js/api/consumer_extension.h"
#include "natsd-js/consumer/consumer.h"

#define WINDOW_MAX (INT64_C(32) << 20) /* bytes on their way before the subscriber has to reply */
#define WINDOW_FIRST (WINDOW_MAX / 16)
#define BURST_DEFAULT (1 << 20)
#define REQUEUE_STEPS 2u

static void
restart_heartbeat(struct js_consumer *c)
{
	int64_t interval = c->config->idle_heartbeat;

	c->push.sent_at = c->js->now;
	c->push.heartbeat_at = interval > 0 ? later(c->js->now, interval) : TIMER_NEVER;
}

/* Deliveries that found the last subscriber gone were queued ahead of the older ones that it left
 * unacknowledged.  The next subscriber gets them all in the order of the stream. */
static void
on_interest(struct watch *w, bool interest)
{
	struct js_consumer *c = OWNER_OF(w, struct js_consumer, push.watch);

	c->push.unsorted |= interest;
	c->push.bound = interest;
	c->push.fresh = false;
	c->active_at = c->js->now;
	restart_heartbeat(c);
	consumer_due(c, c->js->now);
}

void
consumer_push_begin(struct js_consumer *c)
{
	watch_end(c->js, &c->push.watch);
	c->push = (struct push){ .watch.changed = on_interest, .window = WINDOW_FIRST };
	c->active_at = c->js->now;
	watch_begin(c->stream->account, &c->push.watch, c->config->deliver_subject,
	    c->config->deliver_group);
}

void
consumer_sort_redeliveries(struct js_consumer *c)
{
	if (c->push.unsorted && c->progress.open.queued > 1)
		deliveries_sort_queue(&c->progress.open);
	c->push.unsorted = false;
}

enum result
consumer_requeue(struct js_consumer *c, uint64_t *from)
{
	struct deliveries *open = &c->progress.open;
	struct delivery *d = deliveries_from(open, *from);
	enum result result = RESULT_OK;

	for (unsigned n = 0; d != NULL; d = deliveries_after(open, d), n++) {
		if (n > 0 && (result = lane_may_go_on(c->stream->lane)) != RESULT_OK)
			break;
		steps_take(REQUEUE_STEPS);
		*from = d->seq + 1;
		if (d->given_up)
			continue;
		must(deliveries_queue(open, d));
		consumer_changed(c, d->seq);
	}
	STEPS_UNIT(consumer_write_changes(c));
	return (result);
}

/* ---- flow control ---- */

bool
consumer_push_ready(const struct js_consumer *c)
{
	return (c->push.bound && c->push.bytes <= c->push.window);
}

static void
flow_request(struct js_consumer *c)
{
	char text[CONSUMER_SUBJECT_MAX], name[NAME_SHORT];

	name_make(name);
	memcpy(c->push.flow, name, sizeof(c->push.flow) - 1);
	c->push.asked = c->push.bytes;
	consumer_status(c, c->config->deliver_subject, consumer_flow_subject(c, text),
	    "100 FlowControl Request");
}

static void
flow_count(struct js_consumer *c, size_t size)
{
	struct push *p = &c->push;

	p->bytes += (int64_t)size;
	if (p->flow[0] == '\0' && p->bytes > p->window / 2)
		flow_request(c);
	else if (p->flow[0] != '\0' && p->bytes - p->asked >= p->window)
		p->asked += (int64_t)size;
}

static uint64_t
header_number(const struct request *rq, struct str name)
{
	uint64_t n;

	return (num_parse_u64(header_get(rq->msg.headers, name), 0, UINT64_MAX, &n) == 0 ? n : 0);
}

void
consumer_take_flow(struct request *rq, void *consumer)
{
	struct position acked = { header_number(rq, STR("Nats-Last-Consumer")),
		header_number(rq, STR("Nats-Last-Stream")) };
	struct js_consumer *c = consumer;
	struct str subject = rq->msg.subject;
	struct push *p = &c->push;
	size_t n = strlen(p->flow);

	if (n == 0 || subject.n < n || memcmp(subject.p + subject.n - n, p->flow, n) != 0)
		return;
	if (c->config->ack_policy == ACK_FLOW_CONTROL &&
	    (request_defer(rq, consumer_catch_up(c)) || request_defer(rq, consumer_ack_older(c, acked))))
		return;
	p->window = p->window * 2 < WINDOW_MAX ? p->window * 2 : WINDOW_MAX;
	p->bytes = p->bytes > p->asked ? p->bytes - p->asked : 0;
	p->flow[0] = '\0';
	p->asked = 0;
	p->sent_at = c->js->now;
	if (c->config->ack_policy == ACK_FLOW_CONTROL)
		(void)consumer_propose_ack(c, ACK_UP_TO, acked);
	if (p->bytes > p->window)
		flow_request(c);
	consumer_wake(c);
}

/* With ack_policy flow_control, only the reply to a request acknowledges. */
static bool
awaits_flow_ack(const struct js_consumer *c)
{
	return (c->config->ack_policy == ACK_FLOW_CONTROL && c->progress.open.open > 0 &&
	    c->push.flow[0] == '\0');
}

/* ---- the rate limit: a token bucket ---- */

static double
burst_of(const struct js_consumer *c)
{
	const int64_t choices[] = { consumer_burst(c->config), c->stream->config->max_msg_size,
		c->js->options->max_payload, BURST_DEFAULT };
	size_t i = 0;

	while (choices[i] <= 0)
		i++;
	return ((double)choices[i]);
}

/* The bucket grows to hold a message that is larger than the burst, which so waits its full time. */
static bool
take_tokens(struct js_consumer *c, double cost)
{
	double per_ns = (double)c->config->rate_limit_bps / 8 / (double)NS_PER_S, burst = burst_of(c);
	struct push *p = &c->push;
	double most = p->short_of_tokens ? burst + cost : burst;

	p->tokens += p->tokens_at == 0 ? burst : (double)(c->js->now - p->tokens_at) * per_ns;
	p->tokens = p->tokens < most ? p->tokens : most;
	p->tokens_at = c->js->now;
	p->short_of_tokens = p->tokens < cost;
	if (p->short_of_tokens)
		consumer_due(c, later(c->js->now, (int64_t)((cost - p->tokens) / per_ns) + 1));
	else
		p->tokens -= cost;
	return (!p->short_of_tokens);
}

/* ---- delivering ---- */

bool
consumer_offer_push(struct js_consumer *c, struct outgoing *out)
{
	const struct consumer_config *config = c->config;

	if ((config->rate_limit_bps > 0 && !take_tokens(c, (double)out->size)) ||
	    !consumer_deliver(c, config->deliver_subject, out))
		return (false);
	restart_heartbeat(c);
	if (config->flow_control)
		flow_count(c, config->deliver_subject.n + out->size - out->next.m.subject.n);
	if (awaits_flow_ack(c) && c->progress.open.open >= config->max_ack_pending)
		flow_request(c);
	return (true);
}

void
consumer_tend_push(struct js_consumer *c)
{
	struct push *p = &c->push;

	if (!p->bound)
		return;
	consumer_heartbeat(c, c->config->deliver_subject, c->config->idle_heartbeat, &p->heartbeat_at);
	consumer_due(c, p->heartbeat_at);
	if (awaits_flow_ack(c) && c->js->now - p->sent_at >= NS_PER_S)
		flow_request(c);
	else if (awaits_flow_ack(c))
		consumer_due(c, p->sent_at + NS_PER_S);
}
