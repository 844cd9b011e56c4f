/* counter - messages of a stream that counts (jetstream-streams.md 8.6). */
#ifndef NATSD_JS_JETSTREAM_COUNTER_H
#define NATSD_JS_JETSTREAM_COUNTER_H

#include "natsd-js/jetstream/jetstream_priv.h"

struct counted { /* what is stored in place of what was published; val: the sum */
	struct buf headers, payload, val;
};

/* counter_check - an increment, and what stands beside it.  0, also without one; -1: why.
 * counter_add - to the last message of its subject.  counted_free() in any case.  0; -1: why. */
int counter_check(const struct js_stream *, const struct store_message *, struct api_failure *);
int counter_add(const struct js_stream *, const struct store_message *, struct counted *, struct api_failure *);
void counted_free(struct counted *);

#endif
