/*
 * The receipts of dead letters, in the small state of their target under letters/<hash of the origin>;
 * natsd-js/store/FORMAT has the bytes.  They are committed with the letters.
 */
#include "config.h"

#include <stdio.h>

#include "common/base/num.h"
#include "common/json/pick.h"
#include "natsd-js/replica/letters.h"

#define KEY_PREFIX "letters/"

/* ---- origins ---- */

struct letter_origin *
receipts_find(const struct replica *r, struct str origin)
{
	return (name_list_find(&r->receipts->origins, origin));
}

struct letter_origin *
receipts_get(struct replica *r, struct str origin, uint64_t meta_index)
{
	struct letter_origin *o = receipts_find(r, origin);
	char *text;

	if (o != NULL)
		return (o);
	if (r->receipts->origins.count == 0)
		timer_advance(&r->stream->lane->timers, &r->receipts->sweep, r->stream->js->now + NS_PER_S);
	o = must_alloc(sizeof(*o) + origin.n);
	text = (char *)(o + 1);
	*o = (struct letter_origin){ .name = str_place(&text, origin), .meta_index = meta_index, .seqs = BUF_UNBOUNDED };
	must(name_list_add(&r->receipts->origins, o->name, o));
	return (o);
}

static void
origin_free(struct receipts *all, struct letter_origin *o)
{
	name_list_remove(&all->origins, o->name);
	buf_free(&o->seqs);
	free(o);
}

void
receipts_release(struct replica *r, struct letter_origin *o)
{
	if (o->seqs.len == 0 && o->ticket == 0 && !o->changed)
		origin_free(r->receipts, o);
}

static struct letter_origin *
origin_at(const struct replica *r, uint32_t i)
{
	return (r->receipts->origins.at[i].item);
}

void
receipts_void_tickets(struct replica *r)
{
	for (uint32_t i = r->receipts->origins.count; i-- > 0;) {
		struct letter_origin *o = origin_at(r, i);

		o->ticket = o->proposal = 0;
		receipts_release(r, o);
	}
}

void
receipts_free(struct replica *r)
{
	if (r->receipts == NULL)
		return;
	while (r->receipts->origins.count > 0)
		origin_free(r->receipts, name_list_last(&r->receipts->origins));
	timer_stop(&r->stream->lane->timers, &r->receipts->sweep);
	lane_clean(r->stream->lane, &r->receipts->dirty);
	free(r->receipts);
}

/* ---- in the store ---- */

static enum result
put(struct js_stream *s, const struct letter_origin *o)
{
	char key[sizeof(KEY_PREFIX) + NAME_SHORT], hash[NAME_SHORT];
	struct buf *value = &s->lane->scratch;
	struct wr out;

	name_hash(o->name, hash);
	(void)snprintf(key, sizeof(key), KEY_PREFIX "%s", hash);
	if (o->seqs.len == 0)
		return (js_stream_flush(s, str_of(key), STR_NONE));
	value->len = 0;
	out = must_append(value, 8 + 2 + o->name.n + o->seqs.len);
	wr_u64(&out, o->meta_index);
	wr_str16(&out, o->name);
	wr_bytes(&out, o->seqs.data, o->seqs.len);
	return (js_stream_flush(s, str_of(key), buf_str(value)));
}

static enum result
flush(struct dirty *d)
{
	struct replica *r = OWNER_OF(d, struct receipts, dirty)->replica;

	for (uint32_t i = r->receipts->origins.count; i-- > 0;) {
		struct letter_origin *o = origin_at(r, i);

		if (!o->changed)
			continue;
		if (put(r->stream, o) != RESULT_OK)
			return (WAIT_ROOM);
		o->changed = false;
		receipts_release(r, o);
	}
	return (RESULT_OK);
}

static void
track_change(struct replica *r, struct letter_origin *o)
{
	if (o->changed)
		return;
	o->changed = true;
	r->receipts->dirty.flush = flush;
	lane_dirty(r->stream->lane, &r->receipts->dirty, o->name.n + ROUND_LETTERS * sizeof(uint64_t) + STORE_CHANGE_BYTES);
}

static bool
load(void *replica, struct str key, struct str value)
{
	struct rd in = rd_of(value.p, value.n);
	uint64_t meta_index = rd_u64(&in);
	struct str origin = rd_str16(&in);

	(void)key;
	if (in.short_ || origin.n > ORIGIN_MAX || rd_left(&in) % sizeof(uint64_t) != 0)
		return (false);
	must(buf_add_str(&receipts_get(replica, origin, meta_index)->seqs, rd_bytes(&in, rd_left(&in))));
	return (true);
}

void
receipts_load(struct replica *r)
{
	STEPS_UNIT(js_stream_read_keys(r->stream, STR(KEY_PREFIX), load, r));
}

/* ---- from the log ---- */

struct str
receipt_encode(const struct letter_origin *o, uint64_t seq, char bytes[RECEIPT_MAX])
{
	struct wr out = wr_of(bytes, RECEIPT_MAX);

	wr_u64(&out, seq);
	wr_u64(&out, o->meta_index);
	wr_bytes(&out, o->name.p, o->name.n);
	return ((struct str){ bytes, wr_len(&out) });
}

static void
add(struct replica *r, struct str origin, uint64_t meta_index, uint64_t seq)
{
	struct letter_origin *o;
	struct wr out;

	if (origin.n == 0 || origin.n > ORIGIN_MAX)
		return;
	o = receipts_get(r, origin, meta_index);
	for (struct rd in = rd_of(o->seqs.data, o->seqs.len); rd_left(&in) > 0;)
		if (rd_u64(&in) == seq)
			return;
	out = must_append(&o->seqs, sizeof(seq));
	wr_u64(&out, seq);
	track_change(r, o);
}

void
receipts_add(struct replica *r, struct str receipt)
{
	struct rd in = rd_of(receipt.p, receipt.n);
	uint64_t seq = rd_u64(&in), meta_index = rd_u64(&in);

	add(r, rd_bytes(&in, rd_left(&in)), meta_index, seq);
}

void
receipts_forget(struct replica *r, struct str origin)
{
	struct letter_origin *o = receipts_find(r, origin);

	if (o == NULL || o->seqs.len == 0)
		return;
	o->seqs.len = 0;
	track_change(r, o);
}

/* ---- in snapshots ---- */

bool
receipts_exist(const struct replica *r)
{
	for (uint32_t i = 0; i < r->receipts->origins.count; i++)
		if (origin_at(r, i)->seqs.len > 0)
			return (true);
	return (false);
}

static void
write_origin(struct json_out *j, const struct letter_origin *o)
{
	json_object_begin(j);
	json_kstr(j, "origin", o->name);
	json_ku64(j, "meta_index", o->meta_index);
	json_key(j, "seqs");
	json_array_begin(j);
	for (struct rd in = rd_of(o->seqs.data, o->seqs.len); rd_left(&in) > 0;)
		json_u64(j, rd_u64(&in));
	json_array_end(j);
	json_object_end(j);
}

void
receipts_write(struct json_out *j, const struct replica *r)
{
	if (!receipts_exist(r))
		return;
	json_key(j, "letters");
	json_array_begin(j);
	for (uint32_t i = 0; i < r->receipts->origins.count; i++)
		if (origin_at(r, i)->seqs.len > 0)
			write_origin(j, origin_at(r, i));
	json_array_end(j);
}

static void
read_origin(struct replica *r, struct json_value object)
{
	struct json_value seqs = pick(object, "seqs"), v;
	uint64_t meta_index = pick_u64(object, "meta_index"), seq;
	struct arena memory = ARENA_INIT;
	struct str origin = pick_str(object, "origin", &memory);

	for (size_t at = 0; pick_next(seqs, &at, &v);)
		if (num_parse_u64(v.text, 1, UINT64_MAX, &seq) == 0)
			add(r, origin, meta_index, seq);
	arena_free(&memory);
}

void
receipts_read(struct replica *r, struct json_value note)
{
	struct json_value list = pick(note, "letters"), v;

	for (uint32_t i = 0; i < r->receipts->origins.count; i++)
		receipts_forget(r, origin_at(r, i)->name);
	for (size_t at = 0; pick_next(list, &at, &v);)
		read_origin(r, v);
}
