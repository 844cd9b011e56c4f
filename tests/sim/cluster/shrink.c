/*
 * Shrinking: takes one thing after another out of a plan, and keeps what still violates the rule.
 *
 * Any change shifts the timing of all that follows, so what is left may be more than is needed.
 */
#include "config.h"

#include "tests/sim/cluster/plan.h"

#define ROUNDS_MAX 3u

struct shrinker {
	struct plan plan;
	enum rule rule;
	const char *programs;
	bool has_shrunk;
};

/* field: of s->plan. */
static bool
try_value(struct shrinker *s, uint64_t *field, uint64_t value)
{
	uint64_t before = *field;

	if (value == before)
		return (false);
	*field = value;
	if (plan_run(&s->plan, s->programs).rule != s->rule)
		*field = before;
	s->has_shrunk |= *field != before;
	return (*field != before);
}

static void
shrink_set(struct shrinker *s, uint64_t *set)
{
	(void)try_value(s, set, 0);
	for (unsigned i = 0; i < 64; i++)
		(void)try_value(s, set, *set & ~(UINT64_C(1) << i));
}

static void
shrink_number(struct shrinker *s, uint64_t *number)
{
	while (*number > 1 && (try_value(s, number, *number / 2) ||
	    try_value(s, number, *number - 1)))
		continue;
}

static void
skip_faults(struct shrinker *s)
{
	for (unsigned width = FAULTS_MAX / 2; width > 0 && s->plan.faults != 0; width /= 4)
		for (unsigned i = 0; i < FAULTS_MAX; i += width)
			(void)try_value(s, &s->plan.skip,
			    s->plan.skip | ((UINT64_C(1) << width) - 1) << i);
}

struct plan
plan_shrink(struct plan p, enum rule rule, const char *programs)
{
	struct shrinker s = { .plan = p, .rule = rule, .programs = programs, .has_shrunk = true };

	s.plan.trace.level = TRACE_NOTHING;
	for (unsigned round = 0; round < ROUNDS_MAX && s.has_shrunk; round++) {
		s.has_shrunk = false;
		shrink_set(&s, &s.plan.second);
		shrink_set(&s, &s.plan.lasting);
		shrink_number(&s, &s.plan.seconds);
		shrink_set(&s, &s.plan.faults);
		shrink_set(&s, &s.plan.features);
		shrink_number(&s, &s.plan.clients);
		skip_faults(&s);
	}
	return (s.plan);
}
