/*
 * session - what outlives an MQTT connection, and the transitions between its states.
 *
 * Its record in JetStream is the truth.  It is in memory only while it has a device, a timer,
 * unacknowledged deliveries or a shared subscription.
 *
 * A state lasts until the calls that were made on entering it are answered.  Events wait for SETTLED,
 * so a second CONNECT or a timer never meets a half-changed session.  In their order of priority:
 *
 *	saved elsewhere	closes the device, and forgets the session
 *	timer, sweep	reads the record, then as the next
 *	device left	[CLAIMING_WILL], then saves the session or erases it
 *	eviction	closes the device, then EVICTING until no record is left
 *	backlog shrank	SAVING_BACKLOG
 *	CONNECT		closes the old device, SETTING_UP, CONVERTING, LOADING, OPENING, ACCEPTING, [FETCHING]
 *	SUBSCRIBE	CHANGING, MEASURING, CONFIRMING, FETCHING
 *
 * The device may vanish in any state.  A failure ends any state, and closes the device.
 *
 * Among several servers, a session belongs to the one that saved its record last.  The others learn
 * that from JetStream's reply, and read the record again before a CONNECT or a timer acts on it.
 * A CONNECT whose save is forestalled goes back from OPENING to LOADING.
 */
#ifndef FRONT_MQTT_CORE_SESSION_H
#define FRONT_MQTT_CORE_SESSION_H

#include "natsd-front/mqtt/core/state.h"

/* The events; each may free the session.  core.h describes those that it passes on.
 * mqtt_session_proceed - after one of its calls has ended.
 * mqtt_session_review - loads a session, which then ends if its time has come or its user is gone.
 *	It takes over one doubt (doubt.h) from the caller. */
bool mqtt_session_join(struct mqtt_tenant *, struct mqtt_device *);
bool mqtt_session_change(struct mqtt_device *, struct mqtt_packet *);
void mqtt_session_leave(struct mqtt_device *);
void mqtt_session_proceed(struct mqtt_session *);
void mqtt_session_review(struct mqtt_tenant *, const char *id);
void mqtt_session_evict(struct mqtt_tenant *, const char *id, void *token);
void mqtt_session_timer(struct wheel_timer *, void *unused);

/* mqtt_owner_is_gone - the sessions that this user left on this server have to end. */
bool mqtt_owner_is_gone(struct mqtt_tenant *, uint64_t owner, int64_t issued);

void mqtt_sessions_free(struct mqtt_tenant *);

/* For inherit.h.  mqtt_session_inherit - an empty one, for a valid client ID that has none.  NULL: no memory.
 * mqtt_session_continue - an event, once all is unpacked. */
struct mqtt_session *mqtt_session_inherit(struct mqtt_tenant *, struct str id);
void mqtt_session_continue(struct mqtt_session *);

#endif
