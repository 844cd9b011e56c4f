#include "config.h"

#include <string.h>

#include "common/options/access.h"
#include "common/text/address.h"
#include "common/text/server_url.h"
#include "natsd-supervisor/config/cluster_rules.h"
#include "natsd-supervisor/config/loader.h"

static int
set_text(struct options *o, const char *field, struct str text, struct err *e)
{
	return (option_set_string(o, options_row(field), text, e));
}

static int
add_route(struct buf *list, struct str url, struct err *e)
{
	while (url.n > 0 && url.p[0] == ' ')
		url = (struct str){ url.p + 1, url.n - 1 };
	if (buf_addf(list, STR_FMT "\n", STR_ARG(url)) != 0)
		return (err_set(e, "too many routes"));
	return (0);
}

void
cluster_set_routes(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	struct buf list = BUF_INIT((size_t)r->max);
	struct err e;
	int rc = 0;

	if (!loader_want(l, v, CONF_ARRAY))
		return;
	for (size_t i = 0; i < v->array.n && rc == 0; i++)
		if (loader_want(l, v->array.at[i], CONF_STRING))
			rc = add_route(&list, v->array.at[i]->string, &e);
	if (rc != 0 || option_set_string(l->o, r, buf_str(&list), &e) != 0)
		loader_error(l, "%s", e.text);
	buf_free(&list);
}

void
cluster_set_compression(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	(void)r;
	loader_look(l, v);
	if (v->kind == CONF_BOOL ? v->boolean
	    : v->kind != CONF_STRING || !loader_key(v->string, "off|disabled|false"))
		loader_unbuilt(l, "compression", "compression of routes");
}

static int
apply_listen_url(struct options *o, struct str text, struct err *e)
{
	struct server_url url;

	if (server_url_parse(text, &url, e) != 0)
		return (err_wrap(e, "flag -cluster"));
	o->cluster_port = url.port == 0 ? -1 : url.port;
	if (set_text(o, "cluster_host", str_of(url.host), e) != 0)
		return (-1);
	if (url.user[0] == '\0' && url.password[0] == '\0')
		return (0); /* the file's login stays required */
	if (set_text(o, "cluster_user", str_of(url.user), e) != 0)
		return (-1);
	return (set_text(o, "cluster_password", str_of(url.password), e));
}

int
cluster_apply_flag(struct options *o, const char *flag, const char *value, struct err *e)
{
	struct buf list = BUF_INIT((size_t)options_row("cluster_routes")->max);
	struct str rest = str_of(value);
	int rc = 0;

	if (strcmp(flag, "cluster") == 0)
		return (rest.n == 0 ? 0 : apply_listen_url(o, rest, e));
	while (rest.n > 0 && rc == 0)
		rc = add_route(&list, str_cut(&rest, ','), e);
	if (rc == 0)
		rc = set_text(o, "cluster_routes", buf_str(&list), e);
	buf_free(&list);
	return (rc);
}

/* NULL: everything that the options ask of a cluster is built. */
static const char *
missing_feature(const struct options *o)
{
	if (o->cluster_name[0] == '\0')
		return ("a generated name (set cluster.name)");
	if (o->jetstream)
		return ("JetStream");
	if (options_operator_mode(o) || o->callout_issuer[0] != '\0')
		return ("operators or an auth callout");
	if (o->mqtt_port != 0)
		return ("MQTT");
	if (o->cluster_tls != NULL)
		return ("TLS on routes");
	if (o->cluster_pool_size > 0)
		return ("a pool of routes (cluster.pool_size)");
	if (strncmp(o->cluster_password, "$2", 2) == 0)
		return ("a bcrypt password for routes");
	for (size_t i = 0; i < o->access->naccounts; i++) {
		if (o->access->accounts[i].nimports != 0)
			return ("imports between accounts");
		if (o->access->accounts[i].max_conns >= 0)
			return ("max_connections of an account");
	}
	return (NULL);
}

static bool
has_blank(struct str s)
{
	for (size_t i = 0; i < s.n; i++)
		if ((unsigned char)s.p[i] <= ' ')
			return (true);
	return (false);
}

int
cluster_check(const struct options *o, struct err *e)
{
	struct str routes = str_of(o->cluster_routes), host;
	struct server_url url;
	int64_t port;

	if (o->cluster_port == 0)
		return (routes.n == 0 ? 0 : err_set(e, "solicited routes require cluster "
		    "capabilities, e.g. --cluster"));
	if (has_blank(str_of(o->cluster_name)))
		return (err_set(e, "cluster name cannot contain spaces"));
	if (strcmp(o->cluster_name, "_") == 0)
		return (err_set(e, "cluster name is reserved"));
	if (o->cluster_user[0] == '\0' && o->cluster_password[0] != '\0')
		return (err_set(e, "cluster authorization has a password but no user"));
	for (size_t i = 0; i < o->access->naccounts; i++)
		if (has_blank(o->access->accounts[i].name))
			return (err_set(e, "account names in a cluster cannot contain spaces"));
	for (unsigned i = 1; routes.n > 0; i++)
		if (server_url_parse(str_cut(&routes, '\n'), &url, e) != 0)
			return (err_wrap(e, "error parsing route url %u", i));
	if (o->cluster_advertise[0] != '\0' &&
	    address_told(str_of(o->cluster_advertise), o->cluster_port, &host, &port, e) != 0)
		return (err_wrap(e, "invalid Cluster.Advertise value of %s", o->cluster_advertise));
	if (missing_feature(o) != NULL)
		return (err_set(e, "this natsd does not have clustering with %s yet",
		    missing_feature(o)));
	return (0);
}
