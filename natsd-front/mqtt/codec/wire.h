/*
 * wire - the constants and field encodings of MQTT 3.1.1 and 5.0.
 *
 *	| type, flags | remaining length, 1 to 4 bytes | fields, big-endian |
 */
#ifndef FRONT_MQTT_CODEC_WIRE_H
#define FRONT_MQTT_CODEC_WIRE_H

#include "common/base/cursor.h"

#define MQTT_HEAD_MAX 5u
#define MQTT_VARINT_MAX 268435455u

enum mqtt_type {
	MQTT_CONNECT = 1,
	MQTT_CONNACK,
	MQTT_PUBLISH,
	MQTT_PUBACK,
	MQTT_PUBREC,
	MQTT_PUBREL,
	MQTT_PUBCOMP,
	MQTT_SUBSCRIBE,
	MQTT_SUBACK,
	MQTT_UNSUBSCRIBE,
	MQTT_UNSUBACK,
	MQTT_PINGREQ,
	MQTT_PINGRESP,
	MQTT_DISCONNECT,
	MQTT_TYPES = 16
};

/* Flags of PUBLISH. */
#define MQTT_RETAIN 0x01u
#define MQTT_DUP 0x08u
#define MQTT_QOS(flags) ((unsigned)(flags) >> 1 & 3u)

/* Options of a subscription; 3.1.1 has only the QoS. */
#define MQTT_MAX_QOS(options) ((options) & 3u)
#define MQTT_NO_LOCAL 0x04u
#define MQTT_RETAIN_AS_PUBLISHED 0x08u
#define MQTT_RETAINED_IF_NEW 0x10u
#define MQTT_RETAINED_NEVER 0x20u

/* Reason codes of 5.0.  They are translated for 3.1.1 where a packet is written. */
enum mqtt_code {
	MQTT_OK = 0x00,
	MQTT_NO_SUBSCRIPTION = 0x11,
	MQTT_FAILED = 0x80,
	MQTT_MALFORMED = 0x81,
	MQTT_PROTOCOL_ERROR = 0x82,
	MQTT_BAD_VERSION = 0x84,
	MQTT_BAD_CLIENT_ID = 0x85,
	MQTT_BAD_USER_NAME = 0x86,
	MQTT_NOT_AUTHORIZED = 0x87,
	MQTT_UNAVAILABLE = 0x88,
	MQTT_BUSY = 0x89,
	MQTT_SHUTTING_DOWN = 0x8b,
	MQTT_BAD_AUTH_METHOD = 0x8c,
	MQTT_KEEP_ALIVE_TIMEOUT = 0x8d,
	MQTT_TAKEN_OVER = 0x8e,
	MQTT_BAD_FILTER = 0x8f,
	MQTT_BAD_TOPIC = 0x90,
	MQTT_UNKNOWN_ID = 0x92,
	MQTT_TOO_MANY_IN_FLIGHT = 0x93,
	MQTT_BAD_ALIAS = 0x94,
	MQTT_TOO_LARGE = 0x95,
	MQTT_QUOTA_EXCEEDED = 0x97,
	MQTT_ADMINISTRATIVE = 0x98,
	MQTT_BAD_QOS = 0x9b,
};

/* A varint of more than four bytes reads as UINT32_MAX. */
uint32_t mqtt_rd_varint(struct rd *);
uint32_t mqtt_rd_number(struct rd *, unsigned bytes);
struct str mqtt_rd_string(struct rd *);

void mqtt_wr_varint(struct wr *, size_t);
void mqtt_wr_number(struct wr *, uint32_t, unsigned bytes);
void mqtt_wr_string(struct wr *, struct str);

/* mqtt_is_text - UTF-8 without NUL that fits a string field. */
bool mqtt_is_text(struct str);

const char *mqtt_type_name(enum mqtt_type);

static inline struct str
mqtt_written(const struct wr *out)
{
	return ((struct str){ (const char *)out->start, wr_len(out) });
}

#endif
