/*
 * Where a coded file has which bytes: a few hundred runs of frames for any number of them.
 */
#include "config.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/disk/disk_coded_priv.h"

#define READ_LEAST 4096u
#define READ_ON 65536u /* when one frame after the other is looked at */

void
view_free(struct view *v)
{
	free(v->runs);
	*v = (struct view){ .end = 0 };
}

static void
view_clear(struct view *v, uint64_t erasures)
{
	v->end = v->torn = v->size = v->map = 0;
	v->stride = RUN_LEAST;
	v->count = 0;
	v->erasures = erasures;
}

/* Few files need more than the first. */
int
view_reserve(struct view *v)
{
	return (v->room == RUNS_MAX ? 0 : ARRAY_RESERVE(v->runs, v->room, v->count + 1));
}

/* Two neighbours become one. */
static void
view_thin(struct view *v)
{
	for (unsigned i = 0; i < v->count / 2; i++) {
		const struct run *a = &v->runs[2 * i], *b = a + 1;

		v->runs[i] = (struct run){ .at = a->at, .from = a->from < b->from ? a->from : b->from,
			.to = a->to > b->to ? a->to : b->to };
	}
	v->count /= 2;
	v->stride *= 2;
}

void
view_add(struct view *v, const struct frame *f)
{
	struct run *last = v->count == 0 ? NULL : &v->runs[v->count - 1];

	v->end = frame_end(f);
	v->size = f->size;
	if (f->kind == FRAME_MAP) {
		v->map = f->at;
		return;
	}
	if (last == NULL || f->at - last->at >= v->stride) {
		if (v->count == RUNS_MAX)
			view_thin(v);
		last = &v->runs[v->count++];
		*last = (struct run){ .at = f->at, .from = f->from, .to = frame_to(f) };
		return;
	}
	if (f->from < last->from)
		last->from = f->from;
	if (frame_to(f) > last->to)
		last->to = frame_to(f);
}

/* ---- bytes of the file below ---- */

const uint8_t *
raw_get(struct coded *c, struct desk *d, int handle, uint64_t at, size_t n)
{
	uint64_t behind = d->raw_at + d->raw_len;
	size_t want = n;
	ssize_t got;

	if (d->raw_len > 0 && at >= d->raw_at && at + n <= behind)
		return (d->raw + (at - d->raw_at));
	if (d->raw_len > 0 && at >= d->raw_at && at <= behind)
		want = want < READ_ON ? READ_ON : want;
	want = want < READ_LEAST ? READ_LEAST : want;
	d->raw_len = 0;
	got = disk_read(c->below, handle, d->raw, want, at);
	if (got < 0)
		return (NULL);
	d->raw_at = at;
	d->raw_len = (size_t)got;
	errno = 0;
	return ((size_t)got >= n ? d->raw : NULL);
}

/* torn: where the last of the frames that are not whole would end; 0: there is none. */
static int
frame_search(struct coded *c, struct desk *d, int handle, const struct coded_file *f, uint64_t at,
    uint64_t end, struct frame *frame, uint64_t *torn)
{
	const uint8_t *p;

	*torn = 0;

	for (at = frame_pad(at); at + FRAME_HEAD <= end; at += 8) {
		p = raw_get(c, d, handle, at, FRAME_HEAD);
		if (p == NULL)
			return (errno == 0 ? 0 : -1);
		frame->at = at;
		if (frame_head_decode(p, f->check, frame) != 0)
			continue;
		if (frame_end(frame) <= frame_pad(end))
			return (1);
		*torn = frame_end(frame) > *torn ? frame_end(frame) : *torn;
	}
	return (0);
}

int
frame_next(struct coded *c, struct desk *d, int handle, const struct coded_file *f, uint64_t at,
    uint64_t end, struct frame *frame)
{
	uint64_t torn;

	return (frame_search(c, d, handle, f, at, end, frame, &torn));
}

/* ---- the view of a file that is there ---- */

/* The last frame of the file; those behind are torn.  1, 0: there is none, -1. */
static int
last_find(struct coded *c, struct desk *d, int handle, const struct coded_file *f, uint64_t end,
    struct frame *last)
{
	uint64_t from = end, to;
	struct frame frame;
	int got;

	do {
		to = from;
		from = from > CODED_START + READ_ON ? from - READ_ON : CODED_START;
		last->at = 0;
		while ((got = frame_next(c, d, handle, f, last->at == 0 ? from : frame_end(last), end,
			    &frame)) == 1 && frame.at < to)
			*last = frame;
		if (got < 0)
			return (-1);
	} while (last->at == 0 && from > CODED_START);
	return (last->at != 0);
}

/* Begins with the map that the last frame knows; without it all of the file is looked through. */
static int
map_load(struct coded *c, struct desk *d, int handle, struct coded_file *f, uint64_t end)
{
	struct view *v = &f->view;
	struct frame last, map;
	const uint8_t *p;
	int got = last_find(c, d, handle, f, end, &last);

	if (got <= 0)
		return (got);
	map.at = last.kind == FRAME_MAP ? last.at : last.map;
	if (map.at < CODED_START)
		return (0);
	if (ARRAY_RESERVE(v->runs, v->room, RUNS_MAX) != 0)
		return (-1);
	p = raw_get(c, d, handle, map.at, FRAME_HEAD);
	if (p == NULL || frame_head_decode(p, f->check, &map) != 0 || map.kind != FRAME_MAP)
		return (p == NULL && errno != 0 ? -1 : 0);
	p = raw_get(c, d, handle, map.at + FRAME_HEAD, map.stored);
	if (p == NULL)
		return (errno != 0 ? -1 : 0);
	if (map_decode(&map, p, v) != 0) {
		view_clear(v, v->erasures);
		return (0);
	}
	v->end = frame_end(&map);
	v->size = map.size;
	v->map = map.at;
	return (0);
}

/* Somebody emptied the file: it may have another key now. */
static int
head_again(struct coded *c, int handle, struct coded_file *f)
{
	uint8_t bytes[CODED_HEAD];
	struct coded_head head;

	if (disk_read(c->below, handle, bytes, sizeof(bytes), 0) != (ssize_t)sizeof(bytes) ||
	    coded_head_decode(bytes, &head) != 0 ||
	    memcmp(head.salt, f->head.salt, sizeof(head.salt)) == 0)
		return (0);
	if (coding_file_key(&c->keys, head.cipher, head.key, head.salt, &f->key) != 0)
		return (-1);
	f->head = head;
	f->check = coded_check(&head);
	return (0);
}

int
view_refresh(struct coded *c, struct desk *d, int handle, struct coded_file *f)
{
	uint64_t end, erasures = atomic_load(&c->erasures);
	struct view *v = &f->view;
	struct frame frame;
	int got;

	if (disk_size(c->below, handle, &end) != 0)
		return (-1);
	if (v->end == end && v->erasures == erasures)
		return (0);
	if (v->end == 0 || v->erasures != erasures || end < v->end) {
		if (v->erasures != erasures && head_again(c, handle, f) != 0)
			return (-1);
		view_clear(v, erasures);
		if (end > CODED_START + READ_ON && map_load(c, d, handle, f, end) != 0)
			return (-1);
	}
	for (;;) {
		got = frame_search(c, d, handle, f, v->end < CODED_START ? CODED_START : v->end, end,
		    &frame, &v->torn);
		if (got <= 0)
			break;
		if (view_reserve(v) != 0)
			return (-1);
		view_add(v, &frame);
	}
	if (got == 0)
		v->end = end;
	return (got);
}

/* ---- the frames of one run ---- */

static int
frames_add(struct desk *d, const struct frame *f)
{
	if (ARRAY_RESERVE(d->frames, d->frame_room, d->frame_count + 1) != 0)
		return (-1);
	d->in_order &= d->frame_count == 0 || frame_to(&d->frames[d->frame_count - 1]) <= f->from;
	d->frames[d->frame_count++] = *f;
	return (0);
}

int
run_load(struct coded *c, struct desk *d, int handle, const struct coded_file *f, uint64_t at,
    uint64_t end)
{
	struct frame frame;
	uint64_t next = at;
	int got;

	if (d->run_at == at && d->run_end == end)
		return (0);
	d->run_at = 0;
	d->frame_count = 0;
	d->in_order = true;
	/* All of it at once, when it is small enough to be kept: its frames are wanted next. */
	if (end - at <= RAW_BYTES)
		(void)raw_get(c, d, handle, at, (size_t)(end - at));
	while ((got = frame_next(c, d, handle, f, next, end, &frame)) == 1) {
		next = frame_end(&frame);
		if (frame.kind != FRAME_MAP && frames_add(d, &frame) != 0)
			return (-1);
	}
	if (got < 0)
		return (-1);
	d->run_at = at;
	d->run_end = end;
	return (0);
}
