/*
 * retire - a worker's steps when the front makes way for a successor (docs/internals/restart-front.md).
 *
 * The main thread begins each step on all workers, and the next when all have answered LOCAL_RETIRED.
 * Each step that waits has a time limit.  Established links and kept clients are served until RETIRE_INPUT.
 */
#ifndef FRONT_LOOP_RETIRE_H
#define FRONT_LOOP_RETIRE_H

#include "natsd-front/worker/worker.h"

/* retire_enter - the main thread has begun this step. */
void retire_enter(struct worker *, const struct local_retire *);

/* retire_turn - at the end of a turn, while worker->retire.look_at is set. */
void retire_turn(struct worker *);

#endif
