/* The context of each call is the consumer's info, and its tag the searches that are left. */
#include "config.h"

#include "natsd-front/mqtt/core/recall.h"

#include <inttypes.h>
#include <stdio.h>

#include "natsd-front/mqtt/core/streams.h"

#define SPAN 32u /* sequences that get a NAK before the consumer's next message is looked up */

static void recall_from(struct mqtt_session *, json_t *info, uint64_t seq, uint64_t searches);

static uint64_t
position(const json_t *info, const char *which, const char *key)
{
	return (mqtt_json_number(json_object_get(info, which), key));
}

static const char *
stream_of(const json_t *info)
{
	struct str filter = mqtt_json_text(json_object_get(info, "config"), "filter_subject");

	return (str_starts(filter, STR(MQTT_RELEASES_PREFIX)) ? MQTT_RELEASES : MQTT_MESSAGES);
}

/* After an error, JetStream repeats the rest when ack_wait is over. */
static void
on_found(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	uint64_t seq = mqtt_json_number(json_object_get(r->json, "message"), "seq");

	if (seq != 0 && call->session->device != NULL)
		recall_from(call->session, call->context, seq, call->tag);
}

static void
recall_from(struct mqtt_session *s, json_t *info, uint64_t seq, uint64_t searches)
{
	struct str filter = mqtt_json_text(json_object_get(info, "config"), "filter_subject");
	struct str name = mqtt_json_text(info, "name");
	uint64_t last = position(info, "delivered", "stream_seq");
	const struct mqtt_call confirmed = { .session = s, .confirms = true, .repeatable = true };
	char subject[MQTT_NAME_MAX + 80];

	for (uint64_t end = seq + SPAN; seq < end && seq <= last; seq++) {
		(void)snprintf(subject, sizeof(subject),
		    "$JS.ACK.%s." STR_FMT ".1.%" PRIu64 ".%" PRIu64 ".0.0", stream_of(info), STR_ARG(name),
		    seq, position(info, "delivered", "consumer_seq"));
		mqtt_send(s->tenant,
		    &(struct mqtt_request){ .subject = str_of(subject), .payload = STR("-NAK") },
		    seq + 1 == end || seq == last ? &confirmed : NULL);
	}
	if (seq <= last && searches > 0 && filter.n > 0)
		mqtt_get_next(s->tenant, stream_of(info), filter.p, seq, &(struct mqtt_call){
		    .done = on_found, .session = s, .context = info, .tag = searches - 1 });
}

/* Other consumers may keep messages that this one has finished, so the searches are limited. */
void
mqtt_recall(struct mqtt_session *s, json_t *info)
{
	recall_from(s, info, position(info, "ack_floor", "stream_seq") + 1,
	    2 * mqtt_json_number(info, "num_ack_pending") + SPAN);
}
