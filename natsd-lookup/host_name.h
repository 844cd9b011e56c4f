/* host_name - the addresses of a host name, by the system's resolver. */
#ifndef LOOKUP_HOST_NAME_H
#define LOOKUP_HOST_NAME_H

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/message/lookup.h"

/* host_resolve - blocks; any thread.  Returns LOOKUP_ADDRESSES and appends them to `out`, or returns
 * LOOKUP_FAILED with the reason. */
enum lookup_type host_resolve(const char *name, struct buf *out, struct err *);

#endif
