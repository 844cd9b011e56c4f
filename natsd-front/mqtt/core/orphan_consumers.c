/* Finds and deletes the MQTT consumers to which no stored session refers.  During the search,
 * call->context->indexes maps the name of each consumer that may be unused to its struct
 * suspect. */
#include "config.h"

#include "natsd-front/mqtt/core/orphan_consumers.h"

#include "common/subject/subject.h"
#include "natsd-front/mqtt/core/domain.h"
#include "natsd-front/mqtt/core/env.h"
#include "natsd-front/mqtt/core/legacy.h"
#include "natsd-front/mqtt/core/request.h"
#include "natsd-front/mqtt/core/streams.h"
#include "natsd-front/mqtt/core/stream_api.h"

#define SWEEP_NS (3600 * NS_PER_S)
#define THEN(call, step, number) \
	(&(struct mqtt_call){ .done = (step), .context = (call)->context, .tag = (number), \
	    .seq = (call)->seq, .background = true })

/* The streams that are searched for unused consumers.  In a request for consumer names, call->seq
 * is an index into this array. */
static const char *const streams[] = { MQTT_MESSAGES, MQTT_RELEASES };

struct suspect {
	const char *stream; /* the consumer's stream; NULL: a session uses the consumer */
};

static void delete_from(const struct mqtt_call *, uint64_t index);
static void list_from(const struct mqtt_call *, uint64_t offset);

static void
give_up(const struct mqtt_call *call)
{
	call->tenant->orphans_at = (struct mono){ 0 };
}

/* ---- deleting ---- */

/* Deletes the consumer, unless it is an application's (its deliver subject is not MQTT's) or a
 * client is using it (push_bound). */
static void
on_inspected(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	const struct name_entry *e = &call->context->indexes->at[call->tag];
	const struct suspect *suspect = e->item;
	struct str to = mqtt_json_text(call->tenant, pick(r->json, "config"), "deliver_subject");

	if ((str_starts(to, STR("$MQTT.sub.")) || str_starts(to, STR("$MQTT.deliver."))) &&
	    !pick_bool(r->json, "push_bound")) {
		mqtt_log(call->tenant, NULL, LOG_LVL_INFO,
		    "Deleting MQTT consumer %s of account \"%s\", which no session names", e->name.p,
		    call->tenant->name);
		mqtt_consumer_delete(call->tenant, suspect->stream, e->name.p, &(struct mqtt_call){ .background = true });
	}
	delete_from(call, call->tag + 1);
}

static void
delete_from(const struct mqtt_call *call, uint64_t index)
{
	const struct name_list *all = call->context->indexes;

	for (; index < all->count && !call->tenant->broker->stopping; index++) {
		const struct suspect *suspect = all->at[index].item;

		if (suspect->stream != NULL) {
			mqtt_consumer_info(call->tenant, suspect->stream, all->at[index].name.p,
			    THEN(call, on_inspected, index));
			return;
		}
	}
}

/* ---- excluding the consumers that sessions use; call->seq counts the remaining ones ---- */

static void
strike_out(struct mqtt_call *call, struct json_value config)
{
	struct suspect *suspect = name_list_find(call->context->indexes, mqtt_json_text(call->tenant, config, "durable_name"));

	if (suspect != NULL && suspect->stream != NULL) {
		suspect->stream = NULL;
		call->seq--;
	}
}

static void
on_record(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	uint64_t seq = 0;
	struct json_value record = mqtt_stored_json(call->tenant, r->json, &seq), consumers = pick(record, "cons"), key, config;
	struct mqtt_call next = *call;

	for (size_t at = 0; pick_next_member(consumers, &at, &key, &config);)
		strike_out(&next, config);
	strike_out(&next, pick(record, "pubrel"));
	if (next.seq == 0 || call->tenant->broker->stopping)
		return;
	if (seq >= call->tag && !call->tenant->broker->scratch.failed)
		mqtt_get_next(call->tenant, MQTT_SESSIONS, ">", seq + 1, THEN(&next, on_record, seq + 1));
	else if (r->code == MQTT_JS_NO_MESSAGE)
		delete_from(call, 0);
	else
		give_up(call);
}

/* Legacy sessions use consumers too, but are not in $MQTT_sess. */
static void
on_sessions_info(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	if (r->error != NULL || mqtt_legacy_notice(call->tenant, pick(r->json, "config")) || call->tenant->broker->scratch.failed)
		give_up(call);
	else
		mqtt_get_next(call->tenant, MQTT_SESSIONS, ">", 1, THEN(call, on_record, 1));
}

static void
on_waited(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	(void)r;
	mqtt_api(call->tenant, "STREAM.INFO.", MQTT_SESSIONS, MQTT_NO_BODY, THEN(call, on_sessions_info, 0));
}

/* ---- listing the consumers ---- */

static void
on_listed(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct json_value names = pick(r->json, "consumers"), value;
	struct mqtt_context *c = call->context;
	struct mqtt_call next = *call;
	size_t count = 0;

	for (size_t at = 0; pick_next(names, &at, &value); count++) {
		struct suspect *suspect = arena_get(&c->memory, sizeof(*suspect));
		struct str name = pick_text(value, &c->memory);

		if (suspect != NULL && name.n > 0 && name.n < MQTT_NAME_MAX && subject_is_plain(name) &&
		    name_list_find(c->indexes, name) == NULL && name_list_add(c->indexes, name, suspect) == 0)
			suspect->stream = streams[call->seq];
	}
	if (r->error != NULL)
		give_up(call);
	else if (count > 0 && call->tag + count < mqtt_json_number(r->json, "total"))
		list_from(call, call->tag + count);
	else if (++next.seq < sizeof(streams) / sizeof(streams[0]))
		list_from(&next, 0);
	else if ((next.seq = c->indexes->count) > 0)
		mqtt_wait(call->tenant, THEN(&next, on_waited, 0));
}

static void
list_from(const struct mqtt_call *call, uint64_t offset)
{
	mqtt_api(call->tenant, "CONSUMER.NAMES.", streams[call->seq],
	    mqtt_object_of(call->tenant, "offset", offset), THEN(call, on_listed, offset));
}

void
mqtt_orphans_sweep(struct mqtt_tenant *t)
{
	struct mqtt_call first = { .tenant = t };
	struct mono now = t->broker->now;

	if (t->broker->index != 0 || mono_before(now, t->orphans_at) || !mqtt_streams_are_local(t))
		return;
	t->orphans_at = mono_add_ns(now, SWEEP_NS);
	if ((first.context = mqtt_context_new(MQTT_NO_BODY)) != NULL)
		list_from(&first, 0);
	mqtt_context_release(first.context);
}
