#include "config.h"

#include "natsd-front/mqtt/codec/property.h"

#include "natsd-front/mqtt/codec/topic.h"

#define IN(type) (1u << (type))
#define IN_MESSAGES (IN(MQTT_PUBLISH) | IN(MQTT_IN_WILL))
#define IN_ACKS (IN(MQTT_PUBACK) | IN(MQTT_PUBREC) | IN(MQTT_PUBREL) | IN(MQTT_PUBCOMP))

/* The first three are sizes in bytes. */
enum encoding { UNKNOWN, FLAG = 1, U16 = 2, U32 = 4, VARINT, BINARY, TEXT, PAIR };

static const struct rule {
	enum encoding encoding;
	unsigned packets; /* in which a client may send it */
	uint32_t min;
} rules[MQTT_PROPERTY_IDS] = {
	[MQTT_PAYLOAD_FORMAT] = { FLAG, IN_MESSAGES, 0 },
	[MQTT_MESSAGE_EXPIRY] = { U32, IN_MESSAGES, 0 },
	[MQTT_CONTENT_TYPE] = { TEXT, IN_MESSAGES, 0 },
	[MQTT_RESPONSE_TOPIC] = { TEXT, IN_MESSAGES, 0 },
	[MQTT_CORRELATION_DATA] = { BINARY, IN_MESSAGES, 0 },
	[MQTT_SUBSCRIPTION_ID] = { VARINT, IN(MQTT_SUBSCRIBE), 1 },
	[MQTT_SESSION_EXPIRY] = { U32, IN(MQTT_CONNECT) | IN(MQTT_DISCONNECT), 0 },
	[MQTT_ASSIGNED_ID] = { TEXT, 0, 0 },
	[MQTT_AUTH_METHOD] = { TEXT, IN(MQTT_CONNECT), 0 },
	[MQTT_AUTH_DATA] = { BINARY, IN(MQTT_CONNECT), 0 },
	[MQTT_WANTS_PROBLEM_INFO] = { FLAG, IN(MQTT_CONNECT), 0 },
	[MQTT_WILL_DELAY] = { U32, IN(MQTT_IN_WILL), 0 },
	[MQTT_WANTS_RESPONSE_INFO] = { FLAG, IN(MQTT_CONNECT), 0 },
	[MQTT_SERVER_REFERENCE] = { TEXT, IN(MQTT_DISCONNECT), 0 },
	[MQTT_REASON_STRING] = { TEXT, IN_ACKS | IN(MQTT_DISCONNECT), 0 },
	[MQTT_RECEIVE_MAXIMUM] = { U16, IN(MQTT_CONNECT), 1 },
	[MQTT_ALIAS_MAXIMUM] = { U16, IN(MQTT_CONNECT), 0 },
	[MQTT_TOPIC_ALIAS] = { U16, IN(MQTT_PUBLISH), 0 },
	[MQTT_MAXIMUM_QOS] = { FLAG, 0, 0 },
	[MQTT_USER_PROPERTY] = { PAIR, ~0u, 0 },
	[MQTT_MAXIMUM_PACKET] = { U32, IN(MQTT_CONNECT), 1 },
};

bool
mqtt_property_next(struct str *block, struct mqtt_property *p)
{
	enum encoding encoding;
	struct rd in;

	if (block->n == 0)
		return (false);
	in = rd_of(block->p, block->n);
	*p = (struct mqtt_property){ .id = rd_u8(&in) };
	encoding = p->id < MQTT_PROPERTY_IDS ? rules[p->id].encoding : UNKNOWN;
	if (encoding == PAIR)
		p->name = mqtt_rd_string(&in);
	if (encoding >= BINARY)
		p->text = mqtt_rd_string(&in);
	else
		p->number = encoding == VARINT ? mqtt_rd_varint(&in) : mqtt_rd_number(&in, encoding);
	if (encoding == UNKNOWN || in.short_ || (encoding == VARINT && p->number > MQTT_VARINT_MAX) ||
	    (encoding >= TEXT && (!mqtt_is_text(p->name) || !mqtt_is_text(p->text))))
		return (false);
	p->raw = (struct str){ block->p, block->n - rd_left(&in) };
	*block = rd_bytes(&in, rd_left(&in));
	return (true);
}

enum mqtt_code
mqtt_properties_check(struct str block, unsigned type)
{
	bool seen[MQTT_PROPERTY_IDS] = { false };
	struct mqtt_property p;

	while (mqtt_property_next(&block, &p)) {
		const struct rule *r = &rules[p.id];

		if ((r->packets & IN(type)) == 0)
			return (p.id == MQTT_SUBSCRIPTION_ID ? MQTT_PROTOCOL_ERROR : MQTT_MALFORMED);
		if (seen[p.id] || p.number < r->min || (r->encoding == FLAG && p.number > 1) ||
		    (p.id == MQTT_RESPONSE_TOPIC && mqtt_topic_fault(p.text, false) != NULL))
			return (MQTT_PROTOCOL_ERROR);
		seen[p.id] = p.id != MQTT_USER_PROPERTY;
	}
	if (block.n > 0)
		return (MQTT_MALFORMED);
	if (seen[MQTT_AUTH_METHOD])
		return (MQTT_BAD_AUTH_METHOD);
	return (seen[MQTT_AUTH_DATA] ? MQTT_PROTOCOL_ERROR : MQTT_OK);
}

bool
mqtt_property_find(struct str block, unsigned id, struct mqtt_property *p)
{
	while (mqtt_property_next(&block, p))
		if (p->id == id)
			return (true);
	return (false);
}

uint32_t
mqtt_property_number(struct str block, unsigned id, uint32_t absent)
{
	struct mqtt_property p;

	return (mqtt_property_find(block, id, &p) ? p.number : absent);
}

void
mqtt_property_write(struct wr *out, const struct mqtt_property *p)
{
	enum encoding encoding = rules[p->id].encoding;

	wr_u8(out, (uint8_t)p->id);
	if (encoding == PAIR)
		mqtt_wr_string(out, p->name);
	if (encoding >= BINARY)
		mqtt_wr_string(out, p->text);
	else if (encoding == VARINT)
		mqtt_wr_varint(out, p->number);
	else
		mqtt_wr_number(out, p->number, encoding);
}

void
mqtt_property_write_number(struct wr *out, unsigned id, uint32_t number)
{
	mqtt_property_write(out, &(struct mqtt_property){ .id = id, .number = number });
}
