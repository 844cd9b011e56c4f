/*
 * qos2_ledger - stores the packet identifiers of a persistent session's QoS 2 deliveries in
 * JetStream.
 *
 * A subscriber recognises a repeated message by its identifier alone, so that is stored before the
 * first PUBLISH leaves.  The ledger is one message on "$MQTT.sess.[<domain>.]<hash>.ids":
 *
 *	<token> LF { <identifier> SP [<subject that acknowledges the message>] LF }
 *
 * A line without a subject is a delivery of which only the PUBREL step remains, unless the stored
 * session lists that identifier for a retained message.  The ledger is valid only if the stored
 * session has the same token.  nats-server does not update the ledger, but drops the token when it
 * saves the session, so the outdated ledger is then ignored.  One write is under way at a time, and
 * the next holds all changes since.  The session waits for each.
 *
 * A write succeeds only if the stored ledger is the one that this server last read or wrote.  So a
 * server that has lost the session without noticing cannot overwrite the new owner's identifiers.
 */
#ifndef FRONT_MQTT_CORE_QOS2_LEDGER_H
#define FRONT_MQTT_CORE_QOS2_LEDGER_H

#include "natsd-front/mqtt/core/state.h"

/* Most QoS 2 deliveries in a session's stored list of packet identifiers; bounds the size of a
 * write.  The lines of retained messages are short, so more of those fit. */
#define MQTT_LEDGER_MAX 256u
#define MQTT_LEDGER_RETAINED_MAX (16 * MQTT_LEDGER_MAX)

/* The sequence of a ledger that a front before 1.2 has handed over; the next write is unconditional. */
#define MQTT_LEDGER_UNKNOWN UINT64_MAX

/*
 * mqtt_ledger_flush - stores the packet identifiers of the session's unfinished QoS 2 deliveries in
 * JetStream, if they have changed.  The session fails if the write does.
 *
 * mqtt_ledger_suspend - stores them a last time when the client disconnects.
 *
 * mqtt_ledger_claim - rewrites the ledger between saving the session's record and CONNACK, which
 * makes the previous owner's further writes fail.  If one of those came first, sets
 * s->save_conflicted.
 */
void mqtt_ledger_flush(struct mqtt_session *);
void mqtt_ledger_suspend(struct mqtt_session *);
void mqtt_ledger_claim(struct mqtt_session *);

/* mqtt_ledger_load - restores the session's unfinished QoS 2 deliveries from JetStream.  The
 * session waits for the reply, and fails if the request does.
 * mqtt_ledger_reload - does so after freeing the deliveries that were restored before. */
void mqtt_ledger_load(struct mqtt_session *, uint64_t token);
void mqtt_ledger_reload(struct mqtt_session *);

/* mqtt_ledger_clear - resets the session's list of unfinished QoS 2 deliveries, which must have
 * been freed already.  With `erase`, the copy in JetStream becomes obsolete.
 * mqtt_ledger_delete_obsolete - deletes such a copy, if there is one. */
void mqtt_ledger_clear(struct mqtt_session *, bool erase);
void mqtt_ledger_delete_obsolete(struct mqtt_session *);

#endif
