/*
 * retained - retained messages in the stream $MQTT_rmsgs, in nats-server's format.
 *
 * The front keeps no index or cache of them: each SUBSCRIBE asks JetStream.
 */
#ifndef FRONT_MQTT_RETAINED_H
#define FRONT_MQTT_RETAINED_H

#include "natsd-front/mqtt/message.h"

/* mqtt_retain - under prefix + m->subject; an empty payload hides the earlier message.
 * 0; -1: no memory, and the call was not made. */
int mqtt_retain(struct mqtt_tenant *, const char *prefix, const struct mqtt_message *,
    const struct mqtt_call *);

/* mqtt_retained_deliver - the message in a reply to mqtt_get_last, if it holds a valid one. */
void mqtt_retained_deliver(const struct mqtt_part *, const struct mqtt_reply *);

void mqtt_retained_delete(struct mqtt_tenant *, uint64_t seq);

#endif
