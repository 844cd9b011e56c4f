#include "config.h"

#include <stdio.h>
#include <string.h>

#include "common/json/json_when.h"
#include "common/base/mono.h"
#include "common/text/quote.h"

#define LAYOUT "2006-01-02T15:04:05Z07:00"
#define DAY 86400

/* ---- the calendar; years begin in March here, so that a leap day is their last ---- */

static int64_t
days_of(int64_t year, int64_t month, int64_t day)
{
	int64_t y = year - (month <= 2), era = (y >= 0 ? y : y - 399) / 400, in_era = y - era * 400;
	int64_t in_year = (153 * (month + (month > 2 ? -3 : 9)) + 2) / 5 + day - 1;

	return (era * 146097 + in_era * 365 + in_era / 4 - in_era / 100 + in_year - 719468);
}

static void
date_of(int64_t days, int64_t *year, int64_t *month, int64_t *day)
{
	int64_t z = days + 719468, era = (z >= 0 ? z : z - 146096) / 146097, in_era = z - era * 146097;
	int64_t y = (in_era - in_era / 1460 + in_era / 36524 - in_era / 146096) / 365;
	int64_t in_year = in_era - (365 * y + y / 4 - y / 100), m = (5 * in_year + 2) / 153;

	*day = in_year - (153 * m + 2) / 5 + 1;
	*month = m + (m < 10 ? 3 : -9);
	*year = y + era * 400 + (*month <= 2);
}

static int64_t
month_days(int64_t year, int64_t month)
{
	int64_t next = month == 12 ? days_of(year + 1, 1, 1) : days_of(year, month + 1, 1);

	return (next - days_of(year, month, 1));
}

/* ---- reading ---- */

struct scan {
	struct str all;
	size_t at;
	char *why; /* set: it is over */
	bool failed;
};

static void
fail_at(struct scan *s, const char *element)
{
	char text[QUOTE_TEXT_MAX], rest[QUOTE_TEXT_MAX];

	if (s->failed)
		return;
	s->failed = true;
	if (snprintf(s->why, JSON_RECORD_WHY_MAX, "parsing time %s as \"" LAYOUT "\": cannot parse %s as \"%s\"",
		quote(s->all, text), quote((struct str){ s->all.p + s->at, s->all.n - s->at }, rest),
		element) >= JSON_RECORD_WHY_MAX)
		s->why[JSON_RECORD_WHY_MAX - 1] = '\0';
}

/* It reads well, but. */
static void
fail_but(struct scan *s, const char *what, const char *more)
{
	char text[QUOTE_TEXT_MAX];

	if (s->failed)
		return;
	s->failed = true;
	if (snprintf(s->why, JSON_RECORD_WHY_MAX, "parsing time %s: %s%s", quote(s->all, text), what, more) >=
	    JSON_RECORD_WHY_MAX)
		s->why[JSON_RECORD_WHY_MAX - 1] = '\0';
}

static void
fail_range(struct scan *s, const char *what)
{
	fail_but(s, what, " out of range");
}

static void
fail_extra(struct scan *s)
{
	char rest[QUOTE_TEXT_MAX];

	fail_but(s, "extra text: ", quote((struct str){ s->all.p + s->at, s->all.n - s->at }, rest));
}

static bool
digit_at(const struct scan *s, size_t at)
{
	return (at < s->all.n && s->all.p[at] >= '0' && s->all.p[at] <= '9');
}

static int64_t
digits(struct scan *s, unsigned n, const char *element)
{
	int64_t v = 0;

	for (unsigned i = 0; i < n; i++) {
		if (!digit_at(s, s->at + i)) {
			fail_at(s, element);
			return (0);
		}
		v = v * 10 + (s->all.p[s->at + i] - '0');
	}
	s->at += n;
	return (v);
}

static void
mark(struct scan *s, char c)
{
	if (!s->failed && s->at < s->all.n && s->all.p[s->at] == c)
		s->at++;
	else
		fail_at(s, (char[]){ c, '\0' });
}

static int64_t
within(struct scan *s, const char *element, const char *what, int64_t least, int64_t most)
{
	int64_t v = digits(s, 2, element);

	if (v < least || v > most)
		fail_range(s, what);
	return (v);
}

/* Behind a point or a comma; what is finer than a nanosecond is cut. */
static uint32_t
fraction(struct scan *s)
{
	uint32_t ns = 0, unit = 100000000;

	if (s->failed || s->at >= s->all.n || (s->all.p[s->at] != '.' && s->all.p[s->at] != ',') ||
	    !digit_at(s, s->at + 1))
		return (0);
	for (s->at++; digit_at(s, s->at); s->at++, unit /= 10)
		ns += (uint32_t)(s->all.p[s->at] - '0') * unit;
	return (ns);
}

static int32_t
zone(struct scan *s)
{
	int64_t hours, minutes;
	size_t begin = s->at;
	char sign = s->at < s->all.n ? s->all.p[s->at] : '\0';

	if (s->failed || sign == 'Z') {
		s->at++;
		return (0);
	}
	if ((sign != '+' && sign != '-') || s->all.n - s->at < 6 || !digit_at(s, s->at + 1) ||
	    !digit_at(s, s->at + 2) || s->all.p[s->at + 3] != ':') {
		fail_at(s, "Z07:00");
		return (0);
	}
	s->at++;
	hours = digits(s, 2, "Z07:00");
	s->at++;
	minutes = digits(s, 2, "Z07:00");
	if (hours > 24 || minutes > 60) {
		s->at = begin;
		fail_range(s, hours > 24 ? "time zone offset hour" : "time zone offset minute");
	}
	return ((int32_t)((sign == '-' ? -60 : 60) * (hours * 60 + minutes)));
}

int
json_when_read(struct str value, struct json_when *to, char why[JSON_RECORD_WHY_MAX])
{
	struct scan s = { .why = why };
	int64_t year, month, day, hour, minute, second;
	struct json_when w = { .said = true };

	if (value.n < 2 || value.p[0] != '"') {
		snprintf(why, JSON_RECORD_WHY_MAX, "Time.UnmarshalJSON: input is not a JSON string");
		return (-1);
	}
	s.all = (struct str){ value.p + 1, value.n - 2 };
	year = digits(&s, 4, "2006");
	mark(&s, '-');
	month = within(&s, "01", "month", 1, 12);
	mark(&s, '-');
	day = digits(&s, 2, "02");
	mark(&s, 'T');
	hour = within(&s, "15", "hour", 0, 23);
	mark(&s, ':');
	minute = within(&s, "04", "minute", 0, 59);
	mark(&s, ':');
	second = within(&s, "05", "second", 0, 59);
	w.ns = fraction(&s);
	w.zone = zone(&s);
	if (!s.failed && (day < 1 || day > month_days(year, month)))
		fail_range(&s, "day");
	if (!s.failed && s.at != s.all.n)
		fail_extra(&s);
	if (s.failed)
		return (-1);
	w.seconds = days_of(year, month, day) * DAY + hour * 3600 + minute * 60 + second - w.zone;
	*to = w;
	return (0);
}

/* ---- writing ---- */

/* The last `width` digits, and a character behind them. */
static char *
put_field(char *at, int64_t value, int width, char behind)
{
	uint32_t rest = (uint32_t)value;

	for (int i = width - 1; i >= 0; i--, rest /= 10)
		at[i] = (char)('0' + rest % 10);
	at[width] = behind;
	return (at + width + 1);
}

const char *
json_when_print(const struct json_when *w, char out[JSON_WHEN_MAX])
{
	int64_t local = w->seconds + w->zone, days = (local >= 0 ? local : local - DAY + 1) / DAY;
	int64_t year, month, day, rest = local - days * DAY;
	int zone_minutes = (w->zone < 0 ? -w->zone : w->zone) / 60;
	char *at;

	date_of(days, &year, &month, &day);
	at = put_field(put_field(put_field(out, year, 4, '-'), month, 2, '-'), day, 2, 'T');
	at = put_field(put_field(at, rest / 3600, 2, ':'), rest / 60 % 60, 2, ':');
	at = put_field(put_field(at, rest % 60, 2, '.'), w->ns, 9, '0');
	while (at[-1] == '0')
		at--;
	at -= at[-1] == '.';
	*at++ = w->zone == 0 ? 'Z' : w->zone < 0 ? '-' : '+';
	*at = '\0';
	if (w->zone != 0)
		(void)put_field(put_field(at, zone_minutes / 60, 2, ':'), zone_minutes % 60, 2, '\0');
	return (out);
}

int64_t
json_when_ns(const struct json_when *when)
{
	const int64_t most = INT64_MAX / NS_PER_S - 1;

	if (when->seconds > most)
		return (INT64_MAX);
	return (when->seconds < -most ? INT64_MIN : when->seconds * NS_PER_S + when->ns);
}
