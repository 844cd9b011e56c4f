/*
 * legacy - converts the streams that old releases of nats-server left behind.
 *
 * Those releases kept each session in a stream of its own.  If such streams exist, $MQTT_sess is
 * created with the description MQTT_LEGACY_MARK, which tells every server, also after a restart,
 * that the conversion is unfinished.  A worker that knows this converts a device's own session at
 * each CONNECT, and all others in the background.  It removes the mark when none is left.  Once
 * $MQTT_sess exists without the mark, the conversion costs a CONNECT no request.
 *
 * nats-server neither sets nor reads the mark.  A device that it serves before the conversion has
 * ended, or that natsd serves while nats-server converts, gets an empty session.
 *
 * An item is deleted only after its copy is stored.  The session that is passed to
 * mqtt_legacy_move_session() or mqtt_legacy_move_retained() waits for it, and fails with it.
 */
#ifndef FRONT_MQTT_CORE_LEGACY_H
#define FRONT_MQTT_CORE_LEGACY_H

#include "natsd-front/mqtt/core/request.h"
#include "natsd-front/mqtt/core/streams.h"

#define MQTT_LEGACY_SESSION MQTT_SESSIONS "_" /* with the hash of a client ID, the name of its stream */
#define MQTT_LEGACY_MARK "Legacy MQTT sessions are being converted"

/* mqtt_legacy_move_session - moves this session into $MQTT_sess, if it has a legacy stream. */
void mqtt_legacy_move_session(struct mqtt_session *);

/* mqtt_legacy_move_sessions - the same for all sessions, in the background.  Failures are logged,
 * and the pass is repeated after js_api_timeout until it finds no session. */
void mqtt_legacy_move_sessions(struct mqtt_tenant *);

/* mqtt_legacy_notice - if this config of $MQTT_sess has the mark, begins to convert all sessions
 * after js_api_timeout.  Returns whether the account may have legacy sessions. */
bool mqtt_legacy_notice(struct mqtt_tenant *, struct json_value config);

/* mqtt_legacy_move_retained - from the one subject "$MQTT.rmsgs" to a subject for each topic.
 * config: of the stream. */
void mqtt_legacy_move_retained(struct mqtt_session *, struct json_value config);

#endif
