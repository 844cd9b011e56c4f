/*
 * The owners of one store: each has streams of its own, and everything that only its thread touches.
 */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "common/base/cursor.h"
#include "common/disk/disk_coded.h"
#include "natsd-js/store/store_priv.h"

/* ---- who has what ---- */

uint64_t
store_name_hash(struct str account, struct str name)
{
	return (XXH3_64bits_withSeed(name.p, name.n, XXH3_64bits(account.p, account.n)));
}

/* Other bits than those that choose a bucket among the streams of one owner. */
struct store *
owner_of_name(const struct store_shared *shared, struct str account, struct str name)
{
	return (shared->owners[(store_name_hash(account, name) >> 32) % shared->count]);
}

struct store *
store_owner(struct store *store, struct str account, struct str name)
{
	return (owner_of_name(store->shared, account, name));
}

struct store *
store_owner_at(struct store *store, unsigned i)
{
	return (i < store->shared->count ? store->shared->owners[i] : NULL);
}

/* One that begins says its name; another one is there, or was deleted: then who knows of that. */
struct store *
owner_of_entry(struct store_shared *shared, const struct journal_entry *e)
{
	struct rd in = rd_of(e->payload.p, e->payload.n);
	struct str account, name;

	for (unsigned i = 0; i < shared->count; i++)
		if (store_by_uid(shared->owners[i], e->owner) != NULL ||
		    catalogue_is_twin(shared->owners[i], e->owner))
			return (shared->owners[i]);
	if (e->type != STORE_J_CREATE && e->type != STORE_J_RESTORE)
		return (shared->owners[0]);
	(void)rd_u64(&in);
	(void)rd_u64(&in);
	account = rd_str16(&in);
	name = rd_str16(&in);
	return (rd_end(&in) != 0 ? shared->owners[0] : owner_of_name(shared, account, name));
}

/* ---- committing together ---- */

void
store_divide(struct store *store, size_t reserved)
{
	journal_divide(store->journal, reserved);
}

void
store_unite(struct store *store)
{
	journal_unite(store->journal);
}

bool
store_all_done(struct store *store)
{
	for (unsigned i = 0; i < store->shared->count; i++) {
		struct store *owner = store->shared->owners[i];

		if (store_done(owner) + 1 < journal_ticket(owner->writer))
			return (false);
	}
	return (true);
}

/* ---- making them ---- */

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

static struct store *
owner_new(struct store_shared *shared, struct disk *below, const struct store_options *options)
{
	struct store *store = calloc(1, sizeof(*store));

	if (store == NULL)
		return (NULL);
	store->shared = shared;
	store->disk = shared->disk;
	store->below = below;
	store->options = *options;
	store->options.keys = store->options.journal.keys = &shared->keys;
	store->options.journal.packed |= options->packed;
	store->bell = DOORBELL_NONE;
	store->keep_ticket = KEEP_NONE;
	store->top = store->streams_dir = store->journal_dir = store->lock = -1;
	store->scratch = BUF_INIT(2 * (size_t)RECORD_MAX);
	for (unsigned i = 0; i < STORE_HANDLES; i++)
		store->open[i].handle = -1;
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
	store_spares_free(store);
	large_forget(store);
	larges_free(store->larges);
	sums_close(store->sums);
	while (store->all != NULL)
		stream_free(store->all);
	while (store->discarded != NULL)
		discard_more(&store->discarded);
	list_free(store->dead);
	list_free(store->twins);
	free(store->later);
	for (unsigned i = 0; i < STORE_HANDLES; i++)
		open_block_close(store, &store->open[i]);
	doorbell_close(&store->bell);
	wheel_free(store->wheel);
	buf_free(&store->scratch);
	free(store->window.data);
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
			checkpoint_free(shared->owners[i]);
	if (first != NULL)
		memcpy(handles, (int[]){ first->journal_dir, first->streams_dir, first->lock,
			first->top }, sizeof(handles));
	for (unsigned i = 0; i < STORE_OWNERS_MAX; i++) {
		owner_free(shared->owners[i]);
		buf_free(&shared->catalogue[i].entries);
	}
	for (unsigned i = 0; i < 4 && shared->disk != NULL; i++)
		disk_close(shared->disk, handles[i]);
	disk_free(shared->disk);
	coding_keys_wipe(&shared->keys);
	pthread_mutex_destroy(&shared->lock);
	free(shared);
}
