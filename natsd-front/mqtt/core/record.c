#include "config.h"

#include "natsd-front/mqtt/core/record.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/subject/subject.h"
#include "natsd-front/mqtt/core/amend.h"
#include "natsd-front/mqtt/core/backlog.h"
#include "natsd-front/mqtt/core/device.h"
#include "natsd-front/mqtt/core/domain.h"
#include "natsd-front/mqtt/core/env.h"
#include "natsd-front/mqtt/core/filter.h"
#include "natsd-front/mqtt/core/flight.h"
#include "natsd-front/mqtt/core/ledger.h"
#include "natsd-front/mqtt/core/streams.h"
#include "natsd-front/mqtt/core/will.h"

#define CONFLICTS_MAX 3

/* ---- the member `retained`; invalid entries are ignored ---- */

/* NULL: no memory. */
static json_t *
member(json_t *object, const char *key, json_t *(*make)(void))
{
	if (json_object_get(object, key) == NULL)
		(void)json_object_set_new(object, key, make());
	return (json_object_get(object, key));
}

static json_t *
entry_of(json_t *record, const struct mqtt_part *p)
{
	return (member(member(record, "retained", json_object), p->key, json_object));
}

static int
save_range(json_t *entry, uint64_t next, uint64_t last)
{
	uint64_t had_next = mqtt_json_number(entry, "next"), had_last = mqtt_json_number(entry, "last");
	int rc = 0;

	if (had_next == 0 || next < had_next)
		rc |= json_object_set_new(entry, "next", json_integer((json_int_t)next));
	if (had_next == 0 || (had_last != 0 && last > had_last))
		rc |= json_object_set_new(entry, "last", json_integer((json_int_t)last));
	return (rc);
}

static int
save_flights(json_t *record, const struct mqtt_flights *queue)
{
	const struct mqtt_flight *f;
	int rc = 0;

	TAILQ_FOREACH(f, queue, link) {
		if (f->retained_for != NULL && f->id == 0)
			rc |= save_range(entry_of(record, f->retained_for), f->seq, f->seq);
		else if (f->retained_for != NULL)
			rc |= json_array_append_new(member(entry_of(record, f->retained_for), "sent",
			    json_array), json_pack("[I,i,i]", (json_int_t)f->seq, f->id, f->qos));
	}
	return (rc);
}

static int
save_backlog(struct mqtt_session *s, json_t *record)
{
	const struct mqtt_part *p;
	int rc = 0;

	TAILQ_FOREACH(p, &s->backlogs, backlog.link)
		if (s->expiry_s != 0 && MQTT_MAX_QOS(p->filter->options) > 0)
			rc |= save_range(entry_of(record, p), p->backlog.next, p->backlog.last);
	if (s->expiry_s != 0 && s->retained_flights > 0)
		rc |= save_flights(record, &s->sent) | save_flights(record, &s->dormant) |
		    save_flights(record, &s->waiting);
	s->backlog_stored = json_object_get(record, "retained") != NULL;
	s->backlog_changed = false;
	return (rc);
}

static int
load_entry(struct mqtt_part *p, const json_t *entry)
{
	const json_t *sent = json_object_get(entry, "sent");

	if (mqtt_json_number(entry, "next") != 0)
		mqtt_backlog_add(p, mqtt_json_number(entry, "next"), mqtt_json_number(entry, "last"));
	for (size_t i = 0; i < json_array_size(sent); i++) {
		json_int_t seq = 0;
		int id = 0, qos = 0;

		if (json_unpack(json_array_get(sent, i), "[Iii]", &seq, &id, &qos) == 0 && seq > 0 &&
		    id > 0 && id <= UINT16_MAX && (qos == 1 || qos == 2) &&
		    mqtt_flight_restore_retained(p, (uint64_t)seq, (uint16_t)id, (uint8_t)qos) != 0)
			return (-1);
	}
	return (0);
}

static int
load_backlog(struct mqtt_session *s, const json_t *record)
{
	const json_t *entries = json_object_get(record, "retained");
	struct mqtt_filter *f;
	int rc = 0;

	NAME_LIST_FOREACH(f, &s->filters)
		for (struct mqtt_part *p = f->parts; p < f->parts + f->nparts; p++)
			if (p->consumer.name[0] != '\0' && !f->shared)
				rc |= load_entry(p, json_object_get(entries, p->key));
	s->backlog_stored = entries != NULL;
	s->backlog_changed = false;
	return (rc);
}

/* ---- saving ---- */

/* Sets record[group][key] and takes over the value.  0; -1: no memory. */
static int
set_in(json_t *record, const char *group, const char *key, json_t *value)
{
	return (json_object_set_new(member(record, group, json_object), key, value));
}

static int
add_filter(json_t *record, const struct mqtt_filter *f, bool replaces)
{
	const char *key = f->parts[0].key;
	int rc = set_in(record, "subs", key, json_integer(MQTT_MAX_QOS(f->options)));

	if (replaces || f->options != MQTT_MAX_QOS(f->options) || f->identifier != 0 || f->shared)
		rc |= set_in(record, "options", key, json_pack("[i,i]", f->options, (int)f->identifier));
	for (const struct mqtt_part *p = f->parts; p < f->parts + f->nparts; p++)
		if (p->consumer.name[0] != '\0')
			rc |= set_in(record, "cons", p->key, mqtt_part_config(p));
	return (rc);
}

static int
add_deliveries(json_t *record, struct mqtt_session *s)
{
	int rc = save_backlog(s, record);

	if (s->ledger.token != 0)
		rc |= json_object_set_new(record, "ledger", json_integer(s->ledger.token));
	if (s->releases.name[0] != '\0')
		rc |= json_object_set_new(record, "pubrel", mqtt_releases_config(s));
	return (rc);
}

/* NULL: no memory. */
static char *
encode(struct mqtt_session *s)
{
	json_t *record = json_pack("{s:s, s:s}", "origin", s->tenant->broker->node, "id", s->id);
	const struct mqtt_filter *f;
	char *text;
	int rc = mqtt_will_save(s, record);

	if (s->expiry_s == 0)
		rc |= json_object_set_new(record, "clean", json_true());
	else if (s->expiry_s != MQTT_NEVER)
		rc |= json_object_set_new(record, "expiry", json_integer(s->expiry_s));
	if (s->left_ms != 0)
		rc |= json_object_set_new(record, "left", json_integer(s->left_ms));
	if (s->owner != 0)
		rc |= json_object_set_new(record, "owner",
		    json_stringn((const char *)&s->owner, sizeof(s->owner)));
	if (s->issued != 0)
		rc |= json_object_set_new(record, "issued", json_integer(s->issued));
	NAME_LIST_FOREACH(f, &s->filters)
		rc |= add_filter(record, f, false);
	rc |= add_deliveries(record, s) | mqtt_amend_prepare(s, record);
	text = rc == 0 ? json_dumps(record, JSON_COMPACT) : NULL;
	json_decref(record);
	return (text);
}

/* Another server changed the record first.  A CONNECT starts over. */
static void
note_conflict(struct mqtt_session *s, const char *why)
{
	if (s->device == NULL) {
		s->peer_seq = s->seq + 1;
		return;
	}
	s->forestalled = true;
	if (s->device->accepted || s->conflicts++ >= CONFLICTS_MAX)
		mqtt_session_fail(s, "unable to persist session", why);
}

static void
on_saved(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	if (r->code == MQTT_JS_WRONG_SEQUENCE || r->code == MQTT_JS_SEQUENCE_IN_USE)
		note_conflict(call->session, r->error);
	else if (r->error != NULL)
		mqtt_session_fail(call->session, "unable to persist session", r->error);
	else {
		call->session->seq = mqtt_json_number(r->json, "seq");
		mqtt_amend_purge(call->session);
	}
}

void
mqtt_record_save(struct mqtt_session *s)
{
	char prefix[MQTT_SESSIONS_PREFIX_MAX], headers[80] = "", *text = encode(s);

	if (s->seq != 0)
		(void)snprintf(headers, sizeof(headers),
		    "NATS/1.0\r\nNats-Expected-Last-Subject-Sequence:%" PRIu64 "\r\n\r\n", s->seq);
	if (text == NULL)
		mqtt_session_fail(s, "unable to persist session", "out of memory");
	else
		mqtt_send(s->tenant, &(struct mqtt_request){ mqtt_sessions_prefix(s->tenant, prefix),
		    str_of(s->hash), .headers = str_of(headers), .payload = str_of(text) },
		    &(struct mqtt_call){ .done = on_saved, .session = s, .saves = true });
	s->dirty = false;
	free(text);
}

/* The sweep looks for shared subscriptions only in records. */
void
mqtt_record_update(struct mqtt_session *s, const struct mqtt_filter *f)
{
	json_t *amendment;
	int rc;

	if (!mqtt_may_amend(s) || (f != NULL && f->shared)) {
		mqtt_record_save(s);
		return;
	}
	amendment = json_object();
	rc = add_deliveries(amendment, s);
	if (f != NULL)
		rc |= add_filter(amendment, f, true);
	if (rc != 0)
		json_decref(amendment);
	mqtt_amend(s, rc == 0 ? amendment : NULL);
	s->dirty = false;
}

/* 0: the text is no hash. */
static uint64_t
key_of(struct str hash)
{
	uint64_t key = 0;

	if (hash.n == sizeof(key))
		memcpy(&key, hash.p, sizeof(key));
	return (key);
}

static struct str
token_at(struct str subject, unsigned index)
{
	for (; index > 0; index--)
		(void)str_cut(&subject, '.');
	return (str_cut(&subject, '.'));
}

void
mqtt_record_saved_elsewhere(void *tenant, const struct msg *m)
{
	struct mqtt_tenant *t = tenant;
	struct mqtt_session *s = id_table_get(&t->sessions, key_of(token_at(m->subject, 4)));
	json_t *ack;

	if (s == NULL || !mqtt_has_peers(t) || str_eq(token_at(m->subject, 2), str_of(t->broker->node)))
		return;
	ack = json_loadb(m->body.p + m->hdr, m->body.n - m->hdr, 0, NULL);
	if (json_object_get(ack, "error") == NULL && mqtt_json_number(ack, "seq") > s->peer_seq &&
	    str_eq(mqtt_json_text(ack, "domain"), mqtt_sessions_domain(t))) {
		s->peer_seq = mqtt_json_number(ack, "seq");
		mqtt_wake(s);
	}
	json_decref(ack);
}

/* ---- forgetting ---- */

void
mqtt_record_clear(struct mqtt_session *s, bool erase)
{
	mqtt_filters_clear(s, erase);
	mqtt_flights_clear(s);
	mqtt_ledger_clear(s, erase);
	if (erase)
		mqtt_purge(s->tenant, MQTT_STAGED, json_pack("s++", MQTT_STAGED_PREFIX,
		    mqtt_staged_owner(s, s->tenant->broker->reply).p, ".*"),
		    &(struct mqtt_call){ .session = s });
}

void
mqtt_record_unload(struct mqtt_session *s)
{
	mqtt_record_clear(s, false);
	wheel_stop(s->tenant->broker->timers, &s->timer);
	mqtt_will_end(s, false);
	s->loaded = s->dirty = s->foreign = s->will_stored = s->backlog_stored = s->amendable = false;
	s->seq = s->owner = s->will_claim = 0;
	s->issued = 0;
	s->expiry_s = s->amendments = 0;
}

/* ---- loading: the record is not trusted ---- */

/* A server without peers may have had another name before its restart. */
bool
mqtt_record_is_foreign(const struct mqtt_tenant *t, const json_t *record)
{
	return (mqtt_has_peers(t) && !str_eq(mqtt_json_text(record, "origin"), str_of(t->broker->node)));
}

uint64_t
mqtt_record_owner(const json_t *record)
{
	return (key_of(mqtt_json_text(record, "owner")));
}

static bool
is_name(struct str name, const char *prefix, unsigned tokens)
{
	return (name.n > 0 && name.n < MQTT_NAME_MAX && str_starts(name, str_of(prefix)) &&
	    subject_is_plain(name) && subject_tokens(name) == tokens);
}

static void
load_consumer(struct mqtt_part *p, const json_t *config)
{
	struct str name = mqtt_json_text(config, "durable_name");
	struct str subject = mqtt_json_text(config, "deliver_subject");
	uint64_t pending = mqtt_json_number(config, "max_ack_pending");

	if (!p->filter->shared && is_name(name, "", 1) && is_name(subject, MQTT_DELIVER_PREFIX, 3)) {
		str_terminate(p->consumer.name, MQTT_NAME_MAX, name);
		str_terminate(p->consumer.deliver_subject, MQTT_NAME_MAX, subject);
		p->consumer.ack_wait_ns = (int64_t)mqtt_json_number(config, "ack_wait");
		if (pending <= UINT16_MAX)
			p->consumer.max_ack_pending = (uint16_t)pending;
	}
}

/* 0, also for a filter that is skipped as invalid; -1: no memory. */
static int
load_filter(struct mqtt_session *s, const json_t *record, const char *key, json_int_t qos)
{
	const json_t *more = json_object_get(json_object_get(record, "options"), key);
	json_int_t options = json_integer_value(json_array_get(more, 0));
	json_int_t identifier = json_integer_value(json_array_get(more, 1));
	struct mqtt_filter *f;

	if (qos < 0 || qos > 2 || !mqtt_filter_key_is_valid(str_of(key)))
		return (0);
	f = mqtt_filter_new(s, str_of(key));
	if (f == NULL || mqtt_filter_set(f, (uint8_t)((options & 0x3c) | qos),
	    (uint32_t)identifier & MQTT_VARINT_MAX) != 0)
		return (-1);
	for (struct mqtt_part *p = f->parts; p < f->parts + f->nparts && qos > 0; p++)
		load_consumer(p, json_object_get(json_object_get(record, "cons"), p->key));
	return (0);
}

static void
load(struct mqtt_session *s, json_t *record)
{
	uint64_t expiry = mqtt_json_number(record, "expiry"), left = mqtt_json_number(record, "left");
	json_t *subs = json_object_get(record, "subs"), *qos;
	int64_t now_ms = mqtt_now_ms(s->tenant);
	const char *key;

	s->expiry_s = expiry == 0 || expiry > MQTT_NEVER ? MQTT_NEVER : (uint32_t)expiry;
	if (json_is_true(json_object_get(record, "clean")))
		s->expiry_s = 0;
	s->left_ms = left == 0 || left > (uint64_t)now_ms ? now_ms : (int64_t)left;
	json_object_foreach(subs, key, qos)
		if (load_filter(s, record, key, json_integer_value(qos)) != 0)
			mqtt_session_fail(s, "loading session record", "out of memory");
	if (json_is_object(json_object_get(record, "pubrel"))) {
		mqtt_releases_name(s);
		/* The client would drop a message whose identifier still awaits a PUBREL. */
		s->last_id = (uint16_t)mqtt_random(s->tenant->broker);
		mqtt_ledger_load(s, mqtt_json_number(record, "ledger"));
	}
	if (mqtt_will_load(s, record) != 0 || load_backlog(s, record) != 0)
		mqtt_session_fail(s, "loading session record", "out of memory");
	s->owner = mqtt_record_owner(record);
	s->issued = (int64_t)mqtt_json_number(record, "issued");
	s->foreign = mqtt_record_is_foreign(s->tenant, record);
	s->dirty = (expiry != 0 || s->will_stored) && left == 0;
}

static void
on_loaded(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct mqtt_session *s = call->session;
	uint64_t seq = 0;
	json_t *record = mqtt_stored_json(r, &seq);

	if (record == NULL && r->code != MQTT_JS_NO_MESSAGE) {
		mqtt_session_fail(s, "loading session record",
		    r->error != NULL ? r->error : "invalid JSON");
	} else if (record != NULL && !str_eq(mqtt_json_text(record, "id"), str_of(s->id))) {
		if (s->device != NULL)
			mqtt_refuse(s->device, MQTT_BAD_CLIENT_ID, MQTT_ID_COLLIDES);
		s->failed = true;
	} else if (!s->loaded || seq != s->seq) {
		mqtt_record_unload(s);
		s->loaded = true;
		s->seq = seq;
		if (record != NULL)
			mqtt_amend_load(s, record, load);
	}
	json_decref(record);
}

void
mqtt_record_load(struct mqtt_session *s)
{
	mqtt_sessions_get(s->tenant, s->hash, "", &(struct mqtt_call){ .done = on_loaded, .session = s });
}
