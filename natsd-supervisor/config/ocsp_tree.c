#include "config.h"

#include "common/base/mono.h"
#include "common/text/duration.h"
#include "common/text/quote.h"
#include "natsd-supervisor/config/ocsp_tree.h"

#define SECONDS_MAX 1e9

static int
read_seconds(const struct conf_value *v, int64_t *ns, struct err *e)
{
	double seconds;

	if (v->kind == CONF_STRING)
		return (duration_parse(v->string, ns, e));
	if (v->kind != CONF_INT && v->kind != CONF_FLOAT)
		return (err_set(e, "unexpected type"));
	seconds = v->kind == CONF_INT ? (double)v->integer : v->real;
	if (seconds < -SECONDS_MAX || seconds > SECONDS_MAX)
		return (err_set(e, "out of range"));
	*ns = (int64_t)(seconds * NS_PER_S);
	return (0);
}

/* ---- stapling ---- */

static void
read_mode(struct loader *l, struct str mode)
{
	static const char *const names[] = { [STAPLE_AUTO] = "auto", [STAPLE_MUST] = "must",
		[STAPLE_ALWAYS] = "always", [STAPLE_NEVER] = "never" };

	for (int i = STAPLE_AUTO; i <= STAPLE_NEVER; i++) {
		if (loader_key(mode, names[i])) {
			l->o->ocsp = i;
			return;
		}
	}
	loader_error(l, "error parsing ocsp config: unsupported ocsp mode string");
}

static void
read_skew(struct loader *l, const struct conf_value *v)
{
	char text[DURATION_TEXT_MAX];
	struct err e;

	if (read_seconds(v, &l->o->ocsp_skew, &e) != 0)
		loader_error(l, "error parsing ocsp allowed_clockskew: %s", e.text);
	else if (!option_in_bounds(options_row("ocsp_skew"), l->o->ocsp_skew))
		loader_error(l, "error parsing ocsp allowed_clockskew: %s is not between 0 and 5m0s",
		    duration_print(l->o->ocsp_skew, text));
}

static void
stapling_item(struct loader *l, const struct conf_item *item)
{
	const struct conf_value *v = item->value;

	if (str_eq(item->key, STR("allowed_clockskew")))
		read_skew(l, v);
	else if (!str_eq(item->key, STR("mode")) && !str_eq(item->key, STR("url")))
		loader_error(l, "error parsing ocsp config: unsupported field string");
	else if (!loader_want(l, v, CONF_STRING))
		return;
	else if (str_eq(item->key, STR("mode")))
		read_mode(l, v->string);
	else if (!str_starts(v->string, STR("http://")) || v->string.n > OPTIONS_URL_MAX ||
	    option_set_string(l->o, options_row("ocsp_url"), v->string, NULL) != 0)
		loader_error(l, "error parsing ocsp config: natsd needs an http:// url");
}

/* ---- the cache ---- */

static void
read_store(struct loader *l, struct str path)
{
	const struct option_row *row = options_row("ocsp_store");

	if (path.n > (size_t)row->max ||
	    option_set_string(l->o, row, path.n == 0 ? STR(".") : path, NULL) != 0)
		loader_error(l, "error parsing OCSP peer cache config, local_store is too long");
}

static void
read_save_interval(struct loader *l, const struct conf_value *v)
{
	int64_t ns = 0;
	struct err e;

	if (read_seconds(v, &ns, &e) != 0)
		loader_error(l, "error parsing OCSP peer cache config, conversion error: %s", e.text);
	l->o->ocsp_save_interval = ns < NS_PER_S ? NS_PER_S : ns;
}

static void
cache_item(struct loader *l, const struct conf_item *item)
{
	const struct conf_value *v = item->value;
	char quoted[QUOTE_TEXT_MAX];

	loader_item(l, item);
	if (loader_key(item->key, "local_store") && v->kind == CONF_STRING)
		read_store(l, v->string);
	else if (loader_key(item->key, "save_interval"))
		read_save_interval(l, v);
	else if (loader_key(item->key, "preserve_revoked") && v->kind == CONF_BOOL)
		l->o->ocsp_preserve_revoked = v->boolean;
	else if (!loader_key(item->key, "type") || v->kind != CONF_STRING)
		loader_error(l, "error parsing OCSP peer cache config, unknown field [%s]",
		    quote(item->key, quoted));
	else if (loader_key(v->string, "local|none"))
		l->o->ocsp_cache = loader_key(v->string, "local");
	else
		loader_error(l, "error parsing OCSP peer cache config, unknown type [" STR_FMT "]",
		    STR_ARG(v->string));
}

bool
ocsp_tree_item(struct loader *l, const struct conf_item *item)
{
	const struct conf_value *v = item->value;
	bool stapling = loader_key(item->key, "ocsp"), on = v->kind != CONF_BOOL || v->boolean;

	if (!stapling && !loader_key(item->key, "ocsp_cache"))
		return (false);
	if (v->kind != CONF_BOOL && v->kind != CONF_MAP)
		loader_error(l, "error parsing ocsp config: unsupported type %s", conf_type_name(v));
	else if (stapling)
		l->o->ocsp = on ? STAPLE_AUTO : STAPLE_NEVER;
	else
		l->o->ocsp_cache = on;
	for (size_t i = 0; v->kind == CONF_MAP && i < v->map.n; i++)
		(stapling ? stapling_item : cache_item)(l, &v->map.at[i]);
	return (true);
}

/* ---- peers ---- */

static int
peer_item(struct tls_ocsp_peer *p, const struct conf_item *item, struct err *e)
{
	const struct {
		const char *key;
		bool *flag;
		int64_t *ns;
	} keys[] = { { "verify", &p->verify, NULL }, { "warn_only", &p->warn_only, NULL },
		{ "unknown_is_good", &p->unknown_is_good, NULL },
		{ "allow_when_ca_unreachable", &p->allow_unreachable, NULL },
		{ "ca_timeout", NULL, &p->timeout_ns }, { "allowed_clockskew", NULL, &p->skew_ns },
		{ "cache_ttl_when_next_update_unset", NULL, &p->ttl_ns } };
	char quoted[QUOTE_TEXT_MAX];
	int64_t ns = -1;

	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
		if (!loader_key(item->key, keys[i].key) ||
		    (keys[i].flag != NULL && item->value->kind != CONF_BOOL))
			continue;
		if (keys[i].flag != NULL)
			*keys[i].flag = item->value->boolean;
		else if (read_seconds(item->value, &ns, e) != 0)
			return (err_wrap(e, "conversion error"));
		else if (ns >= 0)
			*keys[i].ns = ns;
		return (0);
	}
	return (err_set(e, "unknown field [%s]", quote(item->key, quoted)));
}

bool
ocsp_tree_peer(struct loader *l, const struct conf_value *v, struct tls_ocsp_peer *p)
{
	struct err e;

	*p = (struct tls_ocsp_peer){ .verify = v->kind == CONF_BOOL && v->boolean,
		.skew_ns = 30 * NS_PER_S, .ttl_ns = 3600 * NS_PER_S };
	for (size_t i = 0; v->kind == CONF_MAP && i < v->map.n; i++) {
		if (peer_item(p, &v->map.at[i], &e) != 0) {
			loader_error_at(l, v->map.at[i].value, "error parsing tls peer config, %s", e.text);
			return (false);
		}
	}
	if (p->timeout_ns == 0)
		p->timeout_ns = 2 * NS_PER_S;
	return (true);
}

int
ocsp_check(const struct options *o, struct err *e)
{
	for (enum listener_id id = 0; id < LISTENER_COUNT; id++) {
		const struct tls_options *tls = options_listener(o, id).tls;

		if (tls != NULL && tls->ocsp_peer.verify && !tls->verify)
			return (err_set(e, "OCSP peer verification for client connections requires TLS "
			    "verify (mTLS) to be enabled"));
	}
	return (0);
}
