/*
 * inherit - rebuilds a worker's MQTT state after a hand-over, from the records that the previous
 * front saved (broker_pack.h).  The records are not trusted.
 *
 * Sessions are restored first, and each restored client is then attached to its session.  A session
 * whose client is not restored has lost its connection, so its Will is due.  Nothing is written or
 * published before mqtt_broker_continue().
 */
#ifndef FRONT_MQTT_CORE_INHERIT_H
#define FRONT_MQTT_CORE_INHERIT_H

#include "natsd-front/image/records.h"
#include "natsd-front/mqtt/core/state.h"

/*
 * These restore MQTT state after a hand-over.  They return 0, or -1 and set the error.
 *
 * mqtt_tenant_unpack - reads a record written by mqtt_tenant_pack().
 *
 * mqtt_device_unpack - reads one written by mqtt_device_pack().  The caller has set the client's
 * `id`, if its MQTT_DEVICE record has one.
 *
 * mqtt_device_claim - attaches a connected client to its session, once its login has passed again.
 * The client is closed if one of its subscriptions is now refused.
 */
int mqtt_tenant_unpack(struct mqtt_tenant *, enum image_type, const void *fields, struct err *);
int mqtt_device_unpack(struct mqtt_device *, enum image_type, const void *fields, struct err *);
int mqtt_device_claim(struct mqtt_device *, struct mqtt_tenant *, struct err *);

/* mqtt_request_unpack - queues a message that the previous front had yet to send.  Drops it if its
 * subject or reply subject is malformed, or if it is a JetStream request whose only use was its
 * reply. */
void mqtt_request_unpack(struct mqtt_tenant *, const struct image_mqtt_request *);

/* mqtt_broker_continue - resumes the sessions restored in a hand-over.  Call it before the broker
 * gets any other input, even if restoring has failed. */
void mqtt_broker_continue(struct mqtt_broker *);

#endif
