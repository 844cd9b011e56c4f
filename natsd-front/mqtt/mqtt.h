/*
 * mqtt - MQTT 3.1.1 and 5.0 clients; this header is all that the rest of the front uses.
 *
 * One worker, MQTT_WORKER, serves all MQTT connections, so sessions need no locks.
 */
#ifndef FRONT_MQTT_MQTT_H
#define FRONT_MQTT_MQTT_H

#include "common/base/mono.h"
#include "natsd-front/conn/kind.h"

#define MQTT_WORKER 0u /* natsd-js answers on this worker's ring */

struct mqtt_broker;
struct worker;

extern const struct conn_kind mqtt_kind;

/* mqtt_start - before a worker's first turn; makes worker->mqtt if it serves MQTT.  0; -1. */
int mqtt_start(struct worker *);

/* mqtt_stop - closes all devices, and sends LOCAL_MQTT_STOPPED once their Wills and sessions are
 * stored. */
void mqtt_stop(struct mqtt_broker *);

/* mqtt_imported - a message enters an account through a service import.  If a device published it
 * with QoS 1 or 2, it is stored for the sessions of that account too. */
void mqtt_imported(const struct delivery *origin, const struct delivery *arrival);

/*
 * mqtt_take_replies - acts on JetStream's replies and on timers; outside of any delivery.
 * mqtt_send_requests - publishes what is queued for JetStream; likewise.
 * mqtt_next_turn - when these two have work; 0: not before something else happens.
 */
void mqtt_take_replies(struct mqtt_broker *);
void mqtt_send_requests(struct mqtt_broker *);
struct mono mqtt_next_turn(const struct mqtt_broker *);

/* mqtt_free - when the worker stops, after its connections are closed. */
void mqtt_free(struct mqtt_broker *);

#endif
