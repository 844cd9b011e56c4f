/*
 * flight - deliveries to a subscriber, and their acknowledgement.
 *
 *	waiting --room--> sent --PUBACK--> done
 *	                    `--PUBREC--> released --PUBCOMP--> done
 *
 * JetStream keeps a message until its flight is done and repeats it after ack_wait.  The flight
 * only remembers the packet identifier and where to acknowledge.
 */
#ifndef FRONT_MQTT_FLIGHT_H
#define FRONT_MQTT_FLIGHT_H

#include "natsd-front/mqtt/message.h"

/* Messages from a part's subscription, from its consumer, and from the consumer of PUBRELs. */
ssize_t mqtt_take_live(struct delivery *, struct sub *);
void mqtt_take_stored(void *part, const struct msg *);
void mqtt_take_release(void *session, const struct msg *);
void mqtt_take_retained(const struct mqtt_part *, struct mqtt_message *);

/* mqtt_on_ack - PUBACK, PUBREC or PUBCOMP. */
void mqtt_on_ack(struct mqtt_session *, const struct mqtt_packet *);

/* mqtt_flights_launch - sends waiting ones as far as there is room. */
void mqtt_flights_launch(struct mqtt_session *);

/* Around a reconnect: _suspend when the device leaves; _recall before CONNACK, so that JetStream
 * repeats unacknowledged messages ahead of new ones; _resume after CONNACK. */
void mqtt_flights_suspend(struct mqtt_session *);
void mqtt_flights_recall(struct mqtt_session *);
void mqtt_flights_resume(struct mqtt_session *);

/* mqtt_flights_disown - the part gives up its consumer.  pass_on: other members still use it. */
void mqtt_flights_disown(struct mqtt_part *, bool pass_on);
void mqtt_flights_clear(struct mqtt_session *);

/* mqtt_flights_forget - this consumer has nothing to repeat: it is new, or its messages are gone. */
void mqtt_flights_forget(struct mqtt_session *, struct str consumer);

#endif
