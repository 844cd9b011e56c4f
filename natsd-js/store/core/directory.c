/*
 * Opens a store directory, and shares its handles among its owners: one struct store for each
 * thread.
 */
#include "config.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/disk/disk_coded.h"
#include "common/reserve/reserve.h"
#include "natsd-js/store/core/directory.h"
#include "natsd-js/store/core/keys_file.h"

struct store_shared *
directory_new(struct disk *below, const struct store_options *options)
{
	struct store_shared *shared = calloc(1, sizeof(*shared));

	if (shared == NULL)
		return (NULL);
	pthread_mutex_init(&shared->lock, NULL);
	if (options->keys != NULL)
		shared->keys = *options->keys;
	shared->below = reserve_new(below);
	shared->disk = shared->below == NULL ? NULL : disk_coded(shared->below, &shared->keys);
	if (shared->disk != NULL)
		return (shared);
	directory_free(shared);
	return (NULL);
}

/*
 * Gives store i of `count` an equal share of the caches and background I/O, and its own index path.
 */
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

int
directory_add_owner(struct store_shared *shared, struct store *store, const struct store_options *options, unsigned count)
{
	store->shared = shared;
	store->disk = shared->disk;
	store->below = shared->below;
	store->options = *options;
	store->options.keys = store->options.journal.keys = &shared->keys;
	store->options.journal.packed |= options->packed;
	store->bell = DOORBELL_NONE;
	store->top = store->streams_dir = store->journal_dir = store->lock = -1;
	store->number = shared->count++;
	shared->owners[store->number] = store;
	return (options_divide(store, store->number, count));
}

static void
owner_free(struct store *store)
{
	while (store->dead != NULL)
		(void)store_dead_remove(store, store->dead->uid);
	if (store->number == 0) {
		disk_close(store->disk, store->journal_dir);
		disk_close(store->disk, store->streams_dir);
		disk_close(store->disk, store->lock);
		disk_close(store->disk, store->top);
	}
	doorbell_close(&store->bell);
	id_table_free(&store->by_uid);
	id_table_free(&store->by_name);
	free(store->index_path);
	free(store);
}

void
directory_free(struct store_shared *shared)
{
	for (unsigned i = 0; i < shared->count; i++)
		owner_free(shared->owners[i]);
	disk_free(shared->disk);
	disk_free(shared->below);
	coding_keys_wipe(&shared->keys);
	pthread_mutex_destroy(&shared->lock);
	free(shared);
}

/* ---- opening ---- */

static bool
is_theirs(void *arg, const char *name, bool is_dir)
{
	bool *theirs = arg;

	(void)is_dir; /* a symbolic link named "jetstream" counts as well */
	*theirs |= strcmp(name, "jetstream") == 0;
	return (!*theirs);
}

static int
refuse_theirs(struct store *store, struct err *err)
{
	bool theirs = false;

	if (disk_list(store->disk, DISK_ROOT, is_theirs, &theirs) != 0)
		return (err_sys(err, "list the store directory"));
	if (theirs)
		return (err_set(err, "the store directory holds jetstream/, the store of a "
		    "nats-server: name another directory, or restore its streams from a backup "
		    "(`nats stream backup`, `nats stream restore`)"));
	return (0);
}

static int
open_reserve(struct store *store, struct err *err)
{
	struct reserve_options options = { .read_only = store->options.read_only, .guard = KEYS_FILE,
		.keeps_unsynced = store->options.journal.policy == JOURNAL_INTERVAL };

	options.refusal = keys_placeholder(store->shared->refusal);
	return (store->options.in_memory ? 0 : reserve_open(store->below, store->top, &options, err));
}

static int
lock_take(struct store *store, struct err *err)
{
	struct disk *disk = store->below;
	char holder[64] = "";

	store->lock = disk_open(disk, store->top, "lock",
	    store->options.read_only ? DISK_READ : DISK_WRITE);
	if (store->lock < 0 && errno == ENOENT && !store->options.read_only)
		store->lock = disk_open(disk, store->top, "lock", DISK_CREATE);
	if (store->lock < 0 && (errno != ENOENT || !store->options.read_only))
		return (err_sys(err, "open the lock"));
	/* Lock the folder too, so that deleting the lock file does not defeat the lock. */
	if ((store->lock >= 0 && disk_lock(disk, store->lock) != 0) ||
	    disk_lock(disk, store->top) != 0) {
		if (errno != EWOULDBLOCK)
			return (err_sys(err, "lock the store"));
		if (store->lock >= 0)
			(void)disk_read(disk, store->lock, holder, sizeof(holder) - 1, 0);
		return (err_set(err, "the store is in use by %.60s",
		    holder[0] == '\0' ? "another process" : holder));
	}
	if (open_reserve(store, err) != 0 || store_coding_open(store, err) != 0)
		return (-1);
	if (store->options.read_only)
		return (0);
	snprintf(holder, sizeof(holder), "pid %ld", (long)getpid());
	(void)disk_truncate(disk, store->lock, 0);
	(void)disk_write_all(disk, store->lock, holder, strlen(holder), 0);
	return (0);
}

static int
folder_open(struct store *store, int dir, const char *name, struct err *err)
{
	int handle;

	if (!store->options.read_only)
		return (disk_open_dir(store->disk, dir, name, err));
	handle = disk_open(store->disk, dir, name, DISK_DIR);
	return (handle >= 0 ? handle : err_sys(err, "open directory %s", name));
}

#define INDEX_NAME_BYTES 20

struct old_index {
	struct disk *disk;
	int folder;
};

static bool
remove_index_file(void *arg, const char *name, bool is_dir)
{
	const struct old_index *old = arg;

	if (!is_dir && strlen(name) <= DISK_NAME_MAX)
		(void)disk_unlink(old->disk, old->folder, name);
	return (true);
}

static int
open_index(const struct store *store, unsigned owner, char name[static INDEX_NAME_BYTES])
{
	if (owner == 0)
		snprintf(name, INDEX_NAME_BYTES, "index");
	else
		snprintf(name, INDEX_NAME_BYTES, "index.%u", owner);
	return (disk_open(store->below, store->top, name, DISK_DIR));
}

static bool
note_file(void *found, const char *name, bool is_dir)
{
	(void)name;
	*(bool *)found |= !is_dir;
	return (true);
}

bool
directory_has_index_files(const struct store *store, unsigned owner)
{
	char name[INDEX_NAME_BYTES];
	int folder = open_index(store, owner, name);
	bool found = false;

	if (folder < 0)
		return (errno != ENOENT && errno != ENOTDIR);
	if (disk_list(store->below, folder, note_file, &found) != 0)
		found = true;
	disk_close(store->below, folder);
	return (found);
}

static unsigned
earlier_owners(const struct store *store)
{
	char name[INDEX_NAME_BYTES];

	for (unsigned count = STORE_OWNERS_MAX; count > 1; count--) {
		int folder = open_index(store, count - 1, name);

		if (folder >= 0) {
			disk_close(store->below, folder);
			return (count);
		}
	}
	return (1);
}

/*
 * Deletes all subject indexes if the number of threads has changed.  Each thread has its own index,
 * and streams now belong to other threads.  Subjects left in a stream's former index would be
 * missed when messages are erased or the store is encrypted.
 */
static void
remove_outdated_indexes(struct store *store)
{
	if (earlier_owners(store) == store->shared->count)
		return;
	for (unsigned i = 0; i < STORE_OWNERS_MAX; i++) {
		struct old_index old = { .disk = store->below };
		char name[INDEX_NAME_BYTES];

		if ((old.folder = open_index(store, i, name)) < 0)
			continue;
		(void)disk_list(old.disk, old.folder, remove_index_file, &old);
		disk_close(old.disk, old.folder);
		if (i >= store->shared->count && disk_rmdir(old.disk, store->top, name) != 0)
			store_report(store, false, "the unused folder %s cannot be removed", name);
	}
}

int
directory_open(struct store *store, struct err *err)
{
	if (refuse_theirs(store, err) != 0)
		return (-1);
	store->top = store->options.in_place ? DISK_ROOT :
	    folder_open(store, DISK_ROOT, "natsd", err);
	if (store->top < 0 || lock_take(store, err) != 0)
		return (-1);
	if (store->options.index != NULL && !store->options.read_only)
		remove_outdated_indexes(store);
	store->journal_dir = folder_open(store, store->top, "journal", err);
	if (store->journal_dir < 0)
		return (-1);
	store->streams_dir = folder_open(store, store->top, "streams", err);
	for (unsigned i = 1; i < store->shared->count; i++) {
		store->shared->owners[i]->top = store->top;
		store->shared->owners[i]->streams_dir = store->streams_dir;
	}
	return (store->streams_dir < 0 ? -1 : 0);
}

void
directory_identify(struct store_shared *shared, uint64_t id)
{
	for (unsigned i = 0; i < shared->count; i++)
		shared->owners[i]->id = id;
}

int
directory_open_journal(struct store_shared *shared, const struct journal_options *options,
    const struct journal_replay *replay, struct err *err)
{
	struct store *first = shared->owners[0];
	struct journal *journal = journal_open(first->below, first->journal_dir, options, replay, err);

	if (journal == NULL)
		return (-1);
	first->catalogue_dirty |= first->id == 0;
	directory_identify(shared, journal_id(journal));
	for (unsigned i = 0; i < shared->count; i++)
		shared->owners[i]->journal = journal;
	return (0);
}

int
directory_open_writer(struct store *store, struct err *err)
{
	if (store->options.thread && store->options.done.ring < 0 &&
	    doorbell_make(&store->bell, err) != 0)
		return (-1);
	store->writer = journal_writer_new(store->journal, store_bell(store));
	return (store->writer == NULL ? err_set(err, "out of memory") : 0);
}
