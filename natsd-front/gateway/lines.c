/* The CONNECT and INFO lines of gateways, with their keys in nats-server's order. */
#include "config.h"

#include <stdio.h>

#include "common/text/base64.h"
#include "natsd-front/gateway/gateway.h"

void
gateway_send_connect(struct gateway *g)
{
	const struct options *o = gateways_options(g->all);
	const struct server_url *url = &g->remote->url;
	bool in_url = url->user[0] != '\0';
	struct link_line line;
	struct json_out *j = link_line_begin(&line);

	json_kbool(j, "echo", false);
	json_kbool(j, "verbose", false);
	json_kbool(j, "pedantic", false);
	json_kstr_oe(j, "user", str_of(in_url ? url->user : o->gateway_user));
	json_kstr_oe(j, "pass", str_of(in_url ? url->password : o->gateway_password));
	json_kbool(j, "tls_required", g->link.conn->tls != NULL);
	json_kbool(j, "headers", false);
	json_kstr(j, "name", str_of(o->server_id));
	json_kstr(j, "cluster", STR(""));
	json_kstr(j, "gateway", str_of(o->gateway_name));
	link_line_send(&line, &g->link, "CONNECT");
}

/* Servers behind a load balancer advertise the same address. */
static bool
is_repeated(const struct gateways *all, const struct cluster_server *s)
{
	for (const struct cluster_server *other = s->next; other != NULL; other = other->next)
		if (strcmp(other->gateway_url, s->gateway_url) == 0)
			return (true);
	return (strcmp(all->url, s->gateway_url) == 0);
}

static void
write_own_urls(const struct gateways *all, struct json_out *j)
{
	json_key(j, "gateway_urls");
	json_array_begin(j);
	json_str(j, str_of(all->url));
	for (const struct cluster_server *s = gateways_routed_servers(all); s != NULL; s = s->next)
		if (s->gateway_url[0] != '\0' && !is_repeated(all, s))
			json_str(j, str_of(s->gateway_url));
	json_array_end(j);
	json_kstr(j, "gateway_url", str_of(all->url));
}

void
gateway_send_info(struct gateway *g)
{
	const struct options *o = gateways_options(g->all);
	struct link_line line;
	struct json_out *j = link_line_begin(&line);

	json_kstr(j, "server_id", str_of(o->server_id));
	json_kstr(j, "server_name", str_of(o->server_name));
	json_kstr(j, "version", STR(NATS_VERSION));
	json_ku64(j, "proto", LINK_PROTOCOL_LEVEL);
	json_kstr(j, "go", STR(""));
	json_kstr(j, "host", str_of(g->all->host));
	json_ki64(j, "port", g->all->port);
	json_kbool(j, "headers", !o->no_header_support);
	json_kbool_oe(j, "auth_required", o->gateway_user[0] != '\0');
	json_kbool_oe(j, "tls_required", o->gateway_tls != NULL);
	json_kbool_oe(j, "tls_verify", o->gateway_tls != NULL);
	json_ki64(j, "max_payload", o->max_payload);
	json_kstr(j, "gateway", str_of(o->gateway_name));
	write_own_urls(g->all, j);
	json_kbool(j, "gateway_nrp", true);
	json_kbool(j, "gateway_iom", true);
	json_kbool(j, "natsd_trails", true);
	link_line_send(&line, &g->link, "INFO");
}

static struct json_out *
begin_command(struct link_line *line, const char *server_id, const char *gateway)
{
	struct json_out *j = link_line_begin(line);

	json_kstr(j, "server_id", str_of(server_id));
	json_kstr(j, "server_name", STR(""));
	json_kstr(j, "version", STR(""));
	json_ku64(j, "proto", 0);
	json_kstr(j, "go", STR(""));
	json_kstr(j, "host", STR(""));
	json_ku64(j, "port", 0);
	json_kbool(j, "headers", false);
	json_ku64(j, "max_payload", 0);
	json_kstr(j, "gateway", str_of(gateway));
	return (j);
}

void
gateway_send_command(struct gateway *g, enum gateway_command command, struct str account)
{
	char text[BASE64_STD_TEXT(ACCOUNT_NAME_MAX)];
	struct link_line line;
	struct json_out *j = begin_command(&line, "", gateways_options(g->all)->gateway_name);

	json_ku64(j, "gateway_cmd", command);
	json_kstr(j, "gateway_cmd_payload", (struct str){ text, base64_encode_std(text, account) });
	link_line_send(&line, &g->link, "INFO");
}

static void
write_gossip(struct link_line *line, const char *id_prefix, const struct remote_cluster *r)
{
	char id[ROUTE_ID_MAX];
	struct json_out *j;

	snprintf(id, sizeof(id), "%s%s", id_prefix, gateways_options(r->all)->server_id);
	j = begin_command(line, id, r->name);
	json_key(j, "gateway_urls");
	remote_write_urls(r, j);
	json_ku64(j, "gateway_cmd", GATEWAY_GOSSIP);
}

void
gateway_send_gossip(struct server_link *to, const struct remote_cluster *r)
{
	struct link_line line;

	write_gossip(&line, "", r);
	link_line_send(&line, to, "INFO");
}

/* On a route, an INFO with our real id would be taken for news about this server. */
void
gateway_gossip_to_server(const struct cluster_server *to, const struct remote_cluster *r)
{
	struct link_line line;

	write_gossip(&line, "GW", r);
	cluster_send_info(to, &line);
}
