/*
 * will - the message that is published when a device vanishes.
 *
 * It belongs to the device, and from the disconnect on to the session.  A Will with a delay is
 * also in the session's record, so that it survives a restart.  Among peers so is every 5.0 Will, which
 * the server that takes the session over publishes.
 */
#ifndef FRONT_MQTT_CORE_WILL_H
#define FRONT_MQTT_CORE_WILL_H

#include "natsd-front/image/records.h"
#include "natsd-front/mqtt/core/request.h"

/* mqtt_will_keep - copies the Will of a CONNECT, if it has one.  0; -1: no memory. */
int mqtt_will_keep(struct mqtt_device *, const struct mqtt_publish *);
void mqtt_will_free(struct mqtt_will *); /* NULL is fine */

/* mqtt_will_review - applies mappings and permissions now, since a closing connection has none. */
void mqtt_will_review(struct mqtt_device *);

/* mqtt_will_move_to_session - the device is closing: a Will that is due and permitted goes to the session. */
void mqtt_will_move_to_session(struct mqtt_device *);

/* mqtt_will_end - publishes or discards the session's Will, if it has one. */
void mqtt_will_end(struct mqtt_session *, bool publishes);
uint32_t mqtt_will_delay(const struct mqtt_will *); /* seconds */

/* The member `will` of a record; both set s->will_stored.  An invalid Will is ignored.
 * 0; -1: no memory. */
void mqtt_will_save(struct mqtt_session *, struct json_out *);
int mqtt_will_load(struct mqtt_session *, struct json_value record);

/*
 * mqtt_will_pack - that of the device, or else of the session.  False: there is none.
 * mqtt_will_unpack - into the session, where the device takes it from.  0; -1: the reason.
 * mqtt_will_drop_forbidden - one that is left there although its device could not publish it.
 */
bool mqtt_will_pack(const struct mqtt_session *, struct image_mqtt_will *);
int mqtt_will_unpack(struct mqtt_session *, const struct image_mqtt_will *, struct err *);
void mqtt_will_drop_forbidden(struct mqtt_session *);

#endif
