#include "config.h"

#include "natsd-front/mqtt/core/stream_api.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/text/base64.h"

void
mqtt_get_last(struct mqtt_tenant *t, const char *stream, struct str prefix, struct str subject,
    const struct mqtt_call *call)
{
	json_kstr(mqtt_object_begin(t), "last_by_subj", mqtt_join(t, prefix, subject));
	mqtt_api(t, "STREAM.MSG.GET.", stream, mqtt_object_end(t), call);
}

void
mqtt_get_next(struct mqtt_tenant *t, const char *stream, const char *filter, uint64_t from_seq,
    const struct mqtt_call *call)
{
	struct json_out *j = mqtt_object_begin(t);

	json_ku64(j, "seq", from_seq);
	json_kstr(j, "next_by_subj", str_of(filter));
	mqtt_api(t, "STREAM.MSG.GET.", stream, mqtt_object_end(t), call);
}

void
mqtt_purge(struct mqtt_tenant *t, const char *stream, struct str filter, const struct mqtt_call *call)
{
	json_kstr(mqtt_object_begin(t), "filter", filter);
	mqtt_api(t, MQTT_PURGE, stream, mqtt_object_end(t), call);
}

void
mqtt_delete(struct mqtt_tenant *t, const char *stream, uint64_t seq, const struct mqtt_call *call)
{
	struct json_out *j = mqtt_object_begin(t);

	json_ku64(j, "seq", seq);
	json_kbool(j, "no_erase", true);
	mqtt_api(t, "STREAM.MSG.DELETE.", stream, mqtt_object_end(t), call);
}

struct str
mqtt_expectation(uint64_t seq, char out[MQTT_EXPECTATION_MAX])
{
	(void)snprintf(out, MQTT_EXPECTATION_MAX, "NATS/1.0\r\nNats-Expected-Last-Subject-Sequence:%" PRIu64 "\r\n\r\n", seq);
	return (str_of(out));
}

bool
mqtt_is_conflict(const struct mqtt_reply *r)
{
	return (r->code == MQTT_JS_WRONG_SEQUENCE || r->code == MQTT_JS_SEQUENCE_IN_USE);
}

bool
mqtt_is_refusal(const struct mqtt_reply *r)
{
	return (r->code != 0 && r->code != MQTT_JS_NO_LEADER);
}

/* Decodes a base64 string.  The result's length is SIZE_MAX for invalid input or no memory. */
static struct str
decode(struct json_value value, struct arena *memory)
{
	struct str text = pick_view(value, memory);
	char *to = arena_get(memory, text.n);

	if (memory->failed)
		return ((struct str){ .n = SIZE_MAX });
	return ((struct str){ to, text.n == 0 ? 0 : base64_decode_std(text, (uint8_t *)to, text.n) });
}

int
mqtt_stored_of(const struct mqtt_tenant *t, struct json_value reply, struct mqtt_stored *m)
{
	struct json_value message = pick(reply, "message");

	m->seq = mqtt_json_number(message, "seq");
	m->subject = mqtt_json_text(t, message, "subject");
	m->headers = decode(pick(message, "hdrs"), &t->broker->scratch);
	m->payload = decode(pick(message, "data"), &t->broker->scratch);
	return (m->seq != 0 && m->headers.n != SIZE_MAX && m->payload.n != SIZE_MAX ? 0 : -1);
}

struct json_value
mqtt_stored_json(const struct mqtt_tenant *t, struct json_value reply, uint64_t *seq)
{
	struct json_value none = { .kind = JSON_NULL }, json;
	struct mqtt_stored m;

	if (mqtt_stored_of(t, reply, &m) != 0)
		return (none);
	*seq = m.seq;
	json = pick_document(m.payload);
	return (json.kind == JSON_OBJECT ? json : none);
}
