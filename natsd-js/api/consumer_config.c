#include "config.h"

#include <stdlib.h>

#include "common/json/json_when.h"
#include "natsd-js/api/api_fields.h"
#include "natsd-js/api/api_level.h"
#include "natsd-js/api/consumer_config.h"

/* ---- the JSON, in the order of nats-server ---- */

static const struct json_names
    deliver_policies = NAMES("all", "last", "new", "by_start_sequence", "by_start_time",
	"last_per_subject", "undefined"),
    ack_policies = NAMES("none", "all", "explicit", "flow_control"),
    replay_policies = NAMES("instant", "original"),
    priority_policies = NAMES_OR("unknown priority policy: ", "none", "overflow", "pinned_client",
	"prioritized"),
    actions = NAMES_OR("unknown consumer action: ", "", "create", "update");

#define OF(kind, is) FIELD(consumer_config, kind, is)
#define TIMESPAN .as = "time.Duration"
static const struct json_field config_fields[] = {
	{ OF(STR, durable_name), .omit = true },
	{ OF(STR, name), .omit = true },
	{ OF(STR, description), .omit = true },
	{ OF(NAME, deliver_policy), .names = &deliver_policies },
	{ OF(UINT64, opt_start_seq), .omit = true },
	{ OF(TIME, opt_start_time), .omit = true },
	{ OF(NAME, ack_policy), .names = &ack_policies },
	{ OF(INT, ack_wait), TIMESPAN, .omit = true },
	{ OF(INT, max_deliver), .omit = true },
	{ OF(INTS, backoff), .as = "[]time.Duration", .omit = true },
	{ OF(STR, filter_subject), .omit = true },
	{ OF(STRS, filter_subjects), .omit = true },
	{ OF(NAME, replay_policy), .names = &replay_policies },
	{ OF(UINT64, rate_limit_bps), .omit = true },
	{ OF(STR, sample_freq), .omit = true },
	{ OF(INT, max_waiting), .omit = true },
	{ OF(INT, max_ack_pending), .omit = true },
	{ OF(BOOL, flow_control), .omit = true },
	{ OF(BOOL, headers_only), .omit = true },
	{ OF(INT, max_batch), .omit = true },
	{ OF(INT, max_expires), TIMESPAN, .omit = true },
	{ OF(INT, max_bytes), .omit = true },
	{ OF(STR, deliver_subject), .omit = true },
	{ OF(STR, deliver_group), .omit = true },
	{ OF(INT, idle_heartbeat), TIMESPAN, .omit = true },
	{ OF(INT, inactive_threshold), TIMESPAN, .omit = true },
	{ OF(INT, num_replicas) },
	{ OF(BOOL, mem_storage), .omit = true },
	{ OF(BOOL, direct), .omit = true },
	{ OF(BOOL, sourcing), .omit = true },
	{ OF(PAIRS, metadata), .omit = true },
	{ OF(TIME, pause_until), .omit = true },
	{ OF(STRS, priority_groups), .omit = true },
	{ OF(NAME, priority_policy), .names = &priority_policies, .omit = true },
	{ OF(INT, priority_timeout), TIMESPAN, .omit = true },
};
static const struct json_record config_record = JSON_RECORD("ConsumerConfig", config_fields);

static const struct json_field request_fields[] = {
	{ OF(STR, stream_name) },
	{ .name = "config", .type = JSON_TYPE_PART, .at = 0, .record = &config_record },
	{ OF(NAME, action), .names = &actions },
	{ OF(BOOL, pedantic) },
};
static const struct json_record request_record = JSON_RECORD("CreateConsumerRequest", request_fields);

/* ---- reading and writing ---- */

static unsigned
level_needed(const struct consumer_config *c)
{
	if (c->ack_policy == ACK_FLOW_CONTROL)
		return (4);
	return (json_when_is_set(&c->pause_until) || c->priority_policy != PRIORITY_NONE ||
	    c->priority_timeout != 0 || c->priority_groups.n > 0);
}

struct consumer_config *
consumer_config_read(struct str body, bool strict, struct api_failure *why)
{
	struct consumer_config *c = calloc(1, sizeof(*c));
	char text[JSON_RECORD_WHY_MAX];

	if (c == NULL) {
		api_fail(why, API_INSUFFICIENT_RESOURCES, NULL, NULL);
		return (NULL);
	}
	if (json_record_take(body, &request_record, c, &c->memory, strict, text) != 0)
		api_fail(why, API_INVALID_JSON, text, NULL);
	else if (api_level_track(&c->metadata, &c->memory, level_needed(c)) != 0)
		api_fail(why, API_INSUFFICIENT_RESOURCES, NULL, NULL);
	else
		return (c);
	consumer_config_free(c);
	return (NULL);
}

void
consumer_config_free(struct consumer_config *c)
{
	if (c == NULL)
		return;
	arena_free(&c->memory);
	free(c);
}

void
consumer_config_write(struct json_out *j, const struct consumer_config *c, bool told)
{
	struct arena scratch = ARENA_INIT;
	struct consumer_config view = *c;

	if (told && api_level_tell(&view.metadata, &scratch) != 0)
		j->failed = true;
	json_record_write(j, &config_record, &view);
	arena_free(&scratch);
}

bool
consumer_config_same(const struct consumer_config *a, const struct consumer_config *b)
{
	return (api_level_same(&config_record, offsetof(struct consumer_config, metadata), a, b));
}

int
consumer_config_encode(struct buf *out, const struct consumer_config *c)
{
	struct json_out j;

	json_begin(&j, out, 0);
	json_object_begin(&j);
	json_key(&j, "config");
	consumer_config_write(&j, c, false);
	json_object_end(&j);
	return (json_end(&j));
}
