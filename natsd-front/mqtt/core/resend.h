/*
 * resend - a message that was on its way while $MQTT_msgs changed its leader gets no reply.  It is
 * sent again, which its device would otherwise have to do after a disconnection.
 *
 * Silence alone may be a slow disk, and repeating would then store each message twice.  So after a
 * second without a reply JetStream is asked since when the stream has had its leader.
 *
 * Later messages of the device may have reached the new leader meanwhile.  Those of QoS 1 are sent again
 * too, as the device would do, so that subscribers get its newest message last.  For a Will, the device is NULL.
 */
#ifndef FRONT_MQTT_CORE_RESEND_H
#define FRONT_MQTT_CORE_RESEND_H

#include "common/json/pick.h"
#include "natsd-front/mqtt/core/state.h"

struct mqtt_sent { /* a copy of a request that awaits its reply; zeroed, there is none */
	uint8_t *record;
	size_t size;
	struct mono at;
	uint64_t rank;	    /* among the stores_sent of its device, from 1; 0: it is not one of them */
	bool has_overtaken; /* it was stored before an earlier one of them */
};

enum mqtt_resend_step {
	MQTT_RESEND_WAIT,
	MQTT_RESEND_ASK, /* for the info of $MQTT_msgs, and pass it to mqtt_resend_take_info */
	MQTT_RESEND_NOW,
};

/* mqtt_resend_note - the request has just been sent.  Keeps a copy, unless the broker has too many. */
void mqtt_resend_note(struct mqtt_broker *, struct mqtt_sent *, const uint8_t *record, size_t size);
void mqtt_resend_forget(struct mqtt_broker *, struct mqtt_sent *);

/* mqtt_resend_rank - it has to be stored after the device's earlier ones.
 * mqtt_resend_settles - it has a reply.  false: it has overtaken one of those, and waits to be sent again. */
void mqtt_resend_rank(struct mqtt_device *, struct mqtt_sent *);
bool mqtt_resend_settles(struct mqtt_device *, struct mqtt_sent *, bool is_stored);

/* mqtt_resend_step - ask for the oldest request first.  mqtt_resend_done - it has been sent again. */
enum mqtt_resend_step mqtt_resend_step(struct mqtt_tenant *, const struct mqtt_device *, const struct mqtt_sent *);
void mqtt_resend_done(const struct mqtt_broker *, struct mqtt_device *, struct mqtt_sent *);
void mqtt_resend_take_info(struct mqtt_tenant *, struct json_value info);

#endif
