/*
 * A consumer in the small state of its stream; natsd-js/store/FORMAT has the bytes.
 *
 *	consumer/<name>		id, creation time, configuration, labels (api/stored_feature.h)
 *	cursor/<id>		its position, its pin, and the count of a long backlog
 *	open/<id><chunk>	the open deliveries among CHUNK sequences
 *	pull/<id><ticket>	a waiting request
 *
 * What must outlive natsd-js but not the server carries the epoch of the outbox, and only that may
 * hold monotonic times.
 */
#include "config.h"

#include "natsd-js/consumer/chunk.h"
#include "natsd-js/consumer/consumer_labels.h"
#include "natsd-js/consumer/consumer_order.h"

#define CURSOR_KEYS "cursor/"
#define OPEN_KEYS "open/"
#define PULL_KEYS "pull/"
#define CONFIG_PREFIX STR("consumer/")
#define CURSOR_PREFIX STR(CURSOR_KEYS)
#define OPEN_PREFIX STR(OPEN_KEYS)
#define PULL_PREFIX STR(PULL_KEYS)

#define LOAD_STEPS 100u /* of one consumer */
#define REWRITE_CHUNKS 32u /* in one turn */
#define CHUNK_STEPS 8u
#define FORGET_STEPS 64u /* of one chunk */
#define CURSOR_BYTES (11 * 8 + 2 + NAME_LONG + 6 * 8 + 1)
#define BACKLOG_LONG 1024u /* sequences */
#define PULL_BYTES (8 * 8 + 2 + 2 + NAME_LONG + 2) /* and the reply subject */

enum { PULL_NO_WAIT = 1, PULL_GROUPED = 2, PULL_SERVED = 4 };

static uint64_t
epoch_of(const struct js_stream *s)
{
	return (s->lane->epoch);
}

static struct str
written(const void *bytes, const struct wr *out)
{
	return ((struct str){ bytes, wr_len(out) });
}

static struct str
config_key(char key[SMALL_KEY_MAX], struct str name)
{
	char *at = key;

	(void)str_place(&at, CONFIG_PREFIX);
	return ((struct str){ key, CONFIG_PREFIX.n + str_place(&at, name).n });
}

/* The number is big endian, so that keys sort by it. */
static struct str
state_key(char key[SMALL_KEY_MAX], struct str prefix, const struct js_consumer *c, uint64_t number)
{
	struct wr out = wr_of(key, SMALL_KEY_MAX);

	wr_bytes(&out, prefix.p, prefix.n);
	wr_u64(&out, c->id);
	wr_u64(&out, __builtin_bswap64(number));
	return (written(key, &out));
}

static enum result
put(const struct js_consumer *c, struct str prefix, uint64_t number, struct str value)
{
	char key[SMALL_KEY_MAX];

	return (js_stream_flush(c->stream, state_key(key, prefix, c, number), value));
}

/* ---- the configuration ---- */

static enum result
config_put(struct stream *stored, const struct js_consumer *c, uint64_t epoch, struct err *err)
{
	char key[SMALL_KEY_MAX], head[STORED_HEAD_BYTES];
	struct wr out = wr_of(head, sizeof(head));
	struct buf value = BUF_UNBOUNDED;
	enum result r;

	consumer_write_head(&out, c, epoch);
	must(buf_add(&value, head, sizeof(head)));
	STEPS_UNIT(must(consumer_config_encode(&value, c->config)));
	must(stored_features_add(&value, consumer_features(c)));
	r = stream_put(stored, config_key(key, c->name), buf_str(&value), err);
	buf_free(&value);
	return (r);
}

int
consumer_record_config(struct proposal *p, struct api_failure *why)
{
	const struct js_consumer proposed = { .js = p->stream->js, .config = p->definition.config,
		.id = p->definition.id, .name = p->definition.name, .created_wall = p->definition.created };
	struct err err;

	if (config_put(p->stream->stored, &proposed, epoch_of(p->stream), &err) == RESULT_OK)
		return (0);
	log_error("consumer of stream " STREAM_FMT ": %s", STREAM_ARG(p->stream), err.text);
	return (api_fail(why, API_CONSUMER_CREATE, "error creating store for consumer", NULL));
}

int
consumer_record_delete(struct proposal *p, struct api_failure *why)
{
	char key[SMALL_KEY_MAX];
	struct err err;

	consumer_catch_up_at_once(p->consumer);
	if (stream_unset(p->stream->stored, config_key(key, p->consumer->name), &err) != RESULT_OK)
		return (api_fail(why, API_STREAM_GENERAL, err.text, NULL));
	return (0);
}

/* ---- the cursor ---- */

static bool
keeps_count(const struct js_consumer *c)
{
	return (c->left_known && c->filters_hash != 0 && c->progress.lasts_until == 0 && c->stream->stored != NULL &&
	    c->progress.next_seq + BACKLOG_LONG <= stream_last_seq(c->stream->stored));
}

/* It grows with every removal. */
static uint64_t
sequences_without_message(const struct stream *stored)
{
	return (stream_last_seq(stored) - stream_messages(stored));
}

static void
count_encode(struct wr *out, const struct js_consumer *c)
{
	wr_u64(out, c->filters_hash);
	wr_u64(out, c->left < 0 ? 0 : (uint64_t)c->left);
	wr_u64(out, stream_last_seq(c->stream->stored));
	wr_u64(out, sequences_without_message(c->stream->stored));
}

/* It holds if none of the counted messages can have been removed since. */
static void
count_decode(struct js_consumer *c, struct rd *in)
{
	uint64_t filters = rd_u64(in), left = rd_u64(in), upto = rd_u64(in), unused = rd_u64(in), live;
	struct stream *stored = c->stream->stored;
	struct err err;

	if (in->short_ || filters != c->filters_hash || upto < c->progress.next_seq || upto > stream_last_seq(stored) ||
	    left > upto)
		return;
	if (unused == sequences_without_message(stored) ||
	    (STORE_TRY(stream_count_range(stored, c->progress.next_seq, upto, &live, &err)) == RESULT_OK &&
	    live == upto - c->progress.next_seq + 1)) {
		c->counted.upto = c->left_stored_at = upto;
		c->counted.left = c->left = (int64_t)left;
	}
}

static struct str
cursor_encode(const struct js_consumer *c, char bytes[CURSOR_BYTES])
{
	const uint64_t numbers[] = { c->progress.next_seq, c->progress.lasts_until, c->progress.delivered.number,
		c->progress.delivered.seq, c->progress.floor.number, c->progress.floor.seq, (uint64_t)c->delivered_wall,
		(uint64_t)c->acked_wall, c->pin.id[0] == '\0' ? 0 : epoch_of(c->stream),
		(uint64_t)c->pin.since_wall, (uint64_t)c->pin.until };
	struct wr out = wr_of(bytes, CURSOR_BYTES);
	bool has_tail = c->progress.settled_from != 0 || c->progress.key_seed != 0 || c->begins_anew;

	for (size_t i = 0; i < sizeof(numbers) / sizeof(*numbers); i++)
		wr_u64(&out, numbers[i]);
	wr_str16(&out, str_of(c->pin.id));
	if (keeps_count(c) && !consumer_is_behind(c))
		count_encode(&out, c);
	else if (has_tail)
		wr_bytes(&out, (uint64_t[4]){ 0 }, sizeof(uint64_t[4]));
	if (has_tail)
		wr_u64(&out, c->progress.settled_from);
	if (c->progress.key_seed != 0 || c->begins_anew)
		wr_u64(&out, c->progress.key_seed);
	if (c->begins_anew)
		wr_u8(&out, 1);
	return (written(bytes, &out));
}

static bool
cursor_decode(struct js_consumer *c, uint64_t number, struct rd *in)
{
	struct pin pin;
	uint64_t epoch;

	(void)number;
	c->progress.next_seq = rd_u64(in);
	c->progress.lasts_until = rd_u64(in);
	c->progress.delivered.number = rd_u64(in);
	c->progress.delivered.seq = rd_u64(in);
	c->progress.floor.number = rd_u64(in);
	c->progress.floor.seq = rd_u64(in);
	c->delivered_wall = (int64_t)rd_u64(in);
	c->acked_wall = (int64_t)rd_u64(in);
	epoch = rd_u64(in);
	pin.since_wall = (int64_t)rd_u64(in);
	pin.until = (int64_t)rd_u64(in);
	str_terminate(pin.id, sizeof(pin.id), rd_str16(in));
	if (epoch == epoch_of(c->stream))
		c->pin = pin;
	count_decode(c, in);
	c->progress.settled_from = rd_u64(in);
	c->progress.key_seed = rd_u64(in);
	c->begins_anew = rd_u8(in) != 0;
	return (true);
}

/* Progress is written with the commit.  Only a fenced stream can refuse it, so that is tried first. */
int
consumer_record_progress(struct proposal *p, struct api_failure *why)
{
	char key[SMALL_KEY_MAX], bytes[CURSOR_BYTES];
	struct stream *stored = p->stream->stored;
	struct err err;

	if (stream_fenced(stored) == NULL || stream_put(stored, state_key(key, CURSOR_PREFIX,
		p->consumer, 0), cursor_encode(p->consumer, bytes), &err) == RESULT_OK)
		return (0);
	return (api_fail(why, API_STREAM_STORE_FAILED, stream_fenced(stored), NULL));
}

/* ---- waiting requests ---- */

static struct str
pull_encode(const struct pull *p, struct buf *value)
{
	const int64_t numbers[] = { p->batch, p->max_bytes, p->expires, p->heartbeat, p->min_pending,
		p->min_ack_pending };
	struct wr out;

	value->len = 0;
	out = wr_of(must_have(buf_room(value, PULL_BYTES + p->reply.n)), PULL_BYTES + p->reply.n);
	wr_u64(&out, epoch_of(p->consumer->stream));
	wr_u64(&out, p->turn);
	for (size_t i = 0; i < sizeof(numbers) / sizeof(*numbers); i++)
		wr_u64(&out, (uint64_t)numbers[i]);
	wr_u8(&out, (uint8_t)p->priority);
	wr_u8(&out, (uint8_t)((p->no_wait ? PULL_NO_WAIT : 0) | (p->grouped ? PULL_GROUPED : 0) |
	    (p->served ? PULL_SERVED : 0)));
	wr_str16(&out, str_of(p->pin));
	wr_str16(&out, p->reply);
	return (written(value->data, &out));
}

static bool
pull_decode(struct js_consumer *c, uint64_t id, struct rd *in)
{
	struct pull p = { .id = id, .stored = true };
	int64_t *const numbers[] = { &p.batch, &p.max_bytes, &p.expires, &p.heartbeat,
		&p.min_pending, &p.min_ack_pending };
	unsigned flags;

	if (rd_u64(in) != epoch_of(c->stream) || c->offline != NULL)
		return (false);
	p.turn = rd_u64(in);
	for (size_t i = 0; i < sizeof(numbers) / sizeof(*numbers); i++)
		*numbers[i] = (int64_t)rd_u64(in);
	p.priority = rd_u8(in);
	flags = rd_u8(in);
	p.no_wait = (flags & PULL_NO_WAIT) != 0;
	p.grouped = (flags & PULL_GROUPED) != 0;
	p.served = (flags & PULL_SERVED) != 0;
	str_terminate(p.pin, sizeof(p.pin), rd_str16(in));
	p.reply = rd_str16(in);
	if (in->short_)
		return (false);
	/* Its last heartbeat is not stored: one at once keeps the client from missing two. */
	pull_add(c, &p)->heartbeat_at = p.heartbeat > 0 ? c->js->now : TIMER_NEVER;
	return (true);
}

/* ---- writing ---- */

static enum result
flush_chunks(struct js_consumer *c)
{
	char bytes[CHUNK_BYTES];
	uint64_t chunk;

	for (; c->chunks.len > 0; c->chunks.len -= sizeof(chunk)) {
		memcpy(&chunk, c->chunks.data + c->chunks.len - sizeof(chunk), sizeof(chunk));
		if (put(c, OPEN_PREFIX, chunk, chunk_encode(c, chunk, c->js->wall - c->js->now, bytes)) != RESULT_OK)
			return (WAIT_ROOM);
	}
	return (RESULT_OK);
}

static enum result
flush_pulls(struct js_consumer *c)
{
	struct pull *p;

	TAILQ_FOREACH(p, &c->pulls, link) {
		if (p->changed && put(c, PULL_PREFIX, p->id, pull_encode(p, &c->stream->lane->scratch)) != RESULT_OK)
			return (WAIT_ROOM);
		p->stored = true;
		p->changed = false;
	}
	c->pulls_changed = false;
	return (RESULT_OK);
}

void
consumer_check(const struct js_consumer *c)
{
	const char *rule = progress_broken_rule(&c->progress);

	if (rule != NULL)
		bug("JetStream consumer '%s > %s > %s' breaks the rule that %s", STREAM_ARG(c->stream), c->name.p, rule);
}

/* The cursor last: should the commit overflow, a crash repeats deliveries rather than skips them. */
static enum result
flush(struct dirty *d)
{
	struct js_consumer *c = OWNER_OF(d, struct js_consumer, dirty);
	char bytes[CURSOR_BYTES], key[SMALL_KEY_MAX];

	consumer_check(c);
	if ((c->labels_changed && consumer_flush_labels(c, config_key(key, c->name)) != RESULT_OK) ||
	    flush_chunks(c) != RESULT_OK || (c->pulls_changed && flush_pulls(c) != RESULT_OK))
		return (WAIT_ROOM);
	return (put(c, CURSOR_PREFIX, 0, cursor_encode(c, bytes)));
}

/* Only the newest are searched: a chunk that is listed twice is merely written twice. */
static bool
is_listed(const struct js_consumer *c, uint64_t chunk)
{
	const uint64_t *list = (const void *)c->chunks.data;
	size_t n = c->chunks.len / sizeof(*list);

	for (size_t i = 1; i <= n && i <= 32; i++)
		if (list[n - i] == chunk)
			return (true);
	return (false);
}

void
consumer_changed(struct js_consumer *c, uint64_t seq)
{
	uint64_t chunk = seq / CHUNK;

	js_stream_touch(c->stream);
	if (!c->dirty.listed) {
		c->dirty.flush = flush;
		lane_dirty(c->stream->lane, &c->dirty, CURSOR_BYTES + STORE_CHANGE_BYTES);
	}
	if (seq != 0 && !is_listed(c, chunk)) {
		must(buf_add(&c->chunks, &chunk, sizeof(chunk)));
		lane_dirty(c->stream->lane, &c->dirty,
		    CHUNK * (c->order != NULL ? KEYED_BYTES : OPEN_BYTES) + STAMP_BYTES + STORE_CHANGE_BYTES);
	}
}

void
consumer_write_changes(struct js_consumer *c)
{
	if (c->dirty.listed && flush(&c->dirty) == RESULT_OK)
		lane_clean(c->stream->lane, &c->dirty);
}

/* The chunks above *last that hold one of these deliveries.  false: *most have not sufficed. */
static bool
chunks_changed(struct js_consumer *c, struct deliveries *open, uint64_t *last, uint64_t *most)
{
	const struct delivery *d;

	for (; *last < UINT64_MAX && (d = deliveries_from(open, *last + 1)) != NULL; *last = d->seq | (CHUNK - 1)) {
		if (*most == 0)
			return (false);
		(*most)--;
		consumer_changed(c, d->seq);
	}
	return (true);
}

struct rewrite {
	struct js_consumer *consumer;
	struct deliveries replaced;
	uint64_t open_done, replaced_done; /* up to these sequences */
	struct timer timer;
};

static void
rewrite_some(struct js_consumer *c, uint64_t most)
{
	struct rewrite *w = c->rewrite;

	if (chunks_changed(c, &c->progress.open, &w->open_done, &most) &&
	    chunks_changed(c, &w->replaced, &w->replaced_done, &most))
		consumer_abandon_rewrite(c);
	else
		js_stream_resume(c->stream, &w->timer, RESULT_AGAIN);
}

static void
on_rewrite_timer(struct timer *t)
{
	struct js_consumer *c = OWNER_OF(t, struct rewrite, timer)->consumer;

	steps_take((uint64_t)REWRITE_CHUNKS * CHUNK_STEPS);
	rewrite_some(c, REWRITE_CHUNKS);
	STEPS_UNIT(consumer_write_changes(c));
}

void
consumer_replace_deliveries(struct js_consumer *c, struct deliveries *by)
{
	consumer_complete_rewrite(c);
	c->rewrite = must_alloc(sizeof(*c->rewrite));
	*c->rewrite = (struct rewrite){ .consumer = c, .replaced = c->progress.open, .timer.fire = on_rewrite_timer };
	c->progress.open = *by;
	*by = (struct deliveries){ .list = NULL };
	rewrite_some(c, REWRITE_CHUNKS);
}

void
consumer_complete_rewrite(struct js_consumer *c)
{
	if (c->rewrite != NULL)
		rewrite_some(c, UINT64_MAX);
}

void
consumer_abandon_rewrite(struct js_consumer *c)
{
	if (c->rewrite == NULL)
		return;
	timer_stop(&c->stream->lane->timers, &c->rewrite->timer);
	deliveries_free(&c->rewrite->replaced);
	free(c->rewrite);
	c->rewrite = NULL;
	js_signal(c->js, WAIT_STREAM);
}

void
consumer_keep_count(struct js_consumer *c)
{
	c->left_stored_at = stream_last_seq(c->stream->stored);
	if (keeps_count(c) && stream_fenced(c->stream->stored) == NULL)
		consumer_changed(c, 0);
}

void
consumers_keep_counts(struct js_stream *s)
{
	struct js_consumer *c;

	NAME_LIST_FOREACH(c, &s->consumers) {
		consumer_complete_rewrite(c);
		consumer_keep_count(c);
	}
}

void
pull_changed(struct pull *p)
{
	struct js_consumer *c = p->consumer;

	if (p->changed)
		return;
	p->changed = c->pulls_changed = true;
	consumer_changed(c, 0);
	lane_dirty(c->stream->lane, &c->dirty, PULL_BYTES + p->reply.n + STORE_CHANGE_BYTES);
}

void
pull_forget(const struct pull *p)
{
	if (p->stored && p->consumer->stream->stored != NULL)
		(void)put(p->consumer, PULL_PREFIX, p->id, STR_NONE);
}

struct forgotten {
	LIST_ENTRY(forgotten) link;
	struct js_stream *stream;
	char prefix[sizeof(OPEN_KEYS) - 1 + sizeof(uint64_t)];
	struct stream_keys_cursor cursor;
	struct timer timer;
};

static void
forgotten_free(struct forgotten *f)
{
	timer_stop(&f->stream->lane->timers, &f->timer);
	LIST_REMOVE(f, link);
	free(f);
}

static bool
reject_chunk(void *arg, struct str key, struct str value)
{
	(void)arg;
	(void)key;
	(void)value;
	steps_take(FORGET_STEPS);
	return (false);
}

static void
forget_chunks(struct timer *t)
{
	struct forgotten *f = OWNER_OF(t, struct forgotten, timer);
	struct js_stream *s = f->stream;
	enum result result =
	    js_stream_read_keys_from(s, (struct str){ f->prefix, sizeof(f->prefix) }, &f->cursor, reject_chunk, NULL);

	if (result == RESULT_OK)
		forgotten_free(f);
	else
		js_stream_resume(s, t, result);
}

/* Keys that a crash or a full commit leaves belong to no consumer, and go when the stream is loaded. */
void
consumer_forget(struct js_consumer *c)
{
	struct forgotten *f = must_alloc(sizeof(*f));
	char key[SMALL_KEY_MAX];

	*f = (struct forgotten){ .stream = c->stream, .timer.fire = forget_chunks };
	memcpy(f->prefix, state_key(key, OPEN_PREFIX, c, 0).p, sizeof(f->prefix));
	LIST_INSERT_HEAD(&c->stream->forgotten, f, link);
	(void)put(c, CURSOR_PREFIX, 0, STR_NONE);
	forget_chunks(&f->timer);
}

void
consumers_stop_forgetting(struct js_stream *s)
{
	for (struct forgotten *f = LIST_FIRST(&s->forgotten), *next; f != NULL; f = next) {
		next = LIST_NEXT(f, link);
		forgotten_free(f);
	}
}

void
consumer_forget_config(const struct js_consumer *c)
{
	char key[SMALL_KEY_MAX];
	struct err err;

	(void)stream_unset(c->stream->stored, config_key(key, c->name), &err);
}

int
consumer_store_deliveries(struct stream *stored, struct js_consumer *c, struct err *err)
{
	char key[SMALL_KEY_MAX], bytes[CHUNK_BYTES];
	const struct delivery *d;

	for (uint64_t chunk = 0; (d = deliveries_from(&c->progress.open, chunk * CHUNK)) != NULL; chunk++) {
		chunk = d->seq / CHUNK;
		if (stream_put(stored, state_key(key, OPEN_PREFIX, c, chunk),
			chunk_encode(c, chunk, 0, bytes), err) != RESULT_OK)
			return (-1);
		steps_take(CHUNK);
	}
	return (0);
}

int
consumer_store_detached(struct stream *stored, struct js_consumer *c, uint64_t epoch, struct err *err)
{
	char key[SMALL_KEY_MAX], bytes[CURSOR_BYTES];

	if (consumer_store_deliveries(stored, c, err) != 0 ||
	    stream_put(stored, state_key(key, CURSOR_PREFIX, c, 0), cursor_encode(c, bytes), err) != RESULT_OK)
		return (-1);
	return (config_put(stored, c, epoch, err) == RESULT_OK ? 0 : -1);
}

/* ---- loading ---- */

/* A decoder returns false if the key is stale. */
static const struct state_kind {
	const char *prefix;
	bool (*decode)(struct js_consumer *, uint64_t number, struct rd *);
} state_kinds[] = { { CURSOR_KEYS, cursor_decode }, { OPEN_KEYS, chunk_decode }, { PULL_KEYS, pull_decode } };
#define STATE_KINDS (sizeof(state_kinds) / sizeof(*state_kinds))

struct state_reading {
	struct js_consumer *consumer;
	const struct state_kind *kind;
};

static bool
load_state(void *arg, struct str key, struct str value)
{
	struct rd number = rd_of(key.p, key.n), in = rd_of(value.p, value.n);
	const struct state_reading *r = arg;

	return (r->kind->decode(r->consumer, __builtin_bswap64(rd_u64(&number)), &in));
}

/* A slice of the next kind. */
static void
load_states(struct consumers_loading *l)
{
	struct state_reading r = { l->partial, &state_kinds[l->kind] };
	struct js_consumer *c = l->partial;
	char key[SMALL_KEY_MAX];
	struct str prefix = state_key(key, str_of(r.kind->prefix), c, 0);

	prefix.n -= sizeof(uint64_t);
	if (js_stream_read_keys_from(c->stream, prefix, &l->state_cursor, load_state, &r) != RESULT_OK)
		return;
	l->state_cursor.n = 0;
	l->kind++;
}

static void
complete_state(struct consumers_loading *l)
{
	if (deliveries_restored(&l->partial->progress.open, &l->sorting) != RESULT_OK)
		return;
	consumer_track_refiltered(l->partial);
	if (l->partial->order != NULL)
		consumer_order_forget(l->partial);
	l->partial = NULL;
	l->kind = 0;
	l->sorting = (struct sorting){ .at = 0 };
}

static int
load_consumer(struct js_stream *s, struct consumers_loading *l, struct str value, struct err *err)
{
	struct str key = { l->cursor.key, l->cursor.n }, name = { key.p + CONFIG_PREFIX.n, key.n - CONFIG_PREFIX.n };
	struct rd in = rd_of(value.p, value.n);
	uint64_t id = rd_u64(&in), created = rd_u64(&in), epoch = rd_u64(&in);
	struct str text = rd_bytes(&in, rd_left(&in));
	struct consumer_config *config;
	struct api_failure why;
	unsigned features;

	if (epoch != 0 && epoch != epoch_of(s)) {
		if (lane_has_room(s->lane, 0))
			(void)js_stream_flush(s, key, STR_NONE);
		return (0);
	}
	if (stored_features_cut(&text, &features, err) != 0) {
		consumers_free(s);
		return (-1);
	}
	if (str_eq(key, STREAM_LABELS_KEY))
		s->labels = features;
	if (str_starts(key, STREAM_LABELS_KEY))
		return (0);
	config = consumer_config_read(text, true, &why);
	if (config == NULL || name.n > JS_NAME_MAX) {
		consumer_config_free(config);
		consumers_free(s);
		return (err_set(err, "stopped - unsupported consumer \"" STR_FMT "\"", STR_ARG(name)));
	}
	l->partial = consumer_new(s, name, id, (int64_t)created, config);
	must(id_table_put(&l->ids, id, l->partial));
	load_states(l); /* the cursor, in the same turn: a monitoring page may count from it, and store the count */
	if (features != consumer_features(l->partial)) {
		l->partial->labels_changed = true;
		consumer_changed(l->partial, 0);
		lane_dirty(s->lane, &l->partial->dirty, value.n + STORE_CHANGE_BYTES);
	}
	return (0);
}

static bool
take_one(void *found, struct str key, struct str value)
{
	(void)key;
	*(struct str *)found = value;
	return (false);
}

/* RESULT_AGAIN: there may be further consumers. */
static enum result
load_next(struct js_stream *s, struct consumers_loading *l, struct err *err)
{
	struct str value = STR_NONE;

	(void)stream_keys_from(s->stored, CONFIG_PREFIX, &l->cursor, take_one, &value);
	if (value.n == 0)
		return (RESULT_OK);
	steps_take(LOAD_STEPS);
	return (load_consumer(s, l, value, err) == 0 ? RESULT_AGAIN : RESULT_ERROR);
}

static bool
has_consumer(void *ids, struct str key, struct str value)
{
	struct rd in = rd_of(key.p, key.n);

	(void)value;
	return (id_table_get(ids, rd_u64(&in)) != NULL);
}

/* The first stage loads them.  Each further one removes a kind of state that belongs to no consumer. */
enum result
consumers_load(struct js_stream *s, struct consumers_loading *l, struct err *err)
{
	while (l->stage <= STATE_KINDS) {
		enum result r = RESULT_AGAIN;

		if (l->kind == STATE_KINDS)
			complete_state(l);
		else if (l->partial != NULL)
			load_states(l);
		else if (l->stage == 0)
			STEPS_UNIT(r = load_next(s, l, err));
		else
			r = js_stream_read_keys_from(s, str_of(state_kinds[l->stage - 1].prefix), &l->cursor,
			    has_consumer, &l->ids);
		if (r == RESULT_ERROR || (r == RESULT_AGAIN && steps_spent()))
			return (r);
		if (r == RESULT_OK) {
			l->stage++;
			l->cursor.n = 0;
		}
	}
	return (RESULT_OK);
}
