#include "config.h"

#include "natsd-front/account/rate_limit.h"

#include <stdlib.h>

#define DEBT_MAX_NS (NS_PER_S * 86400 * 3650) /* so that sums cannot overflow */
#define PACE_LAG_NS (100 * NS_PER_MS)	      /* of its share that a late publisher may catch up on */
#define PACE_STEP_MAX_NS NS_PER_S	      /* the other contenders may be gone by then */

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
	}
	return (0);
}

static void
release(struct rate_limit *l)
{
	if (l != NULL && atomic_fetch_sub(&l->refs, 1) == 1)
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

/* ---- charging ---- */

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

/* Adds the cost; returns when all earlier messages are paid off. */
static int64_t
enqueue(_Atomic int64_t *paid_off, int64_t cost, int64_t now)
{
	int64_t was = atomic_load_explicit(paid_off, memory_order_relaxed), begin;

	do {
		begin = larger(was, now);
	} while (!atomic_compare_exchange_weak_explicit(paid_off, &was, smaller(begin + cost, now + DEBT_MAX_NS),
	    memory_order_relaxed, memory_order_relaxed));
	return (begin);
}

/* Returns when the publisher's own share allows the message. */
static int64_t
pace(int64_t *paced, int64_t cost, uint32_t sharers, int64_t now)
{
	int64_t begin = larger(*paced, now - PACE_LAG_NS);

	*paced = begin + smaller(smaller(cost, PACE_STEP_MAX_NS) * sharers, PACE_STEP_MAX_NS);
	return (begin);
}

static int64_t
charge(struct rate_share *s, enum rate_unit unit, int64_t amount, int64_t now)
{
	struct rate_limit *l = s->limit;
	int64_t rate = l->per_second[unit], cost, begin;
	uint32_t sharers;

	if (rate == 0)
		return (now);
	cost = (amount * NS_PER_S + rate - 1) / rate;
	begin = enqueue(&l->paid_off_ns[unit], cost, now);
	sharers = atomic_load_explicit(&l->contenders, memory_order_relaxed) + (s->contends ? 0 : 1);
	if (sharers == 1 || begin - now <= l->burst_ns / 2)
		return (begin - l->burst_ns);
	return (larger(begin - l->burst_ns, pace(&s->paced_ns[unit], cost, sharers, now)));
}

struct mono
rate_charge(struct rate_share *s, uint32_t bytes, struct mono now)
{
	return ((struct mono){ larger(charge(s, RATE_MSGS, 1, now.ns), charge(s, RATE_BYTES, bytes, now.ns)) });
}

void
rate_contend(struct rate_share *s, bool contends)
{
	if (contends && !s->contends)
		atomic_fetch_add_explicit(&s->limit->contenders, 1, memory_order_relaxed);
	else if (!contends && s->contends)
		atomic_fetch_sub_explicit(&s->limit->contenders, 1, memory_order_relaxed);
	s->contends = contends;
}
