/*
 * flapper - slows down client IDs that keep reconnecting.
 *
 * Each user is counted apart, so that nobody can slow down the devices of another.
 */
#ifndef FRONT_MQTT_CORE_FLAPPER_H
#define FRONT_MQTT_CORE_FLAPPER_H

#include "natsd-front/mqtt/core/state.h"

/* mqtt_flapper_delay - counts a CONNECT; returns the seconds that it has to wait. */
unsigned mqtt_flapper_delay(struct mqtt_tenant *, const struct mqtt_device *);

/* mqtt_flapper_ban - the device has just lost its session to another server. */
void mqtt_flapper_ban(struct mqtt_tenant *, const struct mqtt_device *);
bool mqtt_flapper_is_banned(const struct mqtt_tenant *, const struct mqtt_device *);

void mqtt_flappers_free(struct mqtt_tenant *);

#endif
