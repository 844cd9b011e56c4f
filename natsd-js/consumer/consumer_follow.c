/*
 * Consumers follow their stream.  The stream's filter tree finds those that a subject concerns, so a
 * message costs nothing for the others.
 */
#include "config.h"

#include "common/subject/subject.h"
#include "natsd-js/stream/advisory.h"
#include "natsd-js/stream/message_get.h"

#define CURSOR_STEPS 32u /* to store a consumer's position */
#define LOSS_STEPS 4u

/* Several filters of one consumer may match. */
static bool
first_visit(struct js_consumer *c)
{
	bool first = c->search != c->stream->searches;

	c->search = c->stream->searches;
	return (first);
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
	uint64_t seq = arrival->seq;

	if (seq < c->progress.next_seq) {
		arrival->passed = true;
	} else if (first_visit(c)) {
		steps_take(1);
		c->left++;
		if (seq - c->left_stored_at >= COUNT_KEPT_EVERY)
			consumer_keep_count(c);
		if (c->skip_to == UINT64_MAX)
			c->skip_to = seq;
		if (!c->limited)
			consumer_wake(c);
	}
	return (true);
}

bool
consumers_see(struct js_stream *s, uint64_t seq, struct str subject)
{
	struct arrival arrival = { .seq = seq };

	s->searches++;
	STEPS_UNIT((void)filter_tree_match(&s->filters, subject, see, &arrival));
	return (arrival.passed);
}

/* ---- removals ---- */

static void
lose_delivery(struct js_consumer *c, struct delivery *d)
{
	struct ack_subject of = { .delivery = d->again + 1, .seq = d->seq, .number = d->number };

	if (!d->given_up && !c->stream->purging)
		advise_terminated(c, &of, STR("Unacknowledged message was deleted"));
	c->acked_wall = c->js->wall;
	consumer_lose_delivery(c, d);
}

static void
lose_if_open(struct js_consumer *c, uint64_t seq)
{
	struct delivery *d = deliveries_find(&c->progress.open, seq);

	if (d != NULL)
		lose_delivery(c, d);
}

bool
consumer_drop_outdated(struct js_consumer *c)
{
	uint64_t first = stream_first_seq(c->stream->stored);
	struct delivery *d;

	while ((d = deliveries_from(&c->progress.open, 0)) != NULL && d->seq < first) {
		if (steps_spent() || !lane_has_room(c->stream->lane, 0))
			return (false);
		steps_take(LOSS_STEPS);
		lose_delivery(c, d);
	}
	c->outdated = false;
	return (true);
}

static int
compare_seqs(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return ((x > y) - (x < y));
}

static void
lose_pending(struct js_consumer *c, uint64_t seq)
{
	c->left--;
	c->counted.left -= seq <= c->counted.upto;
}

struct loss {
	uint64_t seq;
	bool uncovers; /* an older message of its subject may become the last one */
};

static bool
lose_one(void *arg, void *item)
{
	struct js_consumer *c = item;
	const struct lasts *l = &c->lasts;
	const struct loss *loss = arg;
	uint64_t seq = loss->seq;

	if (!first_visit(c))
		return (true);
	if (seq < c->progress.next_seq)
		lose_if_open(c, seq);
	else if (seq <= c->progress.lasts_until && loss->uncovers)
		consumer_recount(c);
	else if (seq > c->progress.lasts_until ||
	    (l->count > 0 && bsearch(&seq, l->seqs, l->count, sizeof(seq), compare_seqs) != NULL))
		lose_pending(c, seq);
	return (true);
}

void
consumer_note_refiltered(struct js_consumer *c)
{
	const struct delivery *oldest = deliveries_from(&c->progress.open, 0);

	if (oldest != NULL && oldest->seq < c->progress.settled_from && c->stream->refiltered_below < c->progress.settled_from)
		c->stream->refiltered_below = c->progress.settled_from;
}

void
consumers_lose(struct js_stream *s, uint64_t first, uint64_t last, struct str subject, enum removal why)
{
	struct loss loss = { first, why == REMOVAL_ASKED && !s->purging && s->config->retention == RETENTION_LIMITS };
	struct js_consumer *c;

	if (first == last && subject.n > 0) {
		s->searches++;
		(void)filter_tree_match(&s->filters, subject, lose_one, &loss);
		if (first < s->refiltered_below)
			NAME_LIST_FOREACH(c, &s->consumers)
				lose_if_open(c, first);
		return;
	}
	NAME_LIST_FOREACH(c, &s->consumers) {
		if (last >= c->progress.next_seq && last >= c->skip_to) {
			c->left_known = false;
			c->counted.upto = 0;
		}
		if (first == last) {
			lose_if_open(c, first);
		} else if (deliveries_within(&c->progress.open, first, last) != NULL) {
			c->outdated = true;
			consumer_due(c, c->js->now);
		}
	}
}

/* ---- purges ---- */

static bool
is_covered(const struct js_consumer *c, struct str filter)
{
	unsigned n;
	const struct str *filters = consumer_filters(c->config, &n);

	for (unsigned i = 0; i < n; i++)
		if (!subject_subset(filters[i], filter))
			return (false);
	return (n > 0);
}

/* It goes on behind the purged messages, as if it had delivered them. */
static void
skip_purged(struct js_consumer *c, struct purge_followers *p, struct str filter)
{
	uint64_t first = stream_first_seq(c->stream->stored);

	if (filter.n > 0 && is_covered(c, filter)) {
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
list_follower(void *list, void *consumer)
{
	if (first_visit(consumer))
		must(buf_add(list, &consumer, sizeof(consumer)));
	return (true);
}

bool
consumers_follow_purge(struct js_stream *s, struct purge_followers *p, struct str filter, bool complete)
{
	void *c;

	if (!p->listed) {
		*p = (struct purge_followers){ true, BUF_UNBOUNDED, complete ? stream_last_seq(s->stored) + 1 : 0 };
		s->searches++;
		STEPS_UNIT((void)filter_tree_overlap(&s->filters, filter.n > 0 ? filter : STR(">"), list_follower,
		    &p->list));
	}
	for (unsigned n = 0; p->list.len > 0; p->list.len -= sizeof(c), n++) {
		memcpy(&c, p->list.data + p->list.len - sizeof(c), sizeof(c));
		if ((n > 0 && (steps_spent() || !lane_has_room(s->lane, 0))) || !consumer_drop_outdated(c))
			return (false);
		STEPS_UNIT(skip_purged(c, p, filter));
	}
	return (true);
}
