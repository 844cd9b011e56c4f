/*
 * What must hold for a stream and its blocks.  A violation ends the process before the change is committed.
 */
#include "config.h"

#include <assert.h>

#include "natsd-js/store/block/large.h"

#define STREAMS_CHECKED 16u /* with one commit: those that became dirty last */
#define BLOCKS_CHECKED 256u /* a stream with more has only its ends checked */

static void
block_check(const struct block *b)
{
	assert(b->first <= b->last + 1 && b->live <= block_numbers(b));
	assert(b->synced <= b->cut && b->cut <= b->len && b->tail.len <= b->len - b->cut);
	assert(!b->ghost && b->copies <= b->pins);
}

void
stream_check_ends(const struct stream *s)
{
	const struct block_list *blocks = s->blocks;

	assert(s->messages <= s->last_seq);
	if (blocks->count == 0) {
		assert(s->messages == 0);
		return;
	}
	block_check(blocks->list[0]);
	block_check(blocks->list[blocks->count - 1]);
}

void
stream_check(const struct stream *s)
{
	uint64_t live = 0, last = 0;

	stream_check_ends(s);
	if (s->blocks->count > BLOCKS_CHECKED)
		return;
	for (uint32_t i = 0; i < s->blocks->count; i++) {
		const struct block *b = s->blocks->list[i];

		block_check(b);
		assert(b->stream == s && b->tail.len + extent_bytes(b, b->cut, b->len) == b->len - b->cut);
		if (b->live == 0)
			continue;
		assert(b->first > last && b->last <= s->last_seq);
		assert(!block_is_known(b) || block_live_count(b, 1) + !block_dead(b, 0) == b->live);
		last = b->last;
		live += b->live;
	}
	assert(live == s->messages);
}

void
store_check(const struct store *store)
{
	const struct stream *s = store->dirty;

	for (unsigned n = 0; s != NULL && n < STREAMS_CHECKED; s = s->next_dirty, n++)
		stream_check(s);
}
