#include "config.h"

#include "natsd-front/mqtt/core/document.h"

#include <stdlib.h>

#include "common/base/cursor.h"

struct mqtt_context *
mqtt_context_new(struct str json)
{
	struct mqtt_context *c = json.n == 0 ? NULL : malloc(sizeof(*c) + json.n);

	if (c != NULL)
		*c = (struct mqtt_context){ 1, .json = json_in_value((struct str){ memcpy(c + 1, json.p, json.n), json.n }) };
	return (c);
}

void
mqtt_context_release(struct mqtt_context *c)
{
	if (c == NULL || --c->references > 0)
		return;
	for (unsigned i = 0; i < MQTT_CONTEXT_INDEXES; i++)
		name_list_free(&c->indexes[i]);
	arena_free(&c->memory);
	free(c);
}

struct str
mqtt_json_text(const struct mqtt_tenant *t, struct json_value object, const char *key)
{
	struct str text = pick_str(object, key, &t->broker->scratch);

	return (strlen(text.p) == text.n ? text : STR(""));
}

uint64_t
mqtt_json_number(struct json_value object, const char *key)
{
	uint64_t n = pick_u64(object, key);

	return (n > INT64_MAX ? 0 : n);
}

struct json_out *
mqtt_object_begin(const struct mqtt_tenant *t)
{
	t->broker->object = MQTT_BUF;
	json_begin(&t->broker->writer, &t->broker->object, 0);
	json_object_begin(&t->broker->writer);
	return (&t->broker->writer);
}

struct str
mqtt_object_end(const struct mqtt_tenant *t)
{
	struct mqtt_broker *b = t->broker;
	struct str text;

	json_object_end(&b->writer);
	b->scratch.failed |= json_end(&b->writer) != 0;
	text = b->scratch.failed ? STR_NONE : arena_str(&b->scratch, buf_str(&b->object));
	buf_free(&b->object);
	return (text);
}

struct str
mqtt_object_of(const struct mqtt_tenant *t, const char *key, uint64_t number)
{
	json_ku64(mqtt_object_begin(t), key, number);
	return (mqtt_object_end(t));
}

struct str
mqtt_join(const struct mqtt_tenant *t, struct str a, struct str b)
{
	char *text = arena_get(&t->broker->scratch, a.n + b.n + 1);
	struct wr out;

	if (text == NULL)
		return (STR(""));
	out = wr_of(text, a.n + b.n);
	wr_bytes(&out, a.p, a.n);
	wr_bytes(&out, b.p, b.n);
	return ((struct str){ text, a.n + b.n });
}
