/*
 * Rate limits in a simulation, with a clock and timers that exist only here.  Publishers wake at
 * ticks, in a random order and now and then late.  NATSD_SEED gives another order.
 */
#include "config.h"

#include <stdio.h>

#include "natsd-front/account/rate_limit.h"
#include "tests/unit/unit.h"

#define TICK_NS (20 * NS_PER_MS)
#define START_NS (1000 * NS_PER_S)
#define PUBLISHERS_MAX 1000
#define SCENES 12 /* of each random test */

struct publisher {
	struct rate_publisher rate;
	int64_t every_ns; /* 0: as fast as it may */
	int64_t most;	  /* messages, after which it is idle */
	int64_t sent, wakes, held_since, longest_wait_ns;
	struct mono retry;
	uint32_t size;
	bool reconnects; /* after each message */
};

static struct rate_limit user, account;
static struct publisher publishers[PUBLISHERS_MAX];
static size_t count;
static int64_t clock_ns;
static uint64_t seed, state;

static void __attribute__((constructor))
choose_seed(void)
{
	const char *given = getenv("NATSD_SEED");

	seed = given != NULL ? strtoull(given, NULL, 10) : 1;
	printf("NATSD_SEED=%llu\n", (unsigned long long)seed);
	(void)fflush(stdout);
}

static int64_t
between(int64_t low, int64_t high)
{
	state = state * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
	return (low + (int64_t)((state >> 33) % (uint64_t)(high - low + 1)));
}

static void
set_rates(struct rate_limit *l, int64_t msgs, int64_t bytes, int64_t burst_ns)
{
	memset(l, 0, sizeof(*l));
	ck_assert_int_eq(pthread_mutex_init(&l->lock, NULL), 0);
	l->per_second[RATE_MSGS] = msgs;
	l->per_second[RATE_BYTES] = bytes;
	l->burst_ns = burst_ns;
}

static void
begin(int scene, int64_t msgs, int64_t bytes, int64_t burst_ns)
{
	state = seed * 1000003 + (uint64_t)scene;
	clock_ns = START_NS;
	count = 0;
	set_rates(&account, msgs, bytes, burst_ns);
}

/* Adds n publishers to the account, and returns the first. */
static struct publisher *
add(int64_t n, int64_t size, struct rate_limit *own)
{
	struct publisher *first = &publishers[count];

	for (; n > 0; n--) {
		struct publisher *p = &publishers[count++];

		*p = (struct publisher){ .size = (uint32_t)size, .most = INT64_MAX };
		rate_set_limit(&p->rate, RATE_USER, own);
		rate_set_limit(&p->rate, RATE_ACCOUNT, &account);
	}
	return (first);
}

static void
disconnect(struct publisher *p)
{
	rate_set_limit(&p->rate, RATE_USER, NULL);
	rate_set_limit(&p->rate, RATE_ACCOUNT, NULL);
	p->most = 0;
}

static void
publish(struct publisher *p)
{
	struct mono now = { clock_ns };

	if (mono_before(now, p->retry))
		return;
	p->wakes++;
	for (; p->sent < p->most && p->sent * p->every_ns <= now.ns - START_NS; p->sent++) {
		if (!rate_admit(&p->rate, p->size, now, &p->retry)) {
			ck_assert(mono_before(now, p->retry));
			p->held_since = p->held_since != 0 ? p->held_since : now.ns;
			return;
		}
		if (p->held_since != 0 && now.ns - p->held_since > p->longest_wait_ns)
			p->longest_wait_ns = now.ns - p->held_since;
		p->held_since = 0;
		if (p->reconnects)
			rate_set_limit(&p->rate, RATE_ACCOUNT, &account);
	}
	(void)rate_rest(&p->rate, now);
}

static void
run(int64_t seconds)
{
	for (int64_t end = clock_ns + seconds * NS_PER_S; clock_ns <= end; clock_ns += TICK_NS) {
		size_t first = (size_t)between(0, (int64_t)count - 1);

		for (size_t i = 0; i < count; i++)
			if (between(0, 49) != 0)
				publish(&publishers[(first + i) % count]);
	}
}

static int64_t
messages_of(const struct publisher *p, int64_t n)
{
	int64_t sum = 0;

	while (n-- > 0)
		sum += p[n].sent;
	return (sum);
}

static int64_t
bytes_of(const struct publisher *p, int64_t n)
{
	int64_t sum = 0;

	while (n-- > 0)
		sum += p[n].sent * p[n].size;
	return (sum);
}

static void
assert_near(int64_t got, int64_t want, int64_t percent)
{
	ck_assert_msg(llabs(got - want) * 100 <= want * percent, "%lld, not %lld", (long long)got, (long long)want);
}

static const struct {
	int64_t msgs, bytes, burst_ns;
	uint32_t size;
	int64_t publishers;
	int64_t seconds, expected; /* messages a second */
} rates[] = {
	{ 1, 0, RATE_BURST_NS, 10, 1, 200, 1 },
	{ 1, 0, RATE_BURST_NS, 10, 7, 200, 1 },
	{ 30, 0, RATE_BURST_MIN_NS, 10, 3, 100, 30 },
	{ 1000, 0, RATE_BURST_MIN_NS, 0, 1, 20, 1000 },
	{ 1000, 0, RATE_BURST_NS, 10, 1000, 10, 1000 },
	{ 70000, 0, RATE_BURST_MIN_NS, 10, 4, 4, 70000 },
	{ 200000, 0, RATE_BURST_NS, 10, 1, 6, 200000 },
	{ 0, 1, RATE_BURST_NS, 1, 1, 200, 1 },
	{ 0, 1 << 20, RATE_BURST_NS, 1 << 20, 2, 200, 1 },
	{ 0, 1 << 30, RATE_BURST_NS, 1 << 15, 1, 10, 1 << 15 },
	{ 100, 5000, RATE_BURST_NS, 100, 2, 20, 50 },
	{ 100, 5000, RATE_BURST_NS, 10, 2, 20, 100 },
};

START_TEST(test_rate_holds)
{
	int64_t sent, want = rates[_i].expected * rates[_i].seconds;

	begin(_i, rates[_i].msgs, rates[_i].bytes, rates[_i].burst_ns);
	(void)add(rates[_i].publishers, rates[_i].size, NULL);
	run(rates[_i].seconds);
	sent = messages_of(publishers, rates[_i].publishers);
	assert_near(sent, want, 2);
	ck_assert_int_le(sent, want + rates[_i].expected * rates[_i].burst_ns / NS_PER_S + 1);
}
END_TEST

static const struct {
	int64_t msgs, publishers, seconds;
} crowds[] = { { 10, 2, 30 }, { 10000, 2, 5 }, { 10000, 10, 5 }, { 1000, 1000, 30 }, { 20000, 1000, 24 } };

START_TEST(test_shares_are_fair)
{
	int64_t n = crowds[_i].publishers, share = crowds[_i].msgs * crowds[_i].seconds / n, wakes = 0;

	begin(_i, crowds[_i].msgs, 0, RATE_BURST_NS);
	(void)add(n, 10, NULL);
	run(1); /* the first one has had the burst */
	for (int64_t i = 0; i < n; i++)
		publishers[i].sent = publishers[i].wakes = 0;
	run(crowds[_i].seconds);
	for (int64_t i = 0; i < n; i++) {
		assert_near(publishers[i].sent, share, 10);
		wakes += publishers[i].wakes;
	}
	ck_assert_int_le(wakes, 20 * n * crowds[_i].seconds + 2 * messages_of(publishers, n));
}
END_TEST

/* The first message of all passes before anybody contends, so shares differ by up to two. */
START_TEST(test_bytes_are_shared_whatever_the_sizes)
{
	const int64_t rate = 200000, seconds = 60, largest = 200000;
	int64_t n;

	begin(_i, 0, rate, _i % 2 == 0 ? RATE_BURST_NS : RATE_BURST_MIN_NS);
	(void)add(1, largest, NULL);
	(void)add(1, 1000, NULL);
	for (n = between(0, 5); n > 0; n--)
		(void)add(1, largest >> between(0, 8), NULL);
	n = (int64_t)count;
	run(seconds);
	assert_near(bytes_of(publishers, n), rate * seconds, 3);
	for (int64_t i = 1; i < n; i++)
		ck_assert_int_le(llabs(bytes_of(&publishers[i], 1) - bytes_of(publishers, 1)),
		    2 * largest + rate / 5);
}
END_TEST

START_TEST(test_unused_share_goes_to_the_others)
{
	begin(0, 10000, 0, RATE_BURST_NS);
	(void)add(11, 10, NULL);
	for (size_t i = 1; i < 11; i++)
		publishers[i].every_ns = 10 * NS_PER_MS;
	run(10);
	assert_near(messages_of(publishers, 11), 100000, 2);
	assert_near(publishers[10].sent, 1000, 2);
}
END_TEST

/* The account's other users get all that the user's own limit leaves, and a modest one never waits
 * for more than a message of that user. */
START_TEST(test_limited_user_delays_nobody_else)
{
	const int64_t rate = 1000000, seconds = 20;
	int64_t n, size, own_rate;
	struct publisher *other;

	begin(_i, 0, rate, RATE_BURST_NS);
	n = between(1, 60), size = 500000 >> between(0, 9), own_rate = between(10000, 200000);
	set_rates(&user, 0, own_rate, RATE_BURST_NS);
	(void)add(n, size, &user);
	other = add(1, 1000, NULL);
	other->every_ns = _i % 2 == 0 ? 0 : 100 * NS_PER_MS;
	run(seconds);
	ck_assert_int_le(bytes_of(publishers, n), own_rate * seconds + own_rate / 10 + size);
	ck_assert_int_ge(bytes_of(publishers, n), own_rate * seconds * 8 / 10);
	if (other->every_ns == 0)
		assert_near(bytes_of(publishers, n + 1), rate * seconds, 3);
	else
		ck_assert_int_le(other->longest_wait_ns, size * NS_PER_S / rate + 10 * TICK_NS);
}
END_TEST

/* Both limits are used up.  The user's burst covers the wait behind the others' large messages. */
START_TEST(test_two_tight_limits_starve_nobody)
{
	int64_t n;

	begin(_i, 0, 100000, RATE_BURST_NS);
	set_rates(&user, 0, between(30000, 90000), 2 * NS_PER_S);
	for (n = between(2, 6); n > 0; n--)
		(void)add(1, 50000 >> between(0, 7), &user);
	for (n = between(1, 3); n > 0; n--)
		(void)add(1, 50000 >> between(0, 7), NULL);
	run(60);
	assert_near(bytes_of(publishers, (int64_t)count), 6000000, 3);
	for (size_t i = 0; i < count; i++)
		ck_assert_int_ge(bytes_of(&publishers[i], 1), 150000);
}
END_TEST

START_TEST(test_discarded_messages_cost_nothing)
{
	const int64_t rate = 100000;
	struct publisher *other;
	int64_t n, before;

	begin(_i, 0, rate, RATE_BURST_NS);
	set_rates(&user, 0, 10000, RATE_BURST_NS);
	n = between(2, 200);
	(void)add(n, between(1000, 50000), _i % 2 == 0 ? &user : NULL);
	other = add(1, 1000, NULL);
	run(between(1, 4));
	for (int64_t i = 0; i < n; i++)
		disconnect(&publishers[i]);
	run(1); /* the last message that has passed is paid off */
	before = bytes_of(other, 1);
	run(5);
	assert_near(bytes_of(other, 1) - before, 5 * rate, 3);
	disconnect(other);
	ck_assert_uint_eq(account.contenders + user.contenders, 0);
}
END_TEST

START_TEST(test_new_connections_starve_nobody)
{
	int64_t n;

	begin(_i, 20, 0, RATE_BURST_NS);
	n = between(2, 10);
	(void)add(n + 1, 10, NULL);
	for (int64_t i = 0; i < n; i++)
		publishers[i].reconnects = true;
	run(60);
	for (int64_t i = 0; i <= n; i++)
		ck_assert_int_ge(publishers[i].sent, 20 * 60 / (n + 1) / 4);
}
END_TEST

START_TEST(test_large_message_is_paid_afterwards)
{
	struct mono now = { START_NS }, retry;
	struct rate_publisher *p;

	begin(0, 0, 1000, RATE_BURST_NS);
	p = &add(1, 0, NULL)->rate;
	ck_assert(rate_admit(p, 5000, now, &retry));
	ck_assert(!rate_admit(p, 1, now, &retry));
	ck_assert_int_eq(retry.ns, now.ns + 5 * NS_PER_S - RATE_BURST_NS);
}
END_TEST

START_TEST(test_debt_does_not_overflow)
{
	begin(0, 0, 1, RATE_BURST_NS);
	(void)add(PUBLISHERS_MAX, UINT32_MAX, NULL);
	run(1);
	ck_assert_int_eq(messages_of(publishers, PUBLISHERS_MAX), 1);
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
    tcase_add_loop_test(tc, test_bytes_are_shared_whatever_the_sizes, 0, SCENES);
    tcase_add_loop_test(tc, test_limited_user_delays_nobody_else, 0, SCENES);
    tcase_add_loop_test(tc, test_two_tight_limits_starve_nobody, 0, SCENES);
    tcase_add_loop_test(tc, test_discarded_messages_cost_nothing, 0, SCENES);
    tcase_add_loop_test(tc, test_new_connections_starve_nobody, 0, SCENES);
    tcase_add_test(tc, test_unused_share_goes_to_the_others);
    tcase_add_test(tc, test_large_message_is_paid_afterwards);
    tcase_add_test(tc, test_debt_does_not_overflow);
    tcase_add_test(tc, test_only_unchanged_limits_are_inherited);
    unit_rows(tc, test_damaged_option_is_refused, damaged);)
