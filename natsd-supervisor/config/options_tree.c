#include "config.h"

#include "natsd-supervisor/config/options_tree.h"

#include <string.h>
#include <strings.h>

#include "common/text/quote.h"
#include "natsd-supervisor/config/access_tree.h"
#include "natsd-supervisor/config/gateway_rules.h"
#include "natsd-supervisor/config/jetstream_tree.h"
#include "natsd-supervisor/config/leaf.h"
#include "natsd-supervisor/config/ocsp_tree.h"
#include "natsd-supervisor/config/operator.h"
#include "natsd-supervisor/config/option_value.h"
#include "natsd-supervisor/config/tls_tree.h"

#define LISTEN_ROW(KEY, HOST, PORT, TEXT) { KEY, #HOST, #PORT },
static const struct listen_key listens[] = { OPTION_LISTEN_LIST(LISTEN_ROW) };

/* ---- what is not built yet ---- */

struct unbuilt {
	const char *key, *feature;
};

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
	const struct block *next;  /* another inner block of the same outer one */
	const struct unbuilt *unbuilt; /* ends with a NULL key; NULL: none */
	struct listen_key listen;      /* of a block with a listener; otherwise its key is NULL */
	enum listener_id listener;
	bool (*own_item)(struct loader *, const struct conf_item *); /* asked first; may be NULL */
};

static const struct unbuilt jetstream_unbuilts[] = {
	{ "tpm", "TPM support" },
	{ NULL, NULL },
};

static const struct block cluster_auth_block = { .prefix = "cluster.authorization.",
	.key = "authorization", .name = "authorization" };
static const struct block cluster_block = { .prefix = "cluster.", .name = "cluster",
	.inner = &cluster_auth_block,
	.listen = { "listen", "cluster_host", "cluster_port" }, .listener = LISTENER_ROUTE };
static const struct block gateway_auth_block = { .prefix = "gateway.authorization.",
	.key = "authorization", .name = "authorization", .own_item = gateway_auth_item };
static const struct block gateway_block = { .prefix = "gateway.", .name = "gateway",
	.inner = &gateway_auth_block, .listen = { "listen", "gateway_host", "gateway_port" },
	.listener = LISTENER_GATEWAY, .own_item = gateway_item };
static const struct block unix_block = { .prefix = "natsd.unix_socket.", .key = "unix_socket",
	.name = "unix_socket" };
static const struct block compact_block = { .prefix = "natsd.raft_compact.", .key = "raft_compact",
	.name = "raft_compact", .next = &unix_block };
static const struct block natsd_block = { .prefix = "natsd.", .inner = &compact_block };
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
static const struct block leaf_auth_block = { .prefix = "leafnodes.authorization.",
	.key = "authorization", .name = "authorization", .own_item = leaf_tree_auth_item };
static const struct block leaf_block = { .prefix = "leafnodes.", .name = "leafnodes",
	.inner = &leaf_auth_block, .listen = { "listen", "leaf_host", "leaf_port" },
	.listener = LISTENER_LEAF, .own_item = leaf_tree_item };

static void
set_tls(struct loader *l, enum listener_id id, const struct conf_value *v)
{
	bool mutual = id == LISTENER_ROUTE || id == LISTENER_GATEWAY;
	struct tls_options *t = mutual ? tls_tree_mutual(l, v) : tls_tree(l, v);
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

	if (b->own_item != NULL && b->own_item(l, item))
		return;
	if (r != NULL && memchr(item->key.p, '.', item->key.n) == NULL) {
		option_value_read(l, r, item->value);
		return;
	}
	for (const struct unbuilt *u = b->unbuilt; u != NULL && u->key != NULL; u++)
		if (loader_key(item->key, u->key)) {
			refuse_unbuilt(l, u, item->value);
			return;
		}
	if (b->listen.key != NULL && loader_key(item->key, b->listen.key))
		option_value_listen(l, &b->listen, item->value);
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
		const struct block *inner = b->inner;

		if (item->ignored)
			continue;
		loader_item(l, item);
		while (inner != NULL && !loader_key(item->key, inner->key))
			inner = inner->next;
		if (inner == NULL)
			block_item(l, b, item);
		else if (item->value->kind == CONF_MAP)
			set_block(l, inner, item->value);
		else
			loader_error(l, "Expected a map to define %s, got %s", inner->name,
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
	l->o->leaf.given |= b == &leaf_block;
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
		option_value_read(l, r, item->value);
		return;
	}
	for (size_t i = 0; i < sizeof(listens) / sizeof(listens[0]); i++)
		if (loader_key(item->key, listens[i].key)) {
			option_value_listen(l, &listens[i], item->value);
			return;
		}
	if (access_tree_item(access, item))
		return;
	if (loader_key(item->key, "tls"))
		set_tls(l, LISTENER_CLIENT, item->value);
	else if (loader_key(item->key, "cluster"))
		set_listener_block(l, &cluster_block, item->value);
	else if (loader_key(item->key, "gateway"))
		set_listener_block(l, &gateway_block, item->value);
	else if (loader_key(item->key, "websocket|ws"))
		set_listener_block(l, &websocket_block, item->value);
	else if (loader_key(item->key, "mqtt"))
		set_listener_block(l, &mqtt_block, item->value);
	else if (loader_key(item->key, "leafnodes|leaf"))
		set_listener_block(l, &leaf_block, item->value);
	else if (loader_key(item->key, "natsd"))
		set_block(l, &natsd_block, item->value);
	else
		loader_unknown(l, item);
}

static void
warn_of_repeats(struct buf *lines, const struct conf_repeats *all)
{
	char quoted[QUOTE_TEXT_MAX];

	for (size_t i = 0; i < all->n && i < CONF_REPEATS_KEPT; i++) {
		const struct conf_repeat *r = &all->first[i];

		(void)buf_addf(lines, "%s:%u: %s is given again, so the one at %s:%u is ignored\n",
		    r->later.file, r->later.line, quote(r->key, quoted), r->lost.file, r->lost.line);
	}
	if (all->n > CONF_REPEATS_KEPT)
		(void)buf_addf(lines, "%zu more settings are given twice\n", all->n - CONF_REPEATS_KEPT);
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
	warn_of_repeats(&report->cautions, conf_repeats(c));
	access_tree_init(&access, &l);
	for (size_t i = 0; i < root->map.n; i++)
		root_item(&l, &access, &root->map.at[i]);
	*authorization = access.authorization;
	access_tree_end(&access);
}
