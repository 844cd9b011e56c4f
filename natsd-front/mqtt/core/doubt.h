/*
 * doubt - tracks whether the server has all members of shared subscriptions in memory.
 *
 * A doubt is one reason why a stored session may be missing from memory: the first scan of stored
 * sessions (sweep.h) has not ended, a session that it found is not loaded yet, or a session was
 * dropped after a failure.  All workers share one count of doubts for each account.
 */
#ifndef FRONT_MQTT_CORE_DOUBT_H
#define FRONT_MQTT_CORE_DOUBT_H

#include "natsd-front/mqtt/core/state.h"

/*
 * mqtt_doubts_init - registers this worker as using the account for MQTT.  The first worker to do
 * so also records, for all workers, that the account's stored sessions are not loaded yet, and sets
 * has_doubt in its mqtt_tenant.  Returns 0, or -1 without memory; the functions below cannot fail.
 */
int mqtt_doubts_init(struct mqtt_tenant *);

bool mqtt_has_doubts(const struct mqtt_tenant *);
void mqtt_doubts_add(const struct mqtt_tenant *, int64_t delta);

/* mqtt_doubt_until_swept - notes that sessions may be missing from memory until this worker has
 * scanned all stored sessions again. */
void mqtt_doubt_until_swept(struct mqtt_tenant *);

#endif
