/*
 * subscribe - SUBSCRIBE and UNSUBSCRIBE, as a chain of session steps:
 *
 *	change filters --> save the record, create consumers --> acknowledge --> retained messages
 *
 * The device is not read meanwhile.  The record goes first, so that a crash leaves no consumer that it
 * does not name.
 */
#ifndef FRONT_MQTT_SUBSCRIBE_H
#define FRONT_MQTT_SUBSCRIBE_H

#include "natsd-front/mqtt/session.h"

/* mqtt_on_filters - false: the device is paused, and the packet has to be offered again. */
bool mqtt_on_filters(struct mqtt_device *, struct mqtt_packet *);

/* mqtt_change_resume - after CONNACK: the last step alone, for a backlog of retained messages. */
void mqtt_change_resume(struct mqtt_session *);

/* mqtt_change_end - frees s->change, if there is one. */
void mqtt_change_end(struct mqtt_session *);

#endif
