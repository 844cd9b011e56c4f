#include "config.h"

#include <sys/param.h>

#include "natsd-js/store/block/large.h"
#include "natsd-js/store/change/change.h"
#include "natsd-js/store/commit/space.h"
#include "natsd-js/store/reclaim/reclaim.h"
#include "natsd-js/store/subject/stream_sums.h"

#define MERGED_NUMBERS_MAX (1u << 22) /* most sequences that a merged block may span */
#define MERGED_PART 4u		      /* only blocks less than 1/MERGED_PART full are merged */
/* A block's fixed overhead: its header, and those of its table of contents and removal records. */
#define BLOCK_FIXED_BYTES 256u
/* The most bytes by which a stream may exceed its allowed size before it is compacted. */
#define SLACK_MOST (256u << 10)
#define SLACK_LEAST 4096u
#define TIGHT_MS 250

/* ---- measuring ---- */

/* The approximate size of the block's live records. */
static uint64_t
live_bytes(const struct block *b)
{
	return (b->bytes + (uint64_t)b->live * (RECORD_HEAD / 2));
}

/* Whether the block is small and idle enough to be merged with its neighbours. */
static bool
is_little(const struct block *b)
{
	return (b->sealed && !block_is_new(b) && !b->broken && b->flight == NULL && b->last >= b->first &&
	    b->pins == 0 && live_bytes(b) < b->stream->store->options.block_bytes / MERGED_PART);
}

/* Returns how many small blocks from index `at` on can be merged.  The largest block may hold at
 * most half of the merged bytes, so that a message is copied only a few times, and not at every
 * merge. */
uint32_t
compaction_run(const struct stream *s, uint32_t at, uint64_t *bytes)
{
	uint32_t block_bytes = s->store->options.block_bytes, count = 0;
	uint64_t live = 0, most = 0, read = 0, one;
	const struct block *b;

	*bytes = 0;
	for (uint32_t i = at; i < s->blocks->count; i++) {
		b = s->blocks->list[i];
		one = live_bytes(b);
		read += b->len;
		live += one;
		if (!is_little(b) || read > block_bytes || live > block_bytes / 2 ||
		    b->last - s->blocks->list[at]->first >= MERGED_NUMBERS_MAX ||
		    (i > at && b->first <= s->blocks->list[i - 1]->last))
			break;
		most = one > most ? one : most;
		if (i > at && live >= 2 * most) {
			count = i - at + 1;
			*bytes = read;
		}
	}
	return (count);
}

/*
 * Estimates the block's size after a rewrite without its removed messages.  A block is compacted at
 * twice this size.  The estimate is always over half of the true result, so a rewritten block is
 * not compacted again at once.
 */
static uint64_t
needed_bytes(const struct block *b)
{
	if (b->live == 0)
		return (0);
	return (b->bytes + (uint64_t)b->live * RECORD_HEAD + block_numbers(b) / 4 + BLOCK_FIXED_BYTES);
}

/* The bytes by which a stream's files may exceed the threshold for compaction before they are
 * compacted: the size of one block, divided among all streams. */
static uint64_t
slack(const struct store *store)
{
	uint64_t share = store->options.block_bytes / store->stream_count;

	return (share > SLACK_MOST ? SLACK_MOST : share < SLACK_LEAST ? SLACK_LEAST : share);
}

/* The size above which a block is compacted; `tight`: the disk is nearly full.  The limit allows
 * for one record of removed sequences per live message, so that a freshly compacted block never
 * exceeds it. */
static uint64_t
allowed_bytes(const struct block *b, bool tight)
{
	uint64_t needed = needed_bytes(b);

	return (tight ? needed + needed / STORE_TIGHT_PART + (uint64_t)b->live * RECORD_HEAD : 2 * needed);
}

uint64_t
block_compacted_bytes(const struct block *b)
{
	return (b->live == block_numbers(b) ? b->len : MIN(b->len, live_bytes(b)));
}

/*
 * Whether the disk is tight and rewriting the block would free a good part of it.  The usual
 * threshold, allowed_bytes(), allows for overhead per message, and so misses blocks of small
 * messages of which many are removed.
 */
static bool
is_worth_rewriting(const struct block *b)
{
	uint64_t records = block_numbers(b) - b->omitted, least = MAX(b->len / STORE_TIGHT_PART, SLACK_LEAST);

	return (store_level(b->stream->store) >= LEVEL_TIGHT && records > b->live &&
	    b->len * (records - b->live) / records >= least && b->len - block_compacted_bytes(b) >= least);
}

static bool
exceeds_bound(const struct stream *s)
{
	uint64_t taken = 0, allowed = 0;
	bool tight = store_level(s->store) >= LEVEL_TIGHT;

	for (uint32_t i = 0; i < s->blocks->count; i++) {
		if (is_worth_rewriting(s->blocks->list[i]))
			return (true);
		taken += s->blocks->list[i]->len;
		allowed += allowed_bytes(s->blocks->list[i], tight);
	}
	steps_take(1 + s->blocks->count / 16);
	return (taken > allowed + slack(s->store));
}

/* Chooses the block to compact next, among those numbered up to last_block: the one that frees the
 * most space per byte copied.  NULL: no block wastes enough space. */
static struct block *
sparsest(const struct stream *s, uint32_t last_block)
{
	bool tight = store_level(s->store) >= LEVEL_TIGHT;
	struct block *best = NULL;
	double best_ratio = 1;

	for (uint32_t i = 0; i < s->blocks->count; i++) {
		struct block *b = s->blocks->list[i];
		double ratio = (double)b->len / (double)((is_worth_rewriting(b) ? block_compacted_bytes(b) : allowed_bytes(b, tight)) + 2);

		if (ratio > best_ratio && b->number <= last_block && b->pins == 0 &&
		    !b->broken && !extent_on_way(b)) {
			best = b;
			best_ratio = ratio;
		}
	}
	return (best);
}

/* ---- one step ---- */

enum step { STEP_MADE, STEP_NONE_LEFT, STEP_DEFERRED };

/* Whether compaction may copy `bytes` now; if so, charges them to the pass's budget.  The copy
 * needs room in the write cache, and on the disk while the original is still there. */
static bool
afford(struct store *store, uint64_t bytes)
{
	struct compaction_pass *pass = &store->reclaim->pass;

	if (bytes == 0)
		return (true);
	if (pass->budget == 0 || !space_allows_compaction(store, bytes))
		return (false);
	pass->budget -= bytes < pass->budget ? bytes : pass->budget;
	return (true);
}

static enum step
rewrite_sparsest(struct stream *s)
{
	struct block *b = sparsest(s, s->compaction->last_block);

	if (b == NULL)
		return (STEP_NONE_LEFT);
	if (!afford(s->store, needed_bytes(b)))
		return (STEP_DEFERRED);
	s->compaction->merging = true;
	block_seal(b);
	if ((b->live == 0 ? stream_drop_empty(s) : block_rewrite(b, NULL)) == 0)
		return (STEP_MADE);
	s->compaction->unreadable = true; /* a later read, or the scan for damage, reports why */
	return (STEP_NONE_LEFT);
}

static enum step
merge_neighbours(struct stream *s)
{
	uint64_t bytes;

	steps_take(1 + s->blocks->count / 16);
	for (uint32_t at = 0; at < s->blocks->count; at++) {
		uint32_t count = compaction_run(s, at, &bytes);

		if (count > 0 && afford(s->store, bytes) && blocks_rewrite(s, at, count, NULL) == 0)
			return (STEP_MADE);
		if (count > 0)
			break;
	}
	s->compaction->merging = false;
	return (STEP_NONE_LEFT);
}

static enum step
step(struct stream *s)
{
	enum step result = STEP_NONE_LEFT;

	if (!s->compaction->unreadable && exceeds_bound(s))
		result = rewrite_sparsest(s);
	return (result == STEP_NONE_LEFT && s->compaction->merging ? merge_neighbours(s) : result);
}

/* Does one step of the stream's compaction.  A block whose read times out waits for the next
 * pass. */
static enum step
step_in_time(struct stream *s)
{
	enum step result;

	bounded_reads_begin();
	STEPS_UNIT(result = step(s));
	if (!bounded_reads_end())
		return (result);
	s->compaction->unreadable = false;
	s->compaction->merging = true;
	return (STEP_DEFERRED);
}

/* ---- the pass ---- */

static bool
may_compact(const struct stream *s)
{
	return (s->writes == WRITES_GOOD && !stream_is_offline(s) && !s->hidden && !s->sums->doubtful);
}

static enum result
compact(struct stream *s)
{
	struct compaction *c = s->compaction;
	enum step result = may_compact(s) ? STEP_MADE : STEP_NONE_LEFT;

	if (c->last_block == 0)
		c->last_block = s->blocks->last_number;
	while (result == STEP_MADE) {
		result = step_in_time(s);
		if (result == STEP_MADE && steps_spent())
			return (RESULT_AGAIN);
	}
	c->deferred = result == STEP_DEFERRED;
	c->last_block = 0;
	c->cut = s->store->reclaim->pass.cut;
	return (RESULT_OK);
}

enum result
compaction_stage(struct store *store)
{
	struct compaction_pass *pass = &store->reclaim->pass;
	uint64_t cache = store->options.write_cache, began = steps_taken();

	if (store->options.care_rate == 0)
		return (RESULT_OK);
	/* Compaction runs just before a checkpoint, which writes its results.  Request that
	 * checkpoint explicitly: compaction may drop the unwritten data that made it due. */
	(void)store_cut_soon(store);
	/*
	 * Before each checkpoint, compaction may copy about as many bytes as the write cache holds.
	 * That keeps pace with new messages, since rewriting a block frees at least what it copies,
	 * unless the disk is tight.
	 */
	if (pass->cut != store->cuts_begun + 1)
		*pass = (struct compaction_pass){ .cut = store->cuts_begun + 1,
			.budget = MIN(MAX(store->blocks->tail_bytes, cache), space_cache_bytes(store)) };
	for (struct stream *s = store->dirty; s != NULL; s = s->next_dirty)
		if (s->compaction->cut != pass->cut && (is_unfinished(compact(s)) || slice_is_over(began)))
			return (RESULT_AGAIN);
	return (RESULT_OK);
}

/* Asks for a checkpoint, which compacts first, if a stream's files are too large for its messages
 * and the disk has room to copy its sparsest block. */
static void
request_pass(struct store *store)
{
	bool has_room = space_allows(store, store->options.block_bytes, true);

	for (struct stream *s = store->all; s != NULL && store->options.care_rate > 0; s = s->next_all) {
		const struct block *b;

		if (has_room && s->compaction->packed_share == 0 && may_compact(s) && footprint_to_measure(s) > 0)
			stream_touch(s);
		if (s->blocks->count == 0 || !may_compact(s) || !exceeds_bound(s) || (b = sparsest(s, UINT32_MAX)) == NULL ||
		    ((!has_room || needed_bytes(b) > store->options.block_bytes) && !space_allows(store, needed_bytes(b), true)))
			continue;
		stream_touch(s);
		(void)store_cut_soon(store);
	}
}

/* On a nearly full disk, periodically looks for streams to compact, even unchanged ones. */
void
compaction_tend(struct store *store, struct mono now)
{
	if (store_level(store) < LEVEL_TIGHT || checkpoint_runs(store) || mono_diff_ns(now, store->reclaim->tight_at) < 0)
		return;
	/* The owners take turns: one that has to wait for another's copy stays due. */
	if (space_other_copies(store) > 0 && !space_allows_compaction(store, store->options.block_bytes))
		return;
	store->reclaim->tight_at = mono_add_ms(now, TIGHT_MS);
	STEPS_UNIT(request_pass(store));
}

void
compaction_landed(struct stream *s)
{
	struct compaction *c = s->compaction;

	if (s->store->options.care_rate == 0)
		return;
	if (c->deferred && s->store->reclaim->pass.budget == 0)
		(void)store_cut_soon(s->store);
	if (!c->unreadable && may_compact(s) && exceeds_bound(s) && sparsest(s, UINT32_MAX) != NULL)
		stream_touch(s);
	c->deferred = c->unreadable = false;
}
