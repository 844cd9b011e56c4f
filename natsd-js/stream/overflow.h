/*
 * overflow - frees space when a message arrives and the disk is full.  It tries these steps in
 * order:
 *
 * 1. Forget the oldest deduplication ids of removed messages, in any stream.
 *
 * 2. Abort the receiving stream's backups, if the removed messages that they keep on disk take the
 * missing space.
 *
 * 3. Remove ("evict") the receiving stream's oldest messages, if it has limits retention and
 * `discard: old`, and its block files exceed max_bytes.  They can, because limits count bytes as
 * nats-server does, and small messages take more than that on disk.  At most the excess is evicted,
 * and nothing unless that would make room.
 *
 * If no step helps, the message is refused.  It waits instead while the store's shortfall is
 * provisional, since a running checkpoint makes the disk look fuller than it is.  A follower whose
 * disk is full asks its leader to evict the messages on all replicas.
 */
#ifndef NATSD_JS_STREAM_OVERFLOW_H
#define NATSD_JS_STREAM_OVERFLOW_H

#include "natsd-js/stream/js_stream.h"

/*
 * overflow_make_room - call it before storing a message; frees space if the disk is full.
 * RESULT_OK: go on, though the store may still refuse the message.  Otherwise the message should
 * wait.  While the stream is_giving_way, it frees nothing and returns RESULT_OK.
 *
 * overflow_make_room_to_follow - the same for a message from the leader.  It may have been published
 * long ago, so the stream does not count as receiving publishes.
 */
enum result overflow_make_room(struct js_stream *);
enum result overflow_make_room_to_follow(struct js_stream *);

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
