#include "config.h"

#include "natsd-front/mqtt/core/setup.h"

#include "natsd-front/mqtt/core/device.h"
#include "natsd-front/mqtt/core/env.h"
#include "natsd-front/mqtt/core/legacy.h"
#include "natsd-front/mqtt/core/request.h"
#include "natsd-front/mqtt/core/streams.h"

#define REPLICAS_MAX 3 /* most replicas of an MQTT stream, unless stream_replicas is set */

static const struct stream {
	const char *name, *content;
	const char *prefix; /* the start of its subjects; NULL: mqtt_sessions_prefix() */
	bool interest;	    /* interest retention; false: it keeps one message for each subject */
	bool keeps_first;
} streams[] = {
	{ MQTT_SESSIONS, "sessions", NULL, false, false },
	{ MQTT_MESSAGES, "messages", MQTT_MESSAGES_PREFIX, true, false },
	{ MQTT_STAGED, "QoS2 incoming messages", MQTT_STAGED_PREFIX, false, true },
	{ MQTT_RELEASES, "QoS2 outgoing PUBREL", "$MQTT.out.", true, false },
	{ MQTT_RETAINED, "retained messages", MQTT_RETAINED_PREFIX, false, false },
};

static void list_streams(const struct mqtt_call *, uint64_t offset);

static void
on_created(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	if (r->error != NULL && r->code != MQTT_JS_STREAM_EXISTS)
		mqtt_session_fail(call->session, streams[call->tag].name, r->error);
}

/* The number of replicas for a new MQTT stream.  Unless configured, it is the number of route URLs
 * or, with at most one URL, of servers in the cluster; at most REPLICAS_MAX. */
static int64_t
replicas_for(const struct mqtt_tenant *t)
{
	const struct options *o = mqtt_options(t);
	int64_t urls = 0, servers = t->broker->env->servers(t->broker);

	if (o->mqtt_stream_replicas > 0)
		return (o->mqtt_stream_replicas);
	if (o->js_cluster_size == 0 || servers == 0)
		return (1);
	for (struct str rest = str_of(o->cluster_routes); rest.n > 0; urls++)
		(void)str_cut(&rest, '\n');
	/* Prefer the number of route URLs, since the cluster's size also counts servers without
	 * JetStream. */
	if (urls > 1)
		servers = urls;
	return (servers < REPLICAS_MAX ? servers : REPLICAS_MAX);
}

static void
create(const struct mqtt_call *call)
{
	const struct stream *s = &streams[call->tag];
	char prefix[MQTT_SESSIONS_PREFIX_MAX];
	struct json_out *j = mqtt_object_begin(call->tenant);

	json_kstr(j, "name", str_of(s->name));
	if (s->prefix == NULL && call->tenant->legacy != MQTT_LEGACY_NONE)
		json_kstr(j, "description", STR(MQTT_LEGACY_MARK));
	json_key(j, "subjects");
	json_array_begin(j);
	json_str(j, mqtt_join(call->tenant, s->prefix != NULL ? str_of(s->prefix) : mqtt_sessions_prefix(call->tenant, prefix),
	    STR(">")));
	json_array_end(j);
	json_kstr(j, "storage", STR("file"));
	json_kstr(j, "retention", str_of(s->interest ? "interest" : "limits"));
	json_ku64(j, "max_msgs_per_subject", s->interest ? 0 : 1);
	json_kstr(j, "discard", str_of(s->keeps_first ? "new" : "old"));
	json_kbool(j, "discard_new_per_subject", s->keeps_first);
	json_ki64(j, "num_replicas", replicas_for(call->tenant));
	mqtt_api(call->tenant, "STREAM.CREATE.", s->name, mqtt_object_end(call->tenant),
	    &(struct mqtt_call){ .done = on_created, .session = call->session, .tag = call->tag });
}

/* Creates $MQTT_sess once it is known whether the account has legacy sessions. */
static void
on_streams_listed(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct mqtt_tenant *t = call->tenant;
	struct json_value names = pick(r->json, "streams"), value;
	uint64_t next = call->seq;

	for (size_t at = 0; pick_next(names, &at, &value); next++)
		if (t->legacy == MQTT_LEGACY_NONE && str_starts(pick_text(value, &t->broker->scratch), STR(MQTT_LEGACY_SESSION)))
			t->legacy = MQTT_LEGACY_FOUND;
	if (r->error != NULL || t->broker->scratch.failed)
		mqtt_session_fail(call->session, "listing the streams", r->error != NULL ? r->error : "out of memory");
	else if (next > call->seq && next < mqtt_json_number(r->json, "total"))
		list_streams(call, next);
	else
		create(call);
}

static void
list_streams(const struct mqtt_call *call, uint64_t offset)
{
	mqtt_api(call->tenant, "STREAM.NAMES", "", mqtt_object_of(call->tenant, "offset", offset),
	    &(struct mqtt_call){ .done = on_streams_listed, .session = call->session, .tag = call->tag, .seq = offset });
}

static void
review(const struct mqtt_call *call, struct json_value config)
{
	const struct stream *s = &streams[call->tag];
	long long wanted = mqtt_options(call->tenant)->mqtt_stream_replicas;
	long long replicas = (long long)mqtt_json_number(config, "num_replicas");

	if (wanted > 0 && replicas != wanted)
		mqtt_log(call->tenant, NULL, LOG_LVL_WARN,
		    "MQTT %s stream replicas mismatch: current is %lld but configuration is "
		    "%lld for '%s > %s'", s->content, replicas, wanted, call->tenant->name, s->name);
	if (strcmp(s->name, MQTT_RETAINED) == 0 &&
	    mqtt_json_number(config, "max_msgs_per_subject") != 1)
		mqtt_legacy_move_retained(call->session, config);
	if (s->prefix == NULL)
		(void)mqtt_legacy_notice(call->tenant, config);
}

static void
on_info(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	if (r->code == MQTT_JS_NO_STREAM && streams[call->tag].prefix == NULL)
		list_streams(call, 0);
	else if (r->code == MQTT_JS_NO_STREAM)
		create(call);
	else if (r->error != NULL)
		mqtt_session_fail(call->session, streams[call->tag].name, r->error);
	else
		review(call, pick(r->json, "config"));
}

void
mqtt_streams_ensure(struct mqtt_session *s)
{
	/* Have JetStream asked again which domain holds the MQTT streams; that may have changed. */
	if (s->tenant->domain_state == MQTT_DOMAIN_KNOWN)
		s->tenant->domain_state = MQTT_DOMAIN_ASSUMED;
	for (size_t i = 0; i < sizeof(streams) / sizeof(streams[0]); i++)
		mqtt_api(s->tenant, "STREAM.INFO.", streams[i].name, MQTT_NO_BODY,
		    &(struct mqtt_call){ .done = on_info, .session = s, .tag = i });
}
