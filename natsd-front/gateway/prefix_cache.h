/*
 * prefix_cache - the names of the clusters whose hashes have come in reply prefixes.
 *
 * Only known clusters are put in, which bounds it.  A zeroed cache is empty.  One thread.
 */
#ifndef FRONT_GATEWAY_PREFIX_CACHE_H
#define FRONT_GATEWAY_PREFIX_CACHE_H

#include <sys/queue.h>

#include "common/base/id_table.h"
#include "common/base/mono.h"
#include "common/base/str.h"

#define PREFIX_CACHE_NS (300 * NS_PER_S) /* an entry lasts so long after its last use */

struct prefix_cache {
	struct id_table by_hash;
	TAILQ_HEAD(, cached_prefix) by_use;
};

/* A prefix has REPLY_PREFIX_BYTES.  prefix_cache_get - borrowed; empty: it is not there.
 * prefix_cache_put - one that is not there; without memory it stays out. */
struct str prefix_cache_get(struct prefix_cache *, const char *prefix, struct mono now);
void prefix_cache_put(struct prefix_cache *, const char *prefix, struct str cluster, struct mono now);

/* prefix_cache_due - when prefix_cache_prune() has work; 0: never. */
struct mono prefix_cache_due(const struct prefix_cache *);
void prefix_cache_prune(struct prefix_cache *, struct mono now);

#endif
