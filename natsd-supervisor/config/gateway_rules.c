#include "config.h"

#include "common/base/mono.h"
#include "common/options/access.h"
#include "common/text/address.h"
#include "common/text/server_url.h"
#include "natsd-supervisor/config/gateway_rules.h"
#include "natsd-supervisor/config/tls_tree.h"

#define URLS_MAX 65535u /* bytes, of one remote */

struct entry { /* of `gateways`, while it is read */
	struct str name;
	struct buf urls;
	struct tls_options *tls;
};

static bool
has_line(struct str lines, struct str line)
{
	while (lines.n > 0)
		if (str_eq(str_cut(&lines, '\n'), line))
			return (true);
	return (false);
}

/* nats-server starts with such a URL, and uses the entry's others. */
static bool
lacks_port(struct str url)
{
	struct server_url_parts parts = server_url_split(url);

	return (parts.scheme.n != 0 && parts.address.n != 0 &&
	    memchr(parts.address.p, ':', parts.address.n) == NULL);
}

static void
read_url(struct loader *l, struct buf *urls, const struct conf_value *v)
{
	struct server_url url;
	struct str text;
	struct err e;

	if (!loader_want(l, v, CONF_STRING))
		return;
	text = str_trim(v->string);
	if (lacks_port(text))
		loader_warning(l, "a gateway URL without a port cannot be dialled");
	else if (server_url_parse(text, &url, &e) != 0)
		loader_error(l, "error parsing gateway url: %s", e.text);
	else if (has_line(buf_str(urls), text))
		loader_warning(l, "invalid use of field \"%s:%u\": Duplicate gateway entry detected",
		    url.host, url.port);
	else if (memchr(text.p, '\n', text.n) != NULL ||
	    buf_addf(urls, STR_FMT "\n", STR_ARG(text)) != 0)
		loader_error(l, "error parsing gateway url: a line feed, or too many URLs");
}

static void
read_entry_item(struct loader *l, struct entry *to, const struct conf_item *item)
{
	const struct conf_value *v = item->value;

	loader_item(l, item);
	if (loader_key(item->key, "name")) {
		if (loader_want(l, v, CONF_STRING))
			to->name = v->string;
	} else if (loader_key(item->key, "url")) {
		read_url(l, &to->urls, v);
	} else if (loader_key(item->key, "urls")) {
		for (size_t i = 0; loader_want(l, v, CONF_ARRAY) && i < v->array.n; i++)
			read_url(l, &to->urls, v->array.at[i]);
	} else if (loader_key(item->key, "tls")) {
		tls_options_free(to->tls);
		to->tls = tls_tree_mutual(l, v);
	} else {
		loader_unknown(l, item);
	}
}

static void
read_entry(struct loader *l, const struct conf_value *v)
{
	struct entry entry = { .urls = BUF_INIT(URLS_MAX) };
	char text[LOADER_TEXT_MAX];
	struct gateway_remote *r;
	struct err e;

	if (v->kind != CONF_MAP) {
		loader_error_at(l, v, "Expected gateway entry to be a map/struct, got %s",
		    loader_text(v, text));
		return;
	}
	for (size_t i = 0; i < v->map.n; i++)
		read_entry_item(l, &entry, &v->map.at[i]);
	r = gateway_remotes_add(&l->o->gateways, entry.name, buf_str(&entry.urls), &e);
	if (r != NULL) {
		r->tls = entry.tls;
	} else {
		tls_options_free(entry.tls);
		loader_error(l, "%s", e.text);
	}
	buf_free(&entry.urls);
}

bool
gateway_item(struct loader *l, const struct conf_item *item)
{
	const struct conf_value *v = item->value;

	if (!loader_key(item->key, "gateways"))
		return (false);
	if (v->kind != CONF_ARRAY)
		loader_error(l, "Expected gateways field to be an array, got %s", conf_type_name(v));
	for (size_t i = 0; v->kind == CONF_ARRAY && i < v->array.n; i++)
		read_entry(l, v->array.at[i]);
	return (true);
}

bool
gateway_auth_item(struct loader *l, const struct conf_item *item)
{
	if (loader_key(item->key, "users"))
		loader_error(l, "Gateway authorization does not allow multiple users");
	else if (loader_key(item->key, "token"))
		loader_error(l, "Gateway authorization does not support tokens");
	else if (loader_key(item->key, "auth_callout|auth_hook"))
		loader_error(l, "Gateway authorization does not support callouts");
	else
		return (false);
	return (true);
}

static void
read_percent(struct loader *l, const struct conf_value *v, int64_t *percent)
{
	if (v->kind == CONF_INT)
		*percent = v->integer;
	else if (v->kind != CONF_STRING || !str_ends(v->string, STR("%")) ||
	    address_number((struct str){ v->string.p, v->string.n - 1 }, percent, NULL) != 0)
		loader_error(l, "jitter must be a percentage");
}

static void
read_backoff_item(struct loader *l, const struct conf_item *item)
{
	const char *field = "gateway_backoff_jitter";
	int64_t value = 0;

	loader_item(l, item);
	if (loader_key(item->key, "jitter")) {
		read_percent(l, item->value, &value);
	} else if (loader_key(item->key, "initial|max")) {
		field = loader_key(item->key, "max") ? "gateway_backoff_max" : "gateway_backoff_initial";
		if (!loader_seconds(l, item->value, "gateway_backoff", &value))
			return;
	} else {
		loader_unknown(l, item);
		return;
	}
	if (option_in_bounds(options_row(field), value))
		option_set_number(l->o, options_row(field), value);
	else
		loader_error(l, "gateway_backoff: delays go from 1ms to 24h, jitter from 0 to 100%%");
}

void
gateway_set_backoff(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	if (v->kind == CONF_BOOL) {
		option_set_number(l->o, r, v->boolean);
	} else if (loader_want(l, v, CONF_MAP)) {
		option_set_number(l->o, r, true);
		for (size_t i = 0; i < v->map.n; i++)
			read_backoff_item(l, &v->map.at[i]);
	}
}

int
gateway_resolve(struct options *o, struct err *e)
{
	const struct option_row *host = options_row("gateway_host");
	int64_t tls_ns = o->gateway_tls != NULL ? o->gateway_tls->timeout_ns : NS_PER_S;

	if (o->gateway_port == 0)
		return (0);
	if (o->gateway_auth_timeout <= 0 && tls_ns < INT64_MAX - NS_PER_S)
		o->gateway_auth_timeout = tls_ns + NS_PER_S;
	if (o->gateway_host[0] == '\0' && option_set_string(o, host, str_of(host->string), e) != 0)
		return (-1);
	if (o->cluster_name[0] != '\0')
		return (0);
	return (option_set_string(o, options_row("cluster_name"), str_of(o->gateway_name), e));
}

static int
check_remotes(const struct gateway_remotes *all, struct err *e)
{
	for (size_t i = 0; i < all->n; i++) {
		if (all->at[i].name[0] == '\0')
			return (err_set(e, "gateway in the list %zu has no name", i));
		if (!gateway_name_valid(str_of(all->at[i].name)))
			return (err_set(e, "gateway in the list %zu has an invalid name", i));
		if (all->at[i].urls[0] == '\0')
			return (err_set(e, "gateway \"%s\" has no URL", all->at[i].name));
	}
	return (0);
}

int
gateway_check(const struct options *o, struct err *e)
{
	struct str name = str_of(o->gateway_name), host;
	int64_t port;

	if (name.n == 0)
		return (o->gateway_port == 0 ? 0 : err_set(e, "gateway has no name"));
	if (!gateway_name_valid(name))
		return (err_set(e, "gateway name cannot contain spaces"));
	if (str_eq(name, STR("_")))
		return (err_set(e, "cluster name is reserved"));
	if (o->gateway_port == 0)
		return (err_set(e, "gateway \"%s\" has no port specified (select -1 for random port)",
		    o->gateway_name));
	if (!str_eq(name, str_of(o->cluster_name)))
		return (err_set(e, "cluster name conflicts between cluster and gateway definitions"));
	if (o->gateway_user[0] == '\0' && o->gateway_password[0] != '\0')
		return (err_set(e, "gateway authorization has a password but no user"));
	if (o->gateway_advertise[0] != '\0' &&
	    address_told(str_of(o->gateway_advertise), o->gateway_port, &host, &port, e) != 0)
		return (err_wrap(e, "invalid Gateway.Advertise value of %s", o->gateway_advertise));
	if (o->leaf_port != 0 && o->access->system_account == ACCESS_NO_ACCOUNT)
		return (err_set(e, "leaf nodes and gateways (both being defined) require a system "
		    "account to also be configured"));
	for (size_t i = 0; i < o->access->naccounts; i++)
		if (!gateway_name_valid(o->access->accounts[i].name))
			return (err_set(e, "account names in a cluster cannot contain spaces"));
	return (check_remotes(&o->gateways, e));
}

bool
gateway_is_insecure(const struct options *o)
{
	for (size_t i = 0; i < o->gateways.n; i++)
		if (o->gateways.at[i].tls != NULL && o->gateways.at[i].tls->insecure)
			return (true);
	return (o->gateway_tls != NULL && o->gateway_tls->insecure);
}
