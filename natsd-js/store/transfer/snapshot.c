/*
 * Snapshots: what a stream held at one moment, while it goes on.
 */
#include "config.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "common/base/cursor.h"
#include "natsd-js/store/block/pin.h"
#include "natsd-js/store/change/small.h"
#include "natsd-js/store/ids/stream_ids.h"
#include "natsd-js/store/snapshot.h"
#include "natsd-js/store/transfer/format.h"

enum step { STEP_HEAD, STEP_SMALL, STEP_IDS, STEP_MESSAGES, STEP_END, STEP_DONE };

struct snapshot {
	struct pins pins;
	uint64_t id;
	struct snapshot_info info;
	enum step step;
	struct small **smalls;
	uint32_t small_count, small_at;
	struct id_list ids;
	uint32_t id_at;
	uint64_t seq; /* the next one to be said */
	uint64_t messages, bytes, lost, records; /* said so far */
	uint64_t offset;
	uint32_t link;
	struct buf part; /* a record that did not fit */
	size_t part_at;
	uint8_t *out; /* of the caller, while it reads */
	size_t room;
};

/* ---- its beginning and end ---- */

static bool
hold_small(void *arg, struct tree_node *node)
{
	struct small *m = (struct small *)node;
	struct snapshot *x = arg;

	x->smalls[x->small_count++] = small_share(m);
	return (true);
}

static int
hold_state(struct snapshot *x, struct stream *s)
{
	x->smalls = calloc(tree_count(&s->smalls->live) + 1, sizeof(struct small *));
	if (x->smalls == NULL)
		return (-1);
	(void)tree_each(&s->smalls->live, 0, hold_small, x);
	steps_take(x->small_count / 2);
	return (0);
}

static enum result
begin(struct stream *s, bool whole, struct snapshot **snapshot, struct err *err)
{
	enum result result;
	struct snapshot *x;

	if (stream_is_offline(s)) {
		err_set(err, "%s", s->fence);
		return (RESULT_ERROR);
	}
	x = calloc(1, sizeof(*x));
	if (x == NULL)
		return (store_no_memory(err));
	x->part = BUF_INIT(2 * (size_t)RECORD_MAX);
	x->info = (struct snapshot_info){ .messages = s->messages, .bytes = s->bytes,
		.last_seq = s->last_seq, .last_time = s->last_time };
	x->seq = 1;
	while (x->id == 0)
		if (getrandom(&x->id, sizeof(x->id), 0) != sizeof(x->id))
			x->id = 0;
	result = s->ids == NULL || !whole ? RESULT_OK : stream_ids_list(s, &x->ids, err);
	if (result != RESULT_OK) {
		snapshot_end(x);
		return (result);
	}
	if ((whole && hold_state(x, s) != 0) || pin_blocks(&x->pins, s) != 0) {
		snapshot_end(x);
		return (store_no_memory(err));
	}
	*snapshot = x;
	return (RESULT_OK);
}

enum result
snapshot_begin(struct stream *s, struct snapshot **snapshot, struct err *err)
{
	return (begin(s, true, snapshot, err));
}

enum result
snapshot_begin_messages(struct stream *s, struct snapshot **snapshot, struct err *err)
{
	return (begin(s, false, snapshot, err));
}

void
snapshot_info(const struct snapshot *x, struct snapshot_info *info)
{
	*info = x->info;
}

void
snapshot_end(struct snapshot *x)
{
	if (x == NULL)
		return;
	pins_free(&x->pins);
	for (; x->small_at < x->small_count; x->small_at++)
		small_drop(x->smalls[x->small_at]);
	free(x->smalls);
	id_list_free(&x->ids);
	buf_free(&x->part);
	free(x);
}

/* ---- its records ---- */

/* To the caller's bytes when it fits there. */
static enum result
put(struct snapshot *x, struct record *r, struct err *err)
{
	size_t n = record_length(r);
	uint8_t *p = n <= x->room ? x->out : buf_room(&x->part, n);

	if (n == 0 || p == NULL)
		return (store_no_memory(err));
	r->link = x->link;
	record_encode(p, snapshot_place(x->id, x->offset), r);
	x->link = (uint32_t)r->check;
	x->offset += n;
	x->records++;
	if (p == x->out) {
		x->out += n;
		x->room -= n;
	} else {
		x->part.len = n;
	}
	return (RESULT_OK);
}

static struct str
payload_of(const uint8_t *p, size_t n)
{
	return ((struct str){ .p = (const char *)p, .n = n });
}

static enum result
put_head(struct snapshot *x, struct err *err)
{
	struct stream *s = x->pins.stream;
	uint8_t payload[SNAPSHOT_HEAD_PAYLOAD];
	struct wr out = wr_of(payload, sizeof(payload));
	struct record r = { .type = RECORD_IDENTITY, .flags = SNAPSHOT_VERSION, .seq = x->id,
		.time = s->created, .subject = s->account, .headers = s->name,
		.payload = payload_of(payload, sizeof(payload)) };

	wr_u64(&out, x->info.last_seq);
	wr_u64(&out, (uint64_t)x->info.last_time);
	wr_u64(&out, x->info.messages);
	wr_u64(&out, x->info.bytes);
	return (put(x, &r, err));
}

static enum result
put_small(struct snapshot *x, struct err *err)
{
	struct small *m = x->smalls[x->small_at];
	struct record r = { .type = RECORD_SMALL, .subject = m->key, .payload = m->value };
	enum result result = put(x, &r, err);

	if (result != RESULT_OK)
		return (result);
	small_drop(m);
	x->small_at++;
	return (RESULT_OK);
}

static enum result
put_ids(struct snapshot *x, struct err *err)
{
	uint8_t payload[SNAPSHOT_IDS * IDS_ENTRY_BYTES];
	struct wr out = wr_of(payload, sizeof(payload));
	struct record r = { .type = RECORD_IDS };
	uint32_t at = x->id_at;
	enum result result;

	for (; at < x->ids.count && r.seq < SNAPSHOT_IDS; at++, r.seq++)
		ids_entry_put(&out, &x->ids.list[at]);
	r.payload = payload_of(payload, wr_len(&out));
	result = put(x, &r, err);
	x->id_at = result == RESULT_OK ? at : x->id_at;
	return (result);
}

static enum result
put_range(struct snapshot *x, uint64_t last, bool lost, struct err *err)
{
	struct record r = { .type = RECORD_REMOVED, .flags = lost ? SNAPSHOT_LOST : 0,
		.seq = x->seq, .time = (int64_t)last };
	enum result result = put(x, &r, err);

	if (result != RESULT_OK)
		return (result);
	x->lost += lost ? last - x->seq + 1 : 0;
	x->seq = last + 1;
	return (RESULT_OK);
}

/* From the next sequence on nothing is there up to `last`: as far as it is all lost, or all removed. */
static enum result
put_gap(struct snapshot *x, uint64_t last, struct err *err)
{
	const struct seqset *lost = &x->pins.stream->blocks->losses.seqs;

	for (size_t i = 0; i < lost->count; i++) {
		const struct seqrange *range = &lost->ranges[i];

		if (range->last < x->seq)
			continue;
		if (range->first <= x->seq)
			return (put_range(x, range->last < last ? range->last : last, true, err));
		if (range->first <= last)
			last = range->first - 1;
		break;
	}
	return (put_range(x, last, false, err));
}

static enum result
put_message(struct snapshot *x, struct block *b, struct err *err)
{
	struct record r;
	enum result result = block_read(b, x->seq, &r, err);

	if (result == RESULT_DAMAGED)
		return (put_range(x, x->seq, true, err));
	if (result != RESULT_OK)
		return (result);
	r.flags = 0; /* where it came from does not matter */
	result = put(x, &r, err);
	if (result != RESULT_OK)
		return (result);
	x->seq++;
	x->messages++;
	x->bytes += record_counts(&r);
	return (RESULT_OK);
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
		enum result result = block_know(p->block, err);

		if (result != RESULT_OK || (*seq = pinned_next(x, p)) != 0)
			return (result);
	}
	return (RESULT_OK);
}

static enum result
put_next(struct snapshot *x, struct err *err)
{
	uint64_t seq;
	enum result result = seek(x, &seq, err);

	if (result != RESULT_OK)
		return (result);
	if (seq == x->seq)
		return (put_message(x, x->pins.blocks[x->pins.block_at].block, err));
	return (put_gap(x, seq == 0 ? x->info.last_seq : seq - 1, err));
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
		err_set(err, "the stream was deleted");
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

static enum result
put_end(struct snapshot *x, struct err *err)
{
	uint8_t payload[SNAPSHOT_END_PAYLOAD];
	struct wr out = wr_of(payload, sizeof(payload));
	struct record r = { .type = RECORD_POINT, .seq = x->info.last_seq,
		.time = x->info.last_time, .payload = payload_of(payload, sizeof(payload)) };

	while (x->pins.block_at < x->pins.block_count)
		pins_pass(&x->pins);
	wr_u64(&out, x->messages);
	wr_u64(&out, x->bytes);
	wr_u64(&out, x->lost);
	wr_u64(&out, x->records);
	return (put(x, &r, err));
}

static bool
step_is_over(const struct snapshot *x)
{
	switch (x->step) {
	case STEP_SMALL:
		return (x->small_at == x->small_count);
	case STEP_IDS:
		return (x->id_at == x->ids.count);
	case STEP_MESSAGES:
		return (x->seq > x->info.last_seq);
	case STEP_HEAD:
	case STEP_END:
		return (false); /* one record each */
	case STEP_DONE:
		break;
	}
	return (false);
}

static enum result
step_put(struct snapshot *x, struct err *err)
{
	enum result result;

	switch (x->step) {
	case STEP_SMALL:
		return (put_small(x, err));
	case STEP_IDS:
		return (put_ids(x, err));
	case STEP_MESSAGES:
		return (put_next(x, err));
	case STEP_HEAD:
	case STEP_END:
		result = x->step == STEP_HEAD ? put_head(x, err) : put_end(x, err);
		x->step += result == RESULT_OK;
		return (result);
	case STEP_DONE:
		break;
	}
	return (RESULT_OK);
}

static void
part_take(struct snapshot *x)
{
	size_t n = x->part.len - x->part_at;

	n = n < x->room ? n : x->room;
	memcpy(x->out, x->part.data + x->part_at, n);
	x->out += n;
	x->room -= n;
	x->part_at += n;
	if (x->part_at == x->part.len)
		x->part.len = x->part_at = 0;
}

enum result
snapshot_read(struct snapshot *x, void *buf, size_t room, size_t *n, struct err *err)
{
	enum result result = RESULT_OK;

	assert(room > 0);
	x->out = buf;
	x->room = room;
	*n = 0;
	if (x->pins.stream == NULL) {
		err_set(err, "the stream was deleted, or its store closed");
		return (RESULT_NONE);
	}
	while (x->room > 0 && result == RESULT_OK) {
		if (x->part.len > 0) {
			part_take(x);
			continue;
		}
		while (step_is_over(x))
			x->step++;
		if (x->step == STEP_DONE)
			break;
		result = step_put(x, err);
		if (steps_spent() && x->room < room)
			break;
	}
	*n = room - x->room;
	/* What went wrong behind what is given out is said the next time. */
	return (*n > 0 ? RESULT_OK : result);
}
