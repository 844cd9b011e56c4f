/*
 * client - one MQTT connection: input, CONNECT, keep-alive and closing.
 */
#ifndef FRONT_MQTT_CLIENT_H
#define FRONT_MQTT_CLIENT_H

#include "natsd-front/mqtt/host.h"

extern const struct conn_kind mqtt_kind;

/* For struct mqtt_env. */
void mqtt_client_accept(struct mqtt_device *, bool session_present);
void mqtt_client_pause(struct mqtt_device *, bool pauses);
void mqtt_client_close(struct mqtt_device *, enum mqtt_end);

/*
 * For a connection in an image.  mqtt_client_unpack - a part that not every kind has.
 * mqtt_client_unpack_end - after conn_unpack_end(): it gets its session.  Both: 0; -1: the reason.
 */
int mqtt_client_unpack(struct conn *, const struct image_record *, struct err *);
int mqtt_client_unpack_end(struct conn *, struct err *);

#endif
