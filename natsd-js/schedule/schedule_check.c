#include "config.h"

#include "common/subject/subject.h"
#include "common/text/header.h"
#include "natsd-js/schedule/schedule.h"

enum api_error
schedule_next(const struct js_headers *h, int64_t previous, int64_t now, int64_t *next, bool *repeats)
{
	struct zone zone = { .standard = 0 };
	bool zoned = h->schedule_zone.p != NULL;
	struct pattern pattern;

	if (zoned && zone_find(h->schedule_zone, &zone) != 0)
		return (API_MESSAGE_SCHEDULES_TIME_ZONE_INVALID);
	if (pattern_parse(h->schedule, &pattern) != 0 || (zoned && pattern.kind != PATTERN_CRON) ||
	    pattern_next(&pattern, &zone, previous, now, next) != 0)
		return (API_MESSAGE_SCHEDULES_PATTERN_INVALID);
	*repeats = pattern.kind != PATTERN_AT;
	return (0);
}

static bool
is_other_subject(const struct publish *p, struct str subject)
{
	return (subject_valid_publish(subject) && !str_eq(subject, p->proposed.m.subject));
}

static bool
is_other_stream_subject(const struct publish *p, struct str subject)
{
	return (is_other_subject(p, subject) &&
	    filter_tree_first(&p->stream->account->subjects, subject) == p->stream);
}

static enum api_error
schedule_error(const struct publish *p)
{
	int64_t now = p->proposed.m.time, ns;
	const struct js_headers *h = p->h;
	enum api_error error;
	bool repeats;

	if (!p->stream->config->allow_msg_schedules)
		return (API_MESSAGE_SCHEDULES_DISABLED);
	if ((error = schedule_next(h, now, now, &ns, &repeats)) != 0)
		return (error);
	if (h->schedule_ttl.n > 0 && ttl_parse(h->schedule_ttl, &ns) != 0)
		return (API_MESSAGE_SCHEDULES_TTL_INVALID);
	if (h->schedule_rollup.n > 0 && !str_eq(h->schedule_rollup, STR("sub")))
		return (API_MESSAGE_SCHEDULES_ROLLUP_INVALID);
	if (h->schedule_ttl.n > 0 && !p->stream->config->allow_msg_ttl)
		return (API_MESSAGE_TTL_DISABLED);
	if (!is_other_stream_subject(p, h->schedule_target))
		return (API_MESSAGE_SCHEDULES_TARGET_INVALID);
	if (h->schedule_source.n > 0 && (!is_other_stream_subject(p, h->schedule_source) ||
		str_eq(h->schedule_source, h->schedule_target)))
		return (API_MESSAGE_SCHEDULES_SOURCE_INVALID);
	if (h->rollup.n > 0 && !str_eq(h->rollup, STR("sub")))
		return (API_MESSAGE_SCHEDULES_ROLLUP_INVALID);
	return (schedule_has_room(p->stream, p->proposed.m.subject) ? 0 : API_MEMORY_RESOURCES_EXCEEDED);
}

/* A client may end a schedule with another message, but purge nothing else that way. */
static enum api_error
cancellation_error(const struct publish *p)
{
	struct store_message last;
	enum result r;
	struct err err;

	if (!str_eq(p->h->schedule_next, STR("purge")) || !is_other_subject(p, p->h->scheduler))
		return (API_MESSAGE_SCHEDULES_SCHEDULER_INVALID);
	if (!p->stream->config->allow_msg_schedules)
		return (API_MESSAGE_SCHEDULES_DISABLED);
	r = stream_last(p->stream->stored, p->h->scheduler, UINT64_MAX, &last, &err);
	if (r == RESULT_NONE || (r == RESULT_OK && header_get(last.headers, STR("Nats-Schedule")).n > 0))
		return (0);
	return (API_MESSAGE_SCHEDULES_SCHEDULER_INVALID);
}

int
schedule_check(struct publish *p)
{
	struct store_message *m = &p->proposed.m;
	const struct js_headers *h = p->h;
	enum api_error error = h->schedule.n > 0 ? schedule_error(p) : 0;

	if (error == 0 && p->origin == FROM_CLIENT && h->schedule_next.n + h->scheduler.n > 0)
		error = cancellation_error(p);
	if (error != 0)
		return (publish_refuse(p, error));
	if (str_eq(h->schedule_next, STR("purge")))
		p->proposed.ends_schedule = h->scheduler;
	if (h->schedule.n > 0 && h->rollup.n == 0) {
		p->parsed.rollup = STR("sub");
		m->headers = headers_with(&p->memory, m->headers, "Nats-Rollup", p->parsed.rollup);
	}
	return (0);
}
