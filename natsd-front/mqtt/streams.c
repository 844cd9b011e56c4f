#include "config.h"

#include "natsd-front/mqtt/streams.h"

#include <stdio.h>

#include "natsd-front/deliver/deliver.h"
#include "natsd-front/mqtt/legacy.h"
#include "natsd-front/mqtt/session.h"
#include "natsd-front/mqtt/terms.h"
#include "natsd-front/route/cluster.h"

#define ACK_WAIT_NS (30 * NS_PER_S)
#define MAX_ACK_PENDING 1024
#define REPLICAS_MAX 3 /* unless configured */

static const struct stream {
	const char *name, *content;
	const char *prefix; /* NULL: that of sessions */
	bool interest;	    /* otherwise it keeps one message for each subject */
	bool keeps_first;
} streams[] = {
	{ MQTT_SESSIONS, "sessions", NULL, false, false },
	{ MQTT_MESSAGES, "messages", MQTT_MESSAGES_PREFIX, true, false },
	{ MQTT_STAGED, "QoS2 incoming messages", MQTT_STAGED_PREFIX, false, true },
	{ MQTT_RELEASES, "QoS2 outgoing PUBREL", "$MQTT.out.", true, false },
	{ MQTT_RETAINED, "retained messages", MQTT_RETAINED_PREFIX, false, false },
};

struct str
mqtt_api_domain(const struct mqtt_tenant *t)
{
	struct str domain = options_default_domain(mqtt_options(t), str_of(t->agent.account->name));

	return (domain.n > 0 ? domain : str_of(mqtt_options(t)->mqtt_js_domain));
}

struct str
mqtt_sessions_domain(const struct mqtt_tenant *t)
{
	struct str domain = mqtt_api_domain(t);

	/* An empty entry in default_js_domain stands for a JetStream without a domain. */
	if (domain.n > 0 ||
	    options_default_domain(mqtt_options(t), str_of(t->agent.account->name)).p != NULL)
		return (domain);
	return (str_of(mqtt_options(t)->js_domain));
}

bool
mqtt_domain_is_certain(struct mqtt_tenant *t)
{
	const struct str probe = STR("$JS.API.STREAM.INFO." MQTT_MESSAGES);

	return (mqtt_api_domain(t).n > 0 ||
	    (mqtt_options(t)->jetstream && str_eq(mqtt_tenant_map(t, probe), probe)));
}

bool
mqtt_streams_are_local(struct mqtt_tenant *t)
{
	const struct options *o = mqtt_options(t);

	return (o->jetstream && str_eq(mqtt_sessions_domain(t), str_of(o->js_domain)) &&
	    mqtt_domain_is_certain(t));
}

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

static void
on_created(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	if (r->error != NULL && r->code != MQTT_JS_STREAM_EXISTS)
		mqtt_session_fail(call->session, streams[call->tag].name, r->error);
}

/* By default the size of the cluster: its route URLs, or its servers if it has only one URL. */
static json_int_t
replicas_for(const struct mqtt_tenant *t)
{
	const struct cluster *cluster = cluster_of(t->agent.worker);
	const struct options *o = mqtt_options(t);
	json_int_t urls = 0, servers = 1;

	if (o->mqtt_stream_replicas > 0)
		return (o->mqtt_stream_replicas);
	if (o->js_cluster_size == 0 || cluster == NULL)
		return (1);
	for (const struct cluster_server *s = cluster_servers(cluster); s != NULL; s = s->next)
		servers++;
	for (struct str rest = str_of(o->cluster_routes); rest.n > 0; urls++)
		(void)str_cut(&rest, '\n');
	if (urls > 1) /* some of the servers may have no JetStream */
		servers = urls;
	return (servers < REPLICAS_MAX ? servers : REPLICAS_MAX);
}

static void
create(const struct mqtt_call *call)
{
	const struct stream *s = &streams[call->tag];
	char prefix[MQTT_SESSIONS_PREFIX_MAX];
	json_t *config;

	call->tenant->has_legacy_sessions |= s->prefix == NULL;
	config = json_pack("{s:s, s:[s+], s:s, s:s, s:i, s:s, s:b, s:I}", "name", s->name,
	    "subjects", s->prefix != NULL ? s->prefix : mqtt_sessions_prefix(call->tenant, prefix).p, ">",
	    "storage", "file",
	    "retention", s->interest ? "interest" : "limits",
	    "max_msgs_per_subject", s->interest ? 0 : 1,
	    "discard", s->keeps_first ? "new" : "old",
	    "discard_new_per_subject", s->keeps_first,
	    "num_replicas", replicas_for(call->tenant));
	mqtt_api(call->tenant, "STREAM.CREATE.", s->name, config,
	    &(struct mqtt_call){ .done = on_created, .session = call->session, .tag = call->tag });
}

static void
review(const struct mqtt_call *call, json_t *config)
{
	const struct stream *s = &streams[call->tag];
	long long wanted = mqtt_options(call->tenant)->mqtt_stream_replicas;
	long long replicas = (long long)mqtt_json_number(config, "num_replicas");

	if (wanted > 0 && replicas != wanted)
		log_warn("MQTT %s stream replicas mismatch: current is %lld but configuration is "
		    "%lld for '%s > %s'", s->content, replicas, wanted,
		    call->tenant->agent.account->name, s->name);
	if (strcmp(s->name, MQTT_RETAINED) == 0 &&
	    mqtt_json_number(config, "max_msgs_per_subject") != 1)
		mqtt_legacy_move_retained(call->session, config);
}

static void
on_info(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	if (r->code == MQTT_JS_NO_STREAM)
		create(call);
	else if (r->error != NULL)
		mqtt_session_fail(call->session, streams[call->tag].name, r->error);
	else
		review(call, json_object_get(r->json, "config"));
}

bool
mqtt_streams_exist(struct worker *w, struct account *a)
{
	return (deliver_has_interest(w, a,
	    &(struct interest_query){ .subject = STR(MQTT_MESSAGES_PREFIX ">"), .exact = true }));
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
