/*
 * turn - the event loop of a worker.
 *
 * A turn of a worker:
 *
 *	turn_enter	online; rings awake; what other workers and main said; what roles said
 *	conn_on_event	per ready socket: read once; catch up with the other workers (causal_order.h);
 *			parse, route, deliver
 *	turn_leave	timers; connections that may go on; publish rings; write to sockets; close;
 *			snapshots; quiescent
 *	turn_wait	declare sleep on all rings, go offline, poll or sleep (common/base/waiter.h)
 *
 * Which thread has the turn: that of the worker, or that of worker 0 for as long as it has time (gather.h).
 *
 * Rings are published before sockets are written: what a PONG promises is on its way before the
 * PONG is.
 */
#ifndef FRONT_TURN_H
#define FRONT_TURN_H

#include "natsd-front/worker/worker.h"

/* turn_make_events - the event loop of a new worker.  0; -1. */
int turn_make_events(struct worker *);

/* turn_loop - the body of the thread; returns after LOCAL_STOP. */
void *turn_loop(void *);

/* turn_enter - the first thing in every callback of the event loop: one trampoline for all. */
void turn_enter(struct worker *);

/*
 * For gather.c, which runs a worker on the thread of another one:
 *
 * turn_awake - its rings know that it is awake, and it is online; turn_asleep - it goes offline.
 * turn_rings_awake - the rings alone.
 * turn_may_sleep - nothing is left to do, and all rings know that it sleeps.
 * turn_has_work - a turn would find something, sockets aside.
 * turn_take - from turn_enter to turn_leave, after what events have begun.
 * turn_next_wake - when it has to have a turn at the latest; 0: never.
 */
void turn_awake(struct worker *);
void turn_asleep(struct worker *);
void turn_rings_awake(struct worker *);
bool turn_may_sleep(struct worker *);
bool turn_has_work(struct worker *);
void turn_take(struct worker *);
struct mono turn_next_wake(const struct worker *);

/* turn_hear_main - handles the main thread's records.  That thread may call it before the worker runs. */
void turn_hear_main(struct worker *);

/* worker_from_main - a record of the main thread (worker_main.c). */
void worker_from_main(struct worker *, const struct ring_rec *);

#endif
