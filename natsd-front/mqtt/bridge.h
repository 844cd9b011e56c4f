/*
 * bridge - the core's environment in natsd-front.
 */
#ifndef FRONT_MQTT_BRIDGE_H
#define FRONT_MQTT_BRIDGE_H

#include "natsd-front/mqtt/host.h"

extern const struct mqtt_env mqtt_bridge;

#endif
