#include "config.h"

#include "natsd-supervisor/config/options_tree.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/text/address.h"
#include "common/text/duration.h"
#include "common/base/num.h"
#include "common/text/quote.h"
#include "natsd-supervisor/config/access_tree.h"
#include "natsd-supervisor/config/cluster_rules.h"
#include "natsd-supervisor/config/jetstream_tree.h"
#include "natsd-supervisor/config/loader.h"
#include "natsd-supervisor/config/tls_tree.h"
#include "natsd-supervisor/config/mqtt_rules.h"
#include "natsd-supervisor/config/websocket_rules.h"
#include "natsd-supervisor/config/operator.h"
#include "natsd-supervisor/config/ocsp_tree.h"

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
	bool prefixed = loader_key(str_of(r->name), "Websocket|MQTT");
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
	if ((sorted = reallocarray(NULL, v->map.n + 1, sizeof(*sorted))) == NULL) {
		loader_error(l, "error parsing metadata: out of memory");
		return;
	}
	for (size_t i = 0; i < v->map.n; i++)
		sorted[i] = &v->map.at[i];
	qsort(sorted, v->map.n, sizeof(*sorted), item_compare);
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
set_server_name(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	if (!loader_want(l, v, CONF_STRING))
		return;
	if (v->string.n > 0 && memchr(v->string.p, ' ', v->string.n) != NULL)
		loader_error(l, "server name cannot contain spaces");
	else
		store_string(l, r, v->string);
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
	{ "cluster_routes", cluster_set_routes },
	{ "cluster_accounts", cluster_set_accounts },
	{ "cluster_permissions", cluster_set_permissions },
	{ "cluster_pool_size", cluster_set_pool_size },
	{ "cluster_compression", cluster_set_compression },
	{ "cluster_auth_timeout", set_auth_timeout },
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

static void
set_row(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	for (size_t i = 0; i < sizeof(specials) / sizeof(specials[0]); i++)
		if (strcmp(specials[i].field, r->field) == 0) {
			specials[i].set(l, r, v);
			return;
		}
	setters[r->type](l, r, v);
}

/* ---- host and port in one ---- */

struct listen_key {
	const char *key, *host, *port;
};

#define LISTEN_ROW(KEY, HOST, PORT, TEXT) { KEY, #HOST, #PORT },
static const struct listen_key listens[] = { OPTION_LISTEN_LIST(LISTEN_ROW) };

static void
set_listen(struct loader *l, const struct listen_key *k, const struct conf_value *v)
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

/* ---- what is not built yet ---- */

struct unbuilt {
	const char *key, *feature;
};

#define UNBUILT_ROW(KEY, FEATURE) { KEY, FEATURE },
static const struct unbuilt unbuilts[] = { OPTION_UNBUILT_LIST(UNBUILT_ROW) };

/* Values that leave a feature off. */
static bool
asks_for_nothing(const struct conf_value *v)
{
	switch (v->kind) {
	case CONF_BOOL:
		return (!v->boolean);
	case CONF_INT:
		return (v->integer == 0);
	case CONF_STRING:
		return (v->string.n == 0);
	case CONF_MAP:
		return (v->map.n == 0);
	case CONF_ARRAY:
		return (v->array.n == 0);
	case CONF_FLOAT:
	case CONF_TIME:
		break;
	}
	return (false);
}

static void
refuse_unbuilt(struct loader *l, const struct unbuilt *u, const struct conf_value *v)
{
	loader_look(l, v);
	if (!asks_for_nothing(v))
		loader_unbuilt(l, u->key, u->feature);
}

/* ---- keys ---- */

/* Whether one of a row's names is "<block><key>". */
static bool
row_has_key(const struct option_row *r, const char *block, struct str key)
{
	size_t nblock = strlen(block);

	for (const char *at = r->keys; *at != '\0';) {
		size_t n = strcspn(at, "|");

		if (n == nblock + key.n && strncmp(at, block, nblock) == 0 &&
		    strncasecmp(at + nblock, key.p, key.n) == 0)
			return (true);
		at += n + (at[n] == '|' ? 1 : 0);
	}
	return (false);
}

static const struct option_row *
find_row(const char *block, struct str key)
{
	const struct option_row *r;
	size_t n;

	r = options_rows(&n);
	for (size_t i = 0; i < n; i++)
		if (key.n > 0 && row_has_key(&r[i], block, key))
			return (&r[i]);
	return (NULL);
}

/* A block whose keys are rows of the table. */
struct block {
	const char *prefix;	   /* of its keys in the table */
	const char *key, *name;	   /* of an inner block: in the file, in error texts */
	const struct block *inner; /* NULL: none */
	const struct unbuilt *unbuilt; /* ends with a NULL key; NULL: none */
	struct listen_key listen;      /* of a block with a listener; otherwise its key is NULL */
	enum listener_id listener;
};

static const struct unbuilt jetstream_unbuilts[] = {
	{ "meta_compact_sync", "a choice of how meta snapshots are taken" },
	{ "max_concurrent_io", "a pool of disk threads" },
	{ "tpm", "TPM support" },
	{ NULL, NULL },
};

static const struct block cluster_auth_block = { .prefix = "cluster.authorization.",
	.key = "authorization", .name = "authorization" };
static const struct block cluster_block = { .prefix = "cluster.", .name = "cluster",
	.inner = &cluster_auth_block,
	.listen = { "listen", "cluster_host", "cluster_port" }, .listener = LISTENER_ROUTE };
static const struct block natsd_block = { .prefix = "natsd." };
static const struct block batch_block = { .prefix = "jetstream.limits.batch.", .key = "batch",
	.name = "batch limits" };
static const struct block limits_block = { .prefix = "jetstream.limits.", .key = "limits",
	.name = "JetStreamLimits", .inner = &batch_block };
static const struct block jetstream_block = { .prefix = "jetstream.", .inner = &limits_block,
	.unbuilt = jetstream_unbuilts };
static const struct block websocket_auth_block = { .prefix = "websocket.authorization.",
	.key = "authorization|authentication", .name = "authorization" };
static const struct block websocket_block = { .prefix = "websocket.", .name = "websocket",
	.inner = &websocket_auth_block, .listen = { "listen", "ws_host", "ws_port" },
	.listener = LISTENER_WEBSOCKET };
static const struct block mqtt_auth_block = { .prefix = "mqtt.authorization.",
	.key = "authorization|authentication", .name = "authorization" };
static const struct block mqtt_block = { .prefix = "mqtt.", .name = "mqtt",
	.inner = &mqtt_auth_block, .listen = { "listen", "mqtt_host", "mqtt_port" },
	.listener = LISTENER_MQTT };

static void
set_tls(struct loader *l, enum listener_id id, const struct conf_value *v)
{
	struct tls_options *t = id == LISTENER_ROUTE ? tls_tree_mutual(l, v) : tls_tree(l, v);
	struct tls_options **slot = options_tls_slot(l->o, id);

	if (t == NULL)
		return;
	tls_options_free(*slot);
	*slot = t;
}

static void
block_item(struct loader *l, const struct block *b, const struct conf_item *item)
{
	const struct option_row *r = find_row(b->prefix, item->key);

	if (r != NULL && memchr(item->key.p, '.', item->key.n) == NULL) {
		set_row(l, r, item->value);
		return;
	}
	for (const struct unbuilt *u = b->unbuilt; u != NULL && u->key != NULL; u++)
		if (loader_key(item->key, u->key)) {
			refuse_unbuilt(l, u, item->value);
			return;
		}
	if (b->listen.key != NULL && loader_key(item->key, b->listen.key))
		set_listen(l, &b->listen, item->value);
	else if (b->listen.key != NULL && loader_key(item->key, "tls"))
		set_tls(l, b->listener, item->value);
	else
		loader_unknown(l, item);
}

static void
set_block(struct loader *l, const struct block *b, const struct conf_value *map)
{
	if (!loader_want(l, map, CONF_MAP))
		return;
	for (size_t i = 0; i < map->map.n; i++) {
		const struct conf_item *item = &map->map.at[i];

		loader_item(l, item);
		if (b->inner == NULL || !loader_key(item->key, b->inner->key))
			block_item(l, b, item);
		else if (item->value->kind == CONF_MAP)
			set_block(l, b->inner, item->value);
		else
			loader_error(l, "Expected a map to define %s, got %s", b->inner->name,
			    conf_type_name(item->value));
	}
}

static void
set_jetstream(struct loader *l, const struct conf_value *v)
{
	struct err e;

	if (jetstream_switch(v, &l->o->jetstream, &e) != 0)
		loader_error(l, "%s", e.text);
	else if (v->kind == CONF_MAP)
		set_block(l, &jetstream_block, v);
}

static void
set_listener_block(struct loader *l, const struct block *b, const struct conf_value *v)
{
	if (v->kind == CONF_MAP)
		set_block(l, b, v);
	else if (!asks_for_nothing(v))
		loader_error(l, "Expected %s to be a map, got %s", b->name, conf_type_name(v));
}

static void
root_item(struct loader *l, struct access_tree *access, const struct conf_item *item)
{
	const struct option_row *r;

	loader_item(l, item);
	if (operator_tree_item(l, item) || ocsp_tree_item(l, item))
		return;
	if (loader_key(item->key, "jetstream")) {
		set_jetstream(l, item->value);
		return;
	}
	if (memchr(item->key.p, '.', item->key.n) == NULL && (r = find_row("", item->key)) != NULL) {
		set_row(l, r, item->value);
		return;
	}
	for (size_t i = 0; i < sizeof(listens) / sizeof(listens[0]); i++)
		if (loader_key(item->key, listens[i].key)) {
			set_listen(l, &listens[i], item->value);
			return;
		}
	for (size_t i = 0; i < sizeof(unbuilts) / sizeof(unbuilts[0]); i++)
		if (loader_key(item->key, unbuilts[i].key)) {
			refuse_unbuilt(l, &unbuilts[i], item->value);
			return;
		}
	if (access_tree_item(access, item))
		return;
	if (loader_key(item->key, "tls"))
		set_tls(l, LISTENER_CLIENT, item->value);
	else if (loader_key(item->key, "cluster"))
		set_listener_block(l, &cluster_block, item->value);
	else if (loader_key(item->key, "websocket|ws"))
		set_listener_block(l, &websocket_block, item->value);
	else if (loader_key(item->key, "mqtt"))
		set_listener_block(l, &mqtt_block, item->value);
	else if (loader_key(item->key, "natsd"))
		set_block(l, &natsd_block, item->value);
	else
		loader_unknown(l, item);
}

void
options_tree(struct options *o, const struct conf *c, const char *file, struct report *report,
    bool *authorization)
{
	const struct conf_value *root = conf_root(c);
	struct loader l = { .o = o, .report = report };
	struct access_tree access;

	if (root->map.n == 0)
		(void)buf_addf(&report->warnings, "%s: config has no values or is empty\n", file);
	access_tree_init(&access, &l);
	for (size_t i = 0; i < root->map.n; i++)
		root_item(&l, &access, &root->map.at[i]);
	*authorization = access.authorization;
	access_tree_end(&access);
}
