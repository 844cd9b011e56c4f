#include "config.h"

#include <stdio.h>
#include <string.h>

#include "common/base/steps.h"
#include "common/json/json_out.h"
#include "common/base/num.h"
#include "common/json/pick.h"
#include "natsd-js/api/api_level.h"
#include "natsd-js/api/consumer_config.h"

#define TEXT_MAX ((size_t)64 << 20)
#define KEY_NEEDED STR("_nats.req.level")
#define KEY_VERSION STR("_nats.ver")
#define KEY_LEVEL STR("_nats.level")

static int
set_number(struct json_pairs *p, struct arena *a, struct str key, unsigned n)
{
	char text[12];

	snprintf(text, sizeof(text), "%u", n);
	return (json_pairs_set(p, a, key, str_of(text)));
}

int
api_level_track(struct json_pairs *p, struct arena *a, unsigned level)
{
	json_pairs_drop(p, KEY_VERSION);
	json_pairs_drop(p, KEY_LEVEL);
	return (set_number(p, a, KEY_NEEDED, level));
}

int
api_level_tell(struct json_pairs *p, struct arena *a)
{
	return (json_pairs_set(p, a, KEY_VERSION, STR(NATS_VERSION)) != 0 ||
	    set_number(p, a, KEY_LEVEL, API_LEVEL) != 0 ? -1 : 0);
}

/* The members of an object are written one by one: without those of its metadata that are ours.  -1: no memory. */
static int
text_of(const struct json_record *record, size_t metadata, const void *object, struct buf *text)
{
	const struct json_pairs *p = (const void *)((const char *)object + metadata);
	struct json_out j;

	json_begin(&j, text, 0);
	json_record_write_but(&j, record, object, metadata);
	for (unsigned i = 0; i < p->n; i++) {
		if (str_eq(p->list[i].key, KEY_NEEDED) || str_eq(p->list[i].key, KEY_VERSION) ||
		    str_eq(p->list[i].key, KEY_LEVEL))
			continue;
		json_str(&j, p->list[i].key);
		json_str(&j, p->list[i].value);
	}
	return (json_end(&j));
}

bool
api_level_same(const struct json_record *record, size_t metadata, const void *a, const void *b)
{
	struct buf x = BUF_INIT(TEXT_MAX), y = BUF_INIT(TEXT_MAX);
	bool same;

	STEPS_UNIT(same = text_of(record, metadata, a, &x) == 0 && text_of(record, metadata, b, &y) == 0 &&
	    str_eq(buf_str(&x), buf_str(&y)));
	buf_free(&x);
	buf_free(&y);
	return (same);
}

bool
api_level_asked(struct str value)
{
	int64_t level;

	return (value.n > 0 && num_parse_i64(value, INT64_MIN, API_LEVEL, &level) != 0);
}

int
api_level_check(struct str json, struct err *err)
{
	static const struct json_field fields[] = { { .name = "metadata", .type = JSON_TYPE_PAIRS } };
	static const struct json_record record = JSON_RECORD("StreamConfig", fields);
	struct json_pairs metadata = { .n = 0 };
	struct arena memory = ARENA_INIT;
	char why[JSON_RECORD_WHY_MAX];
	struct str level = STR_NONE;
	int result = 0;

	if (json_record_take(json, &record, &metadata, &memory, false, why) == 0)
		level = json_pairs_get(&metadata, STR("_nats.req.level"));
	if (api_level_asked(level))
		result = err_set(err, "unsupported - required API level: " STR_FMT
		    ", current API level: %u", STR_ARG(level), API_LEVEL);
	arena_free(&memory);
	return (result);
}

static bool
is_unreadable(struct str key, struct str value, bool consumer)
{
	struct buf alone = BUF_INIT(TEXT_MAX);
	struct consumer_config *c = NULL;
	struct stream_config *s = NULL;
	struct api_failure why;
	bool unreadable = false;

	if (buf_addf(&alone, "%s{" STR_FMT ":" STR_FMT "}%s", consumer ? "{\"config\":" : "",
	    STR_ARG(key), STR_ARG(value), consumer ? "}" : "") == 0)
		unreadable = consumer ?
		    (c = consumer_config_read(buf_str(&alone), false, &why)) == NULL :
		    (s = stream_config_read(buf_str(&alone), false, &why)) == NULL;
	consumer_config_free(c);
	stream_config_free(s);
	buf_free(&alone);
	return (unreadable);
}

void
api_level_blame(struct str json, bool consumer, struct err *err)
{
	struct json_value object = pick_document(json), value;
	struct str key;
	size_t at = 0;

	while (object.kind == JSON_OBJECT && json_in_next_member(&object, &at, &key, &value)) {
		bool plain = value.kind != JSON_OBJECT && value.kind != JSON_ARRAY;

		if (!is_unreadable(key, value.text, consumer))
			continue;
		(void)err_set(err, "unsupported - config error: invalid value %.*s%sfor field " STR_FMT,
		    plain ? (int)value.text.n : 0, value.text.p, plain ? " " : "", STR_ARG(key));
		return;
	}
}
