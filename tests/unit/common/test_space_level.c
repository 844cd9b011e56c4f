/*
 * The rule for a disk that fills up: every level by every kind of write, and every order of the measurements.
 */
#include "config.h"

#include "common/disk/space_level.h"
#include "tests/unit/unit.h"

#define STEPS 5u /* values of each measurement, which gives every order of them */

START_TEST(the_table_is_that_of_the_manual)
{
	static const char *const rows[SPACE_LEVELS] = { /* go, wait or refuse: message, upkeep, request, progress, removal */
		[LEVEL_ROOMY] = "ggggg", [LEVEL_TIGHT] = "ggggg", [LEVEL_CLEARING] = "wwggg", [LEVEL_FULL] = "rwggg",
		[LEVEL_EXHAUSTED] = "rwrwg" };

	for (unsigned level = 0; level < SPACE_LEVELS; level++)
		for (unsigned use = 0; use < SPACE_USES; use++)
			ck_assert_msg("gwr"[space_rule(level, use)] == rows[level][use], "level %u, use %u", level, use);
}
END_TEST

START_TEST(a_fuller_disk_allows_no_more_and_every_removal)
{
	for (unsigned level = 1; level < SPACE_LEVELS; level++) {
		ck_assert_int_eq(space_rule(level, USE_REMOVAL), SPACE_GO);
		for (unsigned use = 0; use < SPACE_USES; use++)
			ck_assert_int_ge(space_rule(level, use), space_rule(level - 1, use));
	}
}
END_TEST

static struct space_gauge
gauge_number(unsigned n)
{
	struct space_gauge g = { .is_clearing = n % 2 == 1 };
	uint64_t *values[] = { &g.free, &g.ample, &g.margin, &g.reserve, &g.for_removals };

	n /= 2;
	for (unsigned i = 0; i < sizeof(values) / sizeof(values[0]); i++, n /= STEPS)
		*values[i] = n % STEPS;
	return (g);
}

START_TEST(the_level_follows_the_measurements)
{
	unsigned seen = 0;

	for (unsigned n = 0; n < 2 * STEPS * STEPS * STEPS * STEPS * STEPS; n++) {
		struct space_gauge g = gauge_number(n), more_free = g, more_reserve = g;
		enum space_level level = space_level(&g);

		more_free.free++;
		more_reserve.reserve++;
		seen |= 1u << level;
		ck_assert((space_rule(level, USE_MESSAGE) == SPACE_GO) == (g.free >= g.margin));
		ck_assert((level == LEVEL_ROOMY) == (g.free >= g.margin && g.free >= g.ample));
		ck_assert(space_rule(level, USE_MESSAGE) != SPACE_WAIT || g.is_clearing);
		ck_assert((level == LEVEL_EXHAUSTED) == (g.free < g.margin && g.free + g.reserve < g.for_removals));
		ck_assert(space_level(&more_free) <= level && space_level(&more_reserve) <= level);
	}
	ck_assert_uint_eq(seen, (1u << SPACE_LEVELS) - 1);
}
END_TEST

UNIT_MAIN("space_level",
    tcase_add_test(tc, the_table_is_that_of_the_manual);
    tcase_add_test(tc, a_fuller_disk_allows_no_more_and_every_removal);
    tcase_add_test(tc, the_level_follows_the_measurements);)
