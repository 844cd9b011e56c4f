/*
 * annex - the state of a stream that its remaining messages do not tell: the time and id that go with
 * its last sequence, and the positions of its sources.  It travels with snapshots and backups, as a JSON
 * object that nats-server ignores.
 */
#ifndef NATSD_JS_STREAM_ANNEX_H
#define NATSD_JS_STREAM_ANNEX_H

#include "common/json/json_in.h"
#include "natsd-js/stream/js_stream.h"

void annex_write(struct json_out *, struct js_stream *);

/* annex_apply - to a stream that has reached the place where it was written.  Positions never go back. */
void annex_apply(struct js_stream *, struct json_value);

#endif
