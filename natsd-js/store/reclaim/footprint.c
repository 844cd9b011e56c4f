/*
 * What a stream really takes of its disk, which for small messages is far more than nats-server counts.
 */
#include "config.h"

#include <sys/param.h>

#include "natsd-js/store/block/block.h"
#include "natsd-js/store/ids/stream_ids.h"
#include "natsd-js/store/subject/stream_sums.h"

#define MESSAGE_OVERHEAD_MAX 40u /* beyond that, a block's bytes are those of removed messages */

static uint64_t
live_bytes(const struct block *b)
{
	return (MIN(b->len, b->bytes + (uint64_t)b->live * MESSAGE_OVERHEAD_MAX));
}

static uint64_t
ids_bytes(const struct ids *ids)
{
	uint64_t bytes = ((uint64_t)ids->fresh.count + ids->flight.count) * IDS_ENTRY_BYTES;

	for (uint32_t i = 0; i < ids->file_count; i++)
		bytes += ids->files[i].bytes;
	for (uint32_t i = 0; i < ids->part_count; i++)
		bytes += ids->parts[i].file != 0 ? (uint64_t)ids->parts[i].size * IDS_ENTRY_BYTES : 0;
	return (bytes);
}

uint64_t
stream_real_bytes(const struct stream *s)
{
	const struct subject_cache *c = s->store->subjects;
	uint64_t bytes = s->ids == NULL ? 0 : ids_bytes(s->ids);

	if (c->index != NULL && !c->renewing)
		bytes += sums_stream_bytes(c->index, s->uid);
	steps_take(1 + s->blocks->count / 16);
	for (uint32_t i = 0; i < s->blocks->count && !stream_packed(s); i++)
		bytes += live_bytes(s->blocks->list[i]);
	return (bytes);
}

/* Stops at a message that cannot be read. */
static uint64_t
end_within(struct block *b, uint64_t bytes)
{
	uint64_t counted = (uint64_t)((double)bytes * (double)b->bytes / (double)live_bytes(b)), seq = b->first, next;
	struct stream *s = b->stream;
	struct store_message m;

	while (counted > 0 && stream_live_next(s, seq, &next, NULL) == RESULT_OK && next != 0 && next < s->last_seq &&
	    stream_load(s, next, &m, NULL) == RESULT_OK) {
		counted -= MIN(counted, stream_counts(s, &m));
		seq = next + 1;
	}
	return (seq);
}

uint64_t
stream_oldest_end(struct stream *s, uint64_t bytes)
{
	uint64_t end;
	uint32_t i = 0;

	if (s->messages == 0)
		return (0);
	for (; i + 1 < s->blocks->count && live_bytes(s->blocks->list[i]) <= bytes; i++)
		bytes -= live_bytes(s->blocks->list[i]);
	STEPS_UNIT(end = s->blocks->list[i]->live == 0 ? s->blocks->list[i]->first : end_within(s->blocks->list[i], bytes));
	return (MIN(end, s->last_seq));
}
