#include "config.h"

#include "common/base/killpoint.h"
#include "common/base/log.h"
#include "common/base/steps.h"

thread_local struct steps steps_of_thread;
static bool uses_clock; /* set before threads take steps */

void
steps_begin_turn(uint64_t slice)
{
	steps_of_thread.slice = slice > STEPS_SLICE_MIN ? slice : STEPS_SLICE_MIN;
	steps_of_thread.checked = 0;
	steps_of_thread.in_turn = true;
	steps_begin_slice();
}

void
steps_begin_slice(void)
{
	steps_of_thread.slice_end = steps_of_thread.taken + steps_of_thread.slice;
}

void
steps_end_turn(void)
{
	steps_of_thread.slice = 0;
	steps_of_thread.in_turn = false;
}

void
steps_use_clock(void)
{
	uses_clock = !KILLPOINT_BUILD;
}

void
steps_take_time(int64_t ns)
{
	if (uses_clock)
		steps_take((uint64_t)ns / 100);
}

#ifdef NATSD_KILLPOINTS
void
steps_take_checked(uint64_t n, const char *place)
{
	struct steps *s = &steps_of_thread;

	s->taken += n;
	s->checked += n < s->slice ? n : s->slice;
	if (s->slice != 0 && s->checked > s->slice * STEPS_TURN_SLICES)
		bug("a turn exceeded its step budget in %s", place);
}
#endif
