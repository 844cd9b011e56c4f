#include "config.h"

#include <stdbool.h>
#include <time.h>

#include "common/base/clock_guard.h"

#ifdef CLOCK_BOOTTIME
#define BOOT_CLOCK CLOCK_BOOTTIME
#else
#define BOOT_CLOCK CLOCK_MONOTONIC
#endif

static int64_t
believe(struct clock_guard *g, int64_t wall, int64_t boot)
{
	if (g->started != 0 && g->offset - (wall - boot) >= CLOCK_GUARD_JUMP_NS && boot >= g->left_until) {
		g->left = g->offset;
		g->left_until = boot + CLOCK_GUARD_NS;
	}
	g->offset = wall - boot;
	g->jumped_at = 0;
	g->started = 1;
	return (wall);
}

int64_t
clock_guard(struct clock_guard *g, int64_t wall, int64_t boot)
{
	int64_t offset = wall - boot;

	if (g->started == 0 || offset - g->offset < CLOCK_GUARD_JUMP_NS ||
	    (boot < g->left_until && offset < g->left + CLOCK_GUARD_JUMP_NS &&
	    offset > g->left - CLOCK_GUARD_NS - CLOCK_GUARD_JUMP_NS))
		return (believe(g, wall, boot));
	/* Further forward: that one has to stand by itself. */
	if (g->jumped_at == 0 || offset - g->jumped_to >= CLOCK_GUARD_JUMP_NS) {
		g->jumped_at = boot;
		g->jumped_to = offset;
	}
	if (boot - g->jumped_at < CLOCK_GUARD_NS)
		return (boot + g->offset);
	return (believe(g, wall, boot));
}

static int64_t
boot_now(void)
{
	struct timespec ts;

	return (clock_gettime(BOOT_CLOCK, &ts) != 0 ? mono_now().ns : (int64_t)ts.tv_sec * NS_PER_S + ts.tv_nsec);
}

int64_t
clock_guard_now(struct clock_guard *g, int64_t wall)
{
	return (clock_guard(g, wall, boot_now()));
}

void
clock_guard_recall(struct clock_guard *g, int64_t wall, int64_t seen)
{
	int64_t boot, left;

	if (seen <= wall + NS_PER_S || seen > INT64_MAX - 2 * CLOCK_GUARD_NS)
		return;
	boot = boot_now();
	left = seen + CLOCK_GUARD_NS - boot;
	if (boot >= g->left_until || left > g->left)
		g->left = left;
	g->left_until = boot + CLOCK_GUARD_NS;
}
