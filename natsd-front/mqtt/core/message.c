#include "config.h"

#include "natsd-front/mqtt/core/message.h"

#include "common/text/header.h"
#include "natsd-front/mqtt/codec/headers.h"
#include "natsd-front/mqtt/codec/sparkplug.h"
#include "natsd-front/mqtt/core/device.h"
#include "natsd-front/mqtt/core/env.h"

/* Most bytes that a PUBLISH needs for its topic length (2), packet identifier (2) and property
 * length (4). */
#define FIELDS_MAX 8u

bool
mqtt_part_wants(const struct mqtt_part *p, const struct mqtt_message *m)
{
	const struct mqtt_session *s = p->filter->session;
	struct mqtt_broker *b = s->tenant->broker;

	/* A leading wildcard does not match "$..." */
	if (p->live == NULL || (str_starts(m->subject, STR("$")) && p->subject.p[0] != '$'))
		return (false);
	if (!mqtt_permits(s->device, MQTT_MAY_RECEIVE, m->subject)) {
		b->env->count(b, s->device, MQTT_COUNT_DENIED, m->subject, m->payload.n);
		return (false);
	}
	if (m->headers.n <= MQTT_PLAIN_HEADERS.n)
		return (true);
	if ((p->filter->options & MQTT_NO_LOCAL) != 0 &&
	    str_eq(header_get(m->headers, STR("Nmqtt-Client")), str_of(s->hash)))
		return (false);
	return (!mqtt_headers_expired(m->headers, mqtt_now_ms(s->tenant)));
}

/* Encodes the MQTT 5 properties of an outgoing message, in the broker's buffer.  STR_NONE: no
 * memory. */
static struct str
properties_of(const struct mqtt_filter *f, const struct mqtt_message *m)
{
	struct mqtt_tenant *t = f->session->tenant;
	size_t size = MQTT_PROPERTIES_ROOM(m->headers.n, m->reply.n);
	uint8_t *room = buf_room(&t->broker->properties, 2 * size);
	struct wr out;

	if (room == NULL)
		return (STR_NONE);
	out = wr_of(room, size);
	if (f->identifier != 0)
		mqtt_property_write_number(&out, MQTT_SUBSCRIPTION_ID, f->identifier);
	mqtt_headers_to_properties(m->headers, m->reply, mqtt_now_ms(t), &out, (char *)room + size);
	return (mqtt_written(&out));
}

/* Completes a PUBLISH packet: writes the MQTT fixed header into the room before the encoded `body`,
 * and points `e` at the whole packet.  This is done last, since the header holds the body's
 * length. */
static bool
add_head(const struct wr *body, unsigned flags, struct mqtt_encoded *e)
{
	uint8_t head[MQTT_HEAD_MAX];
	struct wr out = wr_of(head, sizeof(head));

	wr_u8(&out, (uint8_t)(MQTT_PUBLISH << 4 | flags));
	mqtt_wr_varint(&out, wr_len(body));
	e->data = memcpy(body->start - wr_len(&out), head, wr_len(&out));
	e->size = wr_len(&out) + wr_len(body);
	e->id_at += wr_len(&out);
	return (wr_end(&out) == 0);
}

bool
mqtt_encode(const struct mqtt_filter *f, const struct mqtt_message *m, struct mqtt_encoded *e)
{
	struct mqtt_device *d = f->session->device;
	struct mqtt_tenant *t = f->session->tenant;
	enum sparkplug_kind sparkplug = sparkplug_kind_of(m->subject);
	struct str properties = d->v5 ? properties_of(f, m) : STR(""), topic;
	struct str payload = sparkplug != SPARKPLUG_DEATH ? m->payload :
	    sparkplug_stamp(m->payload, (uint64_t)mqtt_now_ms(t), &t->broker->stamped);
	size_t most = FIELDS_MAX + m->subject.n + properties.n + payload.n;
	uint8_t *room = buf_room(&t->broker->packet, MQTT_HEAD_MAX + most);
	struct wr body;

	if (room == NULL || properties.p == NULL) {
		mqtt_close_no_memory(d, "its output");
		return (false);
	}
	body = wr_of(room + MQTT_HEAD_MAX, most);
	topic = mqtt_to_topic(m->subject, (char *)body.at + 2);
	mqtt_wr_number(&body, (uint32_t)topic.n, 2);
	body.at += topic.n;
	e->id_at = wr_len(&body);
	if (MQTT_QOS(m->flags) > 0)
		wr_u16(&body, 0);
	if (d->v5)
		mqtt_wr_varint(&body, properties.n);
	wr_bytes(&body, properties.p, properties.n);
	wr_bytes(&body, payload.p, payload.n);
	if (mqtt_topic_fault(topic, false) == NULL &&
	    add_head(&body, m->flags | (sparkplug == SPARKPLUG_CERTIFICATE), e) &&
	    e->size <= d->packet_max)
		return (true);
	t->broker->env->count(t->broker, d, MQTT_COUNT_UNFIT, m->subject, m->payload.n);
	return (false);
}

struct str
mqtt_encoded_topic(const struct mqtt_encoded *e)
{
	struct rd in = rd_of(e->data + 1, e->size - 1);

	(void)mqtt_rd_varint(&in);
	return (mqtt_rd_string(&in));
}

struct str
mqtt_encoded_response(const struct mqtt_encoded *e)
{
	size_t at = e->id_at + (MQTT_QOS(e->data[0]) > 0 ? 2 : 0);
	struct rd in = rd_of(e->data + at, e->size - at);
	struct mqtt_property found;

	return (mqtt_property_find(rd_bytes(&in, mqtt_rd_varint(&in)), MQTT_RESPONSE_TOPIC, &found) ? found.text : STR_NONE);
}

void
mqtt_set_expiry(const struct mqtt_encoded *e, uint32_t seconds)
{
	struct rd in = rd_of(e->data + e->id_at + 2, e->size - e->id_at - 2);
	struct mqtt_property old;
	struct wr out;

	if (!mqtt_property_find(rd_bytes(&in, mqtt_rd_varint(&in)), MQTT_MESSAGE_EXPIRY, &old))
		return;
	out = wr_of(e->data + (old.raw.p - (const char *)e->data), old.raw.n);
	mqtt_property_write_number(&out, MQTT_MESSAGE_EXPIRY, seconds);
}
