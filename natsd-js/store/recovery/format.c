/*
 * The store's format version depends on what its journal may hold (store/FORMAT, section 10).  It
 * is raised before a process writes its first series, a journal record that stands for several
 * messages.  It is lowered again when closing has moved all of the journal into files.
 *
 * Opening raises nothing, so the previous release still opens the store after a failed start.
 */
#include "config.h"

#include <stdlib.h>

#include "natsd-js/store/block/large.h"
#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/core/keys_file.h"
#include "natsd-js/store/recovery/recovery.h"

struct raising {
	struct errand errand;
	struct store *store;
	int result;
	struct err err;
};

static enum result
raising_run(struct errand *errand)
{
	struct raising *x = (struct raising *)errand;

	x->result = keys_set_format(x->store, STORE_FORMAT_SERIES, &x->err);
	return (RESULT_OK);
}

static void
raising_end(struct errand *errand, struct store *store)
{
	struct raising *x = (struct raising *)errand;

	if (store != NULL && x->result == 0)
		series_allow(store);
	else if (store != NULL)
		store_report(store, false, "small messages of replicated streams are written more "
		    "slowly until JetStream restarts: %s", x->err.text);
	free(x);
}

void
format_tend(struct store *store)
{
	struct raising *x;

	if (checkpoint_runs(store) || !series_take_wish(store))
		return;
	if ((x = malloc(sizeof(*x))) == NULL)
		return; /* the store keeps writing in the old format, which is only slower */
	*x = (struct raising){ .errand = { .run = raising_run, .end = raising_end } };
	x->store = store;
	checkpoint_errand(store, &x->errand);
}

bool
store_bars_earlier_releases(const struct store *store)
{
	return (atomic_load(&store->shared->coding.format) != STORE_FORMAT_FIRST);
}

int
format_lower(struct store *store, struct err *err)
{
	if (!store_bars_earlier_releases(store))
		return (0);
	return (keys_set_format(store, STORE_FORMAT_FIRST, err));
}
