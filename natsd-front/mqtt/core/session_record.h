/*
 * session_record - a session as JSON in the stream $MQTT_sess.
 *
 * `origin`, `id`, `clean`, `subs`, `cons` and `pubrel` are nats-server's keys.  natsd adds `owner`
 * (the hash of a user), `issued` (the time of that user's JWT), `ledger` (qos2_ledger.h),
 * `retained` and `amendable` (amend.h), and for MQTT 5.0 `expiry` (seconds), `left` (the
 * disconnect, in Unix milliseconds), `will` and `options` (filter -> [options, identifier]).
 *
 * `retained` lists the retained messages whose delivery is unfinished.  For each subscribed NATS
 * subject it has `next` and `last`, the range of stream sequences not sent yet, and `sent`, a list
 * of [sequence, packet identifier, QoS].
 */
#ifndef FRONT_MQTT_CORE_SESSION_RECORD_H
#define FRONT_MQTT_CORE_SESSION_RECORD_H

#include "natsd-front/mqtt/core/request.h"

#define MQTT_ID_COLLIDES "stored session does not match client ID"

/* Start loading or saving the session's record in JetStream.  The session takes no further step
 * until the request is answered, and fails if the request does.  Loading keeps the state in memory
 * if the record has not changed. */
void mqtt_record_load(struct mqtt_session *);
void mqtt_record_save(struct mqtt_session *);

/* mqtt_record_update - saves the session to JetStream when only its pending deliveries and this
 * topic filter, which may be NULL, have changed.  If possible, only the change is stored. */
void mqtt_record_update(struct mqtt_session *, const struct mqtt_filter *);

/* mqtt_record_saved_elsewhere - handles JetStream's acknowledgement of a stored session, seen on
 * "$MQTT.JSA.<node>.SP.<session hash>.<id>".  If another server has stored a session that is in
 * memory here, wakes that session to check for a takeover. */
void mqtt_record_saved_elsewhere(void *tenant, const struct msg *);

/*
 * mqtt_record_clear - drops the session's subscriptions and deliveries.  With `erase` their data in
 * JetStream becomes obsolete (obsolete.h), except for the stored session record.
 *
 * mqtt_record_unload - drops from memory all that was loaded from that record; JetStream is left
 * alone.
 */
void mqtt_record_clear(struct mqtt_session *, bool erase);
void mqtt_record_unload(struct mqtt_session *);

/*
 * mqtt_record_is_foreign - whether another server saved this session record.
 *
 * mqtt_record_owner - the hash of the user who owns the session; 0: none.
 */
bool mqtt_record_is_foreign(const struct mqtt_tenant *, struct json_value record);
uint64_t mqtt_record_owner(const struct mqtt_tenant *, struct json_value record);

#endif
