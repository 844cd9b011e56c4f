/*
 * stall - a client that publishes to a slow receiver is not read for a while.
 *
 * The receiver's worker decides, because only it knows the backlog.  When a client's message leaves a receiver above the
 * stall gate, that worker puts a hold on the publisher, wherever the publisher is.  The hold ends when the receiver is below
 * the gate or gone, and otherwise after a time that grows with the messages that caused it:
 *
 *	the receiver's socket takes bytes	10 ms for each 64 KiB, which is what nats-server allows small messages,
 *						times the number of publishers that wait for it
 *	it has taken none for a second		no more than 2 ms for each message
 *
 * A hold takes time to reach another worker, so the bytes that clients have on their way to one worker are counted.  A
 * publisher that takes them beyond a sixteenth of max_pending holds itself, and the receiving worker ends that hold like its own.
 * So a backlog does not depend on when either thread runs.
 */
#ifndef FRONT_STALL_H
#define FRONT_STALL_H

#include "natsd-front/deliver/fan.h"

#define STALL_COUNT_BYTES 16384u /* a worker adds to the shared count in steps of at least this */

/* stall_publisher - the message has left this subscription's connection above the gate. */
void stall_publisher(struct delivery *, struct sub *);

/*
 * stall_count_out - the record is about to go to that worker, and link->uncounted has reached a step.  Sets head->counted,
 *	and LOCAL_HELD if the publisher now waits.
 * stall_count_in - the receiving worker has delivered a record whose head->counted is not 0.
 */
void stall_count_out(const struct delivery *, unsigned to, struct local_msg *head);
void stall_count_in(struct worker *, const struct local_msg *head);

/* stall_run - at the end of a turn in which w->nholds is not 0: announces new holds, ends old ones, and sets w->holds_due. */
void stall_run(struct worker *);

/* stall_record - HOLD or RELEASE from another worker. */
void stall_record(struct worker *, const struct ring_rec *);

#endif
