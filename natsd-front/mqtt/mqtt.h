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

extern const struct conn_kind mqtt_kind;

/*
 * For worker->mqtt, which exists from the first MQTT connection on.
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
