/*
 * stall - a client that publishes to a slow receiver is not read for a while.
 *
 * The receiver's worker decides, because only it knows the backlog.  When a client's message takes
 * a receiver's backlog above the gate (stall_gate, 3/4 of max_pending), that worker pauses the
 * publisher (a "hold"), wherever the publisher is.  The hold ends when the receiver is below the
 * gate or gone, and otherwise after nats-server's time: 2 ms for each message, but at most 10 ms
 * for each read.  That time is halved once the receiver begins a batch of output with over half of
 * max_pending waiting.  A receiver that is slower than its publishers even then reaches
 * max_pending, and is closed.  While the server of a link pauses (link/pause.h), and while the link
 * catches up afterwards, only base/hold_credit.h limits that time.
 *
 * A hold takes time to reach another worker, so a publisher also holds itself, and the receiving
 * worker ends that hold like its own.  It does so
 *
 *	at once			if clients have over stall_window bytes in transit to that worker
 *	at the end of the turn	if it has sent to a receiver within stall_window of the gate
 *
 * So the bytes in transit from publishers that are not held always fit below the gate.  Beyond the
 * gate a publisher gets one read or one large message before it waits, as on the receiver's own
 * worker, however the two threads are scheduled.
 */
#ifndef FRONT_STALL_H
#define FRONT_STALL_H

#include "natsd-front/deliver/fan.h"

/* Bytes sent to another worker are added to its shared counter in steps of at least this size. */
#define STALL_COUNT_BYTES 16384u

/*
 * stall_publisher - pauses the message's publisher.  Call it when the unsent output of the
 * subscription's connection, with this message, exceeds stall_gate (3/4 of max_pending).
 */
void stall_publisher(struct delivery *, struct sub *);

/*
 * stall_note_receiver - call before sending a message to the worker of a client's or link's
 * subscription.  Records the receiver, so that stall_count_out() can check its backlog.
 */
static inline void
stall_note_receiver(struct worker *w, const struct sub *s)
{
	w->links[s->worker].receivers |= UINT64_C(1) << conn_class(s->conn);
}

/*
 * These limit the bytes in transit from clients to another worker, by a shared counter for each
 * receiving worker.
 *
 * stall_count_out - adds the bytes sent to worker `to` since the last call to that worker's
 * counter, and notes the amount in head->counted.  Call it before sending the record with which
 * those bytes reach STALL_COUNT_BYTES.  If the counter is too high or a receiver is slow, it pauses
 * the publisher and sets LOCAL_HELD in `head`.
 *
 * stall_count_in - on the receiving worker, once the record is delivered: subtracts a nonzero
 * head->counted from the counter.
 */
void stall_count_out(const struct delivery *, unsigned to, struct local_msg *head);
void stall_count_in(struct worker *, const struct local_msg *head);

/*
 * stall_run - call at the end of a turn if w->nholds is not 0.  Pauses newly stalled publishers,
 * releases those whose stall is over, and sets w->holds_due to the next timeout.
 */
void stall_run(struct worker *);

/* stall_record - handles another worker's request to pause or resume a publisher. */
void stall_record(struct worker *, const struct ring_rec *);

#endif
