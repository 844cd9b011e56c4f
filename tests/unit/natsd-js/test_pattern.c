/*
 * Schedule patterns, and time zone rules against the C library's.
 */
#include "config.h"

#include <time.h>

#include "common/base/mono.h"
#include "natsd-js/schedule/schedule_pattern.h"
#include "natsd-js/stream/headers.h"
#include "tests/unit/unit.h"

#define BERLIN "CET-1CEST,M3.5.0,M10.5.0/3"
#define NOW_S INT64_C(1900929600) /* Thursday 2030-03-28T12:00:00Z */

static const struct {
	const char *pattern, *zone, *next; /* next NULL: refused */
} patterns[] = {
	{ "* * * * * *", "UTC0", "2030-03-28T12:00:01Z" },
	{ "@hourly", "<+0545>-5:45", "2030-03-28T12:15:00Z" },
	{ "@weekly", "UTC0", "2030-03-31T00:00:00Z" },
	{ "@monthly", BERLIN, "2030-03-31T22:00:00Z" },
	{ "0 30 2 * * SUN", BERLIN, "2030-04-07T00:30:00Z" }, /* the first has no 02:30 */
	{ "0 0 0 29 feb ?", "UTC0", "2032-02-29T00:00:00Z" },
	{ "0 0 0 15 * fri", "UTC0", "2030-03-29T00:00:00Z" },
	{ "10/20 5-7,30 * * * *", "UTC0", "2030-03-28T12:05:10Z" },
	{ "@every 1m30s", "UTC0", "2030-03-28T12:01:30Z" },
	{ "@at 2001-01-01T01:00:00+01:00", "UTC0", "2001-01-01T00:00:00Z" },
	{ "0 0 0 30 2 *", "UTC0", NULL },
	{ "* * * * *", "UTC0", NULL },
	{ "* * * * * * *", "UTC0", NULL },
	{ "* * * * * 7", "UTC0", NULL },
	{ "*/0 * * * * *", "UTC0", NULL },
	{ "5-4 * * * * *", "UTC0", NULL },
	{ "@every 999ms", "UTC0", NULL },
	{ "@at noon", "UTC0", NULL },
};

START_TEST(next_firing)
{
	int64_t now = NOW_S * NS_PER_S, next;
	char text[JSON_WHEN_MAX];
	struct pattern p;
	struct zone z;

	ck_assert_int_eq(zone_parse(str_of(patterns[_i].zone), &z), 0);
	if (pattern_parse(str_of(patterns[_i].pattern), &p) != 0 ||
	    pattern_next(&p, &z, now, now, &next) != 0)
		ck_assert_ptr_null(patterns[_i].next);
	else
		ck_assert_pstr_eq(time_text(next, text).p, patterns[_i].next);
}
END_TEST

static const char *const rules[] = { BERLIN, "EST5EDT,M3.2.0,M11.1.0", "IST-1GMT0,M10.5.0,M3.5.0/1",
	"<+1030>-10:30<+11>-11,M10.1.0,M4.1.0", "<-02>2<-01>,M3.5.0/-1,M10.5.0/0", "JST-9" };

START_TEST(offsets_as_the_c_library)
{
	struct zone z;
	struct tm tm;

	ck_assert_int_eq(zone_parse(str_of(rules[_i]), &z), 0);
	/* NOLINTNEXTLINE(concurrency-mt-unsafe): the test has one thread */
	ck_assert_int_eq(setenv("TZ", rules[_i], 1), 0);
	tzset();
	for (time_t t = NOW_S; t < NOW_S + INT64_C(2) * 366 * 86400; t += 1800)
		if (zone_offset(&z, t) != localtime_r(&t, &tm)->tm_gmtoff)
			ck_abort_msg("%s differs at %lld", rules[_i], (long long)t);
}
END_TEST

/* Morocco and Palestine list future changes that no rule describes. */
static const char *const names[] = { "Africa/Casablanca", "Asia/Gaza", "Europe/Berlin", "America/Nuuk", "Asia/Tokyo" };

START_TEST(named_zones_as_the_c_library)
{
	struct zone z;
	struct tm tm;

	ck_assert_int_eq(zones_load(), 0);
	for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++) {
		ck_assert_int_eq(zone_find(str_of(names[i]), &z), 0);
		/* NOLINTNEXTLINE(concurrency-mt-unsafe): the test has one thread */
		ck_assert_int_eq(setenv("TZ", names[i], 1), 0);
		tzset();
		for (time_t t = 1735689600, end = t + INT64_C(70) * 366 * 86400; t < end; t += 90000)
			if (zone_offset(&z, t) != localtime_r(&t, &tm)->tm_gmtoff)
				ck_abort_msg("%s differs at %lld", names[i], (long long)t);
	}
}
END_TEST

UNIT_MAIN("pattern",
    tcase_add_test(tc, named_zones_as_the_c_library);
    unit_rows(tc, next_firing, patterns);
    unit_rows(tc, offsets_as_the_c_library, rules);)
