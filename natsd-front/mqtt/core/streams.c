#include "config.h"

#include "natsd-front/mqtt/core/streams.h"

#include <stdio.h>

#include "natsd-front/mqtt/core/domain.h"
#include "natsd-front/mqtt/core/env.h"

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

json_t *
mqtt_consumer_config(const struct mqtt_tenant *t, const struct mqtt_consumer *c, const char *prefix,
    struct str subject, bool shared)
{
	const struct options *o = mqtt_options(t);

	return (json_pack("{s:s, s:s, s:s, s:I, s:s+%, s:s, s:I, s:s, s:s*, s:I, s:b}",
	    "durable_name", c->name,
	    "deliver_policy", "new",
	    "ack_policy", "explicit",
	    "ack_wait", (json_int_t)c->ack_wait_ns,
	    "filter_subject", prefix, subject.p, subject.n,
	    "replay_policy", "instant",
	    "max_ack_pending", (json_int_t)c->max_ack_pending,
	    "deliver_subject", c->deliver_subject,
	    "deliver_group", shared ? c->name : NULL,
	    "inactive_threshold", (json_int_t)o->mqtt_consumer_inactive_threshold,
	    "mem_storage", o->mqtt_consumer_memory_storage));
}

static void
consumer_api(struct mqtt_tenant *t, const char *verb, const char *stream, const char *name,
    json_t *body, const struct mqtt_call *call)
{
	char operation[64];

	(void)snprintf(operation, sizeof(operation), "CONSUMER.%s.%s.", verb, stream);
	mqtt_api(t, operation, name, body, call);
}

void
mqtt_consumer_create(struct mqtt_tenant *t, const char *stream, json_t *config,
    const struct mqtt_call *call)
{
	consumer_api(t, "DURABLE.CREATE", stream, mqtt_json_text(config, "durable_name").p,
	    json_pack("{s:s, s:O, s:s}", "stream_name", stream, "config", config, "action", "create"),
	    call);
	json_decref(config);
}

void
mqtt_consumer_info(struct mqtt_tenant *t, const char *stream, const char *name,
    const struct mqtt_call *call)
{
	consumer_api(t, "INFO", stream, name, json_object(), call);
}

void
mqtt_consumer_delete(struct mqtt_tenant *t, const char *stream, const char *name,
    const struct mqtt_call *call)
{
	consumer_api(t, "DELETE", stream, name, json_object(), call);
}

json_t *
mqtt_part_config(const struct mqtt_part *p)
{
	return (mqtt_consumer_config(p->filter->session->tenant, &p->consumer, MQTT_MESSAGES_PREFIX,
	    p->subject, p->filter->shared));
}

json_t *
mqtt_releases_config(const struct mqtt_session *s)
{
	return (mqtt_consumer_config(s->tenant, &s->releases, MQTT_RELEASES_PREFIX, str_of(s->hash),
	    false));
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
