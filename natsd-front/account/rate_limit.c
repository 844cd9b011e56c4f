#include "config.h"

#include "natsd-front/account/rate_limit.h"

#include <stdlib.h>

#define DEBT_MAX_NS (NS_PER_S * 86400 * 3650) /* so that sums cannot overflow */
#define SPARE_TURNS 8			      /* by which one may lead while half of the burst is free */
#define ROUND_NS (100 * NS_PER_MS)	      /* the cost of one turn of all contenders together */
#define PLACE_MAX_NS NS_PER_MS		      /* of sleep, for each contender that is ahead */

struct cost { /* of one message in one limit */
	int64_t ns[RATE_UNITS];
	int64_t largest_ns; /* which is what turns are measured in */
};

/* ---- the limits of a configuration ---- */

int
rate_limits_init(struct rate_limits *all, const char *option, struct err *e)
{
	all->at = NULL;
	if (rate_rules_read(&all->rules, option, e) != 0)
		return (-1);
	if (all->rules.n > 0 && (all->at = calloc(all->rules.n, sizeof(struct rate_limit *))) == NULL)
		return (err_set(e, "no memory for rate limits"));
	for (size_t i = 0; i < all->rules.n; i++) {
		struct rate_limit *l = all->at[i] = calloc(1, sizeof(*l));

		if (l == NULL)
			return (err_set(e, "no memory for rate limits"));
		memcpy(l->per_second, all->rules.at[i].per_second, sizeof(l->per_second));
		l->burst_ns = all->rules.at[i].burst_ns;
		l->refs = 1;
		(void)pthread_mutex_init(&l->lock, NULL);
	}
	return (0);
}

static void
release(struct rate_limit *l)
{
	if (l == NULL || atomic_fetch_sub(&l->refs, 1) != 1)
		return;
	(void)pthread_mutex_destroy(&l->lock);
	free(l);
}

void
rate_limits_free(struct rate_limits *all)
{
	for (size_t i = 0; all->at != NULL && i < all->rules.n; i++)
		release(all->at[i]);
	free(all->at);
	free(all->rules.at);
}

void
rate_limits_inherit(struct rate_limits *all, const struct rate_limits *old)
{
	for (size_t i = 0; i < all->rules.n; i++) {
		const struct rate_rule *r = &all->rules.at[i];
		struct rate_limit *was = rate_limits_find(old, r->kind, r->name);

		if (was == NULL || was->burst_ns != r->burst_ns ||
		    memcmp(was->per_second, r->per_second, sizeof(r->per_second)) != 0)
			continue;
		atomic_fetch_add(&was->refs, 1);
		release(all->at[i]);
		all->at[i] = was;
	}
}

struct rate_limit *
rate_limits_find(const struct rate_limits *all, enum rate_kind kind, struct str name)
{
	const struct rate_rule *r = rate_rules_find(&all->rules, kind, name);

	return (r == NULL ? NULL : all->at[r - all->rules.at]);
}

/* ---- costs ---- */

static int64_t
larger(int64_t a, int64_t b)
{
	return (a > b ? a : b);
}

static int64_t
smaller(int64_t a, int64_t b)
{
	return (a < b ? a : b);
}

static struct cost
cost_of(const struct rate_limit *l, uint32_t bytes)
{
	const int64_t amounts[RATE_UNITS] = { [RATE_MSGS] = 1, [RATE_BYTES] = bytes };
	struct cost cost = { .largest_ns = 0 };

	for (size_t unit = 0; unit < RATE_UNITS; unit++) {
		int64_t rate = l->per_second[unit];

		if (rate != 0)
			cost.ns[unit] = smaller((amounts[unit] * NS_PER_S + rate - 1) / rate, DEBT_MAX_NS);
		cost.largest_ns = larger(cost.largest_ns, cost.ns[unit]);
	}
	return (cost);
}

static int64_t
paid_off(const struct rate_limit *l, size_t unit)
{
	return (atomic_load_explicit(&l->paid_off_ns[unit], memory_order_relaxed));
}

static int64_t
opens_at(const struct rate_limit *l)
{
	return (larger(paid_off(l, RATE_MSGS), paid_off(l, RATE_BYTES)) - l->burst_ns);
}

static bool
leaves_half_free(const struct rate_limit *l, const struct cost *cost, int64_t now)
{
	for (size_t unit = 0; unit < RATE_UNITS; unit++)
		if (larger(paid_off(l, unit) - now, 0) + cost->ns[unit] > l->burst_ns / 2)
			return (false);
	return (true);
}

static void
charge(struct rate_limit *l, const struct cost *cost, int64_t now)
{
	for (size_t unit = 0; unit < RATE_UNITS; unit++) {
		int64_t was = paid_off(l, unit);

		while (cost->ns[unit] != 0 && !atomic_compare_exchange_weak_explicit(&l->paid_off_ns[unit],
		    &was, larger(was, now) + cost->ns[unit], memory_order_relaxed, memory_order_relaxed))
			continue;
	}
}

/* ---- the queue; its limit is locked ---- */

static int
by_tag(const void *key, const struct tree_node *node)
{
	const struct rate_share *a = key, *b = (const struct rate_share *)node;

	if (a->tag != b->tag)
		return (a->tag < b->tag ? -1 : 1);
	return ((a->arrival > b->arrival) - (a->arrival < b->arrival));
}

static int64_t
tag_at(const struct rate_limit *l, size_t rank)
{
	return (((const struct rate_share *)tree_at(&l->queue, rank))->tag);
}

static void
set_contends(struct rate_share *s, bool contends)
{
	struct rate_limit *l = s->limit;

	if (contends && !s->contends) {
		s->arrival = ++l->arrivals;
		tree_add(&l->queue, &s->node, s, by_tag);
	} else if (!contends && s->contends) {
		tree_remove(&l->queue, s, by_tag);
	}
	s->contends = contends;
	atomic_store_explicit(&l->contenders, (uint32_t)tree_count(&l->queue), memory_order_relaxed);
}

/* Who has not contended has saved nothing up.  An open limit without contenders forgets all leads. */
static void
catch_up(struct rate_share *s, int64_t now)
{
	struct rate_limit *l = s->limit;
	size_t n = tree_count(&l->queue);

	if (n > 0)
		l->entry_tag = smaller(larger(l->entry_tag, tag_at(l, 0)), tag_at(l, n - 1));
	else if (opens_at(l) <= now)
		l->entry_tag = l->highest_tag;
	if (!s->contends)
		s->tag = larger(s->tag, l->entry_tag);
}

static int64_t
per_contender(const struct rate_limit *l, int64_t ns)
{
	int64_t n = (int64_t)tree_count(&l->queue);

	return (n > 1 ? ns / n : ns);
}

/* Timers are coarse, so a turn is long enough for a round of all to outlast a few ticks. */
static int64_t
turn_ns(const struct rate_limit *l)
{
	return (per_contender(l, ROUND_NS));
}

static bool
may_pass(struct rate_share *s, const struct cost *cost, int64_t now)
{
	const struct rate_limit *l = s->limit;
	const struct rate_share *head;

	catch_up(s, now);
	if (opens_at(l) > now)
		return (false);
	if ((head = (const struct rate_share *)tree_at(&l->queue, 0)) == NULL)
		return (true);
	if (!leaves_half_free(l, cost, now))
		return (s->tag - head->tag <= turn_ns(l));
	return (s->tag - head->tag <= SPARE_TURNS * turn_ns(l) || head->waits_elsewhere);
}

static void
join(struct rate_share *s)
{
	set_contends(s, true);
	s->leaves_at = (struct mono){ 0 };
}

/* Returns when to try again.  Those ahead may leave at any time, so the guess is an early one. */
static struct mono
wait_in_queue(struct rate_share *s, const struct cost *cost, int64_t now)
{
	const struct rate_limit *l = s->limit;
	int64_t ahead, each;

	join(s);
	ahead = (int64_t)tree_rank(&l->queue, s, by_tag, false);
	each = smaller(larger(cost->largest_ns / 2, turn_ns(l) / 8), PLACE_MAX_NS);
	return ((struct mono){ larger(opens_at(l), now + 1) + ahead * each });
}

/* The entry tag follows the mean of the contenders, so that newcomers cannot starve them. */
static void
advance(struct rate_share *s, const struct cost *cost, int64_t now)
{
	struct rate_limit *l = s->limit;
	bool contends = s->contends;

	if (contends) {
		l->entry_tag += per_contender(l, cost->largest_ns);
		if (s->leaves_at.ns == 0)
			s->leaves_at.ns = now + RATE_LINGER_NS;
		set_contends(s, false);
	}
	s->tag += cost->largest_ns;
	l->highest_tag = larger(l->highest_tag, s->tag);
	if (contends && now < s->leaves_at.ns)
		set_contends(s, true);
}

/* ---- publishers ---- */

static void
leave(struct rate_share *s)
{
	if (s->limit == NULL || !s->contends)
		return;
	pthread_mutex_lock(&s->limit->lock);
	set_contends(s, false);
	pthread_mutex_unlock(&s->limit->lock);
}

void
rate_set_limit(struct rate_publisher *p, enum rate_kind kind, struct rate_limit *limit)
{
	leave(&p->shares[kind]);
	p->shares[kind] = (struct rate_share){ .limit = limit };
}

/* A publisher keeps its user's turn while it waits for its account's, or it might never have both. */
bool
rate_admit(struct rate_publisher *p, uint32_t bytes, struct mono now, struct mono *retry)
{
	struct cost costs[RATE_KINDS];
	bool locked[RATE_KINDS] = { false }, passes = true;

	for (enum rate_kind kind = 0; kind < RATE_KINDS; kind++) {
		struct rate_share *s = &p->shares[kind];

		if (s->limit == NULL || !passes) {
			leave(s);
			continue;
		}
		costs[kind] = cost_of(s->limit, bytes);
		if (!s->contends && leaves_half_free(s->limit, &costs[kind], now.ns))
			continue;
		pthread_mutex_lock(&s->limit->lock);
		locked[kind] = true;
		if (!(passes = may_pass(s, &costs[kind], now.ns))) {
			*retry = wait_in_queue(s, &costs[kind], now.ns);
			p->holder = kind;
		}
	}
	for (enum rate_kind kind = 0; kind < RATE_KINDS; kind++) {
		struct rate_share *s = &p->shares[kind];

		if (s->limit == NULL)
			continue;
		if (passes)
			charge(s->limit, &costs[kind], now.ns);
		if (!locked[kind])
			continue;
		if (passes)
			advance(s, &costs[kind], now.ns);
		s->waits_elsewhere = !passes && p->holder != kind;
		if (s->waits_elsewhere && !leaves_half_free(s->limit, &costs[kind], now.ns))
			join(s);
		pthread_mutex_unlock(&s->limit->lock);
	}
	return (passes);
}

struct mono
rate_rest(struct rate_publisher *p, struct mono now)
{
	struct mono next = { 0 };

	for (struct rate_share *s = p->shares; s < p->shares + RATE_KINDS; s++) {
		if (!mono_before(now, s->leaves_at))
			leave(s);
		else if (s->contends && (next.ns == 0 || mono_before(s->leaves_at, next)))
			next = s->leaves_at;
	}
	return (next);
}
