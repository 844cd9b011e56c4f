/*
 * fetch - reads a session's backlog of retained messages from JetStream.
 *
 * The first few messages are requested one by one, and the rest in batches from a temporary
 * consumer, so no reply is larger than one message.
 */
#ifndef FRONT_MQTT_CORE_FETCH_H
#define FRONT_MQTT_CORE_FETCH_H

#include "natsd-front/mqtt/core/state.h"

/*
 * mqtt_fetch_begin - from now on live messages are noted.  0; -1: no memory.
 * mqtt_fetch_step - makes the next call.  False: all is fetched, or the device has left.
 * mqtt_fetch_end - fine if it has not begun.
 */
int mqtt_fetch_begin(struct mqtt_session *);
bool mqtt_fetch_step(struct mqtt_session *);
void mqtt_fetch_end(struct mqtt_session *);

/* mqtt_fetch_interrupt - between two steps: deletes the temporary consumer, if there is one. */
void mqtt_fetch_interrupt(struct mqtt_session *);

#endif
