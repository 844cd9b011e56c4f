/* The reserve file is preallocated space that takes writes while the disk is full.  This job of the
 * checkpoint thread moves such data to the files where it belongs. */
#include "config.h"

#include <stdlib.h>

#include "common/reserve/reserve.h"
#include "natsd-js/store/checkpoint/checkpoint.h"

struct reserve_errand {
	struct errand errand;
	struct disk *disk;
	bool is_empty;
};

static enum result
reserve_run(struct errand *errand)
{
	struct reserve_errand *x = (struct reserve_errand *)errand;

	x->is_empty = reserve_drain(x->disk, NULL) == 0;
	return (RESULT_OK);
}

static void
reserve_end(struct errand *errand, struct store *store)
{
	struct reserve_errand *x = (struct reserve_errand *)errand;

	if (store != NULL)
		space_drained(store, x->is_empty);
	free(x);
}

struct errand *
reserve_errand(struct store *store, struct mono now)
{
	struct reserve_errand *x = space_turn(store, now) && !checkpoint_runs(store) ? malloc(sizeof(*x)) : NULL;

	if (x == NULL)
		return (NULL);
	*x = (struct reserve_errand){ .errand = { .run = reserve_run, .end = reserve_end }, .disk = store->below };
	return (&x->errand);
}
