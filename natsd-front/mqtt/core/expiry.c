#include "config.h"

#include "natsd-front/mqtt/core/expiry.h"

#include "common/text/quote.h"
#include "natsd-front/mqtt/core/amend.h"
#include "natsd-front/mqtt/core/device.h"
#include "natsd-front/mqtt/core/env.h"
#include "natsd-front/mqtt/core/obsolete.h"
#include "natsd-front/mqtt/core/qos2_ledger.h"
#include "natsd-front/mqtt/core/session_record.h"
#include "natsd-front/mqtt/core/stream_api.h"
#include "natsd-front/mqtt/core/streams.h"
#include "natsd-front/mqtt/core/will.h"

static int64_t
after_leaving(const struct mqtt_session *s, uint32_t seconds)
{
	return (seconds == MQTT_NEVER ? INT64_MAX : s->left_ms + (int64_t)seconds * 1000);
}

bool
mqtt_is_expired(const struct mqtt_session *s)
{
	return (s->expiry_s == 0 || after_leaving(s, s->expiry_s) <= mqtt_now_ms(s->tenant));
}

bool
mqtt_is_will_due(const struct mqtt_session *s)
{
	return (s->will != NULL && (mqtt_is_expired(s) ||
	    after_leaving(s, mqtt_will_delay(s->will)) <= mqtt_now_ms(s->tenant)));
}

void
mqtt_expiry_set_timer(struct mqtt_session *s)
{
	struct mqtt_broker *b = s->tenant->broker;
	uint32_t seconds = s->loaded ? s->expiry_s : MQTT_NEVER;

	if (s->will != NULL && mqtt_will_delay(s->will) < seconds)
		seconds = mqtt_will_delay(s->will);
	if (seconds != MQTT_NEVER)
		wheel_set(b->timers, &s->timer,
		    mono_add_ms(b->now, after_leaving(s, seconds) - mqtt_now_ms(s->tenant)));
}

bool
mqtt_settle_will(struct mqtt_session *s)
{
	bool publishes = s->will_claim != 0 && (s->failed || s->seq != s->will_claim);

	if (s->will_claim != 0)
		mqtt_will_end(s, publishes);
	s->will_claim = 0;
	return (publishes);
}

bool
mqtt_must_claim_will(const struct mqtt_session *s)
{
	return (s->will_stored && s->loaded && s->seq != 0 && mqtt_has_peers(s->tenant) &&
	    !s->tenant->broker->stopping);
}

bool
mqtt_owner_is_gone(struct mqtt_tenant *t, uint64_t owner, int64_t issued)
{
	return (owner != 0 && mqtt_options(t)->mqtt_isolation &&
	    t->broker->env->standing(t, owner, issued, false) == MQTT_USER_GONE);
}

void
mqtt_expire_now(struct mqtt_session *s, const char *why)
{
	char id[QUOTE_TEXT_MAX];

	mqtt_log(s->tenant, NULL, LOG_LVL_INFO, "Ending MQTT session %s of account \"%s\": %s",
	    quote(str_of(s->id), id), s->tenant->name, why);
	s->expiry_s = 0;
}

enum mqtt_state
mqtt_step_erase(struct mqtt_session *s)
{
	if (s->peer_seq > s->seq)
		return (MQTT_SETTLED);
	mqtt_record_clear(s, true);
	mqtt_obsolete_delete(s);
	mqtt_ledger_delete_obsolete(s);
	mqtt_amend_purge(s);
	mqtt_delete(s->tenant, MQTT_SESSIONS, s->seq, &(struct mqtt_call){ .session = s });
	s->seq = 0;
	return (MQTT_SETTLED);
}

/* Among several servers, first stores the session as expired.  That fails if its client has gone on
 * with it elsewhere, and keeps the client from doing so later. */
static enum mqtt_state
expire(struct mqtt_session *s)
{
	wheel_stop(s->tenant->broker->timers, &s->timer);
	if (!mqtt_has_peers(s->tenant) || s->tenant->broker->stopping)
		return (mqtt_step_erase(s));
	s->expiry_s = 0;
	mqtt_record_save(s);
	s->due = true; /* so that a failure is followed by another attempt */
	return (MQTT_EXPIRING);
}

bool
mqtt_may_leave_work(const struct mqtt_session *s)
{
	return (s->tenant->broker->retiring && s->waiter == NULL && s->eviction == NULL && s->peer_seq <= s->seq);
}

enum mqtt_state
mqtt_step_idle(struct mqtt_session *s)
{
	s->due = false;
	if (s->foreign)
		mqtt_record_unload(s);
	if (s->seq != 0 && !mqtt_is_expired(s) && mqtt_owner_is_gone(s->tenant, s->owner, s->issued))
		mqtt_expire_now(s, "its user was removed or revoked");
	if (mqtt_is_will_due(s) && mqtt_must_claim_will(s)) {
		/*
		 * Before the Will is published, the session must be written to JetStream, so that
		 * no other server publishes it too.  A hand-over has begun and might not see the
		 * reply to that write, so leave the Will to the next front.
		 */
		if (mqtt_may_leave_work(s)) {
			mqtt_expiry_set_timer(s);
			return (MQTT_SETTLED);
		}
		s->will_claim = s->seq;
		mqtt_record_save(s);
		s->due = true; /* so that the session is loaded again after a failure */
		return (MQTT_CLAIMING_WILL);
	}
	if (mqtt_is_will_due(s))
		mqtt_will_end(s, true);
	s->dirty |= s->will_stored && s->will == NULL;
	if (mqtt_is_expired(s))
		return (s->seq != 0 ? expire(s) : MQTT_SETTLED);
	mqtt_expiry_set_timer(s);
	if (s->dirty && s->loaded)
		mqtt_record_save(s);
	return (MQTT_SETTLED);
}
