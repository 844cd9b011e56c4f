/*
 * What is written to a coded file stands at its end.
 */
#include "config.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/disk/disk_coded_priv.h"

/* The next bytes of the vector, at most FRAME_MAX and of one part; NULL: there are no more. */
static const uint8_t *
next_bytes(const struct iovec **iov, int *count, size_t *skip, uint32_t *n)
{
	const uint8_t *p;
	size_t part;

	for (; *count > 0 && (*iov)->iov_len == *skip; (*iov)++, (*count)--)
		*skip = 0;
	if (*count == 0)
		return (NULL);
	part = (*iov)->iov_len - *skip;
	p = (const uint8_t *)(*iov)->iov_base + *skip;
	*n = part < FRAME_MAX ? (uint32_t)part : FRAME_MAX;
	*skip += *n;
	return (p);
}

static bool
map_is_due(const struct view *v, uint64_t end)
{
	uint64_t since = end - (v->map == 0 ? CODED_START : v->map);

	return (since >= MAP_EACH && since >= end / 64);
}

/* The frame's place, and what it says of the file; its head to p.  -1: no memory. */
static int
place_next(struct coded_file *f, struct frame *x, uint64_t at, uint8_t *p)
{
	struct view *v = &f->view;

	x->at = at;
	x->map = v->map;
	if (x->kind != FRAME_VOID || x->bytes > 0) /* else it cuts the file, and says to what */
		x->size = v->size;
	if (x->kind == FRAME_DATA && frame_to(x) > x->size)
		x->size = frame_to(x);
	frame_head_encode(p, f->check, x);
	if (view_reserve(v) != 0)
		return (-1);
	view_add(v, x);
	return (0);
}

/* All of them with their places, from p on; *begin and the end of the view are those of the file below. */
static int
places(struct coded_file *f, struct frame *frames, unsigned count, bool over, uint8_t **p,
    uint64_t *begin)
{
	struct view *v = &f->view;
	struct frame hide = { .kind = FRAME_VOID, .from = frames[0].from }, map;
	uint64_t at = v->end < CODED_START ? CODED_START : frame_pad(v->end);
	uint8_t *to = *p;

	/* The head of a frame that is not whole claims the bytes behind it as soon as there are so many. */
	if (at < v->torn)
		at = v->torn;
	*begin = at;
	for (unsigned i = 0; i < count; i++)
		hide.bytes += frames[i].bytes;
	/* So that a frame with a damaged head does not bring back what was there before. */
	if (over && hide.from < v->size) {
		*p -= FRAME_HEAD;
		if (place_next(f, &hide, at, *p) != 0)
			return (-1);
		at = frame_end(&hide);
	}
	for (unsigned i = 0; i < count; i++) {
		if (place_next(f, &frames[i], at, to) != 0)
			return (-1);
		to += frame_end(&frames[i]) - at;
		at = frame_end(&frames[i]);
	}
	/* A copy goes again, if nothing stands behind it. */
	if (frames[0].kind != FRAME_COPY && map_is_due(v, at)) {
		map_encode(to, &map, v);
		if (place_next(f, &map, at, to) != 0)
			return (-1);
	}
	return (0);
}

int
coded_append(struct coded *c, struct desk *d, int handle, struct coded_file *f,
    struct frame *frames, unsigned count, bool over)
{
	uint8_t *p = d->out + FRAME_HEAD;
	uint64_t begin;

	if (view_refresh(c, d, handle, f) != 0)
		return (-1);
	if (places(f, frames, count, over, &p, &begin) == 0 &&
	    disk_write_all(c->below, handle, p, (size_t)(f->view.end - begin), begin) == 0)
		return (0);
	f->view.end = 0; /* as much as there is will be found */
	return (-1);
}

ssize_t
coded_write(struct coded *c, int handle, struct coded_file *f, const struct iovec *iov, int count,
    uint64_t at)
{
	struct frame frames[FRAMES_AT_ONCE];
	struct desk *d = desk_take(c, f);
	uint8_t *to = d == NULL ? NULL : d->out + FRAME_HEAD;
	const uint8_t *data;
	size_t skip = 0, done = 0;
	unsigned used = 0;
	int result = 0;
	uint32_t n;

	if (d == NULL)
		return (-1);
	/* Somebody may have emptied it: then it has another key. */
	pthread_mutex_lock(&c->append);
	result = view_refresh(c, d, handle, f);
	pthread_mutex_unlock(&c->append);
	while (result == 0 && used < FRAMES_AT_ONCE && (data = next_bytes(&iov, &count, &skip, &n)) != NULL) {
		frames[used] = (struct frame){ .kind = FRAME_DATA, .from = at + done, .bytes = n };
		if (frame_seal(d->coder, f, &frames[used], data, to) != 0) {
			errno = EIO;
			result = -1;
			break;
		}
		to += FRAME_HEAD + frame_pad(frames[used++].stored);
		done += n;
	}
	if (result == 0 && used > 0) {
		pthread_mutex_lock(&c->append);
		result = coded_append(c, d, handle, f, frames, used, true);
		pthread_mutex_unlock(&c->append);
	}
	desk_give(d);
	return (result == 0 ? (ssize_t)done : -1);
}

int
coded_truncate(struct coded *c, int handle, struct coded_file *f, uint64_t bytes)
{
	struct frame cut = { .kind = FRAME_VOID, .size = bytes };
	struct desk *d = desk_take(c, f);
	int result;

	if (d == NULL)
		return (-1);
	pthread_mutex_lock(&c->append);
	result = view_refresh(c, d, handle, f);
	cut.from = bytes < f->view.size ? bytes : f->view.size;
	if (result == 0)
		result = coded_append(c, d, handle, f, &cut, 1, false);
	pthread_mutex_unlock(&c->append);
	desk_give(d);
	return (result);
}

int
coded_empty(struct coded *c, int handle, struct coded_file *f)
{
	struct coded_file *fresh = f == NULL ? calloc(1, sizeof(*fresh)) : f;
	int result;

	if (fresh == NULL)
		return (-1);
	pthread_mutex_lock(&c->append);
	result = c->below->ops->truncate(c->below, handle, 0);
	if (result == 0)
		result = coded_head_make(c, handle, fresh);
	if (result == 0)
		result = coded_file_put(c, handle, fresh);
	/* Others that have it open look at it again. */
	atomic_fetch_add(&c->erasures, 2);
	pthread_mutex_unlock(&c->append);
	if (result != 0 && f == NULL)
		coded_file_free(fresh);
	return (result);
}
