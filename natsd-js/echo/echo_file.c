#include "config.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#define XXH_STATIC_LINKING_ONLY /* a state on the stack */
#include <xxhash.h>

#include "common/base/array.h"
#include "common/base/cursor.h"
#include "common/base/log.h"
#include "common/disk/disk.h"
#include "natsd-js/echo/echo_file.h"

#define MAGIC 0x4f484345u /* "ECHO" */
#define HEAD_BYTES 40u
#define CHECKED_AT 16u
#define PAYLOAD_MAX (64u << 20)
#define WINDOW_BYTES (1u << 20)

struct mark {
	uint64_t ring;
	uint64_t position;
};

struct echo_file {
	struct disk *disk;
	int handle;
	uint64_t size; /* bytes of whole records */
	uint64_t last; /* sequence */
	struct mark *marks;
	size_t nmarks, marks_room;
};

struct head {
	uint32_t magic, len;
	uint64_t check, ring, position, sequence;
};

/* ---- the record ---- */

static void
head_encode(uint8_t out[HEAD_BYTES], const struct head *h)
{
	struct wr w = wr_of(out, HEAD_BYTES);

	wr_u32(&w, h->magic);
	wr_u32(&w, h->len);
	wr_u64(&w, h->check);
	wr_u64(&w, h->ring);
	wr_u64(&w, h->position);
	wr_u64(&w, h->sequence);
}

static void
head_decode(const uint8_t in[HEAD_BYTES], struct head *h)
{
	struct rd r = rd_of(in, HEAD_BYTES);

	h->magic = rd_u32(&r);
	h->len = rd_u32(&r);
	h->check = rd_u64(&r);
	h->ring = rd_u64(&r);
	h->position = rd_u64(&r);
	h->sequence = rd_u64(&r);
}

static uint64_t
check_of(const uint8_t head[HEAD_BYTES], struct str payload, uint64_t offset)
{
	XXH3_state_t state;

	XXH3_64bits_reset_withSeed(&state, offset);
	XXH3_64bits_update(&state, head + CHECKED_AT, HEAD_BYTES - CHECKED_AT);
	if (payload.n > 0)
		XXH3_64bits_update(&state, payload.p, payload.n);
	return (XXH3_64bits_digest(&state));
}

/* ---- marks ---- */

static struct mark *
mark_of(const struct echo_file *f, uint64_t ring)
{
	for (size_t i = 0; i < f->nmarks; i++)
		if (f->marks[i].ring == ring)
			return (&f->marks[i]);
	return (NULL);
}

static int
mark_raise(struct echo_file *f, uint64_t ring, uint64_t position, struct err *e)
{
	struct mark *m = mark_of(f, ring);

	if (m == NULL) {
		if (ARRAY_RESERVE(f->marks, f->marks_room, f->nmarks + 1) != 0)
			return (err_set(e, "marks: no memory"));
		m = &f->marks[f->nmarks++];
		*m = (struct mark){ .ring = ring };
	}
	if (position > m->position)
		m->position = position;
	return (0);
}

bool
echo_file_mark(const struct echo_file *f, uint64_t ring, uint64_t *position)
{
	const struct mark *m = mark_of(f, ring);

	if (m != NULL)
		*position = m->position;
	return (m != NULL);
}

/* ---- reading ---- */

/* Some of the file: to start again must not take a system call a record. */
struct window {
	uint8_t *data;
	size_t room, n;
	uint64_t from;
};

/* The n bytes at offset, which lie before end; NULL: why. */
static const uint8_t *
window_at(const struct echo_file *f, struct window *w, uint64_t offset, size_t n, uint64_t end,
    struct err *e)
{
	size_t want = end - offset < WINDOW_BYTES ? (size_t)(end - offset) : WINDOW_BYTES;
	ssize_t got;

	if (offset >= w->from && offset + n <= w->from + w->n)
		return (w->data + (offset - w->from));
	want = want < n ? n : want;
	if (ARRAY_RESERVE(w->data, w->room, want) != 0) {
		err_set(e, "echo file: no memory");
		return (NULL);
	}
	errno = ENODATA;
	got = disk_read(f->disk, f->handle, w->data, want, offset);
	w->from = offset;
	w->n = got < 0 ? 0 : (size_t)got;
	if (w->n >= n)
		return (w->data);
	err_sys(e, "echo file: read at %llu", (unsigned long long)offset);
	return (NULL);
}

/* The record at `offset`.  1; 0: no whole record there; -1. */
static int
record_read(const struct echo_file *f, struct window *w, uint64_t offset, uint64_t end,
    struct head *h, struct err *e)
{
	const uint8_t *raw;
	struct str payload;

	if (end - offset < HEAD_BYTES)
		return (0);
	if ((raw = window_at(f, w, offset, HEAD_BYTES, end, e)) == NULL)
		return (-1);
	head_decode(raw, h);
	if (h->magic != MAGIC || h->len > PAYLOAD_MAX || end - offset - HEAD_BYTES < h->len)
		return (0);
	if ((raw = window_at(f, w, offset, HEAD_BYTES + h->len, end, e)) == NULL)
		return (-1);
	payload = (struct str){ .p = (const char *)raw + HEAD_BYTES, .n = h->len };
	return (h->check == check_of(raw, payload, offset) ? 1 : 0);
}

/* Walks all whole records; fn returns false to stop.  The offset behind the last one. */
static int
walk(struct echo_file *f, uint64_t end, bool (*fn)(struct echo_file *, const struct head *, void *),
    void *arg, uint64_t *stopped, struct err *e)
{
	struct window w = { .data = NULL };
	uint64_t at = 0;
	struct head h;
	int rc;

	while ((rc = record_read(f, &w, at, end, &h, e)) == 1) {
		at += HEAD_BYTES + h.len;
		if (!fn(f, &h, arg))
			break;
	}
	free(w.data);
	*stopped = at;
	return (rc < 0 ? -1 : 0);
}

static bool
recover_one(struct echo_file *f, const struct head *h, void *arg)
{
	f->last = h->sequence;
	return (mark_raise(f, h->ring, h->position, arg) == 0);
}

int
echo_file_recover(struct echo_file *f, struct err *e)
{
	uint64_t size;

	if (disk_size(f->disk, f->handle, &size) != 0)
		return (err_sys(e, "echo file"));
	if (walk(f, size, recover_one, e, &f->size, e) != 0)
		return (-1);
	if (f->size < size) {
		log_warn("echo file: torn tail of %llu bytes dropped",
		    (unsigned long long)(size - f->size));
		if (disk_truncate(f->disk, f->handle, f->size) != 0)
			return (err_sys(e, "echo file: cut"));
	}
	return (0);
}

struct wanted {
	uint64_t ring, position, sequence;
};

static bool
find_one(struct echo_file *f, const struct head *h, void *arg)
{
	struct wanted *w = arg;

	(void)f;
	if (h->ring == w->ring && h->position == w->position)
		w->sequence = h->sequence;
	return (w->sequence == 0);
}

uint64_t
echo_file_find(struct echo_file *f, uint64_t ring, uint64_t position)
{
	struct wanted w = { .ring = ring, .position = position };
	uint64_t stopped;
	struct err e;

	if (walk(f, f->size, find_one, &w, &stopped, &e) != 0)
		log_error("%s", e.text);
	return (w.sequence);
}

/* ---- writing ---- */

static int
open_or_create(struct disk *disk, const char *name)
{
	int handle = disk_open(disk, DISK_ROOT, name, DISK_WRITE);

	return (handle != -1 ? handle : disk_open(disk, DISK_ROOT, name, DISK_CREATE));
}

struct echo_file *
echo_file_open(struct disk *disk, struct err *e)
{
	struct echo_file *f = calloc(1, sizeof(*f));

	if (f == NULL || (f->handle = open_or_create(disk, "echo")) == -1) {
		err_sys(e, "volatile store: echo");
		free(f);
		return (NULL);
	}
	f->disk = disk;
	return (f);
}

/* One record at an offset of a file, by one write. */
static int
record_write(struct disk *disk, int handle, uint64_t offset, struct head *h, struct str payload,
    struct err *e)
{
	uint8_t raw[HEAD_BYTES];
	struct iovec iov[2] = { { raw, HEAD_BYTES }, { 0 } };

	if (payload.n > PAYLOAD_MAX)
		return (err_set(e, "payload of %zu bytes", payload.n));
	h->magic = MAGIC;
	h->len = (uint32_t)payload.n;
	/* The checksum covers the encoded head, so it is encoded twice. */
	head_encode(raw, h);
	h->check = check_of(raw, payload, offset);
	head_encode(raw, h);
	memcpy(&iov[1].iov_base, &payload.p, sizeof(payload.p));
	iov[1].iov_len = payload.n;
	if (disk_writev_all(disk, handle, iov, 2, offset) == 0)
		return (0);
	return (err_sys(e, "write %zu bytes", HEAD_BYTES + payload.n));
}

uint64_t
echo_file_append(struct echo_file *f, uint64_t ring, uint64_t position, struct str payload,
    struct err *e)
{
	struct head h = { .ring = ring, .position = position, .sequence = f->last + 1 };

	if (record_write(f->disk, f->handle, f->size, &h, payload, e) != 0) {
		err_wrap(e, "echo file: append");
		return (0);
	}
	if (mark_raise(f, ring, position, e) != 0)
		return (0);
	f->size += HEAD_BYTES + payload.n;
	return (f->last = h.sequence);
}

int
echo_file_quarantine(struct echo_file *f, uint64_t ring, uint64_t position, struct str payload,
    struct err *e)
{
	struct head h = { .ring = ring, .position = position };
	int handle = open_or_create(f->disk, "quarantine"), rc;
	uint64_t size;

	if (handle == -1)
		return (err_sys(e, "quarantine"));
	if ((rc = disk_size(f->disk, handle, &size)) != 0)
		err_sys(e, "quarantine");
	else if ((rc = record_write(f->disk, handle, size, &h, payload, e)) != 0)
		err_wrap(e, "quarantine");
	disk_close(f->disk, handle);
	return (rc);
}

uint64_t
echo_file_last(const struct echo_file *f)
{
	return (f->last);
}
