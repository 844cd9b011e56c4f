/*
 * Removals that the disk holds up, mostly by a block that cannot be read.  None is skipped.
 *
 * A replica applies nothing until its removal is done.  A stream without peers stays in service, but takes no
 * message and answers no get that a blocked removal may concern.
 */
#include "config.h"

#include <sys/param.h>

#include "natsd-js/stream/task_priv.h"

#define BLOCKED_MAX 64u /* tasks, from which on the stream takes no message at all */
#define COUNTED_BYTES_MIN 16u /* of any message */

bool
removal_may_succeed_later(const struct js_stream *s, const struct err *err)
{
	return (err->sys != 0 || stream_unreadable(s->stored) != NULL ||
	    (s->offline == NULL && stream_fenced(s->stored) != NULL));
}

static void
on_disk_retry(struct timer *t)
{
	js_signal(OWNER_OF(t, struct jetstream, disk_retry), WAIT_READ);
}

void
disk_retry_soon(struct jetstream *js)
{
	js->disk_retry.fire = on_disk_retry;
	timer_advance(&js_memory_lane(js)->background, &js->disk_retry, js->now + WAIT_LIMIT_NS / 2);
}

enum result
removal_await_disk(const struct js_stream *s)
{
	disk_retry_soon(s->js);
	return (WAIT_READ);
}

static bool
purges(const struct task *t)
{
	return (t->kind == TASK_PURGE || t->kind == TASK_ROLL_UPS);
}

bool
task_outlasts(const struct js_stream *s, const struct task *t, const struct err *err)
{
	/* A client's purge that has changed nothing anywhere can still be refused. */
	if (t->kind == TASK_PURGE && t->purged == 0 && t->request.subject.n > 0 && !stream_is_replicated(s))
		return (false);
	return ((purges(t) || t->kind == TASK_LIMITS || task_is_sweep(t)) && removal_may_succeed_later(s, err));
}

static bool
concerns(const struct task *t, struct str subject)
{
	return ((purges(t) || t->kind == TASK_LIMITS) && filter_takes(t->filter, subject));
}

static bool
exceeds_limits(const struct js_stream *s)
{
	const struct stream_limits *l = &s->limits;

	return (!l->discard_new && ((l->max_msgs > 0 && stream_messages(s->stored) > l->max_msgs) ||
	    (l->max_bytes > 0 && stream_bytes(s->stored) > l->max_bytes)));
}

bool
tasks_block_subject(const struct js_stream *s, struct str subject)
{
	const struct task *t;
	unsigned count = 0;

	STAILQ_FOREACH(t, &s->blocked_tasks, link)
		if (concerns(t, subject) || exceeds_limits(s) || ++count == BLOCKED_MAX)
			return (true);
	return (false);
}

bool
tasks_block_limits(const struct js_stream *s)
{
	const struct task *t;

	STAILQ_FOREACH(t, &s->blocked_tasks, link)
		if (t->kind == TASK_LIMITS)
			return (true);
	return (false);
}

static bool
may_remove(const struct js_stream *s, const struct task *t, const struct store_message *m)
{
	uint64_t newer = stream_last_seq(s->stored) - m->seq; /* messages, at most */
	uint64_t older = stream_messages(s->stored) - MIN(newer + 1, stream_messages(s->stored)); /* at least */
	const struct stream_limits *l = &s->limits;

	if (purges(t))
		return (concerns(t, m->subject) && (t->seq == 0 || m->seq < t->seq));
	return ((concerns(t, m->subject) && l->max_per_subject > 0 && newer >= l->max_per_subject) ||
	    (exceeds_limits(s) && l->max_msgs > 0 && newer >= l->max_msgs) ||
	    (exceeds_limits(s) && l->max_bytes > 0 && newer > 0 &&
	    stream_bytes(s->stored) > l->max_bytes + older * COUNTED_BYTES_MIN));
}

bool
tasks_block_message(const struct js_stream *s, const struct store_message *m)
{
	const struct task *t;

	if (js_stream_is_blocked(s))
		return (true);
	STAILQ_FOREACH(t, &s->blocked_tasks, link)
		if (may_remove(s, t, m))
			return (true);
	return (false);
}
