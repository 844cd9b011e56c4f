/* markers - expiry by age and TTL, and the delete markers that it leaves. */
#ifndef NATSD_JS_STREAM_MARKERS_H
#define NATSD_JS_STREAM_MARKERS_H

#include "natsd-js/stream/js_stream.h"

/* markers_expiry_due - schedules the removal of expired messages, when the store reports some. */
void markers_expiry_due(struct js_stream *);

/*
 * markers_expire_at - removes the messages that had expired at `time`, as a Raft log entry orders.
 */
enum result markers_expire_at(struct js_stream *, int64_t time);

/* markers_catch_up - removes expired messages before a request, which must not see them. */
enum result markers_catch_up(struct js_stream *);

#endif
