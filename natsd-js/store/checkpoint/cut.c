/*
 * One stream's part in a checkpoint.  The "cut" captures its unwritten data in a job for the
 * checkpoint thread; the job has "landed" when its result is back.
 */
#include "config.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "natsd-js/store/change/change.h"
#include "natsd-js/store/change/small.h"
#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/commit/keep.h"
#include "natsd-js/store/reclaim/reclaim.h"

#define CUT_STEPS 40u /* fixed work steps for each stream, on top of those that callees count */

void
stream_resync(struct stream *s)
{
	s->files->resync = true;
	stream_touch(s);
}

const char *
stream_erasure_obstacle(const struct stream *s)
{
	if (stream_fenced(s) != NULL)
		return (stream_fenced(s));
	return (s->sums->erasure == ERASURE_FAILED ? "the subject index cannot be written; the disk is full or failing" : NULL);
}

bool
stream_is_erased(const struct stream *s, uint64_t cut)
{
	return (store_cuts(s->store) >= cut && s->blocks->erasure_count == 0 && stream_sums_are_erased(s) &&
	    (s->job == NULL || s->job->job.blocks.erasure_count == 0));
}

/*
 * Copies each block whose write has failed to a new block.  -1: the stream cannot be checkpointed.
 */
static int
cut_mend(struct stream *s, struct err *err)
{
	int result = 0;

	bounded_reads_begin();
	for (uint32_t i = 0; i < s->blocks->count && result == 0; i++)
		if (s->blocks->list[i]->broken)
			result = block_rewrite(s->blocks->list[i], err);
	(void)bounded_reads_end();
	return (result);
}

/*
 * Copies each block whose write has failed to a new block.  The checkpoint would do so too, but
 * fails the stream if a read is slow; this earlier attempt returns WAIT_READ instead.  Other errors
 * are ignored, since the checkpoint tries again.
 */
enum result
store_replace_broken_blocks(struct store *store)
{
	struct steps_held held = steps_hold();

	bounded_reads_begin();
	for (struct stream *s = store->dirty; s != NULL && !bounded_reads_are_late(); s = s->next_dirty)
		if (!stream_is_stuck(s))
			(void)cut_mend(s, NULL);
	steps_release(held);
	return (bounded_reads_end() ? WAIT_READ : RESULT_OK);
}

/*
 * Returns the commit number to record in the stream's state file, which then covers all changes up
 * to that commit.  UINT64_MAX stands for the checkpoint's last commit.
 *
 * A stream without new journal records keeps its old number.  A higher number in a damaged write
 * therefore tells recovery that the stream had changed, and that data is lost unless the journal
 * still has those changes.  A stream that is being restored changes without journal records, so it
 * always gets the new number.
 */
static uint64_t
cut_commit(const struct stream *s)
{
	return (s->point_moves || s->hidden || s->point_commit == 0 ? UINT64_MAX : s->point_commit);
}

static void
release(struct stream_job *j)
{
	small_release(j->hold);
	buf_free(&j->state);
	sums_job_free(&j->sums);
	ids_job_free(&j->ids);
}

/* Captures the stream's changes as a job for the checkpoint thread to write.  NULL: failed, see
 * `err`. */
static struct job *
cut_stream(struct stream *s, struct err *err)
{
	struct stream_job *j;

	if (cut_mend(s, err) != 0)
		return (NULL);
	j = job_new(s, sizeof(*j));
	if (j == NULL) {
		err_set(err, "out of memory");
		return (NULL);
	}
	j->state_handle = -1;
	state_follow_pattern(s);
	if (blocks_cut(s, &j->job.blocks) != 0 || stream_ids_cut(s, &j->ids) != 0 || state_encode(s, j) != 0 ||
	    stream_sums_cut(s, &j->sums, s->files->resync ? 0 : s->point_commit, true) != 0) {
		blocks_cut_undo(s, &j->job.blocks);
		stream_renew_state(s);
		recount_request(s);
		release(j);
		job_free(NULL, &j->job);
		err_set(err, "out of memory");
		return (NULL);
	}
	s->store->checkpoint->erasing |= residue_cut(s, j->state_whole, j->job.blocks.erasure_count > 0);
	j->commit = cut_commit(s);
	j->plain_bytes = footprint_cut(s);
	/*
	 * Sync the folder if it has a new file or may be unsynced.  Also sync it if the state file
	 * is rewritten: that drops the records of deleted files, so those files must not reappear
	 * after a power cut.
	 */
	j->sync_folder = (j->ids.wanted && j->ids.is_new) || s->files->resync ||
	    (j->state_whole && s->files->state_bytes > 0);
	if (j->state_whole) {
		s->files->state_live = j->state.len;
		space_count_copy(s->store, MIN(j->state.len, s->files->state_bytes));
	}
	s->files->state_bytes = j->state_at + j->state.len;
	space_count_files(s, s->files->state_bytes);
	s->files->resync = false;
	s->job = j;
	blocks_cut_done(s);
	small_written(s);
	stream_cut_done(s);
	stream_ids_cut_done(s);
	return (&j->job);
}

static void
stream_landed(struct store *store, struct stream_job *j, bool index_failed)
{
	struct stream *s = store_by_uid(store, j->job.uid);

	blocks_landed(store, &j->job.blocks);
	if (s == NULL)
		return;
	s->job = NULL;
	if (j->sums.wanted)
		stream_sums_landed(s, &j->sums, index_failed, j->job.failed);
	stream_ids_landed(s, &j->ids, j->job.failed);
	if (!j->job.failed) {
		s->files->failures = 0;
		keep_done(s);
		stream_written(s, j->commit);
		footprint_landed(s, j->plain_bytes, j->file_bytes);
		compaction_landed(s);
		return;
	}
	/* After a failed write the state file's contents are unknown, so it is rewritten. */
	stream_renew_state(s);
	residue_journal(s, STORE_QUOTES_ANY);
	s->files->resync = true;
	if (j->commit != s->point_commit)
		stream_move_point(s);
	blocks_retry(s, &j->job.blocks);
	stream_failed(s, &j->job.err, mono_now());
	cut_error(store, &j->job.err);
}

static void
stream_jobs_end(struct errand *errand, struct store *store)
{
	struct job_group *g = (struct job_group *)errand;

	for (struct stream_job *j = as_stream_job(g->jobs); j != NULL; j = as_stream_job(j->job.next)) {
		if (store != NULL)
			stream_landed(store, j, g->index_failed);
		release(j);
	}
	job_group_free(store, g);
}

static struct job_group *
group_with_room(struct store *store, struct err *err)
{
	struct errand *first = errands_held(store->checkpoint->errands);
	struct job_group *g = (struct job_group *)first;

	if (first != NULL && first->run == stream_jobs_run && g->count < JOB_STREAMS)
		return (g);
	g = job_group_new(store, (struct errand){ .run = stream_jobs_run, .end = stream_jobs_end });
	if (g == NULL)
		err_set(err, "out of memory");
	else
		errands_hold(store->checkpoint->errands, &g->errand, false);
	return (g);
}

void
cut_one(struct stream *s)
{
	struct checkpoint *c = s->store->checkpoint;
	struct err err = { .sys = 0 };
	struct job_group *g;
	struct job *j = NULL;

	stream_untouch(s);
	if (stream_is_stuck(s)) {
		stream_stick(s);
		return;
	}
	g = group_with_room(s->store, &err);
	if (g != NULL)
		STEPS_UNIT(j = cut_stream(s, &err); steps_take(CUT_STEPS));
	if (j == NULL) {
		cut_error(s->store, &err);
		stream_failed(s, &err, c->begun_at);
		return;
	}
	j->next = g->jobs;
	g->jobs = j;
	g->count++;
}

void
cut_set_commit(struct store *store)
{
	const struct checkpoint *c = store->checkpoint;

	for (struct errand *e = errands_held(c->errands); e != NULL && e->run == stream_jobs_run; e = e->next) {
		struct job_group *g = (struct job_group *)e;

		for (struct stream_job *j = as_stream_job(g->jobs); j != NULL; j = as_stream_job(j->job.next)) {
			if (j->commit > c->commit)
				j->commit = c->commit;
			state_set_commit(j, j->commit);
			sums_job_set_commit(&j->sums, j->commit);
		}
	}
}
