/*
 * What a consumer has in the store, as small state of its stream, in one commit with all else of a turn:
 *
 *	consumer/<name>		u64 id, i64 created, its configuration as a request has it
 *	position/<name>		9 numbers: struct position_bytes
 *	open/<name>/<chunk>	what is not acknowledged of CONSUMER_CHUNK sequences; chunk: u64, its high byte first
 *	pulls/<name>		who waits
 */
#include "config.h"

#include <endian.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/cursor.h"
#include "common/base/log.h"
#include "natsd-js/consumer/consumer.h"

#define POSITION_BYTES 72u
#define OPEN_BYTES 32u
#define PULL_BYTES 80u /* and the pin and the reply */

enum { OPEN_GIVEN_UP = 1, OPEN_UNSEEN = 2, PULL_NO_WAIT = 1, PULL_GROUPED = 2 };

struct key {
	char text[SMALL_KEY_MAX];
	size_t n;
};

static struct str
key_of(struct key *k, const char *kind, const struct js_consumer *c)
{
	int n = snprintf(k->text, sizeof(k->text), "%s/%s", kind, c->name);

	k->n = n < 0 ? 0 : (size_t)n;
	return ((struct str){ k->text, k->n });
}

static struct str
chunk_key(struct key *k, const struct js_consumer *c, uint64_t chunk)
{
	uint64_t big = htobe64(chunk);

	(void)key_of(k, "open", c);
	k->text[k->n++] = '/';
	memcpy(k->text + k->n, &big, sizeof(big));
	k->n += sizeof(big);
	return ((struct str){ k->text, k->n });
}

/* An empty value is none. */
static int
put(struct jetstream *js, struct js_consumer *c, struct str key, struct str value, struct err *err)
{
	unsigned tries = 0;
	enum store_result r;

	do
		r = value.n > 0 ? stream_put(c->stream->stored, key, value, err) :
		    stream_unset(c->stream->stored, key, err);
	while (js_again(js, r, &tries));
	return (r == STORE_OK || (r == STORE_NONE && value.n == 0) ? 0 : -1);
}

/* The monotonic clock and that of the world, whose times outlive the machine's. */
static int64_t
to_wall(int64_t at)
{
	return (wall_now().ns - (mono_now().ns - at));
}

static int64_t
from_wall(int64_t at)
{
	return (mono_now().ns - (wall_now().ns - at));
}

/* ---- written ---- */

int
consumer_keep_config(struct jetstream *js, struct js_consumer *c, struct err *err)
{
	struct buf text = BUF_INIT(SMALL_VALUE_MAX);
	uint8_t head[16];
	struct wr out = wr_of(head, sizeof(head));
	struct json_out j;
	struct key k;
	int rc = -1;

	wr_u64(&out, c->id);
	wr_u64(&out, (uint64_t)c->created);
	if (buf_add(&text, head, sizeof(head)) == 0) {
		json_begin(&j, &text, 0);
		json_object_begin(&j);
		json_key(&j, "config");
		consumer_config_write(&j, c->config, false);
		json_object_end(&j);
		rc = json_end(&j) != 0 ? err_set(err, "no memory") :
		    put(js, c, key_of(&k, "consumer", c), buf_str(&text), err);
	}
	buf_free(&text);
	return (rc);
}

void
consumer_changed(struct jetstream *js, struct js_consumer *c, uint64_t seq)
{
	uint32_t room = c->chunk_room == 0 ? 8 : c->chunk_room * 2;
	uint64_t chunk = seq / CONSUMER_CHUNK, *list;

	if (!c->changed) {
		c->changed = true;
		c->next_changed = js->changed;
		js->changed = c;
	}
	if (seq == 0 || (c->chunk_count > 0 && c->chunks[c->chunk_count - 1] == chunk))
		return;
	if (c->chunk_count == c->chunk_room) {
		list = reallocarray(c->chunks, room, sizeof(*list));
		if (list == NULL) {
			log_warn("consumer %s: no memory to note a delivery", c->name);
			return;
		}
		c->chunks = list;
		c->chunk_room = room;
	}
	c->chunks[c->chunk_count++] = chunk;
}

static int
keep_chunk(struct jetstream *js, struct js_consumer *c, uint64_t chunk, struct err *err)
{
	uint8_t bytes[CONSUMER_CHUNK * OPEN_BYTES];
	struct wr out = wr_of(bytes, sizeof(bytes));
	uint64_t first = chunk * CONSUMER_CHUNK;
	struct delivery *d = deliveries_from(&c->open, first);
	struct key k;

	while (d != NULL && d->seq < first + CONSUMER_CHUNK) {
		wr_u64(&out, d->seq);
		wr_u64(&out, d->number);
		wr_u64(&out, (uint64_t)to_wall(d->at));
		wr_u32(&out, d->again);
		wr_u32(&out, (d->given_up ? OPEN_GIVEN_UP : 0) | (d->unseen ? OPEN_UNSEEN : 0));
		d = deliveries_after(&c->open, d);
	}
	return (put(js, c, chunk_key(&k, c, chunk), (struct str){ (const char *)bytes, wr_len(&out) }, err));
}

static int
keep_position(struct jetstream *js, struct js_consumer *c, struct err *err)
{
	const uint64_t numbers[] = { c->next_seq, c->next_number, c->delivered.number, c->delivered.seq,
		c->floor.number, c->floor.seq, (uint64_t)c->delivered_at, (uint64_t)c->acked_at, c->resume };
	uint8_t bytes[POSITION_BYTES];
	struct wr out = wr_of(bytes, sizeof(bytes));
	struct key k;

	for (size_t i = 0; i < sizeof(numbers) / sizeof(*numbers); i++)
		wr_u64(&out, numbers[i]);
	return (put(js, c, key_of(&k, "position", c), (struct str){ (const char *)bytes, wr_len(&out) }, err));
}

static int
keep_pulls(struct jetstream *js, struct js_consumer *c, struct err *err)
{
	size_t size = 0;
	uint8_t *bytes;
	struct wr out;
	struct key k;
	int rc;

	for (const struct pull *p = c->pulls; p != NULL; p = p->next)
		size += PULL_BYTES + strlen(p->pin) + strlen(p->reply);
	bytes = malloc(size + 1);
	if (bytes == NULL)
		return (err_set(err, "no memory"));
	out = wr_of(bytes, size);
	for (const struct pull *p = c->pulls; p != NULL; p = p->next) {
		wr_u32(&out, p->thread);
		wr_u32(&out, (p->no_wait ? PULL_NO_WAIT : 0) | (p->grouped ? PULL_GROUPED : 0));
		wr_u64(&out, (uint64_t)p->batch);
		wr_u64(&out, (uint64_t)p->max_bytes);
		wr_u64(&out, (uint64_t)p->expires);
		wr_u64(&out, (uint64_t)p->beat);
		wr_u64(&out, (uint64_t)p->beat_at);
		wr_u64(&out, p->given);
		wr_u64(&out, (uint64_t)p->min_pending);
		wr_u64(&out, (uint64_t)p->min_ack_pending);
		wr_u32(&out, p->priority);
		wr_str16(&out, str_of(p->pin));
		wr_str16(&out, str_of(p->reply));
	}
	rc = put(js, c, key_of(&k, "pulls", c), (struct str){ (const char *)bytes, wr_len(&out) }, err);
	free(bytes);
	return (rc);
}

static void
keep_one(struct jetstream *js, struct js_consumer *c)
{
	struct err err;
	int rc = keep_position(js, c, &err);

	for (uint32_t i = 0; rc == 0 && i < c->chunk_count; i++)
		rc = keep_chunk(js, c, c->chunks[i], &err);
	if (rc == 0 && c->pulls_changed)
		rc = keep_pulls(js, c, &err);
	if (rc != 0)
		log_error("consumer %s of " STR_FMT ": %s", c->name, STR_ARG(c->stream->config->name), err.text);
	c->chunk_count = 0;
	c->changed = c->pulls_changed = false;
}

void
consumers_keep(struct jetstream *js)
{
	struct js_consumer *c;

	while ((c = js->changed) != NULL) {
		js->changed = c->next_changed;
		keep_one(js, c);
	}
}

/* Chunks that are there have a delivery, or have changed since. */
void
consumer_forget(struct jetstream *js, struct js_consumer *c)
{
	static const char *const kinds[] = { "consumer", "position", "pulls" };
	struct delivery *d;
	struct err err;
	struct key k;

	for (size_t i = 0; i < sizeof(kinds) / sizeof(*kinds); i++)
		if (put(js, c, key_of(&k, kinds[i], c), STR_NONE, &err) != 0)
			log_error("consumer %s: %s", c->name, err.text);
	for (d = deliveries_from(&c->open, 0); d != NULL; d = deliveries_after(&c->open, d))
		consumer_changed(js, c, d->seq);
	for (uint32_t i = 0; i < c->chunk_count; i++)
		(void)put(js, c, chunk_key(&k, c, c->chunks[i]), STR_NONE, &err);
}

/* ---- read ---- */

static void
load_position(struct js_consumer *c)
{
	struct key k;
	struct str text;
	struct rd in;

	if (stream_get(c->stream->stored, key_of(&k, "position", c), &text) != STORE_OK)
		return;
	in = rd_of(text.p, text.n);
	c->next_seq = rd_u64(&in);
	c->next_number = rd_u64(&in);
	c->delivered.number = rd_u64(&in);
	c->delivered.seq = rd_u64(&in);
	c->floor.number = rd_u64(&in);
	c->floor.seq = rd_u64(&in);
	c->delivered_at = (int64_t)rd_u64(&in);
	c->acked_at = (int64_t)rd_u64(&in);
	c->resume = rd_u64(&in);
}

static bool
load_open(void *arg, struct str key, struct str value)
{
	struct js_consumer *c = arg;
	struct rd in = rd_of(value.p, value.n);
	struct delivery *d;
	struct key k;

	if (!str_starts(key, key_of(&k, "open", c)) || key.n != k.n + 9 || key.p[k.n] != '/')
		return (true);
	while (rd_left(&in) >= OPEN_BYTES) {
		uint64_t seq = rd_u64(&in), number = rd_u64(&in);
		int64_t at = from_wall((int64_t)rd_u64(&in));
		uint32_t again = rd_u32(&in), flags = rd_u32(&in);

		d = deliveries_add(&c->open, seq, number, at);
		if (d == NULL)
			return (false);
		deliveries_count(&c->open, d, again);
		d->unseen = (flags & OPEN_UNSEEN) != 0;
		if ((flags & OPEN_GIVEN_UP) != 0)
			deliveries_give_up(&c->open, d);
	}
	return (true);
}

static void
load_pulls(struct js_consumer *c)
{
	struct str text, reply, pin;
	struct pull *p, head;
	uint32_t flags;
	struct key k;
	struct rd in;

	if (stream_get(c->stream->stored, key_of(&k, "pulls", c), &text) != STORE_OK)
		return;
	in = rd_of(text.p, text.n);
	while (rd_left(&in) >= PULL_BYTES) {
		head = (struct pull){ .thread = rd_u32(&in) };
		flags = rd_u32(&in);
		head.no_wait = (flags & PULL_NO_WAIT) != 0;
		head.grouped = (flags & PULL_GROUPED) != 0;
		head.batch = (int64_t)rd_u64(&in);
		head.max_bytes = (int64_t)rd_u64(&in);
		head.expires = (int64_t)rd_u64(&in);
		head.beat = (int64_t)rd_u64(&in);
		head.beat_at = (int64_t)rd_u64(&in);
		head.given = rd_u64(&in);
		head.min_pending = (int64_t)rd_u64(&in);
		head.min_ack_pending = (int64_t)rd_u64(&in);
		head.priority = rd_u32(&in);
		pin = rd_str16(&in);
		if (pin.n > 0 && pin.n < sizeof(head.pin))
			memcpy(head.pin, pin.p, pin.n);
		reply = rd_str16(&in);
		p = in.short_ ? NULL : calloc(1, sizeof(*p) + reply.n + 1);
		if (p == NULL)
			return;
		memcpy(p, &head, sizeof(head));
		memcpy(p->reply, reply.p, reply.n);
		consumer_add_pull(c, p);
	}
}

struct loading {
	struct jetstream *js;
	struct js_stream *stream;
};

static struct js_consumer *
load_config(struct js_stream *s, struct str name, struct str value)
{
	struct js_consumer *c = calloc(1, sizeof(*c));
	struct rd in = rd_of(value.p, value.n);
	struct api_failure why;

	if (c == NULL)
		return (NULL);
	c->stream = s;
	c->pulls_end = &c->pulls;
	c->active_at = mono_now().ns;
	c->due = INT64_MAX;
	c->id = rd_u64(&in);
	c->created = (int64_t)rd_u64(&in);
	c->config = consumer_config_read(rd_bytes(&in, rd_left(&in)), false, &why);
	c->name = strndup(name.p, name.n);
	consumer_push_begin(c);
	return (c);
}

static bool
load_one(void *arg, struct str key, struct str value)
{
	struct str prefix = STR("consumer/");
	struct loading *l = arg;
	struct js_consumer *c;
	struct err err;

	if (!str_starts(key, prefix))
		return (true);
	c = load_config(l->stream, (struct str){ key.p + prefix.n, key.n - prefix.n }, value);
	if (c == NULL || c->config == NULL || c->name == NULL || consumer_filter(c) != 0) {
		log_error("consumer " STR_FMT " cannot be read, and is not there", STR_ARG(key));
		consumer_free(l->js, c);
		return (true);
	}
	load_position(c);
	stream_keys(l->stream->stored, load_open, c);
	load_pulls(c);
	if (c->resume != 0 && consumer_lasts(c, &err) != 0)
		log_error("consumer %s: %s", c->name, err.text);
	if (consumer_add(l->js, c) != 0)
		fatal("consumer %s: no memory", c->name);
	consumer_replay_begin(c);
	consumer_wake(l->js, c);
	consumer_clock(l->js, c, c->active_at);
	return (true);
}

void
consumers_load(struct jetstream *js, struct js_stream *s)
{
	struct loading l = { .js = js, .stream = s };

	stream_keys(s->stored, load_one, &l);
}
