/*
 * The owners of one store: each has streams of its own, and everything that only its thread touches.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/cursor.h"
#include "natsd-js/store/block/large.h"
#include "natsd-js/store/change/change.h"
#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/commit/keep.h"
#include "natsd-js/store/core/directory.h"
#include "natsd-js/store/find/find.h"
#include "natsd-js/store/owners.h"
#include "natsd-js/store/reclaim/reclaim.h"
#include "natsd-js/store/recovery/recovery.h"

struct whole_store {
	struct store store; /* first: it is freed as the whole */
	struct block_cache blocks;
	struct subject_cache subjects;
	struct store_find find;
	struct store_commit commit;
	struct store_ids ids;
	struct store_expiry expiry;
	struct store_reclaim reclaim;
	struct checkpoint checkpoint;
	struct recovery recovery;
};

static struct store *
owner_alloc(void)
{
	struct whole_store *w = calloc(1, sizeof(*w));

	if (w == NULL || block_cache_init(&w->blocks, recount_missed) != 0) {
		free(w);
		return (NULL);
	}
	w->store = (struct store){ .blocks = &w->blocks, .subjects = &w->subjects, .find = &w->find, .commit = &w->commit,
		.ids = &w->ids, .expiry = &w->expiry, .reclaim = &w->reclaim, .checkpoint = &w->checkpoint,
		.recovery = &w->recovery };
	return (&w->store);
}

struct store_shared *
owners_new(struct disk *below, const struct store_options *options)
{
	struct store_shared *shared = directory_new(below, options);
	unsigned count = options->owners == 0 ? 1 : options->owners;

	for (unsigned i = 0; shared != NULL && i < count && i < STORE_OWNERS_MAX; i++) {
		struct store *store = owner_alloc();

		if (store == NULL || directory_add_owner(shared, store, options, count) != 0) {
			owners_free(shared);
			return (NULL);
		}
	}
	return (shared);
}

static void
layers_free(struct store *store)
{
	large_forget(store);
	larges_free(store->blocks->larges);
	sums_close(store->subjects->index);
	while (store->all != NULL)
		stream_free(store->all);
	while (store->discarded != NULL)
		discard_more(store_discards(store));
	recovery_free(store);
	checkpoint_free(store);
	block_cache_free(store);
	wheel_free(store->expiry->wheel);
	store_ids_free(store);
}

void
owners_free(struct store_shared *shared)
{
	/* Each thread reads the catalogue entries of all owners, so all threads end first. */
	for (unsigned i = 0; i < shared->count; i++)
		checkpoint_stop(shared->owners[i]);
	for (unsigned i = 0; i < shared->count; i++)
		layers_free(shared->owners[i]);
	directory_free(shared);
}
