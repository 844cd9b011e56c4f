#include "config.h"

#include "natsd-js/consumer/chunk.h"

enum { OPEN_GIVEN_UP = 1, OPEN_UNSEEN = 2, OPEN_KEYED = 4, OPEN_BOOKMARK = 8 };

struct str
chunk_encode(struct js_consumer *c, uint64_t chunk, int64_t to_wall, char bytes[CHUNK_BYTES])
{
	uint64_t first = chunk * CHUNK, last = first + CHUNK - 1;
	const struct delivery *d = deliveries_within(&c->progress.open, first, last);
	struct wr out = wr_of(bytes, CHUNK_BYTES);

	for (; d != NULL && d < c->progress.open.list + c->progress.open.end && d->seq <= last; d++) {
		if (d->number == 0)
			continue;
		wr_u8(&out, (uint8_t)(d->seq - first));
		wr_u64(&out, d->number);
		wr_u64(&out, (uint64_t)(d->letter != LETTER_NONE ? OVERDUE_WALL : later(d->at, to_wall)));
		wr_u32(&out, d->again);
		wr_u32(&out, d->queued);
		wr_u8(&out, (uint8_t)((d->given_up ? OPEN_GIVEN_UP : 0) | (d->unseen ? OPEN_UNSEEN : 0) |
		    (d->key != 0 ? OPEN_KEYED : 0) | (d->is_bookmark ? OPEN_BOOKMARK : 0)));
		if (d->key != 0)
			wr_u64(&out, deliveries_key_of(&c->progress.open, d));
	}
	if (to_wall != 0 && wr_len(&out) > 0) {
		wr_u64(&out, c->stream->lane->epoch);
		wr_u64(&out, (uint64_t)c->js->wall);
		wr_u64(&out, (uint64_t)-to_wall);
	}
	return ((struct str){ bytes, wr_len(&out) });
}

/* What makes the times of a chunk monotonic.  While the server runs, that does not depend on the wall clock. */
static int64_t
chunk_shift(const struct js_consumer *c, struct rd in)
{
	uint64_t epoch;
	int64_t wall;

	while (rd_left(&in) >= OPEN_BYTES && !in.short_) {
		(void)rd_bytes(&in, OPEN_BYTES - 1);
		if (rd_u8(&in) & OPEN_KEYED)
			(void)rd_u64(&in);
	}
	epoch = rd_u64(&in);
	wall = (int64_t)rd_u64(&in);
	return (epoch == c->stream->lane->epoch ? (int64_t)rd_u64(&in) : clocks_shift(js_clocks(c->js), wall));
}

bool
chunk_decode(struct js_consumer *c, uint64_t chunk, struct rd *in)
{
	struct deliveries *open = &c->progress.open;
	int64_t shift = chunk_shift(c, *in);

	steps_take(CHUNK);
	while (rd_left(in) >= OPEN_BYTES) {
		uint64_t seq = chunk * CHUNK + rd_u8(in), number = rd_u64(in);
		int64_t at = later((int64_t)rd_u64(in), shift);
		uint32_t again = rd_u32(in), ticket = rd_u32(in), flags = rd_u8(in);
		uint64_t key = flags & OPEN_KEYED ? rd_u64(in) : 0;
		struct delivery *d;

		/* After damage or an interrupted rewrite a chunk may be newer or older than the cursor.
		 * Left in the store, such a delivery would be open again once the cursor has passed it. */
		if (seq >= c->progress.next_seq)
			consumer_changed(c, seq);
		if (number == 0 || seq >= c->progress.next_seq ||
		    (open->end > 0 && open->list[open->end - 1].seq >= seq))
			continue;
		d = must_have(deliveries_add(open, seq, number, at));
		deliveries_count(open, d, again);
		d->unseen = (flags & OPEN_UNSEEN) != 0;
		if (flags & OPEN_GIVEN_UP)
			deliveries_give_up(open, d);
		else if (ticket != 0)
			must(deliveries_restore(open, d, ticket));
		if (!deliveries_set_key(open, d, key, (flags & OPEN_BOOKMARK) != 0))
			consumer_changed(c, seq);
	}
	return (true);
}
