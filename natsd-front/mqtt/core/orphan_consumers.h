/*
 * orphan_consumers - consumers that no session names.  Each would keep its topic's messages for ever.
 *
 *	list the consumers --> wait --> strike out those that a record names --> delete the rest
 *
 * The wait lets a session finish the save that belongs to a new consumer.  A record that is saved
 * during the search moves to the end of the stream, so it is not missed.
 */
#ifndef FRONT_MQTT_CORE_ORPHAN_CONSUMERS_H
#define FRONT_MQTT_CORE_ORPHAN_CONSUMERS_H

#include "natsd-front/mqtt/core/state.h"

/* mqtt_orphans_sweep - in the background, at most once an hour, and only by the first broker of a server
 * that has the streams in its own JetStream. */
void mqtt_orphans_sweep(struct mqtt_tenant *);

#endif
