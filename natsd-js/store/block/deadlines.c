/*
 * The times at which the messages of a block expire by their TTL.
 */
#include "config.h"

#include "natsd-js/store/block/block.h"

static int
deadline_add(struct block *b, uint32_t number, int64_t at)
{
	if (heap_add(&b->deadlines, (struct heap_entry){ .rank = at, .number = number }) != 0) {
		block_deadlines_drop(b);
		return (-1);
	}
	b->stream->store->blocks->deadlines++;
	return (0);
}

void
block_expires(struct block *b, int64_t expires)
{
	if (expires == STORE_NEVER) {
		b->never = true;
		return;
	}
	if (b->deadlines.at != NULL)
		(void)deadline_add(b, block_numbers(b) - 1, expires);
	if (b->expires == 0 || expires < b->expires)
		b->expires = expires;
}

static int
deadline_record(void *arg, const struct record *r, uint32_t offset)
{
	struct block *b = arg;

	(void)offset;
	if (r->type != RECORD_MESSAGE || r->expires == 0 || r->expires == STORE_NEVER ||
	    r->seq < b->first || r->seq > b->last || !block_is_live(b, (uint32_t)(r->seq - b->first)))
		return (0);
	return (deadline_add(b, (uint32_t)(r->seq - b->first), r->expires));
}

enum result
block_deadlines_load(struct block *b, struct err *err)
{
	struct heap *d = &b->deadlines;
	enum result result = block_need_removals(b, err);
	uint32_t popped = 0;
	unsigned gaps = 0;

	if (result == RESULT_OK && d->at == NULL)
		result = block_scan(b, deadline_record, b, &gaps, err);
	/* The scan has skipped damaged records, so mark their messages as lost.  With an unreadable
	 * TTL they would never expire, and the stream's limits would remove intact messages
	 * instead. */
	if (result == RESULT_OK && gaps > 0)
		result = block_verify(b, err);
	for (; result == RESULT_OK && d->count > 0 && !block_is_live(b, d->at[0].number); popped++)
		heap_remove(d, 0);
	b->stream->store->blocks->deadlines -= popped;
	steps_take(1 + popped);
	if (result != RESULT_OK)
		block_deadlines_drop(b);
	return (result);
}

void
block_deadlines_drop(struct block *b)
{
	b->stream->store->blocks->deadlines -= b->deadlines.count;
	heap_free(&b->deadlines);
}

void
block_expired(struct block *b, int64_t next)
{
	b->expires = next;
	b->changed = true;
}
