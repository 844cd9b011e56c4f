/*
 * overflow - streams with limits retention and `discard: old` that fill the disk before they reach max_bytes.
 *
 * Limits and admission count bytes as nats-server does, and small messages take more than that.  So when the store lacks room and a
 * message waits, streams whose real bytes exceed max_bytes give up their oldest messages.  They give up no more than that
 * excess, and nothing unless it suffices to make room.  A stream without max_bytes was promised no room, so its messages evict nothing.
 *
 * A stream evicts only if the streams with a limit have taken its room (room.h) by themselves.
 *
 * A backup keeps removed messages on the disk.  One that keeps as much as the store lacks is ended, before anything more is evicted.
 *
 * A follower decides by its own disk, and asks its leader to remove the messages on all replicas.
 */
#ifndef NATSD_JS_STREAM_OVERFLOW_H
#define NATSD_JS_STREAM_OVERFLOW_H

#include "natsd-js/stream/js_stream.h"

/* overflow_defers - true: a message for this stream should wait for WAIT_ROOM, until the turn has decided.  Any owner's thread.
 * overflow_turn - decides, if a message waits. */
bool overflow_defers(const struct js_stream *);
void overflow_turn(struct jetstream *);

/* overflow_evict_for_follower - a follower has asked for this.  It asks again until the messages are gone.
 * false: that is in vain, since the stream evicts nothing, or has another max_bytes than the follower has judged by. */
bool overflow_evict_for_follower(struct js_stream *, uint64_t below, uint64_t limit);

#endif
