/*
 * hold - a request that needs several slices of one state of its stream.
 *
 * Between its slices the stream is busy: later requests, expiry, tasks and a replica's log wait, and so do the
 * consumers of a stream from which acknowledgements remove messages.  Other streams go on.  The hold belongs to the
 * request's lookup, and ends with it.
 */
#ifndef NATSD_JS_STREAM_HOLD_H
#define NATSD_JS_STREAM_HOLD_H

#include "natsd-js/stream/js_stream.h"

/* hold_may_begin - before each slice.  false: the request is deferred, because earlier holds have kept the stream's
 * other work waiting for long enough, or natsd-js is about to restart. */
bool hold_may_begin(struct request *);

/* hold_stream - after a slice: the request is deferred.  `progress` is as for request_save_progress. */
void hold_stream(struct request *, enum result unfinished, uint64_t progress);

static inline bool
hold_is_own(const struct request *rq)
{
	return (rq->lookup != NULL && rq->stream != NULL && rq->lookup->hold == &rq->stream->hold);
}

/* holds_owe_output - a request has sent a part of its reply, and the next natsd-js might see another state. */
bool holds_owe_output(const struct jetstream *);

/* removal_awaits_readers - before a client's purge or deletion of a message.  true: its request is deferred, since
 * it would overtake an earlier read, or the delivery to a waiting consumer. */
bool removal_awaits_readers(struct request *);

/* publish_awaits_readers - likewise before a client's publish, which follows the gets of its own connection.
 * A roll-up is a purge, and follows all gets. */
bool publish_awaits_readers(struct request *, bool rolls_up);

#endif
