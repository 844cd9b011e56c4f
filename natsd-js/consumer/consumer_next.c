/*
 * Which message a consumer delivers next.
 */
#include "config.h"

#include "common/json/json_when.h"
#include "natsd-js/consumer/consumer.h"
#include "natsd-js/replica/replica.h"

#define READ_RETRY_NS (250 * NS_PER_MS)

static struct stream_filter *
filter_of(struct js_consumer *c)
{
	const struct str *filters;
	unsigned n;

	if (c->filter == NULL) {
		filters = consumer_filters(c->config, &n);
		c->filter = must_have(stream_filter_new(c->stream->stored, filters, n));
	}
	return (c->filter);
}

void
consumer_drop_filter(struct js_consumer *c)
{
	stream_filter_free(c->filter);
	c->filter = NULL;
	c->skip_to = 0;
	c->left_known = false;
}

void
consumers_drop_filters(struct js_stream *s)
{
	struct js_consumer *c;

	NAME_LIST_FOREACH(c, &s->consumers)
		consumer_drop_filter(c);
}

/* ---- how many are left ---- */

static void
set_lasts(struct js_consumer *c, uint64_t resume)
{
	free(c->lasts.seqs);
	c->lasts = (struct lasts){ .resume = resume };
}

static bool
list_lasts(struct js_consumer *c)
{
	struct lasts *l = &c->lasts;
	struct stream_lasts found;
	struct err err;

	set_lasts(c, l->resume);
	if (stream_lasts(filter_of(c), l->resume, SIZE_MAX, &found, &err) != STORE_OK)
		return (false);
	l->seqs = found.seqs;
	l->count = (unsigned)found.count;
	while (l->at < l->count && l->seqs[l->at] < c->next_seq)
		l->at++;
	return (true);
}

/* After a read error the count stays unknown, and the last one is shown. */
uint64_t
consumer_left(struct js_consumer *c)
{
	uint64_t from = c->lasts.resume >= c->next_seq ? c->lasts.resume + 1 : c->next_seq;
	struct filter_state found = { .messages = 0 };
	struct err err;

	if (!c->left_known && (c->lasts.resume == 0 || list_lasts(c)) &&
	    stream_filtered(filter_of(c), from, &found, &err) == STORE_OK) {
		c->left = (int64_t)found.messages + (c->lasts.count - c->lasts.at);
		c->left_known = true;
		if (c->left == 0)
			c->skip_to = UINT64_MAX;
	}
	return (c->left < 0 ? 0 : (uint64_t)c->left);
}

/* ---- where it begins ---- */

static bool
is_filtered(const struct js_consumer *c)
{
	unsigned n;

	(void)consumer_filters(c->config, &n);
	return (n > 0);
}

static uint64_t
seq_at_start_time(struct js_consumer *c, uint64_t last)
{
	int64_t time = json_when_ns(&c->config->opt_start_time);
	struct store_message m;
	struct err err;
	uint64_t seq;

	if (stream_at_time(c->stream->stored, time, &seq, &err) != STORE_OK)
		return (0);
	if (is_filtered(c) && stream_next(filter_of(c), seq, &m, &err) == STORE_OK && m.seq < last)
		return (m.seq);
	return (seq);
}

static uint64_t
seq_of_last(struct js_consumer *c, uint64_t last)
{
	struct filter_state found = { .last_seq = 0 };
	struct err err;

	if (!is_filtered(c))
		return (last);
	(void)stream_filtered(filter_of(c), 0, &found, &err);
	return (found.last_seq);
}

static uint64_t
first_seq(struct js_consumer *c, uint64_t last)
{
	uint64_t seq = c->config->opt_start_seq, first = stream_first_seq(c->stream->stored);

	if (c->config->deliver_policy == DELIVER_LAST)
		seq = seq_of_last(c, last);
	else if (c->config->deliver_policy == DELIVER_NEW)
		seq = last + 1;
	else if (c->config->deliver_policy == DELIVER_BY_START_TIME)
		seq = seq_at_start_time(c, last);
	else if (c->lasts.resume != 0 && consumer_left(c) > 0)
		seq = c->lasts.seqs[0];
	else if (c->lasts.resume != 0 && c->left_known)
		seq = last;
	return (seq > first ? seq : first > 0 ? first : 1);
}

void
consumer_seek(struct js_consumer *c, uint64_t seq)
{
	uint64_t last = stream_last_seq(c->stream->stored);
	bool listed = c->config->deliver_policy == DELIVER_LAST_PER_SUBJECT &&
	    c->stream->config->max_msgs_per_subject != 1;

	set_lasts(c, listed ? last : 0);
	c->skip_to = 0;
	c->left_known = c->limited = false;
	c->next_seq = seq != 0 ? seq : first_seq(c, last);
	c->delivered = c->floor = (struct position){ .seq = c->next_seq - 1 };
	c->delivered_wall = c->acked_wall = 0;
	consumer_changed(c, 0);
}

/* ---- the next one ---- */

static enum store_result
next_redelivery(struct js_consumer *c, struct next_message *next, struct err *err)
{
	enum store_result r;
	struct delivery *d;

	while ((d = deliveries_peek(&c->open)) != NULL) {
		if (consumer_is_last_attempt(c, d)) {
			if (!consumer_exhaust(c, d))
				return (STORE_BUSY);
			continue;
		}
		if (c->replica != NULL && d->seq > stream_last_seq(c->stream->stored))
			return (STORE_BUSY); /* this copy of the stream is behind */
		next->attempt = d->again + (d->unseen ? 1 : 2);
		if ((r = stream_load(c->stream->stored, d->seq, &next->m, err)) != STORE_NONE)
			return (r);
		consumer_lose_delivery(c, d);
	}
	return (STORE_NONE);
}

static enum store_result
next_listed(struct js_consumer *c, struct store_message *m, struct err *err)
{
	struct lasts *l = &c->lasts;
	enum store_result r;

	if (!c->left_known)
		return (STORE_ERROR); /* the list could not be made */
	for (; l->at < l->count; l->at++)
		if (l->seqs[l->at] >= c->next_seq &&
		    (r = stream_load(c->stream->stored, l->seqs[l->at], m, err)) != STORE_NONE)
			return (r);
	if (c->next_seq <= l->resume)
		c->next_seq = l->resume + 1;
	set_lasts(c, 0);
	return (STORE_NONE);
}

static enum store_result
next_new(struct js_consumer *c, struct store_message *m, struct err *err)
{
	enum store_result r = c->lasts.resume != 0 ? next_listed(c, m, err) : STORE_NONE;
	uint64_t last;

	if (r == STORE_NONE && c->skip_to != UINT64_MAX)
		r = stream_next(filter_of(c), c->skip_to > c->next_seq ? c->skip_to : c->next_seq, m,
		    err);
	if (c->stream->group != NULL && audit_awaits_repair(c->stream->replica, c->next_seq))
		return (STORE_ERROR);
	if (r != STORE_NONE)
		return (r);
	last = stream_last_seq(c->stream->stored);
	if (c->next_seq <= last) {
		c->next_seq = last + 1;
		consumer_log_skip(c);
		consumer_changed(c, 0);
	}
	c->skip_to = UINT64_MAX;
	c->left = 0;
	return (STORE_NONE);
}

enum next
consumer_next(struct js_consumer *c, struct next_message *next)
{
	int64_t most = c->config->max_ack_pending;
	enum store_result r;
	struct err err;

	next->left = consumer_left(c);
	if ((r = next_redelivery(c, next, &err)) == STORE_NONE) {
		if (most > 0 && c->open.open >= most)
			return (NEXT_LIMIT);
		next->attempt = 1;
		next->left -= next->left > 0;
		r = next_new(c, &next->m, &err);
	}
	if (r == STORE_OK || r == STORE_NONE)
		return (r == STORE_OK ? NEXT_MESSAGE : NEXT_NONE);
	/* What cannot be read is not skipped: the store reports it as lost if it is. */
	consumer_due(c, c->js->now + (r == STORE_ERROR ? READ_RETRY_NS : BUSY_RETRY_NS));
	return (NEXT_LATER);
}
