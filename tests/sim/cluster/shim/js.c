/*
 * What only natsd-js needs of the shim.
 */
#include "config.h"

#include "natsd-js/store/store.h"
#include "tests/sim/cluster/shim/shim.h"

/* The sizes that no option sets.  Tiny ones make the rare paths common. */
WRAP(struct store *, store_open,
    (struct disk *disk, const struct store_options *given, struct err *err))
{
	const struct tuning *t = &lockstep->tuning;
	struct store_options o = *given;

	if (t->block_bytes != 0) {
		o.block_bytes = t->block_bytes;
		o.unread_least = 2;
	}
	if (t->read_cache != 0)
		o.read_cache = t->read_cache;
	if (t->id_cache != 0)
		o.id_cache = t->id_cache;
	if (t->subject_cache != 0)
		o.subject_cache = t->subject_cache;
	if (t->index_base != 0)
		o.index_base = t->index_base;
	if (t->large_bytes != 0)
		o.large_bytes = t->large_bytes;
	if (t->scrub_ns != 0)
		o.scrub_ns = t->scrub_ns;
	if (t->recount_at_open != 0)
		o.recount_at_open = t->recount_at_open;
	return (real_store_open(disk, &o, err));
}

/* Steps cost virtual time, so time must not count as steps again. */
WRAP(void, steps_use_clock, (void))
{
}

/* The time zones are the real system's, and only schedules need them. */
WRAP(int, zones_load, (void))
{
	return (0);
}
