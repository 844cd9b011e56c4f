/*
 * The ids of a stream go to another copy of it.
 */
#include "config.h"

#include <sys/param.h>

#include "natsd-js/store/ids/stream_ids.h"

#define SLOTS_PER_STEP 8u

static_assert(STORE_ID_BYTES == IDS_ENTRY_BYTES, "an exported id is an entry of the log");

static enum result
export_page(struct stream *s, const struct id_part *p, const struct id_cursor *at, struct wr *out, struct err *err)
{
	struct id_entry page[IDS_PAGE_SLOTS];
	enum result result = stream_ids_page(s, p, (uint32_t)(at->slot / IDS_PAGE_SLOTS), page, err);

	for (struct id_entry *e = page; result == RESULT_OK && e < page + IDS_PAGE_SLOTS; e++)
		if (!ids_is_free(e) && ids_counts(s->ids, p, e) && e->seq > at->after && e->seq <= at->last) {
			e->time = MIN(e->time, p->last_time); /* see ids_set_clock */
			ids_entry_put(out, e);
		}
	steps_take(IDS_PAGE_SLOTS / SLOTS_PER_STEP);
	return (result);
}

/* Parts that are made after the first call have only later sequences, unless the log was read again. */
static enum result
export_parts(struct stream *s, struct id_cursor *at, struct wr *out, struct err *err)
{
	const struct ids *ids = s->ids;
	uint64_t end = ids->parts_dropped + ids->part_count;
	enum result result;

	if (at->end == 0 || at->end > end || at->part < ids->parts_dropped)
		*at = (struct id_cursor){ .after = at->after, .last = at->last, .part = ids->parts_dropped, .end = end };
	for (; at->part < at->end; at->part++, at->slot = 0) {
		const struct id_part *p = &ids->parts[at->part - ids->parts_dropped];

		for (; at->slot < p->size; at->slot += IDS_PAGE_SLOTS) {
			if (steps_spent() || (size_t)(out->end - out->at) < (size_t)IDS_PAGE_SLOTS * IDS_ENTRY_BYTES)
				return (store_unfinished(err));
			if ((result = export_page(s, p, at, out, err)) != RESULT_OK)
				return (result);
		}
	}
	return (RESULT_OK);
}

enum result
stream_ids_export(struct stream *s, struct id_cursor *at, struct wr *out, struct err *err)
{
	enum result result;

	disk_may_read(!s->store->options.in_memory);
	if (s->ids == NULL || s->ids->window == 0 || at->after >= at->last)
		return (RESULT_OK);
	if ((result = stream_ids_load_log(s, err)) == RESULT_OK && (result = export_parts(s, at, out, err)) == RESULT_DAMAGED)
		stream_ids_forget(s);
	return (result == RESULT_DAMAGED ? RESULT_AGAIN : result);
}

enum result
stream_id_import(struct stream *s, struct rd *in, struct err *err)
{
	struct id_entry e = ids_entry_get(in);
	enum result result;
	uint64_t known = 0;

	disk_may_read(!s->store->options.in_memory);
	steps_take(1);
	if (s->ids == NULL || s->ids->window == 0 || ids_is_free(&e) || e.seq > stream_last_seq(s) || e.time <= 0)
		return (RESULT_OK);
	if ((result = stream_ids_load_log(s, err)) == RESULT_OK && (result = stream_ids_find(s, &e, &known, err)) == RESULT_DAMAGED)
		stream_ids_forget(s);
	if (result == RESULT_NONE || (result == RESULT_OK && known < e.seq))
		return (stream_ids_record(s, &e, false, err));
	return (result == RESULT_DAMAGED ? RESULT_AGAIN : result);
}
