/*
 * hold_credit - bounds the time for which the announced pauses of other servers hold publishers
 * (link/pause.h): 12 s at once, and a sixth of the time in the long run.
 *
 * Only the time in which somebody is held counts, and once for all links that share the credit.
 * A zeroed credit is full.  Any thread.
 */
#ifndef FRONT_BASE_HOLD_CREDIT_H
#define FRONT_BASE_HOLD_CREDIT_H

#include <stdatomic.h>
#include <stdint.h>

#include "common/base/mono.h"

struct hold_credit {
	_Atomic int64_t granted_until_ns, full_at_ns;
};

/* hold_credit_draw - until when publishers may be held; ask again then.  In the past: not now. */
struct mono hold_credit_draw(struct hold_credit *, struct mono now);

#endif
