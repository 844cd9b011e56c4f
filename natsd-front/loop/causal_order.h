/*
 * causal_order - a subscriber gets a cause before its effect, whatever workers the clients are on.
 *
 * Input from a socket or from a role may be the effect of anything that happened before it was
 * read.  So the worker draws a stamp after each read, and handles all older records of the other
 * workers, oldest first, before it looks at the input (common/ring/ring_merge.h).  This is also what
 * makes a flush work: after A's PONG, B's PING is answered behind A's messages.
 *
 * When a record is promised and not there yet, worker->awaited is its ring.  Until it comes the
 * worker takes no new input; it goes on writing, running timers and obeying the main thread.
 */
#ifndef FRONT_CAUSAL_ORDER_H
#define FRONT_CAUSAL_ORDER_H

struct worker;

/* order_input - input was just read.  It may be used if worker->awaited is NULL afterwards. */
void order_input(struct worker *);

/* order_turn - at the start of a turn: the records of the other workers, then those of the roles. */
void order_turn(struct worker *);

#endif
