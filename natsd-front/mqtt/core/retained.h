/*
 * retained - retained messages in the stream $MQTT_rmsgs, in nats-server's format.
 *
 * The front keeps no index or cache of them: each SUBSCRIBE asks JetStream (fetch.h).
 */
#ifndef FRONT_MQTT_CORE_RETAINED_H
#define FRONT_MQTT_CORE_RETAINED_H

#include "natsd-front/mqtt/core/stream_api.h"

/* mqtt_retain - under prefix + m->subject; an empty payload hides the earlier message.
 * 0; -1: no memory, and the call was not made. */
int mqtt_retain(struct mqtt_tenant *, const char *prefix, const struct mqtt_message *,
    const struct mqtt_call *);

/* mqtt_retained_read - passes a message of the stream to `take`, if it is valid and matches. */
typedef void mqtt_retained_fn(struct mqtt_part *, struct mqtt_message *, uint64_t seq);
void mqtt_retained_read(struct mqtt_part *, const struct mqtt_stored *, mqtt_retained_fn *take);

void mqtt_retained_delete(struct mqtt_tenant *, uint64_t seq);

#endif
