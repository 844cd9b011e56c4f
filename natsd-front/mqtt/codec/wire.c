#include "config.h"

#include "natsd-front/mqtt/codec/wire.h"

#include "common/text/utf8.h"

uint32_t
mqtt_rd_varint(struct rd *in)
{
	uint32_t value = 0;

	for (unsigned shift = 0; shift < 28; shift += 7) {
		uint8_t byte = rd_u8(in);

		value |= (uint32_t)(byte & 0x7f) << shift;
		if (byte < 0x80)
			return (value);
	}
	return (UINT32_MAX);
}

uint32_t
mqtt_rd_number(struct rd *in, unsigned bytes)
{
	uint32_t value = 0;

	for (; bytes > 0; bytes--)
		value = value << 8 | rd_u8(in);
	return (value);
}

struct str
mqtt_rd_string(struct rd *in)
{
	return (rd_bytes(in, mqtt_rd_number(in, 2)));
}

void
mqtt_wr_varint(struct wr *out, size_t value)
{
	out->full |= value > MQTT_VARINT_MAX;
	for (; value >= 0x80; value >>= 7)
		wr_u8(out, (uint8_t)(value | 0x80));
	wr_u8(out, (uint8_t)value);
}

void
mqtt_wr_number(struct wr *out, uint32_t value, unsigned bytes)
{
	for (; bytes > 0; bytes--)
		wr_u8(out, (uint8_t)(value >> 8 * (bytes - 1)));
}

void
mqtt_wr_string(struct wr *out, struct str s)
{
	out->full |= s.n > UINT16_MAX;
	mqtt_wr_number(out, (uint32_t)s.n, 2);
	wr_bytes(out, s.p, s.n);
}

bool
mqtt_is_text(struct str s)
{
	const uint8_t *p = (const uint8_t *)s.p;

	for (size_t i = 0, n; i < s.n; i += n) {
		n = p[i] < 0x80 ? p[i] != 0 : utf8_rune(p + i, s.n - i);
		if (n == 0)
			return (false);
	}
	return (s.n <= UINT16_MAX);
}

const char *
mqtt_type_name(enum mqtt_type type)
{
	static const char *const names[MQTT_TYPES] = { "reserved", "CONNECT", "CONNACK", "PUBLISH",
		"PUBACK", "PUBREC", "PUBREL", "PUBCOMP", "SUBSCRIBE", "SUBACK", "UNSUBSCRIBE",
		"UNSUBACK", "PINGREQ", "PINGRESP", "DISCONNECT", "AUTH" };

	return (names[type]);
}
