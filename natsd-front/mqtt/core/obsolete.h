/*
 * obsolete - what a session no longer needs in JetStream: consumers, and after a clean start the
 * staged QoS 2 messages.
 *
 * JetStream cannot make a deletion depend on who owns the session.  So these are deleted only after
 * the session's record has been saved without them, which fails if another server has taken the
 * session over.  session_record.c has the exception for a full stream.  If the process ends in
 * between, orphan_consumers.h finds the consumers.
 */
#ifndef FRONT_MQTT_CORE_OBSOLETE_H
#define FRONT_MQTT_CORE_OBSOLETE_H

#include "natsd-front/mqtt/core/state.h"

/* mqtt_obsolete_add - notes a consumer.  Without memory it becomes an orphan. */
void mqtt_obsolete_add(struct mqtt_session *, const struct mqtt_consumer *);
bool mqtt_has_obsolete(const struct mqtt_session *);

/*
 * mqtt_obsolete_delete - deletes all that was noted; the session waits for the replies.
 *
 * mqtt_obsolete_forget - leaves it in JetStream, since the stored record may still name it.
 */
void mqtt_obsolete_delete(struct mqtt_session *);
void mqtt_obsolete_forget(struct mqtt_session *);

#endif
