#include "config.h"

#include "natsd-front/mqtt/record.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/subject/subject.h"
#include "natsd-front/mqtt/filter.h"

/* ---- saving ---- */

/* Sets record[group][key] and takes over the value.  0; -1: no memory. */
static int
set_in(json_t *record, const char *group, const char *key, json_t *value)
{
	if (json_object_get(record, group) == NULL)
		(void)json_object_set_new(record, group, json_object());
	return (json_object_set_new(json_object_get(record, group), key, value));
}

static int
add_filter(json_t *record, const struct mqtt_filter *f)
{
	const char *key = f->parts[0].key;
	int rc = set_in(record, "subs", key, json_integer(MQTT_MAX_QOS(f->options)));

	if (f->options != MQTT_MAX_QOS(f->options) || f->identifier != 0 || f->shared)
		rc |= set_in(record, "options", key, json_pack("[i,i]", f->options, (int)f->identifier));
	for (const struct mqtt_part *p = f->parts; p < f->parts + f->nparts; p++)
		if (p->consumer.name[0] != '\0')
			rc |= set_in(record, "cons", p->key, mqtt_part_config(p));
	return (rc);
}

/* NULL: no memory. */
static char *
encode(const struct mqtt_session *s)
{
	json_t *record = json_pack("{s:s, s:s}", "origin", s->tenant->broker->node, "id", s->id);
	const struct mqtt_filter *f;
	char *text;
	int rc = 0;

	if (s->expiry_s == 0) {
		rc |= json_object_set_new(record, "clean", json_true());
	} else if (s->expiry_s != MQTT_NEVER) {
		rc |= json_object_set_new(record, "expiry", json_integer(s->expiry_s));
		rc |= json_object_set_new(record, "left", json_integer(s->left_ms));
	}
	NAME_LIST_FOREACH(f, &s->filters)
		rc |= add_filter(record, f);
	if (s->releases.name[0] != '\0')
		rc |= json_object_set_new(record, "pubrel", mqtt_releases_config(s));
	text = rc == 0 ? json_dumps(record, JSON_COMPACT) : NULL;
	json_decref(record);
	return (text);
}

static void
on_saved(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	if (r->error != NULL)
		mqtt_session_fail(call->session, "unable to persist session", r->error);
	else
		call->session->seq = mqtt_json_number(r->json, "seq");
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
		    &(struct mqtt_call){ .done = on_saved, .session = s });
	s->dirty = false;
	free(text);
}

/* ---- loading: any client of the account may have written the record ---- */

static bool
is_name(struct str name, const char *prefix, unsigned tokens)
{
	return (name.n < MQTT_NAME_MAX && str_starts(name, str_of(prefix)) && subject_is_plain(name) &&
	    subject_tokens(name) == tokens);
}

static void
load_consumer(struct mqtt_part *p, const json_t *config)
{
	struct str name = mqtt_json_text(config, "durable_name");
	struct str subject = mqtt_json_text(config, "deliver_subject");

	if (!p->filter->shared && is_name(name, p->filter->session->hash, 1) &&
	    is_name(subject, MQTT_DELIVER_PREFIX, 3)) {
		str_terminate(p->consumer.name, MQTT_NAME_MAX, name);
		str_terminate(p->consumer.deliver_subject, MQTT_NAME_MAX, subject);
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
		s->last_id = (uint16_t)worker_random(s->tenant->agent.worker, UINT16_MAX);
	}
	s->dirty = expiry != 0 && left == 0;
}

/* NULL: the reply holds none.  *seq is set if it holds a message. */
static json_t *
record_of(const struct mqtt_reply *r, uint64_t *seq)
{
	struct mqtt_stored m;
	json_t *record;

	if (mqtt_stored_of(r, &m) != 0)
		return (NULL);
	*seq = m.seq;
	record = json_loadb(m.payload.p, m.payload.n, 0, NULL);
	free(m.memory);
	return (record);
}

static void
on_loaded(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct mqtt_session *s = call->session;
	json_t *record = record_of(r, &s->seq);

	s->loaded = true;
	if (record == NULL) {
		if (r->code != MQTT_JS_NO_MESSAGE)
			mqtt_session_fail(s, "loading session record",
			    r->error != NULL ? r->error : "invalid JSON");
	} else if (str_eq(mqtt_json_text(record, "id"), str_of(s->id))) {
		load(s, record);
	} else {
		if (s->device != NULL)
			mqtt_refuse(s->device, MQTT_BAD_CLIENT_ID, MQTT_ID_COLLIDES);
		s->failed = true;
	}
	json_decref(record);
}

void
mqtt_record_load(struct mqtt_session *s)
{
	char prefix[MQTT_SESSIONS_PREFIX_MAX];

	mqtt_get_last(s->tenant, MQTT_SESSIONS, mqtt_sessions_prefix(s->tenant, prefix),
	    str_of(s->hash), &(struct mqtt_call){ .done = on_loaded, .session = s });
}

/* ---- the sweep ---- */

static void sweep_from(struct mqtt_tenant *, uint64_t seq);

static void
on_swept(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	uint64_t seq = 0;
	json_t *record = record_of(r, &seq);
	struct str id = mqtt_json_text(record, "id");

	if (id.n > 0 && mqtt_is_client_id(id) && (json_object_get(record, "clean") != NULL ||
	    json_object_get(record, "expiry") != NULL || json_object_get(record, "options") != NULL))
		mqtt_session_review(call->tenant, id.p);
	json_decref(record);
	if (seq >= call->tag)
		sweep_from(call->tenant, seq + 1);
	else if (r->code != MQTT_JS_NO_MESSAGE)
		call->tenant->swept = false; /* the next CONNECT starts over */
}

static void
sweep_from(struct mqtt_tenant *t, uint64_t seq)
{
	mqtt_api(t, "STREAM.MSG.GET.", MQTT_SESSIONS,
	    json_pack("{s:I, s:s}", "seq", (json_int_t)seq, "next_by_subj", ">"),
	    &(struct mqtt_call){ .done = on_swept, .tag = seq });
}

void
mqtt_records_sweep(struct mqtt_tenant *t)
{
	if (!t->swept)
		sweep_from(t, 1);
	t->swept = true;
}
