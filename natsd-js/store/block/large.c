/*
 * Large records on the owner's side: where they lie in their block, their way to the sync thread,
 * and reading them back.
 */
#include "config.h"

#include <sys/param.h>

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/base/cursor.h"
#include "natsd-js/store/block/large.h"

#define ON_WAY_MAX (64u << 20) /* bytes of all owners; one commit may have to take them in */
#define SERIES_ZEROS 12u /* at the end of its head, which has the length of a single message's */
#define PAUSE_COMMITS 8u
#define AWAITED_STREAMS 2u /* of one owner, with bundles in one commit: each adds a sync */
#define SURPLUS_COMMITS 4u /* so many small commits may follow large ones in a stream that stays busy */

/* ---- bundles ---- */

size_t
bundle_bytes(const struct store *store)
{
	return (store->options.write_cache / 64 + 2 * (size_t)BUNDLE_RECORD_MIN);
}

/* A stream stays busy while its commits average `least` bytes. */
static void
inflow_begin_commit(struct inflow *in, uint64_t ticket, uint64_t least)
{
	uint64_t bytes = in->bytes + in->surplus, needed = (ticket - in->ticket) * least;

	if (in->pace == INFLOW_BUSY && bytes >= needed)
		*in = (struct inflow){ ticket, .pace = INFLOW_BUSY, .surplus = MIN(bytes - needed, SURPLUS_COMMITS * least) };
	else
		*in = (struct inflow){ ticket, .pace = INFLOW_QUIET };
}

static bool
admit_awaited(struct store *store, struct inflow *in)
{
	if (store->blocks->awaited_ticket != in->ticket) {
		store->blocks->awaited_ticket = in->ticket;
		store->blocks->awaited_streams = 0;
	}
	if (!in->admitted && store->blocks->awaited_streams < AWAITED_STREAMS) {
		in->admitted = true;
		store->blocks->awaited_streams++;
	}
	return (in->admitted);
}

/* A publisher that waits also waits for the block's sync, so its thresholds do not shrink with the write cache. */
bool
bundle_count(struct stream *s, size_t bytes, bool awaited)
{
	struct store *store = s->store;
	uint64_t ticket = journal_ticket(store->writer), large = store->options.large_bytes;
	uint64_t least = awaited ? 4 * large : bundle_bytes(store) / 2;
	uint64_t average = awaited ? MAX(large / 16, BUNDLE_RECORD_MIN) : BUNDLE_RECORD_MIN;
	struct inflow *in = &s->blocks->inflow;

	if (in->ticket != ticket)
		inflow_begin_commit(in, ticket, least);
	in->bytes += bytes;
	in->awaited = awaited;
	in->in_series &= !awaited;
	in->heads += !in->in_series;
	/* Small messages end the bundles of a commit for good, so that no block is written in many short pieces. */
	if (in->bytes + MAX(least / 8, BUNDLE_RECORD_MIN) < in->heads * average)
		in->pace = INFLOW_SMALL;
	else if (in->pace == INFLOW_QUIET && in->bytes >= least)
		in->pace = INFLOW_BUSY;
	if (awaited && in->pace != INFLOW_BUSY)
		store->blocks->bundles_from = ticket + PAUSE_COMMITS;
	return (in->pace == INFLOW_BUSY && ticket >= store->blocks->bundles_from &&
	    store->shared->owners[0]->blocks->all_large_bytes <= ON_WAY_MAX && (!awaited || admit_awaited(store, in)));
}

struct large *
bundle_open(const struct block *b, size_t bytes)
{
	struct large *l = b == NULL || b->extent_count == 0 ? NULL : b->extents[b->extent_count - 1].large;

	return (l != NULL && l->ticket == journal_ticket(b->stream->store->writer) && l->at + l->bytes == b->len &&
	    l->count < l->most && bytes <= l->room - l->bytes ? l : NULL);
}

void
bundle_allow_series(struct stream *s, bool allowed)
{
	struct block_cache *cache = s->store->blocks;
	struct inflow *in = &s->blocks->inflow;

	in->in_series = allowed && cache->series == SERIES_ALLOWED;
	if (allowed && cache->series == SERIES_UNWANTED && in->bytes >= bundle_bytes(s->store) / 2)
		cache->series = SERIES_WANTED;
}

bool
series_take_wish(struct store *store)
{
	if (store->blocks->series != SERIES_WANTED)
		return (false);
	store->blocks->series = SERIES_REQUESTED;
	return (true);
}

void
series_allow(struct store *store)
{
	store->blocks->series = SERIES_ALLOWED;
}

/* ---- where they lie ---- */

int
extent_reserve(struct block *b)
{
	return (ARRAY_RESERVE(b->extents, b->extent_room, b->extent_count + 1));
}

/* The publisher waits for the write alone, and a direct one would make it wait for the device. */
static bool
is_awaited_unsynced(const struct stream *s)
{
	return (s->blocks->inflow.awaited && s->store->options.journal.policy == JOURNAL_INTERVAL);
}

static void
large_begin(struct block *b, struct large *l, size_t record_bytes)
{
	const struct stream *s = b->stream;
	struct store *store = s->store;

	l->ticket = journal_ticket(store->writer);
	l->uid = s->uid;
	l->number = b->number;
	l->at = b->len;
	l->is_new = block_is_new(b);
	l->packed = stream_packed(s);
	l->direct = record_bytes >= DIRECT_MESSAGE_BYTES && !stream_has_readers(s) && !is_awaited_unsynced(s);
	l->block = b;
	b->file = BLOCK_FILE_MADE; /* the job that comes finds it */
	b->extents[b->extent_count++] = (struct extent){ .at = l->at, .large = l };
	if (store->blocks->large_last != NULL)
		store->blocks->large_last->next = l;
	else
		store->blocks->large_first = l;
	store->blocks->large_last = l;
}

/* The last message joins the series before it, or begins one.  true: its head is free for the next message. */
static bool
series_take_last(struct journal_writer *writer, struct large *l)
{
	struct large_record *last = &l->records[l->count - 1];
	struct large_record *x = l->count > 1 && last[-1].series_bytes > 0 ? last - 1 : last;
	uint8_t head[LARGE_PAYLOAD] = { 0 };
	struct wr out = wr_of(head, sizeof(head));

	if (x == last) {
		l->series_first = l->last_seq;
		l->series_checks = 0;
	}
	x->series_bytes = l->bytes - x->offset;
	l->series_checks += l->last_check;
	wr_u32(&out, l->number);
	wr_u32(&out, l->at + x->offset);
	wr_u32(&out, x->series_bytes);
	wr_u64(&out, l->series_first);
	wr_u64(&out, l->last_seq);
	wr_u64(&out, l->series_checks);
	journal_rewrite_ahead(writer, &x->ahead, STORE_J_SERIES, head);
	return (x != last);
}

void
large_place(struct block *b, struct large *l, struct record *r, uint8_t *head)
{
	struct wr out = wr_of(head, LARGE_PAYLOAD);
	struct store *store = b->stream->store;
	uint32_t n = (uint32_t)record_length(r);

	if (l->count == 0)
		large_begin(b, l, n);
	r->link = b->link;
	r->flags = RECORD_EARLY;
	record_encode(l->data + l->bytes, record_place(l->uid, RECORD_IN_BLOCK, b->number, b->len), r);
	wr_u32(&out, b->number);
	wr_u32(&out, b->len);
	wr_bytes(&out, l->data + l->bytes, RECORD_HEAD);
	if (l->count > 0 && b->stream->blocks->inflow.in_series && r->seq == l->last_seq + 1 && series_take_last(store->writer, l)) {
		l->records[l->count - 1].offset = l->bytes;
		journal_rewrite_ahead(store->writer, &l->records[l->count - 1].ahead, STORE_J_LARGE, head);
	} else {
		l->records[l->count] = (struct large_record){ .large = l, .offset = l->bytes };
		journal_end_ahead(store->writer, STORE_J_LARGE, l->uid, LARGE_PAYLOAD, &l->records[l->count++].ahead);
	}
	l->last_seq = r->seq;
	l->last_check = r->check;
	b->link = (uint32_t)r->check;
	b->len += n;
	b->extents[b->extent_count - 1].bytes = l->bytes += n;
	store->blocks->large_bytes += n;
	store->blocks->bundled_bytes += l->is_bundle ? n : 0;
	store->shared->owners[0]->blocks->all_large_bytes += n;
	store->blocks->large_bytes_since_cut += n;
}

const struct extent *
extent_from(const struct block *b, uint32_t offset)
{
	for (uint32_t i = 0; i < b->extent_count; i++)
		if (b->extents[i].at + b->extents[i].bytes > offset)
			return (&b->extents[i]);
	return (NULL);
}

uint32_t
extent_bytes(const struct block *b, uint32_t from, uint32_t to)
{
	uint32_t sum = 0;

	for (uint32_t i = 0; i < b->extent_count; i++)
		if (b->extents[i].at >= from && b->extents[i].at < to)
			sum += b->extents[i].bytes;
	return (sum);
}

bool
extent_on_way(const struct block *b)
{
	for (uint32_t i = 0; i < b->extent_count; i++)
		if (b->extents[i].large != NULL && !b->extents[i].unwritten)
			return (true);
	return (false);
}

void
extent_landed(struct block *b)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < b->extent_count; i++)
		if (b->extents[i].at >= b->synced)
			b->extents[kept++] = b->extents[i];
		else
			assert(b->extents[i].large == NULL);
	b->extent_count = kept;
}

uint64_t
extent_unwritten_bytes(const struct block *b)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < b->extent_count; i++)
		sum += b->extents[i].unwritten ? b->extents[i].bytes : 0;
	return (sum);
}

void
extent_free(struct block *b)
{
	for (uint32_t i = 0; i < b->extent_count; i++) {
		struct large *l = b->extents[i].large;

		if (b->extents[i].unwritten) {
			b->stream->store->blocks->tail_bytes -= l->bytes;
			free(l->data);
			free(l);
		} else if (l != NULL) {
			l->block = NULL;
		}
	}
	free(b->extents);
}

/* NULL: its block is gone. */
static struct extent *
extent_of(const struct large *l)
{
	struct block *b = l->block;

	for (uint32_t i = 0; b != NULL && i < b->extent_count; i++)
		if (b->extents[i].large == l)
			return (&b->extents[i]);
	return (NULL);
}

/* ---- their way ---- */

struct large *
large_new(struct store *store, size_t bytes, bool is_bundle)
{
	uint32_t records = 1 + (is_bundle ? (uint32_t)(bytes / BUNDLE_RECORD_MIN) : 0);
	struct large *l = calloc(1, sizeof(*l) + records * sizeof(l->records[0]));
	struct buf b = l == NULL ? BUF_INIT(0) : store_spare_take(store, bytes, bytes * 4);

	if (b.data == NULL && l != NULL)
		b = (struct buf){ .data = malloc(bytes), .size = bytes };
	if (b.data == NULL) {
		free(l);
		return (NULL);
	}
	l->most = records;
	l->is_bundle = is_bundle;
	l->data = b.data;
	l->room = b.size;
	return (l);
}

void
large_free(struct store *store, struct large *l)
{
	if (l == NULL)
		return;
	store_spare_put_record(store, &(struct buf){ .data = l->data, .size = l->room });
	free(l);
}

/* The size of the next record does not count, or a run of smaller ones would keep it out for good.  Nor do
 * bundles, which the size of a commit bounds. */
bool
large_waits(const struct store *store)
{
	return (store->blocks->large_bytes - store->blocks->bundled_bytes > store->options.write_cache / 2 ||
	    store->shared->owners[0]->blocks->all_large_bytes > ON_WAY_MAX);
}

struct large *
large_take(struct store *store, uint64_t ticket)
{
	struct large *l = store->blocks->large_first;

	if (l == NULL || l->ticket > ticket)
		return (NULL);
	store->blocks->large_first = l->next;
	if (l->next == NULL)
		store->blocks->large_last = NULL;
	store->blocks->large_bytes -= l->bytes;
	store->blocks->bundled_bytes -= l->is_bundle ? l->bytes : 0;
	store->shared->owners[0]->blocks->all_large_bytes -= l->bytes;
	return (l);
}

void
large_release(struct store *store, struct large *l)
{
	struct extent *e = extent_of(l);

	if (e != NULL && l->failed) {
		e->unwritten = true;
		store->blocks->tail_bytes += l->bytes;
		return;
	}
	if (e != NULL)
		e->large = NULL;
	large_free(store, l);
}

void
large_forget(struct store *store)
{
	struct large *l;

	while ((l = large_take(store, UINT64_MAX)) != NULL)
		large_release(store, l);
}

/* ---- read back ---- */

/* *bytes is lowered to what the file has, down to `least`. */
static uint8_t *
bytes_load(struct store *store, uint64_t uid, uint32_t number, uint32_t at, uint32_t least, size_t *bytes,
    struct err *err)
{
	char name[BLOCK_NAME_BYTES];
	struct disk *disk = store->disk;
	int folder, handle = -1;
	uint8_t *data = NULL;
	uint64_t size = 0;

	block_name(name, number);
	folder = store_folder_open(store, uid, err);
	if (folder < 0)
		return (NULL);
	handle = disk_open(disk, folder, name, DISK_READ);
	/* No more than there is, whatever the head says. */
	if (handle >= 0 && disk_size(disk, handle, &size) == 0) {
		errno = ENODATA;
		if (size >= (uint64_t)at + least)
			data = malloc(*bytes = (size_t)MIN(*bytes, size - at));
	}
	if (data == NULL || disk_read_all(disk, handle, data, *bytes, at) != 0) {
		err_sys(err, "read block %s", name);
		free(data);
		data = NULL;
	}
	disk_close(disk, handle);
	disk_close(disk, folder);
	return (data);
}

bool
large_parse(const struct journal_entry *e, struct large_head *h)
{
	struct rd in = rd_of(e->payload.p, e->payload.n);
	struct record r;

	h->number = rd_u32(&in);
	h->at = rd_u32(&in);
	if (rd_left(&in) != RECORD_HEAD)
		return (false);
	h->fixed = in.at;
	record_peek(in.at, &r);
	h->seq = r.seq;
	h->bytes = r.bytes;
	return (h->number != 0 && r.type == RECORD_MESSAGE && r.bytes >= RECORD_HEAD &&
	    r.bytes <= RECORD_MAX && h->at <= UINT32_MAX - r.bytes);
}

uint8_t *
large_load(struct store *store, uint64_t uid, const struct large_head *h, struct record *r,
    struct err *err)
{
	uint8_t *data;

	/* A second read decides: the first may have been unlucky on its way (S5). */
	for (unsigned i = 0; i < 2; i++) {
		data = bytes_load(store, uid, h->number, h->at, h->bytes, &(size_t){ h->bytes }, err);
		if (data == NULL)
			return (NULL);
		if (memcmp(data, h->fixed, RECORD_HEAD) == 0 &&
		    record_decode(data, h->bytes, record_place(uid, RECORD_IN_BLOCK, h->number,
			h->at), r) == 0)
			return (data);
		free(data);
	}
	errno = ENODATA;
	err_sys(err, "sequence %" PRIu64 " in block %08" PRIx32, h->seq, h->number);
	return (NULL);
}

bool
large_is_absent(const struct err *err)
{
	return (err->sys == ENODATA || err->sys == ENOENT);
}

bool
series_parse(const struct journal_entry *e, struct series *x)
{
	struct rd in = rd_of(e->payload.p, e->payload.n);

	x->number = rd_u32(&in);
	x->at = rd_u32(&in);
	x->bytes = rd_u32(&in);
	x->first = rd_u64(&in);
	x->last = rd_u64(&in);
	x->checks = rd_u64(&in);
	(void)rd_bytes(&in, SERIES_ZEROS);
	x->whole = rd_bytes(&in, rd_left(&in));
	return (rd_end(&in) == 0 && x->number != 0 && x->bytes <= RECORD_MAX && x->at <= UINT32_MAX - x->bytes &&
	    x->first != 0 && x->first <= x->last && x->last <= STORE_SEQ_MAX && x->last - x->first < x->bytes / RECORD_HEAD &&
	    (x->whole.n == 0 || x->whole.n == x->bytes));
}

uint8_t *
series_load(struct store *store, uint64_t uid, const struct series *x, size_t *n, struct err *err)
{
	*n = x->bytes;
	return (bytes_load(store, uid, x->number, x->at, RECORD_HEAD, n, err));
}
