/*
 * inherit - builds a broker's state from the records of broker_pack.h, which are hostile input.
 *
 * Sessions come first, and each device then claims its own.  One that nobody claims has lost its device, so its
 * Will is due.  Nothing is written or published before mqtt_broker_continue().
 */
#ifndef FRONT_MQTT_CORE_INHERIT_H
#define FRONT_MQTT_CORE_INHERIT_H

#include "natsd-front/image/records.h"
#include "natsd-front/mqtt/core/state.h"

/*
 * All three: 0; -1: the reason.
 * mqtt_tenant_unpack - a record of mqtt_tenant_pack().
 * mqtt_device_unpack - a record of mqtt_device_pack().  The caller has set `id`, if MQTT_DEVICE has one.
 * mqtt_device_claim - an accepted one has passed its login.  It is closed if it may not have one of its subscriptions.
 */
int mqtt_tenant_unpack(struct mqtt_tenant *, enum image_type, const void *fields, struct err *);
int mqtt_device_unpack(struct mqtt_device *, enum image_type, const void *fields, struct err *);
int mqtt_device_claim(struct mqtt_device *, struct mqtt_tenant *, struct err *);

/* mqtt_request_unpack - queues it, unless it is needless, or neither a broker nor a device could have published it. */
void mqtt_request_unpack(struct mqtt_tenant *, const struct image_mqtt_request *);

/* mqtt_broker_continue - before any other input, also after a failure. */
void mqtt_broker_continue(struct mqtt_broker *);

#endif
