/* A message crosses a route once, with the names of the queue groups that were chosen for it. */
#include "config.h"

#include "natsd-front/deliver/fan.h"

#define QUEUES_MAX 49152u /* bytes of names in one message; the receiver limits its lines */

struct routed { /* in fan->routed */
	struct handle outlet; /* none: already sent */
	struct str queue;
};

static bool
same_route(struct handle a, struct handle b)
{
	return (memcmp(&a, &b, sizeof(a)) == 0);
}

static bool
add(struct delivery *d, const struct sub *s)
{
	struct routed r = { s->handle, sub_queue(s) };

	if (buf_add(&d->w->fan->routed, &r, sizeof(r)) == 0)
		return (true);
	delivery_lost(d->w, d->publisher);
	return (false);
}

bool
deliver_route_take(struct delivery *d, struct sub *s)
{
	return (d->msg->source != MSG_FROM_ROUTE && add(d, s));
}

/* The queue groups of all entries for the route of the first one, which are then marked as sent. */
static struct str
collect_queues(struct delivery *d, struct routed *at, const struct routed *end)
{
	struct buf *names = &d->w->fan->routed_queues;
	struct handle outlet = at->outlet;

	names->len = 0;
	for (; at < end; at++) {
		if (!same_route(at->outlet, outlet))
			continue;
		at->outlet = HANDLE_NONE;
		if (at->queue.n != 0 && (names->len + at->queue.n > QUEUES_MAX ||
		    (names->len != 0 && buf_add(names, " ", 1) != 0) ||
		    buf_add_str(names, at->queue) != 0))
			d->w->stats.dropped++;
	}
	return (buf_str(names));
}

void
deliver_to_routes(struct delivery *d)
{
	struct buf *list = &d->w->fan->routed;
	struct routed *at = (struct routed *)(void *)list->data, *end = at + list->len / sizeof(*at);
	struct sub *s;

	for (; at < end; at++) {
		struct handle outlet = at->outlet;

		if (outlet.life == 0)
			continue;
		d->queues = collect_queues(d, at, end);
		if (d->w->index != ROUTE_WORKER)
			deliver_route_away(d, outlet);
		else if ((s = slots_find(&d->w->subs, outlet)) != NULL)
			deliver_here(d, s);
	}
	list->len = 0;
}

static uint64_t
weight_of(const struct delivery *d, const struct trie_sub *node)
{
	const struct sub *s = (const struct sub *)node;

	if (s->kind != SUB_ROUTE)
		return (1);
	if (d->msg->source == MSG_FROM_ROUTE)
		return (0);
	return (atomic_load_explicit(&s->weight, memory_order_relaxed));
}

uint32_t
deliver_weighted_member(struct delivery *d, const struct trie_result *r, const struct trie_queue *q)
{
	uint64_t sum = 0, drawn;
	uint32_t i;

	for (i = 0; i < q->n; i++)
		sum += weight_of(d, r->subs[q->first + i]);
	if (sum == 0)
		return (0);
	drawn = worker_random(d->w, sum < UINT32_MAX ? (uint32_t)sum : UINT32_MAX);
	for (i = 0, sum = 0; i + 1 < q->n; i++)
		if ((sum += weight_of(d, r->subs[q->first + i])) > drawn)
			break;
	return (i);
}

static bool
has_plain_interest(const struct trie_result *r, struct handle outlet)
{
	for (uint32_t i = 0; i < r->plain; i++) {
		const struct sub *s = (const struct sub *)r->subs[i];

		if (s->kind == SUB_ROUTE && same_route(s->handle, outlet))
			return (true);
	}
	return (false);
}

/*
 * A server with a plain subscriber is passed over, since that one would get the message twice.  A
 * routed message stays here while the group has local members: if they refuse it on both servers, it
 * would go back and forth for ever.
 */
bool
deliver_reroute(struct delivery *d, const struct trie_result *r, const struct trie_queue *q)
{
	const struct sub *chosen = NULL;

	for (uint32_t i = 0; i < q->n; i++) {
		const struct sub *s = (const struct sub *)r->subs[q->first + i];

		if (s->kind != SUB_ROUTE && d->msg->source == MSG_FROM_ROUTE)
			return (false);
		if (s->kind == SUB_ROUTE && !has_plain_interest(r, s->handle))
			chosen = s;
	}
	if (chosen == NULL || !add(d, chosen))
		return (false);
	deliver_to_routes(d);
	return (true);
}

static bool
is_listed(struct str names, struct str name)
{
	while (names.n > 0)
		if (str_eq(parser_word(&names), name))
			return (true);
	return (false);
}

void
deliver_from_route(struct worker *w, struct account *a, const struct msg *m, struct str queues)
{
	const struct trie_result *r = trie_cache_match(w->cache, a->id, a->trie, msg_to(m));
	struct delivery d;

	if (r == NULL) {
		delivery_lost(w, NULL);
		return;
	}
	delivery_begin(&d, w, a, m, NULL);
	deliver_to_plain(&d, r);
	for (uint32_t i = 0; i < r->nqueues; i++)
		if (is_listed(queues, r->queues[i].name) && !deliver_to_queue(&d, r, &r->queues[i]))
			deliver_reroute(&d, r, &r->queues[i]);
	delivery_end(&d);
}
