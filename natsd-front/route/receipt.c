/*
 * Waits until other servers have read our unsubscribes, for withdrawal.c.
 *
 * The receipt is the PONG for a PING that follows the unsubscribes: the other server sends nothing
 * for those subscriptions after it.  Routes are asked one by one.  Leaf and gateway connections are
 * asked in numbered rounds, in which each worker waits for its own.  The two kinds advance
 * separately: a gateway's answer depends on the other cluster's leaf nodes, so two clusters that ask
 * at the same time would otherwise wait for each other.
 */
#include "config.h"

#include <sys/param.h>

#include "natsd-front/route/route.h"

/* The wait for a server that may be hung.  Meanwhile publishes find no responders, and clients
 * retry those for only twice this time. */
#define WITHDRAWAL_NS (250 * NS_PER_MS)
#define STAGE_NS NS_PER_S /* natsd-js waits no longer than this (replica/step_down.c) */

static void
look_again_by(const struct worker *w, struct mono time)
{
	struct mono *due = &links_worker_state(w)->receipt_due;

	if (due->ns == 0 || mono_before(time, *due))
		*due = time;
}

/* ---- one link ---- */

static bool
is_leaf(const struct server_link *l)
{
	return (l->source == INTEREST_LEAF || l->source == INTEREST_HUB);
}

void
receipt_ask(struct server_link *l)
{
	withdrawal_mark(l, false);
	l->receipt.later_forwardings = 0;
	l->receipt.unsubscribed.ns = 0;
	l->receipt.asked = link_send_ping(l, STR("PING\r\n"));
	(void)receipt_is_awaited(l); /* notes the messages so far, so that silence counts from now */
}

/*
 * When to stop waiting for a PONG.  The time counts from the oldest unanswered PING, so a stalled
 * link delays only one withdrawal.  A route or gateway gets more time while it brings messages.  A
 * leaf connection does not, since one account could then prolong the outage of all others.
 */
static struct mono
pong_deadline(const struct server_link *l)
{
	struct mono oldest;
	int64_t silent_since;

	memcpy(&oldest.ns, l->pings.data, sizeof(oldest.ns));
	if (is_leaf(l))
		return (mono_add_ns(oldest, WITHDRAWAL_NS));
	silent_since = MAX(oldest.ns + l->conn->rtt_ns, l->receipt.active.ns);
	return ((struct mono){ MIN(silent_since + WITHDRAWAL_NS, oldest.ns + STAGE_NS) });
}

bool
receipt_is_awaited(struct server_link *l)
{
	const struct conn *c = l->conn;
	struct mono deadline = { 0 };

	if (l->receipt.asked.ns == 0)
		return (false);
	if (l->receipt.in_msgs != c->in_msgs)
		l->receipt.active = c->worker->now;
	l->receipt.in_msgs = c->in_msgs;
	if (l->pinged < l->receipt.asked.ns && l->pings.len != 0)
		deadline = pong_deadline(l);
	else if (l->withdrawal.peer_forwardings > l->receipt.later_forwardings)
		deadline = mono_add_ns(l->receipt.asked, STAGE_NS);
	if (c->state == CONN_CLOSING || !mono_before(c->worker->now, deadline)) {
		l->receipt.asked.ns = 0;
		return (false);
	}
	look_again_by(c->worker, deadline);
	return (true);
}

/* ---- all leaf and gateway connections ---- */

static struct server_link *
leaf_or_gateway_at(const struct slots *conns, uint32_t slot)
{
	const struct conn *c = slots_at(conns, slot);

	return (c != NULL && c->link != NULL && c->kind != &route_kind && c->link->pinging ? c->link : NULL);
}

/* Clients unsubscribe all the time, so the account is tested too: its leaf nodes must not delay other accounts. */
static bool
may_have_got_withdrawal(const struct server_link *l, struct mono now)
{
	return (mono_diff_ns(now, l->receipt.unsubscribed) < STAGE_NS &&
	    (!is_leaf(l) || now.ns - l->conn->account->withdrawn_ns < STAGE_NS));
}

static void
ask_all(const struct slots *conns, struct mono now)
{
	for (uint32_t slot = 0; slot < conns->size; slot++) {
		struct server_link *l = leaf_or_gateway_at(conns, slot);

		if (l != NULL && may_have_got_withdrawal(l, now))
			receipt_ask(l);
	}
}

/* Advances *slot to the first link that is still awaited.  False: there is none. */
static bool
awaits_any(const struct slots *conns, uint32_t *slot)
{
	for (; *slot < conns->size; ++*slot) {
		struct server_link *l = leaf_or_gateway_at(conns, *slot);

		if (l != NULL && receipt_is_awaited(l))
			return (true);
	}
	return (false);
}

static void
wake_all(const struct worker *w)
{
	for (unsigned i = 0; i < w->shared->nworkers; i++)
		route_wake(w, i);
}

uint64_t
receipts_ask(struct worker *w)
{
	uint64_t round = ++w->shared->links->receipts_asked;

	wake_all(w);
	return (round);
}

static void
advance_round(struct worker *w, struct receipt_round *round, const struct slots *conns)
{
	uint64_t asked = w->shared->links->receipts_asked;

	if (round->ended == asked)
		return;
	if (round->ended == round->begun) {
		round->begun = asked;
		round->slot = 0;
		interest_update(w);
		ask_all(conns, w->now);
	}
	if (awaits_any(conns, &round->slot))
		return;
	worker_publish(w);
	round->ended = round->begun;
	wake_all(w);
}

void
receipts_turn(struct worker *w)
{
	advance_round(w, &links_worker_state(w)->leaf_round, &w->conns);
	if (w->index == ROUTE_WORKER)
		advance_round(w, &links_worker_state(w)->gateway_round, &w->server_conns);
}

bool
receipts_are_in(struct worker *w, uint64_t round, bool with_gateways)
{
	const struct link_worker_state *workers = w->shared->links->rooms;

	if (with_gateways && workers[ROUTE_WORKER].gateway_round.ended < round)
		return (false);
	for (unsigned i = 0; i < w->shared->nworkers; i++)
		if (workers[i].leaf_round.ended < round)
			return (false);
	/* The last messages from other workers' links may still be in the rings to this worker. */
	w->hooks->drain(w);
	if (w->awaited != NULL)
		look_again_by(w, mono_add_ns(w->now, WITHDRAWAL_NS));
	return (w->awaited == NULL);
}
