/*
 * The part of one stream in a checkpoint: what its files lack is set apart in a job.
 */
#include "config.h"

#include <stdlib.h>

#include "natsd-js/store/change/small.h"
#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/reclaim/reclaim.h"

struct job *
cut_early(struct stream *s)
{
	struct job *j = job_new(s->uid);

	if (j == NULL)
		return (NULL);
	if (!early_cut(s, &j->blocks)) {
		job_free(j);
		return (NULL);
	}
	j->early = true;
	j->stream = s;
	s->job = j;
	return (j);
}

bool
stream_is_erased(const struct stream *s, uint64_t cut)
{
	return (store_cuts(s->store) >= cut && s->blocks->erasure_count == 0 &&
	    (s->job == NULL || s->job->blocks.erasure_count == 0));
}

/* Blocks that could not be written stand in others now, or this stream has to wait. */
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

/* A cut cannot wait: there a late read would count as a failure of the stream.  Other errors are left to it. */
bool
store_mend_stage(struct store *store)
{
	struct steps_held held = steps_hold();

	bounded_reads_begin();
	for (struct stream *s = store->dirty; s != NULL && !bounded_reads_are_late(); s = s->next_dirty)
		if (!stream_is_stuck(s))
			(void)cut_mend(s, NULL);
	steps_release(held);
	return (!bounded_reads_end());
}

/* A point names a new commit only if the journal has records of the stream up to it, so opening can tell a batch that
 * was lost from one that was never finished.  A restore puts no records. */
static uint64_t
cut_commit(const struct stream *s)
{
	return (s->point_moves || s->hidden || s->point_commit == 0 ? UINT64_MAX : s->point_commit);
}

/* The job of the stream; NULL: why.  Bytes of blocks that were set apart go back. */
struct job *
cut_stream(struct stream *s, struct err *err)
{
	struct job *j = job_new(s->uid);
	int bad = j == NULL ? -1 : 0;

	if (bad == 0 && cut_mend(s, err) != 0) {
		job_free(j);
		return (NULL);
	}
	if (bad == 0)
		bad = blocks_cut(s, &j->blocks);
	if (bad == 0)
		bad = stream_ids_cut(s, &j->ids);
	if (bad == 0)
		bad = state_encode(s, j);
	if (bad == 0)
		bad = stream_sums_cut(s, &j->sums);
	if (bad != 0) {
		if (j != NULL)
			blocks_cut_undo(s, &j->blocks);
		s->state_whole = true;
		recount_request(s);
		job_free(j);
		err_set(err, "out of memory");
		return (NULL);
	}
	s->store->checkpoint->erasing |= j->blocks.erasure_count > 0;
	j->commit = cut_commit(s);
	j->make_folder = !stream_has_folder(s);
	/* What was unlinked stays away from now on: a state that is written anew does not know it. */
	j->sync_folder = (j->ids.wanted && j->ids.is_new) || s->files->resync ||
	    (j->state_whole && s->files->state_bytes > 0);
	j->stream = s;
	if (j->state_whole)
		s->files->state_live = j->state.len;
	s->files->state_bytes = j->state_at + j->state.len;
	s->files->resync = false;
	s->job = j;
	blocks_cut_done(s);
	small_written(s);
	s->state_whole = s->point_moves = s->timeline.changed = false;
	if (s->ids != NULL)
		s->ids->changed = false;
	return (j);
}
