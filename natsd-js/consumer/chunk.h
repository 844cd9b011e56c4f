/*
 * chunk - the stored form of a consumer's open deliveries among CHUNK sequences; natsd-js/store/FORMAT has the bytes.
 */
#ifndef NATSD_JS_CONSUMER_CHUNK_H
#define NATSD_JS_CONSUMER_CHUNK_H

#include "natsd-js/consumer/consumer.h"

#define CHUNK CONSUMER_CHUNK
#define OPEN_BYTES 26u
#define KEYED_BYTES (OPEN_BYTES + 8u)
#define STAMP_BYTES 24u /* less than OPEN_BYTES, so earlier releases pass over it */
#define CHUNK_BYTES ((size_t)CHUNK * KEYED_BYTES + STAMP_BYTES)

/* chunk_encode - empty if none is open.  to_wall is 0 for a consumer that does not run, whose times are wall times. */
struct str chunk_encode(struct js_consumer *, uint64_t chunk, int64_t to_wall, char bytes[CHUNK_BYTES]);

/* chunk_decode - adds its deliveries, after the cursor and the earlier chunks.  Always true: the record is kept. */
bool chunk_decode(struct js_consumer *, uint64_t chunk, struct rd *);

#endif
