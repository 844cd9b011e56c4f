/*
 * message - an application message between MQTT and NATS, and the PUBLISH that a subscriber gets.
 */
#ifndef FRONT_MQTT_CORE_MESSAGE_H
#define FRONT_MQTT_CORE_MESSAGE_H

#include "natsd-front/mqtt/core/state.h"

/* mqtt_part_wants - the part's device may have it and has not opted out, and it has not expired. */
bool mqtt_part_wants(const struct mqtt_part *, const struct mqtt_message *);

/* mqtt_encode - with m->flags, into the broker's scratch.  False: the device cannot take this topic
 * or size, or it is being closed for lack of memory. */
bool mqtt_encode(const struct mqtt_filter *, const struct mqtt_message *, struct mqtt_encoded *);

struct str mqtt_encoded_topic(const struct mqtt_encoded *);

/* mqtt_encoded_response - the Response Topic of a 5.0 packet; empty: it has none. */
struct str mqtt_encoded_response(const struct mqtt_encoded *);

/* mqtt_set_expiry - updates the Message Expiry Interval in a 5.0 packet of QoS 1 or 2. */
void mqtt_set_expiry(const struct mqtt_encoded *, uint32_t seconds);

#endif
