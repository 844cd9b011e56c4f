#include "config.h"

#include <stdarg.h>
#include <stdio.h>

#include "common/base/num.h"
#include "common/jwt/fields.h"

static const struct json_value null = { .kind = JSON_NULL };

bool
strs_has(struct strs list, struct str s)
{
	for (size_t i = 0; i < list.n; i++)
		if (str_eq(list.at[i], s))
			return (true);
	return (false);
}

void
strs_write(struct json_out *j, const char *key, struct strs list)
{
	if (list.n == 0)
		return;
	json_key(j, key);
	json_array_begin(j);
	for (size_t i = 0; i < list.n; i++)
		json_str(j, list.at[i]);
	json_array_end(j);
}

void
fields_fail(struct fields *f, const char *fmt, ...)
{
	char text[ERR_TEXT_MAX];
	va_list ap;

	if (f->failed)
		return;
	f->failed = true;
	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	err_set(f->err, "%s", text);
}

void *
fields_alloc(struct fields *f, struct json_value container, size_t item_size)
{
	struct json_value key, v;
	size_t at = 0, n = 0;
	void *items = NULL;

	while (fields_next(f, container, &at, &v) || pick_next_member(container, &at, &key, &v))
		n++;
	if (n > 0 && (items = arena_get(f->arena, n * item_size)) == NULL)
		fields_fail(f, "out of memory");
	return (items);
}

bool
fields_next(const struct fields *f, struct json_value array, size_t *at, struct json_value *v)
{
	return (!f->failed && pick_next(array, at, v));
}

bool
fields_next_member(struct fields *f, struct json_value object, size_t *at, struct str *key,
    struct json_value *v)
{
	struct json_value name;

	if (f->failed || !pick_next_member(object, at, &name, v))
		return (false);
	*key = value_str(f, name, "key");
	return (true);
}

struct json_value
value_as(struct fields *f, struct json_value v, enum json_kind kind, const char *what)
{
	if (v.kind == kind)
		return (v);
	if (v.kind != JSON_NULL)
		fields_fail(f, "json: field %s has the wrong type", what);
	return (null);
}

struct str
value_str(struct fields *f, struct json_value v, const char *what)
{
	struct str text = pick_view(value_as(f, v, JSON_STRING, what), f->arena);

	if (f->arena->failed)
		fields_fail(f, "out of memory");
	return (text);
}

int64_t
value_int(struct fields *f, struct json_value v, const char *what, int64_t absent)
{
	int64_t n = absent;

	if (value_as(f, v, JSON_NUMBER, what).kind != JSON_NULL &&
	    num_parse_i64(v.text, INT64_MIN, INT64_MAX, &n) != 0)
		fields_fail(f, "json: field %s is not a 64-bit integer", what);
	return (n);
}

struct json_value
field_object(struct fields *f, struct json_value object, const char *name)
{
	return (value_as(f, pick_last(object, name), JSON_OBJECT, name));
}

struct json_value
field_array(struct fields *f, struct json_value object, const char *name)
{
	return (value_as(f, pick_last(object, name), JSON_ARRAY, name));
}

struct str
field_str(struct fields *f, struct json_value object, const char *name)
{
	return (value_str(f, pick_last(object, name), name));
}

struct strs
field_strs(struct fields *f, struct json_value object, const char *name)
{
	struct json_value array = field_array(f, object, name), v;
	struct strs list = { .at = fields_alloc(f, array, sizeof(struct str)) };

	for (size_t at = 0; list.at != NULL && fields_next(f, array, &at, &v);)
		list.at[list.n++] = value_str(f, v, name);
	return (list);
}

int64_t
field_int(struct fields *f, struct json_value object, const char *name, int64_t absent)
{
	return (value_int(f, pick_last(object, name), name, absent));
}

bool
field_bool(struct fields *f, struct json_value object, const char *name)
{
	return (str_eq(value_as(f, pick_last(object, name), JSON_BOOL, name).text, STR("true")));
}
