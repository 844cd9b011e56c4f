/* The context of each call is an object: name of a suspected consumer -> name of its stream. */
#include "config.h"

#include "natsd-front/mqtt/core/orphans.h"

#include "common/subject/subject.h"
#include "natsd-front/mqtt/core/domain.h"
#include "natsd-front/mqtt/core/env.h"
#include "natsd-front/mqtt/core/request.h"
#include "natsd-front/mqtt/core/streams.h"

#define SWEEP_NS (3600 * NS_PER_S)
#define THEN(call, step, number) \
	(&(struct mqtt_call){ .done = (step), .context = (call)->context, .tag = (number), \
	    .seq = (call)->seq, .background = true })

static const char *const streams[] = { MQTT_MESSAGES, MQTT_RELEASES }; /* by the call's seq */

static void delete_next(const struct mqtt_call *);
static void list_from(const struct mqtt_call *, uint64_t offset);

static void
give_up(const struct mqtt_call *call)
{
	call->tenant->orphans_at = (struct mono){ 0 };
}

/* ---- deleting ---- */

/* An application's consumer delivers elsewhere, and one that a device uses is bound. */
static void
on_inspected(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	void *first = json_object_iter(call->context);
	const char *name = json_object_iter_key(first);
	struct str to = mqtt_json_text(json_object_get(r->json, "config"), "deliver_subject");

	if ((str_starts(to, STR("$MQTT.sub.")) || str_starts(to, STR("$MQTT.deliver."))) &&
	    !json_is_true(json_object_get(r->json, "push_bound"))) {
		mqtt_log(call->tenant, NULL, LOG_LVL_INFO,
		    "Deleting MQTT consumer %s of account \"%s\", which no session names", name,
		    call->tenant->name);
		mqtt_consumer_delete(call->tenant, json_string_value(json_object_iter_value(first)),
		    name, &(struct mqtt_call){ .background = true });
	}
	(void)json_object_del(call->context, name);
	delete_next(call);
}

static void
delete_next(const struct mqtt_call *call)
{
	void *first = json_object_iter(call->context);

	if (first != NULL && !call->tenant->broker->stopping)
		mqtt_consumer_info(call->tenant, json_string_value(json_object_iter_value(first)),
		    json_object_iter_key(first), THEN(call, on_inspected, 0));
}

/* ---- striking out ---- */

static void
strike_out(json_t *suspects, const json_t *config)
{
	struct str name = mqtt_json_text(config, "durable_name");

	if (name.n > 0)
		(void)json_object_del(suspects, name.p);
}

static void
on_record(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	uint64_t seq = 0;
	json_t *record = mqtt_stored_json(r, &seq), *consumers = json_object_get(record, "cons"), *config;
	const char *key;

	json_object_foreach(consumers, key, config)
		strike_out(call->context, config);
	strike_out(call->context, json_object_get(record, "pubrel"));
	json_decref(record);
	if (json_object_size(call->context) == 0 || call->tenant->broker->stopping)
		return;
	if (seq >= call->tag)
		mqtt_get_next(call->tenant, MQTT_SESSIONS, ">", seq + 1, THEN(call, on_record, seq + 1));
	else if (r->code == MQTT_JS_NO_MESSAGE && !call->tenant->has_legacy_sessions)
		delete_next(call);
	else
		give_up(call);
}

static void
on_waited(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	(void)r;
	mqtt_get_next(call->tenant, MQTT_SESSIONS, ">", 1, THEN(call, on_record, 1));
}

/* ---- listing ---- */

static void
on_listed(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	const json_t *names = json_object_get(r->json, "consumers");
	size_t count = json_array_size(names);
	struct mqtt_call next = *call;

	for (size_t i = 0; i < count; i++) {
		struct str name = str_of(json_string_value(json_array_get(names, i)));

		if (name.n > 0 && name.n < MQTT_NAME_MAX && subject_is_plain(name))
			(void)json_object_set_new(call->context, name.p, json_string(streams[call->seq]));
	}
	if (r->error != NULL)
		give_up(call);
	else if (count > 0 && call->tag + count < mqtt_json_number(r->json, "total"))
		list_from(call, call->tag + count);
	else if (++next.seq < sizeof(streams) / sizeof(streams[0]))
		list_from(&next, 0);
	else if (json_object_size(call->context) > 0)
		mqtt_wait(call->tenant, THEN(call, on_waited, 0));
}

static void
list_from(const struct mqtt_call *call, uint64_t offset)
{
	mqtt_api(call->tenant, "CONSUMER.NAMES.", streams[call->seq],
	    json_pack("{s:I}", "offset", (json_int_t)offset), THEN(call, on_listed, offset));
}

void
mqtt_orphans_sweep(struct mqtt_tenant *t)
{
	struct mqtt_call first = { .tenant = t };
	struct mono now = t->broker->now;

	if (mono_before(now, t->orphans_at) || !mqtt_streams_are_local(t))
		return;
	t->orphans_at = mono_add_ns(now, SWEEP_NS);
	first.context = json_object();
	list_from(&first, 0);
	json_decref(first.context);
}
