/*
 * quotes - which of a stream's stored keys and values (store/FORMAT, section 11) can repeat a
 * subject, header or payload of a message.  Erasing the message has to remove those from the state
 * file.
 */
#ifndef NATSD_JS_STREAM_QUOTES_H
#define NATSD_JS_STREAM_QUOTES_H

#include <stdint.h>

#include "common/base/str.h"

/* quotes_of - the sequence of the message whose bytes this key and value may contain, or
 * STORE_QUOTES_NONE.  STORE_QUOTES_ANY if it may be any message, as for an unknown key. */
uint64_t quotes_of(struct str key, struct str value);

#endif
