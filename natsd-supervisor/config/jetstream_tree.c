#include "config.h"

#include "natsd-supervisor/config/jetstream_tree.h"

#include <string.h>

#include "common/base/num.h"
#include "common/text/duration.h"
#include "common/text/quote.h"

int
jetstream_switch(const struct conf_value *v, bool *on, struct err *e)
{
	if (v->kind == CONF_BOOL || v->kind == CONF_MAP) {
		*on = v->kind == CONF_MAP || v->boolean;
		return (0);
	}
	if (v->kind != CONF_STRING)
		return (err_set(e, "Expected map, bool or string to define JetStream, got %s",
		    conf_type_name(v)));
	*on = loader_key(v->string, "enabled|enable");
	if (*on || loader_key(v->string, "disabled|disable"))
		return (0);
	return (err_set(e, "Expected 'enabled' or 'disabled' for string value, got '" STR_FMT "'",
	    STR_ARG(v->string)));
}

static void
expected(struct loader *l, const char *what, const struct conf_value *v)
{
	char key[QUOTE_TEXT_MAX], text[LOADER_TEXT_MAX];

	loader_error(l, "Expected %s for %s, got %s", what, quote(l->key, key),
	    loader_text(v, text));
}

/* ---- the server's block ---- */

void
jetstream_set_strict(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	char text[LOADER_TEXT_MAX];

	if (v->kind == CONF_BOOL)
		option_set_number(l->o, r, v->boolean);
	else
		loader_error(l, "Expected 'true' or 'false' for bool value, got '%s'",
		    loader_text(v, text));
}

void
jetstream_set_cipher(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	char quoted[QUOTE_TEXT_MAX];
	struct err e;
	bool aes;

	if (!loader_want(l, v, CONF_STRING))
		return;
	aes = loader_key(v->string, "aes");
	if (!aes && !loader_key(v->string, "chacha|chachapoly"))
		loader_error(l, "Unknown cipher type: %s", quote(v->string, quoted));
	else if (option_set_string(l->o, r, aes ? STR("aes") : STR("chacha"), &e) != 0)
		loader_error(l, "%s", e.text);
}

/* A number, or a quoted number with one letter for a power of 1024. */
static int
parse_size(const struct conf_value *v, int64_t *bytes, struct err *e)
{
	static const char units[] = { 'K', 'M', 'G', 'T' };
	char quoted[QUOTE_TEXT_MAX];
	struct str digits;
	const char *unit;

	*bytes = v->kind == CONF_INT ? v->integer : 0;
	if (v->kind != CONF_INT && v->kind != CONF_STRING)
		return (err_set(e, "must be int64 or string"));
	if (v->kind == CONF_INT || v->string.n == 0)
		return (0);
	digits = (struct str){ .p = v->string.p, .n = v->string.n - 1 };
	if (num_parse_i64(digits, INT64_MIN, INT64_MAX, bytes) != 0)
		return (err_set(e, "strconv.ParseInt: parsing %s: invalid syntax",
		    quote(digits, quoted)));
	if ((unit = memchr(units, v->string.p[digits.n], sizeof(units))) == NULL)
		return (err_set(e, "sizes defined as strings must end in K, M, G, T"));
	if (!num_mul_i64(*bytes, INT64_C(1024) << (10 * (unit - units)), bytes))
		return (err_set(e, "value is too big"));
	return (0);
}

void
jetstream_set_size(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	const char *name = "max_buffered_size";
	int64_t bytes;
	struct err e;

	if (r == options_row("js_max_memory"))
		name = "max_mem_store";
	else if (r == options_row("js_max_store"))
		name = "max_file_store";
	if (parse_size(v, &bytes, &e) != 0)
		loader_error(l, "%s %s", name, e.text);
	else
		option_set_number(l->o, r, bytes < 0 ? r->number : bytes);
}

void
jetstream_set_count(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	if (v->kind != CONF_INT)
		expected(l, "a parseable size", v);
	else
		option_set_number(l->o, r, v->integer <= 0 ? r->number : v->integer);
}

void
jetstream_set_duration(struct loader *l, const struct option_row *r, const struct conf_value *v)
{
	struct err e;
	int64_t ns;

	if (!loader_want(l, v, CONF_STRING))
		return;
	if (duration_parse(v->string, &ns, &e) != 0)
		loader_error_nowhere(l, "%s", e.text);
	else
		option_set_number(l->o, r, ns);
}

/* ---- an account's block ---- */

static int64_t *
account_limit(struct access_jetstream *js, struct str key)
{
	const struct {
		const char *keys;
		int64_t *limit;
	} limits[] = {
		{ "max_memory|max_mem|mem|memory", &js->tiers->max_memory },
		{ "max_store|max_file|max_disk|store|disk", &js->tiers->max_store },
		{ "max_streams|streams", &js->tiers->max_streams },
		{ "max_consumers|consumers", &js->tiers->max_consumers },
		{ "max_ack_pending", &js->tiers->max_ack_pending },
		{ "memory_max_stream_bytes|mem_max_stream_bytes", &js->tiers->memory_max_stream_bytes },
		{ "store_max_stream_bytes|disk_max_stream_bytes", &js->tiers->store_max_stream_bytes },
	};

	for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++)
		if (loader_key(key, limits[i].keys))
			return (limits[i].limit);
	return (NULL);
}

static void
set_cluster_traffic(struct loader *l, struct access_jetstream *js, const struct conf_value *v)
{
	if (v->kind != CONF_STRING)
		expected(l, "either 'system' or 'owner' string value", v);
	else if (str_eq(v->string, STR("owner")))
		js->owns_traffic = true;
	else if (v->string.n > 0 && !str_eq(v->string, STR("system")))
		expected(l, "'system' or 'owner' string value", v);
}

static void
account_item(struct loader *l, struct access_jetstream *js, const struct conf_item *item)
{
	const struct conf_value *v = item->value;
	int64_t *limit = account_limit(js, item->key);

	loader_item(l, item);
	if (limit != NULL) {
		if (v->kind == CONF_INT)
			*limit = v->integer;
		else
			expected(l, "a parseable size", v);
	} else if (loader_key(item->key, "max_bytes_required|max_stream_bytes|max_bytes")) {
		if (v->kind == CONF_BOOL)
			js->tiers->max_bytes_required = v->boolean;
		else
			expected(l, "a parseable bool", v);
	} else if (loader_key(item->key, "cluster_traffic")) {
		set_cluster_traffic(l, js, v);
	} else {
		loader_unknown(l, item);
	}
}

void
jetstream_set_account(struct loader *l, struct access_jetstream *js, const struct conf_value *v)
{
	struct err e;

	if (jetstream_switch(v, &js->enabled, &e) != 0)
		loader_error_nowhere(l, "%s", e.text);
	else if (v->kind == CONF_MAP)
		for (size_t i = 0; i < v->map.n; i++)
			account_item(l, js, &v->map.at[i]);
}
