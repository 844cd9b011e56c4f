/*
 * The part of one stream in a checkpoint: what its files lack is set apart in a job.
 */
#include "config.h"

#include <stdlib.h>

#include "natsd-js/store/change/small.h"
#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/reclaim/reclaim.h"

#define DIRECT_BYTES (256u << 10) /* less is not worth waiting for the device */
#define DIRECT_MESSAGE_BYTES 1024u

#define SHRINK_LEAST (64u << 10)
#define SHRINK_MOST (256u << 10)

/* The places of large records behind the last cut; where tombstones stand again another write begins. */
static int
cut_holes(const struct block *b, struct job_block *jb)
{
	uint32_t n = b->again > b->cut;

	for (uint32_t i = 0; i < b->extent_count; i++)
		n += b->extents[i].at >= b->cut;
	if (n == 0)
		return (0);
	jb->holes = calloc(n, sizeof(*jb->holes));
	if (jb->holes == NULL)
		return (-1);
	for (uint32_t i = 0; i < b->extent_count; i++)
		if (b->extents[i].at >= b->cut)
			jb->holes[jb->hole_count++] = (struct job_hole){
				.at = b->extents[i].at, .bytes = b->extents[i].bytes };
	if (b->again > b->cut) /* behind all of them */
		jb->holes[jb->hole_count++] = (struct job_hole){ .at = b->again };
	return (0);
}

/* What a large record at its end cannot say: that it is durable. */
static bool
ends_large(const struct block *b)
{
	const struct extent *last = b->extent_count == 0 ? NULL : &b->extents[b->extent_count - 1];

	return (last != NULL && last->at >= b->cut && last->at + last->bytes == b->len);
}

/* A buffer that grows has up to twice the room: this one does not grow any more.  One that is larger than
 * SHRINK_MOST will be used again. */
static void
shrink(struct buf *b)
{
	uint8_t *data = b->len == 0 || b->size - b->len < SHRINK_LEAST || b->size > SHRINK_MOST ?
	    NULL : realloc(b->data, b->len);

	if (data == NULL)
		return;
	b->data = data;
	b->size = b->len;
}

/* Small messages stay in the page cache: it costs little for each, and they are often read at random. */
static bool
bypasses_cache(const struct block *b)
{
	return (b->tail.len >= DIRECT_BYTES && b->bytes >= (uint64_t)b->live * DIRECT_MESSAGE_BYTES &&
	    !stream_has_readers(b->stream));
}

static int
cut_tail(struct block *b, struct job *j, bool contents)
{
	struct job_block *jb = job_block(j);

	if (jb == NULL)
		return (-1);
	if (cut_holes(b, jb) != 0) {
		j->block_count--;
		return (-1);
	}
	shrink(&b->tail);
	jb->number = b->number;
	jb->is_new = block_is_new(b);
	jb->at = b->cut;
	jb->bytes = b->tail;
	jb->end = b->len;
	jb->with_contents = contents;
	jb->known = contents ? block_hashes_take(b) : NULL;
	jb->direct = bypasses_cache(b) && (!contents || jb->known != NULL);
	jb->first = b->first;
	jb->last = b->last;
	jb->link = b->link;
	j->sync_folder |= block_is_new(b);
	b->flight = b->tail.data;
	b->cut = b->len;
	b->tail = BUF_INIT(b->tail.max);
	return (0);
}

static int
cut_block(struct block *b, struct job *j)
{
	bool contents = b->sealed && b->contents_at == 0 && b->live > 0 && !b->broken &&
	    b->len >= BLOCK_CONTENTS_LEAST;

	if ((ends_large(b) || b->ends_early) && block_write_held(b) != 0)
		return (-1);
	b->ends_early = false;
	if (b->fresh.count > 0 && block_write_dead(b) != 0)
		return (-1);
	return (b->tail.len == 0 && !contents ? 0 : cut_tail(b, j, contents));
}

struct job *
cut_early(struct stream *s)
{
	struct job *j = job_new(s->uid);

	if (j == NULL)
		return (NULL);
	for (uint32_t i = s->blocks->count; i > 0 && s->blocks->list[i - 1]->tail.len > 0; i--) {
		struct block *b = s->blocks->list[i - 1];

		if (b->broken || b->extent_count > 0 || cut_tail(b, j, false) != 0)
			break;
	}
	if (j->block_count == 0) {
		job_free(j);
		return (NULL);
	}
	j->early = true;
	j->packed = stream_packed(s);
	j->stream = s;
	s->job = j;
	return (j);
}

static int
cut_erasures(struct stream *s, struct job *j)
{
	if (s->blocks->erasure_count == 0)
		return (0);
	j->erasures = calloc(s->blocks->erasure_count, sizeof(*j->erasures));
	if (j->erasures == NULL)
		return (-1);
	for (uint32_t i = 0; i < s->blocks->erasure_count; i++)
		j->erasures[i] = (struct job_erasure){ .number = s->blocks->erasures[i].number,
			.at = s->blocks->erasures[i].at, .bytes = s->blocks->erasures[i].bytes,
			.link = s->blocks->erasures[i].link };
	j->erasure_count = s->blocks->erasure_count;
	s->store->checkpoint->erasing = true;
	return (0);
}

bool
stream_is_erased(const struct stream *s, uint64_t cut)
{
	return (store_cuts(s->store) >= cut && s->blocks->erasure_count == 0 &&
	    (s->job == NULL || s->job->erasure_count == 0));
}

int
cut_gone(struct stream *s, struct job *j)
{
	if (s->blocks->gone_count == 0)
		return (0);
	j->gone = calloc(s->blocks->gone_count, sizeof(*j->gone));
	if (j->gone == NULL)
		return (-1);
	for (uint32_t i = 0; i < s->blocks->gone_count; i++) {
		if (s->blocks->gone[i].held)
			continue; /* the state says it, the file stays as long as a snapshot needs it */
		j->gone[j->gone_count++] = (struct job_gone){ .number = s->blocks->gone[i].number,
			.keep = s->blocks->gone[i].keep, .emptied = s->blocks->gone[i].emptied };
		store_handles_drop(s->store, s->uid, s->blocks->gone[i].number);
	}
	return (0);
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

static void
cut_done(struct stream *s)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < s->blocks->count; i++)
		s->blocks->list[i]->changed = false;
	small_written(s);
	s->blocks->early = (struct early){ .on = s->blocks->early.bytes >= early_bytes(s->store) };
	seqset_clear(&s->blocks->removed_fresh);
	s->state_whole = s->point_moves = s->timeline.changed = false;
	s->blocks->erasure_count = 0;
	if (s->ids != NULL)
		s->ids->changed = false;
	for (uint32_t i = 0; i < s->blocks->gone_count; i++)
		if (s->blocks->gone[i].held) {
			s->blocks->gone[kept] = s->blocks->gone[i];
			s->blocks->gone[kept++].said = true;
		}
	s->blocks->gone_count = kept;
}

/* The job of the stream; NULL: why.  Bytes of blocks that were set apart go back. */
struct job *
cut_stream(struct stream *s, struct err *err)
{
	struct job *j = job_new(s->uid);
	int bad = j == NULL ? -1 : 0;

	if (bad == 0)
		j->packed = stream_packed(s);
	if (bad == 0 && cut_mend(s, err) != 0) {
		job_free(j);
		return (NULL);
	}
	for (uint32_t i = 0; i < s->blocks->count && bad == 0; i++)
		bad = cut_block(s->blocks->list[i], j);
	if (bad == 0)
		bad = cut_gone(s, j);
	if (bad == 0)
		bad = cut_erasures(s, j);
	if (bad == 0)
		bad = stream_ids_cut(s, &j->ids);
	if (bad == 0)
		bad = state_encode(s, j);
	if (bad == 0)
		bad = stream_sums_cut(s, &j->sums);
	if (bad != 0) {
		for (uint32_t i = 0; j != NULL && i < j->block_count; i++) {
			struct block *b = block_numbered(s, j->blocks[i].number);

			b->flight = NULL;
			b->cut = b->synced;
			b->tail = j->blocks[i].bytes;
			j->blocks[i].bytes = BUF_INIT(0);
		}
		s->state_whole = true;
		recount_request(s);
		job_free(j);
		err_set(err, "out of memory");
		return (NULL);
	}
	j->commit = cut_commit(s);
	j->make_folder = !stream_has_folder(s);
	/* What was unlinked stays away from now on: a state that is written anew does not know it. */
	j->sync_folder |= (j->ids.wanted && j->ids.is_new) || s->files->resync ||
	    (j->state_whole && s->files->state_bytes > 0);
	j->stream = s;
	if (j->state_whole)
		s->files->state_live = j->state.len;
	s->files->state_bytes = j->state_at + j->state.len;
	s->files->resync = false;
	s->job = j;
	cut_done(s);
	return (j);
}
