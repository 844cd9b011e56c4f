/*
 * legacy - converts the streams that old releases of nats-server left behind.
 *
 * The session whose CONNECT finds them waits for the conversion and fails with it.  An item is
 * deleted only after its copy is stored, so the next CONNECT can carry on.
 */
#ifndef FRONT_MQTT_CORE_LEGACY_H
#define FRONT_MQTT_CORE_LEGACY_H

#include "natsd-front/mqtt/core/request.h"

/* mqtt_legacy_move_sessions - from one stream each, "$MQTT_sess_<hash>", into $MQTT_sess. */
void mqtt_legacy_move_sessions(struct mqtt_session *);

/* mqtt_legacy_move_retained - from the one subject "$MQTT.rmsgs" to a subject for each topic.
 * config: of the stream. */
void mqtt_legacy_move_retained(struct mqtt_session *, struct json_value config);

#endif
