#include "config.h"

#include "natsd-front/mqtt/codec/packet.h"

#include "natsd-front/mqtt/codec/topic.h"

#define CONNECT_RESERVED 0x01u
#define CONNECT_CLEAN 0x02u
#define CONNECT_WILL 0x04u
#define CONNECT_WILL_QOS 0x18u
#define CONNECT_WILL_RETAIN 0x20u
#define CONNECT_PASSWORD 0x40u
#define CONNECT_USER 0x80u

struct parse {
	struct rd in;
	struct mqtt_packet *p;
	enum mqtt_code code; /* of the first fault */
	struct err *why;
};

/* After a short read the fields are zero, and the shortage is the fault to report. */
static void
require(struct parse *s, bool holds, enum mqtt_code code, const char *why)
{
	if (holds || s->code != MQTT_OK || s->in.short_)
		return;
	s->code = code;
	(void)err_set(s->why, "%s", why);
}

static struct str
read_properties(struct parse *s, unsigned type)
{
	struct str block;
	enum mqtt_code code;

	if (!s->p->v5)
		return (STR_NONE);
	block = rd_bytes(&s->in, mqtt_rd_varint(&s->in));
	code = mqtt_properties_check(block, type);
	require(s, code != MQTT_BAD_AUTH_METHOD, code, "enhanced authentication is not supported");
	require(s, code == MQTT_OK, code, "invalid properties");
	return (block);
}

static void
read_id(struct parse *s)
{
	s->p->id = (uint16_t)mqtt_rd_number(&s->in, 2);
	require(s, s->p->id != 0, MQTT_PROTOCOL_ERROR, "packet identifier cannot be 0");
}

static void
check_topic(struct parse *s, struct str topic)
{
	const char *fault = mqtt_topic_fault(topic, false);

	require(s, fault == NULL, topic.n == 0 ? MQTT_PROTOCOL_ERROR : MQTT_BAD_TOPIC, fault);
}

/* ---- CONNECT ---- */

bool
mqtt_is_client_id(struct str id, bool v5)
{
	for (size_t i = 0; i < id.n; i++)
		if (strchr("\t\r\n\f.*>", id.p[i]) != NULL || (id.p[i] == ' ' && !v5))
			return (false);
	return (mqtt_is_text(id));
}

static unsigned
read_connect_flags(struct parse *s)
{
	unsigned flags = rd_u8(&s->in);

	require(s, (flags & CONNECT_RESERVED) == 0, MQTT_MALFORMED,
	    "connect flags reserved bit not set to 0");
	require(s, (flags & CONNECT_WILL) != 0 || (flags & (CONNECT_WILL_QOS | CONNECT_WILL_RETAIN)) == 0,
	    MQTT_MALFORMED, "if Will flag is set to 0, Will QoS and Will Retain must be 0 too");
	require(s, (flags & CONNECT_WILL_QOS) != CONNECT_WILL_QOS, MQTT_MALFORMED,
	    "if Will flag is set to 1, Will QoS can be 0, 1 or 2, got 3");
	require(s, s->p->v5 || (flags & (CONNECT_USER | CONNECT_PASSWORD)) != CONNECT_PASSWORD,
	    MQTT_MALFORMED, "password flag set but username flag is not");
	return (flags);
}

static void
read_will(struct parse *s, unsigned flags)
{
	struct mqtt_publish *will = &s->p->publish;

	will->flags = (flags & CONNECT_WILL_QOS) >> 2 | ((flags & CONNECT_WILL_RETAIN) != 0);
	will->properties = read_properties(s, MQTT_IN_WILL);
	will->topic = mqtt_rd_string(&s->in);
	check_topic(s, will->topic);
	will->payload = mqtt_rd_string(&s->in);
}

static void
parse_connect(struct parse *s)
{
	struct mqtt_connect *c = &s->p->connect;
	struct str name = mqtt_rd_string(&s->in);
	unsigned level = rd_u8(&s->in), flags;

	require(s, !str_eq(name, STR("MQIsdp")), MQTT_MALFORMED,
	    "older protocol \"MQIsdp\" not supported");
	require(s, str_eq(name, STR("MQTT")), MQTT_MALFORMED,
	    "expected connect packet with protocol name \"MQTT\"");
	s->p->v5 = s->p->v5 && level == 5 && s->code == MQTT_OK;
	require(s, level == 4 || s->p->v5, MQTT_BAD_VERSION, "unacceptable protocol version");
	flags = read_connect_flags(s);
	c->clean = (flags & CONNECT_CLEAN) != 0;
	c->keep_alive_s = (uint16_t)mqtt_rd_number(&s->in, 2);
	s->p->properties = read_properties(s, MQTT_CONNECT);
	c->client_id = mqtt_rd_string(&s->in);
	require(s, c->client_id.n > 0 || c->clean || s->p->v5, MQTT_BAD_CLIENT_ID,
	    "when client ID is empty, clean session flag must be set to 1");
	require(s, mqtt_is_client_id(c->client_id, s->p->v5), MQTT_BAD_CLIENT_ID,
	    "invalid character in client ID");
	if ((flags & CONNECT_WILL) != 0)
		read_will(s, flags);
	if ((flags & CONNECT_USER) != 0) {
		c->user = mqtt_rd_string(&s->in);
		require(s, c->user.n > 0, MQTT_BAD_USER_NAME, "empty user name not allowed");
		require(s, mqtt_is_text(c->user), MQTT_BAD_USER_NAME, "invalid utf8 for user name");
	}
	if ((flags & CONNECT_PASSWORD) != 0)
		c->password = mqtt_rd_string(&s->in);
}

/* ---- other packets ---- */

static void
parse_publish(struct parse *s)
{
	struct mqtt_publish *m = &s->p->publish;

	m->flags = s->p->flags;
	require(s, MQTT_QOS(m->flags) != 3, MQTT_MALFORMED, "QoS=3 is invalid in MQTT");
	m->topic = mqtt_rd_string(&s->in);
	if (m->topic.n > 0 || !s->p->v5)
		check_topic(s, m->topic);
	if (MQTT_QOS(m->flags) > 0)
		read_id(s);
	m->properties = read_properties(s, MQTT_PUBLISH);
	m->payload = rd_bytes(&s->in, rd_left(&s->in));
}

/* Both fields may be left out. */
static void
parse_reason(struct parse *s)
{
	if (rd_left(&s->in) > 0)
		s->p->reason = rd_u8(&s->in);
	if (rd_left(&s->in) > 0)
		s->p->properties = read_properties(s, s->p->type);
}

static void
parse_ack(struct parse *s)
{
	read_id(s);
	parse_reason(s);
}

static void
parse_filters(struct parse *s)
{
	struct mqtt_packet *p = s->p;

	read_id(s);
	p->properties = read_properties(s, p->type);
	p->filters = (struct str){ (const char *)s->in.at, rd_left(&s->in) };
	require(s, p->filters.n > 0, MQTT_PROTOCOL_ERROR, "packet must contain at least 1 topic filter");
	for (; rd_left(&s->in) > 0 && !s->in.short_; p->nfilters++) {
		struct str filter = mqtt_rd_string(&s->in);
		unsigned options = p->type == MQTT_SUBSCRIBE ? rd_u8(&s->in) : 0;

		require(s, filter.n > 0, MQTT_PROTOCOL_ERROR, "topic filter cannot be empty");
		require(s, mqtt_is_text(filter), MQTT_MALFORMED, "invalid utf8 for topic filter");
		require(s, options >> (p->v5 ? 6 : 2) == 0, MQTT_MALFORMED,
		    "reserved subscription options are set");
		require(s, MQTT_MAX_QOS(options) != 3 && options >> 4 != 3, MQTT_PROTOCOL_ERROR,
		    "subscribe QoS and retain handling must be 0, 1 or 2");
		require(s, (options & MQTT_NO_LOCAL) == 0 || !str_starts(filter, STR("$share/")),
		    MQTT_PROTOCOL_ERROR, "No Local is set on a shared subscription");
	}
}

bool
mqtt_next_filter(struct mqtt_packet *p, struct str *filter, uint8_t *options)
{
	struct rd in;

	if (p->filters.n == 0)
		return (false);
	in = rd_of(p->filters.p, p->filters.n);
	*filter = mqtt_rd_string(&in);
	*options = p->type == MQTT_SUBSCRIBE ? rd_u8(&in) : 0;
	p->filters = rd_bytes(&in, rd_left(&in));
	return (true);
}

/* ---- any packet ---- */

#define ANY UINT32_MAX

static const struct layout {
	void (*parse)(struct parse *); /* NULL: clients do not send this type */
	uint32_t flags;
	uint32_t length[2]; /* in 3.1.1 and in 5.0 */
} layouts[MQTT_TYPES] = {
	[MQTT_CONNECT] = { parse_connect, 0, { ANY, ANY } },
	[MQTT_PUBLISH] = { parse_publish, ANY, { ANY, ANY } },
	[MQTT_PUBACK] = { parse_ack, 0, { 2, ANY } },
	[MQTT_PUBREC] = { parse_ack, 0, { 2, ANY } },
	[MQTT_PUBREL] = { parse_ack, 2, { 2, ANY } },
	[MQTT_PUBCOMP] = { parse_ack, 0, { 2, ANY } },
	[MQTT_SUBSCRIBE] = { parse_filters, 2, { ANY, ANY } },
	[MQTT_UNSUBSCRIBE] = { parse_filters, 2, { ANY, ANY } },
	[MQTT_PINGREQ] = { parse_reason, 0, { 0, 0 } },
	[MQTT_DISCONNECT] = { parse_reason, 0, { 0, ANY } },
};

static enum mqtt_code
bad_field(const struct mqtt_packet *p, const char *field, size_t value, struct err *why)
{
	(void)err_set(why, "invalid %s %zu for %s packet", field, value, mqtt_type_name(p->type));
	return (MQTT_MALFORMED);
}

enum mqtt_code
mqtt_parse_head(struct str input, struct mqtt_packet *p, struct err *why)
{
	struct rd in = rd_of(input.p, input.n);
	unsigned first = rd_u8(&in);
	uint32_t length = mqtt_rd_varint(&in);
	const struct layout *l = &layouts[first >> 4];

	p->type = (enum mqtt_type)(first >> 4);
	p->flags = first & 0x0f;
	if (l->parse == NULL) {
		(void)err_set(why, "received unknown packet type %u", first >> 4);
		return (MQTT_PROTOCOL_ERROR);
	}
	if (l->flags != ANY && p->flags != l->flags)
		return (bad_field(p, "fixed header flags", p->flags, why));
	if (in.short_)
		return (MQTT_OK);
	if (length > MQTT_VARINT_MAX || (l->length[p->v5] != ANY && length != l->length[p->v5]))
		return (bad_field(p, "remaining length", length, why));
	p->head = input.n - rd_left(&in);
	p->size = p->head + length;
	return (MQTT_OK);
}

enum mqtt_code
mqtt_parse_body(struct str input, struct mqtt_packet *p, struct err *why)
{
	struct parse s = { .in = rd_of(input.p + p->head, p->size - p->head), .p = p, .why = why };

	layouts[p->type].parse(&s);
	if (s.code == MQTT_OK && rd_end(&s.in) != 0)
		return (bad_field(p, "remaining length", p->size - p->head, why));
	return (s.code);
}
