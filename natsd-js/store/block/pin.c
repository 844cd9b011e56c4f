/*
 * A snapshot pins the blocks of its moment.  A pinned block that is removed stays as a ghost, outside the list of its
 * stream, and so does its file.  Before a message of a pinned block is removed, the block's dead bits are copied.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "natsd-js/store/block/pin.h"

/* Its file goes when nobody holds it; it was among the last that were said to go. */
static void
hold_file(struct stream *s, uint32_t number, bool held)
{
	for (uint32_t i = s->blocks->gone_count; i > 0; i--)
		if (s->blocks->gone[i - 1].number == number) {
			s->blocks->gone[i - 1].held = held;
			return;
		}
}

bool
snapshot_keeps(struct block *b)
{
	struct stream *s = b->stream;

	if (b->pins == 0)
		return (false);
	if (!b->ghost) {
		b->ghost = true;
		b->next_ghost = s->blocks->ghosts;
		s->blocks->ghosts = b;
		s->store->blocks->tail_bytes -= b->tail.len + b->kept.len;
		hold_file(s, b->number, true);
	}
	return (true);
}

struct block *
snapshot_ghost(const struct stream *s, uint32_t number)
{
	struct block *b = s->blocks->ghosts;

	while (b != NULL && b->number != number)
		b = b->next_ghost;
	return (b);
}

static void
unpin(struct pins *x, struct pinned *p)
{
	struct stream *s = x->stream;
	struct block *b = p->block, **at;

	if (b == NULL)
		return;
	p->block = NULL;
	b->pins--;
	b->copies -= p->dead != NULL;
	free(p->dead);
	p->dead = NULL;
	if (!b->ghost || b->pins > 0)
		return;
	for (at = &s->blocks->ghosts; *at != b; at = &(*at)->next_ghost)
		;
	*at = b->next_ghost;
	hold_file(s, b->number, false);
	block_free(s->store, b);
	stream_touch(s); /* its file goes with the next checkpoint */
}

/* Of a snapshot: where it has the block; NULL: it has not, or has passed it. */
static struct pinned *
pinned_find(struct pins *x, const struct block *b)
{
	uint32_t low = x->block_at, high = x->block_count, mid;

	while (low < high) {
		mid = low + (high - low) / 2;
		if (x->blocks[mid].first < b->first)
			low = mid + 1;
		else
			high = mid;
	}
	for (; low < x->block_count && x->blocks[low].first == b->first; low++)
		if (x->blocks[low].block == b)
			return (&x->blocks[low]);
	return (NULL);
}

static int
dead_copy(struct pinned *p)
{
	struct block *b = p->block;
	uint32_t words = pinned_words(p);

	p->dead = calloc(words, sizeof(*p->dead));
	if (p->dead == NULL)
		return (-1);
	if (b->dead != NULL)
		memcpy(p->dead, b->dead,
		    (words < b->dead_words ? words : b->dead_words) * sizeof(*p->dead));
	b->copies++;
	return (0);
}

int
snapshot_before_kill(struct block *b)
{
	struct pinned *p;

	if (b->copies == b->pins || !block_is_known(b))
		return (0);
	for (struct pins *x = b->stream->blocks->pins; x != NULL; x = x->next) {
		p = pinned_find(x, b);
		if (p != NULL && p->dead == NULL && dead_copy(p) != 0)
			return (-1);
	}
	return (0);
}

void
snapshot_erased(struct block *b, uint64_t seq)
{
	struct pinned *p;

	for (struct pins *x = b->stream->blocks->pins; x != NULL; x = x->next) {
		p = pinned_find(x, b);
		if (p != NULL && p->dead != NULL && seq >= p->first && seq <= p->last)
			p->dead[(seq - p->first) / 64] |= UINT64_C(1) << (seq - p->first) % 64;
	}
}

void
snapshots_end(struct stream *s, const char *reason)
{
	struct pins *x;

	while ((x = s->blocks->pins) != NULL) {
		s->blocks->pins = x->next;
		for (uint32_t i = 0; i < x->block_count; i++)
			unpin(x, &x->blocks[i]);
		x->stream = NULL;
		x->end_reason = reason;
	}
}

int
pin_blocks(struct pins *x, struct stream *s)
{
	x->blocks = calloc((size_t)s->blocks->count + 1, sizeof(*x->blocks));
	if (x->blocks == NULL)
		return (-1);
	for (uint32_t i = 0; i < s->blocks->count; i++) {
		struct block *b = s->blocks->list[i];

		if (b->live == 0)
			continue;
		b->pins++;
		x->blocks[x->block_count++] = (struct pinned){ .block = b, .first = b->first,
			.last = b->last };
	}
	x->stream = s;
	x->next = s->blocks->pins;
	s->blocks->pins = x;
	return (0);
}

void
pins_pass(struct pins *x)
{
	unpin(x, &x->blocks[x->block_at]);
	x->block_at++;
}

void
pins_free(struct pins *x)
{
	struct pins **at;

	if (x->stream != NULL) {
		for (uint32_t i = 0; i < x->block_count; i++)
			unpin(x, &x->blocks[i]);
		for (at = &x->stream->blocks->pins; *at != x; at = &(*at)->next)
			;
		*at = x->next;
	}
	free(x->blocks);
}
