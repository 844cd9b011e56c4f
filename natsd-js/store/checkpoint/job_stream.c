/*
 * What a checkpoint writes for some streams at once.
 *
 * In steps, each for all of them before the next one: write the blocks, sync them, the index, write
 * the states, sync them, remove what they replace.  The first sync of many files takes along most of
 * what the others wait for; one after the other each would pay for all of it.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "natsd-js/store/block/block.h"
#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/commit/keep.h"

#define STATE "state"
#define STATE_FRESH "state.new"

static void
fail(struct job *j, const struct err *err)
{
	if (!j->failed)
		j->err = *err;
	j->failed = true;
}

static void
close_it(struct disk *disk, int *handle)
{
	disk_close(disk, *handle);
	*handle = -1;
}

/* ---- folders ---- */

static void
folder_name(char name[20], const struct job *j)
{
	snprintf(name, 20, "%016" PRIx64, j->uid);
}

/* The state file of an earlier try names files that this job replaces, so no opening may find it.  The journal has it all. */
static int
stale_state_remove(const struct job_place *at, const char *name, struct err *err)
{
	int folder = disk_open(at->disk, at->streams, name, DISK_DIR), result = 0;

	if (folder < 0)
		return (err_sys(err, "open folder %s", name));
	if ((disk_unlink(at->disk, folder, STATE) != 0 && errno != ENOENT) || disk_sync(at->disk, folder) != 0)
		result = err_sys(err, "remove the old state of %s", name);
	disk_close(at->disk, folder);
	return (result);
}

static int
folder_make(const struct job_place *at, const struct job *j, struct err *err)
{
	char name[20];

	folder_name(name, j);
	if (disk_mkdir(at->disk, at->streams, name) == 0)
		return (0);
	return (errno == EEXIST ? stale_state_remove(at, name, err) : err_sys(err, "make folder %s", name));
}

static void
folder_open(const struct job_place *at, struct job *j)
{
	struct err err;
	char name[20];

	folder_name(name, j);
	j->folder = disk_open(at->disk, at->streams, name, DISK_DIR);
	if (j->folder >= 0)
		return;
	err_sys(&err, "open folder %s", name);
	fail(j, &err);
}

static void
folders_do(const struct job_place *at, struct job *list)
{
	bool made = false, bad = false;
	struct err err;

	for (struct job *j = list; j != NULL; j = j->next) {
		j->folder = j->ids.handle = j->state_handle = -1;
		if (j->failed || !j->make_folder)
			continue;
		made = true;
		if (folder_make(at, j, &err) != 0)
			fail(j, &err);
	}
	if (made && disk_sync(at->disk, at->streams) != 0) {
		err_sys(&err, "sync the folder of streams");
		bad = true;
	}
	for (struct job *j = list; j != NULL; j = j->next) {
		if (bad && j->make_folder)
			fail(j, &err);
		if (!j->failed)
			folder_open(at, j);
	}
}

/* ---- the state ---- */

static int
state_open(struct disk *disk, struct job *j, const char *name, struct err *err)
{
	/* Its sync may have failed: then it is not to be written again. */
	if (j->state_whole && disk_unlink(disk, j->folder, name) != 0 && errno != ENOENT)
		return (err_sys(err, "remove %s", name));
	j->state_handle = store_file_open(disk, j->folder, name,
	    j->state_whole ? DISK_CREATE : DISK_WRITE, err);
	return (j->state_handle < 0 ? -1 : 0);
}

/* All of it, or within a turn the next piece of a state with gaps. */
static int
state_put(struct disk *disk, struct job *j)
{
	size_t from = j->progress.written, n = j->state.len - from;
	struct iovec parts[2];
	int count = 1;

	if (from == 0 && (j->hold == NULL || steps_slice() == 0))
		count = job_state_parts(j, parts);
	else
		parts[0] = disk_part(j->state.data + from, n = MIN(n, PUSHED_AT_ONCE));
	j->progress.written += n;
	if (j->hold != NULL)
		steps_take_bytes(n);
	return (disk_writev_all(disk, j->state_handle, parts, count, (j->state_whole ? 0 : j->state_at) + from));
}

/* 0; 1: call again; -1: why. */
static int
state_write(struct disk *disk, struct job *j, struct err *err)
{
	const char *name = j->state_whole ? STATE_FRESH : STATE;

	if (j->progress.written == j->state.len)
		return (0);
	if (!state_fill(j))
		return (1);
	if (j->state_handle < 0 && state_open(disk, j, name, err) != 0)
		return (-1);
	do {
		if (state_put(disk, j) != 0)
			return (err_sys(err, "write %s", name));
	} while (j->progress.written < j->state.len && !steps_spent());
	if (j->progress.written < j->state.len)
		return (1);
	return (disk_push(disk, j->state_handle) == 0 ? 0 : err_sys(err, "write %s", name));
}

static int
state_sync(struct disk *disk, struct job *j, struct err *err)
{
	if (j->state_handle < 0)
		return (0);
	if (disk_sync(disk, j->state_handle) != 0)
		return (err_sys(err, "sync " STATE));
	if (j->state_whole && disk_rename(disk, j->folder, STATE_FRESH, j->folder, STATE) != 0)
		return (err_sys(err, "rename " STATE_FRESH));
	return (0);
}

static int
state_name_sync(struct disk *disk, struct job *j, struct err *err)
{
	if (!j->state_whole || disk_sync(disk, j->folder) == 0)
		return (0);
	return (err_sys(err, "sync the folder of " STATE));
}

/* On a full disk emptied blocks go before the state file says so.  The journal has their removal. */
static void
make_room(struct disk *disk, struct job *list)
{
	for (struct job *j = list; j != NULL; j = j->next)
		if (j->failed && j->folder >= 0 && job_lacks_space(j))
			job_blocks_make_room(disk, j->folder, &j->blocks);
}

/* ---- all of them ---- */

/* The blocks are durable. */
static void
blocks_do(const struct job_place *at, struct job *list)
{
	struct disk *disk = at->disk;
	unsigned open = 0;
	struct err err;

	for (struct job *j = list; j != NULL; j = j->next)
		if (!j->failed && job_blocks_write(at->store, j->folder, &j->blocks, &open, &err) != 0)
			fail(j, &err);
	for (struct job *j = list; j != NULL; j = j->next)
		if (!j->failed && job_ids_write(disk, j->folder, &j->ids, &err) != 0)
			fail(j, &err);
	for (struct job *j = list; j != NULL; j = j->next) {
		if (job_blocks_sync(disk, &j->blocks, &err) != 0)
			fail(j, &err);
		if (job_ids_sync(disk, &j->ids, &err) != 0)
			fail(j, &err);
	}
	for (struct job *j = list; j != NULL; j = j->next)
		if (j->folder >= 0 && job_blocks_name(disk, j->folder, &j->blocks, j->sync_folder, &err) != 0)
			fail(j, &err);
}

/* The index may know more than the state, never less. */
static void
sums_do(const struct job_place *at, struct job *list)
{
	struct sums_batch batches[JOB_STREAMS];
	unsigned n = 0;
	bool failed;

	for (struct job *j = list; j != NULL; j = j->next)
		if (j->sums.wanted && !j->failed)
			batches[n++] = (struct sums_batch){ .uid = j->uid, .sums = &j->sums.batch,
				.clear = j->sums.clear, .point = j->sums.point };
	failed = n > 0 && sums_write(at->sums, batches, n, NULL) != 0;
	for (struct job *j = list; j != NULL; j = j->next)
		j->sums.failed = failed;
	if (n > 0)
		sums_good(at->sums);
}

typedef int step(struct disk *, struct job *, struct err *);

static void
each(struct disk *disk, struct job *list, step *do_it)
{
	struct err err;

	for (struct job *j = list; j != NULL; j = j->next)
		if (!j->failed && do_it(disk, j, &err) != 0)
			fail(j, &err);
}

/* The state says so: what it replaces goes. */
static int
replaced_do(struct disk *disk, struct job *j, struct err *err)
{
	return (job_blocks_remove(disk, j->folder, &j->blocks, err) != 0 ||
	    job_ids_unlink(disk, j->folder, &j->ids, err) != 0 ? -1 : 0);
}

/* false: call again. */
static bool
states_do(struct disk *disk, struct job *list)
{
	struct err err;

	for (struct job *j = list; j != NULL; j = j->next) {
		int rc = j->failed ? 0 : state_write(disk, j, &err);

		if (rc > 0)
			return (false);
		if (rc < 0)
			fail(j, &err);
	}
	each(disk, list, state_sync);
	for (struct job *j = list; j != NULL; j = j->next)
		close_it(disk, &j->state_handle);
	each(disk, list, state_name_sync);
	each(disk, list, replaced_do);
	return (true);
}

bool
job_streams_do(const struct job_place *at, struct job *list)
{
	bool with_states = !list->probe && !list->early;
	struct disk *disk = at->disk;

	if (!list->progress.begun) {
		list->progress.begun = true;
		folders_do(at, list);
		if (list->probe)
			each(disk, list, keep_probe);
		else
			blocks_do(at, list);
		if (with_states)
			sums_do(at, list);
	}
	if (with_states && !states_do(disk, list))
		return (false);
	make_room(disk, list);
	for (struct job *j = list; j != NULL; j = j->next)
		close_it(disk, &j->folder);
	return (true);
}
