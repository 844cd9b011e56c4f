#include "config.h"

#include "common/hub/durations.h"

#include "common/base/mono.h"

void
durations_add(struct durations *d, int64_t ns)
{
	unsigned bucket = 0;

	while (bucket < TURN_BUCKETS && ns > turn_bucket_us[bucket] * NS_PER_US)
		bucket++;
	d->counts[bucket]++;
	d->total_ns += ns;
	if (ns > d->longest_ns)
		d->longest_ns = ns;
}

void
durations_write(struct json_out *j, const char *key, const char *total_key, const struct durations *d)
{
	json_key(j, key);
	json_object_begin(j);
	json_ku64(j, total_key, (uint64_t)d->total_ns);
	json_ku64(j, "max_ns", (uint64_t)d->longest_ns);
	json_key(j, "counts");
	json_array_begin(j);
	for (unsigned i = 0; i <= TURN_BUCKETS; i++)
		json_u64(j, d->counts[i]);
	json_array_end(j);
	json_object_end(j);
}
