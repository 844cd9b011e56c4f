/*
 * packet - parses and checks the packets that MQTT clients send.  No I/O and no allocation; the
 * texts of a packet point into the input.
 */
#ifndef FRONT_MQTT_CODEC_PACKET_H
#define FRONT_MQTT_CODEC_PACKET_H

#include "common/base/err.h"
#include "natsd-front/mqtt/codec/property.h"

struct mqtt_publish { /* or a Will */
	unsigned flags;
	struct str topic; /* empty: an alias stands for it, or there is no Will */
	struct str properties, payload;
};

struct mqtt_connect {
	bool clean;
	uint16_t keep_alive_s;
	struct str client_id, user, password;
};

/* Zero it and set v5.  For a CONNECT that allows 5.0, and parsing clears it for other versions. */
struct mqtt_packet {
	bool v5;
	enum mqtt_type type;
	unsigned flags;
	size_t head, size; /* bytes of the fixed header, and of all */
	uint16_t id;
	uint8_t reason; /* of an acknowledgement or DISCONNECT */
	struct str properties;
	struct mqtt_publish publish;
	struct mqtt_connect connect;
	struct str filters; /* for mqtt_next_filter */
	size_t nfilters;
};

/*
 * mqtt_parse_head - the fixed header at the start of a non-empty input; size stays 0 while it is
 * incomplete.  mqtt_parse_body - the rest, once `size` bytes are there.
 * Both return MQTT_OK, or a reason code and its text.
 */
enum mqtt_code mqtt_parse_head(struct str input, struct mqtt_packet *, struct err *);
enum mqtt_code mqtt_parse_body(struct str input, struct mqtt_packet *, struct err *);

/* mqtt_next_filter - cuts one off p->filters.  False: the end. */
bool mqtt_next_filter(struct mqtt_packet *, struct str *filter, uint8_t *options);

/* mqtt_is_client_id - it can be a token of a subject, except that 5.0 allows spaces. */
bool mqtt_is_client_id(struct str, bool v5);

#endif
