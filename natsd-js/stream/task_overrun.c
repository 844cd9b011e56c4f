/*
 * An overrun lets a follower exceed its stream's limits until it has removed the messages that no consumer needs.
 *
 * A nats-server does not log the removal of a deleted consumer's backlog: each of its replicas does that alone.  A
 * follower that still holds the backlog reaches a limit before its leader, and would evict needed messages.  So it
 * goes on storing, sweeps its own copy in the background, and then enforces the limits.  It does the same while it
 * is catching up, since it may not know of the deletion.
 *
 * A follower learns of new consumers late, so it sweeps only when messages would otherwise go, needed or not.
 */
#include "config.h"

#include "natsd-js/stream/task_priv.h"

/* The longest that a logged purge waits for the sweep, since the entries behind it wait too. */
#define PURGE_WAIT_NS (4 * NS_PER_S)

/* A copy that is catching up may store the backlog of a consumer that it never knew, so it queues a sweep. */
static bool
may_hold_backlog(struct js_stream *s)
{
	if (s->config->retention != RETENTION_INTEREST || !stream_is_replicated(s) || !s->log->may_miss_removals(s))
		return (false);
	if (!task_owes_withdrawal(s) && !s->log->is_current(s))
		task_owe_withdrawal(s);
	return (task_owes_withdrawal(s) || s->background_sweeps.has_withdrawn);
}

/* Whether stream_enforce may have messages to remove. */
static bool
may_exceed_limits(const struct js_stream *s, const struct str *subject)
{
	const struct stream_limits *l = &s->limits;
	struct filter_state found = { .messages = 0 };
	struct stream_filter *search;
	struct err err;
	enum result r;

	if (!l->discard_new && ((l->max_msgs > 0 && stream_messages(s->stored) > l->max_msgs) ||
	    (l->max_bytes > 0 && stream_bytes(s->stored) > l->max_bytes)))
		return (true);
	if (l->max_per_subject == 0 || subject == NULL)
		return (l->max_per_subject > 0);
	search = must_have(stream_filter_new(s->stored, FILTERS_OF(filter_only(*subject))));
	r = STORE_TRY(stream_filtered(search, 0, &found, &err));
	stream_filter_free(search);
	return (r != RESULT_OK || found.messages > l->max_per_subject);
}

/* A follower that was elected meanwhile sweeps through the log, so its removals must be applied too. */
static bool
is_over(const struct js_stream *s)
{
	return (s->config->retention != RETENTION_INTEREST || (!task_owes_withdrawal(s) && !task_sweep_awaits_removals(s) &&
	    (!stream_is_replicated(s) || s->log->is_current(s))));
}

void
task_end_overrun(struct js_stream *s)
{
	s->overrun.began = 0;
	timer_stop(&s->lane->background, &s->overrun.timer);
}

static void
on_timer(struct timer *timer)
{
	struct js_stream *s = OWNER_OF(timer, struct js_stream, overrun.timer);

	js_stream_at_work(s, WORK_TIMER);
	if (!is_over(s) || js_stream_ready(s, 0) != RESULT_OK) {
		task_resume_sweeps(s);
		timer_advance(&s->lane->background, timer, s->js->now + WAIT_LIMIT_NS);
		return;
	}
	task_end_overrun(s);
	task_enqueue(s, &(struct task){ .kind = TASK_LIMITS, .filter = FILTER_ALL });
}

static void
begin(struct js_stream *s)
{
	s->overrun.began = s->js->now;
	s->overrun.messages = stream_messages(s->stored);
	s->overrun.bytes = stream_bytes(s->stored);
	s->overrun.timer.fire = on_timer;
	timer_advance(&s->lane->background, &s->overrun.timer, s->js->now + WAIT_LIMIT_NS);
	task_lead_sweeps(s);
}

static uint64_t
raised(uint64_t limit, uint64_t by)
{
	return (limit == 0 ? 0 : limit + by);
}

/* The leader's copy is within the limits, and the backlog is no more than this copy held when the overrun began. */
enum result
task_overrun_enforce(struct js_stream *s, const struct str *subject, struct err *err)
{
	struct stream_limits l = s->limits;

	if (subject == NULL)
		return (RESULT_OK);
	l.max_msgs = raised(l.max_msgs, s->overrun.messages);
	l.max_bytes = raised(l.max_bytes, s->overrun.bytes);
	l.max_per_subject = raised(l.max_per_subject, s->overrun.messages);
	return (STORE_TRY(stream_enforce(s->stored, &l, subject, err)));
}

bool
task_overruns(struct js_stream *s, const struct str *subject)
{
	if (may_hold_backlog(s) && s->overrun.began == 0 && may_exceed_limits(s, subject))
		begin(s);
	return (s->overrun.began != 0);
}

bool
task_sweeps_alone(const struct js_stream *s)
{
	return (s->overrun.began != 0 && s->config->retention == RETENTION_INTEREST && !s->log->status(s).leads &&
	    s->log->knows_consumers(s));
}

bool
task_sweep_precedes_purge(struct js_stream *s)
{
	if (s->overrun.began == 0 && may_hold_backlog(s))
		begin(s);
	return (s->overrun.began != 0 && task_owes_withdrawal(s) && s->js->now < s->overrun.began + PURGE_WAIT_NS);
}
