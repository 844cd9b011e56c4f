#include "config.h"

#include "natsd-front/mqtt/core/streams.h"

#include <stdio.h>

#include "natsd-front/mqtt/core/domain.h"
#include "natsd-front/mqtt/core/env.h"
#include "natsd-front/mqtt/core/stream_api.h"

#define ACK_WAIT_NS (30 * NS_PER_S)
#define MAX_ACK_PENDING 1024

struct str
mqtt_sessions_prefix(const struct mqtt_tenant *t, char out[MQTT_SESSIONS_PREFIX_MAX])
{
	struct str domain = mqtt_sessions_domain(t);

	(void)snprintf(out, MQTT_SESSIONS_PREFIX_MAX, "$MQTT.sess." STR_FMT "%s", STR_ARG(domain),
	    domain.n > 0 ? "." : "");
	return (str_of(out));
}

void
mqtt_sessions_get(struct mqtt_tenant *t, const char *hash, const char *suffix,
    const struct mqtt_call *call)
{
	char subject[MQTT_SESSIONS_PREFIX_MAX + MQTT_NAME_MAX];

	(void)snprintf(subject + mqtt_sessions_prefix(t, subject).n, MQTT_NAME_MAX, "%s%s", hash, suffix);
	mqtt_get_last(t, MQTT_SESSIONS, STR(""), mqtt_tenant_map(t, str_of(subject)), call);
}

struct str
mqtt_staged_owner(const struct mqtt_session *s, char out[MQTT_SUBJECT_MAX])
{
	bool is_token = strchr(s->id, ' ') == NULL;

	(void)snprintf(out, MQTT_SUBJECT_MAX, "%s%s", is_token ? s->id : s->hash, is_token ? "" : ".hash");
	return (str_of(out));
}

size_t
mqtt_max_ack_pending(const struct mqtt_tenant *t)
{
	int64_t n = mqtt_options(t)->mqtt_max_ack_pending;

	return (n > 0 ? (size_t)n : MAX_ACK_PENDING);
}

void
mqtt_consumer_init(const struct mqtt_tenant *t, struct mqtt_consumer *c)
{
	int64_t ns = mqtt_options(t)->mqtt_ack_wait;

	c->ack_wait_ns = ns > 0 ? ns : ACK_WAIT_NS;
	c->max_ack_pending = (uint16_t)mqtt_max_ack_pending(t);
}

void
mqtt_config_write(struct json_out *j, const struct mqtt_session *s, const struct mqtt_part *p)
{
	const struct mqtt_consumer *c = p != NULL ? &p->consumer : &s->releases;
	const struct options *o = mqtt_options(s->tenant);

	json_kstr(j, "durable_name", str_of(c->name));
	json_kstr(j, "deliver_policy", STR("new"));
	json_kstr(j, "ack_policy", STR("explicit"));
	json_ki64(j, "ack_wait", c->ack_wait_ns);
	json_kstr(j, "filter_subject", p != NULL ? mqtt_join(s->tenant, STR(MQTT_MESSAGES_PREFIX), p->subject) :
	    mqtt_join(s->tenant, STR(MQTT_RELEASES_PREFIX), str_of(s->hash)));
	json_kstr(j, "replay_policy", STR("instant"));
	json_ku64(j, "max_ack_pending", c->max_ack_pending);
	json_kstr(j, "deliver_subject", str_of(c->deliver_subject));
	if (p != NULL && p->filter->shared)
		json_kstr(j, "deliver_group", str_of(c->name));
	json_ki64(j, "inactive_threshold", o->mqtt_consumer_inactive_threshold);
	json_kbool(j, "mem_storage", o->mqtt_consumer_memory_storage);
}

struct str
mqtt_config(const struct mqtt_session *s, const struct mqtt_part *p)
{
	mqtt_config_write(mqtt_object_begin(s->tenant), s, p);
	return (mqtt_object_end(s->tenant));
}

const char *
mqtt_consumer_stream(struct str name)
{
	return (str_starts(name, STR(MQTT_RELEASES_CONSUMER_PREFIX)) ? MQTT_RELEASES : MQTT_MESSAGES);
}

static void
consumer_api(struct mqtt_tenant *t, const char *verb, const char *stream, const char *name,
    struct str body, const struct mqtt_call *call)
{
	char operation[64];

	(void)snprintf(operation, sizeof(operation), "CONSUMER.%s.%s.", verb, stream);
	mqtt_api(t, operation, name, body, call);
}

void
mqtt_consumer_create(struct mqtt_tenant *t, const char *stream, struct str config,
    const struct mqtt_call *call)
{
	struct str name = mqtt_json_text(t, pick_document(config), "durable_name");
	struct json_out *j = mqtt_object_begin(t);

	json_kstr(j, "stream_name", str_of(stream));
	json_key(j, "config");
	json_raw(j, config);
	json_kstr(j, "action", STR("create"));
	consumer_api(t, "DURABLE.CREATE", stream, name.p, mqtt_object_end(t), call);
}

void
mqtt_consumer_info(struct mqtt_tenant *t, const char *stream, const char *name,
    const struct mqtt_call *call)
{
	consumer_api(t, "INFO", stream, name, MQTT_NO_BODY, call);
}

void
mqtt_consumer_delete(struct mqtt_tenant *t, const char *stream, const char *name,
    const struct mqtt_call *call)
{
	consumer_api(t, "DELETE", stream, name, MQTT_NO_BODY, call);
}

struct mqtt_part *
mqtt_part_of(const struct mqtt_session *s, struct str consumer)
{
	struct mqtt_filter *f;

	NAME_LIST_FOREACH(f, &s->filters)
		for (struct mqtt_part *p = f->parts; p < f->parts + f->nparts; p++)
			if (consumer.n > 0 && str_eq(consumer, str_of(p->consumer.name)))
				return (p);
	return (NULL);
}
