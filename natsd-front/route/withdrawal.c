/*
 * Tells natsd-js when no more messages are on their way to the subscriptions that it has withdrawn.
 *
 * Each route gets a PING after the RS- lines, so its server sends nothing for those subscriptions
 * after the PONG.  One round of pings runs at a time, and covers all withdrawals up to its
 * beginning.  It has no deadline; natsd-js has one.
 */
#include "config.h"

#include "natsd-front/role/peer.h"
#include "natsd-front/route/route.h"

/* ---- on ROUTE_WORKER ---- */

void
cluster_confirm_withdrawal(struct cluster *cl, uint64_t number)
{
	if (cl == NULL)
		return;
	cluster_control(cl)->withdrawal_asked = number;
	route_wake(cl->w, ROUTE_WORKER);
}

static bool
awaits_pong(const struct cluster *cl)
{
	const struct route *r;

	LIST_FOREACH(r, &cluster_roster(cl)->routes, in_cluster)
		if (route_has(r, POST_CONFIRM) && !route_has(r, POST_CLOSED))
			return (true);
	return (false);
}

static void
begin_round(struct cluster *cl)
{
	struct route *r;

	cluster_control(cl)->withdrawal_pinged = cluster_control(cl)->withdrawal_asked;
	cluster_control(cl)->withdrawal_asked = 0;
	interest_update(cl->w);
	LIST_FOREACH(r, &cluster_roster(cl)->routes, in_cluster)
		if (route_facts(r)->member != NULL)
			route_post(r, cl->w, POST_CONFIRM);
	/* Make sure that another turn checks whether all PINGs are answered: if there are no
	 * routes, no PONG will wake this worker. */
	route_wake(cl->w, ROUTE_WORKER);
}

static void
end_round(struct cluster *cl)
{
	struct frame_heard confirmed = { .account = ACCOUNT_SYSTEM, .id = FRAME_HEARD_WITHDRAWN,
		.change = cluster_control(cl)->withdrawal_pinged };

	cluster_control(cl)->withdrawal_pinged = 0;
	/*
	 * Read the other workers' rings first.  That orders the confirmation after the messages
	 * that those workers have sent to natsd-js.
	 */
	cl->w->hooks->drain(cl->w);
	peer_send_heard(cl->w, &confirmed);
}

void
withdrawal_turn(struct cluster *cl)
{
	if (cluster_control(cl)->withdrawal_pinged != 0 && !awaits_pong(cl))
		end_round(cl);
	if (cluster_control(cl)->withdrawal_pinged == 0 && cluster_control(cl)->withdrawal_asked != 0)
		begin_round(cl);
}

/* ---- the route's worker ---- */

void
withdrawal_ping(struct route *r)
{
	if (route_own(r)->confirm_ping.ns == 0)
		route_own(r)->confirm_ping = link_send_ping(route_link(r), STR("PING\r\n"));
}

void
withdrawal_take_pong(struct route *r)
{
	struct worker *w = route_conn(r)->worker;

	if (route_own(r)->confirm_ping.ns == 0 || route_link(r)->pinged < route_own(r)->confirm_ping.ns)
		return;
	route_own(r)->confirm_ping.ns = 0;
	worker_publish(w);
	r->post &= ~(unsigned)POST_CONFIRM;
	route_wake(w, ROUTE_WORKER);
}
