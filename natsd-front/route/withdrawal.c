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
 * PING.  Only withdrawn subscriptions stand between "withdraw" and "confirm": the RS- of a client
 * there would make the leaf nodes of that client's account delay the answer.
 */
#include "config.h"

#include "natsd-front/role/peer.h"
#include "natsd-front/route/route.h"

/* ---- marking the unsubscribes that are withdrawals ---- */

static struct str
mark_of(bool is_withdrawal)
{
	return (is_withdrawal ? STR("PING withdraw\r\n") : STR("PING confirm\r\n"));
}

void
withdrawal_mark(struct server_link *l, bool is_withdrawal)
{
	if (l->withdrawal.is_open == is_withdrawal || !link_knows_trails(l))
		return;
	l->withdrawal.is_open = is_withdrawal;
	(void)link_send_ping(l, mark_of(is_withdrawal));
}

/* Any worker may read from a link whether it leads to a natsd (server_link.h). */
void
withdrawal_mark_route(struct route *r, const struct worker *by, bool is_withdrawal)
{
	if (route_mail(r)->is_withdrawing == is_withdrawal || !link_knows_trails((const struct server_link *)r))
		return;
	route_mail(r)->is_withdrawing = is_withdrawal;
	route_queue_ping(r, by, mark_of(is_withdrawal));
}

/* ---- our withdrawals, on ROUTE_WORKER ---- */

static struct route *
first_route(const struct worker *w)
{
	const struct cluster *cl = cluster_of(w);

	return (cl != NULL ? LIST_FIRST(&cluster_roster(cl)->routes) : NULL);
}

void
cluster_confirm_withdrawal(struct worker *w, uint64_t number)
{
	struct links *links = w->shared->links;

	if (links == NULL || w->index != ROUTE_WORKER)
		return;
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
	control->withdrawal_asked = 0;
	interest_update(w);
	links_lock(w->shared->links);
	for (struct route *r = first_route(w); r != NULL; r = LIST_NEXT(r, in_cluster)) {
		withdrawal_mark_route(r, w, false);
		if (route_facts(r)->member != NULL)
			route_post(r, w, POST_CONFIRM);
	}
	links_unlock(w->shared->links);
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

/* ---- the link's worker ---- */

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
	struct link_forwarding *all = l->withdrawal.forwardings, *last = &all[all[0].round != 0];
	size_t covered = all[0].bytes + all[1].bytes;

	l->withdrawal.peer_withdraws = false;
	if (l->withdrawn.len <= covered)
		return;
	if (last->round == 0)
		(void)link_send_ping(l, STR("PING forwarding\r\n"));
	last->bytes += l->withdrawn.len - covered;
	last->round = receipts_ask(l->conn->worker);
}

void
withdrawal_on_ping(struct server_link *l, char remark)
{
	struct link_withdrawal *state = &l->withdrawal;

	if (remark == 'w') {
		state->peer_withdraws = true;
	} else if (remark == 'c') {
		take_confirm(l);
	} else if (remark == 'f') {
		state->peer_forwardings++;
		if (l->pinged >= l->receipt.asked.ns)
			l->receipt.later_forwardings++;
	} else if (remark == 'd' && state->peer_forwardings > 0) {
		state->peer_forwardings--;
	} else if (remark == 'r') {
		/* "PING resume" (link/pause.h): a new front does not finish what its predecessor has begun. */
		state->peer_forwardings = 0;
		take_confirm(l);
	}
}

void
withdrawal_end_forwarding(struct server_link *l)
{
	struct link_forwarding *all = l->withdrawal.forwardings;

	while (all[0].round != 0 && receipts_are_in(l->conn->worker, all[0].round, l->source != INTEREST_GATEWAY)) {
		link_drop_withdrawn(l, all[0].bytes);
		all[0] = all[1];
		all[1] = (struct link_forwarding){ 0 };
		(void)link_send_ping(l, STR("PING done\r\n"));
	}
}
