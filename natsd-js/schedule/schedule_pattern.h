/*
 * schedule_pattern - when a scheduled message fires: the value of the header Nats-Schedule.
 *
 *	@at 2030-01-01T00:00:00Z	once
 *	@every 1h30m			at an interval of at least a second
 *	0 30 9 * jan-mar mon,fri	second, minute, hour, day, month, weekday, as in cron
 *	@hourly @daily @midnight @weekly @monthly @yearly @annually
 */
#ifndef NATSD_JS_SCHEDULE_SCHEDULE_PATTERN_H
#define NATSD_JS_SCHEDULE_SCHEDULE_PATTERN_H

#include "common/base/zone.h"

enum cron_field { CRON_SECOND, CRON_MINUTE, CRON_HOUR, CRON_DAY, CRON_MONTH, CRON_WEEKDAY, CRON_FIELDS };

struct pattern {
	enum { PATTERN_AT, PATTERN_EVERY, PATTERN_CRON } kind;
	/* PATTERN_AT: the time of firing; PATTERN_EVERY: the interval. */
	int64_t ns;
	/* For each cron field, bit n is set if the value n matches; bit 63 marks "*" or "?". */
	uint64_t allowed[CRON_FIELDS];
};

/* Parses a schedule's pattern.  Returns 0, or -1 if it is invalid. */
int pattern_parse(struct str, struct pattern *);

/* pattern_next - the firing that follows the one at `previous`; those missed before `now` are
 * skipped.  Times are ns since the epoch.  0; -1: there is none within five years. */
int pattern_next(const struct pattern *, const struct zone *, int64_t previous, int64_t now,
    int64_t *next);

#endif
