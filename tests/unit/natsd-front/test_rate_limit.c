/* The arithmetic of rate limits, with a clock and timers that exist only here. */
#include "config.h"

#include "natsd-front/account/rate_limit.h"
#include "tests/unit/unit.h"

#define TICK_NS (20 * NS_PER_MS)
#define START_NS (1000 * NS_PER_S)
#define PUBLISHERS_MAX 1000

struct publisher {
	struct rate_share share;
	int64_t every_ns; /* 0: as fast as it may */
	struct mono allowed;
	int64_t sent, wakes;
	uint32_t size;
	bool charged;
};

static struct rate_limit limit;
static struct publisher publishers[PUBLISHERS_MAX];

static void
begin(int64_t msgs, int64_t bytes, int64_t burst_ns, uint32_t size)
{
	memset(&limit, 0, sizeof(limit));
	limit.per_second[RATE_MSGS] = msgs;
	limit.per_second[RATE_BYTES] = bytes;
	limit.burst_ns = burst_ns;
	for (size_t i = 0; i < PUBLISHERS_MAX; i++)
		publishers[i] = (struct publisher){ .share.limit = &limit, .size = size };
}

static void
publish(struct publisher *p, struct mono now)
{
	if (mono_before(now, p->allowed))
		return;
	p->wakes++;
	for (; p->sent * p->every_ns <= now.ns - START_NS; p->sent++) {
		if (!p->charged)
			p->allowed = rate_charge(&p->share, p->size, now);
		p->charged = mono_before(now, p->allowed);
		if (p->charged)
			break;
	}
	rate_contend(&p->share, p->charged);
}

/* They wake at ticks, always in the same order.  Returns the messages of all. */
static int64_t
run(size_t n, int64_t seconds)
{
	int64_t sent = 0;

	for (int64_t ns = 0; ns <= seconds * NS_PER_S; ns += TICK_NS)
		for (size_t i = 0; i < n; i++)
			publish(&publishers[i], (struct mono){ START_NS + ns });
	for (size_t i = 0; i < n; i++)
		sent += publishers[i].sent;
	return (sent);
}

static void
assert_near(int64_t got, int64_t want, int64_t percent)
{
	ck_assert_msg(llabs(got - want) * 100 <= want * percent, "%lld, not %lld", (long long)got, (long long)want);
}

static const struct {
	int64_t msgs, bytes, burst_ns;
	uint32_t size;
	size_t publishers;
	int64_t seconds, expected; /* messages a second */
} rates[] = {
	{ 1, 0, RATE_BURST_NS, 10, 1, 200, 1 },
	{ 1, 0, RATE_BURST_NS, 10, 7, 200, 1 },
	{ 30, 0, RATE_BURST_MIN_NS, 10, 3, 100, 30 },
	{ 1000, 0, RATE_BURST_MIN_NS, 0, 1, 20, 1000 },
	{ 1000, 0, RATE_BURST_NS, 10, 1000, 20, 1000 },
	{ 700000, 0, RATE_BURST_MIN_NS, 10, 4, 4, 700000 },
	{ 1000000, 0, RATE_BURST_NS, 10, 1, 6, 1000000 },
	{ 0, 1, RATE_BURST_NS, 1, 1, 200, 1 },
	{ 0, 1 << 20, RATE_BURST_NS, 1 << 20, 2, 200, 1 },
	{ 0, 1 << 30, RATE_BURST_NS, 1 << 15, 1, 10, 1 << 15 },
	{ 100, 5000, RATE_BURST_NS, 100, 2, 20, 50 },
	{ 100, 5000, RATE_BURST_NS, 10, 2, 20, 100 },
};

START_TEST(test_rate_holds)
{
	int64_t sent, want = rates[_i].expected * rates[_i].seconds;

	begin(rates[_i].msgs, rates[_i].bytes, rates[_i].burst_ns, rates[_i].size);
	sent = run(rates[_i].publishers, rates[_i].seconds);
	assert_near(sent, want, 2);
	ck_assert_int_le(sent, want + rates[_i].expected * rates[_i].burst_ns / NS_PER_S + 1);
}
END_TEST

static const struct {
	int64_t msgs;
	size_t publishers;
} crowds[] = { { 10, 2 }, { 10000, 2 }, { 10000, 10 }, { 1000, 1000 }, { 50000, 1000 } };

START_TEST(test_shares_are_fair)
{
	size_t n = crowds[_i].publishers;
	int64_t sent;

	begin(crowds[_i].msgs, 0, RATE_BURST_NS, 10);
	sent = run(n, 30);
	for (size_t i = 1; i < n; i++) { /* the first one has also had the burst */
		assert_near(publishers[i].sent, sent / (int64_t)n, 5);
		ck_assert_int_le(publishers[i].wakes, publishers[i].sent + 1);
	}
}
END_TEST

START_TEST(test_bytes_are_shared_whatever_the_sizes)
{
	begin(0, 1000000, RATE_BURST_NS, 100);
	publishers[1].size = 50000;
	(void)run(2, 30);
	assert_near(publishers[0].sent * 100, 15000000, 5);
	assert_near(publishers[1].sent * 50000, 15000000, 5);
}
END_TEST

START_TEST(test_unused_share_goes_to_the_others)
{
	begin(10000, 0, RATE_BURST_NS, 10);
	for (size_t i = 1; i < 11; i++)
		publishers[i].every_ns = 10 * NS_PER_MS;
	assert_near(run(11, 30), 300000, 2);
	assert_near(publishers[10].sent, 3000, 2);
}
END_TEST

START_TEST(test_large_message_is_paid_afterwards)
{
	struct mono now = { START_NS };

	begin(0, 1000, RATE_BURST_NS, 0);
	ck_assert(!mono_before(now, rate_charge(&publishers[0].share, 5000, now)));
	ck_assert_int_eq(rate_charge(&publishers[0].share, 1, now).ns, now.ns + 5 * NS_PER_S - RATE_BURST_NS);
}
END_TEST

START_TEST(test_debt_does_not_overflow)
{
	struct mono now = { START_NS };

	begin(0, 1, RATE_BURST_NS, 0);
	(void)rate_charge(&publishers[0].share, UINT32_MAX, now);
	for (size_t i = 0; i < PUBLISHERS_MAX; i++) {
		ck_assert(mono_before(now, rate_charge(&publishers[i].share, UINT32_MAX, now)));
		rate_contend(&publishers[i].share, true);
	}
}
END_TEST

START_TEST(test_only_unchanged_limits_are_inherited)
{
	struct rate_limits old, next;
	struct err e;

	ck_assert_int_eq(rate_limits_init(&old, "0\t5\t0\t100000000\ta\n1\t5\t0\t100000000\ta\n", &e), 0);
	ck_assert_int_eq(rate_limits_init(&next, "0\t6\t0\t100000000\ta\n1\t5\t0\t100000000\ta\n", &e), 0);
	rate_limits_inherit(&next, &old);
	ck_assert_ptr_ne(rate_limits_find(&next, RATE_USER, STR("a")), old.at[0]);
	ck_assert_ptr_eq(rate_limits_find(&next, RATE_ACCOUNT, STR("a")), old.at[1]);
	rate_limits_free(&old);
	ck_assert_int_eq(next.at[1]->per_second[RATE_MSGS], 5);
	ck_assert_ptr_null(rate_limits_find(&next, RATE_USER, STR("b")));
	rate_limits_free(&next);
}
END_TEST

static const char *const damaged[] = { "\n", "0\t5\t0\t100000000\t\n", "2\t5\t0\t100000000\ta\n",
	"0\t-5\t0\t100000000\ta\n", "0\t5\t0\t0\ta\n", "0\t5\n", "0\t5\t0\t100000000\tb\n0\t5\t0\t100000000\ta\n" };

START_TEST(test_damaged_option_is_refused)
{
	struct rate_limits all;
	struct err e;

	ck_assert_int_eq(rate_limits_init(&all, damaged[_i], &e), -1);
	rate_limits_free(&all);
}
END_TEST

UNIT_MAIN("rate_limit",
    unit_rows(tc, test_rate_holds, rates);
    unit_rows(tc, test_shares_are_fair, crowds);
    tcase_add_test(tc, test_bytes_are_shared_whatever_the_sizes);
    tcase_add_test(tc, test_unused_share_goes_to_the_others);
    tcase_add_test(tc, test_large_message_is_paid_afterwards);
    tcase_add_test(tc, test_debt_does_not_overflow);
    tcase_add_test(tc, test_only_unchanged_limits_are_inherited);
    unit_rows(tc, test_damaged_option_is_refused, damaged);)
