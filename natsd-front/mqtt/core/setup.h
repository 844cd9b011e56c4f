/*
 * setup - creates the streams of an account at its first CONNECT.
 *
 * $MQTT_out is created last, after legacy sessions (legacy.h) have been converted, as nats-server
 * does.  Its absence thus tells every server, also after a restart, that a session which is not in
 * $MQTT_sess may still be in a legacy stream.
 */
#ifndef FRONT_MQTT_CORE_SETUP_H
#define FRONT_MQTT_CORE_SETUP_H

#include "natsd-front/mqtt/core/state.h"

/* mqtt_streams_ensure - creates the missing streams except $MQTT_out, and sets tenant->needs_setup
 * if one was missing, or $MQTT_out is.  The session waits for that and fails with it. */
void mqtt_streams_ensure(struct mqtt_session *);

/* mqtt_streams_complete - creates $MQTT_out unless it exists.  The session waits in the same way. */
void mqtt_streams_complete(struct mqtt_session *);

#endif
