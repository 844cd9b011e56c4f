/*
 * The owners of one store: each has streams of its own, and everything that only its thread touches.
 */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/cursor.h"
#include "common/disk/disk_coded.h"
#include "natsd-js/store/block/large.h"
#include "natsd-js/store/change/change.h"
#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/commit/keep.h"
#include "natsd-js/store/find/find.h"
#include "natsd-js/store/owners.h"
#include "natsd-js/store/reclaim/reclaim.h"
#include "natsd-js/store/recovery/recovery.h"

/* Its part of the memory and of the bandwidth, and an index of its own. */
static int
options_divide(struct store *store, unsigned i, unsigned count)
{
	struct store_options *o = &store->options;
	size_t n = o->index == NULL ? 0 : strlen(o->index) + 16;

	o->write_cache /= count;
	o->read_cache /= count;
	o->subject_cache /= count;
	o->id_cache /= count;
	o->care_rate /= count;
	if (i == 0)
		return (0);
	if (!o->journal.joint)
		o->done = DOORBELL_NONE;
	if (o->index == NULL)
		return (0);
	store->index_path = malloc(n);
	if (store->index_path == NULL)
		return (-1);
	snprintf(store->index_path, n, "%s.%u", o->index, i);
	o->index = store->index_path;
	return (0);
}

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

	if (w == NULL)
		return (NULL);
	w->store.blocks = &w->blocks;
	w->store.subjects = &w->subjects;
	w->store.find = &w->find;
	w->store.commit = &w->commit;
	w->store.ids = &w->ids;
	w->store.expiry = &w->expiry;
	w->store.reclaim = &w->reclaim;
	w->store.checkpoint = &w->checkpoint;
	w->store.recovery = &w->recovery;
	block_cache_init(&w->blocks, recount_missed);
	return (&w->store);
}

static struct store *
owner_new(struct store_shared *shared, struct disk *below, const struct store_options *options)
{
	struct store *store = owner_alloc();

	if (store == NULL)
		return (NULL);
	store->shared = shared;
	store->disk = shared->disk;
	store->below = below;
	store->options = *options;
	store->options.keys = store->options.journal.keys = &shared->keys;
	store->options.journal.packed |= options->packed;
	store->bell = DOORBELL_NONE;
	store->top = store->streams_dir = store->journal_dir = store->lock = -1;
	return (store);
}

struct store_shared *
owners_new(struct disk *below, const struct store_options *options)
{
	struct store_shared *shared = calloc(1, sizeof(*shared));
	unsigned count = options->owners == 0 ? 1 : options->owners;

	if (shared == NULL)
		return (NULL);
	pthread_mutex_init(&shared->lock, NULL);
	if (options->keys != NULL)
		shared->keys = *options->keys;
	shared->disk = disk_coded(below, &shared->keys);
	for (unsigned i = 0; shared->disk != NULL && i < count && i < STORE_OWNERS_MAX; i++) {
		shared->owners[i] = owner_new(shared, below, options);
		if (shared->owners[i] == NULL ||
		    options_divide(shared->owners[i], i, count) != 0) {
			owners_free(shared);
			return (NULL);
		}
		shared->owners[i]->number = i;
		shared->count = i + 1;
	}
	if (shared->count > 0)
		return (shared);
	owners_free(shared);
	return (NULL);
}

static void
list_free(struct dead_stream *d)
{
	struct dead_stream *next;

	for (; d != NULL; d = next) {
		next = d->next;
		free(d);
	}
}

static void
owner_free(struct store *store)
{
	if (store == NULL)
		return;
	large_forget(store);
	larges_free(store->blocks->larges);
	sums_close(store->subjects->index);
	while (store->all != NULL)
		stream_free(store->all);
	while (store->discarded != NULL)
		discard_more(&store->discarded);
	list_free(store->dead);
	recovery_free(store);
	checkpoint_free(store);
	block_cache_free(store);
	doorbell_close(&store->bell);
	wheel_free(store->expiry->wheel);
	id_table_free(&store->by_uid);
	id_table_free(&store->by_name);
	store_ids_free(store);
	free(store->index_path);
	free(store);
}

void
owners_free(struct store_shared *shared)
{
	const struct store *first = shared->owners[0];
	int handles[4] = { -1, -1, -1, -1 };

	/* Each writes what the others said in the catalogue, too: all of them end before the first goes. */
	for (unsigned i = 0; i < STORE_OWNERS_MAX; i++)
		if (shared->owners[i] != NULL)
			checkpoint_stop(shared->owners[i]);
	if (first != NULL)
		memcpy(handles, (int[]){ first->journal_dir, first->streams_dir, first->lock,
			first->top }, sizeof(handles));
	/* The first owner goes last, since it has the totals of all. */
	for (unsigned i = STORE_OWNERS_MAX; i > 0; i--)
		owner_free(shared->owners[i - 1]);
	for (unsigned i = 0; i < 4 && shared->disk != NULL; i++)
		disk_close(shared->disk, handles[i]);
	disk_free(shared->disk);
	coding_keys_wipe(&shared->keys);
	pthread_mutex_destroy(&shared->lock);
	free(shared);
}
