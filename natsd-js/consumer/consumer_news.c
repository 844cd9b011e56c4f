/*
 * "News" is a stream's queue of message arrivals and removals that concern more consumers than one
 * turn can update.  A consumer applies the queue before it counts, delivers or takes an
 * acknowledgement, and background rounds apply it to all other consumers.
 *
 * Later changes that concern few consumers are applied at once, ahead of the queue.  The order does
 * not matter, because a consumer with queued changes either stays where it is or recounts.
 *
 * Arrivals are not stored, since pending messages are recounted after a crash.  Removals are stored
 * until all consumers have applied them.
 */
#include "config.h"

#include "natsd-js/consumer/consumer.h"

#define LOSSES_KEY STR("losses")
#define LOSS_BYTES (2 * 8 + 1)
#define NEWS_MAX 256u /* queued changes at which the stream's requests have to wait */

struct news {
	struct js_stream *stream;
	/* Array of struct stream_change *: the changes that consumers have yet to process, oldest
	 * first.  They are numbered consecutively, ending at stream->news_end - 1. */
	struct buf list;
	struct name_walk walk;
	/* A round applies the queued changes to every consumer.  This many were queued when the
	 * current round began, and are dropped when it ends. */
	size_t in_round;
	struct timer timer;
	struct dirty dirty;
};

static size_t
count_of(const struct news *n)
{
	return (n->list.len / sizeof(struct stream_change *));
}

static struct stream_change *
change_at(const struct news *n, size_t i)
{
	return (((struct stream_change **)(void *)n->list.data)[i]);
}

bool
news_is_outstanding(const struct js_stream *s)
{
	return (s->news != NULL && count_of(s->news) > 0);
}

/* ---- one consumer ---- */

/* Whether the open commit has room for what the consumer stores on learning of `change`.  Only the
 * removal of a delivered message makes it store anything.  While the journal cannot be written the
 * result is true, or reads and purges would wait for room indefinitely. */
static bool
has_room_for(struct js_consumer *c, const struct stream_change *change)
{
	struct lane *lane = c->stream->lane;

	return (change->arrives || deliveries_within(&c->progress.open, change->first, change->last) == NULL ||
	    lane_has_room(lane, 0) || lane->failure != NULL);
}

static const struct stream_change *
next_for(const struct js_consumer *c)
{
	const struct js_stream *s = c->stream;

	return (change_at(s->news, count_of(s->news) - (size_t)(s->news_end - c->news_next)));
}

enum result
consumer_catch_up(struct js_consumer *c)
{
	for (unsigned done = 0; consumer_is_behind(c); done++, c->news_next++) {
		if (done > 0 && steps_spent())
			return (RESULT_AGAIN);
		if (!has_room_for(c, next_for(c)))
			return (WAIT_ROOM);
		consumer_follow_late(c, next_for(c));
	}
	return (RESULT_OK);
}

/* Applies all queued stream changes to the consumer, even beyond the end of the slice.  NEWS_MAX
 * and the size of an atomic batch bound the work. */
void
consumer_catch_up_at_once(struct js_consumer *c)
{
	struct steps_held held = steps_hold();

	for (; consumer_is_behind(c); c->news_next++)
		consumer_follow_late(c, next_for(c));
	steps_release(held);
}

/* ---- the stored removals ---- */

static enum result
flush_losses(struct dirty *d)
{
	const struct news *n = OWNER_OF(d, struct news, dirty);
	struct buf *value = &n->stream->lane->scratch;

	value->len = 0;
	for (size_t i = 0; i < count_of(n) && value->len + LOSS_BYTES <= STORE_SLACK_BYTES; i++) {
		const struct stream_change *change = change_at(n, i);
		struct wr out = wr_of(must_have(buf_room(value, LOSS_BYTES)), LOSS_BYTES);

		wr_u64(&out, change->first);
		wr_u64(&out, change->last);
		wr_u8(&out, change->purged);
		value->len += change->arrives ? 0 : LOSS_BYTES;
	}
	return (js_stream_flush(n->stream, LOSSES_KEY, buf_str(value)));
}

static void
losses_changed(struct news *n)
{
	js_stream_touch(n->stream);
	lane_dirty(n->stream->lane, &n->dirty, LOSS_BYTES + (n->dirty.listed ? 0 : n->list.len * 3 + STORE_CHANGE_BYTES));
}

/* Whether a message that is recorded as removed is still absent: a repair may have fetched it again
 * from another replica.  A range of several messages is assumed to be absent. */
static bool
is_gone(struct js_stream *s, const struct stream_change *loss)
{
	struct err err;
	uint64_t live;

	return (loss->first != loss->last ||
	    STORE_TRY(stream_count_range(s->stored, loss->first, loss->last, &live, &err)) != RESULT_OK || live == 0);
}

static bool
next_loss(struct rd *in, struct stream_change *loss)
{
	if (rd_left(in) < LOSS_BYTES)
		return (false);
	*loss = (struct stream_change){ .first = rd_u64(in) };
	loss->last = rd_u64(in);
	loss->purged = rd_u8(in) != 0;
	return (true);
}

enum result
news_prefetch(struct js_stream *s)
{
	struct stream_change loss;
	struct str value;

	if (stream_get(s->stored, LOSSES_KEY, &value) != RESULT_OK)
		return (RESULT_OK);
	bounded_reads_begin();
	for (struct rd in = rd_of(value.p, value.n); next_loss(&in, &loss);)
		(void)is_gone(s, &loss);
	return (store_tried(RESULT_OK));
}

void
news_load(struct js_stream *s)
{
	struct stream_change loss;
	struct str value;

	if (stream_get(s->stored, LOSSES_KEY, &value) != RESULT_OK)
		return;
	for (struct rd in = rd_of(value.p, value.n); next_loss(&in, &loss);)
		if (is_gone(s, &loss))
			news_add(s, &loss);
	if (s->news == NULL)
		(void)js_stream_flush(s, LOSSES_KEY, STR_NONE);
}

/* ---- all consumers ---- */

static void
drop_oldest(struct news *n, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		if (!change_at(n, i)->arrives)
			losses_changed(n);
		free(change_at(n, i));
	}
	buf_drop_front(&n->list, count * sizeof(struct stream_change *));
	n->stream->news_full = count_of(n) >= NEWS_MAX;
	js_signal(n->stream->js, WAIT_STREAM);
}

static enum result
go_round(struct news *n)
{
	enum result result;

	if (n->walk.depth == 0)
		n->in_round = count_of(n);
	while (name_walk_next(&n->walk, &n->stream->consumers, NULL)) {
		struct js_consumer *c = n->walk.item[0];

		if ((result = steps_spent() ? RESULT_AGAIN : consumer_catch_up(c)) != RESULT_OK) {
			name_walk_repeat(&n->walk);
			return (result);
		}
		STEPS_UNIT(consumer_write_changes(c));
	}
	drop_oldest(n, n->in_round);
	n->walk.depth = 0;
	return (count_of(n) > 0 ? RESULT_AGAIN : RESULT_OK);
}

static void
on_timer(struct timer *t)
{
	struct news *n = OWNER_OF(t, struct news, timer);
	struct js_stream *s = n->stream;

	js_stream_at_work(s, WORK_TIMER);
	timer_resume(&s->lane->background, t, s->loading != NULL ? WAIT_STREAM : go_round(n), s->js->now);
}

void
news_add(struct js_stream *s, const struct stream_change *from)
{
	struct stream_change *change = must_alloc(sizeof(*change) + from->subject.n + 1);
	char *text = (char *)(change + 1);

	if (s->news == NULL) {
		s->news = must_alloc(sizeof(*s->news));
		*s->news = (struct news){ .stream = s, .list = BUF_UNBOUNDED, .timer.fire = on_timer,
			.dirty.flush = flush_losses };
	}
	*change = *from;
	if (from->subject.n > 0)
		change->subject = str_place(&text, from->subject);
	must(buf_add(&s->news->list, &change, sizeof(struct stream_change *)));
	s->news_end++;
	s->news_full = count_of(s->news) >= NEWS_MAX;
	if (!change->arrives)
		losses_changed(s->news);
	timer_advance(&s->lane->background, &s->news->timer, s->js->now);
}

void
news_free(struct js_stream *s)
{
	struct news *n = s->news;

	if (n == NULL)
		return;
	timer_stop(&s->lane->background, &n->timer);
	lane_clean(s->lane, &n->dirty);
	for (size_t i = 0; i < count_of(n); i++)
		free(change_at(n, i));
	buf_free(&n->list);
	free(n);
	s->news = NULL;
	s->news_full = false;
}
