/* markers - expiry by age and TTL, and the delete markers that it leaves. */
#ifndef NATSD_JS_STREAM_MARKERS_H
#define NATSD_JS_STREAM_MARKERS_H

#include "natsd-js/stream/js_stream.h"

/* markers_expiry_due - the store says that messages may have expired; they go when there is room. */
void markers_expiry_due(struct js_stream *);

/* markers_expire_at - what was due at that time, as a replicated log orders. */
enum result markers_expire_at(struct js_stream *, int64_t time);

/* markers_catch_up - before a request, which must not see expired messages. */
enum result markers_catch_up(struct js_stream *);

#endif
