/*
 * expiry - what becomes of a session whose client has left: its delayed Will is published, and it
 * expires.  session.c runs the steps.
 */
#ifndef FRONT_MQTT_CORE_EXPIRY_H
#define FRONT_MQTT_CORE_EXPIRY_H

#include "natsd-front/mqtt/core/state.h"

bool mqtt_is_expired(const struct mqtt_session *);
bool mqtt_is_will_due(const struct mqtt_session *);

/* mqtt_owner_is_gone - true if mqtt_isolation is on and this user was removed or revoked, so that
 * its sessions have to end. */
bool mqtt_owner_is_gone(struct mqtt_tenant *, uint64_t owner, int64_t issued);

/* mqtt_expire_now - makes the session count as expired, and logs why. */
void mqtt_expire_now(struct mqtt_session *, const char *why);

/* mqtt_expiry_set_timer - sets the session's timer to its Will or its expiry, whichever is first. */
void mqtt_expiry_set_timer(struct mqtt_session *);

/*
 * Several servers may find a Will due.  Each tries to rewrite the stored session, JetStream accepts
 * only the first, and only that server publishes.
 *
 * mqtt_must_claim_will - whether such a rewrite has to precede the Will.
 *
 * mqtt_settle_will - publishes or drops the Will after the attempt; true if it was published.  After
 * an error it is published too, since two Wills are better than none.
 */
bool mqtt_must_claim_will(const struct mqtt_session *);
bool mqtt_settle_will(struct mqtt_session *);

/* mqtt_may_leave_work - whether the session's remaining work may be left to the next front: a
 * hand-over has begun, and no CONNECT, operator's request or takeover by another server waits. */
bool mqtt_may_leave_work(const struct mqtt_session *);

/*
 * Steps of the session, which return its next state.
 *
 * mqtt_step_idle - publishes a due Will, and then saves the session or begins to erase it.
 *
 * mqtt_step_erase - deletes all that JetStream has of the session, unless another server has taken
 * it over.
 */
enum mqtt_state mqtt_step_idle(struct mqtt_session *);
enum mqtt_state mqtt_step_erase(struct mqtt_session *);

#endif
