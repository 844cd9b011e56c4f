/*
 * capability - the bits of "flags" in the server info of system events.  Servers ignore bits that they do not know.
 */
#ifndef COMMON_MESSAGE_CAPABILITY_H
#define COMMON_MESSAGE_CAPABILITY_H

#include <stdint.h>

#define CAPABLE_OF_JETSTREAM UINT64_C(7)		   /* those of every nats-server that runs JetStream */
#define CAPABLE_OF_CONSUMER_EXTENSIONS (UINT64_C(1) << 32) /* see consumer_natsd_only() */
#define CAPABLE_OF_ADOPTING (UINT64_C(1) << 33)		   /* a restored consumer whose state stays on its host */
#define CAPABLE_OF_RECONCILING (UINT64_C(1) << 34)	   /* see natsd-js/replica/reconcile.h */
#define CAPABLE_OF_LEARNING (UINT64_C(1) << 35)		   /* it fetches a stream's messages before it becomes a member */
#define CAPABLE_OF_LITERAL_PURGES (UINT64_C(1) << 36)	   /* see LITERAL_HEADER in natsd-js/stream/headers.h */
#define CAPABLE_OF_ALL                                                                             \
	(CAPABLE_OF_JETSTREAM | CAPABLE_OF_CONSUMER_EXTENSIONS | CAPABLE_OF_ADOPTING | CAPABLE_OF_RECONCILING |     \
	    CAPABLE_OF_LEARNING | CAPABLE_OF_LITERAL_PURGES)

#endif
