#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/num.h"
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
	struct saved_delivery *list;

	if (s->count == s->room) {
		list = reallocarray(s->list, s->room * 2 + 4, sizeof(*list));
		if (list == NULL)
			return (-1);
		s->list = list;
		s->room = s->room * 2 + 4;
	}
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

/* Pending and redelivered messages come as two unordered lists; this makes one of them. */
static int
state_finish(struct saved_consumer *c, struct err *err)
{
	struct saved_state *s = &c->state;
	size_t kept = 0;

	if (s->delivered.stream_seq == UINT64_MAX || s->delivered.consumer_seq > SEQ_MAX ||
	    s->ack_floor.stream_seq > s->delivered.stream_seq ||
	    s->ack_floor.consumer_seq > s->delivered.consumer_seq)
		return (err_set(err, "bad ack floor or delivered sequence"));
	if (s->count > 1)
		qsort(s->list, s->count, sizeof(*s->list), by_sequence);
	for (size_t i = 0; i < s->count; i++) {
		const struct saved_delivery *d = &s->list[i];

		if (d->stream_seq == 0 || d->stream_seq > s->delivered.stream_seq)
			continue;
		if (kept > 0 && s->list[kept - 1].stream_seq == d->stream_seq)
			s->list[kept - 1].redeliveries = d->redeliveries;
		else
			s->list[kept++] = *d;
	}
	s->count = kept;
	c->has_state = true;
	return (0);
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
	    sequence(object, "settled_from", bad) });
}

static void
read_position(struct saved_position *p, struct json_value object, bool *bad)
{
	p->consumer_seq = number(member(object, "consumer_seq"), bad);
	p->stream_seq = sequence(object, "stream_seq", bad);
}

static void
read_deliveries(struct saved_state *s, struct json_value object, bool pending, bool *bad)
{
	struct json_value value;
	struct str key;

	for (size_t at = 0; !*bad && next_member(&object, &at, &key, &value);) {
		struct str digits = { .p = key.p + 1, .n = key.n - 2 };
		struct saved_delivery d = { .pending = pending };

		if (pending) {
			d.consumer_seq = number(member(value, "sequence"), bad);
			d.time = (int64_t)number(member(value, "timestamp"), bad);
		} else {
			d.redeliveries = number(value, bad);
		}
		if (num_parse_u64(digits, 0, UINT64_MAX, &d.stream_seq) != 0 ||
		    saved_state_add(s, &d) != 0)
			*bad = true;
	}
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

int
saved_consumer_read_entry(struct saved_consumer *c, struct str json, struct err *err)
{
	struct json_value config, state;
	char why[JSON_IN_WHY];
	bool bad = false;

	if (json_in_check(json, why) != 0)
		return (err_set(err, "%s", why));
	config = member(json_in_value(json), "config");
	state = member(json_in_value(json), "state");
	if (config.kind != JSON_OBJECT || state.kind != JSON_OBJECT)
		return (err_set(err, "missing %s", config.kind != JSON_OBJECT ? "config" : "state"));
	read_position(&c->state.delivered, member(state, "delivered"), &bad);
	read_position(&c->state.ack_floor, member(state, "ack_floor"), &bad);
	read_deliveries(&c->state, member(state, "pending"), true, &bad);
	read_deliveries(&c->state, member(state, "redelivered"), false, &bad);
	c->state.bounds = read_bounds(member(state, "natsd"), &bad);
	if (bad)
		return (err_set(err, "invalid number"));
	return (read_config(c, config.text, err) != 0 ? -1 : state_finish(c, err));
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

static void
write_deliveries(struct json_out *out, const struct saved_state *s, bool pending)
{
	char digits[20];

	json_key(out, pending ? "pending" : "redelivered");
	json_object_begin(out);
	for (size_t i = 0; i < s->count; i++) {
		const struct saved_delivery *d = &s->list[i];

		if (pending ? !d->pending : d->redeliveries == 0)
			continue;
		json_key_str(out, (struct str){ digits, num_put_u64(digits, d->stream_seq) });
		if (!pending) {
			json_u64(out, d->redeliveries);
			continue;
		}
		json_object_begin(out);
		json_ku64(out, "Sequence", d->consumer_seq);
		json_ki64(out, "Timestamp", d->time);
		json_object_end(out);
	}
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
	json_object_end(out);
}

void
saved_consumer_write_members(struct json_out *out, const struct consumer_config *config,
    const struct saved_state *s)
{
	json_key(out, "config");
	consumer_config_write(out, config, false);
	json_key(out, "state");
	json_object_begin(out);
	write_position(out, "delivered", &s->delivered);
	write_position(out, "ack_floor", &s->ack_floor);
	if (s->count > 0) {
		write_deliveries(out, s, true);
		write_deliveries(out, s, false);
	}
	if (s->bounds.next_seq != 0)
		write_bounds(out, &s->bounds);
	json_object_end(out);
}

/* ---- o.dat: sequences are relative to the floor, modulo 2^64 ---- */

static int
decode_pending(struct saved_state *s, struct rd *in, unsigned version)
{
	uint64_t count = rd_uvarint(in), base = count == 0 ? 0 : (uint64_t)rd_varint(in), seconds;

	for (; count > 0; count--) {
		struct saved_delivery d = { .pending = true };

		d.stream_seq = s->ack_floor.stream_seq + rd_uvarint(in);
		if (version > 1)
			d.consumer_seq = s->ack_floor.consumer_seq + rd_uvarint(in);
		seconds = (uint64_t)rd_varint(in);
		seconds = version > 1 ? base - seconds : base + seconds;
		d.time = seconds < INT64_MAX / NS_PER_S ? (int64_t)seconds * NS_PER_S : 0;
		if (in->short_ || saved_state_add(s, &d) != 0)
			return (-1);
	}
	return (0);
}

static int
decode_redelivered(struct saved_state *s, struct rd *in)
{
	for (uint64_t count = rd_uvarint(in); count > 0; count--) {
		uint64_t distance = rd_uvarint(in);
		struct saved_delivery d = { .stream_seq = s->ack_floor.stream_seq + distance,
			.redeliveries = rd_uvarint(in) };

		if (in->short_ || (d.redeliveries > 0 && saved_state_add(s, &d) != 0))
			return (-1);
	}
	return (0);
}

static uint64_t
decode_delivered(struct rd *in, unsigned version, uint64_t floor)
{
	return (rd_uvarint(in) + (version == 1 && floor > 1 ? floor - 1 : 0));
}

int
saved_consumer_read_state(struct saved_consumer *c, struct str bytes, struct err *err)
{
	struct saved_state *s = &c->state;
	unsigned magic, version;
	struct rd in;

	if (bytes.n == 0)
		return (0);
	in = rd_of(bytes.p, bytes.n);
	magic = rd_u8(&in);
	version = rd_u8(&in);
	s->ack_floor.consumer_seq = rd_uvarint(&in);
	s->ack_floor.stream_seq = rd_uvarint(&in);
	s->delivered.consumer_seq = decode_delivered(&in, version, s->ack_floor.consumer_seq);
	s->delivered.stream_seq = decode_delivered(&in, version, s->ack_floor.stream_seq);
	if (magic != STATE_MAGIC || version == 0 || version > STATE_VERSION ||
	    decode_pending(s, &in, version) != 0 || decode_redelivered(s, &in) != 0 || in.short_)
		return (err_set(err, "corrupt state file"));
	return (state_finish(c, err));
}
