/* The parts of the leafnodes block that are more than a row of the option table. */
#include "config.h"

#include <stdio.h>

#include "common/crypto/nkey.h"
#include "common/text/duration.h"
#include "common/text/quote.h"
#include "common/text/server_url.h"
#include "natsd-supervisor/config/cluster_rules.h"
#include "natsd-supervisor/config/leaf.h"
#include "natsd-supervisor/config/tls_tree.h"

#define DEFAULT_PORT 7422
#define LIST_BYTES_MAX (1u << 20)
#define KEY_MAX 64
#define PROXY_TLS_KEYS                                                                             \
	"cert_file|key_file|ca_file|insecure|cipher_suites|allow_insecure_cipher_suites|"          \
	"curve_preferences|min_version|timeout|cert_store|cert_match_by|cert_match|"               \
	"cert_match_skip_invalid|ca_certs_match|certs|certificates"

/* ---- values of a remote ---- */

static int
add_url(struct loader *l, struct buf *list, struct str text)
{
	size_t start = list->len;
	struct server_url url;
	struct err e;

	if (server_url_complete(list, str_trim(text), DEFAULT_PORT) != 0)
		return (-1);
	text = (struct str){ (const char *)list->data + start, list->len - start };
	if (server_url_parse(text, &url, &e) != 0)
		loader_error(l, "error parsing leafnode url: %s", e.text);
	for (struct str rest = { (const char *)list->data, start }; rest.n > 0;) {
		if (!str_eq(str_cut(&rest, '\n'), text))
			continue;
		loader_warning(l, "invalid use of field \"url\": Duplicate leafnode entry detected");
		list->len = start;
		return (0);
	}
	return (buf_add(list, "\n", 1));
}

/* One string or an array of them. */
static void
read_list(struct loader *l, enum leaf_type type, const struct conf_value *v, struct buf *list)
{
	size_t n = v->kind == CONF_ARRAY ? v->array.n : 1;

	for (size_t i = 0; i < n; i++) {
		const struct conf_value *entry = v->kind == CONF_ARRAY ? v->array.at[i] : v;
		struct str rest, line;

		if (!loader_want(l, entry, CONF_STRING))
			continue;
		rest = entry->string;
		line = str_cut(&rest, '\n');
		if (rest.n != 0 ||
		    (type == LEAF_URLS ? add_url(l, list, line)
				       : buf_addf(list, STR_FMT "\n", STR_ARG(line))) != 0)
			loader_error(l, STR_FMT " is too long or holds a line feed", STR_ARG(l->key));
	}
}

static int64_t
read_duration(struct loader *l, const struct conf_value *v)
{
	int64_t ns = 0;
	struct err e;

	if (v->kind != CONF_STRING) {
		loader_warning(l, "invalid use of field \"" STR_FMT "\": " STR_FMT " should be "
		    "converted to a duration", STR_ARG(l->key), STR_ARG(l->key));
		(void)loader_seconds(l, v, "leafnode", &ns);
	} else if (duration_parse(v->string, &ns, &e) != 0) {
		loader_error(l, "error parsing " STR_FMT ": %s", STR_ARG(l->key), e.text);
	}
	return (ns);
}

static void
read_field(struct loader *l, struct leaf_remote *r, const struct leaf_field *f,
    const struct conf_value *v)
{
	struct buf list = BUF_INIT(LIST_BYTES_MAX);
	struct leaf_value value = { .number = 0 };
	char mode[COMPRESSION_TEXT_MAX];

	switch (f->type) {
	case LEAF_BOOL:
		value.number = loader_want(l, v, CONF_BOOL) && v->boolean;
		break;
	case LEAF_DURATION:
		value.number = read_duration(l, v);
		break;
	case LEAF_TEXT:
		value.text = loader_want(l, v, CONF_STRING) ? v->string : STR_NONE;
		break;
	case LEAF_URLS:
	case LEAF_SUBJECTS:
		read_list(l, f->type, v, &list);
		value.text = buf_str(&list);
		break;
	case LEAF_COMPRESSION:
		value.text = compression_read(l, v, "s2_auto", mode) ? str_of(mode) : STR_NONE;
		break;
	}
	leaf_field_set(&l->o->leaf, r, f, value);
	buf_free(&list);
}

static void
read_item(struct loader *l, struct leaf_remote *r, const char *prefix, const struct conf_item *item)
{
	const struct leaf_field *f;
	char key[KEY_MAX];

	(void)snprintf(key, sizeof(key), "%s" STR_FMT, prefix, STR_ARG(item->key));
	for (size_t i = 0; (f = leaf_field(i)) != NULL; i++) {
		if (f->keys != NULL && loader_key(str_of(key), f->keys)) {
			read_field(l, r, f, item->value);
			return;
		}
	}
	loader_unknown(l, item);
}

static void
read_tls(struct loader *l, struct tls_options **slot, const struct conf_value *v)
{
	tls_options_free(*slot);
	*slot = tls_tree(l, v);
}

/* ---- remotes ---- */

static void
read_proxy_tls(struct loader *l, struct leaf_remote *r, const struct conf_value *v)
{
	char quoted[QUOTE_TEXT_MAX];

	for (size_t i = 0; v->kind == CONF_MAP && i < v->map.n; i++) {
		if (loader_key(v->map.at[i].key, PROXY_TLS_KEYS))
			continue;
		loader_error_at(l, v->map.at[i].value, "%s is not supported for proxy TLS",
		    quote(v->map.at[i].key, quoted));
		return;
	}
	read_tls(l, &r->proxy_tls, v);
}

static void
read_proxy(struct loader *l, struct leaf_remote *r, const struct conf_value *v)
{
	struct buf url = BUF_INIT(LIST_BYTES_MAX);
	struct err e;

	if (v->kind != CONF_MAP) {
		loader_error_at(l, v, "Expected proxy to be a map, got %s", conf_type_name(v));
		return;
	}
	for (size_t i = 0; i < v->map.n; i++) {
		loader_item(l, &v->map.at[i]);
		if (loader_key(l->key, "tls"))
			read_proxy_tls(l, r, v->map.at[i].value);
		else
			read_item(l, r, "proxy.", &v->map.at[i]);
	}
	if (r->proxy_url.n != 0 && server_url_complete(&url, r->proxy_url,
	    str_starts(r->proxy_url, STR("https:")) ? 443 : 80) == 0)
		r->proxy_url = leaf_options_text(&l->o->leaf, buf_str(&url));
	buf_free(&url);
	if (leaf_check_proxy(r, &e) != 0)
		loader_error_at(l, v, "%s", e.text);
}

static void
read_migration(struct loader *l, struct leaf_remote *r, const struct conf_value *v)
{
	r->migrate = v->kind == CONF_MAP || (v->kind == CONF_BOOL && v->boolean);
	if (v->kind != CONF_MAP && v->kind != CONF_BOOL)
		loader_error(l, "Expected boolean or map for jetstream_cluster_migrate, got %s",
		    conf_type_name(v));
	for (size_t i = 0; v->kind == CONF_MAP && i < v->map.n; i++) {
		loader_item(l, &v->map.at[i]);
		if (loader_key(l->key, "leader_migrate_delay"))
			r->migrate_delay = read_duration(l, v->map.at[i].value);
		else
			loader_unknown(l, &v->map.at[i]);
	}
}

static void
check_login(struct loader *l, const struct leaf_remote *r)
{
	uint8_t seed[NKEY_KEY_BYTES];
	enum nkey_kind kind;

	if (r->nkey.n == 0)
		return;
	if (nkey_decode_seed(r->nkey, &kind, seed) != 0 || kind != NKEY_USER)
		loader_error(l, "Remote leafnode nkey is not a valid seed");
	else if (r->credentials.n != 0)
		loader_error(l, "Remote leafnode can not have both creds and nkey defined");
	explicit_bzero(seed, sizeof(seed));
}

static void
read_remote(struct loader *l, struct leaf_remote *r, const struct conf_value *v)
{
	const struct conf_value *proxy = NULL;
	char text[LOADER_TEXT_MAX];

	if (v->kind != CONF_MAP) {
		loader_error_at(l, v, "Expected remote leafnode entry to be a map/struct, got %s",
		    loader_text(v, text));
		return;
	}
	for (size_t i = 0; i < v->map.n; i++) {
		const struct conf_item *item = &v->map.at[i];

		loader_item(l, item);
		if (loader_key(item->key, "tls"))
			read_tls(l, &r->tls, item->value);
		else if (loader_key(item->key, "proxy"))
			proxy = item->value;
		else if (loader_key(item->key, "jetstream_cluster_migrate|js_cluster_migrate"))
			read_migration(l, r, item->value);
		else
			read_item(l, r, "", item);
	}
	check_login(l, r);
	if (proxy != NULL)
		read_proxy(l, r, proxy);
}

/* Room for the entries of an array.  NULL: it is empty, or an error was reported. */
static void *
make_list(struct loader *l, const struct conf_value *v, const void *earlier, size_t entry_bytes)
{
	if (v->kind != CONF_ARRAY)
		loader_error(l, "Expected " STR_FMT " field to be an array, got %s", STR_ARG(l->key),
		    conf_type_name(v));
	else if (earlier != NULL || v->array.n > LEAF_LIST_MAX)
		loader_error(l, STR_FMT " is too long or given twice", STR_ARG(l->key));
	else if (v->array.n > 0)
		return (arena_get(&l->o->leaf.arena, v->array.n * entry_bytes));
	return (NULL);
}

static void
read_remotes(struct loader *l, const struct conf_value *v)
{
	struct leaf_options *o = &l->o->leaf;
	struct leaf_remote *remotes = make_list(l, v, o->remotes, sizeof(*remotes));

	if (remotes == NULL)
		return;
	for (o->remotes = remotes; o->nremotes < v->array.n; o->nremotes++)
		read_remote(l, &remotes[o->nremotes], v->array.at[o->nremotes]);
}

bool
leaf_tree_item(struct loader *l, const struct conf_item *item)
{
	const struct conf_value *v = item->value;
	char mode[COMPRESSION_TEXT_MAX];
	struct err e;

	if (loader_key(item->key, "remotes")) {
		read_remotes(l, v);
	} else if (loader_key(item->key, "compression")) {
		if (compression_read(l, v, "s2_auto", mode) &&
		    option_set_string(l->o, options_row("leaf_compression"), str_of(mode), &e) != 0)
			loader_error(l, "%s", e.text);
	} else if (loader_key(item->key, "min_version|minimum_version") && v->kind == CONF_STRING &&
	    leaf_check_version(v->string, &e) != 0) {
		loader_error(l, "%s", e.text);
	} else {
		return (false);
	}
	return (true);
}

/* ---- users of the leaf port ---- */

static struct str
read_text(struct loader *l, const struct conf_value *v)
{
	return (leaf_options_text(&l->o->leaf, loader_want(l, v, CONF_STRING) ? v->string : STR_NONE));
}

static void
read_user(struct loader *l, struct leaf_user *u, const struct conf_value *v)
{
	char text[LOADER_TEXT_MAX];

	if (v->kind != CONF_MAP) {
		loader_error_at(l, v, "Expected user entry to be a map/struct, got %s",
		    loader_text(v, text));
		return;
	}
	for (size_t i = 0; i < v->map.n; i++) {
		const struct conf_item *item = &v->map.at[i];

		loader_item(l, item);
		if (loader_key(item->key, "user|username"))
			u->name = read_text(l, item->value);
		else if (loader_key(item->key, "pass|password"))
			u->password = read_text(l, item->value);
		else if (loader_key(item->key, "account"))
			u->account = read_text(l, item->value);
		else if (!loader_key(item->key, "proxy_required"))
			loader_unknown(l, item);
		else if (loader_want(l, item->value, CONF_BOOL))
			u->proxy_required = item->value->boolean;
	}
	if (u->name.n == 0)
		loader_error_at(l, v, "User entry requires a user");
}

bool
leaf_tree_auth_item(struct loader *l, const struct conf_item *item)
{
	const struct conf_value *v = item->value;
	struct leaf_options *o = &l->o->leaf;
	struct leaf_user *users;

	if (loader_key(item->key, "timeout")) {
		(void)loader_seconds(l, v, "leafnode authorization", &l->o->leaf_auth_timeout);
	} else if (loader_key(item->key, "nkey") && v->kind == CONF_STRING &&
	    !nkey_is(v->string, NKEY_USER)) {
		loader_error(l, "Not a valid public nkey for leafnode authorization");
	} else if (!loader_key(item->key, "users")) {
		return (false);
	} else if ((users = make_list(l, v, o->users, sizeof(*users))) != NULL) {
		for (o->users = users; o->nusers < v->array.n; o->nusers++)
			read_user(l, &users[o->nusers], v->array.at[o->nusers]);
	}
	return (true);
}
