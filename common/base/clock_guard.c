#include "config.h"

#include <sys/param.h>

#include <time.h>

#include "common/base/clock_guard.h"

#ifdef CLOCK_BOOTTIME
#define BOOT_CLOCK CLOCK_BOOTTIME
#else
#define BOOT_CLOCK CLOCK_MONOTONIC
#endif

#define NEAR_NS (CLOCK_GUARD_NS + CLOCK_GUARD_JUMP_NS) /* a witness may be so old */

static uint64_t
distance(const struct clock_correction *c, int64_t offset)
{
	return ((uint64_t)MAX(c->offset, offset) - (uint64_t)MIN(c->offset, offset));
}

/* It takes the place of a similar one, of one that has ended, or else of the nearest. */
static void
expect(struct clock_guard *g, int64_t offset, int64_t boot)
{
	struct clock_correction *nearest = g->expected, *ended = NULL;

	for (struct clock_correction *c = g->expected; c < g->expected + CLOCK_GUARD_JUMPS; c++) {
		nearest = distance(c, offset) < distance(nearest, offset) ? c : nearest;
		ended = boot >= c->until ? c : ended;
	}
	if (ended != NULL && distance(nearest, offset) >= (uint64_t)CLOCK_GUARD_JUMP_NS)
		nearest = ended;
	*nearest = (struct clock_correction){ offset, boot + CLOCK_GUARD_NS };
}

static bool
is_correction(const struct clock_guard *g, int64_t offset, int64_t boot)
{
	for (const struct clock_correction *c = g->expected; c < g->expected + CLOCK_GUARD_JUMPS; c++)
		if (boot < c->until && distance(c, offset) < (uint64_t)NEAR_NS)
			return (true);
	return (false);
}

static int64_t
believe(struct clock_guard *g, int64_t wall, int64_t boot)
{
	if (!g->started)
		g->started_at = boot;
	else if (g->offset - (wall - boot) >= CLOCK_GUARD_JUMP_NS)
		expect(g, g->offset, boot);
	g->offset = wall - boot;
	g->doubted = 0;
	g->started = true;
	return (wall);
}

/* The clock may also have gone a part of the way back. */
static void
doubt(struct clock_guard *g, struct clock_jump now, int64_t boot)
{
	struct clock_jump *last;

	while (g->doubted > 0 && g->jumps[g->doubted - 1].offset - now.offset >= CLOCK_GUARD_JUMP_NS)
		g->doubted--;
	if (g->doubted == 0 || now.offset - g->jumps[g->doubted - 1].offset >= CLOCK_GUARD_JUMP_NS) {
		g->doubted += g->doubted < CLOCK_GUARD_JUMPS;
		g->jumps[g->doubted - 1] = now;
		g->jumped_at = boot;
	}
	last = &g->jumps[g->doubted - 1];
	*last = (struct clock_jump){ now.offset, MIN(last->landing, now.landing) };
}

int64_t
clock_guard(struct clock_guard *g, int64_t wall, int64_t boot)
{
	int64_t offset = wall - boot, unread = MIN(boot - g->read_at, CLOCK_GUARD_JUMP_NS / 2);

	g->read_at = boot;
	if (!g->started || offset - g->offset < CLOCK_GUARD_JUMP_NS || is_correction(g, offset, boot))
		return (believe(g, wall, boot));
	doubt(g, (struct clock_jump){ offset, wall - unread }, boot);
	return (boot - g->jumped_at < CLOCK_GUARD_NS ? boot + g->offset : believe(g, wall, boot));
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

int64_t
clock_guard_for(struct clock_guard *g, int64_t wall, int64_t earliest)
{
	int64_t believed = clock_guard_now(g, wall);

	for (unsigned i = 0; i < g->doubted && g->jumps[i].landing <= earliest; i++)
		believed = g->read_at + g->jumps[i].offset;
	return (MIN(believed, wall));
}

bool
clock_guard_witness(struct clock_guard *g, int64_t seen)
{
	if (!clock_guard_is_surprised(g, seen) || seen >= (g->doubted > 0 ? g->jumps[0].landing : INT64_MAX - NEAR_NS))
		return (false);
	expect(g, seen - g->read_at, g->read_at);
	return (true);
}
