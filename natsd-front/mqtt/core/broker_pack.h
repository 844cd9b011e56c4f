/*
 * broker_pack - a broker comes to rest, and writes its state for the next front; inherit.h reads that.
 *
 * The caller sets broker->retiring, and from then on offers no packet of any device.  The broker runs no timer and no
 * sweep, claims no Will and stops fetching retained messages, so its calls come to an end.  Deliveries go on arriving
 * until the last moment.  The only calls that they cause are resumable: their flights say enough to make them again.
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
 * These tell beforehand whether the broker would settle; it goes on serving meanwhile.
 * mqtt_broker_probe - asks JetStream a question for each account with a device, since an idle one may publish at any moment.
 * mqtt_broker_is_stalled - it has devices, and such a question or an earlier request is still open.
 */
void mqtt_broker_probe(struct mqtt_broker *);
bool mqtt_broker_is_stalled(const struct mqtt_broker *);

/*
 * mqtt_broker_is_settled - nothing waits for a reply that the next broker could not do without.
 * mqtt_broker_close_unsettled - closes the devices that do wait for one, and returns their number.
 * mqtt_broker_halt - after the last input, when those have ended.  Sessions that still wait are left to the
 * next broker's sweep, except for the Wills that no record holds, which are queued now.
 */
bool mqtt_broker_is_settled(const struct mqtt_broker *);
uint32_t mqtt_broker_close_unsettled(struct mqtt_broker *);
void mqtt_broker_halt(struct mqtt_broker *);

/*
 * These change nothing, so they also serve to measure an image.  The caller adds mqtt_requests_each().
 * mqtt_tenant_pack - each MQTT_SESSION, and what follows it.
 * mqtt_device_pack - MQTT_DEVICE, in which the caller has set what the core does not know, and what follows it.
 */
void mqtt_tenant_pack(const struct mqtt_tenant *, const struct mqtt_packer *);
void mqtt_device_pack(const struct mqtt_device *, struct image_mqtt_device, const struct mqtt_packer *);

#endif
