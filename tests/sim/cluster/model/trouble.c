#include "config.h"

#include <sys/param.h>

#include "tests/sim/cluster/model/trouble.h"
#include "tests/sim/cluster/world/schedule.h"
#include "tests/sim/cluster/world/trace.h"

struct trouble *troubles;

void
trouble_begin(const struct trouble *given)
{
	struct trouble *t = allocate(sizeof(*t));

	*t = *given;
	t->next = troubles;
	t->began_at = now();
	t->ended_at = t->healed_at = NEVER;
	troubles = t;
}

void
troubles_end(unsigned fault)
{
	EACH_TROUBLE(t)
		if (t->fault == fault)
			t->ended_at = MIN(t->ended_at, now());
}

bool
trouble_affects(const struct trouble *t, const struct scope *scope, unsigned via)
{
	if (scope == NULL)
		return (true);
	return ((t->servers & (scope->servers | via)) != 0 && (t->account == 0 || t->account == scope->account) &&
	    (t->scope == NULL || t->scope == scope));
}

int64_t
first_trouble(const struct scope *scope, unsigned via, unsigned harms, int64_t from)
{
	int64_t first = NEVER;

	EACH_TROUBLE(t)
		if ((t->harms & harms) != 0 && t->healed_at >= from && trouble_affects(t, scope, via))
			first = MIN(first, MAX(t->began_at, from));
	return (first);
}

int64_t
last_trouble(const struct scope *scope, unsigned via, unsigned harms, int64_t by)
{
	int64_t last = 0;

	EACH_TROUBLE(t)
		if ((t->harms & harms) != 0 && t->began_at <= by && trouble_affects(t, scope, via))
			last = MAX(last, t->healed_at);
	return (last);
}
