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
