/*
 * Which other servers get a message, and which member of a queue group.
 *
 *	from \ to	route	leaf node	hub	gateway
 *	this server	yes	yes		yes	yes
 *	route		-	yes		_R_.	-
 *	leaf node	yes	others		others	yes
 *	hub		-	others		others	yes
 *	gateway		yes	yes		yes	-
 *
 * A queue group is served within the cluster if possible, else by a leaf node or hub, else through
 * the nearest gateway.  A message crosses a link once, with the names of the groups chosen for it.
 */
#include "config.h"

#include <stdlib.h>

#include "common/base/sort.h"
#include "natsd-front/auth/link_filter.h"
#include "natsd-front/conn/server_link.h"
#include "natsd-front/deliver/fan.h"
#include "natsd-front/deliver/own_msg.h"

#define QUEUES_MAX 49152u /* bytes of names in one message; the receiver limits its lines */

enum tier { TIER_CLUSTER, TIER_LEAF, TIER_ROUTED_LEAF, TIER_GATEWAY, TIER_NEVER };

struct chosen { /* in fan->chosen */
	const struct import *via;
	struct handle outlet;
	struct str queue;
};

const struct conn *
delivery_sender(const struct delivery *d)
{
	if (d->msg->source == MSG_FROM_LEAF && d->msg->origin != NULL)
		return (d->msg->origin->link->conn);
	return (d->publisher);
}

/* ---- who may get it ---- */

/* Imports on both sides could otherwise pass a message between a leaf node and its hub for ever. */
static bool
may_be_same_hub(const struct server_link *a, const struct server_link *b)
{
	return (a->source == INTEREST_HUB && b->source == INTEREST_HUB &&
	    (a->cluster[0] == '\0' || b->cluster[0] == '\0' || strcmp(a->cluster, b->cluster) == 0));
}

static bool
may_reach_leaf(const struct delivery *d, const struct server_link *to)
{
	const struct msg_origin *from = d->msg->origin;

	if (to->isolated && from->cluster.n != 0)
		return (false);
	if (from->link->source == INTEREST_ROUTE && to->source == INTEREST_HUB)
		return (from->relayed || str_starts(msg_to(d->msg), STR("_R_.")));
	if (from->imported || d->via != NULL)
		return (!may_be_same_hub(from->link, to));
	return (to != from->link &&
	    (from->cluster.n == 0 || !str_eq(from->cluster, str_of(to->cluster))));
}

/* Routes and gateways subscribe in the exporting account, so a stream import does not lead there. */
static bool
is_on_path(const struct delivery *d, const struct sub *s)
{
	const struct msg_origin *from = d->msg->origin;

	if (sub_is_of_leaf(s))
		return (from == NULL || may_reach_leaf(d, s->conn->link));
	if (d->via != NULL)
		return (false);
	if (from == NULL || from->relayed)
		return (true);
	if (from->link->source == INTEREST_ROUTE)
		return (false);
	if (s->source == INTEREST_GATEWAY)
		return (from->link->source != INTEREST_GATEWAY);
	if (s->source == INTEREST_ROUTED_LEAF && str_eq(sub_origin(s), from->cluster) &&
	    !str_eq(from->cluster, STR("_")))
		return (false);
	return (from->link->source != INTEREST_HUB);
}

static bool
is_permitted(const struct delivery *d, const struct sub *s)
{
	return (!sub_is_of_leaf(s) ||
	    (link_filter_passes(s->filter, d->w->permits, msg_to(d->msg), sub_queue(s)) &&
		link_filter_passes_content(s->filter, d->w->permits, d->msg)));
}

static bool
may_reach(const struct delivery *d, const struct sub *s)
{
	return (is_on_path(d, s) && is_permitted(d, s));
}

/* An MQTT session's delivery is acknowledged, or its consumer would repeat it for ever. */
static void
deny(const struct delivery *d, const struct sub *s)
{
	const struct msg *m = d->msg;
	struct buf body = BUF_INIT(2);

	discard(d->w, DISCARD_LINK_DENIED, d->account, m->subject);
	if (str_starts(m->to, STR("$MQTT.sub.")) && str_eq(sub_subject(s), m->to) &&
	    str_starts(m->reply, STR("$JS.ACK.")) && buf_add_str(&body, STR("\r\n")) == 0)
		own_msg_later(d->w, d->account, m->reply, &body);
}

static bool
choose(struct delivery *d, const struct sub *s)
{
	struct chosen c = { d->via, s->handle, sub_queue(s) };

	if (buf_add(&d->w->fan->chosen, &c, sizeof(c)) == 0)
		return (true);
	delivery_lost(d->w, d->publisher);
	return (false);
}

bool
deliver_remote_take(struct delivery *d, struct sub *s)
{
	if (!is_on_path(d, s))
		return (false);
	if (is_permitted(d, s))
		return (choose(d, s));
	if (!link_filter_confines(s->filter, msg_to(d->msg)))
		deny(d, s);
	return (false);
}

/* ---- sending ---- */

static int
by_outlet(const void *a, const void *b)
{
	return (memcmp(&((const struct chosen *)a)->outlet, &((const struct chosen *)b)->outlet,
	    sizeof(struct handle)));
}

static int
by_outlet_and_queue(const void *a, const void *b)
{
	const struct chosen *x = a, *y = b;

	return (by_outlet(x, y) != 0 ? by_outlet(x, y) : str_cmp(x->queue, y->queue));
}

static void
add_queue(struct worker *w, struct str queue)
{
	struct buf *names = &w->fan->chosen_queues;

	if (names->len + queue.n > QUEUES_MAX || (names->len != 0 && buf_add(names, " ", 1) != 0) ||
	    buf_add_str(names, queue) != 0)
		w->stats.dropped++;
}

static void
send_to(struct delivery *d, struct handle outlet)
{
	struct sub *s;

	d->queues = buf_str(&d->w->fan->chosen_queues);
	if (d->w->index != ROUTE_WORKER)
		deliver_remote_away(d, outlet);
	else if ((s = slots_find(&d->w->subs, outlet)) != NULL)
		deliver_here(d, s);
	d->w->fan->chosen_queues.len = 0;
}

void
deliver_to_links(struct delivery *d, size_t from)
{
	const struct buf *list = &d->w->fan->chosen;
	struct chosen *all = (struct chosen *)(void *)(list->data + from);
	size_t n = (list->len - from) / sizeof(*all);
	bool wanted = false;

	if (n > 1)
		qsort(all, n, sizeof(*all), by_outlet_and_queue);
	for (size_t i = 0; i < n; i++) {
		wanted |= all[i].via == d->via;
		if (all[i].via == d->via && all[i].queue.n != 0)
			add_queue(d->w, all[i].queue);
		if (wanted && (i + 1 == n || by_outlet(&all[i], &all[i + 1]) != 0)) {
			send_to(d, all[i].outlet);
			wanted = false;
		}
	}
}

void
deliver_to_outlet(struct worker *w, struct account *a, const struct msg *m, struct conn *publisher,
    struct handle outlet)
{
	struct delivery d;

	delivery_begin(&d, w, a, m, publisher);
	send_to(&d, outlet);
	delivery_end(&d);
}

/* ---- queue groups ---- */

static struct sub *
member(const struct trie_result *r, const struct trie_queue *q, uint32_t i)
{
	return ((struct sub *)r->subs[q->first + i]);
}

static enum tier
tier_of(const struct delivery *d, const struct sub *s)
{
	if (s->kind != SUB_REMOTE)
		return (TIER_CLUSTER);
	if (!may_reach(d, s))
		return (TIER_NEVER);
	if (s->source == INTEREST_ROUTE)
		return (TIER_CLUSTER);
	if (s->source == INTEREST_GATEWAY)
		return (TIER_GATEWAY);
	return (sub_is_of_leaf(s) ? TIER_LEAF : TIER_ROUTED_LEAF);
}

static uint64_t
weight_in(const struct delivery *d, const struct sub *s, enum tier tier)
{
	if (tier_of(d, s) != tier)
		return (0);
	return (s->kind == SUB_REMOTE ? atomic_load_explicit(&s->weight, memory_order_relaxed) : 1);
}

/* From a member drawn by weight, once round the group.  passed_over NULL: held members too. */
static enum offer
offer_to_tier(struct delivery *d, const struct trie_result *r, const struct trie_queue *q,
    enum tier tier, bool *passed_over)
{
	enum offer result = OFFER_REFUSED;
	uint64_t sum = 0, drawn;
	uint32_t start = 0;

	for (uint32_t i = 0; i < q->n; i++)
		sum += weight_in(d, member(r, q, i), tier);
	if (sum == 0)
		return (OFFER_REFUSED);
	drawn = worker_random(d->w, sum < UINT32_MAX ? (uint32_t)sum : UINT32_MAX);
	for (sum = 0; start + 1 < q->n; start++)
		if ((sum += weight_in(d, member(r, q, start), tier)) > drawn)
			break;
	for (uint32_t i = 0; i < q->n && result == OFFER_REFUSED; i++) {
		struct sub *s = member(r, q, (start + i) % q->n);

		if (tier_of(d, s) != tier)
			continue;
		if (passed_over != NULL && sub_is_held(s))
			*passed_over = true;
		else
			result = deliver_to_member(d, s);
	}
	return (result);
}

static bool
to_nearest_gateway(struct delivery *d, const struct trie_result *r, const struct trie_queue *q)
{
	const struct sub *nearest = NULL;

	for (uint32_t i = 0; i < q->n; i++) {
		const struct sub *s = member(r, q, i);

		if (tier_of(d, s) == TIER_GATEWAY && (nearest == NULL || *s->rank < *nearest->rank))
			nearest = s;
	}
	return (nearest != NULL && choose(d, nearest));
}

bool
deliver_serves_queue(const struct msg *m, struct str name)
{
	const struct msg_origin *from = m->origin;

	if (from == NULL || from->all_queues)
		return (true);
	return (from->nqueues != 0 &&
	    bsearch(&name, from->queues, from->nqueues, sizeof(name), sort_by_str) != NULL);
}

bool
deliver_queue_by_tier(struct delivery *d, const struct trie_result *r, const struct trie_queue *q)
{
	bool passed_over = false;
	enum offer result;

	if (!deliver_serves_queue(d->msg, q->name))
		return (false);
	if (d->msg->far && offer_to_tier(d, r, q, TIER_GATEWAY, NULL) == OFFER_TAKEN)
		return (true);
	for (enum tier tier = TIER_CLUSTER; tier < TIER_GATEWAY; tier++)
		if ((result = offer_to_tier(d, r, q, tier, &passed_over)) != OFFER_REFUSED)
			return (result == OFFER_TAKEN);
	if (to_nearest_gateway(d, r, q))
		return (true);
	if (passed_over && (result = offer_to_tier(d, r, q, TIER_CLUSTER, NULL)) != OFFER_REFUSED)
		return (result == OFFER_TAKEN);
	return (d->msg->source == MSG_FROM_ROUTE && !d->meets_import && d->via == NULL &&
	    deliver_reroute(d, r, q));
}

static bool
has_plain_interest(const struct trie_result *r, const struct conn *link)
{
	for (uint32_t i = 0; i < r->plain; i++)
		if (((const struct sub *)r->subs[i])->conn == link)
			return (true);
	return (false);
}

/* A closed connection keeps its subscriptions until the end of the turn. */
static bool
is_leaving(const struct delivery *d, const struct sub *s)
{
	return (s->kind == SUB_CONN && s->worker == d->w->index && s->conn->state == CONN_CLOSING);
}

/*
 * A server with a plain subscriber is passed over, since that one would get the message twice.  A
 * routed message stays here while the group has local members: if they refuse it on both servers, it
 * would go back and forth for ever.
 */
bool
deliver_reroute(struct delivery *d, const struct trie_result *r, const struct trie_queue *q)
{
	const struct sub *other = NULL;

	for (uint32_t i = 0; i < q->n; i++) {
		const struct sub *s = member(r, q, i);

		if (s->kind != SUB_REMOTE && d->msg->source == MSG_FROM_ROUTE && !is_leaving(d, s))
			return (false);
		if (s->source == INTEREST_ROUTE && !has_plain_interest(r, s->conn))
			other = s;
	}
	return (other != NULL && choose(d, other));
}
