/*
 * broker_image - the brokers' part in a replacement of the front (docs/internals/restart-front.md).
 * All functions may be called on a server without MQTT.
 */
#ifndef FRONT_MQTT_BROKER_IMAGE_H
#define FRONT_MQTT_BROKER_IMAGE_H

#include "natsd-front/image/image.h"

struct mqtt_tenant;
struct shared;
struct worker;

/*
 * The old front, in this order:
 * mqtt_probe, mqtt_is_stalled - for the count; see core/broker_pack.h.
 * mqtt_retire - no packet of a device is acted on any more.
 * mqtt_is_settled - all logins and requests that were under way have ended.
 * mqtt_close_unsettled - acts on the replies that have come, closes the devices that an image cannot hold, and
 * returns their number.  It has to follow the last delivery.
 * mqtt_halt - when those have ended.
 */
void mqtt_probe(struct worker *);
bool mqtt_is_stalled(const struct worker *);
void mqtt_retire(struct worker *);
bool mqtt_is_settled(const struct worker *);
uint32_t mqtt_close_unsettled(struct worker *);
void mqtt_halt(struct worker *);

/* mqtt_pack - MQTT and its parts.  mqtt_pack_broker - only the parts of one worker. */
void mqtt_pack(const struct shared *, struct image_out *);
void mqtt_pack_broker(const struct worker *, struct image_out *);

/* mqtt_unpack - one of those records.  *current is the tenant that they describe; NULL at first.  0; -1: the reason.
 * mqtt_continue - before conn_inherited_begin(), also after a failure. */
int mqtt_unpack(struct shared *, struct mqtt_tenant **current, const struct image_record *, struct err *);
void mqtt_continue(struct worker *);

#endif
