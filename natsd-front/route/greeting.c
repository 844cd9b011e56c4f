/* CONNECT and INFO on a route: login, registration, and news of other servers. */
#include "config.h"

#include <stdio.h>

#include "common/json/json_record.h"
#include "common/text/address.h"
#include "natsd-front/auth/secret.h"
#include "natsd-front/route/route.h"

#define PROTOCOL_LEVEL 2 /* accounts, but no message traces across servers */
#define JSON_MAX 65536

struct greeting { /* what is used of either object */
	struct str server_id, server_name, cluster, host, ip, route_account;
	struct str user, pass, lang, gateway;
	struct json_strs connect_urls, ws_connect_urls;
	int64_t port;
	bool headers, auth_required, ldm;
};

#define FIELD(key, kind) \
	{ .name = #key, .type = JSON_TYPE_##kind, .at = offsetof(struct greeting, key) }
static const struct json_field fields[] = {
	FIELD(server_id, STR), FIELD(server_name, STR), FIELD(cluster, STR), FIELD(host, STR),
	FIELD(ip, STR), FIELD(route_account, STR), FIELD(user, STR), FIELD(pass, STR),
	FIELD(lang, STR), FIELD(gateway, STR), FIELD(connect_urls, STRS), FIELD(port, INT),
	FIELD(headers, BOOL), FIELD(auth_required, BOOL), FIELD(ldm, BOOL),
	FIELD(ws_connect_urls, STRS),
};
static const struct json_record record = JSON_RECORD("Info", fields);

struct line {
	struct buf text;
	struct json_out j;
};

static const struct options *
options_of(const struct route *r)
{
	return (&r->cluster->w->settings->o);
}

static struct str
own_name(const struct options *o)
{
	return (str_of(o->server_name[0] != '\0' ? o->server_name : o->server_id));
}

/* ---- writing ---- */

static struct json_out *
line_begin(struct line *l)
{
	l->text = BUF_INIT(JSON_MAX);
	json_begin(&l->j, &l->text, 0);
	json_object_begin(&l->j);
	return (&l->j);
}

static void
line_send(struct line *l, struct route *to, const char *verb)
{
	json_kstr(&l->j, "cluster", str_of(options_of(to)->cluster_name));
	json_object_end(&l->j);
	if (json_end(&l->j) != 0)
		conn_no_memory(to->conn, REASON_WRITE_ERROR, verb);
	route_put(to, str_of(verb));
	route_put(to, STR(" "));
	route_put(to, buf_str(&l->text));
	route_put(to, STR("\r\n"));
	buf_free(&l->text);
}

static void
write_ip(struct json_out *j, struct str host, int64_t port)
{
	char address[ROUTE_ADDRESS_MAX], url[ROUTE_ADDRESS_MAX + 16];

	snprintf(url, sizeof(url), "nats-route://%s/", route_address(address, host, port));
	json_kstr(j, "ip", str_of(url));
}

void
route_send_connect(struct route *r, const struct server_url *url)
{
	struct line l;
	struct json_out *j = line_begin(&l);

	json_kbool(j, "echo", true);
	json_kbool(j, "verbose", false);
	json_kbool(j, "pedantic", false);
	json_kstr_oe(j, "user", str_of(url->user));
	json_kstr_oe(j, "pass", str_of(url->password));
	json_kbool(j, "tls_required", false);
	json_kbool(j, "headers", !options_of(r)->no_header_support);
	json_kstr(j, "name", str_of(options_of(r)->server_id));
	line_send(&l, r, "CONNECT");
	r->conn->parser.connect_only = false;
}

/* Without route_pool_size, a server that has pools uses one connection for this one. */
void
route_send_info(struct route *r)
{
	const struct options *o = options_of(r);
	struct str host = str_of(o->cluster_host), told = str_of(o->cluster_advertise);
	int64_t port = o->cluster_port;
	struct line l;
	struct json_out *j = line_begin(&l);

	json_kstr(j, "server_id", str_of(o->server_id));
	json_kstr(j, "server_name", own_name(o));
	json_kstr(j, "version", STR(NATS_VERSION));
	json_ku64(j, "proto", PROTOCOL_LEVEL);
	if (told.n != 0 && address_told(told, port, &host, &port, NULL) == 0)
		write_ip(j, host, port);
	json_kstr(j, "host", host);
	json_ki64(j, "port", port);
	json_kbool(j, "headers", !o->no_header_support);
	json_kbool_oe(j, "auth_required", o->cluster_user[0] != '\0');
	json_ki64(j, "max_payload", o->max_payload);
	urls_write_own(r->cluster, j);
	json_kbool_oe(j, "ldm", r->cluster->lame);
	json_kstr(j, "compression", STR("off"));
	line_send(&l, r, "INFO");
}

/* The receiver dials the new server unless it has a route to it. */
static void
introduce(struct route *to, const struct route *fresh, const struct greeting *g)
{
	char ip[CONN_IP_MAX];
	struct line l;
	struct json_out *j = line_begin(&l);

	json_kstr(j, "server_id", g->server_id);
	json_kstr(j, "server_name", g->server_name);
	json_kstr(j, "host", g->host);
	json_ki64(j, "port", g->port);
	json_kbool_oe(j, "auth_required", g->auth_required);
	conn_ip(fresh->conn, ip);
	if (g->ip.n != 0)
		json_kstr(j, "ip", g->ip);
	else
		write_ip(j, str_of(ip), g->port);
	line_send(&l, to, "INFO");
}

/* ---- reading ---- */

static bool
may_log_in(const struct options *o, const struct greeting *g)
{
	bool user = secret_equal(g->user, str_of(o->cluster_user));
	bool password = secret_equal(g->pass, str_of(o->cluster_password));

	return (o->cluster_user[0] == '\0' || (user && password));
}

static void
take_connect(struct route *r, const struct greeting *g)
{
	const struct options *o = options_of(r);
	struct conn *c = r->conn;

	if (!may_log_in(o, g)) {
		conn_err(c, "Authorization Violation");
		conn_close(c, REASON_AUTH_FAILURE);
	} else if (g->lang.n != 0) {
		conn_err(c, "attempted to connect to route port");
		conn_close(c, REASON_WRONG_PORT);
	} else if (g->gateway.n != 0) {
		conn_errf(c, "Rejecting connection from gateway \"" STR_FMT "\" on the Route port",
		    STR_ARG(g->gateway));
		conn_close(c, REASON_WRONG_GATEWAY);
	} else if (!str_eq(g->cluster, str_of(o->cluster_name))) {
		conn_errf(c, "Rejecting connection, cluster name \"" STR_FMT "\" does not match \"%s\"",
		    STR_ARG(g->cluster), o->cluster_name);
		conn_close(c, REASON_CLUSTER_NAME);
	} else {
		c->parser.connect_only = false;
	}
}

static void
take_urls(struct route *r, const struct greeting *g)
{
	const struct json_strs *told[ROUTE_URL_KINDS] = { &g->connect_urls, &g->ws_connect_urls };

	for (unsigned k = 0; k < ROUTE_URL_KINDS; k++) {
		r->urls[k].len = 0;
		for (unsigned i = 0; !g->ldm && i < told[k]->n; i++)
			(void)buf_addf(&r->urls[k], STR_FMT "\n", STR_ARG(told[k]->list[i]));
	}
	urls_update(r->cluster);
}

static bool
open_outlet(struct route *r)
{
	struct worker *w = r->cluster->w;
	struct sub *s = sub_new(SUB_CONN, STR_NONE, STR(""), STR_NONE);

	if (s == NULL)
		return (false);
	s->account = r->conn->account;
	s->conn = r->conn;
	s->worker = (uint16_t)w->index;
	s->handle = slots_add(&w->subs, s);
	if (s->handle.life == 0)
		sub_free(s);
	else
		r->outlet = s;
	return (r->outlet != NULL);
}

static void
register_route(struct route *r, const struct greeting *g)
{
	struct cluster *cl = r->cluster;
	struct conn *c = r->conn;

	if (!open_outlet(r)) {
		conn_no_memory(c, REASON_READ_ERROR, "a route");
		return;
	}
	c->flags |= CONN_CONNECTED | (g->headers ? (uint32_t)CONN_HEADERS : 0u);
	c->ping_at = mono_add_ns(cl->w->now, NS_PER_S);
	conn_set_timer(c);
	for (struct route *other = cl->registered; other != NULL; other = other->next)
		introduce(other, r, g);
	cluster_unlink(r);
	cluster_link(&cl->registered, r);
	cluster_announce(cl, r);
	take_urls(r, g);
}

static void
take_first_info(struct route *r, const struct greeting *g)
{
	const struct options *o = options_of(r);
	struct conn *c = r->conn;

	str_terminate(r->id, sizeof(r->id), g->server_id);
	str_terminate(r->name, sizeof(r->name), g->server_name);
	if (g->server_id.n == 0 || !str_eq(str_of(r->id), g->server_id) ||
	    g->server_name.n + g->host.n + g->ip.n > (size_t)3 * ROUTE_NAME_MAX) {
		conn_close(c, REASON_PROTOCOL);
	} else if (g->cluster.n != 0 && !str_eq(g->cluster, str_of(o->cluster_name))) {
		conn_close(c, REASON_CLUSTER_NAME);
	} else if (g->route_account.n != 0) {
		conn_errf(c, "Not possible to have a dedicated route for account \"" STR_FMT
		    "\" between those servers", STR_ARG(g->route_account));
		conn_close(c, REASON_PROTOCOL);
	} else if (strcmp(r->id, o->server_id) == 0 || cluster_find(r->cluster, g->server_id) != NULL) {
		conn_close(c, REASON_DUPLICATE_ROUTE);
	} else if (str_eq(g->server_name, own_name(o))) {
		conn_log(c, LOG_LVL_ERROR, "Remote server has a duplicate name: \"%s\"", r->name);
		conn_close(c, REASON_DUPLICATE_NAME);
	} else {
		register_route(r, g);
	}
}

static void
take_introduction(struct route *r, const struct greeting *g)
{
	const struct options *o = options_of(r);
	struct server_url url;

	if (g->route_account.n != 0 || server_url_parse(g->ip, &url, NULL) != 0)
		return;
	if (g->auth_required) {
		str_terminate(url.user, sizeof(url.user), str_of(o->cluster_user));
		str_terminate(url.password, sizeof(url.password), str_of(o->cluster_password));
	}
	dials_discover(r->cluster, g->server_id, &url);
}

static void
take_info(struct route *r, const struct greeting *g)
{
	if (r->outlet == NULL)
		take_first_info(r, g);
	else if (str_eq(g->server_id, str_of(r->id)))
		take_urls(r, g);
	else
		take_introduction(r, g);
}

static void
read_object(struct route *r, struct str json, void (*take)(struct route *, const struct greeting *))
{
	struct greeting g = { .cluster = STR(""), .server_id = STR(""), .server_name = STR(""),
		.user = STR(""), .pass = STR(""), .ip = STR("") };
	struct arena arena = ARENA_INIT;
	char why[JSON_RECORD_WHY_MAX];

	if (json_record_take(json, &record, &g, &arena, false, why) == 0) {
		take(r, &g);
	} else {
		conn_log(r->conn, LOG_LVL_ERROR, "%s", why);
		conn_close(r->conn, REASON_PROTOCOL);
	}
	arena_free(&arena);
}

void
route_on_connect(struct route *r, struct str json)
{
	read_object(r, json, take_connect);
}

void
route_on_info(struct route *r, struct str json)
{
	read_object(r, json, take_info);
}
