#include "config.h"

#include "natsd-front/mqtt/core/device.h"

#include "common/text/quote.h"

void
mqtt_write_head(struct mqtt_device *d, enum mqtt_type type, struct str fields, size_t more)
{
	uint8_t head[MQTT_HEAD_MAX];
	struct wr out = wr_of(head, sizeof(head));

	if (log_traces())
		mqtt_log(NULL, d, LOG_LVL_TRACE, "->> [%s]", mqtt_type_name(type));
	wr_u8(&out, (uint8_t)(type << 4 | (type == MQTT_PUBREL ? 2 : 0)));
	mqtt_wr_varint(&out, fields.n + more);
	mqtt_write(d, head, wr_len(&out));
	if (fields.n > 0)
		mqtt_write(d, fields.p, fields.n);
}

void
mqtt_write_ack(struct mqtt_device *d, enum mqtt_type type, uint16_t id, enum mqtt_code code)
{
	const char fields[] = { (char)(id >> 8), (char)id, (char)code };

	mqtt_write_head(d, type, (struct str){ fields, d->v5 && code != MQTT_OK ? 3 : 2 }, 0);
}

void
mqtt_write_codes(struct mqtt_device *d, enum mqtt_type type, uint16_t id, struct str codes)
{
	const char fields[] = { (char)(id >> 8), (char)id, 0 /* properties */ };

	if (!d->v5 && type == MQTT_UNSUBACK)
		codes.n = 0;
	mqtt_write_head(d, type, (struct str){ fields, d->v5 ? 3 : 2 }, codes.n);
	for (size_t i = 0; i < codes.n; i++) {
		uint8_t code = (uint8_t)codes.p[i];

		if (!d->v5 && code > MQTT_FAILED)
			code = MQTT_FAILED;
		mqtt_write(d, &code, 1);
	}
}

void
mqtt_refuse(struct mqtt_device *d, enum mqtt_code code, const char *why)
{
	if (mqtt_is_closing(d))
		return;
	d->refusal = (uint8_t)code;
	mqtt_log(NULL, d, LOG_LVL_ERROR, "%s", why);
	mqtt_close(d, MQTT_END_REFUSED);
}

bool
mqtt_fits(struct mqtt_device *d, size_t size, size_t allowance)
{
	int32_t most = mqtt_link(d).max_payload;
	struct err e;

	if (most < 0 || size <= (size_t)most + allowance)
		return (true);
	(void)err_set(&e, "maximum payload exceeded: %zu vs %d", size, most);
	mqtt_refuse(d, MQTT_TOO_LARGE, e.text);
	return (false);
}

void
mqtt_session_fail(struct mqtt_session *s, const char *what, const char *why)
{
	char id[QUOTE_TEXT_MAX], reason[QUOTE_TEXT_MAX];
	struct err e;

	(void)err_set(&e, "MQTT session %s of account \"%s\": %s: %s", quote(str_of(s->id), id),
	    s->tenant->name, what, quote(str_of(why), reason));
	if (s->device != NULL)
		mqtt_refuse(s->device, s->device->accepted ? MQTT_FAILED : MQTT_UNAVAILABLE, e.text);
	else if (!s->failed)
		mqtt_log(s->tenant, NULL, LOG_LVL_ERROR, "%s", e.text);
	if (s->device == NULL)
		s->tenant->swept = false; /* its timer is lost */
	s->failed = true;
}
