/*
 * What a checkpoint writes for some streams at once.
 *
 * In steps, each for all of them before the next one: write the blocks, sync them, the index, write
 * the states, sync them, remove what they replace.  The first sync of many files takes along most of
 * what the others wait for; one after the other each would pay for all of it.
 */
#include "config.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "natsd-js/store/block/block.h"
#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/commit/keep.h"
#include "natsd-js/store/reclaim/reclaim.h"

#define STATE "state"
#define STATE_FRESH "state.new"

/* ---- the state ---- */

static int
state_open(struct disk *disk, struct stream_job *j, const char *name, struct err *err)
{
	/* Its sync may have failed: then it is not to be written again. */
	if (j->state_whole && disk_unlink(disk, j->job.folder, name) != 0 && errno != ENOENT)
		return (err_sys(err, "remove %s", name));
	j->state_handle = store_file_open(disk, j->job.folder, name,
	    j->state_whole ? DISK_CREATE : DISK_WRITE, err);
	return (j->state_handle < 0 ? -1 : 0);
}

/* Each copy of the state is a part of its own, so that no damaged frame takes both. */
static int
job_state_parts(const struct stream_job *j, struct iovec parts[2])
{
	parts[0] = (struct iovec){ .iov_base = j->state.data, .iov_len = j->state_again };
	parts[1] = (struct iovec){ .iov_base = j->state.data + j->state_again,
		.iov_len = j->state.len - j->state_again };
	return (2);
}

/* All of it, or within a turn the next piece of a state with gaps. */
static int
state_put(struct disk *disk, struct stream_job *j)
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

static enum result
state_write(struct disk *disk, struct stream_job *j, struct err *err)
{
	const char *name = j->state_whole ? STATE_FRESH : STATE;

	if (j->progress.written == j->state.len)
		return (RESULT_OK);
	if (is_unfinished(state_fill(j)))
		return (RESULT_AGAIN);
	if (j->state_handle < 0 && state_open(disk, j, name, err) != 0)
		return (RESULT_ERROR);
	do {
		if (state_put(disk, j) != 0)
			return (result_of(err_sys(err, "write %s", name)));
	} while (j->progress.written < j->state.len && !steps_spent());
	if (j->progress.written < j->state.len)
		return (RESULT_AGAIN);
	return (disk_push(disk, j->state_handle) == 0 ? RESULT_OK : result_of(err_sys(err, "write %s", name)));
}

static int
state_sync(struct disk *disk, struct stream_job *j, struct err *err)
{
	if (j->state_handle < 0)
		return (0);
	if (disk_sync(disk, j->state_handle) != 0)
		return (err_sys(err, "sync " STATE));
	if (j->state_whole && disk_rename(disk, j->job.folder, STATE_FRESH, j->job.folder, STATE) != 0)
		return (err_sys(err, "rename " STATE_FRESH));
	return (0);
}

static int
state_name_sync(struct disk *disk, struct stream_job *j, struct err *err)
{
	if (!j->state_whole || disk_sync(disk, j->job.folder) == 0)
		return (0);
	return (err_sys(err, "sync the folder of " STATE));
}

/* ---- all of them ---- */

/* The blocks are durable. */
static void
blocks_do(const struct job_place *at, struct job_group *g)
{
	struct disk *disk = at->disk;
	unsigned open = 0;
	struct err err;

	for (struct stream_job *j = as_stream_job(g->jobs); j != NULL; j = as_stream_job(j->job.next))
		if (!j->job.failed && job_blocks_write(at->store, j->job.folder, &j->job.blocks, &open, &err) != 0)
			job_fail(&j->job, &err);
	for (struct stream_job *j = as_stream_job(g->jobs); j != NULL; j = as_stream_job(j->job.next))
		if (!j->job.failed && job_ids_write(disk, j->job.folder, &j->ids, &err) != 0)
			job_fail(&j->job, &err);
	for (struct stream_job *j = as_stream_job(g->jobs); j != NULL; j = as_stream_job(j->job.next)) {
		if (job_blocks_sync(disk, &j->job.blocks, &err) != 0)
			job_fail(&j->job, &err);
		if (job_ids_sync(disk, &j->ids, &err) != 0 || (!j->job.failed && job_ids_erase(disk, j->job.folder, j->job.uid, &j->ids, &err) != 0))
			job_fail(&j->job, &err);
	}
	for (struct stream_job *j = as_stream_job(g->jobs); j != NULL; j = as_stream_job(j->job.next))
		if (j->job.folder >= 0 && job_blocks_name(disk, j->job.folder, &j->job.blocks, j->sync_folder, &err) != 0)
			job_fail(&j->job, &err);
}

/* The index may know more than the state, never less. */
static void
sums_do(const struct job_place *at, struct job_group *g)
{
	struct sums_batch batches[JOB_STREAMS];
	unsigned n = 0;

	for (struct stream_job *j = as_stream_job(g->jobs); j != NULL; j = as_stream_job(j->job.next))
		if (j->sums.wanted && !j->job.failed)
			batches[n++] = sums_job_batch(&j->sums, j->job.uid);
	g->index_failed = n > 0 && sums_write(at->sums, batches, n, NULL) != 0;
	for (struct stream_job *j = as_stream_job(g->jobs); j != NULL && !g->index_failed; j = as_stream_job(j->job.next))
		if (j->sums.wanted && !j->job.failed)
			sums_job_erase(&j->sums, at->sums, j->job.uid);
	if (n > 0)
		sums_good(at->sums);
}

typedef int step(struct disk *, struct stream_job *, struct err *);

static void
each(struct disk *disk, struct job_group *g, step *do_it)
{
	struct err err;

	for (struct stream_job *j = as_stream_job(g->jobs); j != NULL; j = as_stream_job(j->job.next))
		if (!j->job.failed && do_it(disk, j, &err) != 0)
			job_fail(&j->job, &err);
}

/* The state says so: what it replaces goes. */
static int
replaced_do(struct disk *disk, struct stream_job *j, struct err *err)
{
	return (job_blocks_remove(disk, j->job.folder, &j->job.blocks, err) != 0 ||
	    job_ids_unlink(disk, j->job.folder, &j->ids, err) != 0 ? -1 : 0);
}

static int
removals_sync(struct disk *disk, struct stream_job *j, struct err *err)
{
	return (disk_sync(disk, j->job.folder) == 0 ? 0 : err_sys(err, "sync the folder"));
}

static enum result
states_do(struct disk *disk, struct job_group *g)
{
	struct err err;

	for (struct stream_job *j = as_stream_job(g->jobs); j != NULL; j = as_stream_job(j->job.next)) {
		enum result r = j->job.failed ? RESULT_OK : state_write(disk, j, &err);

		if (is_unfinished(r))
			return (RESULT_AGAIN);
		if (r != RESULT_OK)
			job_fail(&j->job, &err);
	}
	each(disk, g, state_sync);
	for (struct stream_job *j = as_stream_job(g->jobs); j != NULL; j = as_stream_job(j->job.next))
		disk_close(disk, j->state_handle);
	each(disk, g, state_name_sync);
	each(disk, g, replaced_do);
	/* After a rotation is complete, no power cut may bring back a file with the previous key or none. */
	if (atomic_load(&g->at->store->shared->coding.rotating))
		each(disk, g, removals_sync);
	return (RESULT_OK);
}

enum result
stream_jobs_run(struct errand *errand)
{
	struct job_group *g = (struct job_group *)errand;

	if (!g->begun) {
		g->begun = true;
		job_group_open(g);
		blocks_do(g->at, g);
		sums_do(g->at, g);
	}
	if (is_unfinished(states_do(g->at->disk, g)))
		return (RESULT_AGAIN);
	for (struct stream_job *j = as_stream_job(g->jobs); j != NULL; j = as_stream_job(j->job.next))
		if (!j->job.failed && j->plain_bytes > 0)
			j->file_bytes = footprint_measure(g->at->below, j->job.folder);
	job_group_close(g);
	return (RESULT_OK);
}
