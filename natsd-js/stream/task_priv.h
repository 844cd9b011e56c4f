/*
 * What task.c and task_blocked.c share.
 */
#ifndef NATSD_JS_STREAM_TASK_PRIV_H
#define NATSD_JS_STREAM_TASK_PRIV_H

#include "natsd-js/consumer/consumer.h"
#include "natsd-js/stream/retention.h"
#include "natsd-js/stream/task.h"

enum task_kind { TASK_PURGE = 1, TASK_ERASE, TASK_LIMITS, TASK_SWEEP, TASK_SWEEP_UNWANTED, TASK_START, TASK_RESET,
	TASK_REQUEUE, TASK_ROLL_UPS };

struct task {
	STAILQ_ENTRY(task) link;
	enum task_kind kind;
	struct filter filter; /* from TASK_START to TASK_REQUEUE its text is the consumer's name */
	struct sweep_progress sweep;
	uint64_t seq; /* a purge, roll-ups: below it; a sweep: from it; an erasure: the store's cut; else: the consumer's id */
	uint64_t keep; /* a purge: so many messages; a sweep: below it; TASK_REQUEUE: the next delivery; roll-ups: from it;
			* an erasure: its message */
	uint64_t purged;
	bool of_header; /* a purge that message `seq` of an atomic batch asks for with `Nats-Rollup: sub`; not stored */
	struct purge_followers followers; /* once a purge has removed its messages */
	int64_t queued_at; /* monotonic; not stored */
	struct frame_msg request; /* to reply to; without a subject: none */
	struct arena memory;
};

/* task_outlasts - the task has failed with this error, and has to be tried again. */
bool task_outlasts(const struct js_stream *, const struct task *, const struct err *);

/* task_joins_blocked - true: the task is a sweep, and a blocked sweep now covers its messages too. */
bool task_joins_blocked(struct js_stream *, const struct task *);

#endif
