#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/base/num.h"
#include "common/base/steps.h"
#include "common/base/varint.h"
#include "common/json/json_in.h"
#include "common/json/json_when.h"
#include "natsd-js/archive/saved_consumer.h"

#define STATE_MAGIC 22u
#define STATE_VERSION 2u
#define SEQ_MAX ((uint64_t)INT64_MAX)

struct saved_consumer *
saved_consumer_new(struct str name)
{
	struct saved_consumer *c = calloc(1, sizeof(*c) + name.n);

	if (c != NULL)
		c->name = (struct str){ .p = memcpy(c + 1, name.p, name.n), .n = name.n };
	return (c);
}

void
saved_consumer_free(struct saved_consumer *c)
{
	if (c == NULL)
		return;
	consumer_config_free(c->config);
	free(c->state.list);
	free(c);
}

/* ---- deliveries ---- */

int
saved_state_add(struct saved_state *s, const struct saved_delivery *d)
{
	if (ARRAY_RESERVE(s->list, s->room, s->count + 1) != 0)
		return (-1);
	s->list[s->count++] = *d;
	return (0);
}

static int
by_sequence(const void *a, const void *b)
{
	const struct saved_delivery *x = a, *y = b;

	if (x->stream_seq != y->stream_seq)
		return (x->stream_seq < y->stream_seq ? -1 : 1);
	return (y->pending - x->pending);
}

static int
by_stream_seq(const void *seq, const void *delivery)
{
	uint64_t x = *(const uint64_t *)seq, y = ((const struct saved_delivery *)delivery)->stream_seq;

	return ((x > y) - (x < y));
}

/* A list that comes in order, with redeliveries only of its pending messages, needs no sorting.  -1: no memory. */
static int
add_delivery(struct saved_state *s, const struct saved_delivery *d, bool *unordered)
{
	struct saved_delivery *known;

	if (!d->pending && !*unordered && s->count > 0 &&
	    (known = bsearch(&d->stream_seq, s->list, s->count, sizeof(*d), by_stream_seq)) != NULL) {
		known->redeliveries = d->redeliveries;
		return (0);
	}
	*unordered |= s->count > 0 && s->list[s->count - 1].stream_seq >= d->stream_seq;
	return (saved_state_add(s, d));
}

/* Pending and redelivered messages come as two unordered lists; this makes one of them. */
static enum result
state_finish(struct saved_consumer *c, struct saved_merging *m, struct err *err)
{
	struct saved_state *s = &c->state;

	if (s->delivered.stream_seq == UINT64_MAX || s->delivered.consumer_seq > SEQ_MAX ||
	    s->ack_floor.stream_seq > s->delivered.stream_seq ||
	    s->ack_floor.consumer_seq > s->delivered.consumer_seq)
		return (result_of(err_set(err, "bad ack floor or delivered sequence")));
	if (sort_slice(&m->sorting, s->list, s->count, sizeof(*s->list), by_sequence) != RESULT_OK)
		return (RESULT_AGAIN);
	for (size_t from = m->at; m->at < s->count; m->at++) {
		const struct saved_delivery *d = &s->list[m->at];

		if (m->at > from && steps_spent())
			return (RESULT_AGAIN);
		steps_take(1);
		if (d->stream_seq == 0 ||
		    (d->stream_seq > s->delivered.stream_seq && !(d->is_bookmark && d->stream_seq < s->bounds.next_seq)))
			continue;
		if (m->kept > 0 && s->list[m->kept - 1].stream_seq == d->stream_seq)
			s->list[m->kept - 1].redeliveries = d->redeliveries;
		else
			s->list[m->kept++] = *d;
	}
	s->count = m->kept;
	c->has_state = true;
	return (RESULT_OK);
}

/* ---- JSON ---- */

static bool
next_member(const struct json_value *object, size_t *at, struct str *key, struct json_value *value)
{
	return (object->kind == JSON_OBJECT && json_in_next_member(object, at, key, value));
}

static struct json_value
member(struct json_value object, const char *name)
{
	struct json_value value;
	struct str key;

	for (size_t at = 0; next_member(&object, &at, &key, &value);)
		if (json_in_key_is(key, name))
			return (value);
	return ((struct json_value){ .kind = JSON_NULL });
}

/* 0 when it is absent; sets *bad when it is out of range. */
static uint64_t
number_up_to(struct json_value value, uint64_t most, bool *bad)
{
	uint64_t n = 0;

	if (value.kind != JSON_NULL && num_parse_u64(value.text, 0, most, &n) != 0)
		*bad = true;
	return (n);
}

static uint64_t
number(struct json_value value, bool *bad)
{
	return (number_up_to(value, SEQ_MAX, bad));
}

/* A client may start a consumer at any sequence. */
static uint64_t
sequence(struct json_value object, const char *name, bool *bad)
{
	return (number_up_to(member(object, name), UINT64_MAX, bad));
}

static struct bounds
read_bounds(struct json_value object, bool *bad)
{
	return ((struct bounds){ sequence(object, "next_seq", bad), sequence(object, "lasts_until", bad),
	    sequence(object, "settled_from", bad), sequence(object, "key_seed", bad) });
}

static void
read_position(struct saved_position *p, struct json_value object, bool *bad)
{
	p->consumer_seq = number(member(object, "consumer_seq"), bad);
	p->stream_seq = sequence(object, "stream_seq", bad);
}

static void
read_delivery(struct saved_state *s, struct saved_reading *r, struct str key, struct json_value value)
{
	struct saved_delivery d = { .pending = r->in == SAVED_PENDING };

	if (d.pending) {
		d.consumer_seq = number(member(value, "sequence"), &r->bad_number);
		d.time = (int64_t)number(member(value, "timestamp"), &r->bad_number);
		d.key = sequence(value, "natsd_key", &r->bad_number);
		d.is_bookmark = d.key != 0 && sequence(value, "natsd_held", &r->bad_number) != 0;
	} else {
		d.redeliveries = number(value, &r->bad_number);
	}
	r->bad_number |= num_parse_u64((struct str){ key.p + 1, key.n - 2 }, 0, UINT64_MAX, &d.stream_seq) != 0;
	r->bad_number |= add_delivery(s, &d, &r->unordered) != 0;
}

static int
read_config(struct saved_consumer *c, struct str config, struct err *err)
{
	struct buf request = BUF_INIT(config.n + 64);
	struct api_failure failure;

	consumer_config_free(c->config);
	c->config = NULL;
	if (buf_add_str(&request, STR("{\"config\":")) == 0 && buf_add_str(&request, config) == 0 &&
	    buf_add_str(&request, STR("}")) == 0)
		c->config = consumer_config_read(buf_str(&request), false, &failure);
	buf_free(&request);
	if (c->config == NULL)
		return (err_set(err, "invalid configuration"));
	c->config->name = c->name;
	return (0);
}

/* ---- an entry, member by member: its lists may have millions ---- */

enum name { NAME_CONFIG, NAME_STATE, NAME_DELIVERED, NAME_FLOOR, NAME_PENDING, NAME_REDELIVERED, NAME_BOUNDS, NAME_OTHER };

static enum name
name_of(struct saved_reading *r, struct str key)
{
	static const char *const names[] = { "config", "state", "delivered", "ack_floor", "pending", "redelivered", "natsd" };

	for (enum name n = 0; n < NAME_OTHER && r->in <= SAVED_STATE; n++)
		if ((n <= NAME_STATE) == (r->in == SAVED_ENTRY) && !(r->seen & 1u << n) && json_in_key_is(key, names[n])) {
			r->seen |= 1u << n;
			return (n);
		}
	return (NAME_OTHER);
}

static void
skip_blanks(struct saved_reading *r, struct str json)
{
	while (r->at < json.n && json.p[r->at] != '\0' && strchr(" \t\r\n", json.p[r->at]) != NULL)
		r->at++;
}

static bool
take_sign(struct saved_reading *r, struct str json, char sign)
{
	skip_blanks(r, json);
	if (r->at == json.n || json.p[r->at] != sign)
		return (false);
	r->at++;
	return (true);
}

static bool
take_value(struct saved_reading *r, struct str json, struct json_value *value)
{
	char why[JSON_IN_WHY];
	struct str text;

	if (json_in_take(json, &r->at, &text, why) != 1)
		return (false);
	steps_take(1 + text.n / 8);
	*value = json_in_value(text);
	return (true);
}

static bool
enter(struct saved_reading *r, struct str json, enum saved_object object)
{
	if (!take_sign(r, json, '{'))
		return (false);
	r->in = object;
	r->has_members = false;
	r->has_state |= object == SAVED_STATE;
	return (true);
}

/* Or the end of the object.  false: it is no JSON. */
static bool
read_member(struct saved_state *s, struct saved_reading *r, struct str json)
{
	struct json_value key, value;
	enum name name;

	if (take_sign(r, json, '}')) {
		r->in = r->in > SAVED_STATE ? SAVED_STATE : r->in == SAVED_STATE ? SAVED_ENTRY : SAVED_OUTSIDE;
		return (r->has_members = true);
	}
	if ((r->has_members && !take_sign(r, json, ',')) || !take_value(r, json, &key) || key.kind != JSON_STRING ||
	    !take_sign(r, json, ':'))
		return (false);
	r->has_members = true;
	name = name_of(r, key.text);
	if ((name == NAME_STATE && enter(r, json, SAVED_STATE)) || (name == NAME_PENDING && enter(r, json, SAVED_PENDING)) ||
	    (name == NAME_REDELIVERED && enter(r, json, SAVED_REDELIVERED)))
		return (true);
	if (!take_value(r, json, &value))
		return (false);
	if (r->in > SAVED_STATE) {
		read_delivery(s, r, key.text, value);
	} else if (name == NAME_DELIVERED || name == NAME_FLOOR) {
		read_position(name == NAME_FLOOR ? &s->ack_floor : &s->delivered, value, &r->bad_number);
	} else if (name == NAME_BOUNDS) {
		s->bounds = read_bounds(value, &r->bad_number);
	} else if (name == NAME_CONFIG && value.kind == JSON_OBJECT) {
		r->config_at = (size_t)(value.text.p - json.p);
		r->config_bytes = value.text.n;
	}
	return (true);
}

static int
refuse_entry(struct str json, struct err *err)
{
	char why[JSON_IN_WHY];

	return (err_set(err, "%s", json_in_check(json, why) != 0 ? why : "missing config"));
}

enum result
saved_consumer_read_part(struct saved_consumer *c, struct saved_reading *r, struct str json, struct err *err)
{
	if (r->parsed)
		return (state_finish(c, &r->merging, err));
	if (r->at == 0) {
		r->unordered = c->state.count > 0; /* of an earlier entry of its name */
		c->state = (struct saved_state){ .list = c->state.list, .count = c->state.count, .room = c->state.room };
		if (!enter(r, json, SAVED_ENTRY))
			return (result_of(refuse_entry(json, err)));
	}
	while (r->in != SAVED_OUTSIDE) {
		if (!read_member(&c->state, r, json))
			return (result_of(refuse_entry(json, err)));
		if (r->in != SAVED_OUTSIDE && steps_spent())
			return (RESULT_AGAIN);
	}
	skip_blanks(r, json);
	if (r->at < json.n || r->config_bytes == 0)
		return (result_of(refuse_entry(json, err)));
	if (!r->has_state || r->bad_number)
		return (result_of(err_set(err, "%s", r->has_state ? "invalid number" : "missing state")));
	if (read_config(c, (struct str){ json.p + r->config_at, r->config_bytes }, err) != 0)
		return (RESULT_ERROR);
	r->parsed = true;
	return (state_finish(c, &r->merging, err));
}

int
saved_consumer_read_entry(struct saved_consumer *c, struct str json, struct err *err)
{
	enum result r;

	STEPS_UNIT(r = saved_consumer_read_part(c, &(struct saved_reading){ .in = SAVED_OUTSIDE }, json, err));
	return (r == RESULT_OK ? 0 : -1);
}

int64_t
saved_created(struct str json)
{
	char why[JSON_RECORD_WHY_MAX];
	struct json_value value;
	struct json_when when;

	if (json_in_check(json, why) != 0)
		return (0);
	value = member(json_in_value(json), "created");
	if (value.kind != JSON_STRING || json_when_read(value.text, &when, why) != 0)
		return (0);
	return (when.seconds > 0 ? json_when_ns(&when) : 0);
}

int
saved_consumer_read_meta(struct saved_consumer *c, struct str json, struct err *err)
{
	c->created = saved_created(json);
	return (read_config(c, json, err));
}

static void
write_position(struct json_out *out, const char *name, const struct saved_position *p)
{
	json_key(out, name);
	json_object_begin(out);
	json_ku64(out, "consumer_seq", p->consumer_seq);
	json_ku64(out, "stream_seq", p->stream_seq);
	json_object_end(out);
}

void
saved_delivery_write(struct json_out *out, const struct saved_delivery *d, bool pending)
{
	char digits[20];

	if (pending ? !d->pending : d->redeliveries == 0)
		return;
	json_key_str(out, (struct str){ digits, num_put_u64(digits, d->stream_seq) });
	if (!pending) {
		json_u64(out, d->redeliveries);
		return;
	}
	json_object_begin(out);
	json_ku64(out, "Sequence", d->consumer_seq);
	json_ki64(out, "Timestamp", d->time);
	json_ku64_oe(out, "natsd_key", d->key);
	json_ku64_oe(out, "natsd_held", d->is_bookmark);
	json_object_end(out);
}

static void
write_deliveries(struct json_out *out, const struct saved_state *s, bool pending)
{
	json_key(out, pending ? "pending" : "redelivered");
	json_object_begin(out);
	for (size_t i = 0; i < s->count; i++)
		saved_delivery_write(out, &s->list[i], pending);
	json_object_end(out);
}

static void
write_bounds(struct json_out *out, const struct bounds *b)
{
	json_key(out, "natsd");
	json_object_begin(out);
	json_ku64(out, "next_seq", b->next_seq);
	json_ku64_oe(out, "lasts_until", b->lasts_until);
	json_ku64_oe(out, "settled_from", b->settled_from);
	json_ku64_oe(out, "key_seed", b->key_seed);
	json_object_end(out);
}

void
saved_consumer_write_head(struct json_out *out, const struct consumer_config *config, const struct saved_state *s)
{
	json_key(out, "config");
	consumer_config_write(out, config, false);
	json_key(out, "state");
	json_object_begin(out);
	write_position(out, "delivered", &s->delivered);
	write_position(out, "ack_floor", &s->ack_floor);
}

void
saved_consumer_write_tail(struct json_out *out, const struct saved_state *s)
{
	if (s->bounds.next_seq != 0)
		write_bounds(out, &s->bounds);
	json_object_end(out);
}

void
saved_consumer_write_members(struct json_out *out, const struct consumer_config *config,
    const struct saved_state *s)
{
	saved_consumer_write_head(out, config, s);
	if (s->count > 0) {
		write_deliveries(out, s, true);
		write_deliveries(out, s, false);
	}
	saved_consumer_write_tail(out, s);
}

/* ---- o.dat: sequences are relative to the floor, modulo 2^64 ---- */

static uint64_t
decode_delivered(struct rd *in, unsigned version, uint64_t floor)
{
	return (rd_uvarint(in) + (version == 1 && floor > 1 ? floor - 1 : 0));
}

static int
decode_head(struct saved_state *s, struct saved_decoding *r, struct rd *in)
{
	unsigned magic = rd_u8(in);

	r->version = rd_u8(in);
	r->unordered = s->count > 0; /* of an earlier file of its name */
	s->ack_floor.consumer_seq = rd_uvarint(in);
	s->ack_floor.stream_seq = rd_uvarint(in);
	s->delivered.consumer_seq = decode_delivered(in, r->version, s->ack_floor.consumer_seq);
	s->delivered.stream_seq = decode_delivered(in, r->version, s->ack_floor.stream_seq);
	if ((r->left = rd_uvarint(in)) > 0)
		r->base = (uint64_t)rd_varint(in);
	r->stage = DECODING_PENDING;
	return (magic != STATE_MAGIC || r->version == 0 || r->version > STATE_VERSION ? -1 : 0);
}

static int
decode_delivery(struct saved_state *s, struct saved_decoding *r, struct rd *in)
{
	struct saved_delivery d = { .pending = r->stage == DECODING_PENDING };
	uint64_t seconds;

	r->left--;
	d.stream_seq = s->ack_floor.stream_seq + rd_uvarint(in);
	if (!d.pending)
		return ((d.redeliveries = rd_uvarint(in)) == 0 ? 0 : add_delivery(s, &d, &r->unordered));
	if (r->version > 1)
		d.consumer_seq = s->ack_floor.consumer_seq + rd_uvarint(in);
	seconds = (uint64_t)rd_varint(in);
	seconds = r->version > 1 ? r->base - seconds : r->base + seconds;
	d.time = seconds < INT64_MAX / NS_PER_S ? (int64_t)seconds * NS_PER_S : 0;
	return (add_delivery(s, &d, &r->unordered));
}

static void
decode_key(struct saved_state *s, struct saved_decoding *r, struct rd *in)
{
	struct saved_delivery *d = &s->list[r->pending - r->left--];

	d->key = rd_u64(in);
	d->is_bookmark = rd_u8(in) != 0 && d->key != 0;
}

static void
begin_next_list(struct saved_state *s, struct saved_decoding *r, struct rd *in)
{
	struct rd ahead = *in;

	if (++r->stage == DECODING_REDELIVERED) {
		r->pending = s->count;
		r->left = rd_uvarint(in);
	} else if (r->stage == DECODING_KEYS && rd_u64(&ahead) == SAVED_KEYS_FOLLOW) {
		*in = ahead;
		s->bounds.key_seed = rd_u64(in);
		r->left = r->pending;
	}
}

static int
decode_next(struct saved_state *s, struct saved_decoding *r, struct rd *in)
{
	steps_take(1);
	if (r->stage == DECODING_HEAD)
		return (decode_head(s, r, in));
	if (r->left == 0)
		begin_next_list(s, r, in);
	else if (r->stage == DECODING_KEYS)
		decode_key(s, r, in);
	else
		return (decode_delivery(s, r, in));
	return (0);
}

enum result
saved_consumer_decode_part(struct saved_consumer *c, struct saved_decoding *r, struct str bytes, struct err *err)
{
	struct rd in;

	if (bytes.n == 0)
		return (RESULT_OK);
	in = rd_of(bytes.p + r->at, bytes.n - r->at);
	while (r->stage != DECODING_MERGE) {
		if (decode_next(&c->state, r, &in) != 0 || in.short_)
			return (result_of(err_set(err, "corrupt state file")));
		r->at = bytes.n - rd_left(&in);
		if (steps_spent())
			return (RESULT_AGAIN);
	}
	return (state_finish(c, &r->merging, err));
}

int
saved_consumer_read_state(struct saved_consumer *c, struct str bytes, struct err *err)
{
	enum result r;

	STEPS_UNIT(r = saved_consumer_decode_part(c, &(struct saved_decoding){ .at = 0 }, bytes, err));
	return (r == RESULT_OK ? 0 : -1);
}
