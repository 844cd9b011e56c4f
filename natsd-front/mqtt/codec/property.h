/*
 * property - the property blocks of MQTT 5.0.  A block is checked once and then searched in place.
 */
#ifndef FRONT_MQTT_CODEC_PROPERTY_H
#define FRONT_MQTT_CODEC_PROPERTY_H

#include "natsd-front/mqtt/codec/wire.h"

#define MQTT_IN_WILL 0u /* stands for a packet type: the block belongs to a Will */

enum mqtt_property_id {
	MQTT_PAYLOAD_FORMAT = 0x01,
	MQTT_MESSAGE_EXPIRY = 0x02,
	MQTT_CONTENT_TYPE = 0x03,
	MQTT_RESPONSE_TOPIC = 0x08,
	MQTT_CORRELATION_DATA = 0x09,
	MQTT_SUBSCRIPTION_ID = 0x0b,
	MQTT_SESSION_EXPIRY = 0x11,
	MQTT_ASSIGNED_ID = 0x12,
	MQTT_AUTH_METHOD = 0x15,
	MQTT_AUTH_DATA = 0x16,
	MQTT_WANTS_PROBLEM_INFO = 0x17,
	MQTT_WILL_DELAY = 0x18,
	MQTT_WANTS_RESPONSE_INFO = 0x19,
	MQTT_SERVER_REFERENCE = 0x1c,
	MQTT_REASON_STRING = 0x1f,
	MQTT_RECEIVE_MAXIMUM = 0x21,
	MQTT_ALIAS_MAXIMUM = 0x22,
	MQTT_TOPIC_ALIAS = 0x23,
	MQTT_MAXIMUM_QOS = 0x24,
	MQTT_USER_PROPERTY = 0x26,
	MQTT_MAXIMUM_PACKET = 0x27,
	MQTT_PROPERTY_IDS
};

struct mqtt_property {
	unsigned id;
	uint32_t number;
	struct str name, text; /* name: of a user property */
	struct str raw;	       /* the encoding, with the id */
};

/* mqtt_property_next - cuts one off *block.  False: the end, or it is malformed. */
bool mqtt_property_next(struct str *block, struct mqtt_property *);

/* mqtt_properties_check - of a block that a client sent in this type of packet. */
enum mqtt_code mqtt_properties_check(struct str block, unsigned type);

bool mqtt_property_find(struct str block, unsigned id, struct mqtt_property *);
uint32_t mqtt_property_number(struct str block, unsigned id, uint32_t absent);

void mqtt_property_write(struct wr *, const struct mqtt_property *);
void mqtt_property_write_number(struct wr *, unsigned id, uint32_t);

#endif
