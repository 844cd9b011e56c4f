/*
 * MQTT packets of both versions, and the conversions behind them.  The input also serves as a NATS
 * header block, as a relayed message and as a Sparkplug payload.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "natsd-front/mqtt/codec/envelope.h"
#include "natsd-front/mqtt/codec/headers.h"
#include "natsd-front/mqtt/codec/packet.h"
#include "natsd-front/mqtt/codec/sparkplug.h"
#include "natsd-front/mqtt/codec/topic.h"
#include "tests/fuzz/fuzz.h"

#define NOW_MS 1700000000000
#define INPUT_MAX 20000u
#define HEADERS_MAX (16 * INPUT_MAX)

static void
must(bool holds)
{
	if (!holds)
		abort();
}

/* Any headers give valid properties. */
static struct str
properties_of(struct str headers)
{
	static char block[MQTT_PROPERTIES_ROOM(HEADERS_MAX, 0)], scratch[sizeof(block)];
	struct wr out = wr_of(block, MQTT_PROPERTIES_ROOM(headers.n, 0));

	mqtt_headers_to_properties(headers, STR_NONE, NOW_MS, &out, scratch);
	must(wr_end(&out) == 0 && mqtt_properties_check(mqtt_written(&out), MQTT_PUBLISH) == MQTT_OK);
	return (mqtt_written(&out));
}

/* Topic and properties survive the way through NATS. */
static void
round_trip(const struct mqtt_publish *m)
{
	static char subject[MQTT_SUBJECT_MAX], topic[MQTT_SUBJECT_MAX];
	struct buf headers = BUF_INIT((size_t)HEADERS_MAX);
	struct mqtt_property alias;

	must(str_eq(m->topic, mqtt_to_topic(mqtt_to_subject(m->topic, subject), topic)));
	must(buf_add_str(&headers, STR("NATS/1.0\r\n")) == 0 &&
	    mqtt_properties_to_headers(m->properties, NOW_MS, &headers) == 0 &&
	    buf_add_str(&headers, STR("\r\n")) == 0);
	must(str_eq(properties_of(buf_str(&headers)), m->properties) ||
	    mqtt_property_find(m->properties, MQTT_TOPIC_ALIAS, &alias));
	buf_free(&headers);
}

static void
parse(struct str input, bool v5)
{
	struct mqtt_packet p = { .v5 = v5 };
	struct str filter;
	uint8_t options;
	struct err why;

	if (mqtt_parse_head(input, &p, &why) != MQTT_OK || p.size == 0 || p.size > input.n ||
	    mqtt_parse_body(input, &p, &why) != MQTT_OK)
		return;
	if (p.type == MQTT_PUBLISH)
		round_trip(&p.publish);
	while (mqtt_next_filter(&p, &filter, &options))
		p.nfilters--;
	must(p.nfilters == 0);
}

static bool
open_envelope(struct str bytes, size_t header_bytes, struct msg *m, struct str *route)
{
	struct msg wrapper = { .subject = STR("relay.jobs"), .body = bytes, .hdr = (uint32_t)header_bytes };

	return (mqtt_envelope_open(&wrapper, STR("relay."), STR("here"), m, route));
}

/* An envelope that opens can be made again, and gives the same message. */
static void
relay(struct str input)
{
	const char *end = memmem(input.p, input.n, "\r\n\r\n", 4);
	struct buf stops = BUF_INIT((size_t)HEADERS_MAX), again = BUF_INIT((size_t)HEADERS_MAX);
	struct str route, same_route;
	struct msg m, same;

	if (!open_envelope(input, end == NULL ? input.n : (size_t)(end + 4 - input.p), &m, &route))
		return;
	must(m.hdr <= m.body.n && str_eq(m.subject, STR("jobs")));
	(void)properties_of((struct str){ m.body.p, m.hdr });
	must(buf_addf(&stops, "here%s" STR_FMT, route.n > 0 ? " " : "", STR_ARG(route)) == 0 &&
	    mqtt_envelope_headers(&again, buf_str(&stops), m.hdr, m.reply) == 0 &&
	    buf_add_str(&again, m.body) == 0);
	must(open_envelope(buf_str(&again), again.len - m.body.n, &same, &same_route));
	must(same.hdr == m.hdr && str_eq(same.body, m.body) && str_eq(same.reply, m.reply) &&
	    str_eq(same_route, route));
	buf_free(&stops);
	buf_free(&again);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct str input = { (const char *)data, size };
	struct buf scratch = BUF_INIT((size_t)HEADERS_MAX);

	if (size == 0 || size > INPUT_MAX)
		return (0);
	parse(input, false);
	parse(input, true);
	(void)properties_of(input);
	relay(input);
	(void)sparkplug_kind_of(input);
	must(sparkplug_stamp(input, NOW_MS, &scratch).n > 0);
	buf_free(&scratch);
	return (0);
}
