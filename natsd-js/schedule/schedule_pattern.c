#include "config.h"

#include <stdio.h>
#include <strings.h>
#include <time.h>

#include "common/base/mono.h"
#include "common/base/num.h"
#include "common/json/json_when.h"
#include "common/text/duration.h"
#include "natsd-js/core/timer.h"
#include "natsd-js/schedule/schedule_pattern.h"

#define UNRESTRICTED (UINT64_C(1) << 63) /* the field was written with "*" or "?" */
#define HORIZON_S (INT64_C(5) * 366 * 86400)

static const struct field {
	uint64_t least, most;
	/* The three-letter names of the values from `least` on, concatenated; empty: the field
	 * takes only numbers. */
	const char *names;
} fields[CRON_FIELDS] = { { 0, 59, "" }, { 0, 59, "" }, { 0, 23, "" }, { 1, 31, "" },
	{ 1, 12, "janfebmaraprmayjunjulaugsepoctnovdec" }, { 0, 6, "sunmontuewedthufrisat" } };

static const char *const aliases[][2] = { { "@yearly", "0 0 0 1 1 *" },
	{ "@annually", "0 0 0 1 1 *" }, { "@monthly", "0 0 0 1 * *" }, { "@weekly", "0 0 0 * * 0" },
	{ "@daily", "0 0 0 * * *" }, { "@midnight", "0 0 0 * * *" }, { "@hourly", "0 0 * * * *" } };

/* ---- reading ---- */

static bool
read_value(const struct field *f, struct str text, uint64_t *value)
{
	for (size_t i = 0; text.n == 3 && f->names[3 * i] != '\0'; i++)
		if (strncasecmp(text.p, f->names + 3 * i, 3) == 0) {
			*value = f->least + i;
			return (true);
		}
	return (num_parse_u64(text, f->least, f->most, value) == 0);
}

/* Parses one range of a cron field: "*", "5" or "5-10", each with an optional "/step".  Returns a
 * bit for each selected value; 0: the range is invalid. */
static uint64_t
read_range(const struct field *f, struct str step_text)
{
	struct str last_text = str_cut(&step_text, '/'), first_text = str_cut(&last_text, '-');
	uint64_t first = f->least, last = f->most, step = 1, bits = 0;

	if (step_text.p != NULL && num_parse_u64(step_text, 1, INT64_MAX, &step) != 0)
		return (0);
	if (str_eq(first_text, STR("*")) || str_eq(first_text, STR("?")))
		bits = step == 1 ? UNRESTRICTED : 0;
	else if (!read_value(f, first_text, &first) ||
	    (last_text.p != NULL && !read_value(f, last_text, &last)))
		return (0);
	else if (last_text.p == NULL && step_text.p == NULL)
		last = first;
	for (; first <= last; first += step)
		bits |= UINT64_C(1) << first;
	return (bits);
}

static int
read_cron(struct str text, struct pattern *p)
{
	unsigned n = 0;

	while (text.n > 0) {
		struct str list = str_cut(&text, ' ');

		if (list.n > 0 && n++ == CRON_FIELDS)
			return (-1);
		while (list.n > 0) {
			uint64_t bits = read_range(&fields[n - 1], str_cut(&list, ','));

			if (bits == 0)
				return (-1);
			p->allowed[n - 1] |= bits;
		}
	}
	return (n == CRON_FIELDS ? 0 : -1);
}

static int
read_time(struct str text, int64_t *ns)
{
	char quoted[2 * JSON_WHEN_MAX], why[JSON_RECORD_WHY_MAX];
	int n = snprintf(quoted, sizeof(quoted), "\"" STR_FMT "\"", STR_ARG(text));
	struct json_when when;

	if (n < 0 || (size_t)n >= sizeof(quoted) || json_when_read(str_of(quoted), &when, why) != 0)
		return (-1);
	*ns = json_when_ns(&when);
	return (0);
}

int
pattern_parse(struct str text, struct pattern *p)
{
	struct str argument = text, word = str_cut(&argument, ' ');

	*p = (struct pattern){ .kind = PATTERN_CRON };
	if (argument.n > 0 && str_eq(word, STR("@at"))) {
		p->kind = PATTERN_AT;
		return (read_time(argument, &p->ns));
	}
	if (argument.n > 0 && str_eq(word, STR("@every"))) {
		p->kind = PATTERN_EVERY;
		return (duration_parse(argument, &p->ns, NULL) == 0 && p->ns >= NS_PER_S ? 0 : -1);
	}
	for (size_t i = 0; i < sizeof(aliases) / sizeof(*aliases); i++)
		if (str_eq(text, str_of(aliases[i][0])))
			text = str_of(aliases[i][1]);
	return (read_cron(text, p));
}

/* ---- the next firing ---- */

static bool
allows(const struct pattern *p, enum cron_field field, int value)
{
	return ((p->allowed[field] >> value & 1) != 0);
}

/* As in cron: when both day and weekday are restricted, either will do. */
static bool
allows_date(const struct pattern *p, const struct tm *tm)
{
	bool day = allows(p, CRON_DAY, tm->tm_mday), weekday = allows(p, CRON_WEEKDAY, tm->tm_wday);

	if (!allows(p, CRON_MONTH, tm->tm_mon + 1))
		return (false);
	if ((p->allowed[CRON_DAY] | p->allowed[CRON_WEEKDAY]) & UNRESTRICTED)
		return (day && weekday);
	return (day || weekday);
}

/* Returns 0 if local time `tm` matches the cron pattern; otherwise a number of seconds by which the
 * search can advance without missing a match. */
static int
distance(const struct pattern *p, const struct tm *tm)
{
	int rest_of_hour = 3600 - tm->tm_min * 60 - tm->tm_sec;

	/* Not to midnight at once: a change to daylight time makes a day shorter. */
	if (!allows_date(p, tm))
		return (rest_of_hour + (tm->tm_hour < 21 ? (21 - tm->tm_hour) * 3600 : 0));
	if (!allows(p, CRON_HOUR, tm->tm_hour))
		return (rest_of_hour);
	if (!allows(p, CRON_MINUTE, tm->tm_min))
		return (60 - tm->tm_sec);
	return (!allows(p, CRON_SECOND, tm->tm_sec));
}

static int
next_cron(const struct pattern *p, const struct zone *z, int64_t after_s, int64_t *next)
{
	struct tm tm;
	int skip;

	for (int64_t t = after_s + 1; t < after_s + HORIZON_S && t < INT64_MAX / NS_PER_S; t += skip) {
		if (gmtime_r(&(time_t){ t + zone_offset(z, t) }, &tm) == NULL)
			break;
		if ((skip = distance(p, &tm)) == 0) {
			*next = t * NS_PER_S;
			return (0);
		}
	}
	return (-1);
}

static int64_t
nearest_second(int64_t ns)
{
	return (later(ns, NS_PER_S / 2) / NS_PER_S * NS_PER_S);
}

int
pattern_next(const struct pattern *p, const struct zone *z, int64_t previous, int64_t now,
    int64_t *next)
{
	if (p->kind == PATTERN_CRON)
		return (next_cron(p, z, (previous > now ? previous : now) / NS_PER_S, next));
	if (p->kind == PATTERN_AT)
		*next = p->ns;
	else if ((*next = later(nearest_second(previous), p->ns)) <= now)
		*next = later(nearest_second(now), p->ns);
	return (0);
}
