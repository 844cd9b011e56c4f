/*
 * retained - retained messages in the stream $MQTT_rmsgs, in nats-server's format.
 *
 * The front keeps no index or cache of them: each SUBSCRIBE asks JetStream (backlog.h).
 */
#ifndef FRONT_MQTT_RETAINED_H
#define FRONT_MQTT_RETAINED_H

#include "natsd-front/mqtt/message.h"

/* mqtt_retain - under prefix + m->subject; an empty payload hides the earlier message.
 * 0; -1: no memory, and the call was not made. */
int mqtt_retain(struct mqtt_tenant *, const char *prefix, const struct mqtt_message *,
    const struct mqtt_call *);

/* mqtt_retained_deliver - a message of the stream, if it is valid. */
void mqtt_retained_deliver(struct mqtt_part *, const struct mqtt_stored *);

void mqtt_retained_delete(struct mqtt_tenant *, uint64_t seq);

#endif
