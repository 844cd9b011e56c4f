/*
 * A key rotation: opening moves new writes to new files, and the old keys are forgotten once no file needs them.
 */
#include "config.h"

#include <inttypes.h>
#include <stdlib.h>

#include "natsd-js/store/block/block.h"
#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/core/directory.h"
#include "natsd-js/store/core/keys_file.h"
#include "natsd-js/store/ids/stream_ids.h"
#include "natsd-js/store/reclaim/reclaim.h"
#include "natsd-js/store/recovery/recovery.h"

#define REPORT_MS 10000

void
store_coding_settle(struct store *store)
{
	/* The file `keys` does not tell whether blocks from before the first key are left. */
	if (!store->options.read_only && (store->shared->coding.rotating || store->shared->keys.cipher != CIPHER_NONE))
		rekey_begin(store, (struct mono){ .ns = 0 });
	if (store->number == 0 && store->shared->coding.rotating) {
		store_report(store, false, "key rotation has begun: stored data is rewritten in the background");
		store->recovery->rotating = true;
		store->recovery->report_at = mono_add_ms(mono_now(), REPORT_MS);
	}
	if (!store->shared->coding.changed || store->options.read_only)
		return;
	for (struct stream *s = store->all; s != NULL; s = s->next_all) {
		struct block *b = block_last(s);

		if (stream_is_offline(s) || s->hidden)
			continue;
		stream_renew_state(s);
		if (b != NULL && !block_is_new(b))
			block_seal(b);
		stream_ids_renew(s);
		stream_touch(s);
	}
	store_touch_catalogue(store);
	if (store->number == 0)
		journal_wipe(store->journal);
}

/* ---- the end of a rotation ---- */

struct forgetting {
	struct errand errand;
	struct store *store;
	bool done; /* false: some file still has an old key or none, or cannot be looked at */
};

/* Opening an index removes its files of other keys.  One that is not open may have any. */
static bool
has_unopened_index(const struct store *store)
{
	for (unsigned i = 0; i < STORE_OWNERS_MAX; i++)
		if ((i >= store->shared->count || store_index_error(store->shared->owners[i])[0] != '\0') &&
		    directory_has_index_files(store, i))
			return (true);
	return (false);
}

static enum result
old_keys_forget(struct errand *errand)
{
	struct forgetting *x = (struct forgetting *)errand;

	x->done = !has_unopened_index(x->store) && keys_forget_old(x->store);
	return (RESULT_OK);
}

static void
rotation_end(struct errand *errand, struct store *store)
{
	struct forgetting *x = (struct forgetting *)errand;

	if (store != NULL && x->done) {
		store->recovery->rotating = false;
		store_report(store, false, "key rotation is complete after %" PRIu64 " MiB: "
		    "no file needs the previous key", atomic_load(&store->reclaim->rekeyed_bytes) >> 20);
	} else if (store != NULL) {
		rekey_begin(store, mono_add_ms(mono_now(), 6 * REPORT_MS));
	}
	free(x);
}

void
store_rotation_tend(struct store *store, struct mono now)
{
	struct recovery *c = store->recovery;
	uint64_t mib = atomic_load(&store->reclaim->rekeyed_bytes) >> 20;
	struct forgetting *x;

	if (store->reclaim->rekey.state == REKEY_WRITING)
		rekey_finish(store, store_cuts(store));
	if (!c->rotating)
		return;
	if (mono_diff_ns(now, c->report_at) >= 0) {
		store_report(store, false, "key rotation has rewritten %" PRIu64 " MiB so far", mib);
		c->report_at = mono_add_ms(now, 6 * REPORT_MS);
	}
	if (atomic_load(&store->reclaim->rekeying) > 0 || journal_wiping(store->journal) || checkpoint_runs(store) ||
	    (x = malloc(sizeof(*x))) == NULL)
		return;
	*x = (struct forgetting){ .errand = { .run = old_keys_forget, .end = rotation_end }, .store = store };
	checkpoint_errand(store, &x->errand);
}

struct store_rotation
store_rotation(const struct store *store)
{
	return ((struct store_rotation){ store->recovery->rotating, atomic_load(&store->reclaim->rekeying) > 0,
	    atomic_load(&store->reclaim->rekeyed_bytes) });
}
