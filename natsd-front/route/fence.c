/*
 * Keeps messages on the system account's route from overtaking the other routes to the same server,
 * which may run on other workers.
 *
 * The reply that a stream exists travels on the system account's route, but the stream's
 * subscriptions on another one.  So a message on the system account's route, unless it is Raft's,
 * is neither written nor parsed until each of those routes has passed a fence: it has written its
 * output, and parsed one more read.  One fence serves all messages that waited when it was set.  A
 * route that has nothing to write or parse is not asked, so idle workers stay asleep.  Raft's
 * messages wait behind the others, so a route with a backlog of messages passes without finishing
 * it.
 */
#include "config.h"

#include <sys/socket.h>

#include <errno.h>

#include "natsd-front/conn/conn_input.h"
#include "natsd-front/route/route.h"

static bool
needs_fence(const struct route *r, struct str subject)
{
	return ((route_conn(r)->flags & CONN_FLUSH_LAST) != 0 &&
	    member_control(route_facts(r)->member)->is_spread && !str_starts(subject, STR("$NRG.")));
}

static void
want_fence(struct route *r)
{
	route_own(r)->fence.is_wanted = true;
	links_worker_state(r->cluster->w)->routes_are_due = true;
}

void
fence_hold_output(struct route *r, struct str subject)
{
	struct conn *c = route_conn(r);

	if (!needs_fence(r, subject))
		return;
	conn_hold_output(c);
	if (route_own(r)->fence.output_bytes == SIZE_MAX)
		route_own(r)->fence.output_bytes = conn_held_output(c);
	want_fence(r);
}

bool
fence_holds_input(struct server_link *l, const struct parser_pub *p)
{
	struct route *r = (struct route *)l;

	if (!needs_fence(r, p->subject) || (l->conn->flags & CONN_FENCED) != 0)
		return (false);
	conn_pause(l->conn, CONN_PAUSE_SESSION, (struct mono){ 0 });
	route_own(r)->fence.input_waits = true;
	want_fence(r);
	return (true);
}

/* ---- the system account's route ---- */

static bool
has_unread_input(struct route *r)
{
	bool has_input;
	char byte;

	/*
	 * The lock keeps the descriptor open: route_ended() takes it after setting POST_CLOSED and
	 * before the socket is closed.
	 */
	links_lock(r->cluster->links);
	has_input = !route_has(r, POST_CLOSED) &&
	    (recv(route_facts(r)->fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) != -1 || errno != EAGAIN);
	links_unlock(r->cluster->links);
	return (has_input);
}

static bool
has_records(const struct worker *w)
{
	for (unsigned i = 0; i < w->shared->nworkers; i++)
		if (w->inbound[i] != NULL && !ring_is_drained(w->inbound[i]))
			return (true);
	return (false);
}

/*
 * Whether a route of another worker has nothing to write or parse.  owner->rests (the worker is
 * between turns) is read last: whatever it took from the socket, the queued lines or a ring before
 * the other tests is then finished.
 */
static bool
is_idle(struct route *r, bool with_input)
{
	const struct worker_public *owner = &r->cluster->w->shared->pub[r->worker];

	return (r->is_served && !route_has(r, POST_LINES) && !has_records(owner->worker) &&
	    !(with_input && has_unread_input(r)) && owner->rests);
}

static void
set_fence(struct route *system)
{
	struct fence *fence = &route_own(system)->fence;
	struct worker *w = system->cluster->w;
	struct route *r;

	*fence = (struct fence){ .is_set = true, .output_bytes = SIZE_MAX, .covers_input = fence->input_waits };
	worker_publish(w);
	LIST_FOREACH(r, &member_roster(route_facts(system)->member)->routes, in_member)
		if (r->worker != ROUTE_WORKER && !is_idle(r, fence->covers_input))
			route_post(r, w, POST_FENCE);
}

static void
lift_fence(struct route *r)
{
	struct conn *c = route_conn(r);

	route_own(r)->fence.is_set = false;
	conn_release_output(c, route_own(r)->fence.output_bytes);
	if (!route_own(r)->fence.covers_input || r->cluster->is_pausing)
		return;
	c->flags |= CONN_FENCED;
	conn_resume(c, CONN_PAUSE_SESSION);
	/* Resume parsing, after delivering the messages that the other routes have parsed. */
	(void)conn_input_in_order(c);
}

static void
lift_if_passed(struct route *r)
{
	if (route_own(r)->fence.is_set && !member_has_post(route_facts(r)->member, POST_FENCE))
		lift_fence(r);
}

/* ---- the routes that the system account's route waits for ---- */

/*
 * Parses the route's buffered input, and reads its socket once for each time that the system
 * account's route waits for it.  The route gets the work budget of a whole turn, whatever the
 * worker's other connections have used.
 */
static void
parse_ahead(struct route *r)
{
	struct conn *c = route_conn(r);

	c->worker->subs_left = WORKER_SUBS_A_TURN;
	c->worker->receivers_left = WORKER_RECEIVERS_A_TURN;
	if (c->at != NULL && c->paused == 0) {
		conn_list_remove(c);
		conn_arm(c);
		conn_input_resume(c);
	}
	if (!route_own(r)->fence.has_read && c->at == NULL) {
		route_own(r)->fence.has_read = true;
		conn_input_now(c);
	}
}

/*
 * After parse_ahead(): whether the route's messages have used up the turn's budget, or wait for a
 * full ring.
 */
static bool
has_backlog(const struct conn *c)
{
	return (c->worker->receivers_left == 0 || ((c->paused & CONN_PAUSE_RING) != 0 && conn_held(c).n != 0));
}

/*
 * Parses and flushes the route, then tells ROUTE_WORKER that the system account's route need not
 * wait for it any more.  While the connection is in a wait list (c->at), it has unparsed input or
 * may not parse, and a later turn tries again.  Even a busy one leaves the lists between two reads.
 */
static void
try_to_pass(struct route *r)
{
	struct conn *c = route_conn(r);
	struct worker *w = c->worker;

	parse_ahead(r);
	/*
	 * Input has stopped for a hand-over.  Report the route as caught up anyway, since Raft's
	 * announcement of that pause may be waiting on the system account's route.
	 */
	if (w->retire.step == RETIRE_INPUT) {
		r->cluster->is_pausing = true;
	} else if (c->state == CONN_CLOSING || (c->at != NULL && !has_backlog(c))) {
		links_worker_state(w)->routes_are_fenced = true;
		return;
	}
	interest_update(w);
	worker_publish(w);
	if (!c->waits_write)
		conn_flush(c);
	route_own(r)->fence.has_read = false;
	r->post &= ~(unsigned)POST_FENCE;
	route_wake(w, ROUTE_WORKER);
}

void
fence_turn(struct route *r)
{
	if (route_conn(r)->state == CONN_CLOSING)
		return;
	if (route_has(r, POST_FENCE))
		try_to_pass(r);
	lift_if_passed(r);
	if (route_own(r)->fence.is_wanted && !route_own(r)->fence.is_set) {
		set_fence(r);
		lift_if_passed(r);
	}
}
