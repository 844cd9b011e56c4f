#include "config.h"

#include "natsd-front/mqtt/core/legacy.h"

#include <stdio.h>

#include "common/subject/subject.h"
#include "common/text/quote.h"
#include "natsd-front/mqtt/core/device.h"
#include "natsd-front/mqtt/core/env.h"
#include "natsd-front/mqtt/core/streams.h"
#include "natsd-front/mqtt/core/stream_api.h"

#define OLD_SESSION MQTT_SESSIONS "_" /* followed by the hash of the client ID */
#define IF_ABSENT STR("NATS/1.0\r\nNats-Expected-Last-Subject-Sequence:0\r\n\r\n")

/* A call with the session and context of `call`, and a new callback and tag. */
#define THEN(call, callback, number) (&(struct mqtt_call){ .done = (callback), \
	.session = (call)->session, .context = (call)->context, .tag = (number), \
	.background = (call)->session == NULL })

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

static void
lacks_memory(struct mqtt_session *s)
{
	mqtt_session_fail(s, "converting legacy streams", "out of memory");
}

/* Copies a stored message out of a legacy MQTT stream: takes its payload from JetStream's reply
 * `r`, and publishes that to the subject in `to`.  False: no memory. */
static bool
copy(struct mqtt_tenant *t, const struct mqtt_reply *r, struct mqtt_request to, const struct mqtt_call *call)
{
	struct mqtt_stored m;

	if (mqtt_stored_of(t, r->json, &m) != 0)
		return (false);
	to.payload = m.payload;
	mqtt_send(t, &to, call);
	return (true);
}

/* ---- converting old sessions: call->context lists their streams, call->tag is an index ---- */

static const char *
stream_at(const struct mqtt_call *call, uint64_t index)
{
	return (index < call->context->indexes->count ? call->context->indexes->at[index].name.p : NULL);
}

/* Fails the session that waits for the stream; without one, logs the reason and takes the next stream. */
static void
leave_unconverted(const struct mqtt_call *call, const char *why)
{
	char what[2 * MQTT_NAME_MAX], reason[QUOTE_TEXT_MAX];

	(void)snprintf(what, sizeof(what), "converting the legacy stream %s", stream_at(call, call->tag));
	if (call->session != NULL)
		mqtt_session_fail(call->session, what, why);
	else
		mqtt_log(call->tenant, NULL, LOG_LVL_WARN, "MQTT sessions of account \"%s\": %s: %s",
		    call->tenant->name, what, quote(str_of(why), reason));
	move_session(call, call->tag + 1);
}

static void
delete_old_session(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	if (r->error != NULL) {
		leave_unconverted(call, r->error);
		return;
	}
	mqtt_api(call->tenant, "STREAM.DELETE.", stream_at(call, call->tag), MQTT_NO_BODY,
	    THEN(call, NULL, 0));
	move_session(call, call->tag + 1);
}

/* A conflict says that the session was copied earlier, but not in which JetStream domain.  It is
 * therefore looked up first; the old stream's name ends with the hash that the copy has. */
static void
on_session_copied(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	char prefix[MQTT_SESSIONS_PREFIX_MAX];

	if (mqtt_is_conflict(r))
		mqtt_get_last(call->tenant, MQTT_SESSIONS, mqtt_sessions_prefix(call->tenant, prefix),
		    str_of(stream_at(call, call->tag) + strlen(OLD_SESSION)), THEN(call, delete_old_session, call->tag));
	else
		delete_old_session(call, r);
}

/*
 * Copies a session from a stream of its own, as old releases of nats-server kept it, into the
 * common stream of sessions.  A stream that holds no session record is an application's, and is
 * left alone.
 */
static void
on_session_loaded(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	char prefix[MQTT_SESSIONS_PREFIX_MAX], hash[NAME_HASH_CHARS + 1];
	uint64_t seq;
	struct json_value record = mqtt_stored_json(call->tenant, r->json, &seq);
	struct str id = mqtt_json_text(call->tenant, record, "id");

	if (id.n > 0 && copy(call->tenant, r, (struct mqtt_request){ .prefix = mqtt_sessions_prefix(call->tenant, prefix),
	    .subject = name_hash(id, hash), .headers = IF_ABSENT }, THEN(call, on_session_copied, call->tag)))
		return;
	if (id.n > 0 || call->tenant->broker->scratch.failed)
		leave_unconverted(call, "out of memory");
	else if (r->error != NULL && r->code != MQTT_JS_NO_MESSAGE && r->code != MQTT_JS_NO_STREAM)
		leave_unconverted(call, r->error);
	else
		move_session(call, call->tag + 1);
}

static void
move_session(const struct mqtt_call *call, uint64_t index)
{
	const char *stream = stream_at(call, index);

	if (stream != NULL && (call->session != NULL || !call->tenant->broker->stopping))
		mqtt_get_last(call->tenant, stream, STR(""), str_of(stream),
		    THEN(call, on_session_loaded, index));
}

void
mqtt_legacy_move_session(struct mqtt_session *s)
{
	const size_t size = sizeof(OLD_SESSION) + NAME_HASH_CHARS;
	struct mqtt_context *c = mqtt_context_new(MQTT_NO_BODY);
	char *name = c == NULL ? NULL : arena_get(&c->memory, size);

	if (name != NULL)
		(void)snprintf(name, size, OLD_SESSION "%s", s->hash);
	if (name == NULL || pick_index_set(c->indexes, str_of(name), c->json, &c->memory) != 0)
		lacks_memory(s);
	else
		move_session(&(struct mqtt_call){ .tenant = s->tenant, .session = s, .context = c }, 0);
	mqtt_context_release(c);
}

static void
on_streams_listed(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct json_value names = pick(r->json, "streams"), value;
	struct mqtt_context *c = call->context;
	size_t count = 0;

	for (size_t at = 0; pick_next(names, &at, &value); count++) {
		struct str name = pick_text(value, &c->memory);

		if (str_starts(name, STR(OLD_SESSION)) && subject_is_plain(name))
			c->memory.failed |= pick_index_set(c->indexes, name, c->json, &c->memory) != 0;
	}
	if (r->error != NULL || c->memory.failed)
		call->tenant->legacy_due = true;
	else if (count > 0 && call->tag + count < mqtt_json_number(r->json, "total"))
		list_streams(call, call->tag + count);
	else
		move_session(call, 0);
}

static void
list_streams(const struct mqtt_call *call, uint64_t offset)
{
	mqtt_api(call->tenant, "STREAM.NAMES", "", mqtt_object_of(call->tenant, "offset", offset),
	    THEN(call, on_streams_listed, offset));
}

void
mqtt_legacy_move_sessions(struct mqtt_tenant *t)
{
	const struct mqtt_call first = { .tenant = t, .context = mqtt_context_new(MQTT_NO_BODY) };

	t->legacy_due = first.context == NULL;
	if (first.context != NULL)
		list_streams(&first, 0);
	mqtt_context_release(first.context);
}

bool
mqtt_legacy_is_session(struct str stream)
{
	return (str_starts(stream, STR(OLD_SESSION)) && stream.n == strlen(OLD_SESSION) + NAME_HASH_CHARS);
}

/* ---- converting retained messages: call->context is the stream's config, tag a sequence ---- */

static void
update_stream(struct str changes, const struct mqtt_call *call)
{
	struct mqtt_context *c = call->context;
	struct buf body = MQTT_BUF;
	struct json_out j;
	int rc = pick_index(c->indexes, json_in_value(changes), &c->memory);

	json_begin(&j, &body, 0);
	pick_index_write(&j, c->indexes);
	if (rc != 0 || json_end(&j) != 0)
		lacks_memory(call->session);
	else
		mqtt_api(call->session->tenant, "STREAM.UPDATE.", MQTT_RETAINED, buf_str(&body), call);
	buf_free(&body);
}

static void
on_retained_loaded(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	uint64_t seq = 0;
	struct json_value record = mqtt_stored_json(call->tenant, r->json, &seq);
	struct str subject = mqtt_json_text(call->tenant, record, "subject");

	if (r->code == MQTT_JS_NO_MESSAGE)
		update_stream(STR("{\"max_msgs_per_subject\":1}"), THEN(call, NULL, 0));
	else if (seq <= call->tag)
		(void)succeeded(call, r);
	else if (mqtt_topic_fault(subject, true) != NULL || !subject_valid(subject))
		move_retained(THEN(call, NULL, seq), r);
	else if (!copy(call->tenant, r, (struct mqtt_request){ .prefix = STR(MQTT_RETAINED_PREFIX), .subject = subject },
	    THEN(call, move_retained, seq)))
		lacks_memory(call->session);
}

/* One step in converting retained messages from nats-server's old format: deletes the old message
 * at sequence call->tag (0: none), and requests the next one. */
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
mqtt_legacy_move_retained(struct mqtt_session *s, struct json_value config)
{
	struct mqtt_context *c = mqtt_context_new(config.text);

	if (c == NULL || pick_index(c->indexes, c->json, &c->memory) != 0)
		lacks_memory(s);
	else
		update_stream(STR("{\"subjects\":[\"" MQTT_RETAINED_PREFIX ">\"]}"),
		    &(struct mqtt_call){ .done = move_retained, .session = s, .context = c });
	mqtt_context_release(c);
}
