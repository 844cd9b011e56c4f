/*
 * The sweep is the task that removes the messages that no consumer needs.
 *
 * A sweep may examine millions of messages.  After its first slice it therefore moves to the background,
 * where its slices alternate with the stream's requests, if it is a review, which nobody has asked for,
 * if the stream is replicated, since a busy replica applies nothing, or if it removes the long backlog of
 * a deleted consumer.  Any other sweep keeps its stream busy to the end, like a purge.
 *
 * Until such a backlog is gone it counts against the stream's limits, which would evict needed messages
 * in its place.  So whatever would reach a limit waits for the sweep (task_sweep_precedes_limits).
 *
 * Only the leader removes messages, and its followers do not learn when it has finished.  So every replica
 * keeps the sweep of a deleted consumer, and runs it once it leads.  That sweep is part of the replica's
 * cluster state: a copy that leaves its cluster may lack consumers, and must not run it.  Under a nats-server
 * leader, followers run it too (task_follower.c), and keep the stream busy for a short backlog.
 */
#include "config.h"

#include <sys/param.h>

#include "natsd-js/stream/task_priv.h"

/* A queued scan for unneeded messages is extended to a message at most this many sequences past its
 * end. */
#define SWEEP_GAP_MAX 4096u
/* As in nats-server, the request after a consumer's deletion finds nothing of a backlog of up to this many messages. */
#define SHORT_BACKLOG 100000u
/* Limits wait this long for a suspended sweep.  Each new consumer of a replicated stream suspends it briefly. */
#define SUSPENSION_NS (4 * NS_PER_S)

/* Whether the sweep removes what a consumer has given up: it was deleted, updated or reset. */
static bool
is_withdrawal(const struct task *t)
{
	return (t->kind == TASK_SWEEP_UNWANTED && !t->is_review);
}

static bool
goes_on_alone(const struct js_stream *s, const struct task *t)
{
	return (t->began_alone && !s->log->status(s).leads);
}

static bool
is_suspended(struct js_stream *s)
{
	return (retention_is_suspended(s) && !task_sweeps_alone(s));
}

/* ---- one slice ---- */

static enum result
examine(struct js_stream *s, struct task *t, struct err *err)
{
	uint64_t proposed = s->log->status(s).proposed;
	enum result r;

	if (t->sweep.search == NULL)
		t->sweep.search = must_have(stream_filter_new(s->stored, FILTERS_OF(t->filter)));
	t->sweep.is_alone = goes_on_alone(s, t) || task_sweeps_alone(s);
	r = retention_sweep(s, &t->sweep, &t->seq, t->keep != 0 ? t->keep : UINT64_MAX,
	    t->kind == TASK_SWEEP_UNWANTED, err);
	if (s->log->status(s).proposed <= proposed)
		return (r);
	if (is_unfinished(r))
		s->background_sweeps.proposal = s->log->status(s).proposed;
	s->background_sweeps.has_withdrawn |= is_withdrawal(t);
	return (r);
}

/* Whether a slice that began at `from` was too short to ask all consumers about its first message.  The
 * stream must be busy until the rest are asked, or a consumer that is created meanwhile could be missed. */
static bool
is_amid_inquiry(const struct task *t, uint64_t from, enum result r)
{
	return (r == RESULT_AGAIN && t->seq == from && t->sweep.asking != NULL);
}

/* Until its removals are applied, another sweep would propose the same ones. */
static bool
awaits_removals(const struct js_stream *s)
{
	return (log_is_in_flight(s->log->status(s), s->background_sweeps.proposal));
}

/* ---- the background ---- */

bool
task_joins_sweep(struct task *list, const struct task *t)
{
	if (!task_is_sweep(t) || t->request.subject.n > 0)
		return (false);
	for (struct task *other = list; other != NULL; other = STAILQ_NEXT(other, link)) {
		if (other->kind != t->kind || !str_eq(other->filter.text, t->filter.text) || (other->keep == 0) != (t->keep == 0))
			continue;
		other->seq = MIN(other->seq, t->seq);
		other->keep = MAX(other->keep, t->keep);
		other->is_review &= t->is_review;
		if (t->queued_at != 0) /* a sweep that a disk fault has delayed may be the older one */
			other->queued_at = MIN(other->queued_at, t->queued_at);
		return (true);
	}
	return (false);
}

/* Of a replicated stream's sweeps only the fact is stored that one is a withdrawal.  Their progress would be
 * unreliable, because it counts removals that are merely proposed. */
static void
store_change(struct js_stream *s, const struct task *t)
{
	if (!stream_is_replicated(s))
		task_changed(s, t);
	if (is_withdrawal(t))
		s->log->withdrawals_changed(s);
}

/* A first sweep that may have begun is joined by none: it would start over and might never end.  A
 * replicated stream drops the filter, which keeps the list short however many requests arrive. */
static void
postpone(struct js_stream *s, const struct task *t)
{
	struct task *first = STAILQ_FIRST(&s->background_sweeps.list);
	struct task rest = { .kind = t->kind, .filter = stream_is_replicated(s) ? FILTER_ALL : t->filter, .seq = t->seq,
		.keep = t->keep, .is_review = t->is_review, .queued_at = t->queued_at };
	bool runs = s->log->status(s).leads || task_sweeps_alone(s);

	if (first == NULL || !task_joins_sweep(runs ? STAILQ_NEXT(first, link) : first, &rest)) {
		struct task *copy = task_copy(s, &rest);

		STAILQ_INSERT_TAIL(&s->background_sweeps.list, copy, link);
	}
	store_change(s, &rest);
	task_resume_sweeps(s);
}

/* Runs a slice of the first sweep.  If a disk fault stops that, the others get their turn before its retry. */
static enum result
advance_background(struct js_stream *s, struct task *t)
{
	uint64_t from = t->seq, messages = stream_messages(s->stored);
	struct err err = { .sys = 0 };
	enum result r = examine(s, t, &err);

	if (stream_messages(s->stored) != messages)
		js_stream_changed(s);
	if (is_amid_inquiry(t, from, r)) {
		t->seq = t->sweep.asked_for + 1;
		task_enqueue(s, &(struct task){ .kind = t->kind, .seq = t->seq - 1, .keep = t->seq });
	}
	retention_end_inquiry(&t->sweep);
	t->has_failed = r != RESULT_OK && !is_unfinished(r);
	js_signal(s->js, WAIT_STREAM);
	if (is_unfinished(r))
		return (r);
	STAILQ_REMOVE_HEAD(&s->background_sweeps.list, link);
	if (r != RESULT_OK && task_outlasts(s, t, &err)) {
		task_drop_progress(t);
		STAILQ_INSERT_TAIL(&s->background_sweeps.list, t, link);
		return (r);
	}
	task_report(s, t, r == RESULT_OK ? NULL : err.text);
	store_change(s, t);
	task_free(t);
	return (RESULT_AGAIN);
}

/* While a sweep is suspended, its timer ends the wait of the limits, or lets a follower check again. */
static void
track_suspension(struct js_stream *s)
{
	int64_t *until = &s->background_sweeps.awaited_until;

	if (*until == 0)
		*until = s->js->now + SUSPENSION_NS;
	if (s->js->now < *until)
		timer_advance(&s->lane->background, &s->background_sweeps.timer, *until);
	if (task_will_sweep_alone(s))
		timer_advance(&s->lane->background, &s->background_sweeps.timer, s->js->now + WAIT_LIMIT_NS);
	js_signal(s->js, WAIT_STREAM);
}

static bool
may_advance(struct js_stream *s)
{
	if (STAILQ_EMPTY(&s->background_sweeps.list))
		return (false);
	if (is_suspended(s)) {
		track_suspension(s);
		return (false);
	}
	s->background_sweeps.awaited_until = 0;
	return (!awaits_removals(s));
}

enum result
task_advance_sweeps(struct js_stream *s)
{
	enum result r = may_advance(s) ? js_stream_ready(s, 0) : WAIT_PEER;

	if (r != RESULT_OK)
		return (r);
	return (stream_should_pause(s->stored) ? WAIT_ROOM : advance_background(s, STAILQ_FIRST(&s->background_sweeps.list)));
}

static void
on_timer(struct timer *timer)
{
	struct js_stream *s = OWNER_OF(timer, struct js_stream, background_sweeps.timer);
	enum result r;

	if (!may_advance(s))
		return;
	js_stream_at_work(s, WORK_TIMER);
	if ((r = task_advance_sweeps(s)) == WAIT_PEER) /* task_resume_sweeps usually comes sooner */
		timer_advance(&s->lane->background, timer, s->js->now + WAIT_LIMIT_NS);
	else
		timer_resume(&s->lane->background, timer, r, s->js->now);
}

void
task_resume_sweeps(struct js_stream *s)
{
	s->background_sweeps.timer.fire = on_timer;
	if (may_advance(s))
		timer_advance(&s->lane->background, &s->background_sweeps.timer, s->js->now + 1);
}

void
task_owe_withdrawal(struct js_stream *s)
{
	postpone(s, &(struct task){ .kind = TASK_SWEEP_UNWANTED, .queued_at = BEFORE_ALL_REQUESTS });
}

void
task_lead_sweeps(struct js_stream *s)
{
	s->background_sweeps.awaited_until = 0;
	if (s->background_sweeps.has_withdrawn)
		task_owe_withdrawal(s);
	s->background_sweeps.has_withdrawn = false;
	task_resume_sweeps(s);
}

void
task_drop_sweeps(struct js_stream *s)
{
	struct task *t;

	while ((t = STAILQ_FIRST(&s->background_sweeps.list)) != NULL) {
		STAILQ_REMOVE_HEAD(&s->background_sweeps.list, link);
		store_change(s, t);
		task_free(t);
	}
	s->background_sweeps.has_withdrawn = false;
}

void
task_postpone_sweep(struct js_stream *s, uint64_t seq)
{
	postpone(s, &(struct task){ .kind = TASK_SWEEP, .seq = seq, .keep = seq + 1 });
}

void
task_postpone_withdrawal(struct js_stream *s, uint64_t seq)
{
	postpone(s, &(struct task){ .kind = TASK_SWEEP_UNWANTED, .seq = seq });
}

bool
task_owes_withdrawal(const struct js_stream *s)
{
	const struct task *t;

	STAILQ_FOREACH(t, &s->background_sweeps.list, link)
		if (is_withdrawal(t))
			return (true);
	return (false);
}

/* After a restart or an election this server may still apply deletions that are older than the waiting requests. */
static bool
came_after(const struct js_stream *s, const struct task *t, const struct request *rq)
{
	return (rq != NULL && rq->parked_at != 0 && rq->parked_at < t->queued_at &&
	    t->queued_at > s->log->status(s).leader_changed_at + SUSPENSION_NS);
}

enum result
task_sweep_precedes_limits(const struct js_stream *s, const struct request *rq)
{
	int64_t until = s->background_sweeps.awaited_until;
	const struct task *t;

	STAILQ_FOREACH(t, &s->background_sweeps.list, link) {
		if (!is_withdrawal(t) || came_after(s, t, rq))
			continue;
		if (!s->log->status(s).leads || (until != 0 && s->js->now >= until))
			break;
		return (t->has_failed ? RESULT_ERROR : WAIT_STREAM);
	}
	return (RESULT_OK);
}

bool
task_update_depends_on_sweep(const struct js_stream *s, const struct stream_config *c)
{
	return (c->retention != s->config->retention || c->sealed != s->config->sealed ||
	    (c->max_msgs > 0 && stream_messages(s->stored) > (uint64_t)c->max_msgs) ||
	    (c->max_bytes > 0 && stream_bytes(s->stored) > (uint64_t)c->max_bytes) ||
	    (c->max_msgs_per_subject > 0 &&
	    (s->config->max_msgs_per_subject <= 0 || c->max_msgs_per_subject < s->config->max_msgs_per_subject)));
}

bool
task_sweep_delays_update(const struct js_stream *s, const struct stream_config *c)
{
	return (task_sweep_precedes_limits(s, NULL) == WAIT_STREAM && task_update_depends_on_sweep(s, c));
}

/* ---- the queue of tasks ---- */

/* A follower that sweeps alone must finish before it creates the next consumer, which would seem to need the backlog.
 * It cannot wait for a consumer to start while it is busy. */
static bool
belongs_in_background(const struct js_stream *s, const struct task *t, enum result r)
{
	return (t->is_review || (stream_is_replicated(s) && (!t->sweep.is_alone || r == WAIT_PEER)) || (t->kind == TASK_SWEEP_UNWANTED &&
	    stream_messages(s->stored) > SHORT_BACKLOG && stream_last_seq(s->stored) > t->seq + SHORT_BACKLOG));
}

enum result
task_sweep_slice(struct js_stream *s, struct task *t, struct err *err)
{
	uint64_t from = t->seq;
	enum result r;

	if (!is_withdrawal(t) || goes_on_alone(s, t) || !is_suspended(s)) {
		r = t->sweep.asking == NULL && awaits_removals(s) ? WAIT_PEER : examine(s, t, err);
		if (!is_unfinished(r) || is_amid_inquiry(t, from, r) || !belongs_in_background(s, t, r))
			return (r);
	}
	postpone(s, t);
	return (RESULT_OK);
}

/* Whether task `queued` has yet to examine all messages that sweep `t` would. */
static bool
covers_sweep(const struct task *queued, const struct task *t)
{
	return (queued != NULL && queued->kind == t->kind && filter_is_any(queued->filter) && queued->seq <= t->seq &&
	    queued->keep == 0 && (t->is_review || !queued->is_review));
}

static void
start_sweep(struct js_stream *s, struct task *t)
{
	struct task *first = STAILQ_FIRST(&s->tasks);

	if (first == NULL && !steps_spent())
		task_start(s, t);
	else if (covers_sweep(first, t))
		first->sweep.outdated = true;
	else if (covers_sweep(s->newest_task, t))
		s->newest_task->sweep.outdated = true;
	else
		task_enqueue(s, t);
}

void
task_sweep(struct js_stream *s, struct filter filter, uint64_t from, bool unwanted)
{
	start_sweep(s, &(struct task){ .kind = unwanted ? TASK_SWEEP_UNWANTED : TASK_SWEEP, .filter = filter,
	    .seq = from, .began_alone = unwanted && task_sweeps_alone(s) });
}

void
task_sweep_review(struct js_stream *s, bool unwanted)
{
	start_sweep(s, &(struct task){ .kind = unwanted ? TASK_SWEEP_UNWANTED : TASK_SWEEP, .is_review = true });
}

void
task_sweep_between(struct js_stream *s, uint64_t from, uint64_t below)
{
	start_sweep(s, &(struct task){ .kind = TASK_SWEEP, .seq = from, .keep = below });
}

void
task_sweep_later(struct js_stream *s, uint64_t seq)
{
	if (!task_extend_sweep(s, seq))
		task_enqueue(s, &(struct task){ .kind = TASK_SWEEP, .seq = seq, .keep = seq + 1 });
}

bool
task_extend_sweep(struct js_stream *s, uint64_t seq)
{
	struct task *t = s->newest_task;

	if (t == NULL || t->kind != TASK_SWEEP || t->keep == 0 || seq < t->seq || seq >= t->keep + SWEEP_GAP_MAX)
		return (false);
	if (seq >= t->keep) {
		t->keep = seq + 1;
		task_changed(s, t);
	}
	return (true);
}
