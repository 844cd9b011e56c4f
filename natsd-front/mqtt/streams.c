#include "config.h"

#include "natsd-front/mqtt/streams.h"

#include <stdio.h>

#include "natsd-front/mqtt/session.h"

#define ACK_WAIT_NS (30 * NS_PER_S)
#define MAX_ACK_PENDING 1024

static const struct stream {
	const char *name;
	const char *prefix; /* NULL: that of sessions */
	bool interest;	    /* otherwise it keeps one message for each subject */
	bool keeps_first;
} streams[] = {
	{ MQTT_SESSIONS, NULL, false, false },
	{ MQTT_MESSAGES, MQTT_MESSAGES_PREFIX, true, false },
	{ MQTT_STAGED, MQTT_STAGED_PREFIX, false, true },
	{ MQTT_RELEASES, "$MQTT.out.", true, false },
	{ MQTT_RETAINED, MQTT_RETAINED_PREFIX, false, false },
};

struct str
mqtt_sessions_prefix(const struct mqtt_tenant *t, char out[MQTT_SESSIONS_PREFIX_MAX])
{
	const struct options *o = mqtt_options(t);
	const char *domain = o->mqtt_js_domain[0] != '\0' ? o->mqtt_js_domain : o->js_domain;

	(void)snprintf(out, MQTT_SESSIONS_PREFIX_MAX, "$MQTT.sess.%s%s", domain,
	    domain[0] != '\0' ? "." : "");
	return (str_of(out));
}

static void
on_created(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	if (r->error != NULL && r->code != MQTT_JS_STREAM_EXISTS)
		mqtt_session_fail(call->session, streams[call->tag].name, r->error);
}

static void
on_info(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	const struct stream *s = &streams[call->tag];
	json_int_t replicas = mqtt_options(call->tenant)->mqtt_stream_replicas;
	char prefix[MQTT_SESSIONS_PREFIX_MAX];
	json_t *config;

	if (r->code != MQTT_JS_NO_STREAM) {
		on_created(call, r);
		return;
	}
	config = json_pack("{s:s, s:[s+], s:s, s:s, s:i, s:s, s:b, s:I}", "name", s->name,
	    "subjects", s->prefix != NULL ? s->prefix : mqtt_sessions_prefix(call->tenant, prefix).p, ">",
	    "storage", "file",
	    "retention", s->interest ? "interest" : "limits",
	    "max_msgs_per_subject", s->interest ? 0 : 1,
	    "discard", s->keeps_first ? "new" : "old",
	    "discard_new_per_subject", s->keeps_first,
	    "num_replicas", replicas > 0 ? replicas : 1);
	mqtt_api(call->tenant, "STREAM.CREATE.", s->name, config,
	    &(struct mqtt_call){ .done = on_created, .session = call->session, .tag = call->tag });
}

void
mqtt_streams_ensure(struct mqtt_session *s)
{
	for (size_t i = 0; i < sizeof(streams) / sizeof(streams[0]); i++)
		mqtt_api(s->tenant, "STREAM.INFO.", streams[i].name, json_object(),
		    &(struct mqtt_call){ .done = on_info, .session = s, .tag = i });
}

size_t
mqtt_max_ack_pending(const struct mqtt_tenant *t)
{
	int64_t n = mqtt_options(t)->mqtt_max_ack_pending;

	return (n > 0 ? (size_t)n : MAX_ACK_PENDING);
}

json_t *
mqtt_consumer_config(const struct mqtt_tenant *t, const struct mqtt_consumer *c, const char *prefix,
    struct str subject, bool shared)
{
	const struct options *o = mqtt_options(t);

	return (json_pack("{s:s, s:s, s:s, s:I, s:s+%, s:s, s:I, s:s, s:s*, s:I, s:b}",
	    "durable_name", c->name,
	    "deliver_policy", "new",
	    "ack_policy", "explicit",
	    "ack_wait", (json_int_t)(o->mqtt_ack_wait > 0 ? o->mqtt_ack_wait : ACK_WAIT_NS),
	    "filter_subject", prefix, subject.p, subject.n,
	    "replay_policy", "instant",
	    "max_ack_pending", (json_int_t)mqtt_max_ack_pending(t),
	    "deliver_subject", c->deliver_subject,
	    "deliver_group", shared ? c->name : NULL,
	    "inactive_threshold", (json_int_t)o->mqtt_consumer_inactive_threshold,
	    "mem_storage", o->mqtt_consumer_memory_storage));
}

void
mqtt_consumer_create(struct mqtt_tenant *t, const char *stream, const struct mqtt_consumer *c,
    json_t *config, const struct mqtt_call *call)
{
	char name[2 * MQTT_NAME_MAX];

	(void)snprintf(name, sizeof(name), "%s.%s", stream, c->name);
	mqtt_api(t, "CONSUMER.DURABLE.CREATE.", name,
	    json_pack("{s:s, s:o, s:s}", "stream_name", stream, "config", config, "action", "create"),
	    call);
}
