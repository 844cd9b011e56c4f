#include "config.h"

#include <sys/param.h>

#include "common/base/checksum.h"
#include "common/subject/subject.h"
#include "natsd-js/api/consumer_extension.h"
#include "natsd-js/consumer/consumer_order.h"

#define BOOKMARK_STEPS 8u

static uint32_t
configured_tokens(const struct js_consumer *c)
{
	return (c->order == NULL ? 0 : c->order->tokens);
}

void
consumer_order_configure(struct js_consumer *c)
{
	uint32_t tokens = consumer_order_tokens(c->config);

	if (tokens == configured_tokens(c))
		return;
	if (c->order != NULL)
		consumer_order_forget(c);
	free(c->order);
	c->order = NULL;
	c->held = 0;
	if (tokens == 0)
		return;
	c->order = must_alloc(sizeof(*c->order));
	c->order->tokens = tokens;
	c->order->doubted.last = UINT64_MAX;
}

uint64_t
consumer_order_seed(const struct js_consumer *c)
{
	return (c->order == NULL ? 0 : (c->id & ~(uint64_t)UINT32_MAX) | c->order->tokens);
}

bool
consumer_order_is_foreign(const struct js_consumer *c)
{
	return ((uint32_t)c->progress.key_seed != configured_tokens(c));
}

void
consumer_order_restart(struct js_consumer *c)
{
	struct api_failure why;
	enum result result;

	if (consumer_leaves_fork(c))
		return;
	if ((result = js_stream_ready(c->stream, 0)) == RESULT_OK)
		result = result_of(consumer_propose_reset(c, 0, &why));
	consumer_resume(c, result == RESULT_OK ? RESULT_AGAIN : result);
	if (result != RESULT_OK)
		return;
	log_warn("JetStream consumer '%s > %s > %s' goes back to its ack floor: its " ORDER_KEY " has changed",
	    STREAM_ARG(c->stream), c->name.p);
}

/* ---- keys ---- */

uint64_t
consumer_order_key(const struct progress *p, struct str subject)
{
	uint64_t hash = p->key_seed;

	for (uint32_t tokens = (uint32_t)p->key_seed; tokens != 0; tokens >>= 1) {
		struct str token = str_cut(&subject, '.');

		if (tokens & 1)
			hash = XXH3_64bits_withSeed(token.p, token.n, hash);
	}
	return (hash != 0 ? hash : 1);
}

bool
consumer_order_holds(const struct progress *p, uint64_t seq, struct str subject)
{
	return (p->open.bookmarks > 0 && deliveries_hold(&p->open, consumer_order_key(p, subject), seq));
}

static bool
is_of_key(const struct js_consumer *c, const struct store_message *m, const struct order_key *k)
{
	return (consumer_order_key(&c->progress, m->subject) == k->hash && consumer_matches(c, m->subject));
}

/* To that sequence; 0: the key holds nothing any more. */
static void
move_bookmark(struct js_consumer *c, const struct order_key *k, uint64_t seq)
{
	uint64_t hash = k->hash;

	steps_take(BOOKMARK_STEPS);
	consumer_changed(c, k->held);
	consumer_changed(c, seq);
	progress_bookmark(&c->progress, hash, seq);
	c->log->record(c, &(struct consumer_event){ EVENT_POSITION, .at.seq = seq, .key = hash });
}

/* ---- the search for held messages ---- */

/* The pattern of the stream's subjects with the key's tokens in it, which is often literal.  NULL: there is none. */
static struct stream_filter *
filter_of_key(const struct js_consumer *c, struct str subject)
{
	struct str pattern = stream_pattern(c->stream->stored), filters[2];
	struct stream_filter *filter = NULL;
	struct buf text = BUF_UNBOUNDED;
	bool endless = !subject_matches(subject, pattern);
	uint32_t tokens = c->order->tokens;

	if (!subject_valid_publish(subject))
		return (NULL);
	for (; tokens != 0 && subject.n > 0; tokens >>= 1) {
		struct str token = str_cut(&subject, '.'), general = endless ? STR(">") : str_cut(&pattern, '.');

		endless = str_eq(general, STR(">"));
		must(buf_add_str(&text, tokens & 1 ? token : endless ? STR("*") : general));
		must(buf_add_str(&text, STR(".")));
	}
	if (tokens == 0) {
		filters[1].n = text.len - 1;
		must(buf_add_str(&text, endless ? STR(">") : pattern));
		filters[1].p = buf_str(&text).p;
		filters[0] = endless || pattern.n > 0 ? buf_str(&text) : filters[1];
		filter = must_have(stream_filter_new(c->stream->stored, filters_parse(filters, endless ? 2 : 1)));
	}
	buf_free(&text);
	return (filter);
}

/* Without a subject of the key it reads all that matches, and only up to the first hit, which has one. */
static void
begin_search(struct js_consumer *c, const struct order_key *k, struct str subject)
{
	struct order *o = c->order;
	unsigned n;
	const struct str *filters = consumer_filters(c->config, &n);

	o->search.key = k->hash;
	o->search.wanted = ORDER_HINTS;
	if (subject.n > 0 && (o->search.filter = filter_of_key(c, subject)) != NULL)
		return;
	o->search.wanted = subject.n > 0 ? ORDER_HINTS : 1;
	o->search.filter = must_have(stream_filter_new(c->stream->stored, filters_parse(filters, n)));
}

static void
end_search(struct order *o)
{
	STEPS_UNIT(stream_filter_free(o->search.filter));
	o->search.filter = NULL;
}

static uint64_t
last_held(const struct js_consumer *c, const struct order_key *k)
{
	return (k->hints.last != 0 ? k->hints.last : c->progress.next_seq - 1);
}

static enum result
search_step(struct js_consumer *c, struct order_key *k, struct err *err)
{
	struct store_message m;
	enum result r = STORE_TRY(stream_next_surviving(c->order->search.filter, k->hints.listed_to + 1, &m, err));

	if (r != RESULT_OK && r != RESULT_NONE)
		return (r);
	steps_take(1);
	if (r == RESULT_NONE || m.seq > last_held(c, k))
		k->hints.listed_to = k->hints.last = last_held(c, k);
	else if (is_of_key(c, &m, k) && deliveries_find(&c->progress.open, m.seq) == NULL)
		(void)order_hints_add(&k->hints, m.seq);
	else
		k->hints.listed_to = m.seq;
	return (RESULT_OK);
}

/* There is one search at a time, and nothing is passed over meanwhile. */
static enum result
finish_search(struct js_consumer *c, struct err *err)
{
	struct order *o = c->order;
	struct order_key *k;
	enum result r;

	if (o->search.filter == NULL)
		return (RESULT_OK);
	k = order_keys_find(c->progress.open.keys, o->search.key);
	while (k != NULL && k->held != 0 && k->hints.count < o->search.wanted && k->hints.listed_to < last_held(c, k)) {
		if ((r = search_step(c, k, err)) != RESULT_OK)
			return (r);
		if (steps_spent())
			return (RESULT_AGAIN);
	}
	end_search(o);
	return (RESULT_OK);
}

/* ---- bookmarks ---- */

/* RESULT_NONE: the message has gone, or matches no more. */
static enum result
load_bookmarked(struct js_consumer *c, const struct order_key *k, struct store_message *m, struct err *err)
{
	enum result r;

	if (consumer_is_ahead(c, last_held(c, k)))
		return (WAIT_PEER);
	r = STORE_TRY(stream_load_surviving(c->stream->stored, k->held, m, err));
	return (r == RESULT_OK && !is_of_key(c, m, k) ? RESULT_NONE : r);
}

static enum result
search_behind_bookmark(struct js_consumer *c, const struct order_key *k, struct err *err)
{
	struct store_message m;
	enum result r = load_bookmarked(c, k, &m, err);

	if (r != RESULT_OK && r != RESULT_NONE)
		return (r);
	STEPS_UNIT(begin_search(c, k, r == RESULT_OK ? m.subject : STR_NONE));
	return (finish_search(c, err));
}

/* The key's next held message behind its bookmark; 0: none. */
static enum result
find_successor(struct js_consumer *c, struct order_key *k, uint64_t *seq, struct err *err)
{
	struct order_hints *h = &k->hints;
	enum result r;
	uint64_t live;

	for (;;) {
		if (h->count == 0 && h->listed_to < last_held(c, k) && (r = search_behind_bookmark(c, k, err)) != RESULT_OK)
			return (r);
		if ((*seq = h->count > 0 ? h->seqs[h->first] : 0) == 0 || *seq > c->order->lost_up_to)
			return (RESULT_OK);
		r = STORE_TRY(stream_count_range(c->stream->stored, *seq, *seq, &live, err));
		if (r != RESULT_OK || live > 0)
			return (r);
		if (stream_awaits_repair(c->stream->stored))
			return (RESULT_DAMAGED);
		order_hints_drop_up_to(h, *seq);
		steps_take(1);
	}
}

/* Of a bookmark without its message. */
static enum result
move_on(struct js_consumer *c, struct order_key *k, struct err *err)
{
	enum result r;
	uint64_t seq;

	if (!lane_has_room(c->stream->lane, 0))
		return (WAIT_ROOM);
	if ((r = find_successor(c, k, &seq, err)) == RESULT_OK)
		move_bookmark(c, k, seq);
	return (r);
}

static enum result
check_bookmarks(struct js_consumer *c, struct err *err)
{
	struct deliveries *open = &c->progress.open;
	struct order *o = c->order;
	enum result r = finish_search(c, err);
	const struct delivery *d;
	struct store_message m;

	while (r == RESULT_OK && open->bookmarks > 0 && o->doubted.last != 0 &&
	    (d = deliveries_within(open, o->doubted.first, o->doubted.last)) != NULL) {
		struct order_key *k = d->is_bookmark ? &open->keys->at[d->key] : NULL;
		uint64_t seq = d->seq;

		if (k != NULL && (r = load_bookmarked(c, k, &m, err)) == RESULT_NONE)
			r = move_on(c, k, err);
		if (r != RESULT_OK)
			break;
		o->doubted.first = seq + 1;
		steps_take(1);
		r = steps_spent() ? RESULT_AGAIN : RESULT_OK;
	}
	if (r == RESULT_OK)
		o->doubted.last = 0;
	return (r);
}

static void
doubt_bookmarks(struct order *o, uint64_t first, uint64_t last)
{
	o->doubted.first = o->doubted.last == 0 ? first : MIN(o->doubted.first, first);
	o->doubted.last = MAX(o->doubted.last, last);
}

void
consumer_order_tend(struct js_consumer *c)
{
	enum result r;
	struct err err;

	r = c->order->doubted.last == 0 ? RESULT_OK : check_bookmarks(c, &err);
	c->order->doubted.stalled = r != RESULT_OK && !steps_spent();
	if (r != RESULT_OK)
		consumer_resume(c, r);
}

bool
consumer_order_is_tended(struct js_consumer *c)
{
	const struct order *o = c->order;

	if (o->doubted.last == 0 || o->doubted.stalled || c->progress.open.bookmarks == 0 || c->standby)
		return (true);
	consumer_due(c, c->js->now);
	return (false);
}

void
consumer_order_follow(struct js_consumer *c, const struct stream_change *change)
{
	const struct delivery *d;

	held_count_follow(c, change);
	if (change->arrives || c->progress.open.bookmarks == 0 || change->first >= c->progress.next_seq ||
	    (change->subject.n > 0 && !consumer_order_holds(&c->progress, change->first, change->subject)))
		return;
	c->order->lost_up_to = MAX(c->order->lost_up_to, change->last);
	if ((d = deliveries_within(&c->progress.open, change->first, change->last)) == NULL)
		return;
	doubt_bookmarks(c->order, d->seq, change->last);
	consumer_due(c, c->js->now);
}

void
consumer_order_forget(struct js_consumer *c)
{
	end_search(c->order);
	order_keys_forget_hints(c->progress.open.keys);
	doubt_bookmarks(c->order, 0, UINT64_MAX);
	held_count_forget(c);
}

/* ---- deliveries ---- */

enum result
consumer_order_next(struct js_consumer *c, struct next_message *next, struct err *err)
{
	enum result r = check_bookmarks(c, err);
	struct order_key *k;

	next->successor = 0;
	while (r == RESULT_OK && (k = order_keys_first_ready(c->progress.open.keys)) != NULL) {
		next->key = k->hash;
		if ((r = find_successor(c, k, &next->successor, err)) != RESULT_OK ||
		    (r = load_bookmarked(c, k, &next->m, err)) != RESULT_NONE)
			return (r);
		if ((r = move_on(c, k, err)) == RESULT_OK && steps_spent())
			r = RESULT_AGAIN;
		next->successor = 0;
	}
	return (r == RESULT_OK ? RESULT_NONE : r);
}

bool
consumer_order_pass(struct js_consumer *c, struct next_message *next)
{
	uint64_t seq = next->m.seq;
	struct order_key *k;

	next->key = consumer_order_key(&c->progress, next->m.subject);
	if ((k = order_keys_find(c->progress.open.keys, next->key)) == NULL)
		return (false);
	steps_take(1);
	if (k->held == 0)
		move_bookmark(c, k, seq);
	else if (k->hints.listed_to >= last_held(c, k))
		(void)order_hints_add(&k->hints, seq);
	k->hints.last = seq;
	progress_skip(&c->progress, seq + 1);
	c->left--;
	held_count_add(c, seq, 1);
	return (true);
}

struct delivery *
consumer_order_apply_delivery(struct js_consumer *c, const struct proposal *p)
{
	struct position here = { p->progress.number, p->progress.seq };

	if (here.seq < c->progress.next_seq) {
		held_count_add(c, here.seq, -1);
		consumer_changed(c, here.seq); /* listed first, so that it is written after the new bookmark */
		consumer_changed(c, p->progress.successor);
	}
	return (progress_deliver_first(&c->progress, here, p->progress.key, p->progress.successor));
}
