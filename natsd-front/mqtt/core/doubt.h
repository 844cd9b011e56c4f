/*
 * doubt - whether the members of shared subscriptions that a server has in memory are all of them.
 *
 * A doubt is any reason why a stored session may be missing there: the first sweep has not ended,
 * a session that a sweep has found is not loaded yet, or a session has failed and was forgotten.
 * The brokers of a server count their doubts together, for each account.
 */
#ifndef FRONT_MQTT_CORE_DOUBT_H
#define FRONT_MQTT_CORE_DOUBT_H

#include "natsd-front/mqtt/core/state.h"

/* mqtt_doubts_init - of a new tenant.  The first of its account gets t->has_doubt.
 * 0; -1: no memory.  The other functions need none. */
int mqtt_doubts_init(struct mqtt_tenant *);

bool mqtt_has_doubts(const struct mqtt_tenant *);
void mqtt_doubts_add(const struct mqtt_tenant *, int64_t delta);

/* mqtt_doubt_until_swept - has the tenant read all records again. */
void mqtt_doubt_until_swept(struct mqtt_tenant *);

#endif
