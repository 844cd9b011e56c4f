/*
 * quotes - which values of a stream's small state (store/FORMAT, section 11) can repeat a subject,
 * header or payload of a message.  An erasure has to remove those from the state file.
 */
#ifndef NATSD_JS_STREAM_QUOTES_H
#define NATSD_JS_STREAM_QUOTES_H

#include <stdint.h>

#include "common/base/str.h"

/* quotes_of - for store_options.quotes.  A key that is not known here may quote any message. */
uint64_t quotes_of(struct str key, struct str value);

#endif
