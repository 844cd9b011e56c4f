/*
 * will - the message that is published when an MQTT client vanishes.
 *
 * The client's connection (struct mqtt_device) owns the Will until the disconnect, and the session
 * owns it afterwards.  A Will with a delay is also stored with the session, so that it survives a
 * restart.  If other servers share the MQTT streams, every MQTT 5.0 Will is stored, so that a
 * server that takes the session over can publish it.
 */
#ifndef FRONT_MQTT_CORE_WILL_H
#define FRONT_MQTT_CORE_WILL_H

#include "natsd-front/image/records.h"
#include "natsd-front/mqtt/core/request.h"

/* mqtt_will_keep - copies the Will of a CONNECT, if it has one.  0; -1: no memory. */
int mqtt_will_keep(struct mqtt_device *, const struct mqtt_publish *);
void mqtt_will_free(struct mqtt_will *); /* NULL is fine */

/* mqtt_will_review - applies the client's subject mappings and permissions to its Will, and stores
 * the result.  This is done in advance, since a closing connection no longer has them. */
void mqtt_will_review(struct mqtt_device *);

/* mqtt_will_move_to_session - moves a closing client's Will to its session, for publishing.  Does
 * nothing if a DISCONNECT has discarded the Will, the client may not publish to its topic, or a
 * client older than MQTT 5 was replaced by a new connection. */
void mqtt_will_move_to_session(struct mqtt_device *);

/* mqtt_will_end - publishes or discards the session's Will, if it has one. */
void mqtt_will_end(struct mqtt_session *, bool publishes);
uint32_t mqtt_will_delay(const struct mqtt_will *); /* seconds */

/* Write and read the JSON member `will` of a stored session; both set s->will_stored.
 * mqtt_will_load ignores an invalid Will, and returns 0, or -1 without memory. */
void mqtt_will_save(struct mqtt_session *, struct json_out *);
int mqtt_will_load(struct mqtt_session *, struct json_value record);

/*
 * mqtt_will_pack - saves the connected client's Will, or else the session's, for a hand-over.
 * False: there is none.
 *
 * mqtt_will_unpack - restores a Will into the session, from which the restored client takes it.
 * Returns 0, or -1 on error.
 *
 * mqtt_will_drop_forbidden - discards a Will that remains in the session, if its client was not
 * allowed to publish it.
 */
bool mqtt_will_pack(const struct mqtt_session *, struct image_mqtt_will *);
int mqtt_will_unpack(struct mqtt_session *, const struct image_mqtt_will *, struct err *);
void mqtt_will_drop_forbidden(struct mqtt_session *);

#endif
