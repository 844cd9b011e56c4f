#include "config.h"

#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>

#include "common/jwt/jwt.h"
#include "common/text/duration.h"
#include "common/text/quote.h"
#include "natsd-supervisor/config/operator.h"
#include "natsd-supervisor/config/tls_tree.h"

#define RESOLVER_SYNTAX "error parsing account resolver, should be MEM or  URL(\"url\") or a map " \
	"containing dir and type state=[FULL|CACHE])"
#define CACHE_LIMIT 1000

typedef void item_reader(struct loader *, struct str item, struct buf *lines);

static void
store(struct loader *l, const char *option, struct str value)
{
	const struct option_row *r = options_row(option);
	struct err e;

	if (value.n == 0)
		value = STR("");
	if ((int64_t)value.n > r->max || memchr(value.p, '\0', value.n) != NULL)
		loader_error(l, "%s is too long or contains a zero byte", option);
	else if (option_set_string(l->o, r, value, &e) != 0)
		loader_error(l, "%s", e.text);
}

static void
add_line(struct loader *l, struct str item, struct buf *lines)
{
	if (item.n > 0 && memchr(item.p, '\n', item.n) != NULL)
		loader_error(l, "a list entry contains a line break");
	else if (buf_add_str(lines, item) != 0 || buf_add(lines, "\n", 1) != 0)
		loader_error(l, "the list is too long");
}

/* A string or an array of strings. */
static void
store_list(struct loader *l, const char *option, const char *name, const struct conf_value *v,
    item_reader *add)
{
	struct buf lines = BUF_INIT(OPTIONS_ENCODED_MAX);
	bool array = v->kind == CONF_ARRAY;

	for (size_t i = 0; i < (array ? v->array.n : 1); i++) {
		const struct conf_value *item = array ? v->array.at[i] : v;

		if (item->kind == CONF_STRING)
			add(l, item->string, &lines);
		else
			loader_error_at(l, item, "error parsing %s: unsupported type %s%s", name,
			    array ? "in array " : "", conf_type_name(item));
	}
	store(l, option, buf_str(&lines));
	buf_free(&lines);
}

static int
check_token(struct str token, enum jwt_kind kind, struct err *e)
{
	struct arena arena = ARENA_INIT;
	struct jwt jwt;
	int rc = jwt_decode(&jwt, token, kind, &arena, e);

	arena_free(&arena);
	return (rc);
}

/* ---- operators ---- */

/* The line after "-----BEGIN ... -----", or else the whole text. */
static struct str
undecorated(struct str text)
{
	for (struct str rest = text; rest.n > 0;)
		if (str_starts(str_trim(str_cut(&rest, '\n')), STR("---")))
			return (str_trim(str_cut(&rest, '\n')));
	return (str_trim(text));
}

static void
add_operator(struct loader *l, struct str item, struct buf *lines)
{
	char *path = strndup(item.n > 0 ? item.p : "", item.n), *data = NULL;
	struct err e = { .text = "out of memory" };
	size_t n;
	bool is_file = path != NULL && conf_reader_files.read(NULL, path, &data, &n, &e) == 0;
	struct str token = undecorated(is_file ? (struct str){ data, n } : item);

	if ((is_file || str_starts(item, STR("eyJ"))) && check_token(token, JWT_OPERATOR, &e) == 0)
		add_line(l, token, lines);
	else
		loader_error(l, "error parsing operator JWT: %s", e.text);
	if (is_file)
		free(data);
	free(path);
}

static void
add_trusted_key(struct loader *l, struct str key, struct buf *lines)
{
	char quoted[QUOTE_TEXT_MAX];

	if (nkey_is(key, NKEY_OPERATOR))
		add_line(l, key, lines);
	else
		loader_error(l, "trust key %s required to be a valid public operator nkey",
		    quote(key, quoted));
}

/* ---- resolvers ---- */

static void
read_preloads(struct loader *l, const struct conf_value *v)
{
	struct buf lines = BUF_INIT(OPTIONS_ENCODED_MAX);

	if (v->kind != CONF_MAP) {
		loader_error(l, "preload should be a map of account_public_key:account_jwt");
		return;
	}
	for (size_t i = 0; i < v->map.n; i++) {
		const struct conf_item *item = &v->map.at[i];

		loader_item(l, item);
		if (item->value->kind != CONF_STRING)
			loader_error(l, "preload map value should be a string JWT");
		else if (check_token(item->value->string, JWT_ACCOUNT, NULL) != 0)
			loader_error(l, "invalid account JWT");
		else if (buf_addf(&lines, STR_FMT "\t", STR_ARG(item->key)) != 0)
			loader_error(l, "the list is too long");
		else
			add_line(l, str_trim(item->value->string), &lines);
	}
	store(l, "resolver_preload", buf_str(&lines));
	buf_free(&lines);
}

/* The keys of the resolver block match exactly, and unknown ones are no error. */
static const struct conf_value *
member(struct loader *l, const struct conf_value *map, const char *key, enum conf_kind kind)
{
	for (size_t i = 0; i < map->map.n; i++)
		if (str_eq(map->map.at[i].key, str_of(key)))
			return (loader_want(l, map->map.at[i].value, kind) ? map->map.at[i].value : NULL);
	return (NULL);
}

static void
read_duration(struct loader *l, const struct conf_value *map, const char *key, int64_t *ns)
{
	const struct conf_value *v = member(l, map, key, CONF_STRING);
	struct err e;

	if (v != NULL && duration_parse(v->string, ns, &e) != 0)
		loader_error_at(l, map, "%s", e.text);
}

static const char *
directory_problem(const struct options *o)
{
	bool cache = o->resolver == RESOLVER_CACHE;
	struct stat st;

	if (o->resolver_dir[0] == '\0')
		return ("dir has no value and needs to point to a directory");
	if (stat(o->resolver_dir, &st) == 0 && (!S_ISDIR(st.st_mode) || (st.st_mode & S_IWUSR) == 0))
		return ("dir needs to point to an accessible directory");
	if (cache && o->resolver_interval != 0)
		return ("CACHE does not accept sync");
	if (cache && o->resolver_allow_delete)
		return ("CACHE does not accept allow_delete");
	if (cache && o->resolver_hard_delete)
		return ("CACHE does not accept hard_delete");
	if (!cache && o->resolver_ttl != 0)
		return ("FULL does not accept ttl");
	if (o->resolver_hard_delete && !o->resolver_allow_delete)
		return ("hard_delete has no effect without delete");
	return (NULL);
}

static void
read_directory(struct loader *l, const struct conf_value *map, enum options_resolver kind)
{
	char text[DURATION_TEXT_MAX];
	const struct conf_value *v;
	struct options *o = l->o;
	const char *problem;

	o->resolver = kind;
	o->resolver_limit = kind == RESOLVER_CACHE ? CACHE_LIMIT : INT64_MAX;
	if ((v = member(l, map, "dir", CONF_STRING)) != NULL)
		store(l, "resolver_dir", v->string);
	if ((v = member(l, map, "limit", CONF_INT)) != NULL && v->integer > 0)
		o->resolver_limit = v->integer;
	if ((v = member(l, map, "allow_delete", CONF_BOOL)) != NULL)
		o->resolver_allow_delete = v->boolean;
	if ((v = member(l, map, "hard_delete", CONF_BOOL)) != NULL)
		o->resolver_hard_delete = v->boolean;
	read_duration(l, map, "ttl", &o->resolver_ttl);
	read_duration(l, map, "interval", &o->resolver_interval);
	read_duration(l, map, "timeout", &o->resolver_timeout);
	if ((problem = directory_problem(o)) != NULL)
		loader_error_at(l, map, "%s", problem);
	else if (o->resolver_timeout <= 0)
		loader_error_at(l, map, "Fetch timeout %s is too smal",
		    duration_print(o->resolver_timeout, text));
}

/* URL(address) or URL("address"). */
static bool
read_url(struct loader *l, struct str s)
{
	if (s.n < sizeof("URL()") || strncasecmp(s.p, "URL(", 4) != 0 || s.p[s.n - 1] != ')')
		return (false);
	s = str_trim((struct str){ s.p + 4, s.n - 5 });
	if (s.n >= 2 && s.p[0] == '"' && s.p[s.n - 1] == '"')
		s = (struct str){ s.p + 1, s.n - 2 };
	l->o->resolver = RESOLVER_URL;
	store(l, "resolver_url", s);
	return (true);
}

static void
read_resolver(struct loader *l, const struct conf_value *v)
{
	bool map = v->kind == CONF_MAP;
	const struct conf_value *type = map ? member(l, v, "type", CONF_STRING) : v;
	struct str name = type != NULL && type->kind == CONF_STRING ? type->string : STR("");

	if (loader_key(name, "mem|memory"))
		l->o->resolver = RESOLVER_MEMORY;
	else if (map && loader_key(name, "full"))
		read_directory(l, v, RESOLVER_FULL);
	else if (map && loader_key(name, "cache"))
		read_directory(l, v, RESOLVER_CACHE);
	else if (!map && v->kind != CONF_STRING)
		loader_error(l, "error parsing operator resolver, wrong type %s", conf_type_name(v));
	else if (map || !read_url(l, name))
		loader_error_at(l, v, RESOLVER_SYNTAX);
}

static void
read_resolver_tls(struct loader *l, const struct conf_value *v)
{
	struct tls_options *tls = tls_tree(l, v);

	if (tls == NULL)
		return;
	for (size_t i = 0; i < v->map.n; i++) {
		loader_item(l, &v->map.at[i]);
		if (!loader_key(l->key, "ca_file|cert_file|key_file"))
			loader_error(l, "resolver_tls: natsd does not support " STR_FMT, STR_ARG(l->key));
	}
	store(l, "resolver_ca", str_of(tls->ca_pem));
	store(l, "resolver_cert", str_of(tls->cert_pem));
	tls_options_free(l->o->resolver_tls);
	l->o->resolver_tls = tls;
}

bool
operator_tree_item(struct loader *l, const struct conf_item *item)
{
	const struct conf_value *v = item->value;

	if (loader_key(item->key, options_row("operators")->keys))
		store_list(l, "operators", "operators", v, add_operator);
	else if (loader_key(item->key, options_row("trusted_keys")->keys))
		store_list(l, "trusted_keys", "trusted", v, add_trusted_key);
	else if (loader_key(item->key, options_row("resolver")->keys))
		read_resolver(l, v);
	else if (loader_key(item->key, "resolver_tls"))
		read_resolver_tls(l, v);
	else if (loader_key(item->key, "resolver_preload"))
		read_preloads(l, v);
	else if (loader_key(item->key, "resolver_pinned_accounts"))
		store_list(l, "pinned_accounts", "resolver_pinned_accounts", v, add_line);
	else
		return (false);
	return (true);
}

/* ---- the auth callout ---- */

static void
callout_key(struct loader *l, const char *option, const struct conf_value *v, enum nkey_kind kind)
{
	char quoted[QUOTE_TEXT_MAX];

	if (!loader_want(l, v, CONF_STRING))
		return;
	if (nkey_is(v->string, kind))
		store(l, option, v->string);
	else
		loader_error(l, "Expected callout %s, got %s", kind == NKEY_CURVE ?
		    "xkey to be a valid public xkey" : "user to be a valid public account nkey",
		    quote(v->string, quoted));
}

static void
callout_list(struct loader *l, const char *option, const char *name, const struct conf_value *v)
{
	if (v->kind == CONF_ARRAY)
		store_list(l, option, name, v, add_line);
	else
		loader_error(l, "Expected %s field to be an array, got %s", name, conf_type_name(v));
}

static void
callout_item(struct loader *l, const struct conf_item *item)
{
	const struct conf_value *v = item->value;
	char quoted[QUOTE_TEXT_MAX];

	loader_item(l, item);
	if (loader_key(item->key, "issuer")) {
		callout_key(l, "callout_issuer", v, NKEY_ACCOUNT);
	} else if (loader_key(item->key, "xkey|key")) {
		callout_key(l, "callout_xkey", v, NKEY_CURVE);
	} else if (loader_key(item->key, "auth_users|users")) {
		callout_list(l, "callout_users", "auth_users", v);
	} else if (loader_key(item->key, "allowed_accounts")) {
		callout_list(l, "callout_allowed", "allowed accounts", v);
	} else if (loader_key(item->key, "account|acc")) {
		if (loader_want(l, v, CONF_STRING) && v->string.n > 0)
			store(l, "callout_account", v->string);
	} else if (!v->used_as_variable) {
		loader_error(l, "Unknown field %s parsing authorization callout",
		    quote(item->key, quoted));
	}
}

void
callout_tree(struct loader *l, const struct conf_value *v)
{
	size_t errors = l->report->errors.len;

	if (v->kind != CONF_MAP) {
		loader_error(l, "Expected authorization callout to be a map/struct, got %s",
		    conf_type_name(v));
		return;
	}
	for (size_t i = 0; i < v->map.n; i++)
		callout_item(l, &v->map.at[i]);
	if (l->report->errors.len != errors)
		return;
	if (l->o->callout_issuer[0] == '\0')
		loader_error(l, "Authorization callouts require an issuer to be specified");
	else if (l->o->callout_users[0] == '\0')
		loader_error(l, "Authorization callouts require authorized users to be specified");
}
