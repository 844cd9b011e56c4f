/*
 * room - the record of the disk space that streams with max_bytes have had.
 *
 * The disk does not say what has filled it.  So each file stream with a limit stores its *room*: the most real bytes that the volume has
 * had for all such streams since it admitted that limit, or since one of them lost its limit.  A timer keeps the records up to date.
 */
#ifndef NATSD_JS_STREAM_ROOM_H
#define NATSD_JS_STREAM_ROOM_H

#include "natsd-js/stream/js_stream.h"

/* room_applies - the stream is in files, is not offline, and has max_bytes.
 * room_of - its record; 0: it has none yet.
 * room_sum - adds up a value of all streams to which it applies. */
bool room_applies(const struct js_stream *);
uint64_t room_of(const struct js_stream *);
uint64_t room_sum(const struct jetstream *, uint64_t (*value_of)(const struct js_stream *));

/* room_track_limit - the stream is new, or has been updated.  old_limit: 0 if it had none.
 * room_watch - it has been loaded. */
void room_track_limit(struct js_stream *, uint64_t old_limit);
void room_watch(struct js_stream *);

#endif
