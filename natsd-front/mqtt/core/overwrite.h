/*
 * overwrite - keeps a retained message that had to wait for JetStream from replacing a newer one.
 *
 * Messages that are sent at once arrive in order.  But each worker retries its waiting messages on
 * its own timer, so the workers coordinate on every topic that has a waiting message.
 *
 * If a newer message is already stored, the waiting one counts as done, since the stream would not
 * keep it.  While a newer message, or one from another worker, is sent and unanswered, the waiting
 * one is not sent, since the two could reach JetStream in either order.
 */
#ifndef FRONT_MQTT_CORE_OVERWRITE_H
#define FRONT_MQTT_CORE_OVERWRITE_H

#include "natsd-front/mqtt/core/env.h"

enum mqtt_turn { MQTT_TURN_SEND, MQTT_TURN_WAIT, MQTT_TURN_REPLACED };

/* Keeps a request that stores a retained message in order with other requests for the same topic.
 * All zero for any other kind of request. */
struct mqtt_overwrite {
	struct mqtt_version version;
	/* Keeps one topic's pending retained messages in order, and is shared by them.  It is
	 * created only once one of them has to wait, so this may be NULL. */
	struct mqtt_topic_order *contest;
	bool is_sent;
};

/* mqtt_overwrite_note_waiting - registers a retained message that could not be sent at once, so that it is
 * ordered against later ones on its topic.  Without memory it stays unordered. */
void mqtt_overwrite_note_waiting(struct mqtt_broker *, struct mqtt_overwrite *);

/*
 * mqtt_overwrite_begin - decides, before each attempt, whether a retained message is sent to
 * JetStream now, waits for another on its topic, or is skipped because a newer one is stored.  In
 * the first case it counts the message as in flight.
 *
 * mqtt_overwrite_unsent - takes that count back if the message could not be sent.
 */
enum mqtt_turn mqtt_overwrite_begin(struct mqtt_broker *, struct mqtt_overwrite *);
void mqtt_overwrite_unsent(struct mqtt_broker *, struct mqtt_overwrite *);

/* mqtt_overwrite_end - removes a retained message whose request has ended from its topic's pending
 * messages.  If `is_stored`, older messages that still wait for that topic will not be sent.  A
 * second call does nothing. */
void mqtt_overwrite_end(struct mqtt_broker *, struct mqtt_overwrite *, bool is_stored);

#endif
