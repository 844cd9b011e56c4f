/*
 * durations - a histogram for a role's report, with the buckets of frame.h.
 */
#ifndef COMMON_HUB_DURATIONS_H
#define COMMON_HUB_DURATIONS_H

#include "common/json/json_out.h"
#include "common/message/frame.h"

struct durations { /* zeroed: empty */
	uint64_t counts[TURN_BUCKETS + 1];
	int64_t total_ns, longest_ns;
};

void durations_add(struct durations *, int64_t ns);

/* durations_write - the member `key`, an object with `total_key`, "max_ns" and "counts". */
void durations_write(struct json_out *, const char *key, const char *total_key, const struct durations *);

#endif
