/*
 * Keeps messages on the system account's route from overtaking the other routes to the same server,
 * which may run on other workers.
 *
 * For example, the reply that a stream exists travels on the system account's route, and must not
 * arrive before the stream's subscriptions, which travel on another.  So a message on the system
 * account's route, unless it is Raft's, is neither written nor parsed until each other route has
 * written its output and parsed one more read of its socket.  That wait is a *fence*, and serves
 * all messages that were waiting when it began.  A route with nothing to write or parse is not
 * asked, so idle workers stay asleep.  A route with a backlog need not finish it, since a long wait
 * would also delay the Raft messages queued behind the held ones.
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
 * Whether a route of another worker has nothing to write or parse.  That worker may still be
 * handling data that it has taken from its socket or queues.  So after finding those empty, and
 * only then, check that it is between turns (owner->rests).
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
 * Handles the route's pending input now, so that messages waiting on the system account's route do
 * not overtake it.  Parses what is buffered, and reads the socket at most once for each such wait.
 * The worker's per-turn work limits are reset first, in case other connections have used them up.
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
 * Whether parsing of the route's input has stopped because of load: the worker has reached its
 * limit of deliveries per turn, or a message waits for room in a ring.
 */
static bool
has_backlog(const struct conn *c)
{
	return (c->worker->receivers_left == 0 || ((c->paused & CONN_PAUSE_RING) != 0 && conn_held(c).n != 0));
}

/*
 * Parses this route's input and writes its output, which messages on the system account's route
 * must not overtake.  Then tells ROUTE_WORKER that those messages need not wait for this route any
 * more.
 *
 * If input is left or cannot be parsed now, a later turn tries again; a backlog of messages,
 * however, is not waited for.  Steady traffic cannot prolong the wait for ever, since there is no
 * input left between two reads of the socket.
 */
static void
try_to_pass(struct route *r)
{
	struct conn *c = route_conn(r);
	struct worker *w = c->worker;

	parse_ahead(r);
	/*
	 * The system account's route holds its traffic back until this route's input is parsed.
	 * Once a hand-over has stopped all reading, that cannot happen, so end the wait anyway.
	 * The held traffic may include the Raft message that warns other servers of the hand-over's
	 * pause.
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
