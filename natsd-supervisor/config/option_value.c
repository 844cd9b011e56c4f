#include "config.h"

#include "natsd-supervisor/config/option_value.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/text/address.h"
#include "common/text/duration.h"
#include "common/base/num.h"
#include "common/text/quote.h"
#include "natsd-supervisor/config/cluster_rules.h"
#include "natsd-supervisor/config/gateway_rules.h"
#include "natsd-supervisor/config/jetstream_tree.h"
#include "natsd-supervisor/config/loader.h"
#include "natsd-supervisor/config/mqtt_rules.h"
#include "natsd-supervisor/config/rate_tree.h"
#include "natsd-supervisor/config/unix_rules.h"
#include "natsd-supervisor/config/websocket_rules.h"

#define TLS_WATCH_NS (10 * OPTION_NS_S) /* tls_watch: true */

/* ---- values by type ---- */

static void
store_number(struct loader *l, const struct option_row *r, int64_t v)
{
	if (option_in_bounds(r, v))
		option_set_number(l->o, r, v);
	else if (r->type == OPTION_SIZE && v > r->max)
		loader_error(l, STR_FMT " value is too big", STR_ARG(l->key));
	else
		loader_error(l, STR_FMT " value %lld is not between %lld and %lld", STR_ARG(l->key),
		    (long long)v, (long long)r->min, (long long)r->max);
}

static void
store_string(struct loader *l, const struct option_row *r, struct str s)
{
	struct err e;

	if ((int64_t)s.n > r->max || (s.n > 0 && memchr(s.p, '\0', s.n) != NULL))
		loader_error(l, STR_FMT " value is longer than %lld bytes or holds a NUL", STR_ARG(l->key),
		    (long long)r->max);
	else if (option_set_string(l->o, r, s, &e) != 0)
		loader_error(l, "%s", e.text);
}

static void
set_bool(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	if (loader_want(l, v, CONF_BOOL))
		option_set_number(l->o, r, v->boolean);
}

static void
set_int(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	if (loader_want(l, v, CONF_INT))
		store_number(l, r, v->integer);
}

static void
set_string(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	if (loader_want(l, v, CONF_STRING))
		store_string(l, r, v->string);
}

/* A number without a unit is seconds, which deserves a warning. */
static void
set_duration(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	bool prefixed = loader_key(str_of(r->name), "Websocket|MQTT|Gateway") ||
	    str_starts(str_of(r->name), STR("LeafNode"));
	const char *name = prefixed ? strchr(r->field, '_') + 1 : r->field;
	struct err e;
	int64_t ns;

	loader_look(l, v);
	if (v->kind == CONF_STRING) {
		if (duration_parse(v->string, &ns, &e) != 0)
			loader_error(l, "error parsing %s: %s", name, e.text);
		else
			store_number(l, r, ns);
		return;
	}
	loader_warning(l, "invalid use of field \"%s\": %s should be converted to a duration",
	    name, name);
	if (!loader_want(l, v, CONF_INT))
		return;
	if (!num_mul_i64(v->integer, 1000000000, &ns))
		loader_error(l, "%s value is too big", r->field);
	else
		store_number(l, r, ns);
}

/* One of the words, which stand for the numbers from the row's min to its max. */
static void
set_word(struct loader *l, const struct option_row *r, const struct conf_value *v,
    const struct str *words, const char *wrong)
{
	if (!loader_want(l, v, CONF_STRING))
		return;
	for (int64_t i = r->min; i <= r->max; i++)
		if (str_eq(v->string, words[i])) {
			option_set_number(l->o, r, i);
			return;
		}
	loader_error(l, "%s", wrong);
}

static void
set_policy(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	static const struct str words[] = { [POLICY_DEFAULT] = STR("default"),
		[POLICY_CLOSE] = STR("close"), [POLICY_RETRY] = STR("retry") };

	set_word(l, r, v, words, "write_timeout must be 'default', 'close' or 'retry'");
}

static void
set_level(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	static const struct str words[] = { [LOG_LVL_INFO] = STR("info"),
		[LOG_LVL_WARN] = STR("warn"), [LOG_LVL_ERROR] = STR("error") };

	set_word(l, r, v, words, "log_min must be 'info', 'warn' or 'error'");
}

static struct str
trim(struct str s)
{
	while (s.n > 0 && isspace((unsigned char)s.p[0]))
		s.p++, s.n--;
	while (s.n > 0 && isspace((unsigned char)s.p[s.n - 1]))
		s.n--;
	return (s);
}

static bool
has_line(const struct buf *lines, struct str line)
{
	const char *at = (const char *)lines->data, *nl;
	size_t left = lines->len, n;

	for (; left > 0; at += n + 1, left -= n + 1) {
		nl = memchr(at, '\n', left);
		n = (size_t)(nl - at);
		if (str_eq(line, (struct str){ .p = at, .n = n }))
			return (true);
	}
	return (false);
}

/* Tags have no letter case: kept in lower case, once each. */
static void
add_tag(struct loader *l, struct buf *tags, struct str given)
{
	struct buf lower = BUF_INIT(1u << 20);
	struct str tag = trim(given);
	size_t i;

	if (tag.n == 0)
		return;
	if (memchr(tag.p, '\n', tag.n) != NULL) {
		loader_error(l, "error parsing tags: a tag holds a newline");
		return;
	}
	if (buf_add_str(&lower, tag) != 0) {
		loader_error(l, "error parsing tags: out of memory");
		return;
	}
	for (i = 0; i < lower.len; i++)
		lower.data[i] = (uint8_t)tolower(lower.data[i]);
	tag = buf_str(&lower);
	if (!has_line(tags, tag) &&
	    (buf_add_str(tags, tag) != 0 || buf_add(tags, "\n", 1) != 0))
		loader_error(l, "error parsing tags: out of memory");
	buf_free(&lower);
}

static void
set_tags(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	struct buf tags = BUF_INIT(1u << 20);

	loader_look(l, v);
	if (v->kind == CONF_STRING) {
		add_tag(l, &tags, v->string);
	} else if (v->kind == CONF_ARRAY) {
		for (size_t i = 0; i < v->array.n; i++) {
			if (v->array.at[i]->kind != CONF_STRING) {
				loader_error(l, "error parsing tags: unsupported type *conf.token where string is "
				    "expected");
				break;
			}
			add_tag(l, &tags, v->array.at[i]->string);
		}
	} else {
		loader_error(l, "error parsing tags: unsupported type %s", conf_type_name(v));
	}
	store_string(l, r, buf_str(&tags));
	buf_free(&tags);
}

static int
item_compare(const void *va, const void *vb)
{
	const struct conf_item *a = *(const struct conf_item *const *)va;
	const struct conf_item *b = *(const struct conf_item *const *)vb;

	return (str_cmp(a->key, b->key));
}

static void
add_pair(struct loader *l, struct buf *pairs, const struct conf_item *item, enum conf_kind kind)
{
	struct str value;

	if (!loader_want(l, item->value, kind))
		return;
	if (kind == CONF_BOOL)
		value = str_of(item->value->boolean ? "true" : "false");
	else
		value = item->value->string;
	if ((item->key.n > 0 && (memchr(item->key.p, '\n', item->key.n) != NULL ||
	    memchr(item->key.p, '\t', item->key.n) != NULL)) ||
	    (value.n > 0 && memchr(value.p, '\n', value.n) != NULL))
		loader_error(l, "error parsing metadata: a key or value holds a tab or newline");
	else if (buf_add_str(pairs, item->key) != 0 || buf_add(pairs, "\t", 1) != 0 ||
	    buf_add_str(pairs, value) != 0 || buf_add(pairs, "\n", 1) != 0)
		loader_error(l, "error parsing metadata: out of memory");
}

static void
set_pairs(struct loader *l, const struct option_row *r, const struct conf_value *v,
    enum conf_kind kind)
{
	struct buf pairs = BUF_INIT(1u << 20);
	const struct conf_item **sorted;

	loader_look(l, v);
	if (v->kind != CONF_MAP) {
		loader_error(l, "error parsing metadata: unsupported type %s", conf_type_name(v));
		return;
	}
	if ((sorted = reallocarray(NULL, v->map.n + 1, sizeof(void *))) == NULL) {
		loader_error(l, "error parsing metadata: out of memory");
		return;
	}
	for (size_t i = 0; i < v->map.n; i++)
		sorted[i] = &v->map.at[i];
	qsort(sorted, v->map.n, sizeof(void *), item_compare);
	for (size_t i = 0; i < v->map.n; i++)
		add_pair(l, &pairs, sorted[i], kind);
	free(sorted);
	store_string(l, r, buf_str(&pairs));
	buf_free(&pairs);
}

static void
set_map(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	set_pairs(l, r, v, CONF_STRING);
}

/* ---- options with rules of their own ---- */

static void
set_feature_flags(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	char quoted[QUOTE_TEXT_MAX];

	if (v->kind != CONF_MAP) {
		loader_error(l, "error parsing feature flags: unsupported type %s",
		    conf_type_name(v));
		return;
	}
	for (size_t i = 0; i < v->map.n; i++) {
		const struct conf_item *flag = &v->map.at[i];

		if (flag->value->kind == CONF_BOOL)
			continue;
		loader_error_at(l, flag->value, "error parsing feature flag %s: expected bool, "
		    "got %s", quote(flag->key, quoted), conf_type_name(flag->value));
		return;
	}
	set_pairs(l, r, v, CONF_BOOL);
}

/* A written 0 refuses everybody; not to write it allows the default. */
static void
set_max_connections(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	if (loader_want(l, v, CONF_INT))
		option_set_number(l->o, r, v->integer == 0 ? -1 : v->integer);
}

static void
set_max_sub_tokens(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	if (!loader_want(l, v, CONF_INT))
		return;
	if (v->integer > r->max)
		loader_error(l, STR_FMT " value is too big", STR_ARG(l->key));
	else if (v->integer <= 0)
		loader_error(l, STR_FMT " value can not be negative", STR_ARG(l->key));
	else
		option_set_number(l->o, r, v->integer);
}

static void
set_max_connect_line(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	if (v->kind == CONF_INT && v->integer < 0)
		loader_error(l, STR_FMT " value cannot be negative", STR_ARG(l->key));
	else
		set_int(l, r, v);
}

/* Both names of Ed25519 allow nkeys, which are the only keys so far. */
static void
set_algorithms(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	size_t n = v->kind == CONF_ARRAY ? v->array.n : 1;
	struct buf names = BUF_INIT((size_t)r->max);
	char quoted[QUOTE_TEXT_MAX];

	if (n == 0)
		loader_error(l, "allowed_algorithms cannot be empty");
	for (size_t i = 0; i < n; i++) {
		const struct conf_value *name = v->kind == CONF_ARRAY ? v->array.at[i] : v;

		if (!loader_want(l, name, CONF_STRING))
			continue;
		if (loader_key(name->string, "ed25519|ed25519-nkey"))
			add_tag(l, &names, name->string);
		else if (str_starts(name->string, STR("ML-DSA-")))
			loader_unbuilt(l, "allowed_algorithms", "post-quantum keys");
		else
			loader_error_at(l, v, "unsupported algorithm %s in allowed_algorithms",
			    quote(name->string, quoted));
	}
	if (has_line(&names, STR("ed25519")))
		add_tag(l, &names, STR("ed25519-nkey"));
	store_string(l, r, buf_str(&names));
	buf_free(&names);
}

/* Two options whose durations must say their unit. */
static void
set_lame_duck(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	char printed[DURATION_TEXT_MAX];
	struct err e;
	int64_t ns;

	if (!loader_want(l, v, CONF_STRING))
		return;
	if (duration_parse(v->string, &ns, &e) != 0)
		loader_error(l, "error parsing %s: %s", r->field, e.text);
	else if (ns >= r->min)
		option_set_number(l->o, r, ns);
	else if (r->min == 0)
		loader_error(l, "invalid %s, needs to be positive", r->field);
	else
		loader_error(l, "invalid %s of %s, minimum is 30 seconds", r->field,
		    duration_print(ns, printed));
}

static void
set_trace_kind(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	set_bool(l, r, v);
	if (v->kind == CONF_BOOL)
		l->o->trace = v->boolean;
}

static void
set_name(struct loader *l, const struct option_row *r, const struct conf_value *v, const char *of)
{
	if (!loader_want(l, v, CONF_STRING))
		return;
	if (v->string.n > 0 && memchr(v->string.p, ' ', v->string.n) != NULL)
		loader_error(l, "%s name cannot contain spaces", of);
	else
		store_string(l, r, v->string);
}

static void
set_server_name(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	set_name(l, r, v, "server");
}

static void
set_cluster_name(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	set_name(l, r, v, "cluster");
}

/* Only these two spellings count, and the longer one wins; others are accepted and mean nothing. */
static void
set_system_account(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	bool longer = str_eq(l->key, STR("system_account"));

	if (!longer && (!str_eq(l->key, STR("system")) || l->system_account))
		return;
	l->system_account = longer;
	if (v->kind != CONF_STRING)
		loader_error(l, "system account name must be a string");
	else
		store_string(l, r, v->string);
}

/* It may stand at the top or in the block jetstream, but not in both. */
static void
set_store_dir(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	if (l->o->store_dir[0] != '\0')
		loader_error(l, "Duplicate 'store_dir' configuration");
	else
		set_string(l, r, v);
}

static void
set_sync_interval(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	struct option_row named = *r;

	named.field = loader_key(l->key, "sync") ? "sync" : "sync_interval"; /* for error texts */
	if (v->kind != CONF_STRING || !loader_key(v->string, "always"))
		set_duration(l, &named, v);
}

static void
set_auth_timeout(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	int64_t ns;

	if (loader_seconds(l, v, "authorization", &ns))
		store_number(l, r, ns);
}

static void
set_headers(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	if (websocket_headers_ok(l, v))
		set_map(l, r, v);
}

static void
set_gateway_ping_interval(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	set_duration(l, r, v);
	if (l->o->gateway_ping_interval > GATEWAY_PING_INTERVAL_MAX_NS)
		loader_warning(l,
		    "Gateway 'ping_interval' will reset to 15s which is the max for gateways");
}

static void
set_tls_watch(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	int64_t ns;

	if (v->kind == CONF_BOOL)
		option_set_number(l->o, r, v->boolean ? TLS_WATCH_NS : 0);
	else if (v->kind == CONF_STRING && duration_parse(v->string, &ns, NULL) == 0 &&
	    option_in_bounds(r, ns))
		option_set_number(l->o, r, ns);
	else
		loader_error(l, "tls_watch must be true, false or a duration from \"10ms\" to \"24h\"");
}

typedef void option_setter(struct loader *, const struct option_row *, const struct conf_value *);

struct special {
	const char *field;
	option_setter *set;
};

static const struct special specials[] = {
	{ "server_name", set_server_name },
	{ "system_account", set_system_account },
	{ "max_connections", set_max_connections },
	{ "max_connect_line", set_max_connect_line },
	{ "allowed_algorithms", set_algorithms },
	{ "max_sub_tokens", set_max_sub_tokens },
	{ "lame_duck_duration", set_lame_duck },
	{ "lame_duck_grace_period", set_lame_duck },
	{ "trace_verbose", set_trace_kind },
	{ "trace_headers", set_trace_kind },
	{ "feature_flags", set_feature_flags },
	{ "store_dir", set_store_dir },
	{ "js_sync_interval", set_sync_interval },
	{ "js_strict", jetstream_set_strict },
	{ "js_cipher", jetstream_set_cipher },
	{ "js_max_memory", jetstream_set_size },
	{ "js_max_store", jetstream_set_size },
	{ "js_max_buffered_size", jetstream_set_size },
	{ "js_max_buffered_msgs", jetstream_set_count },
	{ "js_request_queue_limit", jetstream_set_count },
	{ "js_info_queue_limit", jetstream_set_count },
	{ "js_duplicate_window", jetstream_set_duration },
	{ "js_max_batch_timeout", jetstream_set_duration },
	{ "cluster_name", set_cluster_name },
	{ "cluster_routes", cluster_set_routes },
	{ "cluster_accounts", cluster_set_accounts },
	{ "cluster_permissions", cluster_set_permissions },
	{ "cluster_pool_size", cluster_set_pool_size },
	{ "cluster_compression", cluster_set_compression },
	{ "cluster_auth_timeout", set_auth_timeout },
	{ "gateway_auth_timeout", set_auth_timeout },
	{ "gateway_ping_interval", set_gateway_ping_interval },
	{ "gateway_backoff", gateway_set_backoff },
	{ "rate_limits", rate_set_limits },
	{ "tls_watch", set_tls_watch },
	{ "unix_mode", unix_set_mode },
	{ "unix_owner", unix_set_id },
	{ "unix_group", unix_set_id },
	{ "unix_users", unix_set_users },
	{ "ws_allowed_origins", websocket_set_origins },
	{ "ws_handshake_timeout", websocket_set_timeout },
	{ "ws_auth_timeout", set_auth_timeout },
	{ "ws_headers", set_headers },
	{ "mqtt_auth_timeout", set_auth_timeout },
	{ "mqtt_max_ack_pending", mqtt_set_max_ack_pending },
	{ "mqtt_consumer_replicas", mqtt_set_obsolete },
};

static option_setter *const setters[] = {
	[OPTION_BOOL] = set_bool,
	[OPTION_INT] = set_int,
	[OPTION_SIZE] = set_int,
	[OPTION_DUR] = set_duration,
	[OPTION_STR] = set_string,
	[OPTION_TAGS] = set_tags,
	[OPTION_MAP] = set_map,
	[OPTION_POLICY] = set_policy,
	[OPTION_LEVEL] = set_level,
};

void
option_value_read(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	for (size_t i = 0; i < sizeof(specials) / sizeof(specials[0]); i++)
		if (strcmp(specials[i].field, r->field) == 0) {
			specials[i].set(l, r, v);
			return;
		}
	setters[r->type](l, r, v);
}

/* ---- host and port in one ---- */

void
option_value_listen(struct loader *l, const struct listen_key *k, const struct conf_value *v)
{
	struct str host = STR(""), port;
	char quoted[QUOTE_TEXT_MAX];
	int64_t number;

	loader_look(l, v);
	if (v->kind == CONF_INT) {
		number = v->integer;
	} else if (v->kind != CONF_STRING) {
		loader_error(l, "expected port or host:port, got %s", conf_type_name(v));
		return;
	} else if (address_split(v->string, &host, &port, NULL) != 0) {
		loader_error(l, "could not parse address string %s", quote(v->string, quoted));
		return;
	} else if (address_number(port, &number, NULL) != 0) {
		loader_error(l, "could not parse port %s", quote(port, quoted));
		return;
	}
	store_string(l, options_row(k->host), host);
	store_number(l, options_row(k->port), number);
}
