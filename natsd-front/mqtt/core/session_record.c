#include "config.h"

#include "common/base/num.h"
#include "natsd-front/mqtt/core/session_record.h"

#include <inttypes.h>

#include "common/subject/subject.h"
#include "natsd-front/mqtt/core/amend.h"
#include "natsd-front/mqtt/core/backlog.h"
#include "natsd-front/mqtt/core/device.h"
#include "natsd-front/mqtt/core/domain.h"
#include "natsd-front/mqtt/core/env.h"
#include "natsd-front/mqtt/core/topic_filter.h"
#include "natsd-front/mqtt/core/flight.h"
#include "natsd-front/mqtt/core/obsolete.h"
#include "natsd-front/mqtt/core/qos2_ledger.h"
#include "natsd-front/mqtt/core/streams.h"
#include "natsd-front/mqtt/core/will.h"
#include "natsd-front/mqtt/core/stream_api.h"

/* ---- the record's JSON key "retained": the retained messages that are not delivered yet ---- */

struct entry { /* the undelivered retained messages of one subscription */
	uint64_t next, last;
	/* JSON: [sequence,packet id,QoS] of each retained message sent but not acknowledged. */
	struct buf sent;
};

/* Finds or adds the entry for subscription `p`.  NULL: no memory, and the scratch arena is marked
 * as failed. */
static struct entry *
entry_of(struct name_list *entries, const struct mqtt_part *p)
{
	struct arena *memory = &p->filter->session->tenant->broker->scratch;
	struct entry *e = name_list_find(entries, str_of(p->key));

	if (e != NULL || (e = arena_get(memory, sizeof(*e))) == NULL)
		return (e);
	e->sent = MQTT_BUF;
	memory->failed |= name_list_add(entries, str_of(p->key), e) != 0;
	return (memory->failed ? NULL : e);
}

static void
add_range(struct entry *e, uint64_t next, uint64_t last)
{
	if (e != NULL && (e->next == 0 || (e->last != 0 && last > e->last)))
		e->last = last;
	if (e != NULL && (e->next == 0 || next < e->next))
		e->next = next;
}

static int
add_flights(struct name_list *entries, const struct mqtt_flights *queue)
{
	const struct mqtt_flight *f;
	int rc = 0;

	TAILQ_FOREACH(f, queue, link) {
		struct entry *e = f->retained_for != NULL ? entry_of(entries, f->retained_for) : NULL;

		if (f->id == 0)
			add_range(e, f->seq, f->seq);
		else if (e != NULL)
			rc |= buf_addf(&e->sent, "%s[%" PRIu64 ",%u,%u]", e->sent.len > 0 ? "," : "", f->seq, f->id, f->qos);
	}
	return (rc);
}

/* Writes a key of the object `group`.  That is opened at its first key, so an empty one is left
 * out. */
static void
write_key(struct json_out *j, const char *group, const char *key)
{
	if (j->depth == 1) {
		json_key(j, group);
		json_object_begin(j);
	}
	json_key(j, key);
}

static void
end_group(struct json_out *j)
{
	if (j->depth > 1)
		json_object_end(j);
}

static void
write_entry(struct json_out *j, struct entry *e)
{
	json_object_begin(j);
	if (e->next != 0) {
		json_ku64(j, "next", e->next);
		json_ku64(j, "last", e->last);
	}
	if (e->sent.len > 0) {
		json_key(j, "sent");
		json_array_begin(j);
		json_raw(j, buf_str(&e->sent));
		json_array_end(j);
	}
	json_object_end(j);
	buf_free(&e->sent);
}

static void
write_backlog(struct json_out *j, struct mqtt_session *s)
{
	struct name_list entries = { .count = 0 };
	const struct mqtt_part *p;

	TAILQ_FOREACH(p, &s->backlogs, backlog.link)
		if (s->expiry_s != 0 && MQTT_MAX_QOS(p->filter->options) > 0)
			add_range(entry_of(&entries, p), p->backlog.next, p->backlog.last);
	if (s->expiry_s != 0 && s->retained_flights > 0)
		j->failed |= add_flights(&entries, &s->sent) != 0 || add_flights(&entries, &s->dormant) != 0 ||
		    add_flights(&entries, &s->waiting) != 0;
	for (uint32_t i = 0; i < entries.count; i++) {
		write_key(j, "retained", entries.at[i].name.p);
		write_entry(j, entries.at[i].item);
	}
	end_group(j);
	s->backlog_stored = entries.count > 0;
	s->backlog_changed = false;
	name_list_free(&entries);
}

/* The array's next element; 0 if it is missing, or is not a number up to `max`. */
static uint64_t
next_number(struct json_value array, size_t *at, uint64_t max)
{
	struct json_value v;
	uint64_t n;

	if (*at != SIZE_MAX && pick_next(array, at, &v))
		return (num_parse_u64(v.text, 0, max, &n) == 0 ? n : 0);
	*at = SIZE_MAX;
	return (0);
}

static int
load_entry(struct mqtt_part *p, struct json_value entry)
{
	struct json_value sent = pick(entry, "sent"), v;

	if (mqtt_json_number(entry, "next") != 0)
		mqtt_backlog_add(p, mqtt_json_number(entry, "next"), mqtt_json_number(entry, "last"));
	for (size_t i = 0, at = 0; pick_next(sent, &i, &v); at = 0) {
		uint64_t seq = next_number(v, &at, INT64_MAX), id = next_number(v, &at, UINT16_MAX);
		uint64_t qos = next_number(v, &at, 2);

		if (seq > 0 && id > 0 && qos > 0 && mqtt_flight_restore_retained(p, seq, (uint16_t)id, (uint8_t)qos) != 0)
			return (-1);
	}
	return (0);
}

static int
load_backlog(struct mqtt_session *s, struct json_value backlog)
{
	struct name_list entries = { .count = 0 };
	struct mqtt_filter *f;
	int rc = pick_index(&entries, backlog, &s->tenant->broker->scratch);

	NAME_LIST_FOREACH(f, &s->filters)
		for (struct mqtt_part *p = f->parts; p < f->parts + f->nparts; p++)
			if (p->consumer.name[0] != '\0' && !f->shared)
				rc |= load_entry(p, pick_indexed(&entries, str_of(p->key)));
	s->backlog_stored = backlog.kind != JSON_NULL;
	s->backlog_changed = false;
	name_list_free(&entries);
	return (rc);
}

/* ---- saving ---- */

static void
write_config(struct json_out *j, const struct mqtt_session *s, const struct mqtt_part *p)
{
	json_object_begin(j);
	mqtt_config_write(j, s, p);
	json_object_end(j);
}

static void
write_filter(struct json_out *j, unsigned group, const struct mqtt_filter *f, bool replaces)
{
	if (group == RECORD_SUBS) {
		write_key(j, "subs", f->parts[0].key);
		json_u64(j, MQTT_MAX_QOS(f->options));
	} else if (group == RECORD_CONS) {
		for (const struct mqtt_part *p = f->parts; p < f->parts + f->nparts; p++)
			if (p->consumer.name[0] != '\0') {
				write_key(j, "cons", p->key);
				write_config(j, f->session, p);
			}
	} else if (replaces || f->options != MQTT_MAX_QOS(f->options) || f->identifier != 0 || f->shared) {
		write_key(j, "options", f->parts[0].key);
		json_array_begin(j);
		json_u64(j, f->options);
		json_u64(j, f->identifier);
		json_array_end(j);
	}
}

static void
write_deliveries(struct json_out *j, struct mqtt_session *s)
{
	write_backlog(j, s);
	json_ku64_oe(j, "ledger", s->ledger.token);
	if (s->releases.name[0] != '\0') {
		json_key(j, "pubrel");
		write_config(j, s, NULL);
	}
}

/* The session's record as JSON; empty: no memory. */
static struct str
encode(struct mqtt_session *s)
{
	struct json_out *j = mqtt_object_begin(s->tenant);
	const struct mqtt_filter *f;

	json_kstr(j, "origin", str_of(s->tenant->broker->node));
	json_kstr(j, "id", str_of(s->id));
	mqtt_will_save(s, j);
	json_kbool_oe(j, "clean", s->expiry_s == 0);
	json_ku64_oe(j, "expiry", s->expiry_s != MQTT_NEVER ? s->expiry_s : 0);
	json_ki64_oe(j, "left", s->left_ms);
	if (s->owner != 0)
		json_kstr(j, "owner", (struct str){ (const char *)&s->owner, sizeof(s->owner) });
	json_ki64_oe(j, "issued", s->issued);
	for (unsigned group = RECORD_SUBS; group <= RECORD_OPTIONS; group++) {
		NAME_LIST_FOREACH(f, &s->filters)
			write_filter(j, group, f, false);
		end_group(j);
	}
	write_deliveries(j, s);
	mqtt_amend_prepare(s, j);
	return (mqtt_object_end(s->tenant));
}

/*
 * Handles JetStream's refusal to store a session that another server has changed meanwhile.  A
 * CONNECT in progress loads the session again, up to MQTT_CONFLICTS_MAX times; an accepted client
 * is disconnected.
 */
static void
note_conflict(struct mqtt_session *s, const char *why)
{
	if (s->device == NULL) {
		s->peer_seq = s->seq + 1;
		return;
	}
	s->save_conflicted = true;
	if (s->device->accepted || s->conflicts++ >= MQTT_CONFLICTS_MAX)
		mqtt_session_fail(s, "unable to persist session", why);
}

static void
on_verified(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct mqtt_session *s = call->session;

	if (r->error != NULL && r->code != MQTT_JS_NO_MESSAGE) {
		mqtt_session_fail(s, "loading session record", r->error);
	} else if (mqtt_json_number(pick(r->json, "message"), "seq") != s->seq) {
		note_conflict(s, "another server has changed it");
	} else if (s->state != MQTT_EXPIRING) {
		mqtt_obsolete_delete(s);
		mqtt_record_save(s);
	}
}

/* JetStream may refuse a save for lack of the very space that the deletions behind it would free.
 * They then go first, if reading the record shows that no other server has changed it. */
static void
on_saved(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct mqtt_session *s = call->session;

	if (r->error == NULL) {
		s->seq = mqtt_json_number(r->json, "seq");
		mqtt_amend_purge(s);
	} else if (mqtt_is_conflict(r)) {
		note_conflict(s, r->error);
	} else if (mqtt_is_refusal(r) && (mqtt_has_obsolete(s) || s->state == MQTT_EXPIRING)) {
		mqtt_sessions_get(s->tenant, s->hash, "", &(struct mqtt_call){ .done = on_verified, .session = s });
	} else {
		mqtt_session_fail(s, "unable to persist session", r->error);
	}
}

void
mqtt_record_save(struct mqtt_session *s)
{
	char prefix[MQTT_SESSIONS_PREFIX_MAX], headers[MQTT_EXPECTATION_MAX];
	struct str text = encode(s);

	if (text.n == 0)
		mqtt_session_fail(s, "unable to persist session", "out of memory");
	else
		mqtt_send(s->tenant, &(struct mqtt_request){ mqtt_sessions_prefix(s->tenant, prefix),
		    str_of(s->hash), .headers = s->seq != 0 ? mqtt_expectation(s->seq, headers) : STR_NONE, .payload = text },
		    &(struct mqtt_call){ .done = on_saved, .session = s, .saves = true });
	s->dirty = false;
}

static void
on_amended(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	if (mqtt_is_refusal(r) && mqtt_has_obsolete(call->session))
		mqtt_record_save(call->session); /* which can make room, in on_saved() */
	else if (r->error != NULL)
		mqtt_session_fail(call->session, "unable to persist session", r->error);
}

/*
 * Saves the session's deliveries and the filter `f`, which may be NULL.  If possible only that
 * change is stored (amend.h).  A shared subscription needs a full save, since the scan of stored
 * sessions (sweep.c) does not read such changes.
 */
void
mqtt_record_update(struct mqtt_session *s, const struct mqtt_filter *f)
{
	struct json_out *j;

	if (!mqtt_may_amend(s) || (f != NULL && f->shared)) {
		mqtt_record_save(s);
		return;
	}
	j = mqtt_object_begin(s->tenant);
	write_deliveries(j, s);
	for (unsigned group = RECORD_SUBS; f != NULL && group <= RECORD_OPTIONS; group++) {
		write_filter(j, group, f, true);
		end_group(j);
	}
	mqtt_amend(s, j, on_amended);
	s->dirty = false;
}

/* The text of a name_hash() as a table key; 0: it has the wrong length. */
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
	struct json_value ack;

	if (s == NULL || !mqtt_has_peers(t) || str_eq(token_at(m->subject, 2), str_of(t->broker->name)))
		return;
	ack = pick_document((struct str){ m->body.p + m->hdr, m->body.n - m->hdr });
	if (pick(ack, "error").kind == JSON_NULL && mqtt_json_number(ack, "seq") > s->peer_seq &&
	    str_eq(mqtt_json_text(t, ack, "domain"), mqtt_acks_domain(t))) {
		s->peer_seq = mqtt_json_number(ack, "seq");
		mqtt_wake(s);
	}
}

/* ---- clearing a session ---- */

void
mqtt_record_clear(struct mqtt_session *s, bool erase)
{
	mqtt_filters_clear(s, erase);
	mqtt_flights_clear(s);
	mqtt_ledger_clear(s, erase);
	if (erase)
		s->staged_is_obsolete = true;
	else
		mqtt_obsolete_forget(s);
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

/* Whether another server saved this session record.  Without links every record is our own: the
 * server may have had another name before a restart. */
bool
mqtt_record_is_foreign(const struct mqtt_tenant *t, struct json_value record)
{
	return (mqtt_has_peers(t) && !str_eq(mqtt_json_text(t, record, "origin"), str_of(t->broker->node)));
}

uint64_t
mqtt_record_owner(const struct mqtt_tenant *t, struct json_value record)
{
	return (key_of(mqtt_json_text(t, record, "owner")));
}

static void
load_consumer(struct mqtt_part *p, struct json_value config)
{
	struct str name = mqtt_json_text(p->filter->session->tenant, config, "durable_name");
	struct str subject = mqtt_json_text(p->filter->session->tenant, config, "deliver_subject");
	uint64_t pending = mqtt_json_number(config, "max_ack_pending");

	if (mqtt_consumer_rename(p, name, subject)) {
		p->consumer.ack_wait_ns = (int64_t)mqtt_json_number(config, "ack_wait");
		if (pending <= UINT16_MAX)
			p->consumer.max_ack_pending = (uint16_t)pending;
	}
}

/* Restores one topic filter, with its options and consumers, from the stored session; an invalid
 * filter is skipped.  Returns 0, or -1 without memory. */
static int
load_filter(struct mqtt_session *s, const struct mqtt_context *record, const struct name_entry *sub)
{
	struct json_value more = pick_indexed(&record->indexes[RECORD_OPTIONS], sub->name);
	size_t at = 0;
	uint64_t options = next_number(more, &at, INT64_MAX), identifier = next_number(more, &at, INT64_MAX), qos;
	struct mqtt_filter *f;

	if (num_parse_u64(((const struct json_value *)sub->item)->text, 0, 2, &qos) != 0 ||
	    strlen(sub->name.p) != sub->name.n || !mqtt_filter_key_is_valid(sub->name))
		return (0);
	f = mqtt_filter_new(s, sub->name);
	if (f == NULL || mqtt_filter_set(f, (uint8_t)((options & 0x3c) | qos),
	    (uint32_t)identifier & MQTT_VARINT_MAX) != 0)
		return (-1);
	for (struct mqtt_part *p = f->parts; p < f->parts + f->nparts && qos > 0; p++)
		load_consumer(p, pick_indexed(&record->indexes[RECORD_CONS], str_of(p->key)));
	return (0);
}

static void
load(struct mqtt_session *s, const struct mqtt_context *merged)
{
	const struct name_list *latest = &merged->indexes[RECORD_MEMBERS], *subs = &merged->indexes[RECORD_SUBS];
	struct json_value record = merged->json;
	uint64_t expiry = mqtt_json_number(record, "expiry"), left = mqtt_json_number(record, "left");
	int64_t now_ms = mqtt_now_ms(s->tenant);
	uint64_t token = 0;

	s->expiry_s = expiry == 0 || expiry > MQTT_NEVER ? MQTT_NEVER : (uint32_t)expiry;
	if (pick_bool(record, "clean"))
		s->expiry_s = 0;
	s->foreign = mqtt_record_is_foreign(s->tenant, record);
	/* If this server could not store the time of the disconnect, the one in memory still holds. */
	if (left != 0 || s->foreign || s->left_ms == 0)
		s->left_ms = left == 0 || left > (uint64_t)now_ms ? now_ms : (int64_t)left;
	for (uint32_t i = 0; i < subs->count; i++)
		if (load_filter(s, merged, &subs->at[i]) != 0)
			mqtt_session_fail(s, "loading session record", "out of memory");
	if (pick_indexed(latest, STR("pubrel")).kind == JSON_OBJECT) {
		mqtt_releases_name(s);
		/* Start at a random packet identifier: the client would drop a message that reuses
		 * one for which it still awaits PUBREL. */
		s->last_id = (uint16_t)mqtt_random(s->tenant->broker);
		(void)num_parse_u64(pick_indexed(latest, STR("ledger")).text, 0, UINT32_MAX, &token);
		mqtt_ledger_load(s, token);
	}
	if (mqtt_will_load(s, record) != 0 || load_backlog(s, pick_indexed(latest, STR("retained"))) != 0)
		mqtt_session_fail(s, "loading session record", "out of memory");
	s->owner = mqtt_record_owner(s->tenant, record);
	s->issued = (int64_t)mqtt_json_number(record, "issued");
	s->dirty = (expiry != 0 || s->will_stored) && left == 0;
}

static void
on_loaded(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct mqtt_session *s = call->session;
	uint64_t seq = 0;
	struct json_value record = mqtt_stored_json(call->tenant, r->json, &seq);
	struct str id = mqtt_json_text(s->tenant, record, "id");

	if (s->tenant->broker->scratch.failed)
		return;
	if (record.kind == JSON_NULL && r->code != MQTT_JS_NO_MESSAGE) {
		mqtt_session_fail(s, "loading session record",
		    r->error != NULL ? r->error : "invalid JSON");
	} else if (record.kind != JSON_NULL && !str_eq(id, str_of(s->id))) {
		if (s->device != NULL)
			mqtt_refuse(s->device, MQTT_BAD_CLIENT_ID, MQTT_ID_COLLIDES);
		s->failed = true;
	} else if (!s->loaded || seq != s->seq) {
		mqtt_record_unload(s);
		s->loaded = true;
		s->seq = seq;
		if (record.kind != JSON_NULL)
			mqtt_amend_load(s, record, load);
	}
}

void
mqtt_record_load(struct mqtt_session *s)
{
	mqtt_sessions_get(s->tenant, s->hash, "", &(struct mqtt_call){ .done = on_loaded, .session = s });
}
