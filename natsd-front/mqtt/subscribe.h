/*
 * subscribe - SUBSCRIBE and UNSUBSCRIBE, as a chain of session steps:
 *
 *	change filters and consumers --> save the record --> acknowledge --> retained messages
 *
 * The device is not read meanwhile.
 */
#ifndef FRONT_MQTT_SUBSCRIBE_H
#define FRONT_MQTT_SUBSCRIBE_H

#include "natsd-front/mqtt/session.h"

void mqtt_on_filters(struct mqtt_device *, struct mqtt_packet *);

/* mqtt_change_end - frees s->change, if there is one. */
void mqtt_change_end(struct mqtt_session *);

#endif
