#include "config.h"

#include <sys/param.h>

#include <xxhash.h>

#include "natsd-js/api/api_fields.h"
#include "natsd-js/stream/message_get.h"

#define PURGES_KEY STR("purged-since-loss")
#define PURGES_BYTES UINT16_MAX /* the oldest give way */

static const struct json_field fields[] = { ALWAYS(message_get, UINT64, seq), ALWAYS(message_get, STR, last_by_subj),
	ALWAYS(message_get, STR, next_by_subj), ALWAYS(message_get, INT, batch), ALWAYS(message_get, INT, max_bytes),
	ALWAYS(message_get, TIME, start_time), ALWAYS(message_get, STRS, multi_last),
	ALWAYS(message_get, UINT64, up_to_seq), ALWAYS(message_get, TIME, up_to_time),
	ALWAYS(message_get, BOOL, no_hdr) };
const struct json_record message_get_record = JSON_RECORD("JSApiMsgGetRequest", fields);

/* ---- subjects that were purged after a loss: a list of last sequence u64, filter str16 ---- */

static struct rd
purges_of(struct stream *s)
{
	struct str value;

	return (stream_get(s, PURGES_KEY, &value) == RESULT_OK ? rd_of(value.p, value.n) : rd_of("", 0));
}

static bool
is_purged_since_loss(struct stream *s, struct filter filter)
{
	for (struct rd in = purges_of(s); rd_left(&in) > 0 && !in.short_;) {
		uint64_t last = rd_u64(&in);

		if (filter_covers(filter_parse(rd_str16(&in)), filter) && last >= stream_last_lost(s))
			return (true);
	}
	return (false);
}

static void
add_purge(struct buf *list, uint64_t last, struct str filter)
{
	size_t n = 8 + 2 + filter.n;
	uint8_t *p = buf_room(list, n);
	struct wr out;

	if (p == NULL)
		return;
	out = wr_of(p, n);
	wr_u64(&out, last);
	wr_str16(&out, filter);
	list->len += n;
}

enum result
message_track_purge(struct stream *s, struct filter filter, struct err *err)
{
	struct buf list = BUF_INIT(PURGES_BYTES);
	enum result r;

	if (stream_lost(s) == 0 || filter.exact || is_purged_since_loss(s, filter))
		return (RESULT_OK);
	add_purge(&list, stream_last_seq(s), filter.text);
	for (struct rd in = purges_of(s); rd_left(&in) > 0 && !in.short_;) {
		uint64_t last = rd_u64(&in);
		struct str earlier = rd_str16(&in);

		if (last >= stream_last_lost(s))
			add_purge(&list, last, earlier);
	}
	r = stream_put(s, PURGES_KEY, buf_str(&list), err);
	buf_free(&list);
	return (is_unfinished(r) ? r : RESULT_OK); /* without the note, reads only go on failing */
}

/* ---- removals that are not committed ---- */

static uint64_t
subject_bits(struct str subject)
{
	return (subject.n == 0 ? UINT64_MAX : UINT64_C(1) << XXH3_64bits(subject.p, subject.n) % 64);
}

void
message_track_removal(struct js_stream *s, uint64_t first, uint64_t last, struct str subject)
{
	struct fresh_gap *gap = &s->recent_removals[s->lane->open % 2];

	if (gap->commit != s->lane->open)
		*gap = (struct fresh_gap){ .commit = s->lane->open, .first = first };
	gap->first = MIN(gap->first, first);
	gap->last = MAX(gap->last, last);
	gap->subjects |= subject_bits(subject);
}

enum result
message_vouch_gap(const struct js_stream *s, struct filter filter, uint64_t first, uint64_t last, struct err *err)
{
	if (s->lane->failure == NULL || stream_is_replicated(s))
		return (RESULT_OK);
	for (const struct fresh_gap *gap = s->recent_removals; gap < s->recent_removals + 2; gap++)
		if (gap->commit > s->lane->durable && MAX(first, gap->first) <= MIN(last, gap->last) &&
		    (!filter_is_literal(filter) || (gap->subjects & subject_bits(filter.text)) != 0)) {
			(void)err_set(err, "%s", s->lane->failure);
			return (RESULT_ERROR);
		}
	return (RESULT_OK);
}

/* found: the sequence of the answer, or 0. */
static enum result
vouch_for_search(const struct js_stream *s, const struct message_get *g, uint64_t found, struct err *err)
{
	if (g->last_by_subj.n > 0)
		return (message_vouch_gap(s, filter_parse(g->last_by_subj), found + 1, UINT64_MAX, err));
	if (found != 0)
		return (message_vouch_gap(s, filter_parse(g->next_by_subj), g->seq, found - 1, err));
	return (message_vouch_gap(s, filter_parse(g->next_by_subj), g->seq,
	    g->next_by_subj.n == 0 && !g->start_time.said ? g->seq : UINT64_MAX, err));
}

/* ---- finding ---- */

static enum result
last_matching(struct stream *s, struct stream_filter *f, struct store_message *m, struct err *err)
{
	struct filter_state st = { .messages = 0 };
	enum result r = stream_filtered(f, 0, &st, err);

	if (r != RESULT_OK)
		return (r);
	if (stream_lost_among(s, FILTERS_ALL, st.last_seq, UINT64_MAX, err) != 0)
		return (RESULT_DAMAGED);
	return (st.messages == 0 ? RESULT_NONE : stream_load(s, st.last_seq, m, err));
}

static enum result
excuse_loss(struct stream *s, struct filter filter, enum result r)
{
	return (r == RESULT_DAMAGED && !stream_awaits_repair(s) && is_purged_since_loss(s, filter) ? RESULT_NONE : r);
}

enum result
message_last_on(struct stream *s, struct str subject, struct store_message *m, struct err *err)
{
	return (excuse_loss(s, filter_only(subject), stream_last(s, subject, UINT64_MAX, m, err)));
}

enum result
message_last(struct stream *s, struct request *rq, struct filter filter, struct store_message *m, struct err *err)
{
	struct stream_filter *f;
	enum result r;

	if (filter_is_literal(filter))
		return (message_last_on(s, filter.text, m, err));
	if (rq != NULL)
		return (excuse_loss(s, filter, last_matching(s, request_lookup(rq, FILTERS_OF(filter))->filter, m, err)));
	f = must_have(stream_filter_new(s, FILTERS_OF(filter)));
	STEPS_UNIT(r = last_matching(s, f, m, err));
	stream_filter_free(f);
	return (excuse_loss(s, filter, r));
}

static enum result
find(struct request *rq, const struct message_get *g, struct store_message *m, struct err *err)
{
	struct stream *s = rq->stream->stored;
	uint64_t from = g->seq;
	enum result r;

	if (g->last_by_subj.n > 0)
		return (message_last(s, rq, filter_parse(g->last_by_subj), m, err));
	if (g->next_by_subj.n == 0 && !g->start_time.said)
		return (stream_load(s, g->seq, m, err));
	if (g->start_time.said && (r = stream_at_time(s, json_when_ns(&g->start_time), &from, err)) != RESULT_OK)
		return (r);
	return (stream_next(request_lookup(rq, FILTERS_OF(filter_parse(g->next_by_subj)))->filter, from, m, err));
}

enum result
message_find(struct request *rq, const struct message_get *g, struct store_message *m, struct err *err)
{
	enum result r = STORE_TRY(find(rq, g, m, err));

	if (is_unfinished(r))
		request_yield_search(rq, r);
	if ((r == RESULT_OK || r == RESULT_NONE) && vouch_for_search(rq->stream, g, r == RESULT_OK ? m->seq : 0, err) != RESULT_OK)
		return (RESULT_ERROR);
	return (r == RESULT_OK ? message_vouch(rq->stream, m, err) : r);
}

uint64_t
message_first_matching(struct stream *stored, struct filter filter)
{
	struct stream_filter *f;
	struct store_message m;
	enum result r;
	struct err err;

	if (filter_is_any(filter))
		return (stream_first_seq(stored));
	f = must_have(stream_filter_new(stored, FILTERS_OF(filter)));
	r = STORE_TRY(stream_next(f, 0, &m, &err));
	stream_filter_free(f);
	if (r == RESULT_NONE)
		return (stream_last_seq(stored) + 1);
	return (r == RESULT_OK ? m.seq : stream_first_seq(stored));
}

struct lookup *
request_lookup(struct request *rq, struct filters filters)
{
	if (request_keep_lookup(rq)->filter == NULL && rq->stream != NULL)
		STEPS_UNIT(rq->lookup->filter = must_have(stream_filter_new(rq->stream->stored, filters)));
	return (rq->lookup);
}
