#include "config.h"

#include "natsd-front/mqtt/core/session.h"

#include <stdlib.h>

#include "common/text/quote.h"
#include "natsd-front/mqtt/core/backlog.h"
#include "natsd-front/mqtt/core/delivery.h"
#include "natsd-front/mqtt/core/device.h"
#include "natsd-front/mqtt/core/doubt.h"
#include "natsd-front/mqtt/core/env.h"
#include "natsd-front/mqtt/core/expiry.h"
#include "natsd-front/mqtt/core/fetch.h"
#include "natsd-front/mqtt/core/topic_filter.h"
#include "natsd-front/mqtt/core/flapper.h"
#include "natsd-front/mqtt/core/flight.h"
#include "natsd-front/mqtt/core/qos2_ledger.h"
#include "natsd-front/mqtt/core/legacy.h"
#include "natsd-front/mqtt/core/obsolete.h"
#include "natsd-front/mqtt/core/session_record.h"
#include "natsd-front/mqtt/core/request.h"
#include "natsd-front/mqtt/core/setup.h"
#include "natsd-front/mqtt/core/share.h"
#include "natsd-front/mqtt/core/streams.h"
#include "natsd-front/mqtt/core/subscribe.h"
#include "natsd-front/mqtt/core/will.h"

#define REVIEW_MS 1000 /* wait after a failure before a session that must expire is loaded again */
#define WILL_REVIEW_MS 60000 /* the same before a published Will is removed from the stored session */
#define EVICTIONS_MAX 4

/* Finds or creates the session of a client ID; NULL: no memory.  The lookup is by hash, so the
 * result may belong to another client ID. */
static struct mqtt_session *
find_or_make(struct mqtt_tenant *t, const char *id)
{
	uint64_t key = mqtt_hash_key(str_of(id));
	struct mqtt_session *s = id_table_get(&t->sessions, key);
	size_t size = strlen(id) + 1;

	if (s != NULL || (s = calloc(1, sizeof(*s) + size)) == NULL)
		return (s);
	s->tenant = t;
	s->obsolete_consumers = MQTT_BUF;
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

static void
end_eviction(struct mqtt_session *s, enum mqtt_eviction result)
{
	if (s->eviction != NULL)
		s->tenant->broker->env->evicted(s->tenant->broker, s->eviction, result);
	s->eviction = NULL;
	s->evictions = 0;
}

static void
session_free(struct mqtt_session *s)
{
	end_eviction(s, MQTT_EVICTION_FAILED);
	mqtt_change_end(s);
	mqtt_record_unload(s);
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

/* ---- sessions without a connected client ---- */

static void
suspend(struct mqtt_session *s)
{
	mqtt_filters_suspend(s);
	mqtt_flights_suspend(s);
	mqtt_ledger_suspend(s);
	wheel_stop(s->tenant->broker->timers, &s->timer);
	if (s->left_ms == 0)
		s->left_ms = mqtt_now_ms(s->tenant);
	s->due = true;
}

static void
detach(struct mqtt_session *s)
{
	struct mqtt_device *d = s->device;

	if (d->accepted) {
		s->will_is_done = false;
		mqtt_will_move_to_session(d);
		s->dirty |= d->expiry_s != MQTT_NEVER || s->expiry_s != MQTT_NEVER || s->will_stored;
		s->expiry_s = d->expiry_s;
	}
	suspend(s);
	s->dirty |= d->accepted && (s->amendable || mqtt_backlog_is_unsaved(s));
	s->device = NULL;
	d->session = NULL;
}

static enum mqtt_state
step_claimed(struct mqtt_session *s)
{
	(void)mqtt_settle_will(s);
	return (MQTT_SETTLED);
}

static enum mqtt_state
step_review(struct mqtt_session *s)
{
	s->review_due = false;
	if (s->device == NULL) {
		mqtt_record_load(s);
		s->due = true;
	}
	return (MQTT_SETTLED);
}

static void
replace(struct mqtt_device *d)
{
	d->replaced = true;
	mqtt_close(d, MQTT_END_REPLACED);
}

/* Gives up a session that another server has taken over, and closes its client.  A Will that is in
 * the stored session is left to that server. */
static enum mqtt_state
step_displaced(struct mqtt_session *s)
{
	struct mqtt_device *d = s->device;
	char id[QUOTE_TEXT_MAX];

	s->foreign = true;
	s->peer_seq = 0;
	if (d != NULL && !mqtt_is_closing(d)) {
		mqtt_log(NULL, d, LOG_LVL_WARN,
		    "Closing because a remote connection has started with the same client ID: %s",
		    quote(str_of(s->id), id));
		mqtt_flapper_ban(s->tenant, d);
		replace(d);
	}
	if (d != NULL)
		detach(s);
	mqtt_flights_recall(s, d != NULL);
	mqtt_will_end(s, !s->will_stored);
	mqtt_record_unload(s);
	return (MQTT_SETTLED);
}

static enum mqtt_state
step_failed(struct mqtt_session *s)
{
	struct mqtt_broker *b = s->tenant->broker;

	if (s->shared > 0 || s->doubts > 0)
		mqtt_doubt_until_swept(s->tenant);
	(void)mqtt_settle_will(s);
	if (s->device != NULL)
		detach(s);
	if (s->save_conflicted && s->will_stored && mqtt_has_peers(s->tenant))
		/* Another server has rewritten the stored session, and handles the Will. */
		mqtt_will_end(s, false);
	if (s->due && s->seq != 0 && s->expiry_s != MQTT_NEVER)
		wheel_set(b->timers, &s->timer, mono_add_ms(b->now, REVIEW_MS));
	else if (s->will_is_done && !wheel_is_set(&s->timer))
		/* This keeps the session in memory, the only place that says its Will was published. */
		wheel_set(b->timers, &s->timer, mono_add_ms(b->now, WILL_REVIEW_MS));
	end_eviction(s, MQTT_EVICTION_FAILED);
	mqtt_change_end(s);
	mqtt_record_clear(s, false);
	s->failed = s->save_conflicted = s->loaded = s->dirty = false;
	s->seq = s->peer_seq = 0;
	s->tenant->has_streams = false; /* check the streams again: one may have been deleted */
	return (MQTT_SETTLED);
}

/* ---- eviction: an operator ends a session ---- */

/*
 * Ends a session at an operator's request, by first storing it as expired.  Another server that has
 * the client connected sees that write, and disconnects the client.  If this process dies before it
 * has erased the session, the next scan of stored sessions erases it.
 */
static enum mqtt_state
step_evict_record(struct mqtt_session *s)
{
	if (s->seq == 0) {
		end_eviction(s, s->evictions > 0 ? MQTT_EVICTED : MQTT_NO_SESSION);
	} else if (s->evictions++ >= EVICTIONS_MAX) {
		end_eviction(s, MQTT_EVICTION_FAILED);
	} else {
		mqtt_expire_now(s, "an operator asked for it");
		s->foreign = false;
		mqtt_record_save(s);
	}
	s->due = true;
	return (MQTT_SETTLED);
}

static enum mqtt_state
step_evict(struct mqtt_session *s)
{
	if (s->device == NULL) {
		mqtt_record_load(s);
		return (MQTT_EVICTING);
	}
	s->evictions++;
	mqtt_close(s->device, MQTT_END_EVICTED);
	detach(s);
	return (MQTT_SETTLED);
}

/* ---- sessions with a connected client ---- */

static enum mqtt_state
step_backlog_saved(struct mqtt_session *s)
{
	if (s->device != NULL)
		mqtt_resume(s->device);
	return (MQTT_SETTLED);
}

static enum mqtt_state
step_save_backlog(struct mqtt_session *s)
{
	s->backlog_due = false;
	if (s->device == NULL || !s->device->accepted || !mqtt_backlog_is_unsaved(s))
		return (MQTT_SETTLED);
	mqtt_record_update(s, NULL);
	return (MQTT_SAVING_BACKLOG);
}

/* Takes one step in fetching a client's retained messages.  After the last step the client's
 * traffic resumes at once; saving that progress in the stored session is left to
 * step_save_backlog(). */
static enum mqtt_state
step_fetch(struct mqtt_session *s)
{
	if (s->fetch != NULL && mqtt_fetch_step(s))
		return (MQTT_FETCHING);
	mqtt_change_finish(s);
	s->backlog_due = true;
	return (MQTT_SETTLED);
}

static enum mqtt_state
step_acknowledge(struct mqtt_session *s)
{
	mqtt_change_acknowledge(s);
	return (MQTT_FETCHING);
}

/* Saves the session before SUBACK: with the retained messages that are still to be sent, and
 * without any filter whose consumer could not be created. */
static enum mqtt_state
step_measured(struct mqtt_session *s)
{
	if (s->dirty)
		mqtt_record_save(s);
	else if (mqtt_backlog_is_unsaved(s))
		mqtt_record_update(s, NULL);
	return (MQTT_CONFIRMING);
}

static enum mqtt_state
step_measure(struct mqtt_session *s)
{
	return (mqtt_change_measure(s) ? MQTT_MEASURING : step_measured(s));
}

static enum mqtt_state
step_changed(struct mqtt_session *s)
{
	if (!mqtt_change_may_read_retained(s)) {
		mqtt_wait(s->tenant, &(struct mqtt_call){ .session = s, .brief = true });
		return (MQTT_CHANGING);
	}
	mqtt_change_add_backlogs(s);
	return (MQTT_MEASURING);
}

static enum mqtt_state
step_change(struct mqtt_session *s)
{
	mqtt_change_apply(s);
	return (MQTT_CHANGING);
}

/* ---- CONNECT; the functions are in reverse order of execution ---- */

static enum mqtt_state
step_accept(struct mqtt_session *s)
{
	bool fetches;

	mqtt_ledger_delete_obsolete(s);
	if (s->device == NULL || mqtt_is_closing(s->device))
		return (MQTT_SETTLED);
	s->device->accepted = true;
	s->tenant->broker->env->accept(s->device, s->resumed);
	mqtt_filters_resume(s);
	fetches = mqtt_change_resume(s);
	mqtt_deliveries_resume(s);
	mqtt_deliveries_launch(s);
	return (fetches ? MQTT_FETCHING : MQTT_SETTLED);
}

static void
recall_deliveries(struct mqtt_session *s)
{
	mqtt_filters_repair(s);
	mqtt_flights_recall(s, true);
}

/* Saves the record again, which succeeds only if no other server has taken the session since.  The
 * ledger that was just read is then not a newer owner's, and may be claimed. */
static enum mqtt_state
step_reopen(struct mqtt_session *s)
{
	if (s->device == NULL)
		return (MQTT_SETTLED);
	recall_deliveries(s);
	mqtt_record_save(s);
	return (MQTT_OPENING);
}

static enum mqtt_state
step_reload_ledger(struct mqtt_session *s)
{
	s->save_conflicted = false;
	mqtt_ledger_reload(s);
	return (MQTT_RELOADING_LEDGER);
}

static enum mqtt_state
step_opened(struct mqtt_session *s)
{
	if (s->tenant->legacy == MQTT_LEGACY_FOUND)
		mqtt_legacy_move_sessions(s->tenant);
	mqtt_ledger_claim(s);
	if (mqtt_settle_will(s))
		mqtt_wait(s->tenant, &(struct mqtt_call){ .session = s, .brief = true });
	return (MQTT_ACCEPTING);
}

static bool
is_stranger(const struct mqtt_session *s, const struct mqtt_device *d)
{
	return (mqtt_options(s->tenant)->mqtt_isolation && s->owner != 0 && d->user != 0 &&
	    s->owner != d->user);
}

/* Refuses the client and returns true if the session belongs to another user. */
static bool
refuse_stranger(const struct mqtt_session *s, struct mqtt_device *d)
{
	if (!is_stranger(s, d))
		return (false);
	mqtt_refuse(d, MQTT_NOT_AUTHORIZED, "the session of this client ID belongs to another user");
	return (true);
}

/* Whether the session is stored and has not expired.  A session without an expiry interval that
 * another server has saved counts as alive, since its client may be connected there. */
static bool
is_alive(const struct mqtt_session *s)
{
	return (s->seq != 0 && (!mqtt_is_expired(s) || (s->foreign && s->expiry_s == 0)));
}

static bool
is_ownerless(const struct mqtt_session *s)
{
	return (is_stranger(s, s->device) &&
	    s->tenant->broker->env->standing(s->tenant, s->owner, s->issued, s->foreign) != MQTT_USER_KNOWN);
}

static enum mqtt_state
step_open(struct mqtt_session *s)
{
	struct mqtt_device *d = s->device;

	if (d == NULL || mqtt_is_closing(d) || (is_alive(s) && !is_ownerless(s) && refuse_stranger(s, d)))
		return (MQTT_SETTLED);
	mqtt_will_review(d);
	if (d->refusal != 0)
		return (MQTT_SETTLED);
	s->resumed = s->seq != 0 && !d->clean_start && !mqtt_is_expired(s) && !is_ownerless(s);
	if (s->will != NULL && (!s->resumed || mqtt_is_will_due(s)) && mqtt_must_claim_will(s))
		s->will_claim = s->seq;
	else
		mqtt_will_end(s, !s->resumed || mqtt_is_will_due(s));
	if (s->resumed)
		recall_deliveries(s);
	else if (s->seq != 0)
		mqtt_record_clear(s, true);
	s->expiry_s = d->expiry_s;
	s->owner = d->user;
	s->issued = d->issued;
	s->foreign = false;
	s->left_ms = 0;
	mqtt_record_save(s);
	return (MQTT_OPENING);
}

static enum mqtt_state
step_load(struct mqtt_session *s)
{
	s->loaded &= !s->save_conflicted;
	s->save_conflicted = false;
	s->tenant->has_streams = s->tenant->sweep_due = true;
	mqtt_record_load(s);
	return (MQTT_LOADING);
}

static enum mqtt_state
step_convert(struct mqtt_session *s)
{
	if (s->tenant->legacy != MQTT_LEGACY_NONE)
		mqtt_legacy_move_session(s);
	return (MQTT_CONVERTING);
}

static enum mqtt_state
step_attach(struct mqtt_session *s)
{
	s->device = s->waiter;
	s->waiter = NULL;
	wheel_stop(s->tenant->broker->timers, &s->timer);
	if (!s->tenant->has_streams)
		mqtt_streams_ensure(s);
	s->conflicts = 0;
	return (MQTT_SETTING_UP);
}

static enum mqtt_state
step_take_over(struct mqtt_session *s)
{
	struct mqtt_device *old = s->device;

	if (!mqtt_is_closing(old) && refuse_stranger(s, s->waiter)) {
		s->waiter->session = NULL;
		s->waiter = NULL;
		return (MQTT_SETTLED);
	}
	if (!mqtt_is_closing(old)) {
		mqtt_log(NULL, s->waiter, LOG_LVL_WARN,
		    "Replacing old client mid:%llu since both have the same client ID",
		    (unsigned long long)old->number);
		s->taken_over = old->broker->now;
		replace(old);
	}
	detach(s);
	return (MQTT_SETTLED);
}

/* ---- transitions ---- */

typedef enum mqtt_state step_fn(struct mqtt_session *);

/* Whether the stored record is this server's, and agrees with memory.  No request may be open. */
static bool
is_saved(const struct mqtt_session *s)
{
	return (!s->dirty && !s->save_conflicted && s->peer_seq <= s->seq);
}

static enum mqtt_state
step_delete_obsolete(struct mqtt_session *s)
{
	mqtt_obsolete_delete(s);
	return (s->state);
}

/* The step for the most urgent pending event; NULL: there is none. */
static step_fn *
step_for_event(const struct mqtt_session *s)
{
	if (s->peer_seq > s->seq)
		return (step_displaced);
	if (s->review_due)
		return (step_review);
	if (s->due)
		return (mqtt_step_idle);
	if (s->eviction != NULL)
		return (step_evict);
	if (s->backlog_due)
		return (step_save_backlog);
	if (s->waiter != NULL)
		return (s->device != NULL ? step_take_over : step_attach);
	return (NULL);
}

/* Whether the next front will fetch the remaining retained messages.  A hand-over cannot wait for
 * them, since that takes as long as the client needs to read them. */
static bool
leaves_backlog(const struct mqtt_session *s)
{
	return (mqtt_may_leave_work(s) && s->fetch != NULL && s->device != NULL);
}

/* The step to take once all requests of the present state are answered; NULL: none. */
static step_fn *
next_step(const struct mqtt_session *s)
{
	if (s->failed)
		return (step_failed);
	if (mqtt_has_obsolete(s) && is_saved(s))
		return (step_delete_obsolete);
	switch (s->state) {
	case MQTT_SETTLED:
		break;
	case MQTT_SETTING_UP:
		return (step_convert);
	case MQTT_CONVERTING:
		return (step_load);
	case MQTT_LOADING:
		return (step_open);
	case MQTT_OPENING:
		return (s->save_conflicted ? step_load : step_opened);
	case MQTT_RELOADING_LEDGER:
		return (step_reopen);
	case MQTT_ACCEPTING:
		return (s->save_conflicted ? step_reload_ledger : step_accept);
	case MQTT_PREPARING:
		return (step_change);
	case MQTT_CHANGING:
		return (step_changed);
	case MQTT_MEASURING:
		return (step_measure);
	case MQTT_CONFIRMING:
		return (step_acknowledge);
	case MQTT_FETCHING:
		return (leaves_backlog(s) ? NULL : step_fetch);
	case MQTT_SAVING_BACKLOG:
		return (step_backlog_saved);
	case MQTT_CLAIMING_WILL:
		return (step_claimed);
	case MQTT_EXPIRING:
		return (mqtt_step_erase);
	case MQTT_EVICTING:
		return (step_evict_record);
	}
	return (step_for_event(s));
}

void
mqtt_session_proceed(struct mqtt_session *s)
{
	step_fn *step;

	while (s->calls == 0 && (step = next_step(s)) != NULL)
		s->state = step(s);
	if (s->calls == 0) {
		mqtt_doubts_add(s->tenant, -(int64_t)s->doubts);
		s->doubts = 0;
	}
	if (s->calls == 0 && s->device == NULL && !wheel_is_set(&s->timer) && s->shared == 0 &&
	    TAILQ_EMPTY(&s->dormant)) {
		id_table_remove(&s->tenant->sessions, mqtt_hash_key(str_of(s->id)));
		session_free(s);
	}
}

/* ---- events ---- */

static bool
is_flapping(const struct mqtt_session *s, struct mono now)
{
	return (s->waiter != NULL || (s->device != NULL && !mqtt_is_closing(s->device) &&
	    s->taken_over.ns != 0 && mono_diff_ns(now, s->taken_over) < MQTT_BAN_NS));
}

bool
mqtt_session_join(struct mqtt_tenant *t, struct mqtt_device *d)
{
	struct mqtt_session *s = find_or_make(t, d->id);
	bool flaps = false;

	if (s == NULL) {
		mqtt_close_no_memory(d, "its session");
		return (true);
	}
	if (strcmp(s->id, d->id) != 0) {
		mqtt_refuse(d, MQTT_BAD_CLIENT_ID, MQTT_ID_COLLIDES);
	} else if (!(flaps = is_flapping(s, t->broker->now) || mqtt_flapper_is_banned(t, d))) {
		s->waiter = d;
		d->session = s;
	}
	mqtt_session_proceed(s);
	return (!flaps);
}

bool
mqtt_session_change(struct mqtt_device *d, struct mqtt_packet *p)
{
	struct mqtt_session *s = d->session;

	if (s->state != MQTT_SETTLED) {
		mqtt_pause(d);
		return (false);
	}
	if (mqtt_change_begin(d, p))
		s->state = MQTT_PREPARING;
	mqtt_session_proceed(s);
	return (true);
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

	if (s == NULL) {
		mqtt_doubt_until_swept(t);
		mqtt_doubts_add(t, -1);
		return;
	}
	s->doubts++;
	s->review_due = true;
	mqtt_session_proceed(s);
}

void
mqtt_session_evict(struct mqtt_tenant *t, const char *id, void *token)
{
	struct mqtt_session *s = find_or_make(t, id);

	if (s == NULL || s->eviction != NULL || strcmp(s->id, id) != 0) {
		t->broker->env->evicted(t->broker, token, MQTT_EVICTION_FAILED);
		return;
	}
	s->eviction = token;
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
		s->review_due = true;
	}
	mqtt_session_proceed(s);
}

/* ---- sessions handed over by the previous front ---- */

struct mqtt_session *
mqtt_session_inherit(struct mqtt_tenant *t, struct str id)
{
	char *text = t->broker->subject;

	str_terminate(text, MQTT_SUBJECT_MAX, id);
	return (find_or_make(t, text));
}

/*
 * Resumes deliveries to the session's client after a hand-over.  A client that this front has
 * refused is skipped: it has no subscriptions, so its waiting messages would be acknowledged and
 * lost.
 */
static void
continue_with_device(struct mqtt_session *s)
{
	if (mqtt_is_closing(s->device))
		return;
	if (s->device->deferring && mqtt_change_continue(s))
		s->state = MQTT_FETCHING;
	mqtt_deliveries_continue(s);
	mqtt_share_renew(s);
	s->backlog_due = true;
}

void
mqtt_session_continue(struct mqtt_session *s)
{
	mqtt_will_drop_forbidden(s);
	if (s->device != NULL) {
		continue_with_device(s);
	} else if (s->left_ms == 0) { /* its client was closed in the hand-over */
		suspend(s);
		s->dirty = true;
	} else {
		mqtt_expiry_set_timer(s);
	}
	if (s->fetch == NULL)
		id_table_free(&s->live);
	mqtt_session_proceed(s);
}
