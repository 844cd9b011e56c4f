/*
 * zone - time zones for schedules, without a file system.
 *
 * Schedules concern only the future, so of each zoneinfo file only the last line is kept: the POSIX
 * TZ rule that holds from its last listed transition on (RFC 8536, 3.3).
 */
#ifndef NATSD_JS_SCHEDULE_ZONE_H
#define NATSD_JS_SCHEDULE_ZONE_H

#include <stdint.h>

#include "common/base/str.h"

struct zone { /* zeroed: UTC */
	int32_t standard, daylight; /* seconds east of UTC; equal if there is no change */
	struct zone_change {
		int32_t month, week, weekday; /* from 1; 1 to 5, which is the last; Sunday is 0 */
		int32_t seconds;	      /* behind local midnight */
	} begin, end;			      /* of daylight time */
};

/* zones_load - reads the machine's zones, once, before the sandbox.  Without any, only UTC exists. */
void zones_load(void);

/* zone_find - "Europe/Berlin", "UTC", "Local".  zone_parse - "CET-1CEST,M3.5.0,M10.5.0/3".  0; -1. */
int zone_find(struct str name, struct zone *);
int zone_parse(struct str rule, struct zone *);

/* zone_offset - seconds east of UTC at that time, in seconds since the epoch. */
int32_t zone_offset(const struct zone *, int64_t time);

#endif
