/* Handles CONNECT and INFO on a gateway connection: checks the login, registers the connection, and
 * learns of other clusters. */
#include "config.h"

#include "common/options/gateway_options.h"
#include "common/text/quote.h"
#include "natsd-front/gateway/gateway.h"
#include "natsd-front/tls/tls.h"

/*
 * Closes the connection and returns false if its certificate is not among pinned_certs.
 * pinned_certs of the gateway block also applies to remotes that have their own tls block.
 */
bool
gateway_check_pins(struct gateway *g)
{
	const struct tls_options *tls = gateways_options(g->all)->gateway_tls;
	struct conn *c = g->link.conn;

	if (tls == NULL || tls->npins == 0 || c->state != CONN_OPEN ||
	    ((c->flags & CONN_TLS_READY) != 0 && tls_peer_pinned(c->tls->peer, tls)))
		return (true);
	conn_close(c, REASON_TLS_HANDSHAKE);
	return (false);
}

/*
 * Whether the short authentication timeout applies.  It does to inbound connections, and to a host
 * name with several addresses: a frozen server still accepts, and would delay trying the others.
 */
static bool
must_answer_soon(const struct gateway *g)
{
	return (g->remote == NULL || g->remote->dial.addresses > 1);
}

void
gateway_greet(struct conn *c)
{
	struct gateway *g = gateway_of(c->link);

	if (!gateway_check_pins(g))
		return;
	link_deadline(&g->link, must_answer_soon(g) ? conn_listener(c)->o.auth_timeout_ns : 0);
	if (g->remote == NULL)
		gateway_send_info(g);
}

/* The configured gateway login.  Its known_urls points into `urls`, which the caller frees. */
static struct link_login
login_of(const struct options *o, struct buf *urls)
{
	for (size_t i = 0; i < o->gateways.n; i++)
		(void)buf_add_str(urls, str_of(o->gateways.at[i].urls));
	return ((struct link_login){ str_of(o->gateway_user), str_of(o->gateway_password), buf_str(urls) });
}

static bool
log_in(struct gateway *g, const struct link_info *connect)
{
	struct buf urls = BUF_INIT(INT32_MAX);
	struct link_login login = login_of(gateways_options(g->all), &urls);
	bool allowed = link_log_in(&g->link, &login, connect);

	buf_free(&urls);
	return (allowed);
}

enum keeping
gateway_keeping(const struct conn *c)
{
	const struct gateway *g = gateway_of(c->link);
	struct buf urls = BUF_INIT(INT32_MAX);
	struct link_login login = login_of(gateways_options(g->all), &urls);
	bool allowed = link_would_log_in(c, &login, buf_str(&g->connect));

	buf_free(&urls);
	return (allowed ? KEEP_IT : UNKEPT_LOGIN);
}

static void
take_connect(struct server_link *l, const struct link_info *connect)
{
	struct gateway *g = gateway_of(l);
	const struct options *o = gateways_options(g->all);
	char quoted[QUOTE_TEXT_MAX];

	if (!log_in(g, connect))
		return;
	if (connect->gateway.n == 0) {
		link_refuse(l, REASON_WRONG_PORT, "attempted to connect to gateway port");
	} else if (!gateway_name_valid(connect->gateway) ||
	    (o->gateway_reject_unknown && remote_clusters_find(g->all, connect->gateway) == NULL)) {
		conn_log(l->conn, LOG_LVL_ERROR, "Rejecting connection from gateway %s",
		    quote(connect->gateway, quoted));
		conn_errf(l->conn, "Connection to gateway \"%s\" rejected", o->gateway_name);
		conn_close(l->conn, REASON_WRONG_GATEWAY);
	} else if (buf_add_str(&g->connect, connect->json) != 0) {
		conn_no_memory(l->conn, REASON_READ_ERROR, "a gateway");
	} else {
		str_terminate(g->name, sizeof(g->name), connect->gateway);
		l->conn->parser.connect_only = false;
		link_start_pings(l);
	}
}

void
gateway_on_connect(struct server_link *l, struct str json)
{
	if (l->conn->parser.connect_only)
		link_read_info(l, json, take_connect);
	else
		conn_close(l->conn, REASON_PROTOCOL);
}

static bool
is_name_taken(const struct gateways *all, struct str name)
{
	for (const struct cluster_server *s = gateways_routed_servers(all); s != NULL; s = s->next)
		if (str_eq(name, str_of(s->name)))
			return (true);
	return (str_eq(name, str_of(gateways_options(all)->server_name)));
}

/*
 * Records the other server's id, name and capabilities from its INFO.  False: its name is a
 * duplicate, and the connection is closing.
 */
static bool
register_gateway(struct gateway *g, const struct link_info *info)
{
	struct conn *c = g->link.conn;
	char quoted[QUOTE_TEXT_MAX];

	if (info->server_name.n != 0 && is_name_taken(g->all, info->server_name)) {
		conn_log(c, LOG_LVL_ERROR, "Remote server has a duplicate name: %s",
		    quote(info->server_name, quoted));
		conn_close(c, REASON_DUPLICATE_NAME);
		return (false);
	}
	interest_update(g->all->links->w);
	str_terminate(g->id, sizeof(g->id), info->server_id);
	str_terminate(g->link.name, sizeof(g->link.name), info->server_name);
	g->link.traces = info->proto >= LINK_PROTOCOL_LEVEL;
	if (info->natsd_trails)
		(void)name_hash(str_of(g->name), g->link.stop);
	g->optimistic = !info->gateway_iom;
	g->registered = true;
	if (info->headers && c->worker->settings->headers)
		c->flags |= CONN_HEADERS;
	conn_log(c, LOG_LVL_INFO, "%s \"%s\" (%s) registered",
	    g->remote != NULL ? "Outbound gateway connection to" : "Inbound gateway connection from",
	    g->name, g->id);
	return (true);
}

static void
open_inbound(struct gateway *g, const struct link_info *info)
{
	const struct remote_cluster *r;

	gateway_each_account(g, offer_queues);
	remote_clusters_discover(g->all, str_of(g->name), &info->gateway_urls);
	NAME_LIST_FOREACH(r, &gateways_own(g->all)->remotes)
		if (!r->forgotten && strcmp(r->name, g->name) != 0)
			gateway_send_gossip(&g->link, r);
	gateway_each_account(g, offer_account);
}

/*
 * Sends our CONNECT and INFO on a dialled connection, and starts using it.  Until the first PONG,
 * the time that the other server's INFO took serves as the round-trip time.
 */
static void
open_outbound(struct gateway *g)
{
	g->remote->rtt_ns = mono_diff_ns(mono_now(), g->link.conn->started);
	gateway_send_connect(g);
	gateway_send_info(g);
	link_start_pings(&g->link);
	gateway_each_account(g, wanted_add_account);
	gateways_rank(g->all);
}

static void
take_own_info(struct gateway *g, const struct link_info *info)
{
	if (!g->registered) {
		if (!link_open(&g->link) || !register_gateway(g, info))
			return;
		open_outbound(g);
	}
	remote_replace_urls(g->remote, &info->gateway_urls);
	for (const struct cluster_server *s = gateways_routed_servers(g->all); s != NULL; s = s->next)
		gateway_gossip_to_server(s, g->remote);
}

static void
refuse_other_cluster(struct gateway *g, struct str name)
{
	char quoted[QUOTE_TEXT_MAX];

	conn_log(g->link.conn, LOG_LVL_ERROR,
	    "Failing connection to gateway \"%s\", remote gateway name is %s", g->name,
	    quote(name, quoted));
	link_refuse(&g->link, REASON_WRONG_GATEWAY,
	    "Connection from \"%s\" rejected, wanted to connect to \"%s\", this is %s",
	    gateways_options(g->all)->gateway_name, g->name, quoted);
}

static void
take_outbound_info(struct gateway *g, const struct link_info *info)
{
	int64_t command = g->registered ? info->gateway_cmd : 0;

	if (info->gateway.n == 0)
		link_refuse(&g->link, REASON_WRONG_PORT,
		    "Attempt to connect to gateway \"%s\" using wrong port", g->name);
	else if (command == GATEWAY_GOSSIP)
		remote_clusters_discover(g->all, info->gateway, &info->gateway_urls);
	else if (!str_eq(info->gateway, str_of(g->name)))
		refuse_other_cluster(g, info->gateway);
	else if (command == 0)
		take_own_info(g, info);
	else if (command == GATEWAY_SUBS_START || command == GATEWAY_SUBS_COMPLETE)
		wanted_on_command(g, info);
	else
		log_warn("Received unknown command %lld from gateway \"%s\"", (long long)command,
		    g->name);
}

void
gateway_on_info(struct server_link *l, const struct link_info *info)
{
	struct gateway *g = gateway_of(l);

	if (g->remote != NULL)
		take_outbound_info(g, info);
	else if (!g->registered && register_gateway(g, info))
		open_inbound(g, info);
}
