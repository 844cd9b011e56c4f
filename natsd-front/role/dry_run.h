/*
 * dry_run - a stream's part in the trace of a message.
 *
 * In front of a traced message natsd-js gets a copy as a dry run, and replies at once with what the
 * stream would do.  The trace waits for that reply, but neither for the disk nor for the message.
 */
#ifndef FRONT_DRY_RUN_H
#define FRONT_DRY_RUN_H

#include "common/base/id_table.h"
#include "common/message/frame_io.h"

struct msg_trace;
struct worker;

struct dry_runs { /* on one ring; zeroed: none */
	struct id_table traces; /* by token */
	uint64_t asked, answered;
};

/* dry_run_ask - if it cannot be sent, the trace goes without the stream. */
void dry_run_ask(struct dry_runs *, struct ring_out *, const struct frame_msg *, struct msg_trace *);

/* dry_run_answer - completes that trace and all older ones.  A repeated reply is ignored. */
void dry_run_answer(struct dry_runs *, struct worker *, const struct frame_traced *);

void dry_runs_end(struct dry_runs *, struct worker *); /* the waiting traces go without their streams */
void dry_runs_free(struct dry_runs *); /* the waiting traces are dropped */

#endif
