/*
 * Opening: the list of a stream's blocks is built from its state file, and compared with its folder.
 */
#include "config.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "natsd-js/store/block/list.h"

/* ---- the state file ---- */

static struct block *
entry_make(struct stream *s, uint32_t number)
{
	struct block *b;

	if (ARRAY_RESERVE(s->blocks->list, s->blocks->room, s->blocks->count + 1) != 0)
		return (NULL);
	b = calloc(1, sizeof(*b));
	if (b == NULL)
		return (NULL);
	b->number = number;
	b->stream = s;
	b->tail = BUF_INIT(s->store->options.block_bytes + 2 * (size_t)RECORD_MAX);
	s->blocks->list[s->blocks->count++] = b;
	return (b);
}

int
blocks_load(struct stream *s, const struct block *read, struct rd *dead)
{
	struct block *b = block_numbered(s, read->number);

	if (b == NULL)
		b = entry_make(s, read->number);
	if (b == NULL)
		return (-1);
	b->first = read->first;
	b->last = read->last;
	b->synced = b->cut = b->len = read->len;
	b->link = read->link;
	b->live = read->live;
	b->bytes = read->bytes;
	b->last_time = read->last_time;
	b->expires = read->expires;
	b->never = read->never;
	b->sealed = read->sealed;
	b->contents_at = read->contents_at < read->len ? read->contents_at : 0;
	return (block_kill_pairs(b, dead));
}

int
blocks_load_gone(struct stream *s, uint32_t number, bool keep)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < s->blocks->count; i++)
		if (s->blocks->list[i]->number == number)
			block_free(s->store, s->blocks->list[i]);
		else
			s->blocks->list[kept++] = s->blocks->list[i];
	s->blocks->count = kept;
	return (stream_gone_add(s, number, keep));
}

int
blocks_load_removed(struct stream *s, uint64_t first, uint64_t last)
{
	return (first > last ? 0 : seqset_add(&s->blocks->removed, first, last));
}

static int
by_first(const void *a, const void *b)
{
	const struct block *const *x = a, *const *y = b;

	if ((*x)->first != (*y)->first)
		return ((*x)->first < (*y)->first ? -1 : 1);
	return (((*x)->number > (*y)->number) - ((*x)->number < (*y)->number));
}

void
blocks_order(struct stream *s)
{
	if (s->blocks->count > 1)
		qsort(s->blocks->list, s->blocks->count, sizeof(struct block *), by_first);
	for (uint32_t i = 0; i < s->blocks->count; i++) {
		struct block *b = s->blocks->list[i];
		uint64_t bound = i + 1 < s->blocks->count ? s->blocks->list[i + 1]->first - 1 :
		    s->last_seq;

		if (b->last > bound || i + 1 < s->blocks->count)
			b->sealed = true;
		if (b->last > bound)
			b->last = bound + 1 >= b->first ? bound : b->first - 1;
		if (b->live > block_numbers(b))
			b->live = block_numbers(b);
		block_clip(b);
	}
}

/* ---- the files ---- */

void
blocks_use_number(struct stream *s, uint32_t number)
{
	if (number > s->blocks->last_number)
		s->blocks->last_number = number;
}

int
blocks_keep_payloads(struct stream *s, uint32_t number)
{
	blocks_use_number(s, number);
	block_break(block_numbered(s, number));
	return (seqset_add(&s->blocks->replayed, number, number));
}

void
block_found_strays(struct block *b)
{
	if (b != NULL)
		b->broken = b->has_strays = true;
}

void
block_found_file(struct block *b)
{
	if (b->file == BLOCK_FILE_NONE)
		b->file = BLOCK_FILE_STALE;
}

bool
gone_found_file(struct stream *s, uint32_t number)
{
	for (uint32_t i = 0; i < s->blocks->gone_count; i++)
		if (s->blocks->gone[i].number == number)
			return (s->blocks->gone[i].there = true);
	return (false);
}

/* A block that went earlier matters only if its file remains.  One that the replay has emptied is still in the state
 * file, even if a full disk has made its file go first. */
void
gone_keep_found(struct stream *s)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < s->blocks->gone_count; i++)
		if (s->blocks->gone[i].there || s->blocks->gone[i].emptied)
			s->blocks->gone[kept++] = s->blocks->gone[i];
	s->blocks->gone_count = kept;
	if (kept > 0)
		stream_touch(s);
}
