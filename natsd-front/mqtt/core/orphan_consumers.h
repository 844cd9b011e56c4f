/*
 * orphan_consumers - finds and deletes the JetStream consumers of MQTT subscriptions to which no
 * stored session refers.  Each would keep its topic's messages for ever.
 *
 *	list the consumers --> wait --> strike out those that a stored session names --> delete the rest
 *
 * The wait gives a session that has just created a consumer time to be stored.  A session that is
 * stored again during the search moves to the end of the stream of sessions, so it is not missed.
 * Nothing is deleted while $MQTT_sess has the mark of legacy sessions (legacy.h).
 */
#ifndef FRONT_MQTT_CORE_ORPHAN_CONSUMERS_H
#define FRONT_MQTT_CORE_ORPHAN_CONSUMERS_H

#include "natsd-front/mqtt/core/state.h"

/* mqtt_orphans_sweep - starts a background search that deletes the MQTT consumers to which no
 * stored session refers.  It runs at most once an hour, only on the first worker, and only if the
 * MQTT streams are in this server's own JetStream. */
void mqtt_orphans_sweep(struct mqtt_tenant *);

#endif
