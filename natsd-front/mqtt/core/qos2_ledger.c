#include "config.h"

#include "natsd-front/mqtt/core/qos2_ledger.h"

#include <stdlib.h>

#include "common/base/num.h"
#include "natsd-front/mqtt/core/device.h"
#include "natsd-front/mqtt/core/flight.h"
#include "natsd-front/mqtt/core/request.h"
#include "natsd-front/mqtt/core/streams.h"
#include "natsd-front/mqtt/core/stream_api.h"

#define SUFFIX ".ids"
#define LEDGER_SUBJECT_MAX (MQTT_SESSIONS_PREFIX_MAX + NAME_HASH_CHARS + sizeof(SUFFIX))

static struct str
subject_of(const struct mqtt_session *s, char out[LEDGER_SUBJECT_MAX])
{
	(void)stpcpy(stpcpy(out + mqtt_sessions_prefix(s->tenant, out).n, s->hash), SUFFIX);
	return (str_of(out));
}

void
mqtt_ledger_clear(struct mqtt_session *s, bool erase)
{
	char subject[LEDGER_SUBJECT_MAX];

	if (erase && s->ledger.exists)
		mqtt_purge(s->tenant, MQTT_SESSIONS, subject_of(s, subject), &(struct mqtt_call){ .session = s });
	s->ledger.token = 0;
	s->ledger.exists = s->ledger.dirty = s->ledger.writing = false;
}

/* ---- writing ---- */

static void
write_version(struct mqtt_session *s, struct mqtt_call call)
{
	char subject[LEDGER_SUBJECT_MAX];
	const struct mqtt_flight *f;
	struct buf text = MQTT_BUF;
	int rc = buf_addf(&text, "%u\n", s->ledger.token);

	TAILQ_FOREACH(f, &s->ledger.flights, ledger_link)
		rc |= buf_addf(&text, "%u %s\n", f->id, f->ack_subject != NULL ? f->ack_subject : "");
	call.tag = ++s->ledger.written;
	call.unparsed = true;
	if (rc == 0)
		mqtt_send(s->tenant, &(struct mqtt_request){ .subject = subject_of(s, subject),
		    .payload = buf_str(&text) }, &call);
	else if (s->device != NULL)
		mqtt_close_no_memory(s->device, "its packet identifiers");
	s->ledger.exists = true;
	buf_free(&text);
}

static void
on_flushed(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct mqtt_device *d = mqtt_call_device(call);

	if (d != NULL && r->error != NULL) {
		mqtt_refuse(d, MQTT_FAILED, "unable to store packet identifiers");
	} else if (d != NULL) {
		d->session->ledger.stored = call->tag;
		d->session->ledger.writing = false;
	}
}

void
mqtt_ledger_flush(struct mqtt_session *s)
{
	if (!s->ledger.dirty || s->ledger.writing)
		return;
	write_version(s, (struct mqtt_call){ .done = on_flushed, .device = s->device->number, .resumable = true });
	s->ledger.dirty = false;
	s->ledger.writing = true;
}

static void
on_suspended(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	if (r->error != NULL)
		return;
	call->session->ledger.stored = call->tag;
	call->session->ledger.dirty = false;
}

void
mqtt_ledger_suspend(struct mqtt_session *s)
{
	s->ledger.dirty |= s->ledger.writing;
	s->ledger.writing = false;
	if (s->ledger.dirty && (s->device == NULL || s->device->accepted) && !s->foreign && !s->failed)
		write_version(s, (struct mqtt_call){ .done = on_suspended, .session = s });
}

/* ---- reading ---- */

/*
 * Restores a session's unfinished QoS 2 deliveries from their stored list.  The list begins with a
 * number that the stored session has too; if the two differ, the list is outdated and ignored.
 * Returns 0, or -1 without memory.
 */
static int
restore(struct mqtt_session *s, struct str text)
{
	uint64_t token, id;

	if (num_parse_u64(str_cut(&text, '\n'), 1, UINT32_MAX, &token) != 0 || token != s->ledger.token)
		return (0);
	while (text.n > 0) {
		struct str line = str_cut(&text, '\n');

		if (num_parse_u64(str_cut(&line, ' '), 1, UINT16_MAX, &id) == 0 &&
		    mqtt_flight_restore(s, (uint16_t)id, line) != 0)
			return (-1);
	}
	s->ledger.stored = ++s->ledger.written;
	s->ledger.dirty = false;
	return (0);
}

static void
on_loaded(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct mqtt_session *s = call->session;
	struct mqtt_stored m;
	int rc = mqtt_stored_of(call->tenant, r->json, &m);

	if (rc == 0) {
		s->ledger.exists = true;
		rc = restore(s, m.payload);
	}
	if (rc != 0 && r->code != MQTT_JS_NO_MESSAGE)
		mqtt_session_fail(s, "loading packet identifiers",
		    r->error != NULL ? r->error : "out of memory");
}

void
mqtt_ledger_load(struct mqtt_session *s, uint64_t token)
{
	if (token != 0 && token <= UINT32_MAX)
		s->ledger.token = (uint32_t)token;
	mqtt_sessions_get(s->tenant, s->hash, SUFFIX,
	    &(struct mqtt_call){ .done = on_loaded, .session = s });
}
