/*
 * Message schedules.  Each has its own subject and its number as the payload, and all have one target.
 */
#include "config.h"

#include <sys/param.h>

#include "common/base/num.h"
#include "tests/sim/cluster/work/work.h"

#define SCHEDULES_MAX 24u
#define REPEATING 2u /* the first ones fire each second */
#define TARGET_KEY SCHEDULES_MAX

struct schedule {
	int64_t sent_at;
	int64_t due_at; /* for the first time */
	bool is_confirmed, may_be_ended;
	uint64_t ended_by; /* the sequence of the message that has replaced it; 0 */
};

struct firings {
	unsigned count;
	const char *next; /* that the last one has announced */
};

static struct schedule schedules[SCHEDULES_MAX];
static unsigned count;

static const struct reply *
put(struct client *c, struct stream *s, unsigned n, const char *headers)
{
	const struct reply *r = request_next(client_send(c, s->name, stream_subject(s, n), headers,
	    str_of(text_of("%u", n))), PATIENCE_NS);

	judge_error(r);
	return (r);
}

static bool
end_schedule(struct client *c, struct stream *s, unsigned n)
{
	const struct reply *r;

	schedules[n].may_be_ended = true;
	if (schedules[n].ended_by == 0 && succeeded(r = put(c, s, n, "")))
		schedules[n].ended_by = reply_number(r, "seq");
	return (schedules[n].ended_by != 0);
}

void
op_schedule(struct client *c, struct stream *s)
{
	unsigned n = dice_below(&c->dice, 3 * SCHEDULES_MAX);

	if (n < count && schedules[n].is_confirmed) {
		(void)end_schedule(c, s, n);
	} else if (count < SCHEDULES_MAX) {
		n = count++;
		schedules[n].sent_at = now();
		schedules[n].due_at = now() + (n < REPEATING ? 0 : dice_scale(&c->dice, 10 * MS, 3 * SECONDS));
		schedules[n].is_confirmed = succeeded(put(c, s, n,
		    text_of("Nats-Schedule: %s\r\nNats-Schedule-Target: %s\r\n", n >= REPEATING ?
		    text_of("@at %s", wall_text(schedules[n].due_at)) : n == 0 ? "@every 1s" : "* * * * * *",
		    stream_subject(s, TARGET_KEY))));
	}
	fiber_sleep(dice_between(&c->dice, 0, SECONDS));
}

static bool
clock_was_wrong(const struct stream *s, unsigned n)
{
	return (is_troubled(s->history.scope, 0, WRONG_CLOCK, schedules[n].sent_at, now()));
}

/* A repeating schedule does not wait for a clock that was set far back.  Firings that a full disk has refused
 * move its planned time on from `announced`, and leave no message. */
static bool
follows_clock_back(const struct stream *s, unsigned n, const char *announced, const char *next)
{
	bool may_be_later = is_troubled(s->history.scope, 0, TAKES_SPACE, schedules[n].sent_at, now());
	int64_t planned = MAX(wall_parse(announced), may_be_later ? wall_parse(wall_text(now())) : 0);

	return (planned - wall_parse(next) >= 60 * SECONDS);
}

/* A single firing announces "purge", so a second one repeats that. */
static void
check_firing(const struct stream *s, const struct stored *m, struct firings *all)
{
	const char *next = stored_header(m, "Nats-Schedule-Next");
	const char *what = text_of("#%u shows that schedule %s has fired", m->request->number, m->payload.p);
	uint64_t n = 0;
	int64_t due;

	JUDGE(RULE_SCHEDULE, s->name, num_parse_u64(m->payload, 0, SCHEDULES_MAX - 1, &n) != 0 || n >= count, "%s with another payload", what);
	if (all[n].count > 0)
		JUDGE_UNLESS(clock_was_wrong(s, (unsigned)n) && follows_clock_back(s, (unsigned)n, all[n].next, next),
		    RULE_SCHEDULE, s->name, strcmp(next, all[n].next) <= 0, "%s twice", what);
	due = all[n].count > 0 ? wall_parse(all[n].next) : schedules[n].due_at;
	JUDGE(RULE_SCHEDULE, s->name, schedules[n].ended_by != 0 && m->seq > schedules[n].ended_by, "%s after its end", what);
	JUDGE_UNLESS(clock_was_wrong(s, (unsigned)n), RULE_SCHEDULE, s->name, m->time / SECONDS < due / SECONDS,
	    "%s early", what);
	all[n] = (struct firings){ all[n].count + 1, next };
}

/* A repeating schedule must still be running.  It is then ended, so that the stream comes to rest. */
const char *
timetable_is_kept(struct client *c, struct stream *s)
{
	struct firings firings[SCHEDULES_MAX] = { { 0, NULL } };
	const char *recently = wall_text(now() - 2 * SECONDS), *soon = wall_text(now() + 65 * SECONDS);
	struct stored m = { .seq = 0 };

	do {
		if (!read_stored(c, s, m.seq + 1, &m))
			return ("a get is not answered");
		if (m.seq != 0 && strcmp(m.subject, stream_subject(s, TARGET_KEY)) == 0)
			check_firing(s, &m, firings);
	} while (m.seq != 0);
	for (unsigned n = 0; n < count; n++) {
		bool is_due = n >= REPEATING || !clock_was_wrong(s, n);

		if (is_due && schedules[n].is_confirmed && !schedules[n].may_be_ended &&
		    (firings[n].count == 0 || (n < REPEATING && strcmp(firings[n].next, recently) < 0)))
			return (text_of("schedule %u does not fire", n));
		if (n < REPEATING && !schedules[n].may_be_ended && firings[n].count > 0 && strcmp(firings[n].next, soon) > 0)
			return (text_of("schedule %u waits for the time of a wrong clock", n));
		if (n < REPEATING && !end_schedule(c, s, n))
			return ("a publish is not acknowledged");
	}
	return (NULL);
}
