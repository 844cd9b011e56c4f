/*
 * record - a session as JSON in the stream $MQTT_sess.
 *
 * `origin`, `id`, `clean`, `subs`, `cons` and `pubrel` are nats-server's keys.  natsd adds `owner` (the
 * hash of a user), `issued` (the time of that user's JWT), `ledger` (ledger.h), `retained` (backlog.h)
 * and `amendable` (amend.h), and for MQTT 5.0 `expiry` (seconds), `left` (Unix milliseconds), `will`
 * and `options` (filter -> [options, identifier]).
 */
#ifndef FRONT_MQTT_RECORD_H
#define FRONT_MQTT_RECORD_H

#include "natsd-front/mqtt/filter.h"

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

/* mqtt_records_sweep - once for each tenant, in the background: finds the sessions whose timers or
 * shared subscriptions were in the memory of an earlier process. */
void mqtt_records_sweep(struct mqtt_tenant *);

#endif
