/* Creates, reloads and ends a route connection, and handles the subscriptions and messages on
 * it. */
#include "config.h"

#include <stdlib.h>
#include <unistd.h>

#include "natsd-front/auth/permit.h"
#include "natsd-front/base/reserved.h"
#include "natsd-front/conn/move.h"
#include "natsd-front/conn/opening.h"
#include "natsd-front/event/peer_event.h"
#include "natsd-front/route/route.h"
#include "natsd-front/tls/tls.h"

static unsigned
words_of(const struct route *r)
{
	return ((parser_letter(&route_conn(r)->parser) == 'l' ? LINK_ORIGIN : 0u) |
	    (route_facts(r)->place.dedicated == NULL ? LINK_ACCOUNT : 0u));
}

/*
 * Finds or creates the account.  Interest is announced only once, so it must be kept even for an
 * account that a later reload adds.  Creation stops at half of ACCOUNTS_MAX, to leave room for
 * reloads.
 */
struct account *
route_account_for_interest(struct worker *w, struct str name)
{
	struct accounts *all = &w->shared->accounts;
	struct account *a = links_account_for_interest(w, name);
	struct err e;

	if (a != NULL || options_operator_mode(&w->settings->o) || all->highest >= ACCOUNTS_MAX / 2 ||
	    memchr(name.p, 0, name.n) != NULL)
		return (a);
	return (accounts_named(all, name, &e));
}

void
route_take_sub(struct route *r, const struct link_sub *line)
{
	struct account *a = route_facts(r)->place.dedicated;

	if (a == NULL && line->weight != 0)
		a = route_account_for_interest(route_conn(r)->worker, line->account_name);
	if (permissions_export(r->cluster->permits->exports, line->subject))
		link_apply_sub(route_link(r), a, line);
}

static void
on_interest(struct server_link *l, bool added, struct str text)
{
	struct route *r = (struct route *)l;
	unsigned words = words_of(r);
	bool any_origin = (words & LINK_ORIGIN) != 0 && !route_facts(r)->reads_origin_in_unsub;
	struct link_sub line;

	if (parser_letter(&l->conn->parser) == 'a' ||
	    !link_read_sub(l, added, text, any_origin && !added ? words & LINK_ACCOUNT : words, &line))
		return;
	line.any_origin = any_origin;
	if (!link_withdraw_sub(l, &line))
		route_take_sub(r, &line);
}

/* The topic of an MQTT message that is on its way to a member of a shared subscription; or empty. */
static struct str
relayed_topic(struct str subject)
{
	return (str_starts(subject, STR("$MQTT.relay.")) ? reserved_mqtt_content(subject) : STR_NONE);
}

static bool
is_exported(const struct permit *exports, struct str subject)
{
	struct str topic = relayed_topic(subject);

	return (permit_deliver(exports, subject, STR_NONE) &&
	    (topic.n == 0 || permissions_export(exports, topic)));
}

static void
on_msg(struct server_link *l, const struct parser_pub *p)
{
	struct route *r = (struct route *)l;
	struct account *a = route_facts(r)->place.dedicated;
	struct link_msg m;

	if (!link_read_msg(l, p, words_of(r), &m))
		return;
	if (a == NULL)
		a = links_account(l->conn->worker, m.account_name);
	link_deliver(l, a, &m);
}

static ssize_t
write_msg(struct delivery *d, struct sub *outlet)
{
	struct route *r = (struct route *)outlet->conn->link;
	const struct permit *exports = r->cluster->permits->exports;
	const struct msg_origin *from = d->msg->origin;
	struct link_form form = { .verb = "RMSG" };

	if (exports != NULL && !is_exported(exports, msg_to(d->msg))) {
		discard(d->w, DISCARD_LINK_DENIED, d->account, msg_to(d->msg));
		return (-1);
	}
	if (from != NULL && route_supports_origin(r, from->cluster))
		form.origin = from->cluster;
	if (route_facts(r)->place.dedicated == NULL)
		form.account = str_of(d->account->name);
	fence_hold_output(r, msg_to(d->msg));
	return (link_write_msg(route_link(r), d, &form));
}

static void
on_pong(struct server_link *l)
{
	struct route *r = (struct route *)l;

	compression_apply(l, route_options(r)->cluster_compression, route_own(r)->compression);
	if (route_facts(r)->member == NULL || route_own(r)->has_answered)
		return;
	route_own(r)->has_answered = true;
	route_post(r, l->conn->worker, POST_FIRST_PONG);
}

void
route_begin_traffic(struct route *r)
{
	if (route_own(r)->pings_at_once)
		link_ping(route_link(r));
}

/* ---- reloads ---- */

static bool
is_not_exported(const struct sub *s, void *exports)
{
	return (!permissions_export(exports, sub_subject(s)));
}

void
route_review_subs(struct route *r)
{
	link_drop_subs(route_link(r), is_not_exported, r->cluster->permits->exports);
	link_report_subs(route_link(r));
}

static void
set_timing(struct route *r, const struct options *o)
{
	route_link(r)->timing = (struct link_timing){ o->cluster_ping_interval, o->cluster_ping_max,
		o->cluster_write_deadline, o->cluster_write_timeout == POLICY_CLOSE };
}

void
route_reload(struct route *r, const struct options *old)
{
	const struct options *o = route_options(r);
	struct conn *c = route_conn(r);

	set_timing(r, o);
	if (strcmp(o->cluster_user, old->cluster_user) != 0 ||
	    strcmp(o->cluster_password, old->cluster_password) != 0 ||
	    !tls_options_equal(o->cluster_tls, old->cluster_tls))
		route_check_login(r);
	if (o->cluster_tls != NULL && o->cluster_tls->npins != 0 &&
	    (c->flags & CONN_TLS_READY) != 0 && !tls_peer_pinned(c->tls->peer, o->cluster_tls))
		conn_close(c, REASON_TLS_HANDSHAKE);
	if (o->cluster_pool_size != old->cluster_pool_size && route_facts(r)->place.dedicated == NULL)
		conn_close(c, REASON_ROUTE_REMOVED);
	if (strcmp(o->cluster_compression, old->cluster_compression) == 0)
		return;
	if (route_facts(r)->member != NULL)
		route_own(r)->compression = compression_reload(route_link(r), o->cluster_compression,
		    route_own(r)->compression);
	else
		conn_close(c, REASON_CLIENT_CLOSED);
}

/* ---- closing a route ---- */

/* Frees the route.  Skips the ownership checks, since no other thread can reach it any more. */
void
route_free(struct route *r)
{
	struct route_own *own = &r->unchecked_own;
	struct route_mail *mail = &r->unchecked_mail;

	if (mail->arrival.conn != NULL) {
		conn_move_drop(&mail->arrival);
		settings_release(mail->arrival.settings);
	}
	buf_free(&mail->lines);
	buf_free(&mail->forgotten);
	if (own->connect.len != 0)
		explicit_bzero(own->connect.data, own->connect.len);
	buf_free(&own->connect);
	buf_free(&own->link.pings);
	permit_free(r->unchecked_control.exports);
	buf_free(&r->unchecked_control.permissions);
	buf_free(&r->unchecked_news);
	free(r);
}

static void
free_retired(struct qsbr_head *head)
{
	route_free((struct route *)(void *)((char *)head - offsetof(struct route, retire)));
}

void
route_remove(struct route *r)
{
	struct cluster *cl = r->cluster;

	links_lock(cl->links);
	LIST_REMOVE(route_to_unlist(r), in_cluster);
	links_unlock(cl->links);
	if (route_facts(r)->member != NULL)
		member_leave(r);
	targets_route_ended(r);
	qsbr_retire(cl->w->shared->qsbr, &r->retire, free_retired);
}

void
route_ended(struct route *r, const struct worker *w, enum reason why)
{
	r->is_served = false;
	r->holder = ROUTE_WORKER;
	r->ended_for = why;
	route_post(r, w, POST_CLOSED | POST_ENDED);
}

static void
end(struct conn *c)
{
	struct route *r = (struct route *)c->link;

	if (r == NULL) /* route_inherit() has failed */
		return;
	link_end(route_link(r), route_facts(r)->dialled[0] != '\0' ? route_facts(r)->dialled : NULL);
	if (route_facts(r)->member != NULL)
		peer_event_route_ended(route_link(r));
	route_ended(r, c->worker, (enum reason)c->reason);
	if (c->worker->index == ROUTE_WORKER)
		route_remove(r);
}

/* ---- opening a route ---- */

static const struct link_kind link_kind = {
	.name = "Route",
	.ping_interval_max_ns = 30 * NS_PER_S,
	.connect = route_on_connect,
	.info = route_on_info,
	.interest = on_interest,
	.msg = on_msg,
	.holds_msg = fence_holds_input,
	.ping = withdrawal_on_ping,
	.pong = on_pong,
};

const struct conn_kind route_kind = {
	.name = "Router",
	.source = MSG_FROM_ROUTE,
	.verbs = PARSER_ROUTE,
	.ops = &link_ops,
	.opened = route_greet,
	.write_msg = write_msg,
	.ping_due = link_ping_due,
	.slow = link_count_slow,
	.departs = route_departs,
	.end = end,
	.pack = route_pack,
	.keeping = route_keeping,
};

struct route *
route_next_of(const struct worker *w, uint32_t *at)
{
	while (*at < w->server_conns.size) {
		const struct conn *c = slots_at(&w->server_conns, (*at)++);

		if (c != NULL && c->kind == &route_kind && c->link != NULL && ((struct route *)c->link)->is_served)
			return ((struct route *)c->link);
	}
	return (NULL);
}

static void
begin(struct route *r)
{
	struct conn *c = route_conn(r);
	const struct listener_settings *l = conn_listener(c);

	if (route_control(r)->target != NULL)
		conn_log(c, LOG_LVL_INFO, "Route connection created (%s)", route_facts(r)->dialled);
	else
		conn_log(c, LOG_LVL_INFO, "Route connection created");
	if (l->tls == NULL)
		route_greet(c);
	else
		opening_start_tls(c, l->tls, l->o.tls,
		    route_control(r)->target != NULL ? target_tls_name(route_control(r)->target) : NULL);
}

/* Allocates a route owned by `worker`; `t` is the dialled URL, if any.  NULL: no memory. */
static struct route *
allocate(struct cluster *cl, struct target *t, unsigned worker)
{
	const struct buf empty = BUF_INIT(INT32_MAX);
	struct route *r = malloc(sizeof(*r));

	if (r == NULL)
		return (NULL);
	*r = (struct route){ .cluster = cl, .worker = worker, .holder = worker, .is_served = true,
		.unchecked_own = { .link.source = INTEREST_ROUTE, .connect = empty },
		.unchecked_control = { .target = t, .permissions = empty },
		.unchecked_mail = { .lines = empty, .forgotten = empty }, .unchecked_news = empty };
	set_timing(r, cluster_options(cl));
	return (r);
}

static void
enlist(struct route *r)
{
	route_facts_to_set(r)->rid = route_conn(r)->cid;
	route_facts_to_set(r)->fd = route_conn(r)->fd;
	route_facts_to_set(r)->line_max = route_conn(r)->parser.line_max;
	links_lock(r->cluster->links);
	LIST_INSERT_HEAD(&cluster_roster_to_change(r->cluster)->routes, r, in_cluster);
	links_unlock(r->cluster->links);
}

struct route *
route_new(struct cluster *cl, const struct local_adopt *socket, struct target *t)
{
	struct route *r = allocate(cl, t, ROUTE_WORKER);
	struct local_adopt a = *socket;

	if (r == NULL) {
		close(a.fd);
		return (NULL);
	}
	if (t != NULL)
		link_url_address(route_facts_to_set(r)->dialled, &t->url);
	a.kind = &route_kind;
	a.listener = LISTENER_ROUTE;
	if (!link_adopt(cl->links, route_link(r), &link_kind, &a, t == NULL)) {
		free(r);
		return (NULL);
	}
	enlist(r);
	if (link_open(route_link(r)))
		begin(r);
	return (r);
}

int
route_inherit(struct conn *c, struct err *e)
{
	struct cluster *cl = c->worker->shared->cluster;
	struct route *r = cl != NULL ? allocate(cl, NULL, c->worker->index) : NULL;

	if (r == NULL)
		return (err_set(e, "this server has no cluster, or no memory"));
	link_attach(route_link(r), &link_kind, c);
	enlist(r);
	return (0);
}
