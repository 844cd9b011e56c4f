/*
 * What is erased must not be in the file any more, and what stands beside it must survive a power cut:
 * the bytes as they are from now on go to the end, as a copy; then the frame is written anew in its
 * place, and the copy goes.
 */
#include "config.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/disk/disk_coded_priv.h"

struct erasing {
	struct coded *c;
	struct desk *d;
	int handle;
	struct coded_file *f;
	const uint8_t *data; /* which takes the place */
	uint64_t from, to;
	struct frame *list; /* frames that have some of the bytes, or had */
	unsigned count, room;
	bool gaps; /* an erasure did not come to its end: what was its frame may be no frame */
	uint8_t *now; /* FRAME_MAX */
	uint8_t *slot; /* FRAME_ROOM */
};

static int
list_add(struct erasing *e, const struct frame *f)
{
	if (ARRAY_RESERVE(e->list, e->room, e->count + 1) != 0)
		return (-1);
	e->list[e->count++] = *f;
	return (0);
}

static int
write_chance(struct erasing *e, uint64_t at, uint64_t end)
{
	size_t n;

	for (; at < end; at += n) {
		n = end - at < FRAME_MAX ? (size_t)(end - at) : FRAME_MAX;
		if (coding_chance(e->now, n) != 0 ||
		    disk_write_all(e->c->below, e->handle, e->now, n, at) != 0)
			return (-1);
	}
	return (0);
}

/* All frames of the runs that may have some of the bytes; or of all, with what lies between them. */
static int
frames_find(struct erasing *e)
{
	uint64_t at = CODED_START, end, from = UINT64_MAX;
	struct frame frame;
	struct view *v = &e->f->view;
	int got;

	pthread_mutex_lock(&e->c->append);
	got = view_refresh(e->c, e->d, e->handle, e->f);
	end = v->end;
	for (unsigned i = 0; i < v->count && !e->gaps; i++)
		if (v->runs[i].from < e->to && v->runs[i].to > e->from) {
			from = v->runs[i].at < from ? v->runs[i].at : from;
			end = i + 1 < v->count ? v->runs[i + 1].at : v->end;
		}
	pthread_mutex_unlock(&e->c->append);
	if (got != 0 || (from == UINT64_MAX && !e->gaps))
		return (got);
	for (at = e->gaps ? at : from; (got = frame_next(e->c, e->d, e->handle, e->f, at, end,
		    &frame)) == 1; at = frame_end(&frame)) {
		if (e->gaps && frame.at > at && write_chance(e, at, frame.at) != 0)
			return (-1);
		if ((frame.kind == FRAME_DATA || frame.kind == FRAME_COPY) &&
		    frame.from < e->to && frame_to(&frame) > e->from && list_add(e, &frame) != 0)
			return (-1);
	}
	return (got);
}

static void
lay_over(const struct erasing *e, const struct frame *x, uint8_t *bytes)
{
	uint64_t from = x->from > e->from ? x->from : e->from;
	uint64_t to = frame_to(x) < e->to ? frame_to(x) : e->to;

	memcpy(bytes + (from - x->from), e->data + (from - e->from), (size_t)(to - from));
}

/* What the file says of the frame's bytes from now on, durable at its end. */
static int
copy_put(struct erasing *e, const struct frame *x, struct frame *copy)
{
	ssize_t got;
	int result;

	*copy = (struct frame){ .kind = FRAME_COPY, .from = x->from, .bytes = x->bytes };
	memset(e->now, 0, x->bytes);
	got = coded_read(e->c, e->d, e->handle, e->f, e->now, x->bytes, x->from);
	if (got < 0)
		return (-1);
	lay_over(e, x, e->now);
	if (frame_seal(e->d->coder, e->f, copy, e->now, e->d->out + FRAME_HEAD) != 0) {
		errno = EIO;
		return (-1);
	}
	pthread_mutex_lock(&e->c->append);
	result = coded_append(e->c, e->d, e->handle, e->f, copy, 1, false);
	pthread_mutex_unlock(&e->c->append);
	return (result != 0 ? -1 : disk_sync(e->c->below, e->handle));
}

/* The frame's own bytes without what goes, for its place: how many; 0: they do not fit there. */
static size_t
slot_make(struct erasing *e, const struct frame *x)
{
	struct desk *d = e->d;
	struct frame fresh = *x;
	const uint8_t *stored = raw_get(e->c, d, e->handle, x->at + FRAME_HEAD, x->stored);

	if (stored == NULL || frame_open(d->coder, e->f, x, stored, e->now) != 0) {
		if (x->kind == FRAME_COPY)
			return (0); /* it hides nothing: it must go altogether */
		fresh.kind = FRAME_VOID; /* as it reads */
		fresh.stored = 0;
	} else {
		lay_over(e, x, e->now);
		if (frame_seal(d->coder, e->f, &fresh, e->now, d->out) != 0 ||
		    frame_pad(fresh.stored) > frame_pad(x->stored))
			return (0);
		memcpy(e->slot + FRAME_HEAD, d->out + FRAME_HEAD, frame_pad(fresh.stored));
	}
	frame_head_encode(e->slot, e->f->check, &fresh);
	return (FRAME_HEAD + frame_pad(fresh.stored));
}

static int
slot_write(struct erasing *e, const struct frame *x, size_t used)
{
	size_t n = (size_t)(frame_end(x) - x->at);

	if (coding_chance(e->slot + used, n - used) != 0 ||
	    disk_write_all(e->c->below, e->handle, e->slot, n, x->at) != 0)
		return (-1);
	return (disk_sync(e->c->below, e->handle));
}

/* Done: the copy is not needed, unless its frame found no place or somebody wrote behind it. */
static int
copy_drop(struct erasing *e, const struct frame *copy, bool needed)
{
	uint64_t end;
	int result = 0;

	pthread_mutex_lock(&e->c->append);
	if (!needed && disk_size(e->c->below, e->handle, &end) == 0 && end == frame_end(copy))
		result = disk_truncate(e->c->below, e->handle, copy->at);
	atomic_fetch_add(&e->c->erasures, 1);
	pthread_mutex_unlock(&e->c->append);
	return (result);
}

static int
erase_frame(struct erasing *e, const struct frame *x)
{
	struct frame copy;
	size_t used;
	int result;

	if (copy_put(e, x, &copy) != 0)
		return (-1);
	used = slot_make(e, x);
	pthread_mutex_lock(&e->c->append);
	atomic_fetch_add(&e->c->erasures, 1);
	pthread_mutex_unlock(&e->c->append);
	result = slot_write(e, x, used);
	if (copy_drop(e, &copy, used == 0 || result != 0) != 0)
		result = -1;
	return (result);
}

int
coded_erase(struct coded *c, int handle, struct coded_file *f, const void *data, size_t n,
    uint64_t at)
{
	struct erasing e = { .c = c, .d = desk_take(c, f), .handle = handle, .f = f, .data = data,
		.from = at, .to = at + n };
	uint64_t *swept = &c->swept[f->check % SWEPT]; /* only the thread that erases looks at it */
	int result;

	if (e.d == NULL)
		return (-1);
	e.now = malloc(FRAME_MAX);
	e.slot = malloc(FRAME_ROOM);
	result = e.now == NULL || e.slot == NULL ? -1 : frames_find(&e);
	for (unsigned i = 0; i < e.count && *swept != f->check; i++)
		e.gaps |= e.list[i].kind == FRAME_COPY;
	if (result == 0 && e.gaps) {
		e.count = 0;
		result = frames_find(&e);
		*swept = f->check;
	}
	for (unsigned i = 0; i < e.count && result == 0; i++)
		result = erase_frame(&e, &e.list[i]);
	if (result != 0 && *swept == f->check)
		*swept = 0;
	free(e.list);
	free(e.now);
	free(e.slot);
	desk_give(e.d);
	return (result);
}
