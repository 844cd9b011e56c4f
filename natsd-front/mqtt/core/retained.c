#include "config.h"

#include "natsd-front/mqtt/core/retained.h"

#include <stdlib.h>

#include "common/base/num.h"
#include "common/subject/subject.h"
#include "common/text/base64.h"
#include "common/text/header.h"
#include "natsd-front/mqtt/codec/headers.h"
#include "natsd-front/mqtt/core/env.h"
#include "natsd-front/mqtt/core/streams.h"
#include "natsd-front/mqtt/core/stream_api.h"

static int
make_headers(const struct mqtt_broker *b, const struct mqtt_message *m, struct buf *out)
{
	int rc = buf_add_str(out, STR("NATS/1.0\r\nNmqtt-RTopic:"));
	char *topic = (char *)buf_room(out, m->subject.n);

	if (topic == NULL)
		return (-1);
	out->len += mqtt_to_topic(m->subject, topic).n;
	rc |= buf_addf(out, "\r\nNmqtt-RFlags:%s%x\r\nNmqtt-ROrigin:%s\r\n",
	    m->payload.n == 0 ? "-" : "", m->flags | MQTT_RETAIN, b->node);
	if (mqtt_is_header_value(m->user))
		rc |= mqtt_header_add(out, STR("Nmqtt-RSource"), m->user);
	rc |= buf_add_str(out, m->headers);
	return (rc | buf_add_str(out, STR("\r\n")));
}

int
mqtt_retain(struct mqtt_tenant *t, const char *prefix, const struct mqtt_message *m,
    const struct mqtt_call *call)
{
	struct buf *headers = &t->broker->headers;

	headers->len = 0;
	if (make_headers(t->broker, m, headers) != 0)
		return (-1);
	mqtt_send_retained(t, &(struct mqtt_request){ str_of(prefix), m->subject,
	    .headers = buf_str(headers), .payload = m->payload }, call);
	return (0);
}

/* Passes a stored retained message to `take` if it matches the subscription.  If it is empty,
 * expired or no longer permitted, deletes it instead.  An empty message only clears its topic, but
 * can be in the stream if it was copied from a source stream. */
static void
deliver_or_delete(struct mqtt_part *p, const struct mqtt_stored *stored, mqtt_retained_fn *take,
    struct mqtt_message m)
{
	const struct str prefix = STR(MQTT_RETAINED_PREFIX);
	struct mqtt_tenant *t = p->filter->session->tenant;

	if (!str_starts(stored->subject, prefix))
		return;
	m.subject = (struct str){ stored->subject.p + prefix.n, stored->subject.n - prefix.n };
	if (m.payload.n == 0 || t->broker->env->denies(t, m.user, m.subject) ||
	    mqtt_headers_expired(m.headers, mqtt_now_ms(t)))
		mqtt_retained_delete(t, stored->seq);
	else if (m.flags <= 0x0f && MQTT_QOS(m.flags) != 3 && subject_matches(m.subject, p->subject))
		take(p, &m, stored->seq);
}

/* Reads a retained message in the JSON format of old releases of nats-server. */
static void
deliver_json(struct mqtt_part *p, const struct mqtt_stored *stored, mqtt_retained_fn *take)
{
	const struct mqtt_tenant *t = p->filter->session->tenant;
	struct json_value record = pick_document(stored->payload);
	struct str text = pick_view(pick(record, "msg"), &t->broker->scratch), user = mqtt_json_text(t, record, "source");
	uint64_t flags = mqtt_json_number(record, "flags");
	char *payload = text.n == 0 || t->broker->scratch.failed ? NULL : malloc(text.n);
	size_t n = payload == NULL ? SIZE_MAX : base64_decode_std(text, (uint8_t *)payload, text.n);

	if (n != SIZE_MAX && flags <= UINT8_MAX)
		deliver_or_delete(p, stored, take, (struct mqtt_message){ .flags = (unsigned)flags,
		    .headers = STR(""), .payload = { payload, n }, .user = user.n > 0 ? user : STR_NONE });
	free(payload);
}

void
mqtt_retained_read(struct mqtt_part *p, const struct mqtt_stored *stored, mqtt_retained_fn *take)
{
	struct str flags = STR_NONE, user = STR_NONE, name, value;
	bool has_properties = false;

	for (size_t at = 0; header_next(stored->headers, &at, &name, &value);) {
		if (str_eq(name, STR("Nmqtt-RFlags")))
			flags = flags.p == NULL ? value : flags;
		else if (str_eq(name, STR("Nmqtt-RSource")))
			user = user.p == NULL ? value : user;
		else if (!str_eq(name, STR("Nmqtt-RTopic")) && !str_eq(name, STR("Nmqtt-ROrigin")))
			has_properties = true;
	}
	if (flags.n == 0)
		deliver_json(p, stored, take);
	else if (flags.n == 1 || stored->payload.n == 0)
		deliver_or_delete(p, stored, take, (struct mqtt_message){
		    .flags = (unsigned)num_hex_digit(flags.p[0]), .payload = stored->payload,
		    .headers = has_properties ? stored->headers : STR(""), .user = user });
}

/* Deletes a message from the stream of retained messages.  The deletion is delayed: a linked
 * nats-server must first see the empty message that clears the topic, to update its cache. */
void
mqtt_retained_delete(struct mqtt_tenant *t, uint64_t seq)
{
	mqtt_delete(t, MQTT_RETAINED, seq, &(struct mqtt_call){ .delayed = true, .background = true });
}
