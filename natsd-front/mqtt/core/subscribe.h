/*
 * subscribe - the work of a SUBSCRIBE or UNSUBSCRIBE; session.c takes it through these stages:
 *
 *	for the session's first QoS 2, create its consumer of PUBRELs
 *	  --> change the filters --> store the session, create their consumers
 *	  --> find and store the range of matching retained messages
 *	  --> acknowledge --> fetch those retained messages
 *
 * The client's input is paused meanwhile.  The session is stored before the filters' consumers are
 * created, so that a crash leaves none of them that the stored session does not name.
 */
#ifndef FRONT_MQTT_CORE_SUBSCRIBE_H
#define FRONT_MQTT_CORE_SUBSCRIBE_H

#include "natsd-front/mqtt/core/state.h"

/*
 * mqtt_change_begin - starts a SUBSCRIBE or UNSUBSCRIBE.  False: no memory, and the client is being
 * closed.
 *
 * mqtt_change_apply - changes the filters, and begins to save the session and create consumers.
 *
 * mqtt_change_resume - call after CONNACK.  True: the session is still owed retained messages, and
 * fetching them begins.
 */
bool mqtt_change_begin(struct mqtt_device *, struct mqtt_packet *);
void mqtt_change_apply(struct mqtt_session *);
bool mqtt_change_resume(struct mqtt_session *);

/* mqtt_change_continue - begins only the last stage of a SUBSCRIBE, which fetches the retained
 * messages that the session has yet to get.  False: no memory, and the client is being closed. */
bool mqtt_change_continue(struct mqtt_session *);

/*
 * mqtt_change_add_backlogs - notes that the filters of the current SUBSCRIBE have yet to get their
 * retained messages.
 *
 * mqtt_change_measure - asks JetStream for the last retained match of the next filter above QoS 0.
 * False: none is left.  This precedes the SUBACK, so that later messages come only from the
 * consumer, and keep their order.  Each reply holds a whole message, so asking for all filters at
 * once would delay the requests of other clients.  After an error and during a hand-over, the
 * remaining filters are looked up after the SUBACK, and their order is not guaranteed.
 */
void mqtt_change_add_backlogs(struct mqtt_session *);
bool mqtt_change_measure(struct mqtt_session *);
void mqtt_change_acknowledge(struct mqtt_session *);

/*
 * mqtt_change_finish - ends a SUBSCRIBE or UNSUBSCRIBE: sends the output that was held back
 * meanwhile, and resumes reading from the client.
 *
 * mqtt_change_end - only frees its state, s->change, if there is one.
 */
void mqtt_change_finish(struct mqtt_session *);
void mqtt_change_end(struct mqtt_session *);

/* mqtt_change_may_read_retained - whether a SUBSCRIBE may now read the retained messages from
 * JetStream.  False while another worker may still have one queued for JetStream that was published
 * before the subscription existed; the subscriber would miss it. */
bool mqtt_change_may_read_retained(struct mqtt_session *);

#endif
