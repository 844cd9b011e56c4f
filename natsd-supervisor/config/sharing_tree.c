/* The arrays exports and imports of an account. */
#include "config.h"

#include "common/base/num.h"
#include "common/text/duration.h"
#include "common/text/quote.h"
#include "natsd-supervisor/config/sharing.h"

static void
read_string(struct access_tree *t, struct str *to, const struct conf_value *v)
{
	if (loader_want(t->l, v, CONF_STRING))
		(void)access_keep(t, to, v->string);
}

static void
read_bool(struct access_tree *t, bool *to, const struct conf_value *v)
{
	if (loader_want(t->l, v, CONF_BOOL))
		*to = v->boolean;
}

static const char *
kind_name(bool service)
{
	return (service ? "service" : "stream");
}

/* The key stream or service, which says what the other keys may be.  NULL: there is neither. */
static const struct conf_item *
find_kind(struct access_tree *t, const struct conf_value *entry, bool *service)
{
	const struct conf_item *found = NULL;
	char quoted[QUOTE_TEXT_MAX];

	for (size_t i = 0; i < entry->map.n; i++) {
		const struct conf_item *item = &entry->map.at[i];
		bool named = item->value->kind == CONF_STRING;

		if (!loader_key(item->key, "stream|service"))
			continue;
		loader_item(t->l, item);
		if (found != NULL) {
			loader_error(t->l, "Detected %s%s%s but already saw a %s",
			    kind_name(!*service), named ? " " : "",
			    named ? quote(item->value->string, quoted) : "", kind_name(*service));
			continue;
		}
		found = item;
		*service = loader_key(item->key, "service");
	}
	return (found);
}

/* ---- exports ---- */

static void
read_approved(struct access_tree *t, struct access_list *list, const struct conf_value *v)
{
	if (!loader_want(t->l, v, CONF_ARRAY) || v->array.n == 0)
		return;
	if ((list->at = access_alloc(t->a, v->array.n * sizeof(*list->at))) == NULL) {
		loader_error(t->l, "out of memory");
		return;
	}
	list->given = true;
	for (list->n = 0; list->n < v->array.n; list->n++)
		read_string(t, &list->at[list->n].subject, v->array.at[list->n]);
}

static void
read_position(struct access_tree *t, struct access_export *x, const struct conf_value *v)
{
	if (loader_want(t->l, v, CONF_INT)) /* no subject has UINT32_MAX tokens */
		x->token_position = (uint64_t)v->integer > UINT32_MAX ? UINT32_MAX
								      : (uint32_t)v->integer;
}

static void
read_response(struct access_tree *t, struct access_export *x, const struct conf_value *v)
{
	char quoted[QUOTE_TEXT_MAX];

	if (v->kind != CONF_STRING)
		loader_error(t->l, "Expected response type to be string, got %s", conf_type_name(v));
	else if (loader_key(v->string, "stream"))
		x->response = ACCESS_STREAMED;
	else if (loader_key(v->string, "chunk|chunked"))
		x->response = ACCESS_CHUNKED;
	else if (!loader_key(v->string, "single|singleton"))
		loader_error(t->l, "Unknown response type: %s", quote(v->string, quoted));
}

static void
read_threshold(struct access_tree *t, struct access_export *x, const struct conf_value *v)
{
	char quoted[QUOTE_TEXT_MAX];
	struct err e;
	int64_t ns;

	if (v->kind != CONF_STRING || duration_parse(v->string, &ns, &e) != 0)
		loader_error(t->l, "Expected response threshold to be a parseable time duration, "
		    "got %s", v->kind == CONF_STRING ? quote(v->string, quoted) : conf_type_name(v));
	else if (ns != 0)
		x->threshold_ns = ns < ACCESS_THRESHOLD_MAX_NS ? ns : ACCESS_THRESHOLD_MAX_NS;
}

/* 50, "50%" or "headers". */
static void
read_sampling(struct access_tree *t, struct access_export *x, const struct conf_value *v)
{
	struct str s = v->kind == CONF_STRING ? v->string : STR_NONE;
	int64_t n = v->kind == CONF_INT ? v->integer : 0;
	char quoted[QUOTE_TEXT_MAX];

	if (s.n > 0 && s.p[s.n - 1] == '%')
		s.n--;
	if (v->kind != CONF_INT && v->kind != CONF_STRING)
		loader_error(t->l, "Expected latency sample to be a string or map/struct, got %s",
		    conf_type_name(v));
	else if (loader_key(s, "headers"))
		x->latency_sampling = 0;
	else if (v->kind == CONF_STRING && num_parse_i64(s, INT64_MIN, INT64_MAX, &n) != 0)
		loader_error(t->l, "Failed to parse latency sample: strconv.Atoi: parsing %s: "
		    "invalid syntax", quote(s, quoted));
	else if (n < 1 || n > 100)
		loader_error(t->l, "bad sampling percentage, should be 1-100");
	else
		x->latency_sampling = (uint32_t)n;
}

static void
read_latency(struct access_tree *t, struct access_export *x, const struct conf_value *v)
{
	x->latency_sampling = 100;
	if (v->kind != CONF_STRING && v->kind != CONF_MAP) {
		loader_error(t->l, "Expected latency entry to be a map/struct or string, got %s",
		    conf_type_name(v));
		return;
	}
	if (v->kind == CONF_STRING)
		read_string(t, &x->latency_subject, v);
	for (size_t i = 0; v->kind == CONF_MAP && i < v->map.n; i++) {
		const struct conf_item *item = &v->map.at[i];

		loader_item(t->l, item);
		if (loader_key(item->key, "sampling"))
			read_sampling(t, x, item->value);
		else if (loader_key(item->key, "subject"))
			read_string(t, &x->latency_subject, item->value);
	}
	if (x->latency_subject.n == 0)
		loader_error_at(t->l, v, "Latency subject required, but missing");
}

static void
read_allow_trace(struct access_tree *t, struct access_export *x, const struct conf_value *v)
{
	read_bool(t, &x->allow_trace, v);
}

static const struct {
	const char *keys;
	void (*read)(struct access_tree *, struct access_export *, const struct conf_value *);
	const char *directive; /* its name in the error if it is for services only, else NULL */
	const char *twice;     /* the error if it has several spellings, else NULL */
} export_keys[] = {
	{ "account_token_position", read_position, NULL, NULL },
	{ "response|response_type", read_response, "response", "Duplicate response type definition" },
	{ "threshold|response_threshold|response_max_time|response_time", read_threshold, "response",
	    "Duplicate response threshold detected" },
	{ "latency", read_latency, "latency", NULL },
	{ "allow_trace", read_allow_trace, "allow_trace", NULL },
};

/* *seen has a bit for each row of export_keys. */
static void
export_item(struct access_tree *t, struct access_export *x, const struct conf_item *item,
    unsigned *seen)
{
	loader_item(t->l, item);
	for (unsigned i = 0; i < sizeof(export_keys) / sizeof(export_keys[0]); i++) {
		if (!loader_key(item->key, export_keys[i].keys))
			continue;
		if (export_keys[i].directive != NULL && !x->service)
			loader_error(t->l, "Detected %s directive on non-service",
			    export_keys[i].directive);
		else if (export_keys[i].twice != NULL && (*seen & 1u << i) != 0)
			loader_error(t->l, "%s", export_keys[i].twice);
		else
			export_keys[i].read(t, x, item->value);
		*seen |= 1u << i;
		return;
	}
	if (loader_key(item->key, "accounts"))
		read_approved(t, &x->approved, item->value);
	else if (!loader_key(item->key, "stream|service"))
		loader_unknown(t->l, item);
}

static void
read_export(struct access_tree *t, uint32_t owner, const struct conf_value *v)
{
	struct written_export w = { .owner = owner, .export.threshold_ns = ACCESS_THRESHOLD_NS };
	const struct conf_item *kind = find_kind(t, v, &w.export.service);
	unsigned seen = 0;

	for (size_t i = 0; i < v->map.n; i++)
		export_item(t, &w.export, &v->map.at[i], &seen);
	if (kind == NULL)
		return;
	if (kind->value->kind != CONF_STRING)
		loader_error_at(t->l, kind->value, "Expected %s name to be string, got %s",
		    kind_name(w.export.service), conf_type_name(kind->value));
	else if (access_keep(t, &w.export.subject, kind->value->string) &&
	    buf_add(&t->exports, &w, sizeof(w)) != 0)
		loader_error(t->l, "out of memory");
}

/* ---- imports ---- */

static void
read_origin(struct access_tree *t, struct written_import *w, const struct conf_value *v)
{
	if (v->kind != CONF_MAP) {
		loader_error_at(t->l, v, "%s entry should be an account map, got %s",
		    w->service ? "Service" : "Stream", conf_type_name(v));
		return;
	}
	for (size_t i = 0; i < v->map.n; i++) {
		const struct conf_item *item = &v->map.at[i];

		loader_item(t->l, item);
		if (loader_key(item->key, "account"))
			read_string(t, &w->account, item->value);
		else if (loader_key(item->key, "subject"))
			read_string(t, &w->subject, item->value);
		else
			loader_unknown(t->l, item);
	}
	if (w->account.n == 0 || w->subject.n == 0)
		loader_error_at(t->l, v, "Expect an account name and a subject");
}

static void
import_item(struct access_tree *t, struct written_import *w, const struct conf_item *item)
{
	loader_item(t->l, item);
	if (loader_key(item->key, "prefix"))
		read_string(t, &w->prefix, item->value);
	else if (loader_key(item->key, "to"))
		read_string(t, &w->to, item->value);
	else if (loader_key(item->key, "share"))
		read_bool(t, &w->share, item->value);
	else if (loader_key(item->key, "allow_trace") && w->service)
		loader_error(t->l, "Detected allow_trace directive on a non-stream");
	else if (loader_key(item->key, "allow_trace"))
		read_bool(t, &w->allow_trace, item->value);
	else if (!loader_key(item->key, "stream|service"))
		loader_unknown(t->l, item);
}

static void
read_import(struct access_tree *t, uint32_t owner, const struct conf_value *v)
{
	struct written_import w = { .owner = owner };
	const struct conf_item *kind = find_kind(t, v, &w.service);

	for (size_t i = 0; i < v->map.n; i++)
		import_item(t, &w, &v->map.at[i]);
	if (kind == NULL)
		return;
	if (!w.service && w.prefix.n != 0 && w.to.n != 0)
		loader_error(t->l, "Stream import can not have a 'prefix' and a 'to' property");
	read_origin(t, &w, kind->value);
	if (buf_add(&t->imports, &w, sizeof(w)) != 0)
		loader_error(t->l, "out of memory");
}

/* ---- the arrays ---- */

static void
read_all(struct access_tree *t, uint32_t owner, const struct conf_value *v, const char *what,
    void (*read)(struct access_tree *, uint32_t, const struct conf_value *))
{
	if (v->kind != CONF_ARRAY) {
		loader_error(t->l, "%ss should be an array, got %s", what, conf_type_name(v));
		return;
	}
	for (size_t i = 0; i < v->array.n; i++) {
		if (v->array.at[i]->kind == CONF_MAP)
			read(t, owner, v->array.at[i]);
		else
			loader_error_at(t->l, v->array.at[i], "%s Items should be a map with type "
			    "entry, got %s", what, conf_type_name(v->array.at[i]));
	}
}

void
sharing_read_exports(struct access_tree *t, uint32_t owner, const struct conf_value *v)
{
	read_all(t, owner, v, "Export", read_export);
}

void
sharing_read_imports(struct access_tree *t, uint32_t owner, const struct conf_value *v)
{
	read_all(t, owner, v, "Import", read_import);
}
