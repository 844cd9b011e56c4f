/*
 * subscribe - the work of a SUBSCRIBE or UNSUBSCRIBE; session.c takes it through these stages:
 *
 *	change filters --> save the record, create consumers --> measure and save the backlog
 *	  --> acknowledge --> fetch the backlog
 *
 * The device is not read meanwhile.  The record goes first, so that a crash leaves no consumer that it
 * does not name.
 */
#ifndef FRONT_MQTT_CORE_SUBSCRIBE_H
#define FRONT_MQTT_CORE_SUBSCRIBE_H

#include "natsd-front/mqtt/core/state.h"

/* mqtt_change_begin - the first two stages.  False: no memory, and the device is being closed.
 * mqtt_change_resume - after CONNACK.  True: there is a backlog, so the last stage begins. */
bool mqtt_change_begin(struct mqtt_device *, struct mqtt_packet *);
bool mqtt_change_resume(struct mqtt_session *);

/* mqtt_change_continue - the last stage begins, with the backlog as it is.  False: as for mqtt_change_begin(). */
bool mqtt_change_continue(struct mqtt_session *);

/* mqtt_change_measure - the new filters are owed their retained messages.  If that is session state,
 * it looks up whether there are any. */
void mqtt_change_measure(struct mqtt_session *);
void mqtt_change_acknowledge(struct mqtt_session *);

/* mqtt_change_finish - sends what was held back, and reads on.
 * mqtt_change_end - only frees s->change, if there is one. */
void mqtt_change_finish(struct mqtt_session *);
void mqtt_change_end(struct mqtt_session *);

/* mqtt_change_may_read_retained - false: another broker may have delivered a retained message before the
 * subscriptions existed, and has not sent it to JetStream yet. */
bool mqtt_change_may_read_retained(struct mqtt_session *);

#endif
