#include "config.h"

#include "common/base/must.h"
#include "common/base/steps.h"
#include "common/json/pick.h"
#include "natsd-js/cluster/listing.h"

#define BYTES_PER_STEP 32u /* of checking JSON */

/* ---- checking: these return false if it is no JSON ---- */

static bool
take_sign(struct meta_listing *l, char sign)
{
	return (json_in_take_sign(buf_str(&l->text), &l->at, sign));
}

static bool
take_value(struct meta_listing *l, struct str *value)
{
	char why[JSON_IN_WHY];

	if (json_in_take(buf_str(&l->text), &l->at, value, why) != 1)
		return (false);
	steps_take(1 + value->n / BYTES_PER_STEP);
	return (true);
}

/* Whether the array or object at hand begins here.  *span then starts at its bracket. */
static bool
enter(struct meta_listing *l, char bracket, struct str *span)
{
	if (!take_sign(l, bracket))
		return (false);
	span->p = buf_str(&l->text).p + l->at - 1;
	l->continues = false;
	l->stage++;
	return (true);
}

/* Likewise, whether it ends. */
static bool
leave(struct meta_listing *l, char bracket, struct str *span)
{
	if (!take_sign(l, bracket))
		return (false);
	span->n = (size_t)(buf_str(&l->text).p + l->at - span->p);
	l->continues = true;
	l->stage--;
	return (true);
}

static bool
take_comma(struct meta_listing *l)
{
	bool first = !l->continues;

	l->continues = true;
	return (first || take_sign(l, ','));
}

static bool
check_in_streams(struct meta_listing *l)
{
	char why[JSON_IN_WHY];
	struct str value;

	if (take_sign(l, ']')) {
		l->stage = LISTING_CHECKED;
		return (json_in_take(buf_str(&l->text), &l->at, &value, why) == 0);
	}
	l->stream.consumers = STR_NONE;
	return (take_comma(l) && (enter(l, '{', &l->stream.object) || take_value(l, &value)));
}

static bool
check_in_stream(struct meta_listing *l)
{
	struct str key, value;

	if (leave(l, '}', &l->stream.object)) {
		must(buf_add(&l->streams, &l->stream, sizeof(l->stream)));
		return (true);
	}
	if (!take_comma(l) || !take_value(l, &key) || key.p[0] != '"' || !take_sign(l, ':'))
		return (false);
	return ((l->stream.consumers.n == 0 && json_in_key_is(key, "consumers") && enter(l, '[', &l->stream.consumers)) ||
	    take_value(l, &value));
}

static bool
check_in_consumers(struct meta_listing *l)
{
	struct str value;

	return (leave(l, ']', &l->stream.consumers) || (take_comma(l) && take_value(l, &value)));
}

static bool
unpack(struct meta_listing *l, struct str snapshot)
{
	size_t before = l->unpacked.written;
	struct err err;
	int more = s2_decode_part(&l->text, snapshot, &l->unpacked, &err);

	steps_take_bytes(4 * (l->unpacked.written - before));
	return (more > 0 || (more == 0 && enter(l, '[', &(struct str){ .n = 0 })));
}

enum result
listing_check(struct meta_listing *l, struct str snapshot)
{
	if (l->stage == LISTING_NEW) {
		l->text = l->streams = BUF_UNBOUNDED;
		l->stage = snapshot.n == 0 ? LISTING_CHECKED : LISTING_PACKED;
	}
	while (l->stage != LISTING_CHECKED) {
		if (!(l->stage == LISTING_PACKED ? unpack(l, snapshot) : l->stage == LISTING_STREAMS ? check_in_streams(l) :
		    l->stage == LISTING_STREAM ? check_in_stream(l) : check_in_consumers(l)))
			return (RESULT_ERROR);
		if (l->stage != LISTING_CHECKED && steps_spent())
			return (RESULT_AGAIN);
	}
	return (RESULT_OK);
}

/* ---- reading ---- */

/* From a copy without its consumers, which each search for an absent member would otherwise cross. */
static struct assignment *
read_stream(const struct listed_stream *s)
{
	struct buf rest = BUF_UNBOUNDED;
	struct assignment *as;
	size_t before, behind;

	if (s->consumers.n == 0)
		return (assignment_read((struct json_value){ JSON_OBJECT, s->object }, NULL));
	before = (size_t)(s->consumers.p - s->object.p);
	behind = before + s->consumers.n;
	must(buf_add(&rest, s->object.p, before) || buf_add_str(&rest, STR("null")) ||
	    buf_add(&rest, s->object.p + behind, s->object.n - behind));
	as = assignment_read((struct json_value){ JSON_OBJECT, buf_str(&rest) }, NULL);
	buf_free(&rest);
	return (as);
}

bool
listing_next_stream(struct meta_listing *l, struct assignment **as)
{
	if (l->stream_at == l->streams.len)
		return (false);
	memcpy(&l->stream, l->streams.data + l->stream_at, sizeof(l->stream));
	l->stream_at += sizeof(l->stream);
	l->consumer_at = 0;
	steps_take(1);
	*as = read_stream(&l->stream);
	return (true);
}

bool
listing_next_consumer(struct meta_listing *l, const struct assignment *stream, struct assignment **as)
{
	struct json_value v;

	if (l->stream.consumers.n == 0 ||
	    !pick_next((struct json_value){ JSON_ARRAY, l->stream.consumers }, &l->consumer_at, &v))
		return (false);
	steps_take(1);
	if ((*as = assignment_read(v, &stream->stream)) != NULL) {
		(*as)->account = must_copy(&(*as)->memory, stream->account);
		(*as)->stream = must_copy(&(*as)->memory, stream->stream);
	}
	return (true);
}

void
listing_free(struct meta_listing *l)
{
	buf_free(&l->text);
	buf_free(&l->streams);
	*l = (struct meta_listing){ .stage = LISTING_NEW };
}
