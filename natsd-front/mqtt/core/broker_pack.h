/*
 * broker_pack - finishes a worker's MQTT work for a hand-over, and saves its state for the next
 * front; inherit.h reads that.
 *
 * The caller sets broker->retiring, and then passes in no more client packets.  The broker stops
 * its timers, its scan of stored sessions, claiming Wills, writing ledgers and fetching retained
 * messages, so its JetStream requests come to an end.  Deliveries keep arriving until the last
 * moment, but the next front can repeat any request that they cause from their saved state.
 */
#ifndef FRONT_MQTT_CORE_BROKER_PACK_H
#define FRONT_MQTT_CORE_BROKER_PACK_H

#include "natsd-front/image/records.h"
#include "natsd-front/mqtt/core/request.h"

struct mqtt_packer {
	void (*put)(void *ctx, enum image_type, const void *fields);
	void *ctx;
};

/*
 * Before a hand-over, these test whether JetStream answers the broker's requests.  Clients are
 * still served meanwhile.
 *
 * mqtt_broker_probe - sends a test request for each account with a client, since even an idle
 * client may publish at any moment.
 *
 * mqtt_broker_is_stalled - whether the broker has clients, and a test request or an earlier request
 * is unanswered.
 */
void mqtt_broker_probe(struct mqtt_broker *);
bool mqtt_broker_is_stalled(const struct mqtt_broker *);

/*
 * mqtt_broker_is_settled - whether all JetStream replies that a hand-over must not lose have
 * arrived.
 *
 * mqtt_broker_close_unsettled - closes the clients that still wait for such a reply, and returns
 * their number.
 *
 * mqtt_broker_halt - stops the broker, after the last input and once those clients are gone.
 * Sessions that still wait are left to the next front's scan of stored sessions; Wills that are not
 * stored are queued for publishing now.
 */
bool mqtt_broker_is_settled(const struct mqtt_broker *);
uint32_t mqtt_broker_close_unsettled(struct mqtt_broker *);
void mqtt_broker_halt(struct mqtt_broker *);

/*
 * These save MQTT state for a hand-over.  They change nothing, so they also serve to measure its
 * size.  The caller saves the queued requests itself, with mqtt_requests_each().
 *
 * mqtt_tenant_pack - writes an MQTT_SESSION record and its dependent records for each session.
 *
 * mqtt_device_pack - completes the MQTT_DEVICE record that the caller has begun, and writes it and
 * its dependent records.
 */
void mqtt_tenant_pack(const struct mqtt_tenant *, const struct mqtt_packer *);
void mqtt_device_pack(const struct mqtt_device *, struct image_mqtt_device, const struct mqtt_packer *);

#endif
