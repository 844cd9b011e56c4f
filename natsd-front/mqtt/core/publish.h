/*
 * publish - messages from devices, Wills included.
 *
 *	QoS 0	deliver
 *	QoS 1	deliver and store, then PUBACK
 *	QoS 2	stage, then PUBREC.  On PUBREL: load, deliver, store, unstage, then PUBCOMP
 *
 * Up to MQTT_WINDOW packets of a device are in work at once; they are acknowledged in order.
 */
#ifndef FRONT_MQTT_CORE_PUBLISH_H
#define FRONT_MQTT_CORE_PUBLISH_H

#include "natsd-front/mqtt/core/state.h"

/* mqtt_publisher_must_wait - true, and the device is paused, if earlier packets have to finish. */
bool mqtt_publisher_must_wait(struct mqtt_device *, const struct mqtt_packet *);

/* mqtt_on_publish - false: the device is paused, and the packet has to be offered again. */
bool mqtt_on_publish(struct mqtt_device *, struct mqtt_packet *);
void mqtt_on_pubrel(struct mqtt_device *, uint16_t id);
void mqtt_publisher_end(struct mqtt_device *);

/* For Wills.  mqtt_permitted_subject - mapped, in scratch; empty if the device may not publish it.
 * A device that connects with a Will above max_payload is refused.
 * mqtt_publish_unchecked - for a device that is gone. */
struct str mqtt_permitted_subject(struct mqtt_device *, const struct mqtt_publish *);
void mqtt_publish_unchecked(struct mqtt_session *, const struct mqtt_publish *, struct str subject,
    struct str user);

/* mqtt_publish_imported - see mqtt_broker_import(). */
int mqtt_publish_imported(struct mqtt_broker *, struct account *, struct str subject, struct str reply, const struct msg *);

#endif
