/*
 * legacy - converts the streams that old releases of nats-server left behind.
 *
 * Those releases kept each session in a stream of its own, "$MQTT_sess_<hash>".  Nothing records
 * whether all have been moved into $MQTT_sess: any server, nats-server too, may be moving them or
 * may have been interrupted.  So a CONNECT that wants to resume a session and finds none in
 * $MQTT_sess always looks for its legacy stream.
 *
 * An item is deleted only after its copy is stored.  A session that is passed to a function waits
 * for the conversion and fails with it.
 */
#ifndef FRONT_MQTT_CORE_LEGACY_H
#define FRONT_MQTT_CORE_LEGACY_H

#include "natsd-front/mqtt/core/request.h"

/* mqtt_legacy_move_session - moves this session into $MQTT_sess, if it has a legacy stream. */
void mqtt_legacy_move_session(struct mqtt_session *);

/* mqtt_legacy_move_sessions - the same for all sessions, in the background; a failure is logged.
 * Clears tenant->legacy_due, and sets it again if the streams cannot be listed. */
void mqtt_legacy_move_sessions(struct mqtt_tenant *);

/* mqtt_legacy_is_session - whether a stream has the name of a legacy session. */
bool mqtt_legacy_is_session(struct str stream);

/* mqtt_legacy_move_retained - from the one subject "$MQTT.rmsgs" to a subject for each topic.
 * config: of the stream. */
void mqtt_legacy_move_retained(struct mqtt_session *, struct json_value config);

#endif
