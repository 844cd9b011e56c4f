/*
 * What task.c, task_batch.c, task_blocked.c, task_follower.c and task_sweep.c share.
 */
#ifndef NATSD_JS_STREAM_TASK_PRIV_H
#define NATSD_JS_STREAM_TASK_PRIV_H

#include "natsd-js/consumer/consumer.h"
#include "natsd-js/stream/retention.h"
#include "natsd-js/stream/task.h"

enum task_kind { TASK_PURGE = 1, TASK_ERASE, TASK_LIMITS, TASK_SWEEP, TASK_SWEEP_UNWANTED, TASK_START, TASK_RESET,
	TASK_REQUEUE, TASK_ROLL_UPS };

#define BEFORE_ALL_REQUESTS 1 /* a `queued_at` */

struct task {
	STAILQ_ENTRY(task) link;
	enum task_kind kind;
	struct filter filter; /* from TASK_START to TASK_REQUEUE its text is the consumer's name */
	struct sweep_progress sweep;
	uint64_t seq; /* a purge, a batch: below it; a sweep: from it; an erasure: the store's cut; else: the consumer's id */
	uint64_t keep; /* a purge: so many messages; a sweep: below it; TASK_REQUEUE: the next delivery; a batch: from it;
			* an erasure: its message */
	uint64_t purged;
	bool overtakes; /* it joins the queue at its head; not stored */
	bool is_review; /* a sweep of task_sweep_review; not stored */
	/* A follower knew all consumers when it queued this sweep, and none of their states has changed since.  So
	 * assignments that arrive later do not suspend it: they came after the leader's sweep too.  Not stored. */
	bool began_alone;
	bool has_failed; /* a disk fault has stopped the last slice of this background sweep; not stored */
	struct purge_followers followers; /* once a purge has removed its messages */
	int64_t queued_at; /* monotonic; not stored */
	struct frame_msg request; /* to reply to; without a subject: none */
	struct arena memory;
};

static inline bool
task_is_sweep(const struct task *t)
{
	return (t->kind == TASK_SWEEP || t->kind == TASK_SWEEP_UNWANTED);
}

/*
 * task_start - runs the first slice if nothing comes before the task, and queues the rest.
 * task_enqueue - a copy of the task.
 * task_copy - of a task, with its strings.
 * task_drop_progress - frees its cursors and cached searches.  The task can continue without them.
 * task_changed - stores the stream's lists of tasks with the next commit.
 * task_report - logs the failure of a task that has ended, if any, and replies to its request.
 * task_bytes - the size of its stored form.
 * task_limits_slice - of one subject, or with NULL of all.
 * task_purge_ahead - within the slice of another task.  false: the rest of the purge is queued ahead of that.
 */
void task_start(struct js_stream *, struct task *);
void task_enqueue(struct js_stream *, const struct task *);
struct task *task_copy(const struct js_stream *, const struct task *);
void task_drop_progress(struct task *);
void task_changed(struct js_stream *, const struct task *);
void task_report(struct js_stream *, const struct task *, const char *failure);
void task_free(struct task *);
size_t task_bytes(const struct task *);
enum result task_limits_slice(struct js_stream *, const struct str *subject, struct err *);
bool task_purge_ahead(struct js_stream *, struct filter, uint64_t below);

/* task_waits_for_batch - a removal would take the room that the rest of an atomic batch needs in the commit.
 * task_batch_slice - of a TASK_ROLL_UPS or TASK_LIMITS that names the messages of a batch. */
bool task_waits_for_batch(const struct js_stream *);
enum result task_batch_slice(struct js_stream *, struct task *, struct err *);

/* task_outlasts - the task has failed with this error, and has to be tried again. */
bool task_outlasts(const struct js_stream *, const struct task *, const struct err *);

/*
 * task_sweep_slice - of a sweep that makes the stream busy.  RESULT_OK also if the rest goes on in the background.
 * task_joins_sweep - true: the task is a sweep, and `list` or a task behind it now covers its messages too.
 * task_advance_sweeps - runs a slice of the first background sweep.  WAIT_PEER: there is none that may run.
 * task_postpone_withdrawal - queues a background sweep for unneeded messages from this sequence on.
 * task_update_depends_on_sweep - this configuration may remove messages, or forbids that.
 */
enum result task_sweep_slice(struct js_stream *, struct task *, struct err *);
bool task_joins_sweep(struct task *list, const struct task *);
enum result task_advance_sweeps(struct js_stream *);
void task_postpone_withdrawal(struct js_stream *, uint64_t seq);
bool task_update_depends_on_sweep(const struct js_stream *, const struct stream_config *);

/*
 * task_sweeps_alone - this is a follower whose sweeps may remove from its own copy now (task_follower.c).
 * task_will_sweep_alone - they may once it knows the stream's consumers.
 */
bool task_sweeps_alone(const struct js_stream *);
bool task_will_sweep_alone(const struct js_stream *);

#endif
