/*
 * Work that ROUTE_WORKER and a route's own worker queue for each other ("post"), and moving a route
 * from ROUTE_WORKER to its own worker.
 */
#include "config.h"

#include "natsd-front/conn/conn_input.h"
#include "natsd-front/conn/move.h"
#include "natsd-front/route/route.h"

/* ---- queueing work for another worker ---- */

void
route_wake(const struct worker *by, unsigned worker)
{
	struct links *links = by->shared->links;

	links_lock(links);
	links->rooms[worker].routes_are_due = true;
	links_wake(by, worker);
	links_unlock(links);
}

void
route_post(struct route *r, const struct worker *by, unsigned post)
{
	r->post |= post;
	route_wake(by, (post & POST_FOR_CLUSTER) != 0 ? ROUTE_WORKER : r->worker);
}

void
route_close(struct route *r, const struct worker *by, enum reason why)
{
	links_lock(r->cluster->links);
	if (!route_has(r, POST_CLOSED)) {
		r->verdict = why;
		route_post(r, by, POST_CLOSED);
	}
	if (route_is_served_by(r, by))
		conn_close(route_conn(r), why);
	links_unlock(r->cluster->links);
}

static void
close_for_memory(struct route *r, const struct worker *by)
{
	if (!route_has(r, POST_CLOSED))
		log_error("rid:%llu - no memory for its output", (unsigned long long)route_facts(r)->rid);
	route_close(r, by, REASON_WRITE_ERROR);
}

/*
 * Whether worker `by` may write to the route directly, without overtaking queued lines.  The caller
 * holds links_lock().
 */
static bool
may_write_now(const struct route *r, const struct worker *by)
{
	return (route_is_served_by(r, by) && !route_has(r, POST_LINES));
}

/*
 * Reserves n bytes in the lines queued for the route's worker.  NULL: the route is closed.  The
 * caller holds links_lock().
 */
static char *
line_room(struct route *r, const struct worker *by, size_t n)
{
	char *room = route_has(r, POST_CLOSED) ? NULL : (char *)buf_room(&route_mail(r)->lines, n);

	if (room == NULL) {
		close_for_memory(r, by);
		return (NULL);
	}
	r->post |= POST_LINES;
	links_wake(by, r->worker);
	return (room);
}

void
route_send_sub(struct route *r, const struct worker *by, const char *verb, const struct link_sub *s)
{
	char *room;

	if (may_write_now(r, by))
		link_write_sub(route_link(r), verb, s);
	else if (link_sub_bytes(s) > route_facts(r)->line_max)
		route_post(r, by, POST_TOO_LONG);
	else if ((room = line_room(r, by, link_sub_bytes(s))) != NULL)
		route_mail(r)->lines.len += link_format_sub(room, verb, s);
}

static void
send_text(struct route *r, struct str text)
{
	char *room;

	if (may_write_now(r, r->cluster->w)) {
		link_put(route_link(r), text);
	} else if ((room = line_room(r, r->cluster->w, text.n)) != NULL) {
		memcpy(room, text.p, text.n);
		route_mail(r)->lines.len += text.n;
	}
}

void
route_send_line(struct route *r, struct link_line *line)
{
	struct str json = link_line_end(line);

	links_lock(r->cluster->links);
	if (json.n == 0) {
		close_for_memory(r, r->cluster->w);
	} else {
		send_text(r, STR("INFO "));
		send_text(r, json);
		send_text(r, STR("\r\n"));
	}
	links_unlock(r->cluster->links);
	buf_free(&line->text);
}

void
route_queue_ping(struct route *r, const struct worker *by, struct str line)
{
	char *room = line_room(r, by, line.n);

	if (room == NULL)
		return;
	memcpy(room, line.p, line.n);
	route_mail(r)->lines.len += line.n;
	route_mail(r)->pings++;
}

void
route_ping_since(struct route *r, int64_t time)
{
	const struct worker *w = r->cluster->w;

	if (route_is_served_by(r, w)) {
		link_ping_since(route_link(r), time);
		return;
	}
	links_lock(r->cluster->links);
	if (time > route_mail(r)->ping_since)
		route_mail(r)->ping_since = time;
	r->post |= POST_LINES;
	links_wake(w, r->worker);
	links_unlock(r->cluster->links);
}

static bool
is_in_account(const struct sub *s, void *account)
{
	return (s->account == account);
}

static void
post_forget(struct route *r, struct account *a)
{
	links_lock(r->cluster->links);
	if (buf_add(&route_mail(r)->forgotten, &a->id, sizeof(a->id)) != 0)
		close_for_memory(r, r->cluster->w);
	else
		route_post(r, r->cluster->w, POST_FORGET);
	links_unlock(r->cluster->links);
}

/* Asks ROUTE_WORKER, the worker that manages the cluster, to handle the POST_* bits in `post`.  The
 * route's input is paused until it has done so and cleared POST_WAITS. */
static void
wait_for_cluster(struct route *r, unsigned post)
{
	struct conn *c = route_conn(r);

	route_own(r)->is_waiting = true;
	conn_pause(c, CONN_PAUSE_SESSION, (struct mono){ 0 });
	route_post(r, c->worker, POST_WAITS | post);
}

/*
 * An account has got a route of its own: drops its subscriptions from the shared (pooled) routes to
 * the same server, which would otherwise get each message twice.
 */
void
route_forget_pooled(struct route *dedicated)
{
	struct route *r;

	LIST_FOREACH(r, &member_roster(route_facts(dedicated)->member)->routes, in_member) {
		if (route_facts(r)->place.dedicated != NULL)
			continue;
		if (route_is_served_by(r, r->cluster->w)) {
			link_drop_subs(route_link(r), is_in_account, route_facts(dedicated)->place.dedicated);
		} else {
			post_forget(r, route_facts(dedicated)->place.dedicated);
			wait_for_cluster(dedicated, 0);
		}
	}
}

void
route_pass_info(struct route *r, struct str json)
{
	if (buf_add_str(route_news(r), json) != 0)
		conn_no_memory(route_conn(r), REASON_READ_ERROR, "its INFO");
	else
		wait_for_cluster(r, POST_INFO);
}

/* ---- the route's own worker ---- */

/* Clears a bit in r->post.  False: it was not set. */
static bool
take(struct route *r, unsigned post)
{
	return (route_has(r, post) && (atomic_fetch_and(&r->post, ~post) & post) != 0);
}

static void
trace_subs(const struct conn *c, struct str lines)
{
	while (lines.n > 0) {
		struct str line = str_cut(&lines, '\n');

		if (!str_starts(line, STR("INFO ")))
			conn_log(c, LOG_LVL_TRACE, "->> [%.*s]", (int)line.n - 1, line.p);
	}
}

static void
send_lines(struct route *r)
{
	int64_t ping_since;
	struct buf lines;
	unsigned pings;

	if (!route_has(r, POST_LINES))
		return;
	links_lock(r->cluster->links);
	lines = route_mail(r)->lines;
	ping_since = route_mail(r)->ping_since;
	pings = route_mail(r)->pings;
	route_mail(r)->pings = 0;
	route_mail(r)->lines = BUF_INIT(lines.max);
	route_mail(r)->ping_since = 0;
	(void)take(r, POST_LINES);
	links_unlock(r->cluster->links);
	if (ping_since != 0)
		link_ping_since(route_link(r), ping_since);
	for (; pings > 0; pings--)
		(void)link_count_ping(route_link(r));
	if (log_traces())
		trace_subs(route_conn(r), buf_str(&lines));
	link_put(route_link(r), buf_str(&lines));
	buf_free(&lines);
}

void
route_collect(void *cluster, struct worker *w)
{
	struct route *r;

	(void)cluster;
	for (uint32_t at = 0; (r = route_next_of(w, &at)) != NULL;)
		send_lines(r);
}

/*
 * Drops this pooled route's subscriptions in the accounts that have got a dedicated route, which
 * route_mail.forgotten lists.  POST_FORGET is cleared only when all are dropped, since the
 * dedicated route's input stays paused until then.
 */
static void
forget_accounts(struct route *r, struct worker *w)
{
	struct buf *list;
	uint32_t id;

	links_lock(r->cluster->links);
	list = &route_mail(r)->forgotten;
	while (list->len > 0) {
		memcpy(&id, list->data, sizeof(id));
		buf_drop_front(list, sizeof(id));
		links_unlock(r->cluster->links);
		link_drop_subs(route_link(r), is_in_account, accounts_get(&w->shared->accounts, id));
		links_lock(r->cluster->links);
	}
	buf_free(list);
	(void)take(r, POST_FORGET);
	route_wake(w, ROUTE_WORKER);
	links_unlock(r->cluster->links);
}

static void
obey(struct route *r, struct worker *w)
{
	/*
	 * POST_CONFIRM requests a PING after all lines queued so far.  Test it before send_lines():
	 * a request that comes later may concern lines that are still unsent.
	 */
	bool confirms = route_has(r, POST_CONFIRM);
	struct conn *c = route_conn(r);

	send_lines(r);
	if (confirms)
		withdrawal_confirm(r);
	withdrawal_end_forwarding(route_link(r));
	if (route_has(r, POST_CLOSED))
		conn_close(c, r->verdict);
	if (take(r, POST_TOO_LONG))
		link_warn_of_long_sub(route_link(r));
	if (take(r, POST_REVIEW))
		route_review_subs(r);
	if (route_has(r, POST_FORGET))
		forget_accounts(r, w);
	if (route_own(r)->is_waiting && !route_has(r, POST_WAITS)) {
		route_own(r)->is_waiting = false;
		conn_resume(c, CONN_PAUSE_SESSION);
		(void)conn_input_in_order(c);
	}
	fence_turn(r);
}

/* ---- moving a route to another worker ---- */

void
route_move(struct route *r, unsigned to)
{
	link_shut(route_link(r));
	r->is_served = false;
	r->worker = to;
	conn_move(route_conn(r), to);
}

void
route_departs(struct worker *w, const struct local_move *m)
{
	struct route *r = (struct route *)m->conn->link;

	route_conn(r) = NULL;
	r->holder = OWNER_NOBODY;
	links_lock(r->cluster->links);
	route_mail(r)->arrival = *m;
	links_unlock(r->cluster->links);
	route_wake(w, m->to);
	links_ring(w);
}

/* Takes the next route that is being moved to this worker.  NULL: none. */
static struct route *
take_arrival(struct cluster *cl, const struct worker *w, struct local_move *m)
{
	struct route *r;

	links_lock(cl->links);
	LIST_FOREACH(r, &cluster_roster(cl)->routes, in_cluster)
		if (route_mail(r)->arrival.conn != NULL && r->worker == w->index) {
			*m = route_mail(r)->arrival;
			route_mail(r)->arrival.conn = NULL;
			break;
		}
	links_unlock(cl->links);
	return (r);
}

/*
 * Starts serving a route that has moved to this worker from ROUTE_WORKER, where it had the settings
 * `former`.  Workers apply a reload at different times, so this worker's settings may be newer or
 * older than `former`; the route is switched to them in either case.
 */
static void
settle(struct route *r, struct conn *c, const struct settings *former)
{
	struct worker *w = c->worker;

	r->holder = w->index;
	route_conn(r) = c;
	(void)link_open(route_link(r));
	r->is_served = true;
	if (former != w->settings)
		route_reload(r, &former->o);
	if (w->stopping)
		conn_close(c, REASON_SHUTDOWN);
	if (route_own(r)->is_waiting)
		conn_pause(c, CONN_PAUSE_SESSION, (struct mono){ 0 });
	send_lines(r);
	route_begin_traffic(r);
	/* After a move to this worker, the route's input stays paused until the worker has read its
	 * rings, so read them now. */
	w->hooks->drain(w);
}

static void
receive_routes(struct cluster *cl, struct worker *w)
{
	struct local_move m;
	struct route *r;
	struct conn *c;

	while ((r = take_arrival(cl, w, &m)) != NULL) {
		if ((c = conn_arrive(w, &m)) != NULL)
			settle(r, c, m.settings);
		else
			route_ended(r, w, REASON_READ_ERROR);
		settings_release(m.settings);
	}
}

/* ---- on ROUTE_WORKER ---- */

static void
take_info(struct route *r)
{
	struct arena arena = ARENA_INIT;
	char why[JSON_RECORD_WHY_MAX];
	struct link_info info;

	if (link_parse_info(buf_str(route_news(r)), &info, &arena, why) == 0)
		route_take_later_info(r, &info);
	else
		/* This JSON has parsed before, so only a lack of memory can make it fail. */
		close_for_memory(r, r->cluster->w);
	arena_free(&arena);
	buf_free(route_news(r));
	(void)take(r, POST_INFO);
}

static void
attend(struct route *r)
{
	unsigned post = r->post;

	if (take(r, POST_FIRST_PONG))
		targets_route_works(r);
	if ((post & POST_INFO) != 0)
		take_info(r);
	if ((post & POST_ENDED) != 0) {
		route_remove(r);
	} else if ((post & POST_WAITS) != 0 && !member_has_post(route_facts(r)->member, POST_FORGET)) {
		(void)take(r, POST_WAITS);
		route_wake(r->cluster->w, r->worker);
	}
}

/* ---- each turn ---- */

bool
cluster_is_due(const struct worker *w)
{
	return (w->shared->links != NULL && links_worker_state(w)->routes_are_due);
}

struct mono
cluster_next_turn(const struct worker *w)
{
	return (w->shared->links != NULL ? links_worker_state(w)->receipt_due : (struct mono){ 0 });
}

void
cluster_turn(struct worker *w)
{
	struct cluster *cl = w->shared->cluster;
	struct link_worker_state *own = w->shared->links != NULL ? links_worker_state(w) : NULL;
	struct route *r, *next;

	if (own == NULL || (!own->routes_are_due && !own->routes_are_fenced && own->receipt_due.ns == 0))
		return;
	own->routes_are_due = false;
	own->routes_are_fenced = false;
	own->receipt_due.ns = 0;
	if (cl != NULL && w == cl->w) {
		for (r = LIST_FIRST(&cluster_roster(cl)->routes); r != NULL; r = next) {
			next = LIST_NEXT(r, in_cluster);
			attend(r);
		}
	} else if (cl != NULL) {
		receive_routes(cl, w);
	}
	if (w->index == ROUTE_WORKER)
		withdrawal_turn(w);
	receipts_turn(w);
	for (uint32_t at = 0; (r = route_next_of(w, &at)) != NULL;)
		obey(r, w);
}
