#include "config.h"

#include <assert.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "common/hub/spill.h"
#include "common/ring/shm.h"

#define DATA_BYTES (SPILL_CHUNK_BYTES - 8)
#define PAGE_MAX ((size_t)64 << 10)

struct spill_chunk {
	uint32_t next; /* of the chain or the free list; 0: none */
	_Atomic uint32_t first;
	union {
		struct spill_head head;
		uint8_t data[DATA_BYTES];
	};
};
static_assert(sizeof(struct spill_chunk) == SPILL_CHUNK_BYTES, "chunks lie in a row");

static uint32_t *
highest(const struct spill *s)
{
	return (&s->chunks[0].next);
}

/* ---- attaching ---- */

struct ranked {
	uint64_t order;
	uint32_t handle;
};

static int
by_order(const void *a, const void *b)
{
	const struct ranked *x = a, *y = b;

	return ((x->order > y->order) - (x->order < y->order));
}

/* Marks the chunks of all frames, and returns how many frames it has put into `frames`. */
static size_t
find_frames(struct spill *s, bool *taken, struct ranked *frames)
{
	size_t n = 0;

	for (uint32_t i = 1; i <= *highest(s); i++) {
		if (s->chunks[i].first == 0)
			continue;
		frames[n++] = (struct ranked){ s->chunks[i].head.order, i };
		for (uint32_t k = i; k != 0; k = s->chunks[k].next, s->used++)
			taken[k] = true;
	}
	return (n);
}

int
spill_attach(struct spill *s, void *memory, size_t bytes, struct buf *found)
{
	struct ranked *frames;
	bool *taken;
	size_t n = 0;
	int rc = -1;

	*s = (struct spill){ .chunks = memory, .count = (uint32_t)(bytes / SPILL_CHUNK_BYTES) };
	taken = calloc(*highest(s) + 1, sizeof(*taken));
	frames = calloc(*highest(s) + 1, sizeof(*frames));
	if (taken != NULL && frames != NULL) {
		n = find_frames(s, taken, frames);
		qsort(frames, n, sizeof(*frames), by_order);
		for (uint32_t i = *highest(s); i > 0; i--)
			if (!taken[i]) {
				s->chunks[i].next = s->free_list;
				s->free_list = i;
			}
		rc = 0;
	}
	for (size_t i = 0; i < n && rc == 0; i++) {
		s->order = frames[i].order;
		rc = buf_add(found, &frames[i].handle, sizeof(frames[i].handle));
	}
	free(taken);
	free(frames);
	return (rc);
}

/* ---- frames ---- */

static uint32_t
take_chunk(struct spill *s)
{
	uint32_t i = s->free_list != 0 ? s->free_list : ++*highest(s);

	if (i == s->free_list)
		s->free_list = s->chunks[i].next;
	s->chunks[i].next = 0;
	s->used++;
	return (i);
}

uint32_t
spill_add(struct spill *s, const struct spill_head *head, struct str frame)
{
	size_t offset = sizeof(*head);
	uint32_t handle, i;

	if (s->used + (offset + frame.n) / DATA_BYTES + 2 > s->count)
		return (0);
	i = handle = take_chunk(s);
	s->chunks[i].head = *head;
	s->chunks[i].head.order = ++s->order;
	s->chunks[i].head.bytes = frame.n;
	for (size_t at = 0, n; at < frame.n; at += n, offset = 0) {
		if (offset == 0)
			i = s->chunks[i].next = take_chunk(s);
		n = frame.n - at < DATA_BYTES - offset ? frame.n - at : DATA_BYTES - offset;
		memcpy(s->chunks[i].data + offset, frame.p + at, n);
	}
	s->chunks[handle].first = 1;
	return (handle);
}

void
spill_remove(struct spill *s, uint32_t handle)
{
	uint32_t last = handle;

	s->chunks[handle].first = 0;
	for (s->used--; s->chunks[last].next != 0; s->used--)
		last = s->chunks[last].next;
	s->chunks[last].next = s->free_list;
	s->free_list = handle;
}

struct spill_head *
spill_head(const struct spill *s, uint32_t handle)
{
	return (&s->chunks[handle].head);
}

int
spill_read(const struct spill *s, uint32_t handle, struct buf *frame)
{
	size_t offset = sizeof(struct spill_head), left = (size_t)spill_head(s, handle)->bytes;

	for (uint32_t i = handle; left > 0; i = s->chunks[i].next, offset = 0) {
		size_t n = left < DATA_BYTES - offset ? left : DATA_BYTES - offset;

		if (buf_add(frame, s->chunks[i].data + offset, n) != 0)
			return (-1);
		left -= n;
	}
	return (0);
}

/* A little at a time: freeing all pages of a full one takes a tenth of a second. */
void
spill_trim(struct spill *s)
{
	const size_t most = (size_t)16 << 20;
	size_t end, from;

	if (s->count == 0 || s->used > 0)
		return;
	if (*highest(s) > s->touched)
		s->touched = *highest(s);
	*highest(s) = s->free_list = 0;
	end = ((size_t)s->touched * SPILL_CHUNK_BYTES / PAGE_MAX + 1) * PAGE_MAX;
	from = end > PAGE_MAX + most ? end - most : PAGE_MAX;
	if (from < end)
		(void)shm_punch((char *)s->chunks + from, end - from);
	s->touched = (uint32_t)(from / SPILL_CHUNK_BYTES) - 1;
}
