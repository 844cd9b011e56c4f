/*
 * histogram - percentiles of durations in fixed memory, exact to about 6 %.
 *
 * Each power of two has eight buckets.  A zeroed histogram is empty.  One thread.
 */
#ifndef COMMON_BASE_HISTOGRAM_H
#define COMMON_BASE_HISTOGRAM_H

#include <stdint.h>

struct histogram {
	uint64_t count;
	uint64_t buckets[61 * 8];
};

void histogram_add(struct histogram *, int64_t ns); /* a negative duration counts as 0 */

/* histogram_percentile - the duration that `percent` (1..100) of all do not exceed; 0 if empty. */
int64_t histogram_percentile(const struct histogram *, unsigned percent);

#endif
