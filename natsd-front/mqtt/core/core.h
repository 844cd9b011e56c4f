/*
 * core - MQTT sessions, as a deterministic state machine.  A server may have several brokers; each has the
 * sessions whose home it is (env->is_home), and must get only their devices and evictions.
 *
 * It reads no clock and does no I/O.  Its inputs are the functions below and mqtt_inbox.take; its
 * outputs go to struct mqtt_env.  A turn is:
 *
 *	b->now = ...;  mqtt_device_take(d, &packet);  inbox->take(inbox->ctx, &message); ...
 *	mqtt_broker_run(b);  mqtt_broker_flush(b);
 *
 * JetStream holds all that must last, and is reached by messages alone.  One thread.
 */
#ifndef FRONT_MQTT_CORE_CORE_H
#define FRONT_MQTT_CORE_CORE_H

#include <sys/types.h>

#include "natsd-front/mqtt/core/env.h"

/* mqtt_broker_init - of a zeroed broker in which the caller has set env, ctx and its own fields.
 * 0; -1: no memory.  mqtt_broker_free - with its tenants, after all devices have ended. */
int mqtt_broker_init(struct mqtt_broker *);
void mqtt_broker_free(struct mqtt_broker *);

/*
 * mqtt_broker_run - acts on JetStream's replies and on timers; outside of any delivery.
 * mqtt_broker_flush - publishes what is queued for JetStream; likewise.
 * mqtt_broker_due - when these two have work; 0: not before another input.
 * mqtt_broker_is_drained - all that a shutdown waits for is stored.
 */
void mqtt_broker_run(struct mqtt_broker *);
void mqtt_broker_flush(struct mqtt_broker *);
struct mono mqtt_broker_due(const struct mqtt_broker *);
bool mqtt_broker_is_drained(const struct mqtt_broker *);

/* mqtt_broker_import - a message that a device of another account published with QoS 1 or 2 is
 * stored for this account's sessions too, with the subjects that it has here.  0; -1: no memory. */
int mqtt_broker_import(struct mqtt_broker *, struct account *, struct str subject, struct str reply, const struct msg *);

/* mqtt_tenant_new - the name is borrowed.  NULL: no memory. */
struct mqtt_tenant *mqtt_tenant_new(struct mqtt_broker *, struct account *, const char *name, void *ctx);

/*
 * mqtt_tenant_discover - its streams exist: finds the Wills and expiries that must not wait for a
 *	device to connect, and the consumers that no session names.  May be repeated at will.
 * mqtt_tenant_review_users - some may be gone; their sessions end.
 * mqtt_tenant_review_session - for env->pass_review.
 * mqtt_tenant_evict - ends the session of that client ID, on whichever server its device is.
 *	env->evicted gets the token exactly once, perhaps during this call.
 */
void mqtt_tenant_discover(struct mqtt_tenant *);
void mqtt_tenant_review_users(struct mqtt_tenant *);
void mqtt_tenant_review_session(struct mqtt_tenant *, const char *id);
void mqtt_tenant_evict(struct mqtt_tenant *, const char *id, void *token);

/*
 * mqtt_device_connect - notes what its CONNECT asks for.  0; -1: no memory.
 * mqtt_device_delay - once it is authenticated: the seconds that it has to wait before it joins.
 * mqtt_device_join - paused; it is then accepted or closed.  False: neither, since it follows a
 *	takeover too closely, and the caller closes it after MQTT_BAN_NS.
 * mqtt_device_take - any later packet.  False: it is paused, and the packet has to be offered again.
 * mqtt_device_review - its permissions have changed.
 * mqtt_device_reloaded - so may options and mappings.
 * mqtt_device_peer_closed - it can receive no more, but its input has not ended yet.
 * mqtt_device_end - its connection is gone, at any stage.  The caller then frees it.
 */
int mqtt_device_connect(struct mqtt_device *, const struct mqtt_packet *);
unsigned mqtt_device_delay(struct mqtt_device *, struct mqtt_tenant *);
bool mqtt_device_join(struct mqtt_device *, struct mqtt_tenant *);
bool mqtt_device_take(struct mqtt_device *, struct mqtt_packet *);
void mqtt_device_review(struct mqtt_device *);
void mqtt_device_reloaded(struct mqtt_device *);
void mqtt_device_peer_closed(struct mqtt_device *);
void mqtt_device_end(struct mqtt_device *);

/* mqtt_part_take - a message of its subscription.  The bytes of payload that were sent; -1: none;
 * MQTT_FROM_STREAM: its consumer will bring the message. */
ssize_t mqtt_part_take(const struct mqtt_part *, const struct msg *);

#endif
