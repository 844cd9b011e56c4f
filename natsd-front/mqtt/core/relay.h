/*
 * relay - finds a member of a shared subscription who may receive a stored message, after it has reached
 * one who may not.  The members share one deliver subject, so the server's choice of a queue member cannot tell them apart.
 *
 * Another member at this broker comes first.  Otherwise the message visits the other brokers, of any server, that
 * have members, until one has a permitted member.  They are known by their subscriptions to
 * "$MQTT.relay.<consumer>.>", in the queue "<broker>@<hash of the domain>".  The message goes to
 * "$MQTT.relay.<consumer>.<subject>", in an envelope (codec/envelope.h) whose stops are those queues.
 *
 * A stored message is acknowledged by the member that gets it or by the last broker, so JetStream
 * repeats it if it is lost on the way.  No acknowledgement crosses to another domain: there, the
 * message is sent once.
 */
#ifndef FRONT_MQTT_CORE_RELAY_H
#define FRONT_MQTT_CORE_RELAY_H

#include "natsd-front/mqtt/core/state.h"

/* mqtt_relay_listen - opens p->relay, if there are other brokers.  0; -1: no memory. */
int mqtt_relay_listen(struct mqtt_part *);

/* mqtt_relay_take_stored - in place of mqtt_take_stored(), for a shared consumer. */
void mqtt_relay_take_stored(void *part, const struct msg *);

#endif
