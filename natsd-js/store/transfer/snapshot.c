/*
 * Snapshots: what a stream held at one moment, while it goes on.
 */
#include "config.h"

#include <stdlib.h>

#include "natsd-js/store/block/pin.h"
#include "natsd-js/store/snapshot.h"

struct snapshot {
	struct pins pins;
	uint64_t seq; /* the next one to be read */
};

enum result
snapshot_begin(struct stream *s, struct snapshot **snapshot, struct err *err)
{
	struct snapshot *x;

	if (stream_is_offline(s)) {
		err_set(err, "%s", s->fence);
		return (RESULT_ERROR);
	}
	if ((x = calloc(1, sizeof(*x))) == NULL || pin_blocks(&x->pins, s) != 0) {
		snapshot_end(x);
		return (store_no_memory(err));
	}
	x->seq = 1;
	*snapshot = x;
	return (RESULT_OK);
}

void
snapshot_end(struct snapshot *x)
{
	if (x != NULL)
		pins_free(&x->pins);
	free(x);
}

/* The next sequence of the block that was there at the moment; 0: none. */
static uint64_t
pinned_next(const struct snapshot *x, const struct pinned *p)
{
	struct block view = { .first = p->first, .last = p->last, .dead = p->block->dead,
		.dead_words = p->block->dead_words };
	uint32_t number;

	if (p->dead != NULL) {
		view.dead = p->dead;
		view.dead_words = pinned_words(p);
	}
	if (x->seq > p->last)
		return (0);
	number = block_live_next(&view, x->seq > p->first ? (uint32_t)(x->seq - p->first) : 0);
	return (number == INDEX_NONE ? 0 : p->first + number);
}

/* Moves to the block of the next message; *seq is 0 behind the last one. */
static enum result
seek(struct snapshot *x, uint64_t *seq, struct err *err)
{
	for (*seq = 0; x->pins.block_at < x->pins.block_count; pins_pass(&x->pins)) {
		struct pinned *p = &x->pins.blocks[x->pins.block_at];
		enum result result = block_need_removals(p->block, err);

		if (result != RESULT_OK || (*seq = pinned_next(x, p)) != 0)
			return (result);
	}
	return (RESULT_OK);
}

/* A backup must not lack what another copy still has. */
static bool
is_spoilt(struct snapshot *x, uint64_t damaged, struct err *err)
{
	struct stream *s = x->pins.stream;
	struct store_message m;

	if (s->blocks->losses.outlook == LOSSES_FINAL || (damaged == 0 && !stream_awaits_repair(s)))
		return (false);
	if (damaged != 0)
		(void)stream_load(s, damaged, &m, NULL); /* which records the loss */
	err_set(err, "this replica has lost messages, and is about to be repaired");
	return (true);
}

enum result
snapshot_next(struct snapshot *x, struct store_message *m, struct err *err)
{
	enum result result;
	struct record r;
	uint64_t seq;

	if (x->pins.stream == NULL) {
		err_set(err, "%s", x->pins.end_reason);
		return (RESULT_ERROR);
	}
	do {
		if (seek(x, &seq, err) != RESULT_OK || is_spoilt(x, 0, err))
			return (RESULT_ERROR);
		if (seq == 0)
			return (RESULT_NONE);
		result = block_read(x->pins.blocks[x->pins.block_at].block, seq, &r, err);
		if (result == RESULT_DAMAGED && is_spoilt(x, seq, err))
			result = RESULT_ERROR;
		x->seq = seq + (result != RESULT_ERROR);
	} while (result == RESULT_DAMAGED);
	if (result != RESULT_OK)
		return (RESULT_ERROR);
	*m = (struct store_message){ .seq = r.seq, .time = r.time, .expires = r.expires,
		.subject = r.subject, .headers = r.headers, .payload = r.payload };
	return (RESULT_OK);
}
