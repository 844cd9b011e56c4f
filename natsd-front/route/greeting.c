/* Sends and handles CONNECT and INFO on a route: checks the login, agrees on the cluster's name and
 * on compression, and learns of other servers. */
#include "config.h"

#include <stdio.h>

#include "common/text/address.h"
#include "natsd-front/auth/permit.h"
#include "natsd-front/base/cluster_name.h"
#include "natsd-front/event/peer_event.h"
#include "natsd-front/route/route.h"

#define NONCE_LENGTH 15

static struct str
own_name(const struct options *o)
{
	return (str_of(o->server_name[0] != '\0' ? o->server_name : o->server_id));
}

/* ---- writing ---- */

static void
write_ip(struct json_out *j, struct str host, int64_t port)
{
	char address[LINK_ADDRESS_MAX], url[LINK_ADDRESS_MAX + 16];

	snprintf(url, sizeof(url), "nats-route://%s/", link_address(address, host, port));
	json_kstr(j, "ip", str_of(url));
}

/* Writes the JSON members that a route's CONNECT and INFO both have. */
static void
write_traits(struct json_out *j, const struct options *o)
{
	json_kbool(j, "headers", !o->no_header_support);
	json_kstr(j, "cluster", cluster_name(o));
	json_kbool_oe(j, "cluster_dynamic", cluster_name_is_generated(o));
	json_kbool(j, "lnoc", true);
	json_kbool(j, "ln", true);
}

static void
send_connect(struct route *r)
{
	const struct options *o = cluster_options(r->cluster);
	struct link_line line;
	struct json_out *j = link_line_begin(&line);

	json_kbool(j, "echo", true);
	json_kbool(j, "verbose", false);
	json_kbool(j, "pedantic", false);
	json_kstr_oe(j, "user", str_of(route_control(r)->target->url.user));
	json_kstr_oe(j, "pass", str_of(route_control(r)->target->url.password));
	json_kbool(j, "tls_required", o->cluster_tls != NULL);
	json_kstr(j, "name", str_of(o->server_id));
	write_traits(j, o);
	link_line_send(&line, route_link(r), "CONNECT");
}

static void
write_server(struct json_out *j, const struct options *o)
{
	struct str host = str_of(o->cluster_host), told = str_of(o->cluster_advertise);
	int64_t port = o->cluster_port;

	json_kstr(j, "server_id", str_of(o->server_id));
	json_kstr(j, "server_name", own_name(o));
	json_kstr(j, "version", STR(NATS_VERSION));
	json_ku64(j, "proto", LINK_PROTOCOL_LEVEL);
	if (told.n != 0 && address_told(told, port, &host, &port, NULL) == 0)
		write_ip(j, host, port);
	json_kstr(j, "host", host);
	json_ki64(j, "port", port);
	json_kbool_oe(j, "auth_required", o->cluster_user[0] != '\0');
	json_kbool_oe(j, "tls_required", o->cluster_tls != NULL);
	json_kbool_oe(j, "tls_verify", o->cluster_tls != NULL);
	json_ki64(j, "max_payload", o->max_payload);
	json_kbool_oe(j, "jetstream", o->jetstream);
	json_kstr_oe(j, "domain", str_of(o->js_domain));
	write_traits(j, o);
	json_kbool(j, "lnocu", true);
	json_kbool(j, "natsd_trails", true);
	if (o->cluster_pool_size > 0)
		json_ki64(j, "route_pool_size", o->cluster_pool_size);
	cluster_write_permissions(j, str_of(o->cluster_permissions));
}

/*
 * Adds the INFO fields that only the handshake has.  The nonce is never signed on a route, so it
 * need not be cryptographically random.
 */
static void
write_handshake(struct json_out *j, const struct route *r)
{
	enum compression own = compression_mode(cluster_options(r->cluster)->cluster_compression);
	char nonce[NONCE_LENGTH];

	json_kstr(j, "nonce", cluster_random_text(r->cluster, nonce, sizeof(nonce)));
	json_kstr(j, "compression", str_of(compression_name(route_control(r)->negotiated
	    ? route_own(r)->compression : own)));
	json_ku64_oe(j, "route_pool_idx", (uint64_t)route_facts(r)->place.slot);
	if (route_facts(r)->place.dedicated != NULL)
		json_kstr(j, "route_account", str_of(route_facts(r)->place.dedicated->name));
	if (route_control(r)->target != NULL)
		json_ku64_oe(j, "gossip_mode", route_control(r)->target->gossip);
}

void
route_send_info(struct route *r, bool handshake)
{
	struct link_line line;
	struct json_out *j = link_line_begin(&line);

	write_server(j, cluster_options(r->cluster));
	urls_write_own(r->cluster, j);
	json_kbool_oe(j, "ldm", cluster_control(r->cluster)->lame);
	if (handshake)
		write_handshake(j, r);
	for (const struct cluster_observer *o = cluster_control(r->cluster)->observers; o != NULL; o = o->next)
		if (o->write_info != NULL)
			o->write_info(o->ctx, j);
	route_send_line(r, &line);
}

/*
 * Whether the short authentication timeout applies.  It does to accepted routes that need a login,
 * and to a host name with several addresses: a frozen server still accepts, and would delay trying
 * the others.
 */
static bool
must_answer_soon(const struct route *r)
{
	const struct target *t = route_control(r)->target;

	return (t != NULL ? t->sightings.n > 1 : cluster_options(r->cluster)->cluster_user[0] != '\0');
}

/*
 * Starts the handshake.  With a route pool or compression, the dialling side delays its INFO, whose
 * content depends on the other server's INFO.
 */
void
route_greet(struct conn *c)
{
	struct route *r = (struct route *)c->link;
	const struct options *o = cluster_options(r->cluster);

	if (route_control(r)->target != NULL)
		send_connect(r);
	if (must_answer_soon(r))
		link_deadline(route_link(r), o->cluster_auth_timeout);
	route_control(r)->info_sent = route_control(r)->target == NULL ||
	    (o->cluster_pool_size < 0 && compression_mode(o->cluster_compression) <= COMPRESSION_OFF);
	if (route_control(r)->info_sent)
		route_send_info(r, true);
}

/*
 * Asks the other server to give the account a route of its own.  With an empty account, confirms
 * that server's request with the id `request` instead.
 */
void
route_send_dedication(struct route *r, struct str account, struct str request)
{
	struct link_line line;
	struct json_out *j = link_line_begin(&line);

	json_ki64(j, "route_pool_size", cluster_options(r->cluster)->cluster_pool_size);
	json_kstr_oe(j, "route_account", account);
	json_kstr(j, "route_acc_add_reqid", request);
	route_send_line(r, &line);
}

static void
introduce_to(const struct cluster_server *to, const struct route *fresh, const struct link_info *info)
{
	enum gossip gossip = route_control(fresh)->target != NULL ? GOSSIP_DEFAULT : GOSSIP_DISABLED;
	char ip[CONN_IP_MAX];
	struct link_line line;
	struct json_out *j = link_line_begin(&line);

	if (route_control(fresh)->target != NULL ? route_control(fresh)->target->configured
				  : targets_reach(fresh->cluster, to->id, true))
		gossip = GOSSIP_OVERRIDE;
	json_kstr(j, "server_id", info->server_id);
	json_kstr(j, "server_name", info->server_name);
	json_kstr(j, "host", info->host);
	json_ki64(j, "port", info->port);
	json_kbool_oe(j, "auth_required", info->auth_required);
	json_ku64_oe(j, "gossip_mode", gossip);
	if (route_facts(fresh)->place.dedicated != NULL)
		json_kstr(j, "route_account", str_of(route_facts(fresh)->place.dedicated->name));
	conn_ip(route_conn(fresh), ip);
	if (info->ip.n != 0)
		json_kstr(j, "ip", info->ip);
	else
		write_ip(j, str_of(ip), info->port);
	cluster_send_info(to, &line);
}

/*
 * Tells the other servers about the server of a new route.  This is done for the pool and for each
 * dedicated route, since nats-server dials only the ones that it is told about.
 */
void
route_introduce(const struct route *fresh, const struct link_info *info)
{
	const struct target *t = route_control(fresh)->target;

	if (info->gossip_mode == GOSSIP_DISABLED ||
	    (t != NULL && !t->configured && t->gossip != GOSSIP_OVERRIDE))
		return;
	for (const struct cluster_server *s = cluster_roster(fresh->cluster)->members; s != NULL; s = s->next)
		if (s != &route_facts(fresh)->member->server &&
		    (route_facts(fresh)->place.dedicated == NULL ||
		    member_roster((const struct member *)s)->pool_size != 0))
			introduce_to(s, fresh, info);
}

/* ---- reading ---- */

static void
take_traits(struct route *r, const struct link_info *info)
{
	struct conn *c = route_conn(r);

	c->flags = info->headers ? c->flags | CONN_HEADERS : c->flags & ~(uint32_t)CONN_HEADERS;
	route_link(r)->takes_headers = info->headers;
	route_facts_to_set(r)->reads_unnamed = info->ln;
	route_facts_to_set(r)->reads_origins = info->ln || info->lnoc;
	route_facts_to_set(r)->reads_origin_in_unsub = info->ln || info->lnocu;
	route_link(r)->traces = info->proto >= LINK_PROTOCOL_LEVEL;
	if (info->natsd_trails)
		(void)name_hash(info->server_id, route_link(r)->stop);
}

bool
route_is_cluster_name(struct str name)
{
	for (size_t i = 0; i < name.n; i++)
		if ((unsigned char)name.p[i] <= ' ')
			return (false);
	return (name.n < CLUSTER_NAME_MAX && !str_eq(name, STR("_")));
}

/*
 * Settles differing cluster names; false: they conflict.  During the handshake only, our generated
 * name gives way to a configured one, or to a generated one that sorts higher.
 */
static bool
agree_on_name(struct route *r, const struct link_info *info)
{
	const struct options *o = route_options(r);
	int order = str_cmp(cluster_name(o), info->cluster);

	if (order == 0)
		return (true);
	if (route_facts(r)->member != NULL || !cluster_name_is_generated(o) || (info->cluster_dynamic && order > 0) ||
	    !route_is_cluster_name(info->cluster))
		return (false);
	if (info->cluster.n != 0 && (route_conn(r)->paused & CONN_PAUSE_AUTH) == 0)
		cluster_rename(r, info->cluster, info->cluster_dynamic);
	return (true);
}

static struct link_login
login_of(const struct options *o)
{
	return ((struct link_login){ str_of(o->cluster_user), str_of(o->cluster_password), str_of(o->cluster_routes) });
}

enum keeping
route_keeping(const struct conn *c)
{
	struct link_login login = login_of(&c->worker->settings->o);

	return (link_would_log_in(c, &login, buf_str(&route_own((const struct route *)c->link)->connect))
	    ? KEEP_IT : UNKEPT_LOGIN);
}

static void
log_in(struct server_link *l, const struct link_info *connect)
{
	struct link_login login = login_of(&l->conn->worker->settings->o);

	(void)link_log_in(l, &login, connect);
}

void
route_check_login(struct route *r)
{
	if (route_own(r)->connect.len != 0 && route_conn(r)->state == CONN_OPEN)
		link_read_info(route_link(r), buf_str(&route_own(r)->connect), log_in);
}

static void
take_connect(struct server_link *l, const struct link_info *connect)
{
	struct route *r = (struct route *)l;
	const struct options *o = route_options(r);

	log_in(l, connect);
	if (l->conn->state == CONN_CLOSING)
		return;
	if (connect->lang.n != 0)
		link_refuse(l, REASON_WRONG_PORT, "attempted to connect to route port");
	else if (connect->gateway.n != 0)
		link_refuse(l, REASON_WRONG_GATEWAY, "Rejecting connection from gateway \"" STR_FMT
		    "\" on the Route port", STR_ARG(connect->gateway));
	else if (str_eq(connect->cluster, STR("_")))
		link_refuse(l, REASON_CLUSTER_NAME,
		    "Rejecting connection, cluster name \"_\" is reserved");
	else if (!agree_on_name(r, connect))
		link_refuse(l, REASON_CLUSTER_NAME, "Rejecting connection, cluster name \"" STR_FMT
		    "\" does not match \"%s\"", STR_ARG(connect->cluster), cluster_name(o).p);
	if (!l->conn->parser.connect_only)
		return;
	if (buf_add_str(&route_own(r)->connect, connect->json) != 0)
		conn_no_memory(l->conn, REASON_READ_ERROR, "a route");
	l->conn->parser.connect_only = false;
	take_traits(r, connect);
	link_deadline(l, 0);
}

void
route_on_connect(struct server_link *l, struct str json)
{
	link_read_info(l, json, take_connect);
}

/* Agrees on compression.  False: the handshake continues with another INFO, which is compressed. */
static bool
negotiate(struct route *r, struct str remote)
{
	const char *own = cluster_options(r->cluster)->cluster_compression;

	if (route_control(r)->negotiated)
		return (true);
	route_control(r)->negotiated = true;
	route_own(r)->compression = compression_agree(route_link(r), own, remote);
	if (route_own(r)->compression < COMPRESSION_UNCOMPRESSED)
		return (true);
	if (route_control(r)->target != NULL)
		route_send_info(r, true);
	compression_apply(route_link(r), own, route_own(r)->compression);
	if (route_control(r)->target == NULL)
		route_send_info(r, true);
	return (false);
}

static void
take_exports(struct route *r, const struct link_info *info)
{
	struct permit *old = route_control(r)->exports;

	permissions_print(&route_control(r)->permissions, info);
	if (permissions_compile(info->export, false, &route_control(r)->exports) != 0)
		route_close(r, r->cluster->w, REASON_PROTOCOL);
	else if (old != NULL)
		announce_exports(r, old);
	permit_free(old);
}

static void
take_first_info(struct route *r, const struct link_info *info)
{
	const struct options *o = cluster_options(r->cluster);
	struct conn *c = route_conn(r);

	str_terminate(route_facts_to_set(r)->id, sizeof(route_facts(r)->id), info->server_id);
	str_terminate(route_link(r)->name, sizeof(route_link(r)->name), info->server_name);
	targets_route_answered(r);
	if (route_control(r)->target != NULL)
		link_deadline(route_link(r), 0);
	if (info->server_id.n == 0 || !str_eq(str_of(route_facts(r)->id), info->server_id) ||
	    info->server_name.n + info->host.n + info->ip.n > (size_t)3 * LINK_NAME_MAX) {
		conn_close(c, REASON_PROTOCOL);
	} else if (strcmp(route_facts(r)->id, o->server_id) == 0) {
		conn_close(c, REASON_DUPLICATE_ROUTE);
	} else if (info->cluster.n != 0 && !agree_on_name(r, info)) {
		conn_close(c, REASON_CLUSTER_NAME);
	} else if (route_control(r)->target == NULL && str_eq(info->server_name, own_name(o))) {
		conn_log(c, LOG_LVL_ERROR, "Remote server has a duplicate name: \"%s\"", route_link(r)->name);
		conn_close(c, REASON_DUPLICATE_NAME);
	} else if (negotiate(r, info->compression)) {
		take_traits(r, info);
		take_exports(r, info);
		member_register(r, info);
	}
}

/*
 * Handles a request, or its confirmation, to give an account a route of its own.  A server sends
 * the request when a reload adds the account to cluster.accounts.
 */
static void
take_dedication(struct route *r, const struct link_info *info)
{
	struct str name = info->route_account;

	if (name.n != 0 && cluster_dedicate(r->cluster, name) == NULL)
		log_error("rid:%llu - Error looking up account \"" STR_FMT "\"",
		    (unsigned long long)route_facts(r)->rid, STR_ARG(name));
	else if (name.n != 0)
		route_send_dedication(r, STR_NONE, info->route_acc_add_reqid);
	targets_wake(r->cluster);
}

static void
take_gateway_news(const struct cluster *cl, const struct link_info *info)
{
	for (const struct cluster_observer *o = cluster_control(cl)->observers; o != NULL; o = o->next)
		if (o->gateway_info != NULL) {
			o->gateway_info(o->ctx, info);
			return;
		}
	log_error("Received information about gateway \"" STR_FMT "\" from " STR_FMT
	    ", but gateway is not configured", STR_ARG(info->gateway), STR_ARG(info->server_id));
}

void
route_take_later_info(struct route *r, const struct link_info *info)
{
	if (info->gateway.n != 0) {
		take_gateway_news(r->cluster, info);
	} else if (info->route_acc_add_reqid.n != 0) {
		take_dedication(r, info);
	} else if (!str_eq(info->server_id, str_of(route_facts(r)->id))) {
		targets_discover(r->cluster, info);
	} else {
		peer_event_of_server(r->cluster->w, route_facts(r)->member->server.name, "UPDATE");
		urls_take(route_facts(r)->member, info);
		take_exports(r, info);
	}
}

void
route_on_info(struct server_link *l, const struct link_info *info)
{
	struct route *r = (struct route *)l;

	if (route_facts(r)->member == NULL)
		take_first_info(r, info);
	else if (str_eq(info->cluster, STR("_")))
		conn_close(l->conn, REASON_CLUSTER_NAME);
	else if (r->worker == ROUTE_WORKER)
		route_take_later_info(r, info);
	else
		route_pass_info(r, info->json);
}
