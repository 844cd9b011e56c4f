/* Has JetStream redeliver an MQTT session's unacknowledged messages, by sending NAKs for them.  In
 * this file's requests (struct mqtt_call), `context` holds the CONSUMER.INFO reply, and `tag` is
 * the number of lookups of the consumer's next message that are still allowed. */
#include "config.h"

#include "natsd-front/mqtt/core/device.h"
#include "natsd-front/mqtt/core/recall.h"

#include <inttypes.h>
#include <stdio.h>

#include "natsd-front/mqtt/core/streams.h"
#include "natsd-front/mqtt/core/stream_api.h"

/* To get unacknowledged messages redelivered, this many consecutive stream sequences get a NAK.
 * Then the consumer's next message is looked up, to skip gaps. */
#define SPAN 32u

static void recall_from(struct mqtt_session *, struct mqtt_context *info, uint64_t seq, uint64_t searches);

static uint64_t
position(struct json_value info, const char *which, const char *key)
{
	return (mqtt_json_number(pick(info, which), key));
}

/* Takes the sequence of the consumer's next message, and goes on sending NAKs from there.  An error
 * is ignored: JetStream redelivers the remaining messages anyway after ack_wait. */
static void
on_found(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	uint64_t seq = mqtt_json_number(pick(r->json, "message"), "seq");

	if (seq != 0 && call->session->device != NULL)
		recall_from(call->session, call->context, seq, call->tag);
}

static void
recall_from(struct mqtt_session *s, struct mqtt_context *context, uint64_t seq, uint64_t searches)
{
	struct json_value info = context->json;
	struct str filter = mqtt_json_text(s->tenant, pick(info, "config"), "filter_subject");
	struct str name = mqtt_json_text(s->tenant, info, "name");
	uint64_t last = position(info, "delivered", "stream_seq"), number = position(info, "delivered", "consumer_seq");
	const char *stream = str_starts(filter, STR(MQTT_RELEASES_PREFIX)) ? MQTT_RELEASES : MQTT_MESSAGES;
	const struct mqtt_call confirmed = { .session = s, .confirms = true, .repeatable = true };
	char subject[MQTT_NAME_MAX + 80];

	for (uint64_t end = seq + SPAN; seq < end && seq <= last; seq++) {
		(void)snprintf(subject, sizeof(subject),
		    "$JS.ACK.%s." STR_FMT ".1.%" PRIu64 ".%" PRIu64 ".0.0", stream, STR_ARG(name),
		    seq, number);
		mqtt_send(s->tenant,
		    &(struct mqtt_request){ .subject = str_of(subject), .payload = STR("-NAK") },
		    seq + 1 == end || seq == last ? &confirmed : NULL);
	}
	if (seq <= last && searches > 0 && filter.n > 0)
		mqtt_get_next(s->tenant, stream, filter.p, seq, &(struct mqtt_call){
		    .done = on_found, .session = s, .context = context, .tag = searches - 1 });
}

/*
 * Has JetStream redeliver a consumer's unacknowledged messages, by looking up all that may be
 * pending and sending a NAK for each.  The lookups are limited, since the stream may hold many
 * acknowledged messages that only other consumers still need.
 */
void
mqtt_recall(struct mqtt_session *s, struct json_value info)
{
	struct mqtt_context *context = mqtt_context_new(info.text);

	if (context == NULL)
		mqtt_session_fail(s, "restoring a consumer", "out of memory");
	else
		recall_from(s, context, position(info, "ack_floor", "stream_seq") + 1,
		    2 * mqtt_json_number(info, "num_ack_pending") + SPAN);
	mqtt_context_release(context);
}
