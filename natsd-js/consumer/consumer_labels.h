/* consumer_labels - the labels of api/stored_feature.h in a consumer's stored configuration. */
#ifndef NATSD_JS_CONSUMER_CONSUMER_LABELS_H
#define NATSD_JS_CONSUMER_CONSUMER_LABELS_H

#include "natsd-js/api/stored_feature.h"
#include "natsd-js/consumer/consumer.h"

/* consumer_write_head - the STORED_HEAD_BYTES in front of its configuration. */
void consumer_write_head(struct wr *, const struct js_consumer *, uint64_t epoch);

/* consumer_features - those that it needs to be labelled with. */
unsigned consumer_features(const struct js_consumer *);

/* consumer_flush_labels - corrects the labels under that key, unless the consumer has been deleted
 * there.  WAIT_ROOM: the commit is full. */
enum result consumer_flush_labels(struct js_consumer *, struct str key);

/* consumer_flush_start_label - notes whether a clustered consumer's start is still to be chosen.  The key
 * is STREAM_LABELS_KEY, a dot and its id.  WAIT_ROOM: the commit is full. */
enum result consumer_flush_start_label(const struct js_consumer *, bool unstarted);

#endif
