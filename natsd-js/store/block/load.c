/*
 * What a block holds: which of its messages live, and where they are.  It is found out when somebody asks, from
 * what the block says of itself, or else from all of its records.
 */
#include "config.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/cursor.h"
#include "natsd-js/store/block/block.h"

/* ---- what a block that was found holds ---- */

struct knowing {
	struct block *b;
	struct block fresh; /* its dead and steps, until they are complete */
	uint64_t *there;    /* a bit a number: a message verifies */
	uint64_t bytes;
};

static int
know_record(void *arg, const struct record *r, uint32_t offset)
{
	struct knowing *k = arg;
	struct block *b = k->b;
	uint32_t number;

	if (r->type == RECORD_WITHIN)
		return (block_kill_pairs(&k->fresh,
		    &(struct rd){ .at = (const uint8_t *)r->payload.p,
			.end = (const uint8_t *)r->payload.p + r->payload.n }));
	if (r->type != RECORD_MESSAGE || r->seq < b->first || r->seq > b->last)
		return (0);
	number = (uint32_t)(r->seq - b->first);
	if (block_reserve(&k->fresh, number) != 0)
		return (-1);
	if (k->fresh.steps[number / BLOCK_STEP] == 0)
		k->fresh.steps[number / BLOCK_STEP] = offset;
	k->there[number / 64] |= UINT64_C(1) << number % 64;
	return (0);
}

/* What neither lives nor was removed is lost. */
static void
know_lost(struct knowing *k)
{
	struct block *b = k->b;
	uint32_t numbers = block_numbers(b);
	uint64_t from = 0;

	for (uint32_t i = 0; i <= numbers; i++) {
		bool lost = i < numbers && !block_dead(b, i) &&
		    (k->there[i / 64] >> i % 64 & 1) == 0;

		if (lost && from == 0)
			from = b->first + i;
		if (lost)
			block_lost(b, b->first + i);
		if (!lost && from != 0) {
			store_report(b->stream->store, true, "stream %016" PRIx64
			    ": sequences %" PRIu64 " to %" PRIu64 " are lost", b->stream->uid,
			    from, b->first + i - 1);
			from = 0;
		}
	}
}

static void
know_take(struct knowing *k, unsigned gaps, bool all)
{
	struct block *b = k->b;
	uint64_t live, said = b->live;

	free(b->dead);
	free(b->steps);
	b->dead = k->fresh.dead;
	b->dead_words = k->fresh.dead_words;
	b->steps = k->fresh.steps;
	b->steps_room = k->fresh.steps_room;
	b->detail = BLOCK_PLACES_KNOWN;
	b->stream->store->blocks->table_loads++;
	block_clip(b);
	if (gaps > 0)
		store_report(b->stream->store, false,
		    "stream %016" PRIx64 ": block %08x has %u runs of bytes that do not verify",
		    b->stream->uid, b->number, gaps);
	live = block_numbers(b);
	for (uint32_t w = 0; w < b->dead_words; w++)
		live -= (uint64_t)__builtin_popcountll(b->dead[w]);
	/* The summary counts what its point knew: removals are in the file before it says so. */
	if (!b->ghost)
		stream_recounted(b->stream, b->stream->messages + live - b->live, b->stream->bytes);
	b->live = (uint32_t)live;
	if (all) /* of it was looked at */
		know_lost(k);
	if (gaps > 0 && b->live > said && !b->ghost) {
		losses_add_removals(b->stream);
		b->stream->store->blocks->on_loss(b->stream, b->first);
		stream_void_filters(b->stream);
	}
}

/* ---- what it says of itself ---- */

struct saying {
	struct block *b;
	struct block fresh; /* dead and steps */
	struct contents *contents;
};

static int
say_steps(struct saying *x)
{
	uint32_t numbers = block_numbers(x->b);

	if (block_fit_steps(&x->fresh) != 0)
		return (-1);
	for (uint32_t i = 0; i <= numbers / BLOCK_STEP; i++)
		x->fresh.steps[i] = contents_step(x->contents, i);
	return (x->contents->bad ? -1 : 0);
}

static int
say_pairs(struct saying *x)
{
	uint32_t first, count;
	uint8_t pair[8];
	struct wr out;
	struct rd in;

	if (block_fit_dead(&x->fresh) != 0)
		return (-1);
	for (uint32_t i = 0; i < x->contents->pairs; i++) {
		contents_pair(x->contents, i, &first, &count);
		out = wr_of(pair, sizeof(pair));
		wr_u32(&out, first);
		wr_u32(&out, count);
		in = rd_of(pair, sizeof(pair));
		if (x->contents->bad || block_kill_pairs(&x->fresh, &in) != 0)
			return (-1);
	}
	return (0);
}

/* What was removed since: from offset on there are whole records only. */
static int
say_since(struct saying *x, uint32_t from)
{
	struct block *b = x->b;
	struct record_bytes p = { .uid = b->stream->uid, .file = RECORD_IN_BLOCK,
		.number = b->number, .base = from, .n = b->synced - from };
	uint8_t *data = p.n == 0 ? NULL : malloc(p.n);
	size_t at = 0, next = 0;
	struct record r;
	struct rd in;
	int bad = 0;

	if (p.n == 0)
		return (0);
	p.data = data;
	if (data == NULL || block_file_read(b, data, p.n, from) != 0)
		bad = -1;
	while (bad == 0 && next < p.n) {
		at = record_find(&p, next, &r);
		if (at != next) {
			bad = -1;
		} else if (r.type == RECORD_WITHIN) {
			in = rd_of(r.payload.p, r.payload.n);
			bad = block_kill_pairs(&x->fresh, &in);
		}
		next = at + record_padded(r.bytes);
	}
	free(data);
	return (bad);
}

/* Its contents and what was removed since; -1: not to be used. */
static int
say_load(struct saying *x)
{
	uint32_t next;

	x->contents = contents_read(x->b, &next);
	if (x->contents == NULL || (!block_is_placed(x->b) && say_steps(x) != 0))
		return (-1);
	return (!block_is_known(x->b) && (say_pairs(x) != 0 || say_since(x, next) != 0) ? -1 : 0);
}

/* Where its messages are, of a block of which the rest is known. */
static void
places_take(struct block *b, struct block *fresh)
{
	free(b->steps);
	b->steps = fresh->steps;
	b->steps_room = fresh->steps_room;
	if (b->detail == BLOCK_DEAD_KNOWN)
		b->detail = BLOCK_PLACES_KNOWN;
	b->stream->store->blocks->table_loads++;
}

static struct contents *
contents_load(struct block *b)
{
	struct saying x = { .b = b };

	if (b->contents == NULL && (b->contents_at == 0 || b->contents_at >= b->synced ||
	    block_numbers(b) == 0))
		return (NULL);
	x.fresh = (struct block){ .stream = b->stream, .first = b->first, .last = b->last };
	if (b->contents != NULL || say_load(&x) != 0) {
		free(x.contents);
		free(x.fresh.dead);
		free(x.fresh.steps);
		if (bounded_reads_are_late())
			return (NULL);
		free(b->contents);
		b->contents = NULL;
		b->contents_at = 0; /* as good as none */
		b->changed = true;
		return (NULL);
	}
	b->contents = x.contents;
	if (!block_is_known(b)) {
		struct knowing k = { .b = b, .fresh = x.fresh };

		know_take(&k, 0, false);
	} else if (!block_is_placed(b)) {
		places_take(b, &x.fresh);
	}
	return (b->contents);
}

struct contents *
block_contents(struct block *b)
{
	struct steps_held held;
	struct contents *c = b->contents;

	if (c != NULL && c->late && !bounded_reads_are_late())
		c->bad = c->late = false;
	if (c != NULL ? !c->bad : b->contents_at == 0)
		return (c);
	held = steps_hold();
	c = contents_load(b);
	steps_release(held);
	return (c);
}

/* What the state file says of the dead is all of them: they are no more than it has room for. */
static bool
dead_are_said(const struct block *b)
{
	uint64_t live = block_numbers(b);

	for (uint32_t w = 0; w < b->dead_words; w++)
		live -= (uint64_t)__builtin_popcountll(b->dead[w]);
	return (live == b->live);
}

enum result
block_load_removals(struct block *b, struct err *err)
{
	struct knowing k = { .b = b };
	enum result result;
	unsigned gaps;

	if (dead_are_said(b))
		b->detail = BLOCK_DEAD_KNOWN;
	if (block_is_known(b) || block_contents(b) != NULL)
		return (RESULT_OK);
	k.fresh = (struct block){ .stream = b->stream, .first = b->first, .last = b->last };
	k.there = calloc(block_numbers(b) / 64 + 1, sizeof(*k.there));
	if (k.there == NULL || block_fit_dead(&k.fresh) != 0 || block_fit_steps(&k.fresh) != 0) {
		result = store_no_memory(err);
		gaps = 0;
	} else {
		for (uint32_t w = 0; w < b->dead_words && w < k.fresh.dead_words; w++)
			k.fresh.dead[w] = b->dead[w];
		result = block_scan(b, know_record, &k, &gaps, err);
	}
	if (result == RESULT_OK) {
		know_take(&k, gaps, true);
	} else {
		free(k.fresh.dead);
		free(k.fresh.steps);
	}
	free(k.there);
	return (result);
}

enum result
block_need_removals_in_time(struct block *b)
{
	const struct store *store = b->stream->store;

	b->used = true;
	if (block_is_known(b))
		return (RESULT_OK);
	if (store->replaying || store->options.read_only)
		return (block_need_removals(b, NULL));
	return (STORE_TRY(block_need_removals(b, NULL)));
}

static int
step_record(void *arg, const struct record *r, uint32_t offset)
{
	struct block *fresh = arg;
	uint32_t number;

	if (r->type != RECORD_MESSAGE || r->seq < fresh->first || r->seq > fresh->last)
		return (0);
	number = (uint32_t)(r->seq - fresh->first);
	if (fresh->steps[number / BLOCK_STEP] == 0)
		fresh->steps[number / BLOCK_STEP] = offset;
	return (0);
}

enum result
block_steps(struct block *b, struct err *err)
{
	struct block fresh = { .stream = b->stream, .first = b->first, .last = b->last };
	enum result result;

	if (block_is_placed(b) || (block_contents(b) != NULL && block_is_placed(b)))
		return (RESULT_OK);
	if (block_fit_steps(&fresh) != 0)
		return (store_no_memory(err));
	result = block_scan(b, step_record, &fresh, NULL, err);
	if (result == RESULT_OK)
		places_take(b, &fresh);
	else
		free(fresh.steps);
	return (result);
}

/* ---- is it all there ---- */

static int
verify_record(void *arg, const struct record *r, uint32_t offset)
{
	struct knowing *k = arg;
	struct block *b = k->b;

	(void)offset;
	if (r->type == RECORD_MESSAGE && r->seq >= b->first && r->seq <= b->last)
		k->there[(r->seq - b->first) / 64] |= UINT64_C(1) << (r->seq - b->first) % 64;
	return (0);
}

enum result
block_verify(struct block *b, struct err *err)
{
	struct knowing k = { .b = b };
	enum result result = block_need_removals(b, err);

	if (result != RESULT_OK)
		return (result);
	k.there = calloc(block_numbers(b) / 64 + 1, sizeof(*k.there));
	if (k.there == NULL)
		return (store_no_memory(err));
	result = block_scan(b, verify_record, &k, NULL, err);
	if (result == RESULT_OK)
		know_lost(&k);
	free(k.there);
	return (result);
}
