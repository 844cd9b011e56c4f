/*
 * position - how far a source has been copied, in the bytes of nats-server's stream snapshots.  Pure.
 */
#ifndef NATSD_JS_SOURCE_POSITION_H
#define NATSD_JS_SOURCE_POSITION_H

#include "common/base/buf.h"
#include "common/base/cursor.h"

struct source_position {
	struct str name, identity;
	uint64_t seq;
};

int source_position_encode(struct buf *, const struct source_position *); /* -1: the buffer is at its bound */
struct source_position source_position_decode(struct rd *);

#endif
