/*
 * device - one MQTT connection, from its CONNECT on.
 */
#ifndef FRONT_MQTT_DEVICE_H
#define FRONT_MQTT_DEVICE_H

#include "natsd-front/mqtt/broker.h"
#include "natsd-front/mqtt/packet.h"

#define MQTT_WINDOW 1024u /* packets of a publisher that may wait for their acknowledgement */
#define MQTT_ALIASES 64u
#define MQTT_NEVER UINT32_MAX /* as a session expiry */

struct mqtt_device {
	struct conn *conn;
	struct mqtt_session *session; /* that it has or waits for; NULL: none */
	struct mqtt_will *will;	      /* NULL: none */
	uint64_t user;		      /* mqtt_hash_key() of its name; 0: anonymous */
	bool v5, clean_start, assigned_id;
	bool accepted;	 /* CONNACK was sent */
	bool left;	 /* by a DISCONNECT that discards the Will */
	bool flapping;	 /* it is closed when its timer fires */
	bool delayed;	 /* it joins its session when its timer fires */
	uint8_t refusal; /* enum mqtt_code for its last packet; 0: follows from conn->reason */
	uint16_t keep_alive_s, receive_max;
	uint32_t expiry_s, packet_max;

	/* publish.c */
	struct mqtt_ack *acks; /* a ring of MQTT_WINDOW; NULL while it is empty */
	uint32_t first_ack, end_ack;
	struct id_table staged; /* identifiers of QoS 2 messages that await their PUBREL */
	char **aliases; /* [MQTT_ALIASES], or NULL */

	/* While retained messages are fetched, newer ones of QoS 0 wait here. */
	bool deferring;
	struct buf deferred;
};

/* mqtt_user_name - as it stands in CONNECT. */
struct str mqtt_user_name(const struct mqtt_device *);

/* mqtt_accept - sends CONNACK and reads on. */
void mqtt_accept(struct mqtt_device *, bool session_present);

/* mqtt_refuse - logs the text and closes the connection. */
void mqtt_refuse(struct mqtt_device *, enum mqtt_code, const char *why);

/* mqtt_write_ack - PUBACK, PUBREC, PUBREL or PUBCOMP. */
void mqtt_write_ack(struct mqtt_device *, enum mqtt_type, uint16_t id, enum mqtt_code);

/* mqtt_write_codes - SUBACK or UNSUBACK. */
void mqtt_write_codes(struct mqtt_device *, enum mqtt_type, uint16_t id, struct str codes);

/* mqtt_pause, mqtt_resume - its input, while JetStream works. */
void mqtt_pause(struct mqtt_device *);
void mqtt_resume(struct mqtt_device *);

#endif
