/*
 * clock_guard - wall-clock time for what is removed because it is old: a clock that was set forward by
 * mistake is not believed at once.
 *
 * A jump forward that the time since the start of the machine does not explain (which goes on while it
 * is suspended) has to stand for CLOCK_GUARD_NS.  Until then time goes on as if it had not happened.
 * Back it is believed at once: then things only live longer.  So is the return from there within
 * CLOCK_GUARD_NS.
 */
#ifndef COMMON_CLOCK_GUARD_H
#define COMMON_CLOCK_GUARD_H

#include <stdint.h>

#include "common/base/mono.h"

#define CLOCK_GUARD_NS (600 * NS_PER_S)
#define CLOCK_GUARD_JUMP_NS (60 * NS_PER_S) /* less is no jump */

struct clock_guard { /* zeros: the first time is believed */
	int64_t offset;	    /* wall - boot, as it is believed */
	int64_t jumped_to;  /* another one, which has to stand, */
	int64_t jumped_at;  /* since then, by boot; 0: none */
	int64_t left;	    /* the offset before the last jump back, */
	int64_t left_until; /* to which the clock may return until then */
	int64_t started;
};

/* clock_guard - the time to be used, when the clocks say these.  clock_guard_now - when the wall clock
 * says that. */
int64_t clock_guard(struct clock_guard *, int64_t wall, int64_t boot);
int64_t clock_guard_now(struct clock_guard *, int64_t wall);

/* clock_guard_recall - an earlier process saw the time `seen`.  If the clock is behind that, it was set back:
 * its return is believed, also after a downtime of up to CLOCK_GUARD_NS. */
void clock_guard_recall(struct clock_guard *, int64_t wall, int64_t seen);

#endif
