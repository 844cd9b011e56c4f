#include "config.h"

#include <assert.h>
#include <string.h>

#include "common/base/num.h"
#include "common/json/json_when.h"
#include "common/json/pick.h"

#define NAME_BYTES 64u

struct json_value
pick_document(struct str text)
{
	char why[JSON_IN_WHY];

	if (text.n == 0 || json_in_check(text, why) != 0)
		return ((struct json_value){ .kind = JSON_NULL });
	return (json_in_value(text));
}

struct json_value
pick(struct json_value object, const char *name)
{
	struct json_value value;
	struct str key;
	size_t at = 0;

	while (object.kind == JSON_OBJECT && json_in_next_member(&object, &at, &key, &value))
		if (json_in_key_is(key, name))
			return (value);
	return ((struct json_value){ .kind = JSON_NULL });
}

struct json_value
pick_last(struct json_value object, const char *name)
{
	struct json_value found = { .kind = JSON_NULL }, key, value;

	for (size_t at = 0; pick_next_member(object, &at, &key, &value);)
		if (value.kind != JSON_NULL && json_in_key_is(key.text, name))
			found = value;
	return (found);
}

struct json_value
pick_path(struct json_value object, const char *path)
{
	char name[NAME_BYTES];

	for (const char *dot; (dot = strchr(path, '.')) != NULL; path = dot + 1) {
		size_t n = (size_t)(dot - path);

		assert(n < sizeof(name));
		memcpy(name, path, n);
		name[n] = '\0';
		object = pick(object, name);
	}
	return (pick(object, path));
}

struct str
pick_object(struct json_value object, const char *name)
{
	struct json_value value = pick(object, name);

	return (value.kind == JSON_OBJECT ? value.text : STR_NONE);
}

struct str
pick_text(struct json_value value, struct arena *memory)
{
	char *text = value.kind != JSON_STRING ? NULL :
	    arena_get(memory, JSON_IN_TEXT_MAX(value.text.n));

	return (text == NULL ? STR("") : (struct str){ text, json_in_text(text, value.text) });
}

struct str
pick_view(struct json_value value, struct arena *memory)
{
	if (value.kind == JSON_STRING && memchr(value.text.p, '\\', value.text.n) == NULL)
		return ((struct str){ value.text.p + 1, value.text.n - 2 });
	return (pick_text(value, memory));
}

struct str
pick_str(struct json_value object, const char *name, struct arena *memory)
{
	return (pick_text(pick(object, name), memory));
}

uint64_t
pick_u64(struct json_value object, const char *name)
{
	uint64_t n;

	return (num_parse_u64(pick(object, name).text, 0, UINT64_MAX, &n) == 0 ? n : 0);
}

bool
pick_bool(struct json_value object, const char *name)
{
	return (str_eq(pick(object, name).text, STR("true")));
}

int64_t
pick_time(struct json_value object, const char *name)
{
	struct json_value value = pick(object, name);
	char why[JSON_RECORD_WHY_MAX];
	struct json_when when;

	if (value.kind != JSON_STRING || json_when_read(value.text, &when, why) != 0)
		return (0);
	return (when.seconds > 0 ? json_when_ns(&when) : 0);
}

bool
pick_next(struct json_value array, size_t *at, struct json_value *value)
{
	return (array.kind == JSON_ARRAY && json_in_next(&array, at, value));
}

bool
pick_next_member(struct json_value object, size_t *at, struct json_value *name, struct json_value *value)
{
	name->kind = JSON_STRING;
	return (object.kind == JSON_OBJECT && json_in_next_member(&object, at, &name->text, value));
}

/* ---- indexes ---- */

int
pick_index(struct name_list *index, struct json_value object, struct arena *memory)
{
	struct json_value name, value;

	for (size_t at = 0; pick_next_member(object, &at, &name, &value);)
		if (pick_index_set(index, pick_text(name, memory), value, memory) != 0 || memory->failed)
			return (-1);
	return (0);
}

int
pick_index_set(struct name_list *index, struct str name, struct json_value value, struct arena *memory)
{
	struct json_value *item = name_list_find(index, name);

	if (item == NULL && ((item = arena_get(memory, sizeof(*item))) == NULL || name_list_add(index, name, item) != 0))
		return (-1);
	*item = value;
	return (0);
}

struct json_value
pick_indexed(const struct name_list *index, struct str name)
{
	const struct json_value *item = name_list_find(index, name);

	return (item != NULL ? *item : (struct json_value){ .kind = JSON_NULL });
}

void
pick_index_write(struct json_out *j, const struct name_list *index)
{
	json_object_begin(j);
	for (uint32_t i = 0; i < index->count; i++) {
		json_key_str(j, index->at[i].name);
		json_raw(j, ((const struct json_value *)index->at[i].item)->text);
	}
	json_object_end(j);
}
