/*
 * session - what outlives an MQTT connection, and the transitions between its states.
 *
 * The session's record in JetStream is authoritative.  A session is in memory only while it has a
 * device (a connected client), a timer, unacknowledged deliveries or a shared subscription.
 *
 * A state lasts until the JetStream requests made on entering it are answered.  Events wait for
 * SETTLED, so a second CONNECT or a timer never meets a half-changed session.  The events by
 * priority, with what follows (sweep: the scan of stored sessions; backlog: the retained messages
 * still to send):
 *
 *	saved elsewhere	closes the device, and forgets the session
 *	timer, sweep	reads the record, then goes on as for "device left"
 *	device left	[CLAIMING_WILL], then saves the session, or [EXPIRING] and erases it
 *	eviction	closes the device, then EVICTING until no record is left
 *	backlog shrank	SAVING_BACKLOG
 *	CONNECT		closes the old device, SETTING_UP, CONVERTING, LOADING, OPENING, ACCEPTING, [FETCHING]
 *	SUBSCRIBE	PREPARING, CHANGING, MEASURING, CONFIRMING, FETCHING
 *
 * The device may vanish in any state.  A failure ends any state, and closes the device.
 *
 * Among several servers, a session belongs to the one that saved its record last.  The others learn
 * that from JetStream's reply, and read the record again before a CONNECT or a timer acts on it.
 * If another server saves first, a CONNECT goes back from OPENING to LOADING.  If the previous owner
 * has written the ledger meanwhile (qos2_ledger.h), it goes from ACCEPTING over RELOADING_LEDGER to OPENING.
 */
#ifndef FRONT_MQTT_CORE_SESSION_H
#define FRONT_MQTT_CORE_SESSION_H

#include "natsd-front/mqtt/core/state.h"

/*
 * Each of these functions may free the session.
 *
 * mqtt_session_join, mqtt_session_leave - a client has connected, or its connection has ended.
 * mqtt_session_join returns the same as mqtt_device_join (core.h).
 *
 * mqtt_session_change - handles a SUBSCRIBE or UNSUBSCRIBE.  False: the client is paused, and the
 * packet has to be offered again.
 *
 * mqtt_session_proceed - continues the session's work after one of its JetStream requests has
 * ended.
 *
 * mqtt_session_review - loads a stored session, and ends it if it has expired or its user is gone.
 * The caller first counts the session as not loaded, with mqtt_doubts_add(t, 1); that is undone
 * when the work is finished.
 *
 * mqtt_session_evict - implements mqtt_tenant_evict (core.h).
 */
bool mqtt_session_join(struct mqtt_tenant *, struct mqtt_device *);
bool mqtt_session_change(struct mqtt_device *, struct mqtt_packet *);
void mqtt_session_leave(struct mqtt_device *);
void mqtt_session_proceed(struct mqtt_session *);
void mqtt_session_review(struct mqtt_tenant *, const char *id);
void mqtt_session_evict(struct mqtt_tenant *, const char *id, void *token);
void mqtt_session_timer(struct wheel_timer *, void *unused);

void mqtt_sessions_free(struct mqtt_tenant *);

/*
 * For restoring sessions after a hand-over (inherit.h).
 * mqtt_session_inherit - makes an empty session for a valid, unused client ID.  NULL: no memory.
 * mqtt_session_continue - resumes the session once everything is restored; may free it.
 */
struct mqtt_session *mqtt_session_inherit(struct mqtt_tenant *, struct str id);
void mqtt_session_continue(struct mqtt_session *);

#endif
