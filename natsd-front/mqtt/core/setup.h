/*
 * setup - creates the streams of an account at its first CONNECT.
 */
#ifndef FRONT_MQTT_CORE_SETUP_H
#define FRONT_MQTT_CORE_SETUP_H

#include "natsd-front/mqtt/core/state.h"

/* mqtt_streams_ensure - creates the missing ones.  The session waits for that and fails with it. */
void mqtt_streams_ensure(struct mqtt_session *);

#endif
