/*
 * What is done for blocks nobody asks for, at a bounded rate: they are read, so that damage is found
 * while there is something to repair it from, and those with much that is dead are written anew.
 */
#include "config.h"

#include "natsd-js/store/commit/space.h"
#include "natsd-js/store/reclaim/reclaim.h"

#define STEP_NS (100 * NS_PER_MS)
#define SCRUB_STEPS (UINT64_C(3) * STEPS_SLICE)
#define SPARSE_LEAST (64u << 10) /* smaller blocks are not written anew by themselves */

/* The block behind the last one, blocks[*i]; NULL: a round is over, or the stream has no more. */
static struct stream *
care_next(struct store *store, uint32_t *i, uint64_t *from)
{
	struct stream *s = store_by_uid(store, store->reclaim->scrub_uid);

	if (s == NULL)
		s = store->all;
	else if (store->reclaim->scrub_seq == UINT64_MAX)
		s = s->next_all;
	if (s == NULL || s->uid != store->reclaim->scrub_uid || store->reclaim->scrub_seq == UINT64_MAX)
		store->reclaim->scrub_seq = 0;
	store->reclaim->scrub_uid = s == NULL ? 0 : s->uid;
	if (s == NULL)
		return (NULL);
	*i = stream_is_offline(s) || stream_is_stuck(s) ? s->blocks->count : block_find_index(s, store->reclaim->scrub_seq);
	*from = store->reclaim->scrub_seq;
	store->reclaim->scrub_seq = *i < s->blocks->count ? s->blocks->list[*i]->last + 1 : UINT64_MAX;
	return (*i < s->blocks->count ? s : NULL);
}

/* Of all its bytes less than half are of messages that live. */
static bool
is_sparse(const struct block *b)
{
	uint64_t dead = block_numbers(b) - b->live;

	return (b->sealed && !block_is_new(b) && b->flight == NULL && b->len >= SPARSE_LEAST &&
	    dead > b->live && b->bytes < b->len / 2);
}

static bool
scrub_is_due(const struct block *b, int64_t now)
{
	int64_t last = b->scrubbed > b->last_time || b->last_time > now ? b->scrubbed : b->last_time;

	return (now < last || now - last >= b->stream->store->options.scrub_ns);
}

/* Within a turn the messages are read some at a time, from `from` on.  How many bytes it took. */
static uint64_t
scrub(struct block *b, uint64_t from)
{
	uint64_t until = steps_taken() + SCRUB_STEPS, bytes = 0;
	enum result result = block_need_removals(b, NULL);
	uint32_t n = from > b->first ? (uint32_t)(from - b->first) : 0;
	struct record r;

	for (; result == RESULT_OK && (n = block_live_next(b, n)) != INDEX_NONE; n++) {
		if (steps_taken() >= until) {
			b->stream->store->reclaim->scrub_seq = b->first + n;
			return (bytes);
		}
		result = STORE_TRY(block_read(b, b->first + n, &r, NULL));
		bytes += result == RESULT_OK ? r.bytes : 0;
	}
	if (!is_unfinished(result))
		block_scrubbed(b);
	if (result == RESULT_DAMAGED)
		(void)block_verify(b, NULL);
	return (bytes);
}

/* How many bytes it took. */
static uint64_t
care_for(struct stream *s, uint32_t at, uint64_t from, bool in_turn)
{
	struct block *b = s->blocks->list[at];
	uint64_t bytes, len = b->len;
	uint32_t count = compaction_run(s, at, &bytes);

	if (count > 0 && space_allows_compaction(s->store, bytes) && blocks_rewrite(s, at, count, NULL) == 0) {
		stream_touch(s);
		return (bytes);
	}
	if (is_sparse(b) && space_allows_compaction(s->store, block_compacted_bytes(b)) && block_rewrite(b, NULL) == 0) {
		stream_touch(s);
		return (len);
	}
	if (!scrub_is_due(b, wall_now().ns))
		return (0);
	if (in_turn)
		return (scrub(b, from));
	block_scrubbed(b);
	(void)block_verify(b, NULL);
	return (len);
}

void
store_scrub(struct store *store, struct mono now)
{
	int64_t since = mono_diff_ns(now, store->reclaim->scrub_at);
	struct steps_held held;
	struct stream *s;
	uint64_t bytes, from;
	int64_t read_at;
	bool in_turn = steps_slice() != 0;
	uint32_t i;

	if (store->options.care_rate == 0 || checkpoint_runs(store) || since < STEP_NS || bounded_reads_are_stuck())
		return;
	s = care_next(store, &i, &from);
	store->reclaim->scrub_at = now;
	if (s == NULL)
		return;
	/* The next step waits until this one fits into the rate. */
	held = steps_hold();
	read_at = s->blocks->read_at;
	bounded_reads_begin();
	bytes = care_for(s, i, from, in_turn);
	(void)bounded_reads_end();
	stream_ignore_reads(s, read_at); /* the scrub is no reader of new messages */
	steps_release(held);
	store->reclaim->scrub_at.ns += (int64_t)((double)bytes / (double)store->options.care_rate * 1e9);
}
