/*
 * mqtt - MQTT 3.1.1 and 5.0 clients; with client.h and broker_image.h, this is all that the rest of the front uses.
 *
 * Each worker has a broker, and a client moves to the one that has its session (docs/internals/ownership.md).
 */
#ifndef FRONT_MQTT_MQTT_H
#define FRONT_MQTT_MQTT_H

#include "common/base/mono.h"
#include "natsd-front/mqtt/client.h"

/* mqtt_start - before a worker's first turn; makes worker->mqtt if the server has MQTT, unless an image has.  0; -1.
 * The other functions need that. */
int mqtt_start(struct worker *);

/* mqtt_stop - closes all devices, and sends LOCAL_MQTT_STOPPED once their Wills and sessions are
 * stored. */
void mqtt_stop(struct worker *);
bool mqtt_is_stopping(const struct worker *); /* from mqtt_stop until then */

/* mqtt_imported - a message enters an account as a request or response.  If a device published it
 * with QoS 1 or 2, it is stored for the sessions of that account too, and the result is true. */
bool mqtt_imported(const struct delivery *origin, const struct delivery *arrival);

/* mqtt_users_changed - of that account, or of any if it is NULL.  The sessions of users who are gone
 * end in the background. */
void mqtt_users_changed(struct worker *, const struct account *);

/* mqtt_review - of a stored session that another worker has found.  It frees the ID. */
void mqtt_review(struct worker *, const struct local_session *);

/* mqtt_evict - ends a session, then calls the hook task_done; with -1 unless this worker is its home.
 * mqtt_eviction_error - the text for its result; NULL: success.  Any thread. */
void mqtt_evict(struct worker *, struct account *, const char *client_id, void *task);
const char *mqtt_eviction_error(int result);

/*
 * mqtt_take_replies - acts on JetStream's replies and on timers; outside of any delivery.
 * mqtt_send_requests - publishes what is queued for JetStream; likewise.
 * mqtt_next_turn - when these two have work; 0: not before something else happens.
 */
void mqtt_take_replies(struct worker *);
void mqtt_send_requests(struct worker *);
struct mono mqtt_next_turn(const struct worker *);

/* mqtt_free - when the worker stops, after its connections are closed. */
void mqtt_free(struct worker *);

#endif
