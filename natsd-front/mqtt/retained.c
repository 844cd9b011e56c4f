#include "config.h"

#include "natsd-front/mqtt/retained.h"

#include <stdlib.h>

#include "common/base/num.h"
#include "common/subject/subject.h"
#include "common/text/header.h"
#include "natsd-front/auth/permit.h"
#include "natsd-front/mqtt/flight.h"
#include "natsd-front/mqtt/headers.h"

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
	mqtt_send(t, &(struct mqtt_request){ str_of(prefix), m->subject,
	    .headers = buf_str(headers), .payload = m->payload }, call);
	return (0);
}

/* Its publisher is a configured user who has lost the permission since. */
static bool
is_revoked(const struct mqtt_tenant *t, const struct mqtt_message *m)
{
	const struct settings *s = t->agent.worker->settings;
	const struct auth_user *u = auth_table_user(s->auth, m->user);

	return (u != NULL && u->permit != NULL &&
	    s->accounts[u->said->account].account == t->agent.account &&
	    !permit_publish(u->permit, m->subject));
}

static void
deliver_stored(const struct mqtt_part *p, const struct mqtt_stored *stored)
{
	const struct str prefix = STR(MQTT_RETAINED_PREFIX);
	struct mqtt_tenant *t = p->filter->session->tenant;
	struct str flags = header_get(stored->headers, STR("Nmqtt-RFlags"));
	struct mqtt_message m = { .headers = stored->headers, .payload = stored->payload,
		.user = header_get(stored->headers, STR("Nmqtt-RSource")) };

	if (!str_starts(stored->subject, prefix) || flags.n != 1 || num_hex_digit(flags.p[0]) < 0)
		return;
	m.flags = (unsigned)num_hex_digit(flags.p[0]);
	m.subject = (struct str){ stored->subject.p + prefix.n, stored->subject.n - prefix.n };
	if (is_revoked(t, &m) || mqtt_headers_expired(m.headers, mqtt_now_ms(t)))
		mqtt_delete(t, MQTT_RETAINED, stored->seq, NULL);
	else if (MQTT_QOS(m.flags) != 3 && m.payload.n > 0 && subject_matches(m.subject, p->subject))
		mqtt_take_retained(p, &m);
}

void
mqtt_retained_deliver(const struct mqtt_part *p, const struct mqtt_reply *r)
{
	struct mqtt_stored stored;

	if (mqtt_stored_of(r, &stored) != 0)
		return;
	deliver_stored(p, &stored);
	free(stored.memory);
}
