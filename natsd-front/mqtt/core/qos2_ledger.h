/*
 * qos2_ledger - the packet identifiers of a persistent session's QoS 2 deliveries, in JetStream.
 *
 * A subscriber recognises a repeated message by its identifier alone, so that is stored before the
 * first PUBLISH leaves.  The ledger is one message on "$MQTT.sess.[<domain>.]<hash>.ids":
 *
 *	<token> LF { <identifier> SP [<subject that acknowledges the message>] LF }
 *
 * Without the subject only the PUBREL is left.  The token is also in the record, from which
 * nats-server drops it, so a ledger that nats-server has outdated is ignored.  One write is under way
 * at a time, and the next holds all changes since.
 */
#ifndef FRONT_MQTT_CORE_QOS2_LEDGER_H
#define FRONT_MQTT_CORE_QOS2_LEDGER_H

#include "natsd-front/mqtt/core/state.h"

#define MQTT_LEDGER_MAX 256u /* flights; this bounds the size of a write */

/* mqtt_ledger_flush - writes the changes; the device is closed if that fails.
 * mqtt_ledger_suspend - the last write when the device leaves; the session waits for it. */
void mqtt_ledger_flush(struct mqtt_session *);
void mqtt_ledger_suspend(struct mqtt_session *);

/* mqtt_ledger_load - restores the flights.  The session waits for that and fails with it. */
void mqtt_ledger_load(struct mqtt_session *, uint64_t token);

/* mqtt_ledger_clear - after its flights are gone.  erase: in JetStream too. */
void mqtt_ledger_clear(struct mqtt_session *, bool erase);

#endif
