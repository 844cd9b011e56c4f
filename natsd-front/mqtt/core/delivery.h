/*
 * delivery - sends messages to a subscriber, in order and within its limits, and takes its
 * acknowledgements.  Above QoS 0 each is a flight (flight.h).
 */
#ifndef FRONT_MQTT_CORE_DELIVERY_H
#define FRONT_MQTT_CORE_DELIVERY_H

#include <sys/types.h>

#include "natsd-front/mqtt/core/state.h"

/* Messages from a part's subscription, from its consumer, from the consumer of PUBRELs, and from
 * the stream of retained messages. */
ssize_t mqtt_take_live(const struct mqtt_part *, const struct msg *);
void mqtt_take_stored(void *part, const struct msg *);
void mqtt_take_release(void *session, const struct msg *);
void mqtt_take_retained(struct mqtt_part *, struct mqtt_message *, uint64_t seq);

/* The steps of mqtt_take_stored(), for relay.h.
 * mqtt_unwrap_stored - the message with its published subject.  False: it is no stored one.
 * mqtt_deliver_stored - of that; the reply subject takes its acknowledgement.
 * mqtt_deliver_once - the same for a message that no consumer repeats. */
bool mqtt_unwrap_stored(const struct msg *, struct msg *out);
void mqtt_deliver_stored(struct mqtt_part *, const struct msg *);
void mqtt_deliver_once(struct mqtt_part *, const struct msg *);

/* mqtt_on_ack - PUBACK, PUBREC or PUBCOMP. */
void mqtt_on_ack(struct mqtt_session *, const struct mqtt_packet *);

/*
 * mqtt_deliveries_launch - sends waiting ones as far as there is room.
 * mqtt_deliveries_resume - after CONNACK, and after a change of filters.
 * mqtt_deliveries_review - drops, or returns to their group, the waiting ones that the device may no longer receive.
 */
void mqtt_deliveries_launch(struct mqtt_session *);
void mqtt_deliveries_resume(struct mqtt_session *);
void mqtt_deliveries_review(struct mqtt_session *);

/* mqtt_deliveries_continue - after a hand-over: makes the resumable calls again. */
void mqtt_deliveries_continue(struct mqtt_session *);

#endif
