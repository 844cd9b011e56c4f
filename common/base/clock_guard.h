/*
 * clock_guard - wall-clock time for what is removed because it is old: a clock that was set forward by
 * mistake is not believed at once.
 *
 * A jump forward that the time since the start of the machine does not explain (which goes on while it
 * is suspended) is doubted for CLOCK_GUARD_NS.  Until then time goes on as if it had not happened.
 * A jump back is believed at once, since things then only live longer.  So is a correction: a jump to
 * about a time that this clock has recently left, or that a witness has shown.
 */
#ifndef COMMON_CLOCK_GUARD_H
#define COMMON_CLOCK_GUARD_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/mono.h"

#define CLOCK_GUARD_NS (600 * NS_PER_S)
#define CLOCK_GUARD_JUMP_NS (60 * NS_PER_S) /* less is no jump */
#define CLOCK_GUARD_JUMPS 8u		    /* a further one is joined with the last */

/* An offset is wall time less boot time.  Members that end in _at or _until are boot times. */
struct clock_guard { /* zeros: the first time is believed */
	bool started;
	int64_t started_at, read_at;
	int64_t offset; /* the one that is believed */
	struct clock_jump {
		int64_t offset, landing; /* the wall time right after it */
	} jumps[CLOCK_GUARD_JUMPS];	 /* those in doubt, each further forward */
	unsigned doubted;
	int64_t jumped_at; /* the latest has to stand by itself */
	struct clock_correction {
		int64_t offset, until;
	} expected[CLOCK_GUARD_JUMPS]; /* several, since some may be mistakes themselves */
};

/* clock_guard - the time to be used, when the clocks say these.  clock_guard_now - when the wall clock
 * says that. */
int64_t clock_guard(struct clock_guard *, int64_t wall, int64_t boot);
int64_t clock_guard_now(struct clock_guard *, int64_t wall);

/* clock_guard_for - the time for a set of deadlines, given the earliest.  A jump that has skipped none of them
 * needs no doubt. */
int64_t clock_guard_for(struct clock_guard *, int64_t wall, int64_t earliest);

/* clock_guard_witness - `seen` is a stored time.  If this clock cannot have shown it since the start, an earlier
 * process or another server has, and this clock may have started behind.  That counts only for the first
 * CLOCK_GUARD_NS, so that one server's wrong jump does not vouch for another's.  The clock must have been read
 * since `seen` was.  false: it does not count. */
bool clock_guard_witness(struct clock_guard *, int64_t seen);

/* clock_guard_is_surprised - whether clock_guard_witness is worth a reading of the clock. */
static inline bool
clock_guard_is_surprised(const struct clock_guard *g, int64_t seen)
{
	return (g->started && g->read_at - g->started_at < CLOCK_GUARD_NS && seen > g->read_at + g->offset + NS_PER_S);
}

#endif
