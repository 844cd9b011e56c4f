#include "config.h"

#include <string.h>

#include "common/options/access.h"
#include "common/text/address.h"
#include "common/text/server_url.h"
#include "natsd-supervisor/config/cluster_rules.h"
#include "natsd-supervisor/config/loader.h"
#include "common/json/json_out.h"
#include "common/subject/subject.h"

static int
set_text(struct options *o, const char *field, struct str text, struct err *e)
{
	return (option_set_string(o, options_row(field), text, e));
}

static int
add_route(struct buf *list, struct str url, bool once, struct err *e)
{
	while (url.n > 0 && url.p[0] == ' ')
		url = (struct str){ url.p + 1, url.n - 1 };
	for (struct str rest = buf_str(list); once && rest.n > 0;)
		if (str_eq(str_cut(&rest, '\n'), url))
			return (0);
	if (buf_addf(list, STR_FMT "\n", STR_ARG(url)) != 0)
		return (err_set(e, "too many routes"));
	return (0);
}

void
cluster_set_routes(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	struct buf list = BUF_INIT((size_t)r->max);
	bool once = r == options_row("cluster_routes"); /* a repeated account is an error later */
	struct err e;
	int rc = 0;

	if (!loader_want(l, v, CONF_ARRAY))
		return;
	for (size_t i = 0; i < v->array.n && rc == 0; i++)
		if (loader_want(l, v->array.at[i], CONF_STRING))
			rc = add_route(&list, v->array.at[i]->string, once, &e);
	if (rc != 0 || option_set_string(l->o, r, buf_str(&list), &e) != 0)
		loader_error(l, "%s", e.text);
	buf_free(&list);
}

void
cluster_set_accounts(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	if (v->kind == CONF_STRING)
		loader_set_string(l, r, v->string);
	else
		cluster_set_routes(l, r, v);
}

/* Zero leaves the default. */
void
cluster_set_pool_size(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	if (!loader_want(l, v, CONF_INT) || v->integer == 0)
		return;
	if (v->integer > r->max)
		loader_error(l, "pool_size cannot be more than %lld", (long long)r->max);
	else
		l->o->cluster_pool_size = v->integer;
}

void
cluster_set_compression(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	char mode[COMPRESSION_TEXT_MAX];

	if (compression_read(l, v, "s2_fast", mode))
		loader_set_string(l, r, str_of(mode));
}

static void
write_subjects(struct loader *l, struct json_out *j, const char *key, const struct conf_value *v)
{
	json_key(j, key);
	json_array_begin(j);
	for (size_t i = 0; i < (v->kind == CONF_ARRAY ? v->array.n : 1); i++) {
		const struct conf_value *s = v->kind == CONF_ARRAY ? v->array.at[i] : v;

		if (s->kind != CONF_STRING)
			loader_error_at(l, s, "Expected subject permissions to be a subject, or array "
			    "of subjects, got %s", conf_type_name(s));
		else if (!subject_valid(s->string))
			loader_error_at(l, s, "subject \"" STR_FMT "\" is not a valid subject",
			    STR_ARG(s->string));
		else
			json_str(j, s->string);
	}
	json_array_end(j);
}

/* One direction as INFO shows it, or nothing for NULL. */
static int
write_direction(struct loader *l, struct buf *out, const struct conf_value *v)
{
	struct json_out j;

	if (v == NULL)
		return (0);
	json_begin(&j, out, 0);
	json_object_begin(&j);
	if (v->kind != CONF_MAP)
		write_subjects(l, &j, "allow", v);
	for (size_t i = 0; v->kind == CONF_MAP && i < v->map.n; i++) {
		const struct conf_item *item = &v->map.at[i];

		loader_item(l, item);
		if (loader_key(item->key, "allow"))
			write_subjects(l, &j, "allow", item->value);
		else if (loader_key(item->key, "deny"))
			write_subjects(l, &j, "deny", item->value);
		else
			loader_unknown(l, item);
	}
	json_object_end(&j);
	return (json_end(&j));
}

void
cluster_set_permissions(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	const struct conf_value *imports = NULL, *exports = NULL;
	struct buf text = BUF_INIT((size_t)r->max);

	if (!loader_want(l, v, CONF_MAP))
		return;
	for (size_t i = 0; i < v->map.n; i++) {
		const struct conf_item *item = &v->map.at[i];

		loader_item(l, item);
		if (loader_key(item->key, "import|publish|pub"))
			imports = item->value;
		else if (loader_key(item->key, "export|subscribe|sub"))
			exports = item->value;
		else if (loader_key(item->key, "allow_responses|publish_allow_responses"))
			loader_error(l, "Cluster permissions do not support dynamic responses");
		else
			loader_unknown(l, item);
	}
	if (write_direction(l, &text, imports) != 0 || buf_add(&text, "\n", 1) != 0 ||
	    write_direction(l, &text, exports) != 0)
		loader_error(l, "too many cluster permissions");
	else
		loader_set_string(l, r, buf_str(&text));
	buf_free(&text);
}

static int
apply_listen_url(struct options *o, struct str text, struct err *e)
{
	char host[SERVER_URL_HOST_MAX];
	struct server_url url;

	if (server_url_parse(text, &url, e) != 0)
		return (err_wrap(e, "flag -cluster"));
	o->cluster_port = url.port == 0 ? -1 : url.port;
	if (set_text(o, "cluster_host", str_of(server_url_host(&url, host)), e) != 0)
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
		rc = add_route(&list, str_cut(&rest, ','), true, e);
	if (rc == 0)
		rc = set_text(o, "cluster_routes", buf_str(&list), e);
	buf_free(&list);
	return (rc);
}

static bool
has_blank(struct str s)
{
	for (size_t i = 0; i < s.n; i++)
		if ((unsigned char)s.p[i] <= ' ')
			return (true);
	return (false);
}

static int
check_dedicated(struct str names, struct err *e)
{
	while (names.n > 0)
		for (struct str name = str_cut(&names, '\n'), rest = names; rest.n > 0;)
			if (str_eq(str_cut(&rest, '\n'), name))
				return (err_set(e, "found duplicate account name \"" STR_FMT
				    "\" in pinned accounts list", STR_ARG(name)));
	return (0);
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
	if (o->cluster_pool_size < 0 && o->cluster_accounts[0] != '\0')
		return (err_set(e, "pool_size cannot be negative if pinned accounts are specified"));
	return (check_dedicated(str_of(o->cluster_accounts), e));
}

int
cluster_check_reload(const struct options *old, const struct options *next, struct err *e)
{
	if (old->cluster_port != next->cluster_port)
		return (err_set(e, "config reload not supported for cluster port: old=%lld, new=%lld",
		    (long long)old->cluster_port, (long long)next->cluster_port));
	if (next->cluster_port == 0)
		return (0);
	if (strcmp(old->cluster_host, next->cluster_host) != 0)
		return (err_set(e, "config reload not supported for cluster host: old=%s, new=%s",
		    old->cluster_host, next->cluster_host));
	if ((old->cluster_pool_size < 0) != (next->cluster_pool_size < 0))
		return (err_set(e, "config reload not supported for turning the route pool on or off"));
	return (0);
}
