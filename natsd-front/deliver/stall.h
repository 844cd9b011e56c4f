/*
 * stall - a client that publishes to a slow receiver is not read for a while.
 *
 * The receiver's worker decides, because only it knows the backlog.  When a client's message leaves a receiver above the
 * stall gate, that worker puts a hold on the publisher, wherever the publisher is.  The hold ends when the receiver is below
 * the gate or gone, and otherwise after nats-server's time: 2 ms for each message, but at most 10 ms for each read.
 * That time is halved once the receiver begins a batch of output with over half of max_pending waiting.
 * A receiver that is slower than its publishers even then reaches max_pending, and is closed.
 * While the server of a link pauses (link/pause.h), and while the link catches up afterwards, only base/hold_credit.h limits that time.
 *
 * A hold takes time to reach another worker, so a publisher also holds itself, and the receiving worker ends that hold like
 * its own.  It does so
 *
 *	at once			when the bytes that all clients have on their way to that worker exceed the window
 *	at the end of the turn	when it has sent to a receiver so near the gate that a window no longer fits below it
 *
 * So what is on its way unheld fits below the gate.  Beyond the gate a publisher gets one read or one large message before it
 * waits, as on the receiver's own worker, whenever either thread runs.
 */
#ifndef FRONT_STALL_H
#define FRONT_STALL_H

#include "natsd-front/deliver/fan.h"

#define STALL_COUNT_BYTES 16384u /* a worker adds to the shared count in steps of at least this */

/* stall_publisher - the message has left this subscription's connection above the gate. */
void stall_publisher(struct delivery *, struct sub *);

/* stall_note_receiver - before a message is sent to the worker of this subscription, which is of a connection or a link. */
static inline void
stall_note_receiver(struct worker *w, const struct sub *s)
{
	w->links[s->worker].receivers |= UINT64_C(1) << conn_class(s->conn);
}

/*
 * stall_count_out - the record is about to go to that worker, and link->uncounted has reached a step.  Sets head->counted,
 *	and LOCAL_HELD if the publisher holds itself.
 * stall_count_in - the receiving worker has delivered a record whose head->counted is not 0.
 */
void stall_count_out(const struct delivery *, unsigned to, struct local_msg *head);
void stall_count_in(struct worker *, const struct local_msg *head);

/* stall_run - at the end of a turn in which w->nholds is not 0: announces new holds, ends old ones, and sets w->holds_due. */
void stall_run(struct worker *);

/* stall_record - HOLD or RELEASE from another worker. */
void stall_record(struct worker *, const struct ring_rec *);

#endif
