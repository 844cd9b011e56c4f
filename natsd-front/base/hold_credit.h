/*
 * hold_credit - limits how long this server stops reading from publishers because a linked server
 * has announced a pause (link/pause.h): 12 s at a stretch, and a sixth of the time in the long run.
 *
 * Time is charged only while a publisher is held back, and only once for all links that share the
 * credit.  A zeroed credit is full.  Any thread.
 */
#ifndef FRONT_BASE_HOLD_CREDIT_H
#define FRONT_BASE_HOLD_CREDIT_H

#include <stdatomic.h>
#include <stdint.h>

#include "common/base/mono.h"

struct hold_credit {
	_Atomic int64_t granted_until_ns, full_at_ns;
};

/* hold_credit_draw - returns until when publishers may be held back; call it again then.  A time in
 * the past means that the credit is used up. */
struct mono hold_credit_draw(struct hold_credit *, struct mono now);

#endif
