#include "config.h"

#include "natsd-front/mqtt/core/legacy.h"

#include <stdio.h>

#include "common/subject/subject.h"
#include "common/text/quote.h"
#include "natsd-front/mqtt/core/device.h"
#include "natsd-front/mqtt/core/env.h"
#include "natsd-front/mqtt/core/stream_api.h"

#define IF_ABSENT STR("NATS/1.0\r\nNats-Expected-Last-Subject-Sequence:0\r\n\r\n")

/* A call with the session, context and seq of `call`, and a new callback and tag. */
#define THEN(call, callback, number) (&(struct mqtt_call){ .done = (callback), \
	.session = (call)->session, .context = (call)->context, .tag = (number), \
	.seq = (call)->seq, .background = (call)->background })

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

/* Sends STREAM.UPDATE with the stream's config, which call->context has indexed, and these changes.
 * False: no memory. */
static bool
update_stream(struct mqtt_tenant *t, const char *stream, struct str changes, const struct mqtt_call *call)
{
	struct mqtt_context *c = call->context;
	struct buf body = MQTT_BUF;
	struct json_out j;
	bool ok = pick_index(c->indexes, json_in_value(changes), &c->memory) == 0;

	json_begin(&j, &body, 0);
	pick_index_write(&j, c->indexes);
	ok &= json_end(&j) == 0;
	if (ok)
		mqtt_api(t, "STREAM.UPDATE.", stream, buf_str(&body), call);
	buf_free(&body);
	return (ok);
}

static bool
is_marked(const struct mqtt_tenant *t, struct json_value config)
{
	return (str_eq(mqtt_json_text(t, config, "description"), STR(MQTT_LEGACY_MARK)));
}

/* ---- the end of a pass over all legacy streams ---- */

static void
on_waited(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	(void)r;
	mqtt_legacy_move_sessions(call->tenant);
}

static void
move_sessions_later(struct mqtt_tenant *t)
{
	t->legacy = MQTT_LEGACY_CONVERTING;
	mqtt_wait(t, &(struct mqtt_call){ .done = on_waited, .background = true });
}

/* If this fails, the mark stays, and the worker that next notices it tries again. */
static void
remove_mark(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct json_value config = pick(r->json, "config");
	struct mqtt_context *c = is_marked(call->tenant, config) ? mqtt_context_new(config.text) : NULL;

	if (c != NULL && pick_index(c->indexes, c->json, &c->memory) == 0)
		(void)update_stream(call->tenant, MQTT_SESSIONS, STR("{\"description\":\"\"}"),
		    &(struct mqtt_call){ .context = c, .background = true });
	mqtt_context_release(c);
}

/* Only a pass that found no session is the last, since streams that are deleted between two pages
 * of the list make it skip others. */
static void
end_pass(const struct mqtt_call *call)
{
	if (call->seq > 0) {
		move_sessions_later(call->tenant);
		return;
	}
	call->tenant->legacy = MQTT_LEGACY_NONE;
	mqtt_api(call->tenant, "STREAM.INFO.", MQTT_SESSIONS, MQTT_NO_BODY,
	    &(struct mqtt_call){ .done = remove_mark, .background = true });
}

/* ---- converting old sessions: call->context lists their streams, call->tag is an index into that
 * list, and call->seq counts the streams that held a session or could not be read ---- */

static void
move_next_session(const struct mqtt_call *call)
{
	struct mqtt_call next = *call;

	next.seq++;
	move_session(&next, call->tag + 1);
}

static const char *
stream_at(const struct mqtt_call *call, uint64_t index)
{
	return (index < call->context->indexes->count ? call->context->indexes->at[index].name.p : NULL);
}

static void
log_failure(const struct mqtt_call *call, const char *verb, const char *why)
{
	char reason[QUOTE_TEXT_MAX];

	mqtt_log(call->tenant, NULL, LOG_LVL_WARN, "MQTT sessions of account \"%s\": %s the legacy stream %s: %s",
	    call->tenant->name, verb, stream_at(call, call->tag), quote(str_of(why), reason));
}

/* Reports a failure to the session that waits, or else to the log, and takes the next stream. */
static void
leave_unconverted(const struct mqtt_call *call, const char *why)
{
	char what[2 * MQTT_NAME_MAX];

	(void)snprintf(what, sizeof(what), "converting the legacy stream %s", stream_at(call, call->tag));
	if (call->session != NULL)
		mqtt_session_fail(call->session, what, why);
	else
		log_failure(call, "converting", why);
	move_next_session(call);
}

static void
on_session_deleted(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	if (r->error != NULL && r->code != MQTT_JS_NO_STREAM)
		log_failure(call, "deleting", r->error);
}

static void
delete_old_session(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	if (r->error != NULL) {
		leave_unconverted(call, r->error);
		return;
	}
	mqtt_api(call->tenant, "STREAM.DELETE.", stream_at(call, call->tag), MQTT_NO_BODY,
	    THEN(call, on_session_deleted, call->tag));
	move_next_session(call);
}

/* A conflict says that the session was copied earlier, but not in which JetStream domain.  It is
 * therefore looked up first; the old stream's name ends with the hash that the copy has. */
static void
on_session_copied(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	char prefix[MQTT_SESSIONS_PREFIX_MAX];

	if (mqtt_is_conflict(r))
		mqtt_get_last(call->tenant, MQTT_SESSIONS, mqtt_sessions_prefix(call->tenant, prefix),
		    str_of(stream_at(call, call->tag) + strlen(MQTT_LEGACY_SESSION)), THEN(call, delete_old_session, call->tag));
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

	if (call->background && call->tenant->broker->stopping)
		return;
	if (stream != NULL)
		mqtt_get_last(call->tenant, stream, STR(""), str_of(stream),
		    THEN(call, on_session_loaded, index));
	else if (call->background)
		end_pass(call);
}

static void
on_streams_listed(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct json_value names = pick(r->json, "streams"), value;
	struct mqtt_context *c = call->context;
	size_t count = 0;

	for (size_t at = 0; pick_next(names, &at, &value); count++) {
		struct str name = pick_text(value, &c->memory);

		if (str_starts(name, STR(MQTT_LEGACY_SESSION)) && subject_is_plain(name))
			c->memory.failed |= pick_index_set(c->indexes, name, c->json, &c->memory) != 0;
	}
	if (call->background && (r->error != NULL || c->memory.failed))
		move_sessions_later(call->tenant);
	else if (c->memory.failed)
		lacks_memory(call->session);
	else if (count > 0 && call->tag + count < mqtt_json_number(r->json, "total"))
		list_streams(call, call->tag + count);
	else if (succeeded(call, r))
		move_session(call, 0);
}

static void
list_streams(const struct mqtt_call *call, uint64_t offset)
{
	mqtt_api(call->tenant, "STREAM.NAMES", "", mqtt_object_of(call->tenant, "offset", offset),
	    THEN(call, on_streams_listed, offset));
}

/* Finds the stream by its subject, which is also its name.  A request to the stream itself could be
 * denied on a leaf connection even if there is no such stream. */
void
mqtt_legacy_move_session(struct mqtt_session *s)
{
	const struct mqtt_call call = { .done = on_streams_listed, .session = s, .context = mqtt_context_new(MQTT_NO_BODY) };
	char body[2 * MQTT_NAME_MAX];

	(void)snprintf(body, sizeof(body), "{\"subject\":\"" MQTT_LEGACY_SESSION "%s\"}", s->hash);
	if (call.context == NULL)
		lacks_memory(s);
	else
		mqtt_api(s->tenant, "STREAM.NAMES", "", str_of(body), &call);
	mqtt_context_release(call.context);
}

void
mqtt_legacy_move_sessions(struct mqtt_tenant *t)
{
	const struct mqtt_call first = { .tenant = t, .context = mqtt_context_new(MQTT_NO_BODY), .background = true };

	t->legacy = MQTT_LEGACY_CONVERTING;
	if (first.context == NULL)
		move_sessions_later(t);
	else
		list_streams(&first, 0);
	mqtt_context_release(first.context);
}

bool
mqtt_legacy_notice(struct mqtt_tenant *t, struct json_value config)
{
	if (t->legacy == MQTT_LEGACY_NONE && is_marked(t, config))
		move_sessions_later(t);
	return (t->legacy != MQTT_LEGACY_NONE);
}

/* ---- converting retained messages: call->context is the stream's config, tag a sequence ---- */

static void
update_retained(struct str changes, const struct mqtt_call *call)
{
	if (!update_stream(call->session->tenant, MQTT_RETAINED, changes, call))
		lacks_memory(call->session);
}

static void
on_retained_loaded(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	uint64_t seq = 0;
	struct json_value record = mqtt_stored_json(call->tenant, r->json, &seq);
	struct str subject = mqtt_json_text(call->tenant, record, "subject");

	if (r->code == MQTT_JS_NO_MESSAGE)
		update_retained(STR("{\"max_msgs_per_subject\":1}"), THEN(call, NULL, 0));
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
		update_retained(STR("{\"subjects\":[\"" MQTT_RETAINED_PREFIX ">\"]}"),
		    &(struct mqtt_call){ .done = move_retained, .session = s, .context = c });
	mqtt_context_release(c);
}
