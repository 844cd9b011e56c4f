#include "config.h"

#include "natsd-front/gateway/prefix_cache.h"
#include "tests/unit/unit.h"

#define EAST "_GR_.eeeeee.serve1."
#define WEST "_GR_.wwwwww.serve2."

static struct mono
at(int64_t seconds)
{
	return ((struct mono){ seconds * NS_PER_S });
}

START_TEST(an_unused_prefix_lasts_five_minutes)
{
	struct prefix_cache cache = { .by_hash.count = 0 };

	ck_assert_int_eq(prefix_cache_due(&cache).ns, 0);
	prefix_cache_put(&cache, EAST, STR("east"), at(1));
	prefix_cache_put(&cache, WEST, STR("west"), at(2));
	ck_assert(str_eq(prefix_cache_get(&cache, "_GR_.eeeeee.serve3.", at(100)), STR("east")));
	ck_assert_int_eq(prefix_cache_due(&cache).ns, at(302).ns);
	prefix_cache_prune(&cache, at(301));
	ck_assert_uint_eq(cache.by_hash.count, 2);
	prefix_cache_prune(&cache, at(302));
	ck_assert_uint_eq(prefix_cache_get(&cache, WEST, at(302)).n, 0);
	ck_assert_int_eq(prefix_cache_due(&cache).ns, at(400).ns);
	prefix_cache_prune(&cache, at(400));
	ck_assert_uint_eq(cache.by_hash.count, 0);
	ck_assert_int_eq(prefix_cache_due(&cache).ns, 0);
}
END_TEST

UNIT_MAIN("prefix_cache",
	tcase_add_test(tc, an_unused_prefix_lasts_five_minutes);
)
