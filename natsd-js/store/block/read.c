/*
 * The bytes of a block, wherever they are.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/cursor.h"
#include "natsd-js/store/block/large.h"

#define STORE_HANDLES 512u   /* block files open for reading */

struct open_block {
	uint64_t uid;
	uint32_t number;
	int handle;	      /* -1: none */
	uint32_t reads;	      /* small ones, since it was mapped or could not be */
	struct file_map map;  /* of who reads many of them */
};

/* A run of bytes of a block file: who reads one message after the other. */
#define WINDOW_FIRST 4096u
#define WINDOW_LARGE (1u << 20) /* more than that is not kept */
struct window {
	uint64_t uid; /* 0: holds nothing */
	uint32_t number, from, len;
	bool near;	   /* the last one of a block at random was where it should be */
	uint32_t at;	   /* where the message stands that was read last */
	uint32_t next;	   /* where the reader would go on, and for which message */
	uint64_t next_seq;
	uint8_t *data;
	size_t room;
};

struct block_reads {
	struct open_block open[STORE_HANDLES]; /* at the hash of uid and number, or not at all */
	struct window window;
};

void
block_name(char name[BLOCK_NAME_BYTES], uint32_t number)
{
	snprintf(name, BLOCK_NAME_BYTES, "%08x.blk", number);
}

/* A missing block is lost, but a missing folder may come back: it must not look like the former. */
static int
folder_of_blocks(struct stream *s, struct err *err)
{
	int folder = stream_folder(s, err);

	if (folder < 0 && errno == ENOENT) {
		errno = EIO;
		err_sys(err, "the folder of stream %016" PRIx64 " is missing", s->uid);
	}
	return (folder);
}

/* ---- files open for reading ---- */

#define MAPPED_MOST 4096u /* bytes; more are copied by the system as fast */
#define READ_STEPS 12u	  /* of one, beside its bytes */
#define MAP_AFTER 32u	  /* small reads */
#define READERS_S 30	  /* after a read, in the time of the stream's messages */

bool
stream_has_readers(const struct stream *s)
{
	return (s->blocks->read_at != 0 && llabs(s->last_time / NS_PER_S - s->blocks->read_at / NS_PER_S) < READERS_S);
}

void
stream_ignore_reads(struct stream *s, int64_t read_at)
{
	s->blocks->read_at = read_at;
}

static void
open_block_close(struct store *store, struct open_block *o)
{
	disk_close(store->disk, o->handle);
	file_map_close(&o->map);
	o->handle = -1;
}

int
block_cache_init(struct block_cache *c, void (*on_loss)(struct stream *, uint64_t))
{
	c->reads = calloc(1, sizeof(*c->reads));
	if (c->reads == NULL)
		return (-1);
	TAILQ_INIT(&c->searched);
	c->on_loss = on_loss;
	for (unsigned i = 0; i < STORE_HANDLES; i++)
		c->reads->open[i].handle = -1;
	return (0);
}

void
block_cache_free(struct store *store)
{
	for (unsigned i = 0; i < STORE_HANDLES; i++)
		open_block_close(store, &store->blocks->reads->open[i]);
	store_spares_free(store);
	free(store->blocks->reads->window.data);
	free(store->blocks->reads);
}

void
store_window_drop(struct store *store)
{
	store->blocks->reads->window.uid = 0;
}

void
store_handles_drop(struct store *store, uint64_t uid, uint32_t number)
{
	for (unsigned i = 0; i < STORE_HANDLES; i++) {
		struct open_block *o = &store->blocks->reads->open[i];

		if (o->handle >= 0 && o->uid == uid && (number == 0 || o->number == number))
			open_block_close(store, o);
	}
	if (store->blocks->reads->window.uid == uid && (number == 0 || store->blocks->reads->window.number == number))
		store->blocks->reads->window.uid = 0;
}

static int
handle_open(struct stream *s, const char *name, struct err *err)
{
	struct disk *disk = s->store->disk;
	int folder = folder_of_blocks(s, err), handle;

	if (folder < 0)
		return (-1);
	handle = disk_open(disk, folder, name, DISK_READ);
	if (handle < 0)
		err_sys(err, "open block %s", name);
	disk_close(disk, folder);
	return (handle);
}

static struct open_block *
open_of(struct stream *s, uint32_t number)
{
	return (&s->store->blocks->reads->open[(s->uid + number) % STORE_HANDLES]);
}

static int
handle_get(struct stream *s, uint32_t number, struct err *err)
{
	struct store *store = s->store;
	struct open_block *o = open_of(s, number);
	char name[BLOCK_NAME_BYTES];
	int handle;

	if (o->handle >= 0 && o->number == number && o->uid == s->uid)
		return (o->handle);
	block_name(name, number);
	handle = handle_open(s, name, err);
	/* These here are the first that can be done without. */
	if (handle < 0 && (errno == EMFILE || errno == ENFILE)) {
		for (unsigned i = 0; i < STORE_HANDLES; i++)
			open_block_close(store, &store->blocks->reads->open[i]);
		handle = handle_open(s, name, err);
	}
	if (handle < 0)
		return (-1);
	open_block_close(store, o);
	*o = (struct open_block){ .uid = s->uid, .number = number, .handle = handle };
	return (handle);
}

/*
 * Bytes of the file of the block, which is open: as disk_read().  One of which many small pieces are read is
 * mapped as far as it goes; when something of that cannot be had the disk is asked, which says why.
 */
static ssize_t
file_read(struct block *b, int handle, void *to, size_t n, uint32_t at)
{
	struct open_block *o = open_of(b->stream, b->number);
	struct disk *disk = b->stream->store->disk;

	b->stream->blocks->read_at = b->stream->last_time;
	if (n > MAPPED_MOST)
		return (disk_read(disk, handle, to, n, at));
	if (o->map.bytes < at + n && ++o->reads >= MAP_AFTER) {
		file_map_close(&o->map);
		(void)disk_map(disk, handle, b->synced, &o->map);
		o->reads = 0;
	}
	if (o->map.bytes >= at + n) {
		if (file_map_copy(&o->map, to, n, at, mono_now()) == 0)
			return ((ssize_t)n);
		file_map_close(&o->map);
	}
	return (disk_read(disk, handle, to, n, at));
}

int
block_open(struct block *b, struct err *err)
{
	return (handle_get(b->stream, b->number, err) < 0 ? -1 : 0);
}

int
block_file_read(struct block *b, void *to, size_t n, uint32_t at)
{
	int handle = handle_get(b->stream, b->number, NULL);

	return (handle >= 0 && file_read(b, handle, to, n, at) == (ssize_t)n ? 0 : -1);
}

/* ---- scanning all of it ---- */

static struct record_bytes
piece(const struct block *b, const uint8_t *data, size_t n, uint64_t base)
{
	return ((struct record_bytes){ .data = data, .n = n, .base = base, .uid = b->stream->uid,
		.file = RECORD_IN_BLOCK, .number = b->number });
}

#define SCAN_BYTES (64u << 10)

struct scan {
	int (*fn)(void *, const struct record *, uint32_t);
	void *arg;
	unsigned gaps;
};

static int
scan_piece(struct scan *x, const struct record_bytes *p)
{
	struct record r;
	size_t next = 0, at;

	for (at = record_find(p, 0, &r); at < p->n; at = record_find(p, next, &r)) {
		x->gaps += at != next;
		next = at + record_padded(r.bytes);
		if (x->fn(x->arg, &r, (uint32_t)(p->base + at)) != 0)
			return (-1);
	}
	x->gaps += next < p->n;
	return (0);
}

/*
 * The part in the file from an offset on, as a whole.  What a damaged entry says of its length is
 * believed no further than the file goes.
 */
static enum result
scan_whole(struct block *b, int handle, uint32_t from, struct scan *x, int *bad, struct err *err)
{
	struct disk *disk = b->stream->store->disk;
	struct record_bytes p;
	uint64_t there, want;
	uint8_t *data;
	ssize_t got;

	if (disk_size(disk, handle, &there) != 0) {
		err_sys(err, "size of block %08x", b->number);
		return (RESULT_ERROR);
	}
	want = there < b->synced ? there : b->synced;
	want = want > from ? want - from : 0;
	if ((data = malloc(want == 0 ? 1 : (size_t)want)) == NULL)
		return (store_no_memory(err));
	got = disk_read(disk, handle, data, (size_t)want, from);
	if (got > 0) {
		p = piece(b, data, (size_t)got, from);
		*bad = scan_piece(x, &p);
	}
	if (got < 0)
		err_sys(err, "read block %08x", b->number);
	x->gaps += got >= 0 && (uint64_t)got + from < b->synced;
	free(data);
	return (got < 0 ? RESULT_ERROR : RESULT_OK);
}

/* Whole records that verify, one behind the other; how many bytes they take. */
static uint32_t
scan_good(struct scan *x, const struct record_bytes *p, int *bad)
{
	struct record r;
	size_t at = 0;

	while (at < p->n && *bad == 0 && record_decode(p->data + at, p->n - at,
		record_place(p->uid, p->file, p->number, p->base + at), &r) == 0 &&
	    record_padded(r.bytes) <= p->n - at) {
		*bad = x->fn(x->arg, &r, (uint32_t)(p->base + at));
		at += record_padded(r.bytes);
	}
	return ((uint32_t)at);
}

/*
 * The part in the file, piece by piece, so that no more memory than one of them is touched; but from something on
 * that does not fit into a piece, or does not verify, as a whole.
 */
static enum result
scan_file(struct block *b, struct scan *x, int *bad, struct err *err)
{
	struct disk *disk = b->stream->store->disk;
	int handle = handle_get(b->stream, b->number, err);
	enum result result = RESULT_OK;
	uint32_t from = 0, good = 1;
	struct record_bytes p;
	uint8_t *data;
	ssize_t got;

	if (handle < 0 && errno == ENOENT)
		x->gaps++;
	if (handle < 0)
		return (errno == ENOENT ? RESULT_OK : RESULT_ERROR);
	data = malloc(SCAN_BYTES);
	if (data == NULL)
		return (store_no_memory(err));
	while (from < b->synced && good > 0 && *bad == 0) {
		got = disk_read(disk, handle, data, b->synced - from < SCAN_BYTES ?
		    b->synced - from : SCAN_BYTES, from);
		p = piece(b, data, got < 0 ? 0 : (size_t)got, from);
		good = scan_good(x, &p, bad);
		from += good;
	}
	free(data);
	if (from < b->synced && *bad == 0)
		result = scan_whole(b, handle, from, x, bad, err);
	return (result);
}

/* Behind the part in the file: in memory, on its way, and waiting. */
static const uint8_t *
memory_at(const struct block *b, uint32_t offset)
{
	uint32_t from = offset < b->cut ? b->synced : b->cut;
	const uint8_t *data = offset < b->cut ? b->flight : b->tail.data;

	return (data + (offset - from - extent_bytes(b, from, offset)));
}

static enum result
scan_extent(struct block *b, const struct extent *e, struct scan *x, int *bad, struct err *err)
{
	struct record_bytes p = piece(b, e->large == NULL ? NULL : e->large->data, e->bytes,
	    e->at);
	int handle = e->large != NULL ? -1 : handle_get(b->stream, b->number, err);
	uint8_t *data;
	ssize_t got;

	if (e->large != NULL) {
		*bad = scan_piece(x, &p);
		return (RESULT_OK);
	}
	if (handle < 0)
		return (errno == ENOENT ? RESULT_OK : RESULT_ERROR);
	data = malloc(e->bytes);
	if (data == NULL)
		return (store_no_memory(err));
	got = disk_read(b->stream->store->disk, handle, data, e->bytes, e->at);
	p.data = data;
	p.n = got < 0 ? 0 : (size_t)got;
	if (got < 0)
		err_sys(err, "read block %08x", b->number);
	else
		*bad = scan_piece(x, &p);
	free(data);
	return (got < 0 ? RESULT_ERROR : RESULT_OK);
}

/* What is not known to be in the file: records in memory, and between them large ones. */
static enum result
scan_rest(struct block *b, struct scan *x, int *bad, struct err *err)
{
	enum result result = RESULT_OK;
	const struct extent *e;
	struct record_bytes p;
	uint32_t at, end;

	for (at = b->synced; at < b->len && *bad == 0 && result == RESULT_OK; at = end) {
		e = extent_from(b, at);
		if (e != NULL && e->at == at) {
			end = at + e->bytes;
			result = scan_extent(b, e, x, bad, err);
			continue;
		}
		end = at < b->cut ? b->cut : b->len;
		if (e != NULL && e->at < end)
			end = e->at;
		p = piece(b, memory_at(b, at), end - at, at);
		*bad = scan_piece(x, &p);
	}
	return (result);
}

enum result
block_scan(struct block *b, int (*fn)(void *, const struct record *, uint32_t), void *arg,
    unsigned *gaps, struct err *err)
{
	struct scan x = { .fn = fn, .arg = arg };
	enum result result = RESULT_OK;
	struct steps_held held = steps_hold();
	struct err why;
	int bad = 0;

	steps_take(block_numbers(b) / 2 + b->len / STEPS_BYTES);
	if (b->synced > 0)
		result = scan_file(b, &x, &bad, &why);
	if (result == RESULT_OK && bad == 0)
		result = scan_rest(b, &x, &bad, &why);
	steps_release(held);
	if (result != RESULT_OK)
		block_read_failed(b, &why);
	if (result != RESULT_OK && err != NULL)
		*err = why;
	if (gaps != NULL)
		*gaps = x.gaps;
	if (bad != 0)
		err_set(err, "out of memory");
	return (bad != 0 ? RESULT_ERROR : result);
}

/* ---- one message ---- */

/*
 * What is not in the part that is known to be in the file: where it lies in memory, and where that
 * ends; NULL: in the file up to *end, or, when that is offset, nowhere.
 */
static const uint8_t *
bytes_behind(const struct block *b, uint32_t offset, uint32_t *end)
{
	const struct extent *e = extent_from(b, offset);

	*end = offset < b->cut ? b->cut : b->len;
	if (e == NULL || e->at > offset) {
		if (e != NULL && e->at < *end)
			*end = e->at;
		return (memory_at(b, offset));
	}
	*end = e->at + e->bytes;
	if (e->large == NULL)
		return (NULL);
	return (e->large->data + (offset - e->at));
}

static const uint8_t *
not_there(const struct block *b, uint32_t offset, struct err *err)
{
	errno = ENODATA;
	err_sys(err, "block %08x ends at %" PRIu32, b->number, offset);
	return (NULL);
}

/* What a large record took is given back with the next small one. */
static int
window_room(struct window *w, size_t want, struct err *err)
{
	if (want <= w->room && (w->room <= WINDOW_LARGE || want > WINDOW_LARGE))
		return (0);
	free(w->data);
	w->room = want < WINDOW_BYTES ? WINDOW_BYTES : want;
	w->data = malloc(w->room);
	if (w->data != NULL)
		return (0);
	w->room = 0;
	return (err_set(err, "out of memory"));
}

const uint8_t *
block_bytes(struct block *b, uint32_t offset, size_t n, size_t want, size_t *have, struct err *err)
{
	struct window *w = &b->stream->store->blocks->reads->window;
	uint32_t end = b->synced; /* of what is in the file */
	const uint8_t *memory;
	ssize_t got;
	int handle;

	if (offset >= b->synced) {
		memory = bytes_behind(b, offset, &end);
		*have = end - offset;
		if (memory != NULL || end == offset)
			return (memory != NULL ? memory : not_there(b, offset, err));
	}
	if (w->uid == b->stream->uid && w->number == b->number && offset >= w->from &&
	    offset - w->from < w->len && n <= w->len - (offset - w->from)) {
		*have = w->len - (offset - w->from);
		return (w->data + (offset - w->from));
	}
	w->uid = 0;
	if (want < n)
		want = n;
	if (want > end - offset)
		want = end - offset;
	if (want < n)
		return (not_there(b, end, err));
	if (window_room(w, want, err) != 0)
		return (NULL);
	steps_take(READ_STEPS + want / (4 * STEPS_BYTES));
	handle = handle_get(b->stream, b->number, err);
	got = handle < 0 ? -1 : file_read(b, handle, w->data, want, offset);
	if (got < 0) {
		if (handle >= 0)
			err_sys(err, "read block %08x at %" PRIu32, b->number, offset);
		return (NULL);
	}
	if ((size_t)got < n) {
		errno = ENODATA;
		err_sys(err, "block %08x is cut to %" PRIu32, b->number, offset + (uint32_t)got);
		return (NULL);
	}
	w->uid = b->stream->uid;
	w->number = b->number;
	w->from = offset;
	w->len = (uint32_t)got;
	*have = (size_t)got;
	return (w->data);
}

/* Does not verify, or is not there: that is damage, if nothing else is wrong. */
static enum result
unreadable(const struct err *err)
{
	return (err->sys == ENODATA || err->sys == ENOENT ? RESULT_DAMAGED : RESULT_ERROR);
}

/* From offset on, by the lengths that the heads say, to the message; then it is checked. */
static enum result
walk(struct block *b, uint32_t offset, size_t want, uint64_t seq, struct record *r,
    struct err *err)
{
	const uint8_t *p;
	size_t have;

	for (;;) {
		if (offset >= b->len)
			return (RESULT_DAMAGED);
		p = block_bytes(b, offset, RECORD_HEAD, want, &have, err);
		if (p == NULL)
			return (unreadable(err));
		record_peek(p, r);
		if (r->bytes < RECORD_HEAD || r->bytes > b->len - offset)
			return (RESULT_DAMAGED);
		if (r->type == RECORD_MESSAGE && r->seq >= seq)
			break;
		offset += (uint32_t)record_padded(r->bytes);
	}
	if (r->seq != seq)
		return (RESULT_DAMAGED);
	if (have < r->bytes)
		p = block_bytes(b, offset, r->bytes, want, &have, err);
	if (p == NULL)
		return (unreadable(err));
	if (record_decode(p, have, record_place(b->stream->uid, RECORD_IN_BLOCK, b->number,
		offset), r) != 0)
		return (RESULT_DAMAGED);
	b->stream->store->blocks->reads->window.at = offset;
	b->stream->store->blocks->reads->window.next = offset + (uint32_t)record_padded(r->bytes);
	return (RESULT_OK);
}

#define NEAR_LEAST 1024u /* bytes of a step: less is read as a whole */
#define FAR_TRIES 8u
#define FAR_MOST (64u << 10) /* bytes of one of them */
#define SOUGHT_MOST 64u	     /* then it costs less to read where all of them are */

struct seeking {
	const struct block *b;
	uint64_t seq;
	uint64_t intact; /* the counted bytes of the live messages that verify */
	uint32_t offset;
};

static int
seek_record(void *arg, const struct record *r, uint32_t offset)
{
	struct seeking *k = arg;

	if (r->type == RECORD_MESSAGE && r->seq == k->seq)
		k->offset = offset;
	if (r->type == RECORD_MESSAGE && r->seq >= k->b->first && r->seq <= k->b->last &&
	    !block_dead(k->b, (uint32_t)(r->seq - k->b->first)))
		k->intact += stream_record_size(k->b->stream, r);
	return (0);
}

/* Is the head of the message at p? */
static bool
is_head(const uint8_t *p, uint64_t seq)
{
	struct record r;

	record_peek(p, &r);
	return (r.seq == seq && r.type == RECORD_MESSAGE);
}

/* Where in low..high the message stands, looked for from `at` to both sides; 0: it does not. */
static uint32_t
head_find(struct block *b, uint32_t at, uint32_t low, uint32_t high, uint64_t seq, struct err *err)
{
	size_t have;
	const uint8_t *p = block_bytes(b, low, high - low, high - low, &have, err);

	for (uint32_t off = 0; p != NULL && (off <= at - low || at + off + RECORD_HEAD <= high);
	     off += 8) {
		if (at + off + RECORD_HEAD <= high && is_head(p + (at + off - low), seq))
			return (at + off);
		if (off <= at - low && is_head(p + (at - off - low), seq))
			return (at - off);
	}
	return (0);
}

#define NEAR_SLACK 64u

/*
 * Where it should be, when the messages of its step are about as long as each other: some of them are
 * read, not all before it; when the last one was where it should be, this one only.  Not found: it is
 * looked for from the beginning of the step.
 */
static enum result
read_near(struct block *b, uint64_t seq, struct record *r, struct err *err)
{
	struct window *w = &b->stream->store->blocks->reads->window;
	uint32_t number = (uint32_t)(seq - b->first), step = number / BLOCK_STEP;
	uint32_t from = b->steps[step], to = step + 1 < b->steps_room ? b->steps[step + 1] : 0;
	uint32_t one, low, high, at, found = 0;

	if (to <= from || to > b->synced || to - from < NEAR_LEAST)
		return (RESULT_NONE);
	one = (to - from) / BLOCK_STEP;
	at = from + one * (number % BLOCK_STEP) / 8 * 8;
	low = at - from > NEAR_SLACK ? at - NEAR_SLACK : from;
	high = to - at > one + 2 * NEAR_SLACK ? at + one + 2 * NEAR_SLACK : to;
	if (w->near)
		found = head_find(b, at, low, high, seq, err);
	if (found == 0) {
		low = at - from > 2 * one ? at - 2 * one / 8 * 8 : from;
		high = to - at > 3 * one ? at + 3 * one : to;
		found = head_find(b, at, low, high, seq, err);
	}
	w->near = found != 0 && found + NEAR_SLACK >= at && found <= at + NEAR_SLACK;
	return (found == 0 ? RESULT_NONE : walk(b, found, 0, seq, r, err));
}

/*
 * Nobody has asked yet where the messages of the block are.  As they are about as long as each other it is
 * looked where this one should be; what verifies there says how far off that was.
 */
static enum result
read_far(struct block *b, uint64_t seq, struct record *r, struct err *err)
{
	uint64_t low = b->first, high = b->last + 1; /* the messages at from and to */
	uint32_t from = 0, to = b->contents_at != 0 ? b->contents_at : b->len, at, one, want;
	struct record_bytes p;
	size_t have, found;

	for (unsigned i = 0; i < FAR_TRIES && from < to && low <= seq && seq < high; i++) {
		one = (uint32_t)((to - from) / (high - low)) + 1;
		want = one > FAR_MOST / 8 ? FAR_MOST : one * 8;
		want = want < WINDOW_FIRST ? WINDOW_FIRST : want;
		at = from + (uint32_t)((double)(to - from) * (double)(seq - low) / (double)(high - low));
		at = at - from > want / 4 ? (at - want / 4) / 8 * 8 : from;
		p = piece(b, block_bytes(b, at, 1, want, &have, err), 0, at);
		p.n = have < want ? have : want;
		found = p.data == NULL ? 0 : record_find(&p, 0, r);
		while (p.data != NULL && found < p.n && r->type != RECORD_MESSAGE)
			found = record_find(&p, found + record_padded(r->bytes), r);
		if (p.data == NULL || found >= p.n)
			return (RESULT_NONE);
		if (r->seq <= seq && (seq - r->seq) * one <= want)
			return (walk(b, at + (uint32_t)found, want, seq, r, err));
		if (r->seq <= seq) {
			low = r->seq;
			from = at + (uint32_t)found;
		} else {
			high = r->seq;
			to = at + (uint32_t)found;
		}
	}
	return (RESULT_NONE);
}

static enum result
read_by_steps(struct block *b, uint64_t seq, struct record *r, struct err *err)
{
	uint32_t step = (uint32_t)(seq - b->first) / BLOCK_STEP;

	if (step >= b->steps_room || b->steps[step] == 0)
		return (RESULT_DAMAGED);
	if (read_near(b, seq, r, err) == RESULT_OK)
		return (RESULT_OK);
	return (walk(b, b->steps[step], WINDOW_FIRST, seq, r, err));
}

static enum result
read_once(struct block *b, uint64_t seq, struct record *r, struct err *err)
{
	struct window *w = &b->stream->store->blocks->reads->window;
	bool same = w->uid == b->stream->uid && w->number == b->number;
	enum result result;

	if (same && w->next_seq == seq && w->next < b->len &&
	    walk(b, w->next, WINDOW_BYTES, seq, r, err) == RESULT_OK)
		return (RESULT_OK);
	/* Who looked whether it is the right one now reads it. */
	if (same && w->next_seq == seq + 1 && walk(b, w->at, WINDOW_FIRST, seq, r, err) == RESULT_OK)
		return (RESULT_OK);
	result = read_by_steps(b, seq, r, err);
	if (result == RESULT_OK || block_is_placed(b))
		return (result);
	if (b->sought < SOUGHT_MOST && read_far(b, seq, r, err) == RESULT_OK) {
		b->sought++;
		return (RESULT_OK);
	}
	result = block_steps(b, err);
	return (result != RESULT_OK ? result : read_by_steps(b, seq, r, err));
}

/* The heads on the way may be damaged: the whole block is looked through. */
static enum result
read_slowly(struct block *b, uint64_t seq, struct record *r, struct err *err)
{
	struct seeking k = { .b = b, .seq = seq };
	enum result result = block_scan(b, seek_record, &k, NULL, err);

	if (result != RESULT_OK)
		return (result);
	result = k.offset == 0 ? RESULT_DAMAGED : walk(b, k.offset, WINDOW_FIRST, seq, r, err);
	if (result == RESULT_DAMAGED)
		r->bytes = b->bytes > k.intact ? (uint32_t)(b->bytes - k.intact) : 0;
	return (result);
}

enum result
block_place(struct block *b, uint64_t seq, uint32_t *offset, struct record *r, struct err *err)
{
	enum result result = block_read(b, seq, r, err);

	if (result == RESULT_OK)
		*offset = b->stream->store->blocks->reads->window.at;
	return (result);
}

enum result
read_is_late(struct err *err)
{
	errno = ETIMEDOUT;
	err_sys(err, "the disk does not answer");
	return (RESULT_ERROR);
}

enum result
block_read(struct block *b, uint64_t seq, struct record *r, struct err *err)
{
	struct store *store = b->stream->store;
	enum result result;
	struct err why;

	why.sys = 0;
	result = read_once(b, seq, r, &why);

	/* A second read decides: the first may have been unlucky on its way (S5). */
	if (result == RESULT_DAMAGED) {
		store_handles_drop(store, b->stream->uid, b->number);
		result = read_slowly(b, seq, r, &why);
	}
	if (bounded_reads_are_late())
		result = read_is_late(&why);
	steps_take_bytes(result == RESULT_OK ? r->bytes : 0);
	if (result == RESULT_ERROR)
		block_read_failed(b, &why);
	if (result == RESULT_OK) {
		struct window *w = &store->blocks->reads->window;

		if (w->uid != b->stream->uid || w->number != b->number) {
			w->uid = b->stream->uid;
			w->number = b->number;
			w->len = 0;
		}
		w->next_seq = seq + 1;
	}
	if (result == RESULT_DAMAGED)
		err_set(err, "sequence %" PRIu64 " in block %08x is damaged", seq, b->number);
	else if (result != RESULT_OK && err != NULL)
		*err = why;
	return (result);
}
