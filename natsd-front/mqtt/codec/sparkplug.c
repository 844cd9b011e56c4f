#include "config.h"

#include "natsd-front/mqtt/codec/sparkplug.h"

#include "common/subject/subject.h"
#include "natsd-front/mqtt/codec/wire.h"

#define TIMESTAMP_TAG 0x08 /* field 1, a varint */
#define TIMESTAMP_MAX 11

enum sparkplug_kind
sparkplug_kind_of(struct str subject)
{
	const struct str prefix = STR(SPARKPLUG_CERTIFICATES);
	bool certificate = str_starts(subject, prefix);
	struct str type = STR_NONE;

	if (certificate)
		subject = (struct str){ subject.p + prefix.n, subject.n - prefix.n };
	if (!str_starts(subject, STR("spBv1//0.")))
		return (SPARKPLUG_NONE);
	for (int i = 0; i < 3; i++) /* namespace, group, type; then node and optionally device */
		type = str_cut(&subject, '.');
	if (subject.n == 0 || subject_tokens(subject) > 2)
		return (SPARKPLUG_NONE);
	if (str_eq(type, STR("NBIRTH")) || str_eq(type, STR("DBIRTH")))
		return (certificate ? SPARKPLUG_CERTIFICATE : SPARKPLUG_BIRTH);
	if (!certificate && (str_eq(type, STR("NDEATH")) || str_eq(type, STR("DDEATH"))))
		return (SPARKPLUG_DEATH);
	return (SPARKPLUG_NONE);
}

static uint64_t
read_varint(struct rd *in)
{
	uint64_t value = 0;

	for (unsigned shift = 0; shift < 64; shift += 7) {
		uint8_t byte = rd_u8(in);

		value |= (uint64_t)(byte & 0x7f) << shift;
		if (byte < 0x80)
			return (value);
	}
	in->short_ = true;
	return (0);
}

/* Returns its number. */
static uint64_t
skip_field(struct rd *in)
{
	uint64_t tag = read_varint(in), type = tag & 7;

	if (type == 0)
		(void)read_varint(in);
	else if (type == 2)
		(void)rd_bytes(in, (size_t)read_varint(in));
	else
		(void)rd_bytes(in, type == 1 ? 8 : type == 5 ? 4 : SIZE_MAX);
	in->short_ |= tag >> 3 == 0 || tag >> 3 > INT32_MAX;
	return (tag >> 3);
}

struct str
sparkplug_stamp(struct str payload, uint64_t now_ms, struct buf *scratch)
{
	uint8_t *room = buf_room(scratch, payload.n + TIMESTAMP_MAX);
	struct rd in = rd_of(payload.p, payload.n);
	size_t from = payload.n, to = payload.n; /* the old timestamp */
	struct wr out;

	while (rd_left(&in) > 0 && !in.short_) {
		size_t at = payload.n - rd_left(&in);

		if (skip_field(&in) == 1) {
			from = at;
			to = payload.n - rd_left(&in);
		}
	}
	if (room == NULL || in.short_)
		return (payload);
	out = wr_of(room, payload.n + TIMESTAMP_MAX);
	wr_bytes(&out, payload.p, from);
	wr_u8(&out, TIMESTAMP_TAG);
	for (; now_ms >= 0x80; now_ms >>= 7)
		wr_u8(&out, (uint8_t)(now_ms | 0x80));
	wr_u8(&out, (uint8_t)now_ms);
	wr_bytes(&out, payload.p + to, payload.n - to);
	return (mqtt_written(&out));
}
