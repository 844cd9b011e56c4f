/*
 * recall - unacknowledged deliveries that another process made, before a restart or a move.
 *
 * JetStream repeats a message ahead of new ones only after a NAK.  It does not tell which ones are
 * pending, but ignores the NAK of any other, so all that may be pending get one.
 */
#ifndef FRONT_MQTT_CORE_RECALL_H
#define FRONT_MQTT_CORE_RECALL_H

#include "natsd-front/mqtt/core/request.h"

/* mqtt_recall - by the reply to CONSUMER.INFO.  The session waits until JetStream has the
 * NAKs, since a consumer starts as soon as it has a subscriber. */
void mqtt_recall(struct mqtt_session *, struct json_value info);

#endif
