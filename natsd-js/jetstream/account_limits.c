/*
 * The storage limits of an account and of the server.  A negative limit is none.
 */
#include "config.h"

#include "natsd-js/jetstream/account.h"

static int64_t
account_limit(const struct js_account *a, enum storage storage)
{
	return (storage == STORAGE_MEMORY ? a->limits.max_memory : a->limits.max_store);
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

int
js_account_may_reserve(const struct js_account *a, const struct stream_config *c,
    const struct stream_config *old, struct api_failure *why)
{
	const struct lane *lane = a->js->lanes[c->storage];
	uint64_t wanted = c->max_bytes > 0 ? (uint64_t)c->max_bytes : 1;
	uint64_t held = old != NULL && old->max_bytes > 0 ? (uint64_t)old->max_bytes : 0;
	bool grows = old == NULL || (c->max_bytes > 0 && wanted > held);

	if (lane == NULL)
		return (api_fail(why, API_STREAM_INVALID_CONFIG,
		    "file storage needs a server started with --jetstream", NULL));
	if (a->limits.tier == ACCESS_TIER_MISSING)
		return (api_fail(why, API_NO_LIMITS, NULL, NULL));
	if (old == NULL && a->limits.max_streams > 0 && a->streams.count >= a->limits.max_streams)
		return (api_fail(why, API_MAXIMUM_STREAMS_LIMIT, NULL, NULL));
	if (a->limits.max_consumers > 0 && c->max_consumers > a->limits.max_consumers)
		return (api_fail(why, API_MAXIMUM_CONSUMERS_LIMIT, NULL, NULL));
	if (fits(a->reserved_bytes[c->storage] - held, wanted, account_limit(a, c->storage)) &&
	    (!grows || fits(lane->reserved_bytes - held, wanted, server_limit(a->js, c->storage))))
		return (0);
	return (api_fail(why, c->storage == STORAGE_MEMORY ? API_MEMORY_RESOURCES_EXCEEDED :
	    API_STORAGE_RESOURCES_EXCEEDED, NULL, NULL));
}

int
js_account_may_store(const struct js_account *a, enum storage storage, uint64_t bytes,
    struct api_failure *why)
{
	if (!fits(a->js->lanes[storage]->used_bytes, 0, server_limit(a->js, storage)))
		return (api_fail(why, API_INSUFFICIENT_RESOURCES, NULL, NULL));
	if (a->limits.tier == ACCESS_TIER_MISSING)
		return (api_fail(why, API_NO_LIMITS, NULL, NULL));
	if (!fits(a->used_bytes[storage], bytes, account_limit(a, storage)))
		return (api_fail(why, API_ACCOUNT_RESOURCES_EXCEEDED, NULL, NULL));
	return (0);
}

bool
js_account_has_space(const struct js_account *a, enum storage storage, uint64_t bytes)
{
	return (fits(a->js->lanes[storage]->used_bytes, bytes, server_limit(a->js, storage)) &&
	    fits(a->used_bytes[storage], bytes, account_limit(a, storage)));
}

static void
write_usage(struct json_out *j, const struct js_account *a, const struct access_jetstream *limits)
{
	json_ku64(j, "memory", a->used_bytes[STORAGE_MEMORY]);
	json_ku64(j, "storage", a->used_bytes[STORAGE_FILE]);
	json_ku64(j, "reserved_memory", a->reserved_bytes[STORAGE_MEMORY]);
	json_ku64(j, "reserved_storage", a->reserved_bytes[STORAGE_FILE]);
	json_ku64(j, "streams", a->streams.count);
	json_ku64(j, "consumers", a->consumers);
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

void
js_account_write_usage(struct json_out *j, const struct js_account *a)
{
	static const struct access_jetstream in_tiers = { .enabled = true };

	write_usage(j, a, a->limits.tier == ACCESS_TIER_NONE ? &a->limits : &in_tiers);
}

void
js_account_write_tiers(struct json_out *j, const struct js_account *a)
{
	if (a->limits.tier != ACCESS_TIER_R1)
		return;
	json_key(j, "tiers");
	json_object_begin(j);
	json_key(j, "R1");
	json_object_begin(j);
	write_usage(j, a, &a->limits);
	json_object_end(j);
	json_object_end(j);
}
