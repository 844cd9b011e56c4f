/*
 * Tells natsd-js when no more messages are on their way to the subscriptions that it has withdrawn.
 *
 * Each link gets a PING after the unsubscribes (receipt.c).  One round of pings runs at a time, and
 * covers all withdrawals up to its beginning.  Messages may also be on their way to a routed server,
 * from its own leaf nodes and gateways, so a natsd there takes part:
 *
 *	PING withdraw, RS- ...	->	it passes the unsubscribes on, and refuses its own clients,
 *					but still forwards what its links bring
 *	PING confirm, PING	->	it pings its leaf nodes and gateways
 *	<- PING forwarding, PONG	so this PONG does not end our wait
 *	<- PING done			they have answered, and it has removed the subscriptions
 *
 * The same exchange runs on gateway connections, for the leaf nodes of the other cluster.
 *
 * A server without such links sends only PONGs, as do earlier releases, which ignore arguments of
 * PING.  A client's RS- may fall between "withdraw" and "confirm" too; a message that is still
 * forwarded for it is dropped here, like one that has crossed the RS-.
 */
#include "config.h"

#include "natsd-front/role/peer.h"
#include "natsd-front/route/route.h"

/* ---- our withdrawals, on ROUTE_WORKER ---- */

static struct route *
first_route(const struct worker *w)
{
	const struct cluster *cl = cluster_of(w);

	return (cl != NULL ? LIST_FIRST(&cluster_roster(cl)->routes) : NULL);
}

/* Any worker may read from a link whether it leads to a natsd (server_link.h). */
static void
tell_natsd_routes(const struct worker *w, struct str ping)
{
	for (struct route *r = first_route(w); r != NULL; r = LIST_NEXT(r, in_cluster))
		if (route_facts(r)->member != NULL && link_knows_trails((const struct server_link *)r))
			route_queue_ping(r, ping);
}

void
cluster_confirm_withdrawal(struct worker *w, uint64_t number)
{
	struct links *links = w->shared->links;

	if (links == NULL || w->index != ROUTE_WORKER)
		return;
	if (links_control(links)->withdrawal_asked == 0)
		tell_natsd_routes(w, STR("PING withdraw\r\n"));
	links_control(links)->withdrawal_asked = number;
	route_wake(w, ROUTE_WORKER);
}

static bool
awaits_route(const struct worker *w)
{
	for (const struct route *r = first_route(w); r != NULL; r = LIST_NEXT(r, in_cluster))
		if (route_has(r, POST_CONFIRM) && !route_has(r, POST_CLOSED))
			return (true);
	return (false);
}

static void
begin_round(struct worker *w, struct links_control *control)
{
	control->withdrawal_pinged = control->withdrawal_asked;
	interest_update(w); /* withdrawal_mark() still needs withdrawal_asked */
	control->withdrawal_asked = 0;
	tell_natsd_routes(w, STR("PING confirm\r\n"));
	for (struct route *r = first_route(w); r != NULL; r = LIST_NEXT(r, in_cluster))
		if (route_facts(r)->member != NULL)
			route_post(r, w, POST_CONFIRM);
	control->withdrawal_round = receipts_ask(w);
}

void
withdrawal_turn(struct worker *w)
{
	struct links_control *control = links_control(w->shared->links);

	if (control->withdrawal_pinged != 0 && !awaits_route(w) && receipts_are_in(w, control->withdrawal_round, true)) {
		peer_send_heard(w, &(struct frame_heard){ .account = ACCOUNT_SYSTEM, .id = FRAME_HEARD_WITHDRAWN,
		    .change = control->withdrawal_pinged });
		control->withdrawal_pinged = 0;
	}
	if (control->withdrawal_pinged == 0 && control->withdrawal_asked != 0)
		begin_round(w, control);
	for (uint32_t slot = 0; slot < w->server_conns.size; slot++) {
		const struct conn *c = slots_at(&w->server_conns, slot);

		if (c != NULL && c->link != NULL && c->link->source == INTEREST_GATEWAY)
			withdrawal_end_forwarding(c->link);
	}
}

void
withdrawal_mark(struct server_link *l, bool is_relayed)
{
	if (!is_relayed && links_control(l->conn->worker->shared->links)->withdrawal_asked == 0) {
		withdrawal_close(l);
	} else if (!l->withdrawal.is_open && link_knows_trails(l)) {
		l->withdrawal.is_open = true;
		(void)link_send_ping(l, STR("PING withdraw\r\n"));
	}
}

/* ---- the link's worker ---- */

void
withdrawal_close(struct server_link *l)
{
	if (l->withdrawal.is_open)
		(void)link_send_ping(l, STR("PING confirm\r\n"));
	l->withdrawal.is_open = false;
}

void
withdrawal_confirm(struct route *r)
{
	struct worker *w = route_conn(r)->worker;

	if (route_link(r)->receipt.asked.ns == 0)
		receipt_ask(route_link(r));
	if (receipt_is_awaited(route_link(r)))
		return;
	worker_publish(w);
	r->post &= ~(unsigned)POST_CONFIRM;
	route_wake(w, ROUTE_WORKER);
}

static void
take_confirm(struct server_link *l)
{
	struct link_withdrawal *state = &l->withdrawal;

	state->peer_withdraws = false;
	if (l->withdrawn.len == 0)
		return;
	state->round_bytes = l->withdrawn.len;
	state->round = receipts_ask(l->conn->worker);
	(void)link_send_ping(l, STR("PING forwarding\r\n"));
}

void
withdrawal_on_ping(struct server_link *l, char remark)
{
	struct link_withdrawal *state = &l->withdrawal;
	/* "PING resume" (link/pause.h): a new front does not finish what its predecessor has begun. */
	bool is_new_front = remark == 'r';

	if (remark == 'w')
		state->peer_withdraws = true;
	if (remark == 'c' || is_new_front)
		take_confirm(l);
	if (remark == 'f')
		state->peer_forwards = true;
	if (remark == 'd' || is_new_front)
		state->peer_forwards = false;
}

void
withdrawal_end_forwarding(struct server_link *l)
{
	struct link_withdrawal *state = &l->withdrawal;

	if (state->round == 0 || !receipts_are_in(l->conn->worker, state->round, l->source != INTEREST_GATEWAY))
		return;
	state->round = 0;
	link_drop_withdrawn(l, state->round_bytes);
	(void)link_send_ping(l, STR("PING done\r\n"));
}
