#include "config.h"

#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include "natsd-js/api/api_fields.h"
#include "natsd-js/api/api_level.h"
#include "natsd-js/api/stream_config.h"

/* ---- the JSON, in the order of nats-server ---- */

static const struct json_field transform_fields[] = {
	ALWAYS(subject_transform, STR, src), ALWAYS(subject_transform, STR, dest),
};
static const struct json_record transform_record =
    JSON_RECORD_OF("SubjectTransformConfig", transform_fields, struct subject_transform);

static const struct json_field republish_fields[] = {
	SAID(republish, STR, src), ALWAYS(republish, STR, dest), SAID(republish, BOOL, headers_only),
};
static const struct json_record republish_record =
    JSON_RECORD_OF("RePublish", republish_fields, struct republish);

static const struct json_field placement_fields[] = {
	SAID(placement, STR, cluster), SAID(placement, STRS, tags), SAID(placement, STR, preferred),
};
static const struct json_record placement_record =
    JSON_RECORD_OF("Placement", placement_fields, struct placement);

static const struct json_field external_fields[] = {
	ALWAYS(source_external, STR, api), ALWAYS(source_external, STR, deliver),
};
static const struct json_record external_record =
    JSON_RECORD_OF("ExternalStream", external_fields, struct source_external);

static const struct json_field source_consumer_fields[] = {
	SAID(source_consumer, STR, name), SAID(source_consumer, STR, deliver_subject),
};
static const struct json_record source_consumer_record =
    JSON_RECORD_OF("StreamConsumerSource", source_consumer_fields, struct source_consumer);

static const struct json_field source_fields[] = {
	ALWAYS(stream_source, STR, name), SAID(stream_source, UINT64, opt_start_seq),
	SAID(stream_source, TIME, opt_start_time), SAID(stream_source, STR, filter_subject),
	{ FIELD(stream_source, RECORDS, subject_transforms), .record = &transform_record,
	    .as = "[]server.SubjectTransformConfig", .omit = true },
	{ FIELD(stream_source, RECORD, external), .record = &external_record, .omit = true },
	{ FIELD(stream_source, RECORD, consumer), .record = &source_consumer_record, .omit = true },
};
static const struct json_record source_record =
    JSON_RECORD_OF("StreamSource", source_fields, struct stream_source);

static const struct json_field consumer_limits_fields[] = {
	{ FIELD(consumer_limits, INT, inactive_threshold), .as = "time.Duration", .omit = true },
	SAID(consumer_limits, INT, max_ack_pending),
};
static const struct json_record consumer_limits_record =
    JSON_RECORD_OF("StreamConsumerLimits", consumer_limits_fields, struct consumer_limits);

static const struct json_names retentions = NAMES("limits", "interest", "workqueue"),
    storages = NAMES("file", "memory"),
    persists = NAMES("default", "async", "");
static const char *const discard_list[] = { "old", "new" }, *const compression_list[] = { "none", "s2" };
static const struct json_names discards = { discard_list, 2, true, NULL },
    compressions = { compression_list, 2, false, "unknown compression algorithm" };

#define OF(kind, is) FIELD(stream_config, kind, is)
#define LONG .as = "int64"
#define DURATION .as = "time.Duration"
static const struct json_field config_fields[] = {
	{ OF(STR, name) },
	{ OF(STR, description), .omit = true },
	{ OF(STRS, subjects), .omit = true },
	{ OF(NAME, retention), .names = &retentions },
	{ OF(INT, max_consumers) },
	{ OF(INT, max_msgs), LONG },
	{ OF(INT, max_bytes), LONG },
	{ OF(INT, max_age), DURATION },
	{ OF(INT, max_msgs_per_subject), LONG },
	{ OF(INT32, max_msg_size), .omit = true },
	{ OF(NAME, discard), .names = &discards },
	{ OF(NAME, storage), .names = &storages },
	{ OF(INT, num_replicas) },
	{ OF(BOOL, no_ack), .omit = true },
	{ OF(INT, duplicate_window), DURATION, .omit = true },
	{ OF(RECORD, placement), .record = &placement_record, .omit = true },
	{ OF(RECORD, mirror), .record = &source_record, .omit = true },
	{ OF(RECORDS, sources), .record = &source_record, .as = "[]*server.StreamSource", .omit = true },
	{ OF(NAME, compression), .names = &compressions },
	{ OF(UINT64, first_seq), .omit = true },
	{ OF(RECORD, subject_transform), .record = &transform_record, .omit = true },
	{ OF(RECORD, republish), .record = &republish_record, .omit = true },
	{ OF(BOOL, allow_direct) },
	{ OF(BOOL, mirror_direct) },
	{ OF(BOOL, discard_new_per_subject), .omit = true },
	{ OF(BOOL, sealed) },
	{ OF(BOOL, deny_delete) },
	{ OF(BOOL, deny_purge) },
	{ OF(BOOL, allow_rollup_hdrs) },
	{ OF(PART, consumer_limits), .record = &consumer_limits_record },
	{ OF(BOOL, allow_msg_ttl) },
	{ OF(INT, subject_delete_marker_ttl), DURATION, .omit = true },
	{ OF(BOOL, allow_msg_counter), .omit = true },
	{ OF(BOOL, allow_atomic), .omit = true },
	{ OF(BOOL, allow_msg_schedules), .omit = true },
	{ OF(NAME, persist_mode), .names = &persists, .omit = true },
	{ OF(BOOL, allow_batched), .omit = true },
	{ OF(PAIRS, metadata), .omit = true },
	{ FIELD(stream_config, BOOL, pedantic) }, /* of the request only */
};
#define CONFIG_FIELDS (sizeof(config_fields) / sizeof(*config_fields))
static const struct json_record request_record = JSON_RECORD("StreamConfigRequest", config_fields);
static const struct json_record config_record = { "StreamConfig", "server.StreamConfig", config_fields,
	CONFIG_FIELDS - 1, 0 };

/* ---- reading and writing ---- */

static unsigned
level_needed(const struct stream_config *c)
{
	if (c->allow_batched)
		return (4);
	if (c->allow_msg_counter || c->allow_atomic || c->allow_msg_schedules ||
	    c->persist_mode == PERSIST_ASYNC)
		return (2);
	return (c->allow_msg_ttl || c->subject_delete_marker_ttl > 0);
}

struct stream_config *
stream_config_read(struct str body, bool strict, struct api_failure *why)
{
	struct stream_config *c = calloc(1, sizeof(*c));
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
	stream_config_free(c);
	return (NULL);
}

void
stream_config_free(struct stream_config *c)
{
	if (c == NULL)
		return;
	arena_free(&c->memory);
	free(c);
}

void
stream_config_write(struct json_out *j, const struct stream_config *c, bool told)
{
	struct arena scratch = ARENA_INIT;
	struct stream_config view = *c;

	if (told && api_level_tell(&view.metadata, &scratch) != 0)
		j->failed = true;
	json_record_write(j, &config_record, &view);
	arena_free(&scratch);
}

bool
stream_config_same(const struct stream_config *a, const struct stream_config *b)
{
	return (api_level_same(&config_record, offsetof(struct stream_config, metadata), a, b));
}

bool
stream_mirror_same(const struct stream_config *a, const struct stream_config *b)
{
	struct stream_config x = { .mirror = a->mirror }, y = { .mirror = b->mirror };

	return (stream_config_same(&x, &y));
}
