/*
 * Checks the storage limits of the server and of accounts.  A negative limit means unlimited.
 */
#include "config.h"

#include <sys/param.h>

#include "common/base/log.h"
#include "common/base/num.h"
#include "common/disk/disk_shm.h"
#include "common/message/group_frame.h"
#include "natsd-js/stream/account_limits.h"

/* Publishes in flight may take a clustered server 1/OVERSHOOT_PART beyond its memory limit. */
#define OVERSHOOT_PART 8u
#define RAFT_LOG_SHARE 8u /* the Raft log gets 1/8 of the volume, at most RAFT_LOG_BYTES */
#define RAFT_LOG_BYTES (UINT64_C(256) << 20)

static int64_t
account_limit(const struct access_limits *limits, enum storage storage)
{
	return (storage == STORAGE_MEMORY ? limits->max_memory : limits->max_store);
}

static int64_t
server_limit(const struct jetstream *js, enum storage storage)
{
	if (storage != STORAGE_MEMORY)
		return (js->options->js_max_store);
	return (js->memory_is_raised ? js->memory_ceiling : js->options->js_max_memory);
}

void
js_memory_limit_open(struct jetstream *js)
{
	uint64_t bytes;

	js->memory_is_raised = disk_shm_extent(js->lanes[STORAGE_MEMORY]->disk, &bytes) == SHM_EXTENDED;
	if (bytes != 0)
		js->memory_ceiling = MAX(js->options->js_max_memory, (int64_t)(MIN(bytes, (uint64_t)js->options->memory_limit) / 4 * 3));
}

void
js_memory_limit_follow(struct jetstream *js)
{
	const struct lane *l = js->lanes[STORAGE_MEMORY];
	uint64_t usual = (uint64_t)js->options->js_max_memory;

	if (js->memory_ceiling == 0 || js->memory_is_raised ||
	    (l->reserved_bytes <= usual && (js->standalone || l->used_bytes <= usual + usual / OVERSHOOT_PART)))
		return;
	js->memory_is_raised = true;
	disk_shm_extend(l->disk);
	log_warn("Memory streams need more than the default max_memory_store of %llu MB, and now get up to %lld MB; the "
	    "container may run out of memory, so raise its limit, shrink the streams or set max_memory_store",
	    (unsigned long long)(usual >> 20), (long long)(js->memory_ceiling >> 20));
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

/* Checks that a reservation fits the limit.  A stream without max_bytes needs one free byte. */
static int
reserve(uint64_t reserved, uint64_t bytes, int64_t limit, enum storage storage, struct api_failure *why)
{
	if (fits(reserved, bytes > 0 ? bytes : 1, limit))
		return (0);
	return (api_fail(why, storage == STORAGE_MEMORY ? API_MEMORY_RESOURCES_EXCEEDED :
	    API_STORAGE_RESOURCES_EXCEEDED, NULL, NULL));
}

/* The bytes that file streams can hold on this volume, given that they hold `used` now.  A cluster
 * leaves a share of the volume to the Raft log.  That share includes the space that natsd-raft has
 * already reserved, which is added first so that it is not subtracted twice. */
int64_t
js_volume_limit(const struct jetstream *js, uint64_t used)
{
	uint64_t bytes = store_room(js->lanes[STORAGE_FILE]->store) + used + (js->standalone ? 0 : GROUP_RESERVE_BYTES);

	bytes -= bytes / (STORE_TIGHT_PART + 1);
	return ((int64_t)(bytes - (js->standalone ? 0 : MIN(bytes / RAFT_LOG_SHARE, RAFT_LOG_BYTES))));
}

int
js_server_may_reserve(const struct jetstream *js, const struct stream_config *c,
    const struct stream_config *old, struct api_failure *why)
{
	if (old != NULL && reservation_of(c) <= reservation_of(old))
		return (0);
	return (js_server_may_reserve_beside(js, c, js->lanes[c->storage]->reserved_bytes - reservation_of(old), why));
}

int
js_server_may_reserve_beside(const struct jetstream *js, const struct stream_config *c, uint64_t others,
    struct api_failure *why)
{
	uint64_t bytes = reservation_of(c);

	if (c->storage == STORAGE_FILE && bytes > 0 &&
	    reserve(others, bytes, js_volume_limit(js, js->lanes[STORAGE_FILE]->used_bytes), c->storage, why) != 0)
		return (-1);
	if (c->storage == STORAGE_MEMORY && js->memory_ceiling != 0)
		return (reserve(others, bytes, js->memory_ceiling, c->storage, why));
	return (reserve(others, bytes, server_limit(js, c->storage), c->storage, why));
}

/* Checks a stream's configuration against its account's limits; -1 sets `why`.  Unless the
 * account's limits are tiered by replica count, max_bytes counts once for each replica. */
int
js_account_may_reserve(const struct js_account *a, const struct stream_config *c,
    const struct account_figures *others, bool joins, struct api_failure *why)
{
	const struct access_limits *limits = js_account_limits(a, c->num_replicas);
	int64_t copies = !a->limits.tiered && c->num_replicas > 1 ? c->num_replicas : 1, bytes = INT64_MAX;

	if (!limits->exists)
		return (api_fail(why, API_NO_LIMITS, NULL, NULL));
	if (joins && limits->max_streams > 0 && others->streams >= (uint64_t)limits->max_streams)
		return (api_fail(why, API_MAXIMUM_STREAMS_LIMIT, NULL, NULL));
	if (limits->max_consumers > 0 && c->max_consumers > limits->max_consumers)
		return (api_fail(why, API_MAXIMUM_CONSUMERS_LIMIT, NULL, NULL));
	if (!num_mul_i64((int64_t)reservation_of(c), copies, &bytes))
		bytes = INT64_MAX;
	return (reserve(others->reserved[c->storage], (uint64_t)bytes, account_limit(limits, c->storage), c->storage, why));
}

bool
js_exceeds_limit(const struct jetstream *js, enum storage storage)
{
	return (!fits(js->lanes[storage]->used_bytes, 0, server_limit(js, storage)));
}

/* Checks that server and account may store `bytes` more; -1 sets `why`.  A limit that is tiered by
 * replica count applies to one copy of the data; any other to all copies. */
int
js_account_may_store(const struct js_account *a, const struct stream_config *c, uint64_t bytes,
    struct api_failure *why)
{
	const struct access_limits *limits = js_account_limits(a, c->num_replicas);
	unsigned tier = js_account_tier(a, c->num_replicas);
	int64_t limit = account_limit(limits, c->storage), used;

	if (js_exceeds_limit(a->js, c->storage))
		return (api_fail(why, API_INSUFFICIENT_RESOURCES, NULL, NULL));
	if (!limits->exists)
		return (api_fail(why, API_NO_LIMITS, NULL, NULL));
	if (limit < 0)
		return (0);
	used = (int64_t)a->used_bytes[c->storage] + a->tier_offset[tier][c->storage] +
	    (int64_t)(bytes + a->staged_bytes[c->storage]) * c->num_replicas;
	if ((tier > 1 ? used / tier : used) > limit)
		return (api_fail(why, API_ACCOUNT_RESOURCES_EXCEEDED, NULL, NULL));
	return (0);
}

bool
js_account_has_space(const struct js_account *a, enum storage storage, uint64_t bytes)
{
	return (fits(a->js->lanes[storage]->used_bytes, bytes, server_limit(a->js, storage)) &&
	    fits(a->used_bytes[storage] + a->staged_bytes[storage], bytes, account_limit(js_account_limits(a, 1), storage)));
}

struct consumer_around
js_account_consumer_limits(const struct js_account *a, const struct stream_config *c)
{
	const struct options *o = a->js->options;

	return ((struct consumer_around){ .stream = c, .standalone = a->js->standalone, .max_ack_pending = o->js_max_ack_pending,
	    .account_max_ack_pending = js_account_limits(a, c->num_replicas)->max_ack_pending,
	    .max_request_batch = o->js_max_request_batch });
}
