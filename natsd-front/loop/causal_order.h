/*
 * causal_order - a subscriber gets a cause before its effect, whatever workers the clients are on.
 *
 * Input from a socket or from a role may be the effect of anything that happened before it was
 * read.  So after each read the worker takes a number (a stamp) from a shared counter.  Before it
 * looks at the input, it handles the other workers' ring records with lower stamps, oldest first
 * (common/ring/ring_merge.h).  This also makes a flush work: once client A has its PONG, client B's
 * PING is answered only after A's messages to B.
 *
 * A worker can announce a record before it is readable, as when the ring is full.  The reader then
 * sets worker->awaited to that ring, and takes no new input until the record comes; it goes on
 * writing, running timers and obeying the main thread.
 */
#ifndef FRONT_CAUSAL_ORDER_H
#define FRONT_CAUSAL_ORDER_H

struct worker;

/* order_input - call after reading input.  Handles the older records from other workers.  If one
 * has yet to arrive, worker->awaited is set, and the input must not be processed yet. */
void order_input(struct worker *);

/* order_turn - call at the start of a turn.  Handles the ring records from the other workers, then
 * those from natsd-js and natsd-raft. */
void order_turn(struct worker *);

#endif
