/*
 * Open batches, and their keys in the stream's small state:
 *
 *	staged/<kind><length><id><piece>	piece 0: the outbox's epoch and the progress;
 *						from 1: the staged bytes
 */
#include "config.h"

#include "natsd-js/api/api_level.h"
#include "natsd-js/batch/atomic.h"
#include "natsd-js/stream/advisory.h"

#define KEY_PREFIX STR("staged/")
#define PIECE_MAX ((size_t)512 << 10)
#define TIMEOUT_DEFAULT (10 * NS_PER_S)

static const struct {
	int64_t per_stream, total;
} open_default[] = { [BATCH_ATOMIC] = { 50, 1000 }, [BATCH_FAST] = { 1000, 50000 } };

struct batch_head { /* read only on this machine and before its next boot */
	uint64_t epoch;
	struct batch_progress progress;
};

static struct str
key_of(const struct batch *b, uint32_t piece, char key[SMALL_KEY_MAX])
{
	struct wr out = wr_of(key, SMALL_KEY_MAX);

	wr_bytes(&out, KEY_PREFIX.p, KEY_PREFIX.n);
	wr_u8(&out, (uint8_t)b->kind);
	wr_str16(&out, b->id);
	wr_u32(&out, __builtin_bswap32(piece));
	return ((struct str){ key, wr_len(&out) });
}

static enum result
put_piece(const struct batch *b, uint32_t piece, const void *bytes, size_t n)
{
	char key[SMALL_KEY_MAX];

	return (js_stream_flush(b->stream, key_of(b, piece, key), (struct str){ bytes, n }));
}

/* bytes: may be negative, modulo 2^64. */
static void
count_staged(struct batch *b, uint64_t bytes)
{
	if (bytes == 0)
		return; /* a fast batch may change in a fork */
	b->staged_bytes += bytes;
	b->stream->account->staged_bytes[b->stream->lane->index] += bytes;
	b->stream->js->staged_bytes += bytes;
}

static enum result
flush(struct dirty *d)
{
	struct batch *b = OWNER_OF(d, struct batch, dirty);
	struct batch_head head = { b->stream->lane->epoch, b->progress };
	struct buf *rest = &b->unstored;

	b->pieces += b->pieces == 0;
	for (size_t at = 0, n; at < rest->len; at += n, b->pieces++) {
		n = rest->len - at < PIECE_MAX ? rest->len - at : PIECE_MAX;
		if (put_piece(b, b->pieces, rest->data + at, n) != RESULT_OK) {
			memmove(rest->data, rest->data + at, rest->len - at);
			rest->len -= at;
			return (WAIT_ROOM);
		}
	}
	buf_free(rest);
	return (put_piece(b, 0, &head, sizeof(head)));
}

enum result
batch_gather(const struct batch *b, uint32_t *piece, struct buf *to)
{
	char key[SMALL_KEY_MAX];
	struct str bytes;

	while (*piece + 1 < b->pieces && stream_get(b->stream->stored, key_of(b, ++*piece, key), &bytes) == RESULT_OK) {
		must(buf_add_str(to, bytes));
		steps_take_bytes(bytes.n);
		if (steps_spent())
			return (RESULT_AGAIN);
	}
	if (b->unstored.len > 0)
		must(buf_add_str(to, buf_str(&b->unstored)));
	return (RESULT_OK);
}

/* Its next message may have arrived in time, and be waiting in the stream's queue. */
static void
on_timeout(struct timer *t)
{
	struct batch *b = OWNER_OF(t, struct batch, timeout);
	const struct request_queue *q = &b->stream->requests.parked;

	if (b->overdue_until == 0)
		b->overdue_until = q->taken + q->count;
	if (q->count > 0 && q->taken < b->overdue_until) {
		js_stream_resume(b->stream, t, WAIT_STREAM);
		return;
	}
	if (b->kind == BATCH_ATOMIC)
		advise_batch_abandoned(b->stream, b->id, "timeout");
	batch_close(b);
}

struct batch *
batch_find(const struct js_stream *s, enum batch_kind kind, struct str id)
{
	return (name_list_find(&s->batches[kind], id));
}

static int64_t
or_default(int64_t option, int64_t standard)
{
	return (option > 0 ? option : standard);
}

static void
restart_timeout(struct batch *b)
{
	const struct jetstream *js = b->stream->js;

	b->overdue_until = 0;
	timer_set(&b->stream->lane->timers, &b->timeout,
	    later(js->now, or_default(js->options->js_max_batch_timeout, TIMEOUT_DEFAULT)));
}

struct batch *
batch_open(struct js_stream *s, enum batch_kind kind, struct str id)
{
	const struct options *o = s->js->options;
	struct batch *b;
	char *text;

	if (s->batches[kind].count >=
		or_default(o->js_max_batch_inflight_per_stream, open_default[kind].per_stream) ||
	    s->account->batches[kind] >= or_default(o->js_max_batch_inflight_total, open_default[kind].total))
		return (NULL);
	b = must_alloc(sizeof(*b) + id.n);
	text = (char *)(b + 1);
	*b = (struct batch){ .stream = s, .kind = kind, .id = str_place(&text, id),
		.timeout.fire = on_timeout, .dirty.flush = flush, .unstored = BUF_UNBOUNDED };
	must(name_list_add(&s->batches[kind], b->id, b));
	s->account->batches[kind]++;
	restart_timeout(b);
	return (b);
}

void
batch_changed(struct batch *b, size_t staged_bytes)
{
	size_t head = b->dirty.listed ? 0 : sizeof(struct batch_head) + (size_t)2 * STORE_CHANGE_BYTES;

	lane_dirty(b->stream->lane, &b->dirty, head + staged_bytes);
	count_staged(b, staged_bytes);
	restart_timeout(b);
}

static void
batch_free(struct batch *b)
{
	struct js_stream *s = b->stream;

	name_list_remove(&s->batches[b->kind], b->id);
	s->account->batches[b->kind]--;
	timer_stop(&s->lane->timers, &b->timeout);
	lane_clean(s->lane, &b->dirty);
	count_staged(b, -(uint64_t)b->staged_bytes);
	atomic_commit_free(b->commit);
	buf_free(&b->unstored);
	free(b);
}

void
batch_close(struct batch *b)
{
	for (uint32_t piece = 0; piece < b->pieces; piece++)
		(void)put_piece(b, piece, NULL, 0);
	batch_free(b);
}

int
batch_strip_level(struct publish *p)
{
	static const char *const level[] = { "Nats-Required-Api-Level:", NULL };

	if (p->h->api_level.n == 0)
		return (0);
	p->proposed.m.headers = headers_without(&p->memory, p->proposed.m.headers, level);
	return (api_level_asked(p->h->api_level) ? publish_refuse(p, API_REQUIRED_API_LEVEL) : 0);
}

static bool
load_piece(void *arg, struct str key, struct str value)
{
	struct js_stream *s = arg;
	struct rd in = rd_of(key.p, key.n);
	enum batch_kind kind = rd_u8(&in) == BATCH_FAST ? BATCH_FAST : BATCH_ATOMIC;
	struct str id = rd_str16(&in);
	uint32_t piece = __builtin_bswap32(rd_u32(&in));
	struct batch *b = batch_find(s, kind, id);
	struct batch_head head;

	if (b != NULL && piece == b->pieces) {
		count_staged(b, value.n);
		b->pieces++;
		return (true);
	}
	if (b != NULL || piece != 0 || value.n != sizeof(head))
		return (false);
	memcpy(&head, value.p, sizeof(head));
	if (head.epoch != s->lane->epoch || (b = batch_open(s, kind, id)) == NULL)
		return (false);
	b->progress = head.progress;
	b->pieces = 1;
	return (true);
}

void
batches_load(struct js_stream *s)
{
	js_stream_read_keys(s, KEY_PREFIX, load_piece, s);
}

static void
end_all(struct js_stream *s, enum batch_kind kind, void (*end)(struct batch *))
{
	while (s->batches[kind].count > 0)
		end(name_list_last(&s->batches[kind]));
}

void
batches_close(struct js_stream *s)
{
	end_all(s, BATCH_ATOMIC, batch_close);
	end_all(s, BATCH_FAST, batch_close);
}

void
batches_configure(struct js_stream *s)
{
	if (!s->config->allow_atomic)
		end_all(s, BATCH_ATOMIC, batch_close);
	if (!s->config->allow_batched)
		end_all(s, BATCH_FAST, batch_close);
}

void
batches_free(struct js_stream *s)
{
	end_all(s, BATCH_ATOMIC, batch_free);
	end_all(s, BATCH_FAST, batch_free);
}
