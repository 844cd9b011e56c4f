/*
 * overflow - what gives way when a message arrives for a full disk.
 *
 * First go the oldest ids of removed messages, of any stream.  Then only the stream that receives the message gives something up:
 *
 *	a backup	that keeps its removed messages on the disk is ended, if they are what the store lacks;
 *	its messages	are *evicted*, the oldest first, if it has limits retention and `discard: old`, and its own blocks take more than
 *			max_bytes.  Limits count bytes as nats-server does, and small messages take more than that.  It loses no more than
 *			that excess, and nothing unless the excess would make room.
 *
 * Otherwise the message is refused.  A follower decides by its own disk, and asks its leader to remove the messages on all replicas.
 */
#ifndef NATSD_JS_STREAM_OVERFLOW_H
#define NATSD_JS_STREAM_OVERFLOW_H

#include "natsd-js/stream/js_stream.h"

/*
 * overflow_make_room - call it before storing a message; frees space if the disk is full.
 * RESULT_OK: go on, though the store may still refuse the message.  Otherwise the message should
 * wait.
 */
enum result overflow_make_room(struct js_stream *);

/*
 * overflow_evict_for_follower - evicts the messages below `below` for a follower with a full disk,
 * which asks again until they are gone.  false: declined, since the stream never evicts, its
 * max_bytes is not `limit`, or it receives no publishes at present.
 */
bool overflow_evict_for_follower(struct js_stream *, uint64_t below, uint64_t limit);

/* overflow_count - call it when an unfiltered purge has removed `messages` below sequence `below`.
 * If the purge was made to free space on a full disk, they are counted for monitoring. */
void overflow_count(struct js_stream *, uint64_t below, uint64_t messages);

#endif
