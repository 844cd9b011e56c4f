/*
 * headers - the properties of an MQTT 5.0 message as NATS headers and back.
 *
 *	User Property		<name>: <value>
 *	Content Type		Content-Type
 *	Response Topic		Nmqtt-Response, and the reply subject
 *	Correlation Data	Nmqtt-Correlation, in base64
 *	Message Expiry		Nmqtt-Expires, in Unix milliseconds
 *	the rest		Nmqtt-Property, the encoded property in base64
 *
 * "The rest" includes every name or value that would not be plain header text, and names that
 * mean something to the server, so a client can inject neither protocol nor instructions.
 */
#ifndef FRONT_MQTT_CODEC_HEADERS_H
#define FRONT_MQTT_CODEC_HEADERS_H

#include "common/base/buf.h"
#include "natsd-front/mqtt/codec/property.h"

/* Of a QoS 0 message without properties. */
#define MQTT_PLAIN_HEADERS STR("NATS/1.0\r\nNmqtt-Pub:0\r\n\r\n")

/* Bytes of output and of scratch that mqtt_headers_to_properties needs at most. */
#define MQTT_PROPERTIES_ROOM(headers_n, reply_n) (2 * (headers_n) + (reply_n) + 16)

/* mqtt_properties_to_headers - appends header lines for a checked block.  0; -1: no memory. */
int mqtt_properties_to_headers(struct str block, int64_t now_ms, struct buf *lines);

/* mqtt_headers_to_properties - leaves out whatever would not be a valid property. */
void mqtt_headers_to_properties(struct str headers, struct str reply, int64_t now_ms,
    struct wr *out, char *scratch);

int64_t mqtt_headers_expiry(struct str headers); /* Unix milliseconds; INT64_MAX: never */
bool mqtt_headers_expired(struct str headers, int64_t now_ms);

/* mqtt_headers_flags - the PUBLISH flags in Nmqtt-Pub; 0 for a message of a NATS client. */
unsigned mqtt_headers_flags(struct str headers);

/* mqtt_header_add - appends "name:value" and CR LF.  0; -1: no memory. */
int mqtt_header_add(struct buf *lines, struct str name, struct str value);

/* mqtt_is_header_value - it has no control character and no blank at either end. */
bool mqtt_is_header_value(struct str);

#endif
