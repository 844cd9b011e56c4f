/* Creates and ends a gateway connection, handles the messages on it, and keeps its per-account
 * state. */
#include "config.h"

#include <stdlib.h>
#include <unistd.h>

#include "common/options/access.h"
#include "common/options/gateway_options.h"
#include "natsd-front/conn/opening.h"
#include "natsd-front/gateway/gateway.h"

struct gateway_account *
gateway_account(struct gateway *g, struct str name)
{
	struct gateway_account *ga = name_list_find(&g->accounts, name);

	if (ga != NULL)
		return (ga);
	if (name.n > ACCOUNT_NAME_MAX || g->accounts.count >= 2 * ACCOUNTS_MAX) {
		link_refuse(&g->link, REASON_PROTOCOL, "Account name too long, or too many accounts");
		return (NULL);
	}
	if ((ga = calloc(1, sizeof(*ga) + name.n + 1)) != NULL) {
		str_terminate(ga->name, name.n + 1, name);
		if (name_list_add(&g->accounts, (struct str){ ga->name, name.n }, ga) == 0)
			return (ga);
	}
	free(ga);
	conn_no_memory(g->link.conn, REASON_READ_ERROR, "an account");
	return (NULL);
}

void
gateway_each_account(struct gateway *g, void (*fn)(struct gateway *, struct account *))
{
	const struct accounts *accounts = &g->all->links->w->shared->accounts;
	bool has_system = gateways_options(g->all)->access->system_account != ACCESS_NO_ACCOUNT;

	for (uint32_t id = 1; id <= accounts->highest; id++) {
		struct account *a = accounts_get(accounts, id);

		if (a != NULL && (id != ACCOUNT_SYSTEM || has_system))
			fn(g, a);
	}
}

static void
on_msg_line(struct server_link *l, const struct parser_pub *p)
{
	(void)p;
	if (gateway_of(l)->remote == NULL)
		return;
	conn_log(l->conn, LOG_LVL_ERROR, "Received RMSG from gateway on outbound connection");
	conn_close(l->conn, REASON_PROTOCOL);
}

static void
on_msg(struct server_link *l, const struct parser_pub *p)
{
	struct gateway *g = gateway_of(l);
	struct link_msg m;
	struct account *a;

	if (!link_read_msg(l, p, LINK_ACCOUNT, &m))
		return;
	if ((a = links_account(g->all->links->w, m.account_name)) != NULL)
		link_deliver(l, a, &m);
	else
		offer_unknown_account(g, m.account_name);
}

static ssize_t
write_msg(struct delivery *d, struct sub *outlet)
{
	struct gateway *g = gateway_of(outlet->conn->link);
	struct link_form form = { .verb = "RMSG", .account = str_of(d->account->name) };

	if (g->optimistic && !wanted_despite_refusals(g, d))
		return (-1);
	if (d->msg->reply.n != 0)
		form.reply_prefix = reply_prefix_for(g->all, d);
	return (link_write_msg(&g->link, d, &form));
}

static void
on_pong(struct server_link *l)
{
	struct remote_cluster *r = gateway_of(l)->remote;

	if (r == NULL || l->conn->rtt_ns == 0 || l->conn->rtt_ns == r->rtt_ns)
		return;
	r->brief_links = 0;
	r->rtt_ns = l->conn->rtt_ns;
	gateways_rank(r->all);
}

static const char *
address_of(const struct remote_cluster *r, char out[LINK_ADDRESS_MAX])
{
	return (r != NULL ? link_url_address(out, &r->url) : NULL);
}

static void
end(struct conn *c)
{
	struct gateway *g = gateway_of(c->link);
	char address[LINK_ADDRESS_MAX];
	struct gateway_account *ga;

	if (g == NULL) /* gateway_inherit() has failed */
		return;
	LIST_REMOVE(g, entry);
	link_end(&g->link, address_of(g->remote, address));
	if (g->remote != NULL) {
		remote_link_ended(g->remote, g->registered);
		gateways_rank(g->all);
	}
	NAME_LIST_FOREACH(ga, &g->accounts) {
		wanted_free(ga);
		free(ga);
	}
	name_list_free(&g->accounts);
	if (g->connect.len != 0)
		explicit_bzero(g->connect.data, g->connect.len);
	buf_free(&g->connect);
	free(g);
}

static const struct link_kind link_kind = {
	.name = "Gateway",
	.ping_interval_max_ns = GATEWAY_PING_INTERVAL_MAX_NS,
	.connect = gateway_on_connect,
	.info = gateway_on_info,
	.interest = wanted_on_interest,
	.msg = on_msg,
	.msg_line = on_msg_line,
	.ping = withdrawal_on_ping,
	.pong = on_pong,
};

const struct conn_kind gateway_kind = {
	.name = "Gateway",
	.source = MSG_FROM_GATEWAY,
	.verbs = PARSER_GATEWAY,
	.ops = &link_ops,
	.opened = gateway_greet,
	.write_msg = write_msg,
	.ping_due = link_ping_due,
	.slow = link_count_slow,
	.end = end,
	.pack = gateway_pack,
	.keeping = gateway_keeping,
	.dial_terms = remote_tls_terms,
};

static void
begin_inbound(struct conn *c)
{
	const struct listener_settings *l = conn_listener(c);

	conn_log(c, LOG_LVL_INFO, "Processing inbound gateway connection");
	if (l->tls != NULL)
		opening_start_tls(c, l->tls, l->o.tls, NULL);
	else
		gateway_greet(c);
}

void
gateway_bind(struct gateway *g, struct remote_cluster *r)
{
	r->outbound = g;
	g->remote = r;
	g->link.rank = &r->rtt_ns;
	str_terminate(g->name, sizeof(g->name), str_of(r->name));
}

static void
begin_outbound(struct gateway *g, struct remote_cluster *r)
{
	char address[LINK_ADDRESS_MAX];

	gateway_bind(g, r);
	conn_log(g->link.conn, LOG_LVL_INFO, "Creating outbound gateway connection to \"%s\" (%s)",
	    r->name, address_of(r, address));
	remote_start_tls(r, g->link.conn);
}

/* Allocates a gateway with the configured ping and write timeouts.  NULL: no memory. */
static struct gateway *
allocate(struct gateways *all)
{
	const struct options *o = gateways_options(all);
	struct gateway *g = calloc(1, sizeof(*g));

	if (g == NULL)
		return (NULL);
	g->all = all;
	g->link.source = INTEREST_GATEWAY;
	g->link.timing = (struct link_timing){ o->gateway_ping_interval, o->gateway_ping_max,
		o->gateway_write_deadline, o->gateway_write_timeout == POLICY_CLOSE };
	g->connect = BUF_INIT(INT32_MAX);
	return (g);
}

bool
gateway_new(struct gateways *all, const struct local_adopt *socket, struct remote_cluster *r)
{
	struct gateway *g = allocate(all);
	struct local_adopt a = *socket;

	if (g == NULL) {
		close(a.fd);
		return (false);
	}
	a.kind = &gateway_kind;
	a.listener = LISTENER_GATEWAY;
	if (!link_adopt(all->links, &g->link, &link_kind, &a, r == NULL)) {
		free(g);
		return (false);
	}
	LIST_INSERT_HEAD(&gateways_own(all)->conns, g, entry);
	if (r != NULL)
		begin_outbound(g, r);
	else
		begin_inbound(g->link.conn);
	return (true);
}

int
gateway_inherit(struct conn *c, struct err *e)
{
	struct gateways *all = gateways_of(c->worker);
	struct gateway *g = all != NULL ? allocate(all) : NULL;

	if (g == NULL)
		return (err_set(e, "its worker has no gateways, or no memory"));
	link_attach(&g->link, &link_kind, c);
	LIST_INSERT_HEAD(&gateways_own(all)->conns, g, entry);
	return (0);
}
