#include "config.h"

#include "natsd-front/mqtt/session.h"

#include <stdlib.h>

#include "common/text/quote.h"
#include "natsd-front/mqtt/filter.h"
#include "natsd-front/mqtt/flight.h"
#include "natsd-front/mqtt/publish.h"
#include "natsd-front/mqtt/record.h"
#include "natsd-front/mqtt/subscribe.h"

#define FLAPPING_NS NS_PER_S /* a second takeover within this time is held as long, then refused */

/* NULL: no memory.  The session of another ID with the same hash is found too. */
static struct mqtt_session *
find_or_make(struct mqtt_tenant *t, const char *id)
{
	uint64_t key = mqtt_hash_key(str_of(id));
	struct mqtt_session *s = id_table_get(&t->sessions, key);
	size_t size = strlen(id) + 1;

	if (s != NULL || (s = calloc(1, sizeof(*s) + size)) == NULL)
		return (s);
	s->tenant = t;
	memcpy(s->id, id, size);
	memcpy(s->hash, &key, sizeof(key));
	TAILQ_INIT(&s->sent);
	TAILQ_INIT(&s->waiting);
	if (id_table_put(&t->sessions, key, s) == 0)
		return (s);
	free(s);
	return (NULL);
}

/* erase: in JetStream too.  The record stays. */
static void
clear(struct mqtt_session *s, bool erase)
{
	mqtt_change_end(s);
	mqtt_filters_clear(s, erase);
	mqtt_flights_clear(s);
	if (erase)
		mqtt_api(s->tenant, "STREAM.PURGE.", MQTT_STAGED,
		    json_pack("{s:s++}", "filter", MQTT_STAGED_PREFIX, s->id, ".*"),
		    &(struct mqtt_call){ .session = s });
}

static void
session_free(struct mqtt_session *s)
{
	clear(s, false);
	wheel_stop(s->tenant->broker->timers, &s->timer);
	mqtt_will_end(s, false);
	free(s);
}

void
mqtt_sessions_free(struct mqtt_tenant *t)
{
	struct mqtt_session *s;

	for (size_t at = 0; (s = id_table_next(&t->sessions, &at)) != NULL;)
		session_free(s);
	id_table_free(&t->sessions);
}

/* ---- without a device ---- */

static int64_t
after_leaving(const struct mqtt_session *s, uint32_t seconds)
{
	return (seconds == MQTT_NEVER ? INT64_MAX : s->left_ms + (int64_t)seconds * 1000);
}

static bool
is_expired(const struct mqtt_session *s)
{
	return (s->expiry_s == 0 || after_leaving(s, s->expiry_s) <= mqtt_now_ms(s->tenant));
}

static void
detach(struct mqtt_session *s)
{
	struct mqtt_device *d = s->device;

	if (d->accepted) {
		mqtt_will_hand_over(d);
		s->dirty |= d->expiry_s != MQTT_NEVER || s->expiry_s != MQTT_NEVER;
		s->expiry_s = d->expiry_s;
	}
	mqtt_filters_suspend(s);
	mqtt_flights_suspend(s);
	if (s->left_ms == 0)
		s->left_ms = mqtt_now_ms(s->tenant);
	s->due = true;
	s->device = NULL;
	d->session = NULL;
}

static void
set_timer(struct mqtt_session *s)
{
	struct mqtt_broker *b = s->tenant->broker;
	uint32_t seconds = s->loaded ? s->expiry_s : MQTT_NEVER;

	if (s->will != NULL && mqtt_will_delay(s->will) < seconds)
		seconds = mqtt_will_delay(s->will);
	if (seconds != MQTT_NEVER)
		wheel_set(b->timers, &s->timer,
		    mono_add_ms(b->worker->now, after_leaving(s, seconds) - mqtt_now_ms(s->tenant)));
}

static void
step_idle(struct mqtt_session *s)
{
	s->due = false;
	if (s->will != NULL && (is_expired(s) ||
	    after_leaving(s, mqtt_will_delay(s->will)) <= mqtt_now_ms(s->tenant)))
		mqtt_will_end(s, true);
	if (!is_expired(s)) {
		set_timer(s);
		if (s->dirty && s->loaded)
			mqtt_record_save(s);
	} else if (s->seq != 0) {
		clear(s, true);
		mqtt_delete(s->tenant, MQTT_SESSIONS, s->seq, &(struct mqtt_call){ .session = s });
		s->seq = 0;
	}
}

static void
step_failed(struct mqtt_session *s)
{
	if (s->device != NULL)
		detach(s);
	clear(s, false);
	s->failed = s->loaded = s->dirty = false;
	s->seq = 0;
	s->tenant->has_streams = false; /* one may have been deleted */
}

void
mqtt_session_fail(struct mqtt_session *s, const char *what, const char *why)
{
	char id[QUOTE_TEXT_MAX], reason[QUOTE_TEXT_MAX];
	struct err e;

	(void)err_set(&e, "MQTT session %s of account \"%s\": %s: %s", quote(str_of(s->id), id),
	    s->tenant->agent.account->name, what, quote(str_of(why), reason));
	if (s->device != NULL)
		mqtt_refuse(s->device, s->device->accepted ? MQTT_FAILED : MQTT_UNAVAILABLE, e.text);
	else if (!s->failed)
		log_error("%s", e.text);
	s->failed = true;
}

/* ---- CONNECT, from the last step to the first ---- */

static void
step_accept(struct mqtt_session *s)
{
	if (s->device == NULL || s->device->conn->state == CONN_CLOSING)
		return;
	mqtt_accept(s->device, s->resumed);
	mqtt_filters_resume(s);
	mqtt_flights_resume(s);
}

static void
step_open(struct mqtt_session *s)
{
	if (s->device == NULL)
		return;
	s->resumed = s->seq != 0 && !s->device->clean_start && !is_expired(s);
	mqtt_will_end(s, !s->resumed);
	if (s->resumed) {
		mqtt_filters_repair(s);
		mqtt_flights_recall(s);
	} else if (s->seq != 0) {
		clear(s, true);
	}
	s->expiry_s = s->device->expiry_s;
	s->left_ms = 0;
	mqtt_record_save(s);
	s->next = step_accept;
}

static void
step_load(struct mqtt_session *s)
{
	s->tenant->has_streams = true;
	mqtt_records_sweep(s->tenant);
	if (!s->loaded)
		mqtt_record_load(s);
	s->next = step_open;
}

static void
step_attach(struct mqtt_session *s)
{
	s->device = s->waiter;
	s->waiter = NULL;
	wheel_stop(s->tenant->broker->timers, &s->timer);
	if (!s->tenant->has_streams)
		mqtt_streams_ensure(s);
	s->next = step_load;
}

static void
step_take_over(struct mqtt_session *s)
{
	struct conn *old = s->device->conn;

	if (old->state != CONN_CLOSING) {
		conn_log(s->waiter->conn, LOG_LVL_WARN,
		    "Replacing old client mid:%llu since both have the same client ID",
		    (unsigned long long)old->cid);
		s->taken_over = old->worker->now;
		conn_close(old, REASON_DUPLICATE_CLIENT_ID);
	}
	detach(s);
}

/* ---- events ---- */

void
mqtt_session_proceed(struct mqtt_session *s)
{
	while (s->calls == 0) {
		void (*step)(struct mqtt_session *) = s->failed ? step_failed : s->next;

		if (step == NULL && s->due)
			step = step_idle;
		if (step == NULL && s->waiter != NULL)
			step = s->device != NULL ? step_take_over : step_attach;
		if (step == NULL)
			break;
		s->next = NULL;
		step(s);
	}
	if (s->calls == 0 && s->device == NULL && !wheel_is_set(&s->timer) && s->shared == 0 &&
	    TAILQ_EMPTY(&s->sent) && TAILQ_EMPTY(&s->waiting)) {
		id_table_remove(&s->tenant->sessions, mqtt_hash_key(str_of(s->id)));
		session_free(s);
	}
}

static bool
is_flapping(const struct mqtt_session *s, struct mono now)
{
	return (s->waiter != NULL || (s->device != NULL && s->device->conn->state != CONN_CLOSING &&
	    s->taken_over.ns != 0 && mono_diff_ns(now, s->taken_over) < FLAPPING_NS));
}

void
mqtt_session_join(struct mqtt_device *d)
{
	struct conn *c = d->conn;
	struct mqtt_tenant *t = mqtt_tenant_of(c);
	struct mqtt_session *s = t == NULL ? NULL : find_or_make(t, c->labels->client_id);

	if (s == NULL) {
		conn_no_memory(c, REASON_READ_ERROR, "its session");
	} else if (strcmp(s->id, c->labels->client_id) != 0) {
		mqtt_refuse(d, MQTT_BAD_CLIENT_ID, MQTT_ID_COLLIDES);
	} else if (is_flapping(s, c->worker->now)) {
		d->flapping = true;
		c->ping_at = mono_add_ns(c->worker->now, FLAPPING_NS);
		conn_set_timer(c);
	} else {
		s->waiter = d;
		d->session = s;
		mqtt_session_proceed(s);
	}
}

void
mqtt_session_leave(struct mqtt_device *d)
{
	struct mqtt_session *s = d->session;

	if (s == NULL)
		return;
	if (s->waiter == d) {
		s->waiter = NULL;
	} else {
		detach(s);
		s->taken_over = (struct mono){ 0 };
	}
	mqtt_session_proceed(s);
}

void
mqtt_session_review(struct mqtt_tenant *t, const char *id)
{
	struct mqtt_session *s = find_or_make(t, id);

	if (s == NULL || s->loaded || s->calls > 0)
		return;
	s->next = mqtt_record_load;
	s->due = true;
	mqtt_session_proceed(s);
}

void
mqtt_session_timer(struct wheel_timer *timer, void *unused)
{
	struct mqtt_session *s = (struct mqtt_session *)timer;

	(void)unused;
	s->due = true;
	mqtt_session_proceed(s);
}
