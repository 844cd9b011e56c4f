/*
 * A consumer has one timer for all its work: deliveries, pulls, pauses and inactivity.  When it
 * fires, each of these does what is due and asks for its next time with consumer_due.  An idle
 * durable consumer leaves the timer unset.
 */
#include "config.h"

#include "common/json/json_when.h"
#include "natsd-js/api/consumer_extension.h"
#include "natsd-js/consumer/consumer_order.h"
#include "natsd-js/stream/advisory.h"

/* How often a paused consumer checks the wall clock, which may be set forward. */
#define CLOCK_CHECK_NS (5 * NS_PER_S)
#define EPHEMERAL_THRESHOLD (5 * NS_PER_S)
/*
 * Added to inactive_threshold, so that a client that pulls just in time still finds its consumer.
 */
#define INACTIVE_SLACK (100 * NS_PER_MS)

static bool
has_clients(const struct js_consumer *c)
{
	return (c->waiting > c->abandoned || c->push.bound);
}

int64_t
consumer_pause_left(const struct js_consumer *c)
{
	const struct json_when *until = &c->config->pause_until;
	int64_t end = until->said ? json_when_ns(until) : 0;

	return (end > c->js->wall ? end - c->js->wall : 0);
}

static void
tend_pause(struct js_consumer *c)
{
	int64_t left = consumer_pause_left(c);

	if (left > 0)
		consumer_due(c, later(c->js->now, earlier_of(left, CLOCK_CHECK_NS)));
	else if (c->paused)
		advise_pause(c);
	c->paused = left > 0;
}

/* Advances the consumer's time of last activity to its latest ack deadline, since a client may
 * still be working on pulled messages.  RESULT_AGAIN: the slice has ended. */
static enum result
count_deadlines(struct js_consumer *c)
{
	struct deliveries *open = &c->progress.open;

	if (c->idle.from == 0 || c->idle.active_at != c->active_at) {
		c->idle.from = 0;
		c->idle.latest = c->idle.active_at = c->active_at;
	}
	for (struct delivery *d = deliveries_from(open, c->idle.from); d != NULL; d = deliveries_after(open, d)) {
		if (!d->given_up && consumer_deadline(c, d) > c->idle.latest)
			c->idle.latest = consumer_deadline(c, d);
		c->idle.from = d->seq + 1;
		steps_take(1);
		if (steps_spent())
			return (RESULT_AGAIN);
	}
	c->idle.from = 0;
	c->active_at = c->idle.latest;
	return (RESULT_OK);
}

static int64_t
inactive_at(struct js_consumer *c)
{
	int64_t threshold = c->config->inactive_threshold;
	bool push = consumer_is_push(c->config);

	/* A push consumer first waits for the front to report on its subscribers. */
	if (threshold <= 0 || has_clients(c) || c->progress.open.letters > 0 || (push && c->push.watch.change == 0))
		return (TIMER_NEVER);
	if (!push || threshold == EPHEMERAL_THRESHOLD)
		threshold = later(threshold, INACTIVE_SLACK);
	if (push || later(c->active_at, threshold) > c->js->now)
		return (later(c->active_at, threshold));
	return (count_deadlines(c) == RESULT_OK ? later(c->active_at, threshold) : c->js->now + 1);
}

static void
tend_inactivity(struct js_consumer *c)
{
	int64_t at = inactive_at(c);

	if (at > c->js->now)
		consumer_due(c, at);
	else
		c->log->record(c, &(struct consumer_event){ .kind = EVENT_EXPIRED });
}

static enum result
prepare_turn(struct js_consumer *c)
{
	enum result result;

	if (js_stream_pauses_consumers(c->stream))
		return (WAIT_STREAM);
	if (c->log->status(c).pauses)
		return (WAIT_PEER);
	consumer_at_work(c, WORK_TIMER);
	if (!c->timer.local)
		c->timer.local = consumer_exhaust_policy(c->config) != EXHAUST_DEAD_LETTER;
	result = consumer_catch_up(c);
	return (result == RESULT_OK && c->outdated ? consumer_drop_outdated(c) : result);
}

static void
tend(struct js_consumer *c)
{
	enum result result;

	if (c->standby)
		return;
	if ((result = prepare_turn(c)) != RESULT_OK) {
		consumer_resume(c, result);
		return;
	}
	if (consumer_order_is_foreign(c)) {
		consumer_order_restart(c);
		return;
	}
	tend_pause(c);
	consumer_sort_redeliveries(c);
	(void)consumer_tend_deliveries(c);
	if (c->order != NULL)
		consumer_order_tend(c);
	consumer_tend_pin(c);
	result = consumer_serve(c);
	if (consumer_is_push(c->config))
		consumer_tend_push(c);
	else
		STEPS_UNIT(consumer_tend_pulls(c, result == RESULT_NONE && !c->limited));
	tend_inactivity(c); /* last: it may free the consumer */
}

static void
on_timer(struct timer *t)
{
	struct js_consumer *c = OWNER_OF(t, struct js_consumer, timer);
	struct stream_bypass bypass = consumer_begin_bypass(c);

	tend(c);
	js_stream_end_bypass(bypass);
}

void
consumer_due(struct js_consumer *c, int64_t at)
{
	c->timer.fire = on_timer;
	timer_advance(&c->stream->lane->timers, &c->timer, at);
}

void
consumer_resume(struct js_consumer *c, enum result r)
{
	c->timer.fire = on_timer;
	if (!c->standby)
		js_stream_resume(c->stream, &c->timer, r);
}

bool
consumer_leaves_fork(struct js_consumer *c)
{
	if (!c->stream->lane->forked)
		return (false);
	c->timer.local = false;
	consumer_due(c, c->js->now);
	return (true);
}

void
consumer_wake(struct js_consumer *c)
{
	if (has_clients(c))
		consumer_due(c, c->js->now);
}
