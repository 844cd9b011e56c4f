/*
 * link_rig - a real worker with links, for the fuzz targets of routes and gateways.  Its event loop
 * never runs, so no address is dialled.
 */
#ifndef TESTS_FUZZ_LINK_RIG_H
#define TESTS_FUZZ_LINK_RIG_H

#include <stdlib.h>

#include "natsd-front/conn/conn.h"

static inline void
must(bool ok)
{
	if (!ok)
		abort();
}

struct worker *rig_worker(void); /* always the same */
struct local_adopt rig_socket(int *far_end);
void rig_feed(struct conn *, int far_end, struct str input); /* a read ends at each byte 0xfd */
void rig_close(struct conn *, int far_end); /* and frees all connections that are closing */
uint64_t rig_subscriptions(void);	    /* of $G */

#endif
