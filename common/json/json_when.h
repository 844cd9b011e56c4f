/*
 * json_when - a time of day in JSON, in the zone that it was said in.
 */
#ifndef COMMON_JSON_WHEN_H
#define COMMON_JSON_WHEN_H

#include "common/json/json_record.h"

/* json_when_read - of the value as it stands in the document.  0; -1 and what Go says: parsing time "x" as
 * "2006-01-02T15:04:05Z07:00": cannot parse "x" as "2006". */
int json_when_read(struct str value, struct json_when *, char why[JSON_RECORD_WHY_MAX]);

/* json_when_print - with as many digits of the second as are not zero.  Returns out. */
#define JSON_WHEN_MAX 40
const char *json_when_print(const struct json_when *, char out[JSON_WHEN_MAX]);

/* json_when_ns - since the epoch; what lies outside of the years 1678 to 2262 is as early, or as late, as can be said. */
int64_t json_when_ns(const struct json_when *);

/* json_when_is_set - it was given, and is not Go's zero time 0001-01-01T00:00:00Z. */
static inline bool
json_when_is_set(const struct json_when *when)
{
	return (when->said && (when->seconds != INT64_C(-62135596800) || when->ns != 0));
}

#endif
