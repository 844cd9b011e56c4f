/*
 * The bytes of blocks that wait for their file.
 *
 * Where much is written each checkpoint takes large buffers away and gives them back: their pages are there
 * already for whoever needs one next, which costs less than all that is written into them.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/cursor.h"
#include "natsd-js/store/block/block.h"

#define DEAD_PAIR 8u
#define DEAD_PAIRS_MAX 4096u /* of one record */
#define SPARE_LEAST ((size_t)256 << 10) /* bytes; smaller ones come from the heap as fast */

/* ---- buffers that are used again ---- */

struct buf
store_spare_take(struct store *store, size_t least, size_t most)
{
	struct spares *s = &store->blocks->spares;
	unsigned best = s->count;
	struct buf found;

	for (unsigned i = 0; i < s->count; i++)
		if (s->list[i].size >= least && s->list[i].size <= most &&
		    (best == s->count || s->list[i].size > s->list[best].size))
			best = i;
	if (best == s->count)
		return (BUF_INIT(0));
	found = s->list[best];
	s->list[best] = s->list[--s->count];
	s->bytes -= found.size;
	s->used = true;
	return (found);
}

static void
spare_put(struct spares *s, struct buf *b, bool wanted)
{
	if (!wanted || s->count == STORE_SPARES) {
		buf_free(b);
		return;
	}
	b->len = 0;
	s->bytes += b->size;
	s->list[s->count++] = *b;
	*b = BUF_INIT(b->max);
}

void
store_spare_put(struct store *store, struct buf *b)
{
	spare_put(&store->blocks->spares, b, b->size >= SPARE_LEAST);
}

/* A commit's records are freed together, so the heap would return their pages to the system each time. */
void
store_spare_put_record(struct store *store, struct buf *b)
{
	struct spares *s = &store->blocks->spares;

	spare_put(s, b, b->size >= SPARE_LEAST || s->count < STORE_SPARES / 2);
}

/* With what waits they take little more than may wait: one that is given up there is wanted again at once. */
static bool
too_much(const struct store *store)
{
	uint64_t most = 2 * store->options.write_cache;

	return (store->blocks->spares.bytes + store->blocks->tail_bytes > most + most / 8);
}

void
store_spares_free(struct store *store)
{
	struct spares *s = &store->blocks->spares;

	while (s->count > 0)
		buf_free(&s->list[--s->count]);
	s->bytes = 0;
}

void
store_spares_trim(struct store *store, struct mono now)
{
	struct spares *s = &store->blocks->spares;

	while (s->count > 0 && too_much(store)) {
		s->bytes -= s->list[--s->count].size;
		buf_free(&s->list[s->count]);
	}
	if (s->count == 0 || mono_diff_ns(now, s->looked_at) < 2 * store->options.write_age_ns)
		return;
	if (!s->used)
		store_spares_free(store);
	s->used = false;
	s->looked_at = now;
}

/* It leaves the heap: for a spare one, or for one whose size is a power of two, as the next ones will be. */
static void
tail_move(struct buf *tail, struct store *store)
{
	struct buf to = store_spare_take(store, 2 * SPARE_LEAST, SIZE_MAX);

	if (to.data == NULL)
		to = (struct buf){ .data = malloc(2 * SPARE_LEAST), .size = 2 * SPARE_LEAST };
	if (to.data == NULL)
		return; /* then it grows where it is */
	if (tail->len > 0)
		memcpy(to.data, tail->data, tail->len);
	to.len = tail->len;
	to.max = tail->max;
	free(tail->data);
	*tail = to;
}

static uint8_t *
block_tail_room(struct block *b, size_t n)
{
	struct buf *tail = &b->tail;

	if (n > tail->size - tail->len && tail->size < SPARE_LEAST &&
	    (tail->size * 2 > SPARE_LEAST || tail->len + n > SPARE_LEAST))
		tail_move(tail, b->stream->store);
	return (buf_room(tail, n));
}

/* ---- records ---- */

int
block_room_write(struct block *b, size_t n)
{
	return (block_tail_room(b, n) == NULL ? -1 : 0);
}

uint64_t
block_write_message(struct block *b, struct record *r, uint8_t *p, size_t n)
{
	uint64_t place = record_place(b->stream->uid, RECORD_IN_BLOCK, b->number, b->len);

	r->link = b->link;
	record_encode(p, place, r);
	memcpy(b->tail.data + b->tail.len, p, n);
	b->tail.len += n;
	b->len += (uint32_t)n;
	b->link = (uint32_t)r->check;
	b->stream->store->blocks->tail_bytes += n;
	return (place);
}

int
block_write_record(struct block *b, struct record *r)
{
	size_t n = record_length(r);
	uint8_t *p = block_tail_room(b, n);

	if (p == NULL || b->len > UINT32_MAX - n)
		return (-1);
	r->link = b->link;
	record_encode(p, record_place(b->stream->uid, RECORD_IN_BLOCK, b->number, b->len), r);
	b->tail.len += n;
	b->len += (uint32_t)n;
	b->link = (uint32_t)r->check;
	b->stream->store->blocks->tail_bytes += n;
	return (0);
}

int
block_write_durable_mark(struct block *b)
{
	return (block_write_record(b, &(struct record){ .type = RECORD_HELD, .seq = b->last }));
}

/* One record of some of the pairs. */
static int
write_pairs(struct block *b, size_t from, size_t count)
{
	uint8_t payload[DEAD_PAIRS_MAX * DEAD_PAIR];
	struct wr out = wr_of(payload, sizeof(payload));
	struct record r = { .type = RECORD_WITHIN, .seq = b->first };

	for (size_t i = from; i < from + count; i++) {
		const struct seqrange *range = &b->fresh.ranges[i];

		wr_u32(&out, (uint32_t)range->first);
		wr_u32(&out, (uint32_t)(range->last - range->first + 1));
	}
	r.payload = (struct str){ .p = (const char *)payload, .n = count * DEAD_PAIR };
	return (block_write_record(b, &r));
}

int
block_write_dead(struct block *b)
{
	size_t count;

	/* Twice: one that is damaged must not bring a message back. */
	for (unsigned copy = 0; copy < 2; copy++) {
		b->again = b->len;
		for (size_t from = 0; from < b->fresh.count; from += count) {
			count = b->fresh.count - from;
			count = count < DEAD_PAIRS_MAX ? count : DEAD_PAIRS_MAX;
			if (write_pairs(b, from, count) != 0)
				return (-1);
		}
	}
	seqset_free(&b->fresh);
	return (0);
}
