#include "config.h"

#include "natsd-front/mqtt/codec/headers.h"

#include <inttypes.h>

#include "common/base/num.h"
#include "common/text/base64.h"
#include "common/text/header.h"
#include "natsd-front/mqtt/codec/topic.h"

#define CONTENT_TYPE STR("Content-Type")
#define RESPONSE STR("Nmqtt-Response")
#define CORRELATION STR("Nmqtt-Correlation")
#define EXPIRES STR("Nmqtt-Expires")
#define ENCODED STR("Nmqtt-Property")
#define MS_PER_S 1000

static bool
is_reserved(struct str name)
{
	struct str prefix = str_cut(&name, '-');

	return (name.p != NULL &&
	    (str_eq_fold(prefix, STR("Nats")) || str_eq_fold(prefix, STR("Nmqtt"))));
}

/* ---- to headers ---- */

static bool
is_header_name(struct str name)
{
	for (size_t i = 0; i < name.n; i++)
		if (name.p[i] <= ' ' || name.p[i] > '~' || strchr("\"(),/:;<=>?@[\\]{}", name.p[i]) != NULL)
			return (false);
	return (name.n > 0 && !is_reserved(name) && !str_eq(name, CONTENT_TYPE));
}

bool
mqtt_is_header_value(struct str value)
{
	for (size_t i = 0; i < value.n; i++)
		if ((uint8_t)value.p[i] < ' ' || value.p[i] == 0x7f)
			return (false);
	return (value.n > 0 && value.p[0] != ' ' && value.p[value.n - 1] != ' ');
}

int
mqtt_header_add(struct buf *lines, struct str name, struct str value)
{
	return (buf_addf(lines, STR_FMT ":" STR_FMT "\r\n", STR_ARG(name), STR_ARG(value)));
}

static int
add_base64(struct buf *lines, struct str name, struct str bytes)
{
	if (buf_addf(lines, STR_FMT ":", STR_ARG(name)) != 0 ||
	    buf_room(lines, BASE64_STD_TEXT(bytes.n)) == NULL)
		return (-1);
	lines->len += base64_encode_std((char *)lines->data + lines->len, bytes);
	return (buf_add_str(lines, STR("\r\n")));
}

static int
add_property(struct buf *lines, const struct mqtt_property *p, int64_t now_ms)
{
	bool plain = mqtt_is_header_value(p->text);

	if (p->id == MQTT_TOPIC_ALIAS || p->id == MQTT_WILL_DELAY)
		return (0);
	if (p->id == MQTT_MESSAGE_EXPIRY)
		return (buf_addf(lines, "%s:%" PRId64 "\r\n", EXPIRES.p,
		    now_ms + (int64_t)p->number * MS_PER_S));
	if (p->id == MQTT_CORRELATION_DATA && p->text.n > 0)
		return (add_base64(lines, CORRELATION, p->text));
	if (p->id == MQTT_RESPONSE_TOPIC && plain)
		return (mqtt_header_add(lines, RESPONSE, p->text));
	if (p->id == MQTT_CONTENT_TYPE && plain)
		return (mqtt_header_add(lines, CONTENT_TYPE, p->text));
	if (p->id == MQTT_USER_PROPERTY && plain && is_header_name(p->name))
		return (mqtt_header_add(lines, p->name, p->text));
	return (add_base64(lines, ENCODED, p->raw));
}

int
mqtt_properties_to_headers(struct str block, int64_t now_ms, struct buf *lines)
{
	struct mqtt_property p;

	while (mqtt_property_next(&block, &p))
		if (add_property(lines, &p, now_ms) != 0)
			return (-1);
	return (0);
}

/* ---- from headers ---- */

static bool
decode(struct str *text, char *scratch)
{
	*text = (struct str){ scratch, base64_decode_std(*text, (uint8_t *)scratch, text->n) };
	return (text->n != SIZE_MAX);
}

static bool
seconds_left(struct str expires, int64_t now_ms, uint32_t *left)
{
	int64_t at_ms;

	if (num_parse_i64(expires, now_ms, now_ms + (int64_t)UINT32_MAX * MS_PER_S, &at_ms) != 0)
		return (false);
	*left = (uint32_t)((at_ms - now_ms + MS_PER_S - 1) / MS_PER_S);
	return (true);
}

static bool
property_of(struct str name, struct str value, int64_t now_ms, struct mqtt_property *p,
    char *scratch)
{
	*p = (struct mqtt_property){ .id = MQTT_USER_PROPERTY, .name = name, .text = value };
	if (str_eq(name, ENCODED))
		return (decode(&value, scratch) && mqtt_properties_check(value, MQTT_PUBLISH) == MQTT_OK &&
		    mqtt_property_next(&value, p) && p->id != MQTT_TOPIC_ALIAS);
	if (str_eq(name, EXPIRES)) {
		p->id = MQTT_MESSAGE_EXPIRY;
		return (seconds_left(value, now_ms, &p->number));
	}
	if (str_eq(name, CORRELATION)) {
		p->id = MQTT_CORRELATION_DATA;
		return (decode(&p->text, scratch) && p->text.n <= UINT16_MAX);
	}
	if (str_eq(name, RESPONSE)) {
		p->id = MQTT_RESPONSE_TOPIC;
		return (mqtt_topic_fault(value, false) == NULL);
	}
	if (str_eq(name, CONTENT_TYPE))
		p->id = MQTT_CONTENT_TYPE;
	return (!is_reserved(name) && mqtt_is_text(name) && mqtt_is_text(value));
}

/* The reply subject wins over Nmqtt-Response, since an import may have replaced it. */
void
mqtt_headers_to_properties(struct str headers, struct str reply, int64_t now_ms, struct wr *out,
    char *scratch)
{
	struct mqtt_property p = { .id = MQTT_RESPONSE_TOPIC, .text = mqtt_to_topic(reply, scratch) };
	bool seen[MQTT_PROPERTY_IDS] = { false };
	struct str name, value;
	size_t at = 0;

	if (mqtt_topic_fault(p.text, false) == NULL) {
		mqtt_property_write(out, &p);
		seen[p.id] = true;
	}
	while (header_next(headers, &at, &name, &value)) {
		if (!property_of(name, value, now_ms, &p, scratch) || seen[p.id])
			continue;
		mqtt_property_write(out, &p);
		seen[p.id] = p.id != MQTT_USER_PROPERTY;
	}
}

int64_t
mqtt_headers_expiry(struct str headers)
{
	int64_t ms;

	return (num_parse_i64(header_get(headers, EXPIRES), 0, INT64_MAX, &ms) == 0 ? ms : INT64_MAX);
}

bool
mqtt_headers_expired(struct str headers, int64_t now_ms)
{
	return (mqtt_headers_expiry(headers) < now_ms);
}

/* The value is the QoS, then optionally all flags as a hexadecimal digit. */
unsigned
mqtt_headers_flags(struct str headers)
{
	struct str value = str_eq(MQTT_PLAIN_HEADERS, headers) ? STR_NONE :
	    header_get(headers, STR("Nmqtt-Pub"));
	int flags = value.n > 1 ? num_hex_digit(value.p[1]) : 0;

	if (value.n == 0 || value.p[0] < '0' || value.p[0] > '2')
		return (0);
	return ((unsigned)(value.p[0] - '0') << 1 | (flags > 0 ? (unsigned)flags & MQTT_RETAIN : 0));
}
