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
	if (!erase)
		s->ledger.seq = 0;
	s->ledger.token = 0;
	s->ledger.dirty = false;
}

void
mqtt_ledger_delete_obsolete(struct mqtt_session *s)
{
	const struct mqtt_call call = { .session = s };
	char subject[LEDGER_SUBJECT_MAX];

	if (s->ledger.token != 0 || s->ledger.seq == 0)
		return;
	if (s->ledger.seq == MQTT_LEDGER_UNKNOWN)
		mqtt_purge(s->tenant, MQTT_SESSIONS, subject_of(s, subject), &call);
	else
		mqtt_delete(s->tenant, MQTT_SESSIONS, s->ledger.seq, &call);
	s->ledger.seq = 0;
}

/* ---- writing ---- */

static void
on_written(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct mqtt_session *s = call->session;

	s->ledger.writing = false;
	if (r->error == NULL) {
		s->ledger.seq = mqtt_json_number(r->json, "seq");
		s->ledger.stored = call->tag;
		if (s->device == NULL)
			mqtt_ledger_suspend(s);
	} else if (mqtt_is_conflict(r) && s->device != NULL && !s->device->accepted && s->conflicts++ < MQTT_CONFLICTS_MAX) {
		s->save_conflicted = true;
	} else if (s->peer_seq <= s->seq) { /* otherwise the takeover by another server is handled next */
		mqtt_session_fail(s, "unable to store packet identifiers", r->error);
	}
}

static void
write_version(struct mqtt_session *s, uint64_t device)
{
	char subject[LEDGER_SUBJECT_MAX], headers[MQTT_EXPECTATION_MAX];
	const struct mqtt_flight *f;
	struct buf text = MQTT_BUF;
	int rc = buf_addf(&text, "%u\n", s->ledger.token);

	TAILQ_FOREACH(f, &s->ledger.flights, ledger_link)
		rc |= buf_addf(&text, "%u %s\n", f->id, f->ack_subject != NULL ? f->ack_subject : "");
	if (rc == 0)
		mqtt_send(s->tenant, &(struct mqtt_request){ .subject = subject_of(s, subject), .payload = buf_str(&text),
		    .headers = s->ledger.seq != MQTT_LEDGER_UNKNOWN ? mqtt_expectation(s->ledger.seq, headers) : STR_NONE },
		    &(struct mqtt_call){ .done = on_written, .session = s, .device = device, .tag = ++s->ledger.written });
	else
		mqtt_session_fail(s, "unable to store packet identifiers", "out of memory");
	s->ledger.dirty = false;
	s->ledger.writing = !s->failed;
	buf_free(&text);
}

static bool
needs_write(const struct mqtt_session *s)
{
	return (s->ledger.dirty && !s->ledger.writing && !s->foreign && !s->failed && s->peer_seq <= s->seq);
}

/* A hand-over waits for each write, so the next front makes those that become due meanwhile. */
void
mqtt_ledger_flush(struct mqtt_session *s)
{
	if (needs_write(s) && !s->tenant->broker->retiring)
		write_version(s, s->device->number);
}

void
mqtt_ledger_suspend(struct mqtt_session *s)
{
	if (needs_write(s) && (s->device == NULL || s->device->accepted))
		write_version(s, 0);
}

void
mqtt_ledger_claim(struct mqtt_session *s)
{
	if (s->device != NULL && mqtt_has_peers(s->tenant) && (s->ledger.token != 0 || s->ledger.seq != 0))
		write_version(s, 0);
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

	s->ledger.seq = rc == 0 ? m.seq : 0;
	if (rc == 0)
		rc = restore(s, m.payload);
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

void
mqtt_ledger_reload(struct mqtt_session *s)
{
	MQTT_FOREACH_FLIGHT(f, &s->dormant)
		if (f->listed != 0 && f->retained_for == NULL)
			mqtt_flight_free(s, f);
	mqtt_ledger_load(s, s->ledger.token);
}
