/* A route as a link: subscriptions and messages, its start and its end. */
#include "config.h"

#include <stdlib.h>
#include <unistd.h>

#include "natsd-front/auth/permit.h"
#include "natsd-front/base/reserved.h"
#include "natsd-front/conn/opening.h"
#include "natsd-front/route/route.h"

static unsigned
words_of(const struct route *r)
{
	return ((parser_letter(&r->link.conn->parser) == 'l' ? LINK_ORIGIN : 0u) |
	    (r->place.dedicated == NULL ? LINK_ACCOUNT : 0u));
}

/*
 * Interest is announced once, so it is kept also for an account that only a later reload brings to this server.
 * Half of all account numbers are reserved for such reloads.
 */
static struct account *
account_for_interest(struct links *links, struct str name)
{
	struct accounts *all = &links->w->shared->accounts;
	struct account *a = links_account_for_interest(links, name);
	struct err e;

	if (a != NULL || options_operator_mode(&links->w->settings->o) || all->highest >= ACCOUNTS_MAX / 2 ||
	    memchr(name.p, 0, name.n) != NULL)
		return (a);
	return (accounts_named(all, name, &e));
}

static void
on_interest(struct server_link *l, bool added, struct str text)
{
	struct route *r = (struct route *)l;
	struct account *a = r->place.dedicated;
	unsigned words = words_of(r);
	bool any_origin = (words & LINK_ORIGIN) != 0 && !r->reads_origin_in_unsub;
	struct link_sub line;

	if (parser_letter(&l->conn->parser) == 'a' ||
	    !link_read_sub(l, added, text, any_origin && !added ? words & LINK_ACCOUNT : words, &line))
		return;
	if (a == NULL && added)
		a = account_for_interest(r->cluster->links, line.account_name);
	line.any_origin = any_origin;
	if (permissions_export(r->cluster->exports, line.subject))
		link_apply_sub(l, a, &line);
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
	struct account *a = r->place.dedicated;
	struct link_msg m;

	if (!link_read_msg(l, p, words_of(r), &m))
		return;
	if (a == NULL)
		a = links_account(r->cluster->links, m.account_name);
	link_deliver(l, a, &m);
}

static ssize_t
write_msg(struct delivery *d, struct sub *outlet)
{
	struct route *r = (struct route *)outlet->conn->link;
	const struct permit *exports = r->cluster->exports;
	const struct msg_origin *from = d->msg->origin;
	struct link_form form = { .verb = "RMSG" };

	if (exports != NULL && !is_exported(exports, msg_to(d->msg))) {
		discard(d->w, DISCARD_LINK_DENIED, d->account, msg_to(d->msg));
		return (-1);
	}
	if (from != NULL && route_shows_origin(r, from->cluster))
		form.origin = from->cluster;
	if (r->place.dedicated == NULL)
		form.account = str_of(d->account->name);
	return (link_write_msg(&r->link, d, &form));
}

static void
on_pong(struct server_link *l)
{
	struct route *r = (struct route *)l;

	compression_apply(l, cluster_options(r->cluster)->cluster_compression, r->compression);
	targets_route_works(r);
}

static const char *
address_of(const struct target *t, char out[LINK_ADDRESS_MAX])
{
	return (t != NULL ? link_url_address(out, &t->url) : NULL);
}

static void
end(struct conn *c)
{
	struct route *r = (struct route *)c->link;
	char address[LINK_ADDRESS_MAX];

	link_end(&r->link, address_of(r->target, address));
	LIST_REMOVE(r, in_cluster);
	if (r->member != NULL)
		member_leave(r);
	targets_route_ended(r);
	permit_free(r->exports);
	if (r->connect.len != 0)
		explicit_bzero(r->connect.data, r->connect.len);
	buf_free(&r->connect);
	buf_free(&r->permissions);
	free(r);
}

static const struct link_kind link_kind = {
	.name = "Route",
	.ping_interval_max_ns = 30 * NS_PER_S,
	.connect = route_on_connect,
	.info = route_on_info,
	.interest = on_interest,
	.msg = on_msg,
	.pong = on_pong,
};

static const struct conn_kind conn_kind = {
	.name = "Router",
	.source = MSG_FROM_ROUTE,
	.verbs = PARSER_ROUTE,
	.ops = &link_ops,
	.opened = route_greet,
	.write_msg = write_msg,
	.ping_due = link_ping_due,
	.slow = link_count_slow,
	.end = end,
};

void
route_set_timing(struct route *r)
{
	const struct options *o = cluster_options(r->cluster);

	r->link.timing = (struct link_timing){ o->cluster_ping_interval, o->cluster_ping_max,
		o->cluster_write_deadline, o->cluster_write_timeout == POLICY_CLOSE };
}

static void
begin(struct route *r)
{
	struct conn *c = r->link.conn;
	const struct listener_settings *l = conn_listener(c);
	char address[LINK_ADDRESS_MAX];

	if (r->target != NULL)
		conn_log(c, LOG_LVL_INFO, "Route connection created (%s)",
		    address_of(r->target, address));
	else
		conn_log(c, LOG_LVL_INFO, "Route connection created");
	if (l->tls == NULL)
		route_greet(c);
	else
		opening_start_tls(c, l->tls, l->o.tls,
		    r->target != NULL ? target_tls_name(r->target) : NULL);
}

struct route *
route_new(struct cluster *cl, const struct local_adopt *socket, struct target *t)
{
	struct route *r = malloc(sizeof(*r));
	struct local_adopt a = *socket;

	if (r == NULL) {
		close(a.fd);
		return (NULL);
	}
	*r = (struct route){ .link.source = INTEREST_ROUTE, .cluster = cl, .target = t,
		.connect = BUF_INIT(INT32_MAX), .permissions = BUF_INIT(INT32_MAX) };
	route_set_timing(r);
	a.kind = &conn_kind;
	a.listener = LISTENER_ROUTE;
	if (!link_adopt(cl->links, &r->link, &link_kind, &a, t == NULL)) {
		free(r);
		return (NULL);
	}
	LIST_INSERT_HEAD(&cl->routes, r, in_cluster);
	if (link_open(&r->link))
		begin(r);
	return (r);
}
