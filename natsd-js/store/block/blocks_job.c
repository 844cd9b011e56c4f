/*
 * Prepares the writes to a stream's block files for the checkpoint thread, and applies their
 * results.  Runs on the store's own thread.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "natsd-js/store/block/blocks_job.h"
#include "natsd-js/store/block/large.h"

/* Smallest write that bypasses the page cache; a smaller one is not worth waiting for the
 * device. */
#define DIRECT_BYTES (256u << 10)

#define SHRINK_LEAST (64u << 10)
#define SHRINK_MOST (256u << 10)

/* ---- cutting ---- */

/* Lists the ranges that the checkpoint skips when it writes the block's new bytes: the large
 * records, which go straight to the file.  Removal records are stored twice; an empty range before
 * the second copy puts that copy into a separate write.  -1: no memory. */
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
	/* Records of removed messages are written twice; mark the start of the second copy
	 * (b->again) with an empty hole.  It lies after the large records listed above, so `holes`
	 * stays sorted by offset. */
	if (b->again > b->cut)
		jb->holes[jb->hole_count++] = (struct job_hole){ .at = b->again };
	return (0);
}

/* Whether the block ends with a new record that was written straight to its file (large.h).  Such a
 * record is written before its commit, so its presence does not prove that the commit is durable.
 * The checkpoint has to append a mark that says so. */
static bool
ends_large(const struct block *b)
{
	const struct extent *last = b->extent_count == 0 ? NULL : &b->extents[b->extent_count - 1];

	return (last != NULL && last->at >= b->cut && last->at + last->bytes == b->len);
}

/* Frees the spare capacity of a buffer that has stopped growing, which can be half of its size.  A
 * buffer larger than SHRINK_MOST is left alone, since it will be reused. */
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

static bool
bypasses_cache(const struct block *b)
{
	return (b->tail.len >= DIRECT_BYTES && b->bytes >= (uint64_t)b->live * DIRECT_MESSAGE_BYTES &&
	    !stream_has_readers(b->stream));
}

static int
cut_tail(struct block *b, struct blocks_job *j, bool contents)
{
	struct job_block *jb;

	if (ARRAY_RESERVE(j->tails, j->tail_room, j->tail_count + 1) != 0)
		return (-1);
	jb = &j->tails[j->tail_count];
	*jb = (struct job_block){ .handle = -1 };
	if (cut_holes(b, jb) != 0)
		return (-1);
	j->tail_count++;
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
	b->flight = b->tail.data;
	b->cut = b->len;
	b->tail = BUF_INIT(b->tail.max);
	return (0);
}

static int
cut_block(struct block *b, struct blocks_job *j)
{
	bool contents = b->sealed && b->contents_at == 0 && b->live > 0 && !b->broken &&
	    b->len >= BLOCK_CONTENTS_LEAST;

	if (ends_large(b) && block_write_durable_mark(b) != 0)
		return (-1);
	if (b->fresh.count > 0 && block_write_dead(b) != 0)
		return (-1);
	return (b->tail.len == 0 && !contents ? 0 : cut_tail(b, j, contents));
}

int
blocks_cut_gone(struct stream *s, struct blocks_job *j)
{
	if (s->blocks->gone_count == 0)
		return (0);
	j->gone = calloc(s->blocks->gone_count, sizeof(*j->gone));
	if (j->gone == NULL)
		return (-1);
	for (uint32_t i = 0; i < s->blocks->gone_count; i++) {
		/* The state file records the block as removed, but its file stays while a
		 * snapshot needs it. */
		if (s->blocks->gone[i].held)
			continue;
		j->gone[j->gone_count] = s->blocks->gone[i];
		j->gone[j->gone_count++].emptied &= !seqset_has(&s->blocks->replayed, s->blocks->gone[i].number);
		store_handles_drop(s->store, s->uid, s->blocks->gone[i].number);
	}
	return (0);
}

int
blocks_cut(struct stream *s, struct blocks_job *j)
{
	size_t bytes = s->blocks->erasure_count * sizeof(*j->erasures);

	*j = (struct blocks_job){ .uid = s->uid, .packed = stream_packed(s) };
	for (uint32_t i = 0; i < s->blocks->count; i++)
		if (cut_block(s->blocks->list[i], j) != 0)
			return (-1);
	if (bytes > 0) {
		j->erasures = malloc(bytes);
		if (j->erasures == NULL)
			return (-1);
		memcpy(j->erasures, s->blocks->erasures, bytes);
		j->erasure_count = s->blocks->erasure_count;
	}
	return (blocks_cut_gone(s, j));
}

void
blocks_cut_done(struct stream *s)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < s->blocks->count; i++)
		s->blocks->list[i]->changed = false;
	seqset_clear(&s->blocks->removed_fresh);
	s->blocks->erasure_count = 0;
	for (uint32_t i = 0; i < s->blocks->gone_count; i++)
		if (s->blocks->gone[i].held) {
			s->blocks->gone[kept] = s->blocks->gone[i];
			s->blocks->gone[kept++].said = true;
		}
	s->blocks->gone_count = kept;
}

void
blocks_cut_undo(struct stream *s, struct blocks_job *j)
{
	for (uint32_t i = 0; i < j->tail_count; i++) {
		struct block *b = block_numbered(s, j->tails[i].number);

		b->flight = NULL;
		b->cut = b->synced;
		b->tail = j->tails[i].bytes;
		j->tails[i].bytes = BUF_INIT(0);
	}
}

void
block_cache_cut(struct store *store)
{
	store->blocks->large_bytes_since_cut = 0;
}

/* ---- landing ---- */

/* Called when a checkpoint has appended a full block's table of contents to its file.  Marks the
 * block as changed, so that the next checkpoint records the table's offset in the state file. */
static void
contents_landed(struct block *b, const struct job_block *jb)
{
	b->contents_at = b->len;
	b->len += jb->contents_bytes;
	b->cut = b->synced = b->len;
	b->link = jb->link;
	if (!b->searched)
		block_hash_drop(b);
	b->changed = true;
	stream_touch(b->stream);
}

static void
block_landed(struct stream *s, struct job_block *jb)
{
	struct block *b = block_numbered(s, jb->number);

	if (b == NULL || jb->done) {
		s->store->blocks->tail_bytes -= jb->bytes.len;
		if (b == NULL)
			return;
		b->flight = NULL;
		b->synced = b->cut;
		b->file = BLOCK_FILE_MADE;
		extent_landed(b);
		if (jb->contents_bytes > 0 && b->tail.len == 0 && b->sealed)
			contents_landed(b, jb);
		return;
	}
	/* The write has failed, so this file is never written again.  Keep the unwritten bytes in
	 * memory until the whole block is copied to a new file. */
	if (b->ghost)
		s->store->blocks->tail_bytes -= jb->bytes.len;
	block_break(b);
	b->kept = jb->bytes;
	jb->bytes = BUF_INIT(0);
	store_handles_drop(s->store, s->uid, b->number);
}

void
blocks_landed(struct store *store, struct blocks_job *j)
{
	struct stream *s = store_by_uid(store, j->uid);

	for (uint32_t i = 0; i < j->tail_count; i++)
		if (s != NULL)
			block_landed(s, &j->tails[i]);
		else
			store->blocks->tail_bytes -= j->tails[i].bytes.len;
}

void
blocks_retry(struct stream *s, const struct blocks_job *j)
{
	for (uint32_t i = 0; i < j->erasure_count && s->blocks->erasure_count < s->blocks->erasure_room; i++)
		s->blocks->erasures[s->blocks->erasure_count++] = j->erasures[i];
	for (uint32_t i = 0; i < j->gone_count; i++)
		(void)stream_gone_add(s, j->gone[i].number, j->gone[i].keep);
}

void
blocks_job_free(struct store *store, struct blocks_job *j)
{
	for (uint32_t i = 0; i < j->tail_count; i++) {
		if (store != NULL)
			store_spare_put(store, &j->tails[i].bytes);
		buf_free(&j->tails[i].bytes);
		free(j->tails[i].holes);
		contents_known_free(j->tails[i].known);
	}
	free(j->tails);
	free(j->gone);
	free(j->erasures);
	*j = (struct blocks_job){ .uid = 0 };
}
