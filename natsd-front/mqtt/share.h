/*
 * share - the members of a shared subscription, whose consumer lasts as long as there is one.
 *
 * The sessions of this server are counted in memory.  With peers, each member also has an empty
 * message on "$MQTT.sess.[<domain>.]<consumer>.<session hash>".
 */
#ifndef FRONT_MQTT_SHARE_H
#define FRONT_MQTT_SHARE_H

#include "natsd-front/mqtt/filter.h"

/* mqtt_share_join - counts the part, whose consumer is named.  0; -1: no memory. */
int mqtt_share_join(const struct mqtt_part *);

/* mqtt_share_announce - tells the peers, if there are any; the reply goes to the call. */
void mqtt_share_announce(const struct mqtt_part *, const struct mqtt_call *);

/* mqtt_share_leave - erase: for good, not just from memory.  True: other members may remain. */
bool mqtt_share_leave(const struct mqtt_part *, bool erase);

#endif
