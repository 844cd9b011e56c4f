/*
 * resend - a message that was on its way while the stream $MQTT_msgs changed its leader gets no
 * reply.  The server sends it again, which spares the MQTT client a disconnection.
 *
 * A missing reply may also mean a slow disk, and resending would then store each message twice.  So
 * after a second JetStream is first asked since when the stream has had its leader.
 *
 * Later messages of the client may have reached the new leader meanwhile.  Those of QoS 1 are sent
 * again too, as the client would do, so that subscribers get its newest message last.  For a Will,
 * the device argument is NULL.
 */
#ifndef FRONT_MQTT_CORE_RESEND_H
#define FRONT_MQTT_CORE_RESEND_H

#include "common/json/pick.h"
#include "natsd-front/mqtt/core/state.h"

struct mqtt_sent { /* a copy of a request that awaits its reply; zeroed, there is none */
	uint8_t *record;
	size_t size;
	struct mono at;
	uint64_t rank;	    /* position among its client's QoS 1 messages, from 1; 0: not ordered */
	/* JetStream stored this message ahead of an earlier one of the same client. */
	bool has_overtaken;
};

enum mqtt_resend_step {
	MQTT_RESEND_WAIT,
	MQTT_RESEND_ASK, /* request STREAM.INFO of $MQTT_msgs, for mqtt_resend_take_info */
	MQTT_RESEND_NOW,
};

/* mqtt_resend_note - keeps a copy of a publish that was just sent, in case the stream's leader
 * changes.  No copy is kept if this worker's copies would exceed their memory limit. */
void mqtt_resend_note(struct mqtt_broker *, struct mqtt_sent *, const uint8_t *record, size_t size);
void mqtt_resend_forget(struct mqtt_broker *, struct mqtt_sent *);

/*
 * mqtt_resend_rank - notes that this message must be stored after the client's earlier ones.
 *
 * mqtt_resend_accept_reply - checks that order when JetStream replies, and counts the message as
 * answered.  Returns false instead if it was stored ahead of an earlier one; its request then stays
 * open and will be sent again.
 */
void mqtt_resend_rank(struct mqtt_device *, struct mqtt_sent *);
bool mqtt_resend_accept_reply(struct mqtt_device *, struct mqtt_sent *, bool is_stored);

/* mqtt_resend_step - what to do about an unanswered request; call it for the oldest first.
 * mqtt_resend_done - notes that the request has been sent again. */
enum mqtt_resend_step mqtt_resend_step(struct mqtt_tenant *, const struct mqtt_device *, const struct mqtt_sent *);
void mqtt_resend_done(const struct mqtt_broker *, struct mqtt_device *, struct mqtt_sent *);
void mqtt_resend_take_info(struct mqtt_tenant *, struct json_value info);

#endif
