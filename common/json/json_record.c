#include "config.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/json/json_in.h"
#include "common/json/json_record.h"
#include "common/json/json_when.h"
#include "common/text/quote.h"

static const char *const type_names[] = {
	[JSON_TYPE_BOOL] = "bool",
	[JSON_TYPE_INT] = "int",
	[JSON_TYPE_INT32] = "int32",
	[JSON_TYPE_BYTE] = "uint8",
	[JSON_TYPE_UINT64] = "uint64",
	[JSON_TYPE_TEXT] = "string",
	[JSON_TYPE_TEXTS] = "[]string",
	[JSON_TYPE_BYTES] = "[]uint8",
	[JSON_TYPE_STR] = "string",
	[JSON_TYPE_STRS] = "[]string",
	[JSON_TYPE_INTS] = "[]int",
	[JSON_TYPE_PAIRS] = "map[string]string",
};

static const char *
type_name(const struct json_field *f)
{
	if (f->as != NULL)
		return (f->as);
	return (f->record != NULL ? f->record->type : type_names[f->type]);
}

static const struct json_field *
field_find(const struct json_record *r, struct str key)
{
	size_t i;

	for (i = 0; i < r->n; i++)
		if (json_in_key_is(key, r->fields[i].name))
			return (&r->fields[i]);
	return (NULL);
}

/* ---- do the values fit ---- */

struct reading {
	struct arena *arena;
	bool strict;
	bool refused; /* why says it: the first error counts, what follows is only looked at */
	char *why;
};

/* Cut where it does not fit. */
static void __attribute__((format(printf, 2, 3)))
say(char why[JSON_RECORD_WHY_MAX], const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(why, JSON_RECORD_WHY_MAX, fmt, ap);
	va_end(ap);
}

/* Where in the document we are, for the text of an error. */
struct place {
	const struct json_record *record;
	const struct json_field *field;
	const struct place *outer; /* NULL: not inside of another */
	struct str key;		   /* as written, with its quotes; empty: an element of a list */
	size_t index;		   /* of that element */
};

/* Of the first element of the list or map at p. */
static struct place
place_within(const struct place *p)
{
	return ((struct place){ .record = p->record, .field = p->field, .outer = p });
}

static size_t
path_put(const struct place *p, char *out, size_t size)
{
	size_t n = p->outer == NULL ? (size_t)snprintf(out, size, "%s", p->record->name)
				    : path_put(p->outer, out, size);
	int more;

	if (n >= size)
		return (n);
	if (p->key.n == 0)
		more = snprintf(out + n, size - n, ".%zu", p->index);
	else
		more = snprintf(out + n, size - n, ".%.*s", (int)(p->key.n - 2), p->key.p + 1);
	return (n + (more < 0 ? 0 : (size_t)more));
}

static void
misfit(struct reading *r, const struct place *p, const char *what, const char *type)
{
	char path[JSON_RECORD_WHY_MAX / 2];

	if (r->refused)
		return;
	r->refused = true;
	path_put(p, path, sizeof(path));
	say(r->why, "json: cannot unmarshal %s into %s%s of type %s", what,
	    p->key.n == 0 ? "" : "Go struct field ", path, type);
}

static const char *
kind_name(const struct json_value *v)
{
	static const char *const kinds[] = { [JSON_NULL] = "null", [JSON_BOOL] = "bool",
		[JSON_NUMBER] = "number", [JSON_STRING] = "string", [JSON_ARRAY] = "array",
		[JSON_OBJECT] = "object" };

	return (kinds[v->kind]);
}

/* Decimal digits with or without a sign, between the two; false: something else, or outside. */
static bool
number_read(struct str s, int64_t least, uint64_t most, int64_t *to)
{
	bool minus = s.n > 0 && s.p[0] == '-';
	uint64_t limit = minus ? (uint64_t)0 - (uint64_t)least : most, v = 0, digit;
	size_t i;

	for (i = minus ? 1 : 0; i < s.n; i++) {
		digit = (uint64_t)(uint8_t)s.p[i] - '0';
		if (digit > 9 || v > (UINT64_MAX - digit) / 10)
			return (false);
		v = v * 10 + digit;
	}
	if (v > limit)
		return (false);
	*to = (int64_t)(minus ? (uint64_t)0 - v : v);
	return (true);
}

static void
fit_number(struct reading *r, const struct place *p, const struct json_value *v, const char *type)
{
	static const struct {
		int64_t least;
		uint64_t most;
	} ranges[] = {
		[JSON_TYPE_INT] = { INT64_MIN, INT64_MAX },
		[JSON_TYPE_INT32] = { INT32_MIN, INT32_MAX },
		[JSON_TYPE_BYTE] = { 0, UINT8_MAX },
		[JSON_TYPE_UINT64] = { 0, UINT64_MAX },
		[JSON_TYPE_INTS] = { INT64_MIN, INT64_MAX },
	};
	enum json_type t = p->field->type;
	char what[120];
	int64_t number;

	if (v->kind != JSON_NUMBER) {
		misfit(r, p, kind_name(v), type);
		return;
	}
	if (number_read(v->text, ranges[t].least, ranges[t].most, &number))
		return;
	snprintf(what, sizeof(what), "number %.*s", (int)(v->text.n < 100 ? v->text.n : 100), v->text.p);
	misfit(r, p, what, type);
}

/* What is said of the type of an element: that of the list without its brackets. */
static void
fit_numbers(struct reading *r, const struct place *p, const struct json_value *v)
{
	struct place in = place_within(p);
	struct json_value item;
	size_t at = 0;

	if (v->kind != JSON_ARRAY)
		misfit(r, p, kind_name(v), type_name(p->field));
	else
		for (; json_in_next(v, &at, &item); in.index++)
			if (item.kind != JSON_NULL)
				fit_number(r, &in, &item, type_name(p->field) + 2);
}

static void
fit_texts(struct reading *r, const struct place *p, const struct json_value *v)
{
	struct place in = place_within(p);
	struct json_value item;
	size_t at = 0;

	if (v->kind != JSON_ARRAY)
		misfit(r, p, kind_name(v), type_name(p->field));
	else
		for (; json_in_next(v, &at, &item); in.index++)
			if (item.kind != JSON_STRING && item.kind != JSON_NULL)
				misfit(r, &in, kind_name(&item), type_names[JSON_TYPE_TEXT]);
}

static void
fit_pairs(struct reading *r, const struct place *p, const struct json_value *v)
{
	struct place in = place_within(p);
	struct json_value item;
	size_t at = 0;

	if (v->kind != JSON_OBJECT)
		misfit(r, p, kind_name(v), type_name(p->field));
	else
		while (json_in_next_member(v, &at, &in.key, &item))
			if (item.kind != JSON_STRING && item.kind != JSON_NULL)
				misfit(r, &in, kind_name(&item), type_names[JSON_TYPE_TEXT]);
}

static int fit_members(struct reading *, const struct json_record *, const struct place *outer,
    const struct json_value *object);

static int
fit_record(struct reading *r, const struct place *p, const struct json_value *v)
{
	if (v->kind == JSON_OBJECT)
		return (fit_members(r, p->field->record, p, v));
	misfit(r, p, kind_name(v), p->field->record->type);
	return (0);
}

static int
fit_records(struct reading *r, const struct place *p, const struct json_value *v)
{
	struct place in = place_within(p);
	struct json_value item;
	size_t at = 0;

	if (v->kind != JSON_ARRAY) {
		misfit(r, p, kind_name(v), type_name(p->field));
		return (0);
	}
	for (; json_in_next(v, &at, &item); in.index++)
		if (item.kind != JSON_NULL && fit_record(r, &in, &item) != 0)
			return (-1);
	return (0);
}

/* Which one; n: none. */
static unsigned
name_find(const struct json_names *names, const struct json_value *v)
{
	unsigned i = 0;

	while (i < names->n && (v->kind != JSON_STRING || v->text.n - 2 != strlen(names->list[i]) ||
	    (names->any_case ? strncasecmp : strncmp)(v->text.p + 1, names->list[i], v->text.n - 2) != 0))
		i++;
	return (i);
}

static int
fit_name(struct reading *r, const struct json_names *names, const struct json_value *v)
{
	char quoted[QUOTE_TEXT_MAX];

	if (r->refused || name_find(names, v) < names->n)
		return (0);
	if (names->refusal != NULL && names->refusal[strlen(names->refusal) - 1] == ' ')
		say(r->why, "%s" STR_FMT, names->refusal, STR_ARG(v->text));
	else if (names->refusal != NULL)
		say(r->why, "%s", names->refusal);
	else
		say(r->why, "can not unmarshal %s", quote(v->text, quoted));
	return (-1);
}

/* -1: nothing more is looked at. */
static int
fit(struct reading *r, const struct place *p, const struct json_value *v)
{
	struct json_when when;

	switch (p->field->type) {
	case JSON_TYPE_BOOL:
		if (v->kind != JSON_BOOL)
			misfit(r, p, kind_name(v), type_name(p->field));
		break;
	case JSON_TYPE_TEXT:
	case JSON_TYPE_STR:
		if (v->kind != JSON_STRING)
			misfit(r, p, kind_name(v), type_name(p->field));
		break;
	case JSON_TYPE_INT:
	case JSON_TYPE_INT32:
	case JSON_TYPE_BYTE:
	case JSON_TYPE_UINT64:
		fit_number(r, p, v, type_name(p->field));
		break;
	case JSON_TYPE_INTS:
		fit_numbers(r, p, v);
		break;
	case JSON_TYPE_TEXTS:
	case JSON_TYPE_STRS:
		fit_texts(r, p, v);
		break;
	case JSON_TYPE_BYTES:
		if (v->kind != JSON_STRING && v->kind != JSON_ARRAY)
			misfit(r, p, kind_name(v), type_name(p->field));
		break;
	case JSON_TYPE_PAIRS:
		fit_pairs(r, p, v);
		break;
	case JSON_TYPE_RECORD:
	case JSON_TYPE_PART:
		return (fit_record(r, p, v));
	case JSON_TYPE_RECORDS:
		return (fit_records(r, p, v));
	case JSON_TYPE_NAME:
		return (fit_name(r, p->field->names, v));
	case JSON_TYPE_TIME:
		if (v->kind != JSON_STRING)
			misfit(r, p, kind_name(v), "time.Time");
		return (r->refused ? 0 : json_when_read(v->text, &when, r->why));
	}
	return (0);
}

static void
unknown(struct reading *r, struct str key)
{
	char text[JSON_RECORD_WHY_MAX * 3], quoted[QUOTE_TEXT_MAX];
	size_t most = sizeof(text) / 3;

	if (!r->strict || r->refused)
		return;
	r->refused = true;
	if (key.n > most) /* it is cut below */
		key = (struct str){ key.p, most };
	say(r->why, "json: unknown field %s",
	    quote((struct str){ text, json_in_text(text, key) }, quoted));
}

static int
fit_members(struct reading *r, const struct json_record *record, const struct place *outer,
    const struct json_value *object)
{
	struct place p = { .record = record, .outer = outer };
	struct json_value v;
	struct str key;
	size_t at = 0;

	while (json_in_next_member(object, &at, &key, &v)) {
		p.key = key;
		p.field = field_find(record, key);
		if (p.field == NULL)
			unknown(r, key);
		else if ((v.kind != JSON_NULL || p.field->type == JSON_TYPE_NAME) && fit(r, &p, &v) != 0)
			return (-1);
	}
	return (0);
}

/* 0; 1: it is null, which says nothing; -1. */
static int
fit_document(struct reading *r, const struct json_record *record, const struct json_value *v)
{
	if (v->kind == JSON_NULL)
		return (1);
	if (v->kind != JSON_OBJECT) {
		say(r->why,
		    "json: cannot unmarshal %s into Go value of type %s", kind_name(v), record->type);
		return (-1);
	}
	return (fit_members(r, record, NULL, v) != 0 || r->refused ? -1 : 0);
}

/* ---- keeping them ---- */

void
json_text_wipe(struct json_text *t)
{
	if (t->p != NULL) {
		explicit_bzero(t->p, t->n);
		free(t->p);
	}
	*t = (struct json_text){ NULL, 0 };
}

static int
text_store(struct json_text *t, struct str quoted)
{
	char *p = malloc(JSON_IN_TEXT_MAX(quoted.n) + 1);

	if (p == NULL)
		return (-1);
	json_text_wipe(t);
	t->n = json_in_text(p, quoted);
	p[t->n] = '\0';
	t->p = p;
	return (0);
}

/* Null is an empty one. */
static struct str
str_make(struct arena *a, const struct json_value *v)
{
	char *p = v->kind == JSON_NULL ? NULL : arena_get(a, JSON_IN_TEXT_MAX(v->text.n));

	return (p == NULL ? STR_NONE : (struct str){ p, json_in_text(p, v->text) });
}

static unsigned
count(const struct json_value *v)
{
	struct json_value item;
	size_t at = 0;
	struct str key;
	unsigned n = 0;

	while (v->kind == JSON_ARRAY ? json_in_next(v, &at, &item) :
				       json_in_next_member(v, &at, &key, &item))
		n++;
	return (n);
}

static void
strs_store(struct arena *a, struct json_strs *to, const struct json_value *v)
{
	struct json_value item;
	size_t at = 0;

	to->n = 0;
	to->list = arena_get(a, count(v) * sizeof(*to->list));
	while (to->list != NULL && json_in_next(v, &at, &item))
		to->list[to->n++] = str_make(a, &item);
}

static void
ints_store(struct arena *a, struct json_ints *to, const struct json_value *v)
{
	struct json_value item;
	size_t at = 0;

	to->n = 0;
	to->list = arena_get(a, count(v) * sizeof(*to->list));
	while (to->list != NULL && json_in_next(v, &at, &item))
		number_read(item.text, INT64_MIN, INT64_MAX, &to->list[to->n++]);
}

static int
by_key(const void *a, const void *b)
{
	const struct json_pair *x = a, *y = b;
	int order = str_cmp(x->key, y->key);

	return (order != 0 ? order : x->said < y->said ? -1 : x->said > y->said);
}

/* In their order; of those with the same key the last one said counts. */
static void
pairs_settle(struct json_pairs *p)
{
	unsigned kept = 0;

	if (p->n > 1)
		qsort(p->list, p->n, sizeof(*p->list), by_key);
	for (unsigned i = 0; i < p->n; i++)
		if (i + 1 == p->n || !str_eq(p->list[i].key, p->list[i + 1].key))
			p->list[kept++] = p->list[i];
	for (unsigned i = 0; i < kept; i++)
		p->list[i].said = i;
	p->n = kept;
}

static void
pairs_store(struct arena *a, struct json_pairs *to, const struct json_value *v)
{
	struct json_pairs fresh = { .n = to->n };
	struct json_value item, name;
	struct str key;
	size_t at = 0;

	fresh.list = arena_get(a, (to->n + count(v)) * sizeof(*fresh.list));
	if (fresh.list == NULL)
		return;
	if (to->n > 0)
		memcpy(fresh.list, to->list, to->n * sizeof(*fresh.list));
	for (; json_in_next_member(v, &at, &key, &item); fresh.n++) {
		name = (struct json_value){ .kind = JSON_STRING, .text = key };
		fresh.list[fresh.n] = (struct json_pair){ .key = str_make(a, &name),
			.value = str_make(a, &item), .said = fresh.n };
	}
	pairs_settle(&fresh);
	*to = fresh;
}

struct str
json_pairs_get(const struct json_pairs *p, struct str key)
{
	for (unsigned i = 0; i < p->n; i++)
		if (str_eq(p->list[i].key, key))
			return (p->list[i].value);
	return (STR_NONE);
}

int
json_pairs_set(struct json_pairs *p, struct arena *a, struct str key, struct str value)
{
	struct json_pairs fresh = { .n = p->n };

	fresh.list = arena_get(a, ((size_t)p->n + 1) * sizeof(*fresh.list));
	if (fresh.list == NULL)
		return (-1);
	if (p->n > 0)
		memcpy(fresh.list, p->list, p->n * sizeof(*fresh.list));
	fresh.list[fresh.n] = (struct json_pair){ .key = arena_str(a, key), .value = arena_str(a, value),
		.said = fresh.n };
	fresh.n++;
	pairs_settle(&fresh);
	*p = fresh;
	return (a->failed ? -1 : 0);
}

void
json_pairs_drop(struct json_pairs *p, struct str key)
{
	unsigned kept = 0;

	for (unsigned i = 0; i < p->n; i++)
		if (!str_eq(p->list[i].key, key))
			p->list[kept++] = p->list[i];
	p->n = kept;
}

static int members_store(struct reading *, const struct json_record *, const struct json_value *,
    void *to);

static int
record_store(struct reading *r, const struct json_record *record, const struct json_value *v, void **to)
{
	if (v->kind == JSON_NULL)
		return (0);
	if (*to == NULL)
		*to = arena_get(r->arena, record->bytes);
	return (*to == NULL ? -1 : members_store(r, record, v, *to));
}

static int
records_store(struct reading *r, const struct json_record *record, const struct json_value *v,
    struct json_records *to)
{
	struct json_value item;
	size_t at = 0;

	to->n = 0;
	to->list = arena_get(r->arena, count(v) * sizeof(*to->list));
	while (to->list != NULL && json_in_next(v, &at, &item))
		if (record_store(r, record, &item, &to->list[to->n++]) != 0)
			return (-1);
	return (0);
}

/* -1: no memory; of the arena's that is known at the end. */
static int
field_store(struct reading *r, const struct json_field *f, const struct json_value *v, void *record)
{
	void *to = (char *)record + f->at;

	switch (f->type) {
	case JSON_TYPE_TEXT:
		return (text_store(to, v->text));
	case JSON_TYPE_BOOL:
		*(bool *)to = v->text.p[0] == 't';
		break;
	case JSON_TYPE_TEXTS:
		*(struct json_value *)to = *v;
		break;
	case JSON_TYPE_INT:
	case JSON_TYPE_INT32:
	case JSON_TYPE_BYTE:
	case JSON_TYPE_UINT64:
		number_read(v->text, INT64_MIN, UINT64_MAX, to);
		break;
	case JSON_TYPE_STR:
		*(struct str *)to = str_make(r->arena, v);
		break;
	case JSON_TYPE_STRS:
		strs_store(r->arena, to, v);
		break;
	case JSON_TYPE_INTS:
		ints_store(r->arena, to, v);
		break;
	case JSON_TYPE_PAIRS:
		pairs_store(r->arena, to, v);
		break;
	case JSON_TYPE_PART:
		return (members_store(r, f->record, v, to));
	case JSON_TYPE_RECORD:
		return (record_store(r, f->record, v, to));
	case JSON_TYPE_RECORDS:
		return (records_store(r, f->record, v, to));
	case JSON_TYPE_NAME:
		*(unsigned *)to = name_find(f->names, v);
		break;
	case JSON_TYPE_TIME:
		return (json_when_read(v->text, to, r->why));
	case JSON_TYPE_BYTES:
		break;
	}
	return (0);
}

static int
members_store(struct reading *r, const struct json_record *record, const struct json_value *object,
    void *to)
{
	const struct json_field *f;
	struct json_value v;
	struct str key;
	size_t at = 0;

	while (json_in_next_member(object, &at, &key, &v)) {
		f = field_find(record, key);
		if (f != NULL && f->at != JSON_NOT_KEPT && v.kind != JSON_NULL &&
		    field_store(r, f, &v, to) != 0)
			return (-1);
	}
	return (0);
}

static int
document_read(struct reading *r, const struct json_record *record, struct str json, void *to)
{
	struct json_value v = json_in_value(json);
	int rc = fit_document(r, record, &v);

	if (rc != 0 || to == NULL)
		return (rc < 0 ? -1 : 0);
	if (members_store(r, record, &v, to) == 0 && (r->arena == NULL || !r->arena->failed))
		return (0);
	say(r->why, "no memory");
	return (-1);
}

int
json_record_read(struct str json, const struct json_record *record, void *to,
    char why[JSON_RECORD_WHY_MAX])
{
	struct reading r = { .why = why };

	return (json_in_check(json, why) != 0 ? -1 : document_read(&r, record, json, to));
}

int
json_record_take(struct str body, const struct json_record *record, void *to, struct arena *arena,
    bool strict, char why[JSON_RECORD_WHY_MAX])
{
	struct reading r = { .arena = arena, .strict = strict, .why = why };
	struct str value;
	size_t at = 0, n;
	int rc;

	while ((rc = json_in_take(body, &at, &value, why)) == 1)
		if (document_read(&r, record, value, to) != 0)
			return (-1);
	if (rc == 0)
		return (0);
	n = strlen(why);
	if (strcmp(why, "unexpected EOF") != 0)
		snprintf(why + n, JSON_RECORD_WHY_MAX - n, " at offset %zu", at);
	return (rc);
}
