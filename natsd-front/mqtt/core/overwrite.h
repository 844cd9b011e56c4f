/*
 * overwrite - a retained message that has waited for JetStream never replaces a newer one.
 *
 * Messages that are sent at once keep the order of their workers' stamps.  Each broker repeats the
 * others on its own timer, so the brokers of a server agree on every topic on which one waits:
 *
 *	a newer message is stored		the older one is done, since the stream would not keep it
 *	another broker's, or a newer one,	it waits for that reply, because two brokers' messages
 *	is on its way				may reach JetStream in either order
 */
#ifndef FRONT_MQTT_CORE_OVERWRITE_H
#define FRONT_MQTT_CORE_OVERWRITE_H

#include "natsd-front/mqtt/core/env.h"

enum mqtt_turn { MQTT_TURN_SEND, MQTT_TURN_WAIT, MQTT_TURN_REPLACED };

struct mqtt_overwrite { /* of one request.  Zeroed, it is no retained message, and is always sent */
	struct mqtt_version version;
	struct mqtt_contest *contest; /* of its topic; NULL: it takes no part */
	bool is_sent;
};

/* mqtt_overwrite_waits - the message could not be sent in its turn.  Without memory it stays unordered. */
void mqtt_overwrite_waits(struct mqtt_broker *, struct mqtt_overwrite *);

/* mqtt_overwrite_begin - before each attempt.  mqtt_overwrite_unsent - that attempt has failed. */
enum mqtt_turn mqtt_overwrite_begin(struct mqtt_broker *, struct mqtt_overwrite *);
void mqtt_overwrite_unsent(struct mqtt_broker *, struct mqtt_overwrite *);

/* mqtt_overwrite_end - its call is over.  The second time does nothing. */
void mqtt_overwrite_end(struct mqtt_broker *, struct mqtt_overwrite *, bool is_stored);

#endif
