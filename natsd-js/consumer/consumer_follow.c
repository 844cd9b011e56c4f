/*
 * Tells consumers of the messages that their stream gains and loses.  The stream's filter tree
 * finds the consumers that match a subject, so the others cost nothing.  A change that concerns
 * very many consumers is queued instead (consumer_news.c).
 */
#include "config.h"

#include "common/base/sort.h"
#include "common/subject/subject.h"
#include "natsd-js/consumer/consumer_order.h"
#include "natsd-js/stream/advisory.h"
#include "natsd-js/stream/message_get.h"

#define CURSOR_STEPS 32u /* work steps charged for storing a consumer's position */
#define LOSS_STEPS 4u
/* When a message is stored, up to consumers_at_once() consumers are updated immediately; with more,
 * the update is queued.  In an atomic batch of more than this many messages, that limit shrinks in
 * proportion, to bound the batch's total work. */
#define BATCH_SHARES 32u

/*
 * A search for the consumers that match a subject finds a consumer once for each matching filter.
 * Returns true only the first time that the current search finds this consumer.
 */
static bool
first_visit(struct js_consumer *c)
{
	bool first = c->search != c->stream->searches;

	c->search = c->stream->searches;
	return (first);
}

static bool
count_down(void *left, void *consumer)
{
	(void)consumer;
	return ((*(uint64_t *)left)-- > 0);
}

/* The most consumers that are updated immediately when a message is stored or removed.  If more are
 * affected, the update is queued. */
static uint64_t
most_visited(const struct js_stream *s)
{
	if (s->batch_bytes == 0 || s->batch_messages <= BATCH_SHARES)
		return (consumers_at_once(s));
	return (1 + consumers_at_once(s) * BATCH_SHARES / s->batch_messages);
}

static bool
are_many(const struct js_stream *s)
{
	return (s->consumers.count > most_visited(s));
}

static bool
concerns_many(const struct js_stream *s, struct str subject)
{
	return (are_many(s) && !filter_tree_match(&s->filters, subject, count_down, &(uint64_t){ most_visited(s) }));
}

/* ---- arrivals ---- */

static void
gain_pending(struct js_consumer *c, uint64_t seq)
{
	c->left++;
	if (seq >= c->left_stored_at + COUNT_KEPT_EVERY) {
		consumer_keep_count(c);
		steps_take(CURSOR_STEPS);
	}
	if (seq < c->skip_to)
		c->skip_to = seq;
	if (c->limited)
		return;
	consumer_wake(c);
	c->stream->delivers_at = c->js->now + 1;
}

struct arrival {
	uint64_t seq;
	bool passed;
};

static bool
see(void *arg, void *item)
{
	struct arrival *arrival = arg;
	struct js_consumer *c = item;

	if (arrival->seq < c->progress.next_seq) {
		arrival->passed = true;
		if (c->order != NULL)
			consumer_order_follow(c, &(struct stream_change){ arrival->seq, arrival->seq, .arrives = true });
	} else if (first_visit(c)) {
		steps_take(1);
		gain_pending(c, arrival->seq);
	}
	return (true);
}

bool
consumers_see(struct js_stream *s, uint64_t seq, struct str subject)
{
	struct arrival arrival = { .seq = seq };

	if (concerns_many(s, subject)) {
		news_add(s, &(struct stream_change){ seq, seq, subject, .arrives = true });
		return (true);
	}
	s->searches++;
	STEPS_UNIT((void)filter_tree_match(&s->filters, subject, see, &arrival));
	return (arrival.passed);
}

bool
consumers_are_delivering(const struct js_stream *s)
{
	return (timers_next(&s->lane->timers) <= s->delivers_at || news_is_outstanding(s));
}

/* ---- removals ---- */

static void
lose_delivery(struct js_consumer *c, struct delivery *d, bool purged)
{
	struct ack_subject of = { .delivery = d->again + 1, .seq = d->seq, .number = d->number };

	if (!d->given_up && !purged)
		advise_terminated(c, &of, STR("Unacknowledged message was deleted"));
	c->acked_wall = c->js->wall;
	consumer_lose_delivery(c, d);
}

static void
lose_if_open(struct js_consumer *c, const struct stream_change *loss)
{
	struct delivery *d = deliveries_find(&c->progress.open, loss->first);

	if (d == NULL || d->is_bookmark)
		return;
	lose_delivery(c, d, loss->purged);
	steps_take(CURSOR_STEPS);
}

enum result
consumer_drop_outdated(struct js_consumer *c)
{
	uint64_t first = stream_first_seq(c->stream->stored);
	struct delivery *d;
	enum result result;

	for (uint64_t from = 0; (d = deliveries_sent_from(&c->progress.open, from)) != NULL && d->seq < first;) {
		from = d->seq;
		if ((result = lane_may_go_on(c->stream->lane)) != RESULT_OK)
			return (result);
		steps_take(LOSS_STEPS);
		lose_delivery(c, d, c->stream->purging);
	}
	c->outdated = false;
	return (RESULT_OK);
}

static void
lose_pending(struct js_consumer *c, uint64_t seq)
{
	c->left--;
	c->counted.left -= seq <= c->counted.upto;
}

/* Updates a consumer after the removal of a message that matches its filters. */
static void
lose_matching(struct js_consumer *c, const struct stream_change *loss)
{
	const struct lasts *l = &c->lasts;
	uint64_t seq = loss->first;

	if (c->order != NULL)
		consumer_order_follow(c, loss);
	if (seq < c->progress.next_seq)
		lose_if_open(c, loss);
	else if (seq <= c->progress.lasts_until && loss->uncovers)
		consumer_recount(c);
	else if (seq > c->progress.lasts_until ||
	    (l->count > 0 && bsearch(&seq, l->seqs, l->count, sizeof(seq), sort_by_u64) != NULL))
		lose_pending(c, seq);
}

static bool
lose_one(void *loss, void *consumer)
{
	if (first_visit(consumer))
		lose_matching(consumer, loss);
	return (true);
}

static void
lose_unknown(struct js_consumer *c, const struct stream_change *loss, bool maybe_pending)
{
	if (c->order != NULL)
		consumer_order_follow(c, loss);
	if (maybe_pending) {
		c->left_known = false;
		c->counted.upto = 0;
	}
	if (loss->first == loss->last) {
		lose_if_open(c, loss);
	} else if (deliveries_within(&c->progress.open, loss->first, loss->last) != NULL) {
		c->outdated = true;
		consumer_due(c, c->js->now);
	}
}

void
consumer_track_refiltered(struct js_consumer *c)
{
	const struct delivery *oldest = deliveries_from(&c->progress.open, 0);

	if (oldest != NULL && oldest->seq < c->progress.settled_from && c->stream->refiltered_below < c->progress.settled_from)
		c->stream->refiltered_below = c->progress.settled_from;
}

/* Whether the consumer may still have to deliver a message with a sequence up to `last`.  Normally
 * no undelivered message below c->skip_to matches its filters.  That does not hold while the
 * consumer has yet to process queued notices of new messages. */
static bool
may_await(const struct js_consumer *c, uint64_t last)
{
	return (last >= c->progress.next_seq && (last >= c->skip_to || consumer_is_behind(c)));
}

static void
lose_at_once(struct js_stream *s, struct stream_change *loss)
{
	struct js_consumer *c;

	if (loss->subject.n == 0) {
		NAME_LIST_FOREACH(c, &s->consumers)
			lose_unknown(c, loss, may_await(c, loss->last));
		return;
	}
	s->searches++;
	(void)filter_tree_match(&s->filters, loss->subject, lose_one, loss);
	if (loss->first < s->refiltered_below)
		NAME_LIST_FOREACH(c, &s->consumers)
			lose_if_open(c, loss);
}

void
consumers_lose(struct js_stream *s, uint64_t first, uint64_t last, struct str subject, enum removal why)
{
	struct stream_change loss = { first, last, first == last ? subject : STR_NONE, .purged = s->purging,
		.uncovers = why == REMOVAL_ASKED && !s->purging && s->config->retention == RETENTION_LIMITS };

	if (loss.subject.n == 0 || first < s->refiltered_below ? are_many(s) : concerns_many(s, subject))
		news_add(s, &loss);
	else
		STEPS_UNIT(lose_at_once(s, &loss));
}

/* Tells a consumer of a stored or removed message whose notice had been queued.  The consumer may
 * be past that message already, if it has tried to read it and found it damaged. */
void
consumer_follow_late(struct js_consumer *c, const struct stream_change *change)
{
	steps_take(1);
	if (change->subject.n == 0) {
		lose_unknown(c, change, true);
	} else if (change->first < c->progress.next_seq) {
		if (c->order != NULL && consumer_matches(c, change->subject))
			consumer_order_follow(c, change);
		if (!change->arrives)
			lose_if_open(c, change);
	} else if (consumer_matches(c, change->subject)) {
		if (change->arrives)
			gain_pending(c, change->first);
		else
			lose_matching(c, change);
	}
}

/* ---- purges ---- */

static bool
is_covered(const struct js_consumer *c, struct filter filter)
{
	unsigned n;
	const struct str *filters = consumer_filters(c->config, &n);

	for (unsigned i = 0; i < n; i++)
		if (!filter_covers(filter, filter_parse(filters[i])))
			return (false);
	return (n > 0);
}

/* Moves the consumer past the purged messages, as if it had delivered them. */
static void
skip_purged(struct js_consumer *c, struct purge_followers *p, struct filter filter)
{
	uint64_t first = stream_first_seq(c->stream->stored);

	if (!filter_is_any(filter) && is_covered(c, filter)) {
		if (p->first == 0)
			p->first = message_first_matching(c->stream->stored, filter);
		first = p->first;
	}
	progress_skip_purged(&c->progress, first);
	consumer_moved(c);
	consumer_write_changes(c);
	steps_take(CURSOR_STEPS);
}

static bool
list_follower(void *arg, void *consumer)
{
	const struct js_consumer *c = consumer;
	struct buf *list = arg;

	if (first_visit(consumer))
		must(buf_add(list, &consumer, sizeof(consumer)));
	return (list->len / sizeof(consumer) <= consumers_at_once(c->stream));
}

/* Lists the consumers whose filters overlap the purge's.  false: there are too many to list. */
static bool
list_followers(const struct js_stream *s, struct filter filter, struct buf *list)
{
	if (filter.exact)
		return (filter_tree_match(&s->filters, filter.text, list_follower, list));
	return (filter_tree_overlap(&s->filters, filter_is_any(filter) ? STR(">") : filter.text, list_follower, list));
}

/* The next consumer to update for a purge; NULL: all are done. */
static struct js_consumer *
next_follower(const struct js_stream *s, struct purge_followers *p)
{
	void *c = NULL;

	if (p->many)
		return (walk_next(&p->walk, &s->consumers));
	if (p->list.len > 0)
		memcpy(&c, p->list.data + p->list.len - sizeof(c), sizeof(c));
	return (c);
}

static enum result
follow_purge(struct js_consumer *c, struct purge_followers *p, struct filter filter)
{
	enum result result;

	if (p->many && !filter_is_any(filter) &&
	    !(filter.exact ? consumer_matches(c, filter.text) : consumer_overlaps(c, filter.text)))
		return (RESULT_OK);
	if ((result = consumer_catch_up(c)) != RESULT_OK || (result = consumer_drop_outdated(c)) != RESULT_OK)
		return (result);
	STEPS_UNIT(skip_purged(c, p, filter));
	return (RESULT_OK);
}

enum result
consumers_follow_purge(struct js_stream *s, struct purge_followers *p, struct filter filter, bool complete)
{
	struct js_consumer *c;
	enum result result;

	if (!p->listed) {
		*p = (struct purge_followers){ true, BUF_UNBOUNDED, .first = complete ? stream_last_seq(s->stored) + 1 : 0 };
		s->searches++;
		STEPS_UNIT(p->many = !list_followers(s, filter, &p->list));
	}
	for (unsigned n = 0; (c = next_follower(s, p)) != NULL; n++) {
		if ((n > 0 && (result = lane_may_go_on(s->lane)) != RESULT_OK) ||
		    (result = follow_purge(c, p, filter)) != RESULT_OK) {
			if (p->many)
				name_walk_repeat(p->walk);
			return (result);
		}
		if (!p->many)
			p->list.len -= sizeof(void *);
	}
	return (RESULT_OK);
}
