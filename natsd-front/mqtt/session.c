#include "config.h"

#include "natsd-front/mqtt/session.h"

#include <stdlib.h>

#include "common/text/quote.h"
#include "natsd-front/mqtt/amend.h"
#include "natsd-front/mqtt/backlog.h"
#include "natsd-front/mqtt/filter.h"
#include "natsd-front/mqtt/flapper.h"
#include "natsd-front/mqtt/flight.h"
#include "natsd-front/mqtt/ledger.h"
#include "natsd-front/mqtt/legacy.h"
#include "natsd-front/mqtt/record.h"
#include "natsd-front/mqtt/share.h"
#include "natsd-front/mqtt/subscribe.h"
#include "natsd-front/mqtt/terms.h"
#include "natsd-front/mqtt/will.h"

#define CONFLICTS_MAX 3
#define REVIEW_MS 1000 /* after a failure, until a record that has to expire is read again */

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
	TAILQ_INIT(&s->dormant);
	TAILQ_INIT(&s->held);
	TAILQ_INIT(&s->backlogs);
	TAILQ_INIT(&s->ledger.flights);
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
	mqtt_ledger_clear(s, erase);
	if (erase)
		mqtt_purge(s->tenant, MQTT_STAGED, json_pack("s++", MQTT_STAGED_PREFIX, s->id, ".*"),
		    &(struct mqtt_call){ .session = s });
}

void
mqtt_session_unload(struct mqtt_session *s)
{
	clear(s, false);
	wheel_stop(s->tenant->broker->timers, &s->timer);
	mqtt_will_end(s, false);
	s->loaded = s->dirty = s->foreign = s->will_stored = s->backlog_stored = s->amendable = false;
	s->seq = s->owner = s->will_claim = 0;
	s->issued = 0;
	s->expiry_s = s->amendments = 0;
}

static void
session_free(struct mqtt_session *s)
{
	mqtt_session_unload(s);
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

static bool
is_will_due(const struct mqtt_session *s)
{
	return (s->will != NULL && (is_expired(s) ||
	    after_leaving(s, mqtt_will_delay(s->will)) <= mqtt_now_ms(s->tenant)));
}

static void
detach(struct mqtt_session *s)
{
	struct mqtt_device *d = s->device;

	if (d->accepted) {
		mqtt_will_hand_over(d);
		s->dirty |= d->expiry_s != MQTT_NEVER || s->expiry_s != MQTT_NEVER || s->will_stored;
		s->expiry_s = d->expiry_s;
	}
	mqtt_filters_suspend(s);
	mqtt_flights_suspend(s);
	mqtt_ledger_suspend(s);
	wheel_stop(s->tenant->broker->timers, &s->timer);
	s->dirty |= d->accepted && (s->amendable || mqtt_backlog_is_unsaved(s));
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

/*
 * Any server that loads a record may find its Will due.  The one whose save replaces that record
 * publishes it, so a Will comes once, and before the messages of the next connection.  If JetStream
 * does not answer, a second Will is better than none.  True: it was published.
 */
static bool
settle_will(struct mqtt_session *s)
{
	bool publishes = s->will_claim != 0 && (s->failed || s->seq != s->will_claim);

	if (s->will_claim != 0)
		mqtt_will_end(s, publishes);
	s->will_claim = 0;
	return (publishes);
}

static void
step_claimed(struct mqtt_session *s)
{
	(void)settle_will(s);
	s->due = true;
}

static bool
must_claim_will(const struct mqtt_session *s)
{
	return (s->will_stored && s->loaded && s->seq != 0 && mqtt_has_peers(s->tenant) &&
	    s->tenant->broker->state == MQTT_SERVING);
}

static void
step_idle(struct mqtt_session *s)
{
	s->due = false;
	if (s->foreign)
		mqtt_session_unload(s);
	if (is_will_due(s) && must_claim_will(s)) {
		s->will_claim = s->seq;
		mqtt_record_save(s);
		s->next = step_claimed;
		return;
	}
	if (is_will_due(s))
		mqtt_will_end(s, true);
	s->dirty |= s->will_stored && s->will == NULL;
	if (!is_expired(s)) {
		set_timer(s);
		if (s->dirty && s->loaded)
			mqtt_record_save(s);
	} else if (s->seq != 0) {
		clear(s, true);
		mqtt_amend_purge(s);
		mqtt_delete(s->tenant, MQTT_SESSIONS, s->seq, &(struct mqtt_call){ .session = s });
		s->seq = 0;
	}
}

/* Another server has the session now, and with it a stored Will. */
static void
step_displaced(struct mqtt_session *s)
{
	struct mqtt_device *d = s->device;
	char id[QUOTE_TEXT_MAX];

	s->foreign = true;
	s->peer_seq = 0;
	if (d != NULL && d->conn->state != CONN_CLOSING) {
		conn_log(d->conn, LOG_LVL_WARN,
		    "Closing because a remote connection has started with the same client ID: %s",
		    quote(str_of(s->id), id));
		mqtt_flapper_ban(s->tenant, d);
		conn_close(d->conn, REASON_DUPLICATE_CLIENT_ID);
	}
	if (d != NULL)
		detach(s);
	mqtt_flights_recall(s, d != NULL);
	mqtt_will_end(s, !s->will_stored);
	mqtt_session_unload(s);
}

static void
step_failed(struct mqtt_session *s)
{
	struct mqtt_broker *b = s->tenant->broker;

	(void)settle_will(s);
	if (s->device != NULL)
		detach(s);
	if (s->due && s->seq != 0 && s->expiry_s != MQTT_NEVER)
		wheel_set(b->timers, &s->timer, mono_add_ms(b->worker->now, REVIEW_MS));
	clear(s, false);
	s->failed = s->loaded = s->dirty = s->saving_backlog = false;
	s->seq = s->peer_seq = 0;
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
	if (s->device == NULL)
		s->tenant->swept = false; /* its timer is lost */
	s->failed = true;
}

/* ---- the backlog of a connected device ---- */

static void
step_backlog_saved(struct mqtt_session *s)
{
	s->saving_backlog = false;
	if (s->device != NULL)
		mqtt_resume(s->device);
}

static void
step_save_backlog(struct mqtt_session *s)
{
	s->backlog_due = false;
	if (s->device == NULL || !s->device->accepted || !mqtt_backlog_is_unsaved(s))
		return;
	s->saving_backlog = true;
	mqtt_record_update(s, NULL);
	s->next = step_backlog_saved;
}

/* ---- CONNECT, from the last step to the first ---- */

static void
step_accept(struct mqtt_session *s)
{
	if (s->device == NULL || s->device->conn->state == CONN_CLOSING)
		return;
	mqtt_accept(s->device, s->resumed);
	mqtt_filters_resume(s);
	mqtt_change_resume(s);
	mqtt_flights_resume(s);
	mqtt_flights_launch(s);
}

static void
step_saved(struct mqtt_session *s)
{
	if (settle_will(s))
		mqtt_wait(s->tenant, &(struct mqtt_call){ .session = s, .brief = true });
	s->next = step_accept;
}

static bool
is_stranger(const struct mqtt_session *s, const struct mqtt_device *d)
{
	return (mqtt_options(s->tenant)->mqtt_isolation && s->owner != 0 && d->user != 0 &&
	    s->owner != d->user);
}

/* True: the session is another user's, and the device is being closed. */
static bool
refuse_stranger(const struct mqtt_session *s, struct mqtt_device *d)
{
	if (!is_stranger(s, d))
		return (false);
	mqtt_refuse(d, MQTT_NOT_AUTHORIZED, "the session of this client ID belongs to another user");
	return (true);
}

/* A clean session lasts while its device is connected, which may be to another server. */
static bool
is_alive(const struct mqtt_session *s)
{
	return (s->seq != 0 && (!is_expired(s) || (s->foreign && s->expiry_s == 0)));
}

static void
step_open(struct mqtt_session *s)
{
	bool ownerless;

	if (s->device == NULL)
		return;
	ownerless = is_stranger(s, s->device) &&
	    mqtt_user_is_gone(s->device, s->owner, s->issued, s->foreign);
	if (is_alive(s) && !ownerless && refuse_stranger(s, s->device))
		return;
	mqtt_will_review(s->device);
	if (s->device->refusal != 0)
		return;
	s->resumed = s->seq != 0 && !s->device->clean_start && !is_expired(s) && !ownerless;
	if (s->will != NULL && (!s->resumed || is_will_due(s)) && must_claim_will(s))
		s->will_claim = s->seq;
	else
		mqtt_will_end(s, !s->resumed || is_will_due(s));
	if (s->resumed) {
		mqtt_filters_repair(s);
		mqtt_flights_recall(s, true);
	} else if (s->seq != 0) {
		clear(s, true);
	}
	s->expiry_s = s->device->expiry_s;
	s->owner = s->device->user;
	s->issued = mqtt_login_issued(s->device);
	s->foreign = false;
	s->left_ms = 0;
	mqtt_record_save(s);
	s->next = step_saved;
}

static void
step_load(struct mqtt_session *s)
{
	s->tenant->has_streams = true;
	mqtt_records_sweep(s->tenant);
	mqtt_record_load(s);
	s->next = step_open;
}

void
mqtt_session_conflict(struct mqtt_session *s, const char *why)
{
	if (s->device == NULL) {
		s->peer_seq = s->seq + 1;
	} else if (!s->device->accepted && s->conflicts++ < CONFLICTS_MAX) {
		s->loaded = false;
		s->next = step_load;
	} else {
		mqtt_session_fail(s, "unable to persist session", why);
	}
}

static void
step_convert(struct mqtt_session *s)
{
	if (s->tenant->has_legacy_sessions)
		mqtt_legacy_move_sessions(s);
	s->next = step_load;
}

static void
step_attach(struct mqtt_session *s)
{
	s->device = s->waiter;
	s->waiter = NULL;
	wheel_stop(s->tenant->broker->timers, &s->timer);
	if (!s->tenant->has_streams)
		mqtt_streams_ensure(s);
	s->conflicts = 0;
	s->next = step_convert;
}

static void
step_take_over(struct mqtt_session *s)
{
	struct conn *old = s->device->conn;

	if (old->state != CONN_CLOSING && refuse_stranger(s, s->waiter)) {
		s->waiter->session = NULL;
		s->waiter = NULL;
		return;
	}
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

		if (step == NULL && s->peer_seq > s->seq)
			step = step_displaced;
		if (step == NULL && s->due)
			step = step_idle;
		if (step == NULL && s->backlog_due)
			step = step_save_backlog;
		if (step == NULL && s->waiter != NULL)
			step = s->device != NULL ? step_take_over : step_attach;
		if (step == NULL)
			break;
		s->next = NULL;
		step(s);
	}
	if (s->calls == 0 && s->device == NULL && !wheel_is_set(&s->timer) && s->shared == 0 &&
	    TAILQ_EMPTY(&s->dormant)) {
		id_table_remove(&s->tenant->sessions, mqtt_hash_key(str_of(s->id)));
		session_free(s);
	}
}

static bool
is_flapping(const struct mqtt_session *s, struct mono now)
{
	return (s->waiter != NULL || (s->device != NULL && s->device->conn->state != CONN_CLOSING &&
	    s->taken_over.ns != 0 && mono_diff_ns(now, s->taken_over) < MQTT_BAN_NS));
}

void
mqtt_session_join(struct mqtt_device *d)
{
	struct conn *c = d->conn;
	struct mqtt_tenant *t = mqtt_tenant_of(c);
	struct mqtt_session *s = NULL;

	if (c->worker->mqtt->state != MQTT_SERVING) {
		conn_close(c, REASON_SHUTDOWN);
	} else if (t == NULL || (s = find_or_make(t, c->labels->client_id)) == NULL) {
		conn_no_memory(c, REASON_READ_ERROR, "its session");
	} else if (strcmp(s->id, c->labels->client_id) != 0) {
		mqtt_refuse(d, MQTT_BAD_CLIENT_ID, MQTT_ID_COLLIDES);
	} else if (is_flapping(s, c->worker->now) || mqtt_flapper_is_banned(t, d)) {
		d->flapping = true;
		c->ping_at = mono_add_ns(c->worker->now, MQTT_BAN_NS);
		conn_set_timer(c);
	} else {
		s->waiter = d;
		d->session = s;
	}
	if (s != NULL)
		mqtt_session_proceed(s);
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
	if (s->device != NULL) {
		mqtt_share_renew(s);
		s->backlog_due = true;
	} else {
		if (s->calls == 0)
			s->next = mqtt_record_load;
		s->due = true;
	}
	mqtt_session_proceed(s);
}
