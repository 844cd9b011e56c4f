#include "config.h"

#include "natsd-front/mqtt/core/legacy.h"

#include <stdlib.h>

#include "common/subject/subject.h"
#include "natsd-front/mqtt/core/device.h"
#include "natsd-front/mqtt/core/streams.h"

#define IF_ABSENT STR("NATS/1.0\r\nNats-Expected-Last-Subject-Sequence:0\r\n\r\n")

/* The next call of a chain. */
#define THEN(call, callback, number) (&(struct mqtt_call){ .done = (callback), \
	.session = (call)->session, .context = (call)->context, .tag = (number) })

static void move_session(const struct mqtt_call *, uint64_t index);
static void list_streams(const struct mqtt_call *, uint64_t offset);
static void move_retained(const struct mqtt_call *, const struct mqtt_reply *);

static bool
succeeded(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	if (r->error != NULL)
		mqtt_session_fail(call->session, "converting legacy streams", r->error);
	return (r->error == NULL);
}

/* Stores the reply's message under another subject. */
static void
copy(const struct mqtt_reply *r, struct mqtt_request to, const struct mqtt_call *call)
{
	struct mqtt_stored m;

	if (mqtt_stored_of(r, &m) != 0) {
		mqtt_session_fail(call->session, "converting legacy streams", "out of memory");
		return;
	}
	to.payload = m.payload;
	mqtt_send(call->session->tenant, &to, call);
	free(m.memory);
}

/* ---- sessions: the context lists their streams, and the tag is an index ---- */

static const char *
stream_at(const struct mqtt_call *call, uint64_t index)
{
	return (json_string_value(json_array_get(call->context, (size_t)index)));
}

static void
on_session_copied(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	if (r->code != MQTT_JS_WRONG_SEQUENCE && !succeeded(call, r))
		return;
	mqtt_api(call->tenant, "STREAM.DELETE.", stream_at(call, call->tag), json_object(),
	    THEN(call, NULL, 0));
	move_session(call, call->tag + 1);
}

/* A stream that holds no session is somebody else's, and stays. */
static void
on_session_loaded(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	char prefix[MQTT_SESSIONS_PREFIX_MAX], hash[NAME_HASH_CHARS + 1];
	uint64_t seq;
	json_t *record = mqtt_stored_json(r, &seq);
	struct str id = mqtt_json_text(record, "id");

	if (id.n > 0)
		copy(r, (struct mqtt_request){ .prefix = mqtt_sessions_prefix(call->tenant, prefix),
		    .subject = name_hash(id, hash), .headers = IF_ABSENT },
		    THEN(call, on_session_copied, call->tag));
	else if (r->code == MQTT_JS_NO_MESSAGE || r->code == MQTT_JS_NO_STREAM || succeeded(call, r))
		move_session(call, call->tag + 1);
	json_decref(record);
}

static void
move_session(const struct mqtt_call *call, uint64_t index)
{
	const char *stream = stream_at(call, index);

	if (stream != NULL)
		mqtt_get_last(call->tenant, stream, STR(""), str_of(stream),
		    THEN(call, on_session_loaded, index));
	else
		call->tenant->has_legacy_sessions = false;
}

static void
on_streams_listed(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	const json_t *names = json_object_get(r->json, "streams");
	size_t count = json_array_size(names);

	for (size_t i = 0; i < count; i++) {
		struct str name = str_of(json_string_value(json_array_get(names, i)));

		if (str_starts(name, STR(MQTT_SESSIONS "_")) && subject_is_plain(name))
			(void)json_array_append(call->context, json_array_get(names, i));
	}
	if (count > 0 && call->tag + count < mqtt_json_number(r->json, "total"))
		list_streams(call, call->tag + count);
	else if (succeeded(call, r))
		move_session(call, 0);
}

static void
list_streams(const struct mqtt_call *call, uint64_t offset)
{
	mqtt_api(call->tenant, "STREAM.NAMES", "", json_pack("{s:I}", "offset", (json_int_t)offset),
	    THEN(call, on_streams_listed, offset));
}

void
mqtt_legacy_move_sessions(struct mqtt_session *s)
{
	const struct mqtt_call first = { .tenant = s->tenant, .session = s, .context = json_array() };

	list_streams(&first, 0);
	json_decref(first.context);
}

/* ---- retained messages: the context is the stream's configuration, the tag a sequence ---- */

static void
update_stream(const char *key, json_t *value, const struct mqtt_call *call)
{
	mqtt_api(call->session->tenant, "STREAM.UPDATE.", MQTT_RETAINED,
	    json_object_set_new(call->context, key, value) == 0 ? json_incref(call->context) : NULL,
	    call);
}

static void
on_retained_loaded(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	uint64_t seq = 0;
	json_t *record = mqtt_stored_json(r, &seq);
	struct str subject = mqtt_json_text(record, "subject");

	if (r->code == MQTT_JS_NO_MESSAGE)
		update_stream("max_msgs_per_subject", json_integer(1), THEN(call, NULL, 0));
	else if (seq <= call->tag)
		(void)succeeded(call, r);
	else if (mqtt_topic_fault(subject, true) == NULL && subject_valid(subject))
		copy(r, (struct mqtt_request){ .prefix = STR(MQTT_RETAINED_PREFIX), .subject = subject },
		    THEN(call, move_retained, seq));
	else
		move_retained(THEN(call, NULL, seq), r);
	json_decref(record);
}

/* Deletes the message that was just dealt with, and loads the next. */
static void
move_retained(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct mqtt_tenant *t = call->session->tenant;

	if (!succeeded(call, r))
		return;
	if (call->tag != 0)
		mqtt_delete(t, MQTT_RETAINED, call->tag, THEN(call, NULL, 0));
	mqtt_get_next(t, MQTT_RETAINED, "$MQTT.rmsgs", call->tag + 1,
	    THEN(call, on_retained_loaded, call->tag));
}

void
mqtt_legacy_move_retained(struct mqtt_session *s, json_t *config)
{
	update_stream("subjects", json_pack("[s]", MQTT_RETAINED_PREFIX ">"),
	    &(struct mqtt_call){ .done = move_retained, .session = s, .context = config });
}
