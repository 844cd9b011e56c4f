/*
 * oversize - tells the operator of messages that are too large ever to reach natsd-js or natsd-raft.
 */
#ifndef FRONT_OVERSIZE_H
#define FRONT_OVERSIZE_H

struct account;
struct frame_msg;
struct peer;

/* oversize_log - after a message could not be sent.  If its size is the cause, the worker logs one line a minute. */
void oversize_log(struct peer *, const struct account *, const struct frame_msg *);

#endif
