#include "config.h"

#include "natsd-front/mqtt/backlog.h"

#include <stdlib.h>
#include <xxhash.h>

#include "common/subject/subject.h"
#include "natsd-front/mqtt/flight.h"
#include "natsd-front/mqtt/retained.h"

#define SINGLES 16u /* messages that cost less than making a consumer */
#define BATCH 8192u /* each pull costs natsd-js a commit */
#define BATCH_BYTES (2u << 20) /* and one message; at most a quarter of max_pending */
#define CONSUMER_IDLE_NS (60 * NS_PER_S)
#define SAVE_MS 1000 /* between saves while the backlog shrinks */

struct mqtt_fetch {
	struct id_table live; /* by fingerprint() */

	/* Of the first part in the session's list. */
	uint32_t singles;
	char consumer[MQTT_NAME_MAX]; /* "": none */
	uint64_t number, number_at_pull; /* of its last delivery */
	uint32_t wanted;		 /* further messages of the pull */
	bool broken;
};

/* ---- ranges ---- */

void
mqtt_backlog_add(struct mqtt_part *p, uint64_t next, uint64_t last)
{
	struct mqtt_backlog *b = &p->backlog;

	if (b->next == 0) {
		TAILQ_INSERT_TAIL(&p->filter->session->backlogs, p, backlog.link);
		b->next = next;
		b->last = last;
	}
	if (next < b->next)
		b->next = next;
	if (last == 0 || (b->last != 0 && last > b->last))
		b->last = last;
	p->filter->session->backlog_changed = true;
}

void
mqtt_backlog_drop(struct mqtt_part *p)
{
	if (p->backlog.next == 0)
		return;
	TAILQ_REMOVE(&p->filter->session->backlogs, p, backlog.link);
	p->backlog.next = p->backlog.last = 0;
	p->filter->session->backlog_changed = true;
}

/* ---- live messages ---- */

/* With the publisher's QoS.  Its retain flag does not travel with every live message. */
static uint64_t
fingerprint(const struct mqtt_part *p, const struct mqtt_message *m)
{
	return (XXH3_64bits_withSeed(m->payload.p, m->payload.n,
	    XXH3_64bits_withSeed(m->subject.p, m->subject.n, (uintptr_t)p + MQTT_QOS(m->flags))));
}

void
mqtt_backlog_note_live(const struct mqtt_part *p, const struct mqtt_message *m)
{
	struct mqtt_fetch *fetch = p->filter->session->fetch;

	if (fetch != NULL)
		(void)id_table_put(&fetch->live, fingerprint(p, m), fetch);
}

bool
mqtt_backlog_is_live(const struct mqtt_part *p, const struct mqtt_message *m)
{
	const struct mqtt_fetch *fetch = p->filter->session->fetch;

	return (fetch != NULL && fetch->live.count > 0 &&
	    id_table_get(&fetch->live, fingerprint(p, m)) != NULL);
}

/* ---- one by one ---- */

static void
take(struct mqtt_part *p, const struct mqtt_stored *stored)
{
	if (stored->seq < p->backlog.next)
		return;
	if (stored->seq <= p->backlog.last)
		mqtt_retained_deliver(p, stored);
	p->backlog.next = stored->seq + 1;
}

/* The last match of a filter with wildcards only gives the end of the range. */
static void
on_fetched(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct mqtt_session *s = call->session;
	struct mqtt_part *p = TAILQ_FIRST(&s->backlogs);
	bool is_end = p->backlog.last == 0;
	struct mqtt_stored stored;

	if (r->code == MQTT_JS_NO_MESSAGE) {
		p->backlog.last = is_end ? 1 : p->backlog.last;
		p->backlog.next = s->device != NULL || is_end ? p->backlog.last + 1 : p->backlog.next;
	} else if (mqtt_stored_of(r, &stored) != 0) {
		mqtt_session_fail(s, "failed to load retained message",
		    r->error != NULL ? r->error : "invalid JetStream response");
	} else {
		if (is_end)
			p->backlog.last = stored.seq;
		if (s->device != NULL && (!is_end || !subject_has_wildcard(p->subject)))
			take(p, &stored);
		free(stored.memory);
	}
}

static void
fetch_next(struct mqtt_session *s, const struct mqtt_part *p)
{
	mqtt_api(s->tenant, "STREAM.MSG.GET.", MQTT_RETAINED, json_pack("{s:I, s:s+%}",
	    "seq", (json_int_t)p->backlog.next,
	    "next_by_subj", MQTT_RETAINED_PREFIX, p->subject.p, p->subject.n),
	    &(struct mqtt_call){ .done = on_fetched, .session = s });
}

/* A message that is gone has been replaced or deleted, and that arrives live. */
static void
on_refetched(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct mqtt_device *d = mqtt_call_device(call);
	struct mqtt_flight *f = d != NULL ? mqtt_flight_awaiting(d->session, call->seq) : NULL;
	struct mqtt_stored stored;

	if (f == NULL)
		return;
	if (mqtt_stored_of(r, &stored) == 0) {
		mqtt_retained_deliver(f->retained_for, &stored);
		free(stored.memory);
	} else if (r->code != MQTT_JS_NO_MESSAGE) {
		mqtt_refuse(d, MQTT_FAILED, "failed to load retained message");
	}
	if (mqtt_flight_awaiting(d->session, call->seq) == f && d->conn->state != CONN_CLOSING)
		mqtt_flight_abandon(d->session, f);
	mqtt_flights_launch(d->session);
}

void
mqtt_backlog_refetch(struct mqtt_session *s, uint64_t seq)
{
	mqtt_api(s->tenant, "STREAM.MSG.GET.", MQTT_RETAINED, json_pack("{s:I}", "seq", (json_int_t)seq),
	    &(struct mqtt_call){ .done = on_refetched, .conn = s->device->conn->handle, .seq = seq });
}

/* ---- in batches; after any failure, the rest is fetched one by one ---- */

static void
drop_consumer(struct mqtt_session *s)
{
	if (s->fetch->consumer[0] != '\0')
		mqtt_consumer_delete(s->tenant, MQTT_RETAINED, s->fetch->consumer,
		    &(struct mqtt_call){ .background = true });
	s->fetch->consumer[0] = '\0';
}

static void
on_created(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	if (r->error != NULL)
		drop_consumer(call->session);
}

static void
create_consumer(struct mqtt_session *s, const struct mqtt_part *p)
{
	struct mqtt_fetch *fetch = s->fetch;

	(void)mqtt_unique(stpcpy(fetch->consumer, "$MQTT_RETAINED_"));
	fetch->number = 0;
	fetch->broken = false;
	mqtt_consumer_create(s->tenant, MQTT_RETAINED, json_pack("{s:s, s:s, s:I, s:s, s:s+%, s:I, s:i, s:b}",
	    "durable_name", fetch->consumer,
	    "deliver_policy", "by_start_sequence",
	    "opt_start_seq", (json_int_t)p->backlog.next,
	    "ack_policy", "none",
	    "filter_subject", MQTT_RETAINED_PREFIX, p->subject.p, p->subject.n,
	    "inactive_threshold", (json_int_t)CONSUMER_IDLE_NS,
	    "num_replicas", 1,
	    "mem_storage", true), &(struct mqtt_call){ .done = on_created, .session = s });
}

/* Anything but the consumer's next delivery ends the pull. */
static bool
take_pulled(const struct mqtt_call *call, const struct msg *m)
{
	struct mqtt_session *s = call->session;
	struct mqtt_fetch *fetch = s->fetch;
	struct mqtt_delivery of;

	if (fetch->wanted == 0)
		return (false);
	if (s->device == NULL || !mqtt_delivery_of(m->reply, &of)) {
		fetch->wanted = 0;
	} else if (of.number != ++fetch->number) {
		fetch->wanted = 0;
		fetch->broken = true;
	} else {
		struct mqtt_part *p = TAILQ_FIRST(&s->backlogs);

		take(p, &(struct mqtt_stored){ .seq = of.seq, .subject = m->subject,
		    .headers = { m->body.p, m->hdr },
		    .payload = { m->body.p + m->hdr, m->body.n - m->hdr } });
		fetch->wanted = p->backlog.next > p->backlog.last ? 0 : fetch->wanted - 1;
	}
	return (fetch->wanted == 0);
}

static void
on_pulled(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	const struct mqtt_fetch *fetch = call->session->fetch;

	if (r->error != NULL || fetch->broken || fetch->number == fetch->number_at_pull)
		drop_consumer(call->session);
}

static void
pull(struct mqtt_session *s)
{
	uint64_t bytes = s->tenant->agent.worker->settings->max_pending / 4;
	struct mqtt_fetch *fetch = s->fetch;

	if (bytes > BATCH_BYTES)
		bytes = BATCH_BYTES;
	fetch->wanted = BATCH;
	fetch->number_at_pull = fetch->number;
	mqtt_api(s->tenant, "CONSUMER.MSG.NEXT." MQTT_RETAINED ".", fetch->consumer,
	    json_pack("{s:i, s:I, s:b}", "batch", (int)BATCH,
	    "max_bytes", (json_int_t)bytes + mqtt_options(s->tenant)->max_payload, "no_wait", true),
	    &(struct mqtt_call){ .done = on_pulled, .take = take_pulled, .session = s, .confirms = true });
}

/* ---- fetching ---- */

int
mqtt_backlog_begin(struct mqtt_session *s)
{
	s->fetch = calloc(1, sizeof(*s->fetch));
	return (s->fetch == NULL ? -1 : 0);
}

/* A device that does not read is closed at its write deadline.  Its successor does not wait for that. */
static bool
waits_for_device(const struct mqtt_session *s)
{
	const struct conn *c = s->device->conn;

	return (c->state == CONN_CLOSING ||
	    (s->waiter == NULL && c->out.pending > c->worker->settings->max_pending / 4));
}

bool
mqtt_backlog_step(struct mqtt_session *s)
{
	struct mqtt_part *p = TAILQ_FIRST(&s->backlogs);

	if (p == NULL || s->device == NULL)
		return (false);
	if (p->live == NULL || (p->backlog.last != 0 && p->backlog.next > p->backlog.last)) {
		drop_consumer(s);
		s->fetch->singles = 0;
		mqtt_backlog_drop(p);
	} else if (waits_for_device(s)) {
		mqtt_wait(s->tenant, &(struct mqtt_call){ .session = s, .brief = true });
	} else if (p->backlog.last == 0) {
		mqtt_get_last(s->tenant, MQTT_RETAINED, STR(MQTT_RETAINED_PREFIX), p->subject,
		    &(struct mqtt_call){ .done = on_fetched, .session = s });
	} else if (s->fetch->consumer[0] != '\0') {
		pull(s);
	} else if (s->fetch->singles++ == SINGLES && p->backlog.last - p->backlog.next > SINGLES) {
		create_consumer(s, p);
	} else {
		fetch_next(s, p);
	}
	return (true);
}

void
mqtt_backlog_end(struct mqtt_session *s)
{
	if (s->fetch == NULL)
		return;
	if (s->calls == 0) /* otherwise the worker is stopping */
		drop_consumer(s);
	id_table_free(&s->fetch->live);
	free(s->fetch);
	s->fetch = NULL;
}

/* ---- in the record ---- */

static bool
is_pending(const struct mqtt_session *s)
{
	return (s->retained_flights > 0 || !TAILQ_EMPTY(&s->backlogs));
}

bool
mqtt_backlog_is_unsaved(const struct mqtt_session *s)
{
	return (s->backlog_changed && s->expiry_s != 0 && (s->backlog_stored || is_pending(s)));
}

/* A stale backlog repeats messages, so its end is saved at once. */
void
mqtt_backlog_changed(struct mqtt_session *s)
{
	struct mqtt_broker *b = s->tenant->broker;

	s->backlog_changed = true;
	if (s->device != NULL && s->backlog_stored && (!is_pending(s) || !wheel_is_set(&s->timer)))
		wheel_set(b->timers, &s->timer, mono_add_ms(b->worker->now, is_pending(s) ? SAVE_MS : 0));
}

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

int
mqtt_backlog_save(struct mqtt_session *s, json_t *record)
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

int
mqtt_backlog_load(struct mqtt_session *s, const json_t *record)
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
