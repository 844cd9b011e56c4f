/*
 * Maintains a stream's list of blocks: drops emptied blocks, truncates the list, swaps in rewritten
 * blocks, and records which messages are to be erased from their files.
 */
#include "config.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "natsd-js/store/block/large.h"
#include "natsd-js/store/block/list.h"
#include "natsd-js/store/block/pin.h"

/* ---- removing ---- */

int
blocks_reserve(struct stream *s)
{
	uint32_t need = s->blocks->gone_count + s->blocks->count;

	if (ARRAY_RESERVE(s->blocks->gone, s->blocks->gone_room, need) != 0 ||
	    seqset_reserve(&s->blocks->removed, (size_t)s->blocks->count + 1) != 0 ||
	    seqset_reserve(&s->blocks->removed_fresh, (size_t)s->blocks->count + 1) != 0)
		return (-1);
	return (0);
}

static void
removed_add(struct stream *s, uint64_t first, uint64_t last)
{
	seqset_add(&s->blocks->removed, first, last);
	seqset_add(&s->blocks->removed_fresh, first, last);
}

/* Whether crash recovery may still need this block's file, even if its messages are removed.  Some
 * messages are written straight to the file instead of the journal.  If the file is missing,
 * recovery takes their commit for incomplete, unless a later commit records it as durable.
 * Normally the commit that removes the messages does so, and only writes still in progress matter.
 * With sync_interval it may not, so every such write matters. */
static bool
proves_commit(const struct block *b)
{
	return (b->stream->store->options.journal.policy == JOURNAL_INTERVAL ? b->extent_count > 0 : extent_on_way(b));
}

static void
block_gone(struct stream *s, struct block *b)
{
	if (b->last >= b->first)
		removed_add(s, b->first, b->last);
	if (block_has_file(b) && stream_gone_add(s, b->number, b->has_strays) == 0)
		s->blocks->gone[s->blocks->gone_count - 1].emptied = !b->has_strays && !proves_commit(b);
	block_free(s->store, b);
}

void
stream_forget_empty(struct stream *s)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < s->blocks->count; i++) {
		struct block *b = s->blocks->list[i];

		/* Keep an empty block if it is still open for appends: the next message goes
		 * there. */
		if (b->live > 0 || !b->sealed)
			s->blocks->list[kept++] = b;
		else
			block_gone(s, b);
	}
	s->blocks->count = kept;
}

int
stream_drop_empty(struct stream *s)
{
	if (blocks_reserve(s) != 0)
		return (-1);
	stream_forget_empty(s);
	return (0);
}

void
blocks_drop_oldest(struct stream *s, uint32_t n)
{
	steps_take(s->blocks->count);
	for (uint32_t i = 0; i < n; i++)
		block_gone(s, s->blocks->list[i]);
	s->blocks->count -= n;
	for (uint32_t i = 0; i < s->blocks->count; i++)
		s->blocks->list[i] = s->blocks->list[i + n];
	blocks_add_up(s);
}

int
stream_apply_advance(struct stream *s, uint64_t last)
{
	struct block *b = block_last(s);
	enum result known = RESULT_OK;

	if (last <= s->last_seq)
		return (0);
	if (blocks_reserve(s) != 0)
		return (-1);
	/* A few skipped sequences are recorded as removed within the last block, which stays open
	 * for appends.  A large gap closes the block. */
	if (b == NULL || b->sealed || last - b->last > BLOCK_GAP_MAX / 2 || is_unfinished(known = block_need_removals_in_time(b))) {
		block_seal(b);
		removed_add(s, s->last_seq + 1, last);
		stream_ends_at(s, last, s->last_time);
		stream_forget_empty(s);
	} else {
		if (known != RESULT_OK || block_pass_over(b, last + 1) != 0)
			return (-1);
		stream_ends_at(s, last, s->last_time);
	}
	stream_touch(s);
	return (0);
}

void
blocks_truncate(struct stream *s, uint64_t last)
{
	if (s->last_seq > s->blocks->cut_seq)
		s->blocks->cut_seq = s->last_seq;
	stream_ends_at(s, last, timeline_cut(&s->timeline, last, s->last_time));
	for (uint32_t i = 0; i < s->blocks->count; i++) {
		struct block *b = s->blocks->list[i];

		if (b->last <= last)
			continue;
		block_seal(b);
		b->last_time = s->last_time;
		b->last = b->first > last ? b->first - 1 : last;
	}
	stream_forget_empty(s);
	seqset_cut(&s->blocks->removed, last);
	seqset_cut(&s->blocks->removed_fresh, last);
}

/* ---- rewriting ---- */

/* Reports and records as lost each live message of block `b` that is missing from its rewritten
 * copy `to`.  Returns whether there was any. */
static bool
report_lost(struct block *b, const struct block *to)
{
	struct stream *s = b->stream;
	bool found = false;

	for (uint32_t n = block_live_next(b, 0); n != INDEX_NONE; n = block_live_next(b, n + 1)) {
		if (!block_dead(to, (uint32_t)(b->first + n - to->first)))
			continue;
		store_report(s->store, true, "stream %016" PRIx64 ": sequence %" PRIu64 " is lost",
		    s->uid, b->first + n);
		block_lost(b, b->first + n);
		found = true;
	}
	return (found);
}

int
blocks_replace(struct stream *s, uint32_t at, uint32_t count, struct block *to)
{
	struct block_list *all = s->blocks;
	uint32_t live = 0;

	if (ARRAY_RESERVE(all->gone, all->gone_room, all->gone_count + count) != 0)
		return (-1);
	for (uint32_t i = at; i < at + count; i++)
		live += all->list[i]->live;
	for (uint32_t i = at; i < at + count; i++) {
		struct block *b = all->list[i];
		bool damaged = to->live < live && report_lost(b, to);

		if (block_has_file(b))
			(void)stream_gone_add(s, b->number, damaged || b->has_strays);
	}
	to->sealed = all->list[at + count - 1]->sealed;
	for (uint32_t i = at; i < at + count; i++) {
		store_handles_drop(s->store, s->uid, all->list[i]->number);
		block_free(s->store, all->list[i]);
	}
	all->list[at] = to;
	for (uint32_t i = at + count; i < all->count; i++)
		all->list[i - count + 1] = all->list[i];
	all->count -= count - 1;
	return (0);
}

/* ---- erasing ---- */

/* Prepares to erase a message: puts its file position into the next free slot of `erasures`,
 * without raising erasure_count, and hides the message from running snapshots.  Returns 0 or -1. */
static int
erasure_track(struct block *b, uint64_t seq, struct err *err)
{
	struct stream *s = b->stream;
	uint32_t at;
	struct record r;

	if (block_place(b, seq, &at, &r, err) != RESULT_OK)
		return (-1);
	if (ARRAY_RESERVE(s->blocks->erasures, s->blocks->erasure_room, s->blocks->erasure_count + 1) != 0)
		return (err_set(err, "out of memory"));
	s->blocks->erasures[s->blocks->erasure_count] = (struct erasure){ .number = b->number, .at = at,
		.bytes = (uint32_t)record_padded(r.bytes), .link = r.link };
	if (b->pins == 0)
		return (0);
	if (block_kill_reserve(b, (uint32_t)(seq - b->first), 1) != 0)
		return (err_set(err, "out of memory"));
	snapshot_erased(b, seq);
	return (0);
}

/* Erases message `seq` from the blocks that were removed from the stream, but are kept because a
 * running snapshot needs them. */
static int
erase_ghosts(struct stream *s, uint64_t seq, struct err *err)
{
	for (struct block *b = s->blocks->ghosts; b != NULL; b = b->next_ghost) {
		uint32_t number = (uint32_t)(seq - b->first);

		if (seq < b->first || seq > b->last)
			continue;
		if (block_need_removals(b, err) != RESULT_OK)
			return (-1);
		if (block_dead(b, number))
			continue;
		if (erasure_track(b, seq, err) != 0)
			return (-1);
		block_kill(b, number);
		/* Queue the erasure only if the message is in the file or being written to it.  The
		 * block is removed, so its later bytes never reach the disk. */
		s->blocks->erasure_count += s->blocks->erasures[s->blocks->erasure_count].at < b->cut;
	}
	return (0);
}

int
erasure_prepare(struct block *b, uint64_t seq, struct err *err)
{
	return (erase_ghosts(b->stream, seq, err) != 0 ? -1 : erasure_track(b, seq, err));
}

void
erasure_confirm(struct stream *s)
{
	s->blocks->erasure_count++;
	store_window_drop(s->store);
}

/* ---- the whole list ---- */

void
blocks_add_up(struct stream *s)
{
	uint64_t messages = 0, bytes = 0;

	for (uint32_t i = 0; i < s->blocks->count; i++) {
		messages += s->blocks->list[i]->live;
		bytes += s->blocks->list[i]->bytes;
	}
	stream_recounted(s, messages, bytes);
}

void
blocks_forget(struct stream *s)
{
	for (uint32_t i = 0; i < s->blocks->count; i++)
		block_free(s->store, s->blocks->list[i]);
	s->blocks->count = s->blocks->gone_count = 0;
	seqset_clear(&s->blocks->removed);
	losses_free(s);
	blocks_add_up(s);
}

void
block_list_free(struct stream *s)
{
	blocks_forget(s);
	free(s->blocks->list);
	free(s->blocks->gone);
	free(s->blocks->erasures);
	seqset_free(&s->blocks->replayed);
	seqset_free(&s->blocks->removed);
	seqset_free(&s->blocks->removed_fresh);
}
