/*
 * own_msg - a message that the server itself publishes: an event, a trace.  Outside of deliver();
 * the thread of the worker.
 */
#ifndef FRONT_OWN_MSG_H
#define FRONT_OWN_MSG_H

#include <stdbool.h>
#include <stddef.h>

#include "common/base/buf.h"
#include "common/base/str.h"

struct account;
struct worker;

/* own_msg_publish - body: hdr bytes of headers, the payload, CR LF. */
void own_msg_publish(struct worker *, struct account *, struct str subject, const struct buf *body,
    size_t hdr);

/* own_msg_request - the same with a reply subject, which may be empty.  False: nobody took it. */
#define OWN_MSG_REPLY_MAX 160
bool own_msg_request(struct worker *, struct account *, struct str subject, struct str reply,
    const struct buf *body, size_t hdr);

/* own_msg_request_far - the same, for a queue member in another cluster if there is one. */
bool own_msg_request_far(struct worker *, struct account *, struct str subject, struct str reply,
    const struct buf *body);

/*
 * own_msg_later - the same, from wherever in a turn it is found out, even in deliver(): it goes when the
 * turn ends, or the next one.  The bytes of body change hands, also when that fails for lack of memory:
 * then nobody hears of it.
 * own_msg_wanted - there are events, and somebody in that account would hear it: it is worth being written.
 */
void own_msg_later(struct worker *, struct account *, struct str subject, struct buf *body);
bool own_msg_wanted(const struct worker *, const struct account *, struct str subject);

/* own_msg_send - what waits.  own_msg_discard - the worker ends: nobody hears of it any more. */
void own_msg_send(struct worker *);
void own_msg_discard(struct worker *);

#endif
