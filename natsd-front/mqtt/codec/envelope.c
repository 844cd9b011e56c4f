#include "config.h"

#include "natsd-front/mqtt/codec/envelope.h"

#include "common/base/num.h"
#include "common/subject/subject.h"
#include "common/text/header.h"
#include "natsd-front/mqtt/codec/headers.h"

#define ROUTE_HEADER STR("Nmqtt-Relay")
#define SIZE_HEADER STR("Nmqtt-Headers")
#define REPLY_HEADER STR("Nmqtt-Reply")

int
mqtt_envelope_headers(struct buf *out, struct str route, uint32_t header_bytes, struct str reply)
{
	char digits[24];
	struct str size = { digits, num_put_u64(digits, header_bytes) };

	if (buf_add_str(out, STR("NATS/1.0\r\n")) != 0 || mqtt_header_add(out, ROUTE_HEADER, route) != 0 ||
	    mqtt_header_add(out, SIZE_HEADER, size) != 0 ||
	    (mqtt_is_header_value(reply) && mqtt_header_add(out, REPLY_HEADER, reply) != 0))
		return (-1);
	return (buf_add_str(out, STR("\r\n")));
}

/* Every stop copies the message, so a route that goes round would keep the servers busy. */
static bool
leads_away(struct str route, struct str own_stop)
{
	if (route.n > 0 && !mqtt_is_header_value(route))
		return (false);
	for (unsigned stops = 1; route.n > 0; stops++)
		if (stops == MQTT_ENVELOPE_STOPS_MAX || str_eq(str_cut(&route, ' '), own_stop))
			return (false);
	return (true);
}

bool
mqtt_envelope_open(const struct msg *wrapper, struct str prefix, struct str own_stop, struct msg *m,
    struct str *route)
{
	struct str headers = { wrapper->body.p, wrapper->hdr };
	uint64_t size;

	*route = header_get(headers, ROUTE_HEADER);
	if (!str_eq(str_cut(route, ' '), own_stop) || !leads_away(*route, own_stop) ||
	    !str_starts(wrapper->subject, prefix) ||
	    num_parse_u64(header_get(headers, SIZE_HEADER), 0, wrapper->body.n - headers.n, &size) != 0)
		return (false);
	*m = (struct msg){ .hdr = (uint32_t)size, .reply = header_get(headers, REPLY_HEADER),
		.subject = { wrapper->subject.p + prefix.n, wrapper->subject.n - prefix.n },
		.body = { headers.p + headers.n, wrapper->body.n - headers.n } };
	return (m->reply.n == 0 || (mqtt_is_header_value(m->reply) && subject_valid(m->reply)));
}
