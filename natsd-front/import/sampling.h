/*
 * sampling - whether the tracing headers of a request ask for its latency: those of Jaeger, Zipkin
 * or W3C Trace Context.  The first system that has a header decides.
 */
#ifndef FRONT_SAMPLING_H
#define FRONT_SAMPLING_H

#include "common/base/buf.h"

/* sampling_wanted - if so, appends that system's headers to `out`, as a JSON object of arrays. */
bool sampling_wanted(struct str headers, struct buf *out);

#endif
