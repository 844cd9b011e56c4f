/*
 * dry_run - adds to a message trace what a stream does with the message.
 * Before a traced message, natsd-js gets a copy that it does not store, the dry run, and replies at
 * once with what the stream would do.  The trace waits for that reply, but not until the real
 * message is stored.
 */
#ifndef FRONT_DRY_RUN_H
#define FRONT_DRY_RUN_H

#include "common/base/id_table.h"
#include "common/message/frame_io.h"

struct msg_trace;
struct worker;

/* The message traces that wait for natsd-js to say what a stream would do with their message (a dry
 * run).  There is one struct per ring; zeroed, it is empty. */
struct dry_runs {
	struct id_table traces; /* the traces that wait, by the serial number of their dry run */
	uint64_t asked, answered;
};

/* dry_run_ask - sends a dry-run copy of the message to natsd-js, and holds the trace until the
 * reply.  If that fails, the trace lacks the stream's entry. */
void dry_run_ask(struct dry_runs *, struct ring_out *, const struct frame_msg *, struct msg_trace *);

/* dry_run_answer - adds to a message trace natsd-js's reply about what a stream would do with the
 * message.  That trace and all older ones then stop waiting.  A repeated reply is ignored. */
void dry_run_answer(struct dry_runs *, struct worker *, const struct frame_traced *);

/* dry_runs_end - completes all message traces that still wait for natsd-js to say what a stream
 * would do with their message.  They go without that information. */
void dry_runs_end(struct dry_runs *, struct worker *);
void dry_runs_free(struct dry_runs *); /* the waiting traces are dropped */

#endif
