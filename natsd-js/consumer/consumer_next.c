/*
 * Which message a consumer delivers next.
 */
#include "config.h"

#include "common/json/json_when.h"
#include "natsd-js/consumer/consumer_order.h"
#include "natsd-js/stream/task.h"

static struct stream_filter *
filter_of(struct js_consumer *c)
{
	const struct str *filters;
	unsigned n;

	if (c->filter == NULL) {
		filters = consumer_filters(c->config, &n);
		STEPS_UNIT(c->filter = must_have(stream_filter_new(c->stream->stored, filters_parse(filters, n))));
	}
	return (c->filter);
}

/* The store would visit very many consumers with the same filter in one piece, for each removal. */
static void
rest_filter(struct js_consumer *c)
{
	if (c->filter != NULL && c->stream->consumers.count > consumers_at_once(c->stream))
		STEPS_UNIT(stream_filter_rest(c->filter, consumers_at_once(c->stream)));
}

void
consumer_recount(struct js_consumer *c)
{
	c->skip_to = c->counted.upto = 0;
	c->left_known = false;
}

void
consumer_drop_filter(struct js_consumer *c)
{
	timer_stop(&c->stream->lane->background, &c->count_timer);
	STEPS_UNIT(stream_filter_free(c->filter));
	c->filter = NULL;
	consumer_recount(c);
	if (c->order != NULL)
		consumer_order_forget(c);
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
	c->lasts = (struct lasts){ .seqs = NULL };
	c->progress.lasts_until = resume;
}

static enum result
list_lasts(struct js_consumer *c, struct err *err)
{
	struct lasts *l = &c->lasts;
	enum result r;
	struct stream_lasts found;
	size_t low = 0, high;

	set_lasts(c, c->progress.lasts_until);
	r = STORE_TRY(stream_lasts(filter_of(c), c->progress.lasts_until, SIZE_MAX, &found, err));
	if (r != RESULT_OK && (r != RESULT_DAMAGED || stream_awaits_repair(c->stream->stored))) {
		free(found.seqs);
		return (r);
	}
	l->seqs = found.seqs;
	for (high = found.count; low < high;) {
		size_t mid = low + (high - low) / 2;

		if (l->seqs[mid] < c->progress.next_seq)
			low = mid + 1;
		else
			high = mid;
	}
	l->count = (uint32_t)found.count;
	l->at = (uint32_t)low;
	c->counted.upto = c->progress.lasts_until;
	c->counted.left = l->count - l->at;
	return (RESULT_OK);
}

/* After a read error the count stays unknown, and the last one is shown. */
static enum result
count_slice(struct js_consumer *c)
{
	struct filter_state found;
	enum result r;
	struct err err;

	if ((r = consumer_catch_up(c)) != RESULT_OK)
		return (r);
	if (c->left_known)
		return (RESULT_OK);
	if (consumer_is_ahead(c, c->progress.lasts_until))
		return (RESULT_ERROR);
	if (c->counted.upto == 0 && c->progress.lasts_until != 0 && (r = list_lasts(c, &err)) != RESULT_OK)
		return (r);
	r = STORE_TRY(stream_filtered(filter_of(c),
	    c->counted.upto >= c->progress.next_seq ? c->counted.upto + 1 : c->progress.next_seq, &found, &err));
	if (r != RESULT_OK)
		return (r);
	c->left = (int64_t)found.messages + (c->counted.upto != 0 ? c->counted.left : 0);
	c->left_known = true;
	rest_filter(c);
	if (c->left == 0 && !stream_awaits_repair(c->stream->stored))
		c->skip_to = UINT64_MAX;
	return (RESULT_OK);
}

static enum result
count_with_held(struct js_consumer *c)
{
	enum result r = count_slice(c);

	return (r == RESULT_OK && c->order != NULL ? held_count_slice(c) : r);
}

/* Held messages are counted one by one, which is too slow for deliveries to wait. */
static bool
counts_only_held(const struct js_consumer *c)
{
	return (c->order != NULL && c->left_known && !consumer_is_behind(c) && c->order->count.state != HELD_KNOWN);
}

static void
on_count(struct timer *t)
{
	struct js_consumer *c = OWNER_OF(t, struct js_consumer, count_timer);
	struct stream_bypass bypass;
	enum result result;

	consumer_at_work(c, WORK_TIMER);
	if (is_unfinished(result = count_with_held(c))) {
		timer_resume(&c->stream->lane->background, t, result, c->js->now);
		if (counts_only_held(c))
			consumer_wake(c);
		return;
	}
	bypass = consumer_begin_bypass(c);
	consumer_keep_count(c);
	js_stream_end_bypass(bypass);
	consumer_wake(c);
}

enum result
consumer_count(struct js_consumer *c)
{
	enum result result;

	if ((c->left_known && !consumer_is_behind(c) && (c->order == NULL || held_count_is_known(c))) ||
	    c->offline != NULL)
		return (RESULT_OK);
	if (!is_unfinished(result = steps_spent() ? RESULT_AGAIN : count_with_held(c)))
		return (RESULT_OK);
	c->count_timer.fire = on_count;
	if (result == RESULT_AGAIN) /* the background has a slice of its own in this turn */
		timer_advance(&c->stream->lane->background, &c->count_timer, c->js->now);
	timer_resume(&c->stream->lane->background, &c->count_timer, result, c->js->now);
	return (result);
}

enum result
consumer_count_exactly(struct js_consumer *c)
{
	enum result result = consumer_count(c);

	if (result != RESULT_OK || c->order == NULL || consumer_order_is_tended(c))
		return (result);
	/* The consumer's timer tends the order, so the caller waits for whatever holds that timer up. */
	if (js_stream_pauses_consumers(c->stream))
		return (WAIT_STREAM);
	if (c->log->status(c).pauses)
		return (WAIT_PEER);
	return (lane_has_room(c->stream->lane, 0) ? RESULT_AGAIN : WAIT_ROOM);
}

enum result
consumer_count_for_reply(struct js_consumer *c)
{
	enum result result = consumer_count_exactly(c);

	if (result == RESULT_OK && c->held_until != 0)
		consumer_wake(c);
	c->held_until = result == RESULT_OK ? 0 : c->js->now + REPLY_HOLD_NS;
	return (result);
}

/* ---- where it begins ---- */

static bool
is_filtered(const struct js_consumer *c)
{
	unsigned n;

	(void)consumer_filters(c->config, &n);
	return (n > 0);
}

/* The last sequence that the deliver policy takes for the past.  After an error nothing is past. */
static uint64_t
end_of_past(struct js_consumer *c)
{
	uint64_t seq;
	struct err err;

	if (!c->begins_anew)
		return (stream_last_seq(c->stream->stored));
	/* A consumer that was restored with its stream has the stream's creation time.  It may owe any message. */
	if (c->created_wall == stream_created(c->stream->stored))
		return (0);
	return (STORE_TRY(stream_at_time(c->stream->stored, c->created_wall, &seq, &err)) == RESULT_OK ? seq - 1 : 0);
}

/* These set *seq unless they are unfinished.  After an error the consumer starts at the first message. */
static enum result
find_start_time(struct js_consumer *c, uint64_t last, uint64_t *seq)
{
	enum result r = RESULT_NONE;
	struct store_message m;
	struct err err;

	if (stream_at_time(c->stream->stored, json_when_ns(&c->config->opt_start_time), seq, &err) != RESULT_OK)
		*seq = 0;
	else if (is_filtered(c) && (r = stream_next_surviving(filter_of(c), *seq, &m, &err)) == RESULT_OK && m.seq < last)
		*seq = m.seq;
	return (r);
}

static enum result
find_last(struct js_consumer *c, uint64_t last, uint64_t *seq)
{
	struct filter_state found = { .last_seq = last };
	unsigned n;
	const struct str *filters = consumer_filters(c->config, &n);
	uint64_t lost;
	struct err err;
	enum result r = is_filtered(c) ? stream_filtered(filter_of(c), 0, &found, &err) : RESULT_OK;

	*seq = r == RESULT_OK ? found.last_seq : 0;
	/* If the last one may be lost, the one before must not take its place. */
	if (r == RESULT_OK && (lost = stream_lost_among(c->stream->stored, filters_parse(filters, n), *seq, last, NULL)) != 0)
		*seq = lost;
	return (r);
}

static enum result
find_last_of_past(struct js_consumer *c, uint64_t *seq)
{
	struct stream_lasts found = { .seqs = NULL };
	struct err err;
	enum result r;

	if ((*seq = end_of_past(c)) == 0 || !is_filtered(c))
		return (RESULT_OK);
	r = STORE_TRY(stream_lasts(filter_of(c), *seq, SIZE_MAX, &found, &err));
	*seq = r == RESULT_OK && found.count > 0 ? found.seqs[found.count - 1] : 0;
	free(found.seqs);
	return (r);
}

static enum result
find_first_listed(struct js_consumer *c, uint64_t last, uint64_t *seq)
{
	enum result r = count_slice(c);

	if (r == RESULT_OK)
		*seq = c->lasts.count > 0 ? c->lasts.seqs[0] : last;
	return (r);
}

static void
start_at(struct js_consumer *c, uint64_t seq)
{
	progress_start(&c->progress, seq);
	consumer_changed(c, 0);
}

enum result
consumer_find_start(struct js_consumer *c)
{
	uint64_t seq = c->config->opt_start_seq, first = stream_first_seq(c->stream->stored);
	uint64_t last = stream_last_seq(c->stream->stored);
	enum result r = RESULT_OK;

	if (c->config->deliver_policy == DELIVER_LAST)
		r = c->begins_anew ? find_last_of_past(c, &seq) : STORE_TRY(find_last(c, last, &seq));
	else if (c->config->deliver_policy == DELIVER_NEW)
		seq = end_of_past(c) + 1;
	else if (c->config->deliver_policy == DELIVER_BY_START_TIME)
		r = STORE_TRY(find_start_time(c, last, &seq));
	else if (c->progress.lasts_until != 0)
		r = find_first_listed(c, c->begins_anew ? c->progress.lasts_until : last, &seq);
	if (is_unfinished(r))
		return (r);
	rest_filter(c);
	if (c->progress.lasts_until == 0)
		consumer_recount(c); /* a report may have counted from the first message */
	start_at(c, seq > first ? seq : first > 0 ? first : 1);
	return (RESULT_OK);
}

void
consumer_seek(struct js_consumer *c, uint64_t seq)
{
	bool listed = c->config->deliver_policy == DELIVER_LAST_PER_SUBJECT &&
	    c->stream->config->max_msgs_per_subject != 1;

	set_lasts(c, !listed ? 0 : seq == 0 ? end_of_past(c) : stream_last_seq(c->stream->stored));
	consumer_recount(c);
	if (c->order != NULL)
		consumer_order_forget(c);
	c->limited = false;
	c->delivered_wall = c->acked_wall = 0;
	start_at(c, seq != 0 ? seq : 1);
	if (seq == 0)
		task_find_start(c);
}

void
consumer_set_bounds(struct js_consumer *c, const struct bounds *b)
{
	uint64_t resume = b->next_seq <= b->lasts_until ? b->lasts_until : 0;

	if (c->progress.next_seq != b->next_seq || c->progress.lasts_until != resume) {
		set_lasts(c, resume);
		consumer_recount(c);
	}
	c->progress.next_seq = b->next_seq;
	c->progress.settled_from = b->settled_from;
	c->progress.key_seed = b->key_seed;
}

/* ---- the next one ---- */

static enum result
next_redelivery(struct js_consumer *c, struct next_message *next, struct err *err)
{
	enum result r;
	struct delivery *d;

	while ((d = deliveries_peek(&c->progress.open)) != NULL) {
		uint64_t seq = d->seq;

		if (consumer_is_last_attempt(c, d)) {
			if ((r = consumer_exhaust(c, d)) != RESULT_OK || steps_spent())
				return (r == RESULT_OK ? RESULT_AGAIN : r);
			continue;
		}
		if (consumer_is_ahead(c, d->seq))
			return (WAIT_PEER);
		next->attempt = d->again + (d->unseen ? 1 : 2);
		if ((r = STORE_TRY(stream_load_surviving(c->stream->stored, seq, &next->m, err))) != RESULT_NONE)
			return (r);
		if ((d = deliveries_find(&c->progress.open, seq)) != NULL) /* a read that finds the loss ends it too */
			consumer_lose_delivery(c, d);
		if (steps_spent())
			return (RESULT_AGAIN);
	}
	return (c->progress.open.queued > 0 && steps_spent() ? RESULT_AGAIN : RESULT_NONE);
}

/* A listed message must not pass for the last of its subject while a later one may be lost. */
static enum result
vouch_for_last(struct js_consumer *c, const struct store_message *m, struct err *err)
{
	c->lasts.lost = stream_lost_among(c->stream->stored, FILTERS_OF(filter_only(m->subject)), m->seq,
	    c->progress.lasts_until, err);
	return (c->lasts.lost != 0 ? RESULT_DAMAGED : RESULT_OK);
}

static enum result
next_listed(struct js_consumer *c, struct store_message *m, struct err *err)
{
	struct lasts *l = &c->lasts;
	enum result r;

	if (!c->left_known)
		return (RESULT_ERROR); /* the list could not be made */
	for (; l->at < l->count; l->at++) {
		if (l->seqs[l->at] < c->progress.next_seq)
			continue;
		if ((r = STORE_TRY(stream_load_surviving(c->stream->stored, l->seqs[l->at], m, err))) != RESULT_NONE)
			return (r == RESULT_OK ? vouch_for_last(c, m, err) : r);
		if (steps_spent()) {
			l->at++;
			return (RESULT_AGAIN);
		}
	}
	progress_skip(&c->progress, c->progress.lasts_until + 1);
	set_lasts(c, 0);
	consumer_moved(c);
	return (RESULT_NONE);
}

static enum result
next_new(struct js_consumer *c, struct store_message *m, struct err *err)
{
	enum result r = c->progress.lasts_until != 0 ? next_listed(c, m, err) : RESULT_NONE;
	uint64_t last;

	if (r == RESULT_NONE && c->skip_to != UINT64_MAX)
		r = STORE_TRY(stream_next_surviving(filter_of(c),
		    c->skip_to > c->progress.next_seq ? c->skip_to : c->progress.next_seq, m, err));
	rest_filter(c);
	if (r != RESULT_NONE)
		return (r);
	last = stream_last_seq(c->stream->stored);
	if (c->progress.next_seq <= last) {
		progress_skip(&c->progress, last + 1);
		consumer_moved(c);
	}
	c->skip_to = UINT64_MAX;
	c->left = 0;
	return (RESULT_NONE);
}

static enum result
next_in_order(struct js_consumer *c, struct next_message *next, struct err *err)
{
	enum result r = consumer_order_next(c, next, err);
	uint64_t passed_to = 0;

	while (r == RESULT_NONE && (r = next_new(c, &next->m, err)) == RESULT_OK && consumer_order_pass(c, next)) {
		passed_to = c->progress.next_seq;
		if ((r = lane_may_go_on(c->stream->lane)) == RESULT_OK)
			r = RESULT_NONE;
	}
	if (r != RESULT_OK && passed_to == c->progress.next_seq)
		consumer_moved(c);
	return (r);
}

enum result
consumer_next(struct js_consumer *c, struct next_message *next)
{
	int64_t most = c->config->max_ack_pending;
	enum result r;
	struct err err;

	if (!(counts_only_held(c) && c->count_timer.place != 0) && (r = consumer_count(c)) != RESULT_OK)
		return (r);
	if (c->held_until > c->js->now) {
		consumer_due(c, c->held_until);
		return (RESULT_AGAIN);
	}
	next->left = consumer_left(c);
	next->key = next->successor = 0;
	if ((r = next_redelivery(c, next, &err)) == RESULT_NONE) {
		c->limited = most > 0 && consumer_unacknowledged(c) >= most;
		if (c->limited)
			return (RESULT_NONE);
		next->attempt = 1;
		next->left -= next->left > 0;
		r = c->order == NULL ? next_new(c, &next->m, &err) : next_in_order(c, next, &err);
	}
	if (r != RESULT_OK && r != RESULT_NONE)
		consumer_resume(c, r); /* what cannot be read is not skipped */
	return (r);
}
