/*
 * The sweeps of a follower whose leader is a nats-server.
 *
 * A nats-server does not log the removal of a deleted consumer's backlog: each of its replicas does that alone.  So
 * does such a follower, or it would reach a limit before its leader and evict needed messages.  While it catches up
 * it may store the backlog of a consumer that it never knew, so it sweeps those messages too.
 *
 * Whatever would reach a limit waits for these sweeps, as on a leader.  That holds up the log, so the wait is short.
 */
#include "config.h"

#include "natsd-js/stream/task_priv.h"

/* A nats-server removes no backlog of over 100,000 messages at once.  This is ample for sweeping as many. */
#define FOLLOWER_WAIT_NS (4 * NS_PER_S)

static enum follower_state
state_of(const struct js_stream *s)
{
	if (s->config->retention != RETENTION_INTEREST || !stream_is_replicated(s))
		return (FOLLOWER_RELIES_ON_LOG);
	return (s->log->follower_state(s));
}

bool
task_sweeps_alone(const struct js_stream *s)
{
	enum follower_state state = state_of(s);

	return (state == FOLLOWER_CATCHES_UP || state == FOLLOWER_IS_CURRENT);
}

bool
task_will_sweep_alone(const struct js_stream *s)
{
	return (state_of(s) == FOLLOWER_LACKS_CONSUMERS);
}

void
task_follower_consumer_changes(struct js_stream *s)
{
	struct task *t;

	STAILQ_FOREACH(t, &s->tasks, link)
		t->began_alone = false;
}

static bool
may_hold_backlog(struct js_stream *s, enum follower_state state)
{
	bool may = state == FOLLOWER_LACKS_CONSUMERS ||
	    (state != FOLLOWER_RELIES_ON_LOG && (s->background_sweeps.has_withdrawn || task_owes_withdrawal(s)));

	if (!may)
		s->background_sweeps.follower_waits_until = 0;
	return (may);
}

static bool
may_wait(struct js_stream *s)
{
	int64_t *until = &s->background_sweeps.follower_waits_until;

	if (*until == 0) {
		*until = s->js->now + FOLLOWER_WAIT_NS;
		task_lead_sweeps(s);
	}
	return (s->js->now < *until);
}

bool
task_follower_awaits_sweep(struct js_stream *s)
{
	return (may_hold_backlog(s, state_of(s)) && may_wait(s));
}

bool
task_follower_delays_update(struct js_stream *s, const struct stream_config *c)
{
	return (may_hold_backlog(s, state_of(s)) && task_update_depends_on_sweep(s, c) && may_wait(s));
}

/* A limit would remove a message for this one if `discard: new` would refuse it.  So it may, if the count of the
 * subject's messages is not in memory. */
static bool
reaches_limit(const struct js_stream *s, const struct store_message *m)
{
	struct stream_limits l = s->limits;
	bool refuses;

	if (s->limits.discard_new)
		l.max_msgs = l.max_bytes = 0;
	l.max_msg_size = 0;
	l.discard_new = l.discard_new_per_subject = true;
	bounded_reads_begin();
	refuses = stream_admits(s->stored, &l, m) != NULL;
	return (bounded_reads_end() || refuses);
}

enum result
task_follower_sweep_before(struct js_stream *s, const struct store_message *m)
{
	enum follower_state state = state_of(s);
	uint64_t messages = stream_messages(s->stored);

	while (may_hold_backlog(s, state) && reaches_limit(s, m) && may_wait(s)) {
		enum result r = task_advance_sweeps(s);

		/* After a removal the caller starts over, since the commit may have no room left. */
		if (r != RESULT_AGAIN || steps_spent() || stream_messages(s->stored) != messages || js_stream_is_busy(s))
			return (is_unfinished(r) ? r : WAIT_PEER);
	}
	return (RESULT_OK);
}

void
task_follower_sweep_after(struct js_stream *s, uint64_t seq)
{
	enum follower_state state = state_of(s);

	if (state == FOLLOWER_LACKS_CONSUMERS || state == FOLLOWER_CATCHES_UP)
		task_postpone_withdrawal(s, seq);
}
