/*
 * session_record - a session as JSON in the stream $MQTT_sess.
 *
 * `origin`, `id`, `clean`, `subs`, `cons` and `pubrel` are nats-server's keys.  natsd adds `owner` (the
 * hash of a user), `issued` (the time of that user's JWT), `ledger` (qos2_ledger.h), `retained` and
 * `amendable` (amend.h), and for MQTT 5.0 `expiry` (seconds), `left` (Unix milliseconds), `will`
 * and `options` (filter -> [options, identifier]).
 *
 * `retained` is the backlog.  For each part it has `next` and `last`, the range that was not sent, and
 * `sent`, a list of [sequence, identifier, QoS].
 */
#ifndef FRONT_MQTT_CORE_SESSION_RECORD_H
#define FRONT_MQTT_CORE_SESSION_RECORD_H

#include "natsd-front/mqtt/core/request.h"

#define MQTT_ID_COLLIDES "stored session does not match client ID"

/* The session's next step waits for these, and the session fails with them.  Loading keeps the
 * state in memory if the record has not changed. */
void mqtt_record_load(struct mqtt_session *);
void mqtt_record_save(struct mqtt_session *);

/* mqtt_record_update - the same as saving, if only the backlog and this filter have changed.  The
 * filter may be NULL. */
void mqtt_record_update(struct mqtt_session *, const struct mqtt_filter *);

/* mqtt_record_saved_elsewhere - a reply on "$MQTT.JSA.<node>.SP.<session hash>.<id>". */
void mqtt_record_saved_elsewhere(void *tenant, const struct msg *);

/* mqtt_record_clear - drops filters and deliveries.  erase: in JetStream too; the record stays.
 * mqtt_record_unload - forgets all that the record said; JetStream is left alone. */
void mqtt_record_clear(struct mqtt_session *, bool erase);
void mqtt_record_unload(struct mqtt_session *);

/* mqtt_record_is_foreign - another server saved it.  mqtt_record_owner - 0: it has none. */
bool mqtt_record_is_foreign(const struct mqtt_tenant *, struct json_value record);
uint64_t mqtt_record_owner(const struct mqtt_tenant *, struct json_value record);

#endif
