/*
 * turn - the event loop of a worker.
 *
 * A turn of a worker:
 *
 *	turn_enter	mark the rings awake; handle messages of the main thread, workers and roles
 *	conn_on_event	per ready socket: read once; catch up with the other workers (causal_order.h);
 *			parse, route, deliver
 *	turn_leave	run timers; resume paused connections; publish rings; write to sockets;
 *			close connections; answer monitoring; free retired memory (qsbr.h)
 *	turn_wait	mark the rings as sleeping, then poll or sleep (common/base/waiter.h)
 *
 * A worker runs on its own thread or, while the load is low, on that of worker 0 (gather.h).
 *
 * Rings are published before sockets are written, so a client's earlier messages are on their way
 * to the other workers before it gets a PONG.
 */
#ifndef FRONT_TURN_H
#define FRONT_TURN_H

#include "natsd-front/worker/worker.h"

/* turn_make_events - creates the event loop of a new worker.  Returns 0, or -1 on error. */
int turn_make_events(struct worker *);

/* turn_loop - the body of the thread; returns after LOCAL_STOP. */
void *turn_loop(void *);

/* turn_enter - begins a turn unless one is open.  Every callback of the event loop calls it
 * first. */
void turn_enter(struct worker *);

/*
 * For gather.c, which runs a worker on the thread of another one:
 *
 * turn_awake - marks the worker's rings as awake, and puts it online for qsbr.h.
 * turn_asleep - takes it offline for qsbr.h.
 * turn_rings_awake - only marks the rings, so that their writers do not ring the bell.
 * turn_may_sleep - true if it has no work; its rings are then marked as sleeping.
 * turn_has_work - whether a turn would find work, apart from sockets.
 * turn_take - runs a turn, or completes the one that an event has begun.
 * turn_next_wake - the latest time for its next turn; 0: none is needed.
 */
void turn_awake(struct worker *);
void turn_asleep(struct worker *);
void turn_rings_awake(struct worker *);
bool turn_may_sleep(struct worker *);
bool turn_has_work(struct worker *);
void turn_take(struct worker *);
struct mono turn_next_wake(const struct worker *);

/* turn_read_main_ring - handles the messages from the main thread.  The main thread may call it itself
 * before the worker runs. */
void turn_read_main_ring(struct worker *);

/* worker_from_main - handles one message from the main thread (worker_main.c). */
void worker_from_main(struct worker *, const struct ring_rec *);

#endif
