#include "config.h"

#include "common/base/histogram.h"

void
histogram_add(struct histogram *h, int64_t ns)
{
	uint64_t v = ns < 0 ? 0 : (uint64_t)ns;
	/* Keep the four leading bits. */
	uint64_t shift = v < 16 ? 0 : (uint64_t)(60 - __builtin_clzll(v));

	h->buckets[shift * 8 + (v >> shift)]++;
	h->count++;
}

int64_t
histogram_percentile(const struct histogram *h, unsigned percent)
{
	uint64_t rank = (h->count * percent + 99) / 100, seen = h->buckets[0];
	unsigned i = 0;

	while (seen < rank)
		seen += h->buckets[++i];
	if (i < 16)
		return (i);
	return ((int64_t)(2 * (8 + i % 8) + 1) << (i / 8 - 2)); /* the middle of the bucket */
}
