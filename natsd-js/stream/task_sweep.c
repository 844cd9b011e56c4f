/*
 * Requests for a sweep, the task that removes the messages that no consumer needs.  Publishes wait for
 * all of a stream's tasks, so a request joins a queued sweep where it can.
 */
#include "config.h"

#include "natsd-js/stream/task_priv.h"

/* A queued scan for unneeded messages is extended to a message at most this many sequences past its
 * end. */
#define SWEEP_GAP_MAX 4096u

/* Whether task `queued` has yet to examine all messages that sweep `t` would. */
static bool
covers_sweep(const struct task *queued, const struct task *t)
{
	return (queued != NULL && queued->kind == t->kind && filter_is_any(queued->filter) && queued->seq <= t->seq &&
	    queued->keep == 0);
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
	    .seq = from });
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
		lane_dirty(s->lane, &s->tasks_dirty, task_bytes(t));
	}
	return (true);
}
