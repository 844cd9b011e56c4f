/*
 * zone - named time zones from 2025 on, without a file system.
 *
 * The C library knows one zone per process and would open its file on demand.  So all zones are read before
 * the sandbox is entered: their listed transitions, and the POSIX TZ rule that holds after the last (RFC 8536).
 * They do not change afterwards, and any thread may use them.
 */
#ifndef NATSD_COMMON_BASE_ZONE_H
#define NATSD_COMMON_BASE_ZONE_H

#include <stdint.h>

#include "common/base/str.h"

struct zone { /* zeroed: UTC */
	int32_t standard, daylight; /* seconds east of UTC; equal if there is no change */
	struct zone_change {
		int32_t month, week, weekday; /* from 1; 1 to 5, which is the last; Sunday is 0 */
		int32_t seconds;	      /* behind local midnight */
	} begin, end;			      /* of daylight time */
	const struct zone_period {
		int64_t until;
		int32_t offset;
	} *periods; /* they come before the rule above */
	size_t period_count;
};

/* zones_load - reads the machine's zones, once, before the sandbox.  Without any, only UTC exists.
 * 0; -1: no memory. */
int zones_load(void);

/* zone_find - "Europe/Berlin", "UTC", "Local".  zone_parse - "CET-1CEST,M3.5.0,M10.5.0/3".  0; -1. */
int zone_find(struct str name, struct zone *);
int zone_parse(struct str rule, struct zone *);

/* zone_offset - seconds east of UTC at that time, in seconds since the epoch. */
int32_t zone_offset(const struct zone *, int64_t time);

#endif
