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

	if (t->block_bytes != 0)
		o.block_bytes = t->block_bytes;
	if (t->read_cache != 0)
		o.read_cache = t->read_cache;
	if (t->id_cache != 0)
		o.id_cache = t->id_cache;
	return (real_store_open(disk, &o, err));
}

/* The time zones are the real system's, and only schedules need them. */
WRAP(void, zones_load, (void))
{
}
