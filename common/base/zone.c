#include "config.h"

#include <ctype.h>
#include <time.h>

#include "common/base/zone.h"

#define DAY INT64_C(86400)

static bool
skip(struct str *s, char c)
{
	if (s->n == 0 || s->p[0] != c)
		return (false);
	*s = (struct str){ s->p + 1, s->n - 1 };
	return (true);
}

static bool
read_number(struct str *s, int32_t least, int32_t most, int32_t *n)
{
	size_t before = s->n;

	for (*n = 0; s->n > 0 && isdigit((unsigned char)s->p[0]) && *n <= most; s->p++, s->n--)
		*n = *n * 10 + (s->p[0] - '0');
	return (s->n < before && *n >= least && *n <= most);
}

/* [+|-]hours[:minutes[:seconds]] */
static bool
read_time(struct str *s, int32_t *total)
{
	int32_t sign = !skip(s, '+') && skip(s, '-') ? -1 : 1, hours, minutes = 0, seconds = 0;

	if (!read_number(s, 0, 167, &hours) || (skip(s, ':') && !read_number(s, 0, 59, &minutes)) ||
	    (skip(s, ':') && !read_number(s, 0, 59, &seconds)))
		return (false);
	*total = sign * (hours * 3600 + minutes * 60 + seconds);
	return (true);
}

/* "CET" or "<+03>" */
static bool
skip_name(struct str *s)
{
	size_t before = s->n;
	bool quoted = skip(s, '<');

	while (s->n > 0 && (quoted ? s->p[0] != '>' : isalpha((unsigned char)s->p[0]) != 0))
		(void)skip(s, s->p[0]);
	return (quoted ? skip(s, '>') : s->n < before);
}

/* ,M<month>.<week>.<weekday>[/<time>] */
static bool
read_change(struct str *s, struct zone_change *c)
{
	c->seconds = 2 * 3600;
	return (skip(s, ',') && skip(s, 'M') && read_number(s, 1, 12, &c->month) && skip(s, '.') &&
	    read_number(s, 1, 5, &c->week) && skip(s, '.') && read_number(s, 0, 6, &c->weekday) &&
	    (!skip(s, '/') || read_time(s, &c->seconds)));
}

int
zone_parse(struct str rule, struct zone *z)
{
	int32_t west;

	if (!skip_name(&rule) || !read_time(&rule, &west))
		return (-1);
	*z = (struct zone){ .standard = -west, .daylight = -west };
	if (!skip_name(&rule))
		return (rule.n == 0 ? 0 : -1);
	z->daylight = read_time(&rule, &west) ? -west : z->standard + 3600;
	return (read_change(&rule, &z->begin) && read_change(&rule, &z->end) && rule.n == 0 ? 0 : -1);
}

/* In local seconds since the epoch.  The last such weekday is a week before the next month's first. */
static int64_t
change_in(const struct zone_change *c, int year)
{
	struct tm first = { .tm_year = year, .tm_mon = c->month - (c->week < 5), .tm_mday = 1 };
	int64_t start = timegm(&first), weeks = c->week < 5 ? c->week - 1 : -1;

	return (start + ((c->weekday - first.tm_wday + 7) % 7 + 7 * weeks) * DAY + c->seconds);
}

int32_t
zone_offset(const struct zone *z, int64_t time)
{
	int64_t begin, end;
	struct tm tm;

	for (size_t i = 0; i < z->period_count; i++)
		if (time < z->periods[i].until)
			return (z->periods[i].offset);
	if (z->standard == z->daylight || gmtime_r(&(time_t){ time }, &tm) == NULL)
		return (z->standard);
	begin = change_in(&z->begin, tm.tm_year) - z->standard;
	end = change_in(&z->end, tm.tm_year) - z->daylight;
	if (begin < end)
		return (time >= begin && time < end ? z->daylight : z->standard);
	return (time >= end && time < begin ? z->standard : z->daylight);
}
