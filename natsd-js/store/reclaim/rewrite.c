/*
 * Blocks are written anew: what lives in one, or in neighbours, at other places, in one file of
 * another number.
 */
#include "config.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "natsd-js/store/block/large.h"
#include "natsd-js/store/change/change.h"
#include "natsd-js/store/commit/space.h"
#include "natsd-js/store/reclaim/reclaim.h"

struct moving {
	struct block *from, *to;
};

static int
move_record(void *arg, const struct record *found, uint32_t offset)
{
	struct moving *m = arg;
	struct block *to = m->to;
	struct record r = *found;

	if (r.type != RECORD_MESSAGE || r.seq < m->from->first || r.seq > m->from->last)
		return (0);
	if (block_dead(m->from, (uint32_t)(r.seq - m->from->first)) ||
	    (to->last >= to->first && r.seq <= to->last))
		return (0);
	r.flags = 0; /* The message is durable, wherever it came from. */
	offset = to->len;
	if (block_prepare(to, r.seq) != 0 || block_write_record(to, &r) != 0)
		return (-1);
	block_put(to, &r, offset, subject_tag(r.subject), stream_record_size(to->stream, &r));
	if (r.expires != 0 && r.expires != STORE_NEVER)
		stream_expires(to->stream, r.expires);
	return (0);
}

static int
move_block(struct moving *m, struct block *b, struct err *err)
{
	enum result result = block_need_removals(b, err);

	if (result != RESULT_OK)
		return (-1);
	if (extent_on_way(b))
		return (err_set(err, "large records of block %08" PRIx32 " are on their way",
		    b->number));
	m->from = b;
	if (block_scan(b, move_record, m, NULL, err) != RESULT_OK)
		return (-1);
	/* Those behind the last one that lives. */
	if (b->last >= b->first && block_pass_over(m->to, b->last + 1) != 0)
		return (err_set(err, "out of memory"));
	return (0);
}

/* The size of the blocks' files, without those that a backup keeps. */
static uint64_t
removable_bytes(const struct stream *s, uint32_t at, uint32_t count)
{
	uint64_t bytes = 0;

	for (uint32_t i = at; i < at + count; i++)
		if (s->blocks->list[i]->pins == 0)
			bytes += s->blocks->list[i]->synced;
	return (bytes);
}

int
blocks_rewrite(struct stream *s, uint32_t at, uint32_t count, struct err *err)
{
	struct moving m = { .to = block_new_unlisted(s, s->blocks->list[at]->first) };
	uint64_t replaced = removable_bytes(s, at, count);
	int result = 0;

	if (m.to == NULL)
		return (err_set(err, "out of memory"));
	for (uint32_t i = at; i < at + count && result == 0; i++)
		result = move_block(&m, s->blocks->list[i], err);
	block_mark_compact(m.to);
	if (result == 0 && blocks_replace(s, at, count, m.to) != 0)
		result = err_set(err, "out of memory");
	if (result != 0)
		block_free(s->store, m.to);
	else
		space_count_copy(s->store, MIN(m.to->len, replaced));
	return (result);
}

int
block_rewrite(struct block *b, struct err *err)
{
	uint32_t at = 0;

	/* By itself, not by its first sequence: after damage two blocks may claim the same. */
	while (b->stream->blocks->list[at] != b)
		at++;
	return (blocks_rewrite(b->stream, at, 1, err));
}
