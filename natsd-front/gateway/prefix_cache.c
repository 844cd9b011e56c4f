#include "config.h"

#include "natsd-front/gateway/prefix_cache.h"

#include <stdlib.h>

#include "natsd-front/base/reply_path.h"

struct cached_prefix {
	TAILQ_ENTRY(cached_prefix) link;
	uint64_t key;
	struct mono until;
	char cluster[];
};

static uint64_t
key_of(const char *prefix)
{
	uint64_t key = 0;

	memcpy(&key, prefix + REPLY_CLUSTER_AT, REPLY_HASH_BYTES);
	return (key);
}

struct str
prefix_cache_get(struct prefix_cache *cache, const char *prefix, struct mono now)
{
	struct cached_prefix *p = id_table_get(&cache->by_hash, key_of(prefix));

	if (p == NULL)
		return (STR_NONE);
	p->until = mono_add_ns(now, PREFIX_CACHE_NS);
	TAILQ_REMOVE(&cache->by_use, p, link);
	TAILQ_INSERT_TAIL(&cache->by_use, p, link);
	return (str_of(p->cluster));
}

void
prefix_cache_put(struct prefix_cache *cache, const char *prefix, struct str cluster, struct mono now)
{
	struct cached_prefix *p = malloc(sizeof(*p) + cluster.n + 1);

	if (cache->by_hash.count == 0)
		TAILQ_INIT(&cache->by_use);
	if (p == NULL || id_table_put(&cache->by_hash, key_of(prefix), p) != 0) {
		free(p);
		return;
	}
	p->key = key_of(prefix);
	p->until = mono_add_ns(now, PREFIX_CACHE_NS);
	str_terminate(p->cluster, cluster.n + 1, cluster);
	TAILQ_INSERT_TAIL(&cache->by_use, p, link);
}

struct mono
prefix_cache_due(const struct prefix_cache *cache)
{
	return (TAILQ_EMPTY(&cache->by_use) ? (struct mono){ 0 } : TAILQ_FIRST(&cache->by_use)->until);
}

void
prefix_cache_prune(struct prefix_cache *cache, struct mono now)
{
	for (struct cached_prefix *p = TAILQ_FIRST(&cache->by_use), *next;
	    p != NULL && !mono_before(now, p->until); p = next) {
		next = TAILQ_NEXT(p, link);
		TAILQ_REMOVE(&cache->by_use, p, link);
		id_table_remove(&cache->by_hash, p->key);
		free(p);
	}
	if (cache->by_hash.count == 0)
		id_table_free(&cache->by_hash);
}
