/*
 * The last errand of a checkpoint writes what belongs to no single stream: the mark, the catalogue and kept/.
 * It then removes the folders of deleted streams.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/commit/keep.h"

struct store_errand {
	struct errand errand;
	struct store *store;
	bool with_mark, with_catalogue;
	struct store_mark mark;
	struct catalogue_part catalogue;
	struct keep_job keep;
	uint64_t *remove; /* These streams are deleted. */
	uint32_t remove_count;
	bool remove_failed; /* Some folders are still there, and the catalogue knows them. */
	bool failed;
	struct err err;
};

/* ---- on the thread ---- */

struct names {
	char (*list)[DISK_NAME_MAX + 1];
	size_t count, room;
};

static bool
name_found(void *arg, const char *name, bool is_dir)
{
	struct names *n = arg;

	if (is_dir || strlen(name) > DISK_NAME_MAX)
		return (true);
	if (ARRAY_RESERVE(n->list, n->room, n->count + 1) != 0)
		return (false);
	snprintf(n->list[n->count++], sizeof(*n->list), "%s", name);
	return (true);
}

/* The state goes first: a folder without it is no stream, whatever happens next. */
static int
folder_remove(const struct job_place *at, uint64_t uid, struct err *err)
{
	struct names names = { .count = 0 };
	struct disk *disk = at->disk;
	char name[20];
	int folder, result = 0;

	snprintf(name, sizeof(name), "%016" PRIx64, uid);
	folder = disk_open(disk, at->streams, name, DISK_DIR);
	if (folder < 0)
		return (errno == ENOENT ? 0 : err_sys(err, "open folder %s", name));
	if (disk_unlink(disk, folder, "state") != 0 && errno != ENOENT)
		result = err_sys(err, "remove the state of %s", name);
	if (result == 0 && disk_sync(disk, folder) != 0)
		result = err_sys(err, "sync folder %s", name);
	if (result == 0 && disk_list(disk, folder, name_found, &names) != 0)
		result = err_sys(err, "list folder %s", name);
	for (size_t i = 0; i < names.count && result == 0; i++)
		if (disk_unlink(disk, folder, names.list[i]) != 0)
			result = err_sys(err, "remove %s", names.list[i]);
	free(names.list);
	disk_close(disk, folder);
	if (result == 0 && disk_rmdir(disk, at->streams, name) != 0)
		result = err_sys(err, "remove folder %s", name);
	return (result);
}

static int
folders_remove(const struct job_place *at, struct store_errand *j, struct err *err)
{
	for (uint32_t i = 0; i < j->remove_count; i++) {
		if (at->sums != NULL)
			sums_remove(at->sums, j->remove[i]);
		if (folder_remove(at, j->remove[i], err) != 0)
			return (-1);
	}
	/* The next catalogue does not name them any more. */
	if (j->remove_count > 0 && disk_sync(at->disk, at->streams) != 0)
		return (err_sys(err, "sync the folder of streams"));
	return (0);
}

/* On a full disk the blocks of a deleted stream go before the catalogue says so.  The journal has the deletion. */
static void
blocks_remove(const struct job_place *at, uint64_t uid)
{
	struct names names = { .count = 0 };
	int folder = store_folder_open(at->store, uid, NULL);

	if (folder >= 0)
		(void)disk_list(at->disk, folder, name_found, &names);
	for (size_t i = 0; i < names.count; i++)
		if (strstr(names.list[i], ".blk") != NULL)
			(void)disk_unlink(at->disk, folder, names.list[i]);
	free(names.list);
	disk_close(at->disk, folder);
}

/* The catalogue that says that they are deleted goes first: then it does not matter to the journal when
 * their folders go. */
static int
store_do(const struct job_place *at, struct store_errand *j)
{
	struct err err;

	if (j->with_mark && mark_write(j->store, j->mark, j->keep.upto, &j->err) != 0)
		return (-1);
	if (at->sums != NULL)
		sums_good(at->sums);
	if (!j->with_catalogue)
		return (0);
	if (catalogue_write(j->store, &j->catalogue, &j->err) != 0 || keep_do(at, &j->keep, &j->err) != 0)
		return (-1);
	j->remove_failed = folders_remove(at, j, &err) != 0;
	return (0);
}

static enum result
store_errand_run(struct errand *errand)
{
	struct store_errand *j = (struct store_errand *)errand;
	const struct checkpoint *c = j->store->checkpoint;

	j->keep.upto = c->commit;
	j->failed = store_do(&c->place, j) != 0;
	for (uint32_t i = 0; j->failed && is_no_space(&j->err) && i < j->remove_count; i++)
		blocks_remove(&c->place, j->remove[i]);
	return (RESULT_OK);
}

/* ---- in the owner's turns ---- */

static void
store_landed(struct store *store, struct store_errand *j)
{
	if (j->failed && !store->checkpoint->catalogue_failing)
		store_report_fault(store, "the catalogue", j->err.text);
	else if (!j->failed && store->checkpoint->catalogue_failing)
		store_report(store, false, "the catalogue is written again");
	store->checkpoint->catalogue_failing = j->failed;
	if (j->failed) {
		keep_covers(store, KEEP_NONE);
		store_touch_catalogue(store);
		if (j->with_mark)
			mark_saved(store, false);
		cut_error(store, &j->err);
		return;
	}
	keep_landed(store, &j->keep);
	for (uint32_t i = 0; i < j->remove_count && !j->remove_failed; i++)
		if (store_dead_remove(store, j->remove[i]))
			keep_buried(store);
}

static void
store_errand_end(struct errand *errand, struct store *store)
{
	struct store_errand *j = (struct store_errand *)errand;

	if (store != NULL)
		store_landed(store, j);
	free(j->remove);
	free(j->keep.uids);
	buf_free(&j->catalogue.entries);
	free(j);
}

static int
cut_catalogue(struct store *store, struct store_errand *j)
{
	uint32_t count = 0;

	for (struct dead_stream *d = store->dead; d != NULL; d = d->next)
		count++;
	j->remove = calloc(count + 1, sizeof(*j->remove));
	if (j->remove == NULL)
		return (-1);
	for (struct dead_stream *d = store->dead; d != NULL; d = d->next)
		j->remove[j->remove_count++] = d->uid;
	j->with_catalogue = true;
	return (catalogue_encode(store, &j->catalogue) != 0 ? -1 : keep_cut(store, &j->keep));
}

void
cut_store(struct store *store)
{
	bool catalogue = store->catalogue_dirty || store->dead != NULL ||
	    store->checkpoint->stuck_records == STUCK_RECORDS_COPIED || keep_ends(store);
	struct store_errand *j;

	if (!catalogue && !store->commit->mark_dirty)
		return;
	j = calloc(1, sizeof(*j));
	if (j == NULL || (catalogue && cut_catalogue(store, j) != 0)) {
		if (j != NULL)
			store_errand_end(&j->errand, NULL);
		store_cut_fails(store);
		keep_covers(store, KEEP_NONE);
		return;
	}
	j->errand = (struct errand){ .run = store_errand_run, .end = store_errand_end };
	j->store = store;
	j->with_mark = store->commit->mark_dirty;
	j->mark = store->commit->mark;
	store_catalogue_cut(store);
	mark_saved(store, true);
	errands_hold(store->checkpoint->errands, &j->errand, true);
}
