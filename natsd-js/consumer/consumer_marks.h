/* consumer_marks - the marks of api/stored_feature.h in a consumer's stored configuration. */
#ifndef NATSD_JS_CONSUMER_CONSUMER_MARKS_H
#define NATSD_JS_CONSUMER_CONSUMER_MARKS_H

#include "natsd-js/api/stored_feature.h"
#include "natsd-js/consumer/consumer.h"

/* consumer_features - those that it needs to be marked with. */
unsigned consumer_features(const struct js_consumer *);

/* consumer_flush_marks - corrects the marks under that key, unless the consumer has been deleted
 * there.  false: the commit is full. */
bool consumer_flush_marks(struct js_consumer *, struct str key);

#endif
