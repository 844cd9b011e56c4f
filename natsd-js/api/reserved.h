/* reserved - subjects to which JetStream never delivers on a client's behalf. */
#ifndef NATSD_JS_API_RESERVED_H
#define NATSD_JS_API_RESERVED_H

#include "common/base/str.h"

/* js_is_reserved - JetStream's own subjects, and the replies of imports and gateways.  A delivery
 * there would act with the server's rights instead of the client's. */
bool js_is_reserved(struct str subject);

#endif
