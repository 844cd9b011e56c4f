/*
 * The messages of a stream by sequence: their sizes, and reading them.
 */
#include "config.h"

#include <assert.h>
#include <inttypes.h>

#include "natsd-js/store/block/block.h"

/* The size of a message as nats-server counts it: subject, headers and payload, plus a 22-byte
 * record header, an 8-byte checksum and, if there are headers, 4 bytes for their length. */
uint64_t
store_message_bytes(const struct store_message *m)
{
	return (30 + m->subject.n + (m->headers.n > 0 ? 4 + m->headers.n : 0) + m->payload.n);
}

uint64_t
stream_message_size(const struct stream *s, const struct store_message *m)
{
	if (s->store->options.in_memory)
		return (16 + m->subject.n + m->headers.n + m->payload.n);
	return (store_message_bytes(m));
}

uint64_t
stream_record_size(const struct stream *s, const struct record *r)
{
	struct store_message m = { .subject = r->subject, .headers = r->headers, .payload = r->payload };

	return (stream_message_size(s, &m));
}

enum result
stream_live_next(struct stream *s, uint64_t seq, uint64_t *found, struct err *err)
{
	*found = 0;
	for (uint32_t i = block_find_index(s, seq); i < s->blocks->count; i++) {
		struct block *b = s->blocks->list[i];
		uint32_t number = seq > b->first ? (uint32_t)(seq - b->first) : 0;

		if (b->live == 0)
			continue;
		if (block_need_removals(b, err) != RESULT_OK)
			return (RESULT_ERROR);
		number = block_live_next(b, number < b->head ? b->head : number);
		if (number != INDEX_NONE) {
			*found = b->first + number;
			return (RESULT_OK);
		}
	}
	return (stream_ready(s, err));
}

uint64_t
stream_first_live(const struct stream *s)
{
	for (uint32_t i = 0; i < s->blocks->count; i++) {
		struct block *b = s->blocks->list[i];
		uint32_t number;

		if (b->live == 0)
			continue;
		if (block_need_removals_in_time(b) != RESULT_OK)
			return (b->first + b->head);
		if (b->live == 0)
			continue;
		number = block_live_next(b, b->head);
		assert(number != INDEX_NONE);
		b->head = number;
		return (b->first + number);
	}
	return (s->last_seq + 1);
}

uint64_t
stream_first_held(const struct stream *s)
{
	uint64_t live = stream_first_live(s), lost = stream_lost_after(s, 0);

	return (lost != 0 && lost < live ? lost : live);
}

uint64_t
stream_first_seq(const struct stream *s)
{
	return (s->blocks->losses.outlook == LOSSES_AWAIT_REPAIR ? stream_first_held(s) : stream_first_live(s));
}

/* Reads a message that has not been removed.  If its record is damaged, reports that and marks the
 * message as lost. */
static enum result
read_live(struct block *b, uint64_t seq, struct record *r, struct err *err)
{
	enum result result = block_read(b, seq, r, err);

	if (result != RESULT_DAMAGED)
		return (result);
	store_report(b->stream->store, true, "stream %016" PRIx64 ": sequence %" PRIu64 " is lost",
	    b->stream->uid, seq);
	block_lost(b, seq);
	return (result);
}

enum result
stream_load(struct stream *s, uint64_t seq, struct store_message *m, struct err *err)
{
	enum result result;
	struct record r;
	struct block *b;

	s->blocks->hint = block_find_index(s, seq);
	b = block_find(s, seq);
	result = b == NULL ? stream_ready(s, err) : block_need_removals(b, err);
	if (result == RESULT_OK && (b == NULL || block_dead(b, (uint32_t)(seq - b->first))))
		result = RESULT_NONE;
	else if (result == RESULT_OK)
		result = read_live(b, seq, &r, err);
	if (result == RESULT_NONE && stream_lost_among(s, FILTERS_ALL, seq, seq, err) != 0)
		return (RESULT_DAMAGED);
	/* A message recorded as lost is readable again if an operator has restored its file. */
	if (result == RESULT_OK && s->blocks->losses.seqs.size > 0)
		losses_forget(s, seq, seq);
	if (result == RESULT_OK)
		*m = (struct store_message){ .seq = r.seq, .time = r.time,
			.expires = r.expires, .subject = r.subject, .headers = r.headers, .payload = r.payload };
	return (result);
}

enum result
stream_load_surviving(struct stream *s, uint64_t seq, struct store_message *m, struct err *err)
{
	enum result result = stream_load(s, seq, m, err);

	return (result == RESULT_DAMAGED && !stream_awaits_repair(s) ? RESULT_NONE : result);
}

static enum result
next_live_run(struct stream *s, uint64_t seq, uint64_t *first, uint64_t *last, struct err *err)
{
	enum result result = stream_ready(s, err);

	for (uint32_t i = block_find_index(s, seq); result == RESULT_OK && i < s->blocks->count; i++) {
		struct block *b = s->blocks->list[i];
		uint32_t number = seq > b->first ? (uint32_t)(seq - b->first) : 0;
		bool whole = b->live == block_numbers(b);

		if (b->live == 0 || (!whole && ((result = block_need_removals(b, err)) != RESULT_OK ||
		    (number = block_live_next(b, number)) == INDEX_NONE)))
			continue;
		*first = b->first + number;
		while (!whole && number + 1 < block_numbers(b) && !block_dead(b, number + 1))
			number++;
		steps_take(1 + (b->first + number - *first) / 64);
		*last = whole ? b->last : b->first + number;
		return (RESULT_OK);
	}
	return (result == RESULT_OK ? RESULT_NONE : result);
}

enum result
stream_next_run(struct stream *s, uint64_t seq, uint64_t *first, uint64_t *last, struct err *err)
{
	enum result result = next_live_run(s, seq, first, last, err);
	uint64_t lost = s->blocks->losses.outlook != LOSSES_FINAL ? seqset_next(&s->blocks->losses.seqs, seq) : 0;

	if (lost == 0 || (result == RESULT_OK ? *first <= lost : result != RESULT_NONE))
		return (result);
	*first = lost;
	*last = stream_lost_run_end(s, lost);
	return (RESULT_OK);
}
