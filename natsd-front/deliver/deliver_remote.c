/*
 * Which other servers get a message, and in which order their queue group members are preferred.
 * The table shows whether a message from one kind of link is forwarded to another.  A hub here is
 * an upstream server, of which this server is a leaf node.
 *
 *	from \ to	route	leaf node	hub	gateway
 *	this server	yes	yes		yes	yes
 *	route		-	yes		_R_.	-
 *	leaf node	yes	others		others	yes
 *	hub		-	others		others	yes
 *	gateway		yes	yes		yes	-
 *
 *	-	not forwarded
 *	others	forwarded, except to the connection or cluster that the message came from
 *	_R_.	only responses to imported services, whose subjects have this prefix
 *
 * A queue group is served within the cluster if possible, else by a leaf node or hub, else through
 * the nearest gateway.  A message crosses a link once, with the names of the groups chosen for it.
 * If the chosen member refuses, the search for another one follows other rules (trail.h).
 */
#include "config.h"

#include <stdlib.h>

#include "natsd-front/auth/link_filter.h"
#include "natsd-front/conn/server_link.h"
#include "natsd-front/deliver/own_msg.h"
#include "natsd-front/deliver/queue.h"
#include "natsd-front/deliver/stall.h"
#include "natsd-front/deliver/trail.h"

/* Most bytes of queue group names in one message, since the other server limits its line length. */
#define QUEUES_MAX 49152u

/*
 * A link, and optionally a queue group on it, that is to get the message.  Element of fan->chosen.
 */
struct chosen {
	const struct import *via;
	struct outlet outlet;
	struct str queue;
	bool is_leaf, is_gateway;
};

const struct conn *
delivery_sender(const struct delivery *d)
{
	if (d->msg->source == MSG_FROM_LEAF && d->msg->origin != NULL)
		return (d->msg->origin->link->conn);
	return (d->publisher);
}

/* ---- which links may get a message ---- */

/*
 * Whether both links may lead to the same hub (the upstream cluster of this leaf node).  An
 * imported message must not go back there: with imports on both sides, it would pass between leaf
 * node and hub for ever.
 */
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
	return (!outlet_eq(to->id, from->link->id) &&
	    (from->cluster.n == 0 || !str_eq(from->cluster, str_of(to->cluster))));
}

/*
 * Whether the forwarding rules let the message go to this subscription's link.  Routes and gateways
 * subscribe in the exporting account, so they get nothing through a stream import.
 */
bool
remote_is_on_path(const struct delivery *d, const struct sub *s)
{
	const struct msg_origin *from = d->msg->origin;

	if (sub_is_of_leaf(s))
		return (from == NULL || may_reach_leaf(d, s->link));
	if (d->via != NULL)
		return (false);
	if (from == NULL)
		return ((sub_traits(s) & SUB_WITHDRAWN) == 0);
	if (from->relayed)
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

bool
remote_is_permitted(const struct delivery *d, const struct sub *s)
{
	return (!sub_is_of_leaf(s) ||
	    (link_filter_passes(s->filter, d->w->permits, msg_to(d->msg), sub_queue(s)) &&
		link_filter_passes_content(s->filter, d->w->permits, d->msg)));
}

uint64_t
remote_tier(const struct sub *s)
{
	if (s->source == INTEREST_ROUTE)
		return (RANK(TIER_CLUSTER, 0));
	if (s->source == INTEREST_GATEWAY)
		return (RANK(TIER_GATEWAY, *s->rank));
	return (RANK(sub_is_of_leaf(s) ? TIER_LEAF : TIER_ROUTED_LEAF, 0));
}

enum place
remote_place(const struct sub *s)
{
	if (s->source == INTEREST_ROUTE)
		return (PLACE_ROUTE);
	if (s->source == INTEREST_GATEWAY)
		return (PLACE_GATEWAY);
	return (sub_is_of_leaf(s) ? PLACE_LEAF : PLACE_ROUTED_LEAF);
}

uint64_t
remote_rank(const struct delivery *d, const struct sub *s)
{
	if (!remote_is_on_path(d, s) || !remote_is_permitted(d, s) || str_starts(sub_queue(s), STR(TRAIL_RESERVED)))
		return (RANK_NEVER);
	return (d->msg->far && s->source == INTEREST_GATEWAY ? RANK(TIER_FAR, 0) : remote_tier(s));
}

/*
 * Discards a message that the link's permissions deny.  A delivery to an MQTT session is
 * acknowledged here, or its consumer would repeat it for ever.
 */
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
	struct chosen c = { d->via, sub_outlet(s), sub_queue(s), sub_is_of_leaf(s), s->source == INTEREST_GATEWAY };

	stall_note_receiver(d->w, s);
	if (buf_add(&d->w->fan->chosen, &c, sizeof(c)) == 0)
		return (true);
	delivery_lost(d->w, d->publisher);
	return (false);
}

bool
deliver_remote_take(struct delivery *d, struct sub *s)
{
	if (d->search != NULL)
		return (trail_send(d, s));
	if (!remote_is_on_path(d, s))
		return (false);
	if (remote_is_permitted(d, s))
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
	    sizeof(struct outlet)));
}

/* Sorts gateways last, so that a message trace numbers its hops as nats-server does. */
static int
by_outlet_and_queue(const void *a, const void *b)
{
	const struct chosen *x = a, *y = b;

	if (x->is_gateway != y->is_gateway)
		return (x->is_gateway - y->is_gateway);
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

/*
 * Looks for other members of the groups in d->queues, after the link chosen for them has closed or
 * refused the message.
 */
static void
choose_again(const struct delivery *d, struct outlet outlet)
{
	const struct delivery *first = d->exported != NULL ? d->exported : d;
	struct search search = { .refused = { (const char *)&outlet, sizeof(outlet) }, .so_far.members_stay = true };
	struct delivery again;

	delivery_begin(&again, d->w, first->account, first->msg, d->publisher);
	again.requested = first->requested;
	(void)queue_search(&again, d->queues, &search);
	delivery_end(&again);
}

static void
send_to(struct delivery *d, struct outlet outlet, bool is_leaf)
{
	struct buf *names = &d->w->fan->chosen_queues;
	struct sub *s;

	if (names->len != 0 && trail_add_no_echo(d, names) != 0)
		delivery_lost(d->w, d->publisher);
	d->queues = buf_str(names);
	if (d->w->index != outlet.worker)
		deliver_remote_away(d, outlet, is_leaf);
	else if (outlet_eq(outlet, OUTLET_OF_PREFIX))
		(void)d->w->hooks->follow_prefix(d->w, d->account, d->msg);
	else if (((s = slots_find(&d->w->subs, outlet.handle)) == NULL || !deliver_here(d, s)) && d->queues.n != 0)
		choose_again(d, outlet);
	names->len = 0;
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
			send_to(d, all[i].outlet, all[i].is_leaf);
			wanted = false;
		}
	}
}

void
deliver_to_outlet(struct worker *w, struct account *a, const struct msg *m, struct conn *publisher,
    struct outlet outlet)
{
	struct delivery d;

	/*
	 * The receiving connection is unknown here, so the slow-receiver check (stall.h) must
	 * consider all connections of that worker.
	 */
	w->links[outlet.worker].receivers = UINT64_MAX;
	delivery_begin(&d, w, a, m, publisher);
	send_to(&d, outlet, false);
	delivery_end(&d);
}
