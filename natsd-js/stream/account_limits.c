/*
 * The storage limits of an account and of the server.  A negative limit is none.
 */
#include "config.h"

#include <sys/param.h>

#include "natsd-js/api/api_level.h"
#include "natsd-js/cluster/cluster.h"
#include "natsd-js/stream/account.h"

#define RAFT_LOG_SHARE 8u /* of the volume, up to ... */
#define RAFT_LOG_BYTES (UINT64_C(256) << 20)

static int64_t
account_limit(const struct access_limits *limits, enum storage storage)
{
	return (storage == STORAGE_MEMORY ? limits->max_memory : limits->max_store);
}

static int64_t
server_limit(const struct jetstream *js, enum storage storage)
{
	return (storage == STORAGE_MEMORY ? js->options->js_max_memory : js->options->js_max_store);
}

static bool
fits(uint64_t used, uint64_t more, int64_t limit)
{
	return (limit < 0 || (more <= (uint64_t)limit && used <= (uint64_t)limit - more));
}

static uint64_t
reservation_of(const struct stream_config *c)
{
	return (c != NULL && c->max_bytes > 0 ? (uint64_t)c->max_bytes : 0);
}

/* A stream without max_bytes still needs one byte. */
static int
reserve(uint64_t reserved, int64_t limit, const struct stream_config *c,
    const struct stream_config *old, struct api_failure *why)
{
	if (fits(reserved - reservation_of(old), c->max_bytes > 0 ? reservation_of(c) : 1, limit))
		return (0);
	return (api_fail(why, c->storage == STORAGE_MEMORY ? API_MEMORY_RESOURCES_EXCEEDED :
	    API_STORAGE_RESOURCES_EXCEEDED, NULL, NULL));
}

/* What file streams can have of the volume, whatever max_file_store allows. */
static int64_t
volume_limit(const struct jetstream *js)
{
	const struct lane *files = js->lanes[STORAGE_FILE];
	uint64_t bytes = store_room(files->store) + files->used_bytes;

	return ((int64_t)(bytes - (js->cluster == NULL ? 0 : MIN(bytes / RAFT_LOG_SHARE, RAFT_LOG_BYTES))));
}

int
js_server_may_reserve(const struct jetstream *js, const struct stream_config *c,
    const struct stream_config *old, struct api_failure *why)
{
	if (old != NULL && reservation_of(c) <= reservation_of(old))
		return (0);
	if (c->storage == STORAGE_FILE && c->max_bytes > 0 &&
	    reserve(js->lanes[STORAGE_FILE]->reserved_bytes, volume_limit(js), c, old, why) != 0)
		return (-1);
	return (reserve(js->lanes[c->storage]->reserved_bytes, server_limit(js, c->storage), c, old, why));
}

int
js_account_may_reserve(const struct js_account *a, const struct stream_config *c,
    const struct stream_config *old, struct api_failure *why)
{
	const struct access_limits *limits = js_account_limits(a, 1);

	if (a->js->cluster != NULL) /* the meta leader has checked the account */
		return (js_server_may_reserve(a->js, c, old, why));
	if (a->js->lanes[c->storage] == NULL)
		return (api_fail(why, API_STREAM_INVALID_CONFIG,
		    "file storage needs a server started with --jetstream", NULL));
	if (!limits->exists)
		return (api_fail(why, API_NO_LIMITS, NULL, NULL));
	if (old == NULL && limits->max_streams > 0 && a->streams.count >= limits->max_streams)
		return (api_fail(why, API_MAXIMUM_STREAMS_LIMIT, NULL, NULL));
	if (limits->max_consumers > 0 && c->max_consumers > limits->max_consumers)
		return (api_fail(why, API_MAXIMUM_CONSUMERS_LIMIT, NULL, NULL));
	if (reserve(a->reserved_bytes[c->storage], account_limit(limits, c->storage), c, old, why) != 0)
		return (-1);
	return (js_server_may_reserve(a->js, c, old, why));
}

/* A tier's limit is for one replica; without tiers, all replicas count. */
int
js_account_may_store(const struct js_account *a, const struct stream_config *c, uint64_t bytes,
    struct api_failure *why)
{
	const struct access_limits *limits = js_account_limits(a, c->num_replicas);
	unsigned tier = js_account_tier(a, c->num_replicas);
	int64_t limit = account_limit(limits, c->storage), used;

	if (!fits(a->js->lanes[c->storage]->used_bytes, 0, server_limit(a->js, c->storage)))
		return (api_fail(why, API_INSUFFICIENT_RESOURCES, NULL, NULL));
	if (!limits->exists)
		return (api_fail(why, API_NO_LIMITS, NULL, NULL));
	if (limit < 0)
		return (0);
	used = (int64_t)a->used_bytes[c->storage] + a->tier_offset[tier][c->storage] +
	    (int64_t)bytes * c->num_replicas;
	if ((tier > 1 ? used / tier : used) > limit)
		return (api_fail(why, API_ACCOUNT_RESOURCES_EXCEEDED, NULL, NULL));
	return (0);
}

bool
js_account_has_space(const struct js_account *a, enum storage storage, uint64_t bytes)
{
	return (fits(a->js->lanes[storage]->used_bytes, bytes, server_limit(a->js, storage)) &&
	    fits(a->used_bytes[storage], bytes, account_limit(js_account_limits(a, 1), storage)));
}

static struct account_figures
figures_of(struct js_account *a, unsigned tier)
{
	struct account_figures f = { .streams = a->streams.count, .consumers = a->consumers,
		.api_total = a->api_total, .api_errors = a->api_errors };

	if (a->js->cluster != NULL)
		return (usage_figures(a, tier));
	memcpy(f.used, a->used_bytes, sizeof(f.used));
	memcpy(f.reserved, a->reserved_bytes, sizeof(f.reserved));
	return (tier > 1 ? (struct account_figures){ .streams = 0 } : f);
}

static void
write_usage(struct json_out *j, struct account_figures f, const struct access_limits *limits)
{
	json_ku64(j, "memory", f.used[STORAGE_MEMORY]);
	json_ku64(j, "storage", f.used[STORAGE_FILE]);
	json_ku64(j, "reserved_memory", f.reserved[STORAGE_MEMORY]);
	json_ku64(j, "reserved_storage", f.reserved[STORAGE_FILE]);
	json_ku64(j, "streams", f.streams);
	json_ku64(j, "consumers", f.consumers);
	json_key(j, "limits");
	json_object_begin(j);
	json_ki64(j, "max_memory", limits->max_memory);
	json_ki64(j, "max_storage", limits->max_store);
	json_ki64(j, "max_streams", limits->max_streams);
	json_ki64(j, "max_consumers", limits->max_consumers);
	json_ki64(j, "max_ack_pending", limits->max_ack_pending);
	json_ki64(j, "memory_max_stream_bytes", limits->memory_max_stream_bytes);
	json_ki64(j, "storage_max_stream_bytes", limits->store_max_stream_bytes);
	json_kbool(j, "max_bytes_required", limits->max_bytes_required);
	json_object_end(j);
}

static void
write_tiers(struct json_out *j, struct js_account *a)
{
	json_key(j, "tiers");
	json_object_begin(j);
	for (unsigned tier = 1; tier < JS_TIERS; tier++) {
		if (!js_account_limits(a, tier)->exists)
			continue;
		json_key(j, (const char[]){ 'R', (char)('0' + tier), '\0' });
		json_object_begin(j);
		write_usage(j, figures_of(a, tier), js_account_limits(a, tier));
		json_object_end(j);
	}
	json_object_end(j);
}

void
js_account_write_info(struct json_out *j, struct js_account *a)
{
	static const struct access_limits in_tiers;
	struct account_figures all = figures_of(a, 0);

	write_usage(j, all, a->limits.tiered ? &in_tiers : js_account_limits(a, 1));
	json_kstr_oe(j, "domain", str_of(a->js->options->js_domain));
	json_key(j, "api");
	json_object_begin(j);
	json_ku64(j, "level", API_LEVEL);
	json_ku64(j, "total", all.api_total);
	json_ku64(j, "errors", all.api_errors);
	json_object_end(j);
	if (a->limits.tiered)
		write_tiers(j, a);
}
