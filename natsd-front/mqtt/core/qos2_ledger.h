/*
 * qos2_ledger - stores the packet identifiers of a persistent session's QoS 2 deliveries in
 * JetStream.
 *
 * A subscriber recognises a repeated message by its identifier alone, so that is stored before the
 * first PUBLISH leaves.  The ledger is one message on "$MQTT.sess.[<domain>.]<hash>.ids":
 *
 *	<token> LF { <identifier> SP [<subject that acknowledges the message>] LF }
 *
 * A line without a subject is a delivery of which only the PUBREL step remains.  The ledger is
 * valid only if the stored session has the same token.  nats-server does not update the ledger, but
 * drops the token when it saves the session, so the outdated ledger is then ignored.  One write is
 * under way at a time, and the next holds all changes since.
 */
#ifndef FRONT_MQTT_CORE_QOS2_LEDGER_H
#define FRONT_MQTT_CORE_QOS2_LEDGER_H

#include "natsd-front/mqtt/core/state.h"

/* Most QoS 2 deliveries in a session's stored list of packet identifiers; bounds the size of a
 * write. */
#define MQTT_LEDGER_MAX 256u

/*
 * mqtt_ledger_flush - stores the packet identifiers of the session's unfinished QoS 2 deliveries in
 * JetStream, if they have changed.  The client is disconnected if that fails.
 *
 * mqtt_ledger_suspend - stores them a last time when the client disconnects; the session waits for
 * the reply.
 */
void mqtt_ledger_flush(struct mqtt_session *);
void mqtt_ledger_suspend(struct mqtt_session *);

/* mqtt_ledger_load - restores the session's unfinished QoS 2 deliveries from JetStream.  The
 * session waits for the reply, and fails if the request does. */
void mqtt_ledger_load(struct mqtt_session *, uint64_t token);

/* mqtt_ledger_clear - resets the session's list of unfinished QoS 2 deliveries, which must have
 * been freed already.  With `erase`, also purges the copy in JetStream. */
void mqtt_ledger_clear(struct mqtt_session *, bool erase);

#endif
