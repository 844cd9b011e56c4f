/*
 * How many messages a consumer holds.  They are counted by reading from its first bookmark on, and the count then follows
 * each change.  A removal that names no subject makes it count anew.
 */
#include "config.h"

#include "natsd-js/consumer/consumer_order.h"

#define SHOWN_NS (100 * NS_PER_MS) /* so that a request that has waited for a follower's count gets it */

static bool
is_held(struct js_consumer *c, uint64_t seq, struct str subject)
{
	return (deliveries_hold(consumer_shown_deliveries(c), consumer_order_key(&c->progress, subject), seq));
}

static void
end_reading(struct held_count *n)
{
	STEPS_UNIT(stream_filter_free(n->filter));
	n->filter = NULL;
}

void
held_count_forget(struct js_consumer *c)
{
	end_reading(&c->order->count);
	c->order->count.state = HELD_UNKNOWN;
}

/* ---- counting ---- */

static void
begin(struct js_consumer *c)
{
	const struct deliveries *open = consumer_shown_deliveries(c);
	struct held_count *n = &c->order->count;
	const struct str *filters;
	unsigned count;

	end_reading(n);
	*n = (struct held_count){ .state = HELD_COUNTING, .end = c->progress.next_seq, .began = c->js->now,
		.at = open->bookmarks > 0 ? order_keys_first_held(open->keys) : UINT64_MAX,
		.number = c->progress.delivered.number };
	if (n->at >= n->end)
		return;
	filters = consumer_filters(c->config, &count);
	STEPS_UNIT(n->filter = must_have(stream_filter_new(c->stream->stored, filters_parse(filters, count))));
}

bool
held_count_is_known(struct js_consumer *c)
{
	struct held_count *n = &c->order->count;

	if (n->state == HELD_KNOWN && consumer_is_follower(c) && c->js->now >= n->shown_until &&
	    (n->stale || n->end != c->progress.next_seq || n->number != c->progress.delivered.number))
		n->state = HELD_UNKNOWN;
	return (n->state == HELD_KNOWN);
}

static enum result
count_one(struct js_consumer *c)
{
	struct held_count *n = &c->order->count;
	struct store_message m;
	enum result r;
	struct err err;

	r = STORE_TRY(stream_next_surviving(n->filter, n->at, &m, &err));
	if (n->state != HELD_COUNTING)
		return (RESULT_AGAIN); /* the read has found messages lost */
	if (r != RESULT_OK && r != RESULT_NONE)
		return (r);
	steps_take(1);
	n->at = r == RESULT_OK ? m.seq + 1 : n->end;
	n->found += r == RESULT_OK && m.seq < n->end && is_held(c, m.seq, m.subject);
	return (n->at < n->end && steps_spent() ? RESULT_AGAIN : RESULT_OK);
}

enum result
held_count_slice(struct js_consumer *c)
{
	struct held_count *n = &c->order->count;
	enum result r;

	if (held_count_is_known(c))
		return (RESULT_OK);
	if (n->state == HELD_UNKNOWN)
		begin(c);
	while (n->at < n->end)
		if ((r = count_one(c)) != RESULT_OK)
			return (r);
	end_reading(n);
	n->state = HELD_KNOWN;
	n->shown_until = c->js->now > n->began ? c->js->now + SHOWN_NS : 0;
	c->held = n->found;
	return (RESULT_OK);
}

/* ---- changes ---- */

void
held_count_add(struct js_consumer *c, uint64_t seq, int change)
{
	struct held_count *n = &c->order->count;

	c->held += change;
	n->stale = true;
	if (seq < n->at || seq >= n->end)
		n->found += change;
}

void
held_count_follow(struct js_consumer *c, const struct stream_change *change)
{
	struct deliveries *open = &c->progress.open;

	if (consumer_is_follower(c)) {
		c->order->count.stale = true;
		return;
	}
	if (open->bookmarks == 0 || change->first >= c->progress.next_seq || change->last < deliveries_from(open, 0)->seq)
		return;
	if (change->subject.n == 0 || change->arrives)
		c->order->count.state = HELD_UNKNOWN;
	else if (is_held(c, change->first, change->subject))
		held_count_add(c, change->first, -1);
}
