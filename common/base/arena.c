#include "config.h"

#include <assert.h>
#include <limits.h>
#include <stdalign.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/arena.h"

#define CHUNK_BYTES ((size_t)1024)
#define SMALL_BYTES ((size_t)256) /* of the first two chunks: many arenas hold only a few names */

struct arena_chunk {
	struct arena_chunk *next;
	size_t size;
	alignas(max_align_t) uint8_t bytes[];
};

static size_t
aligned(size_t n)
{
	return ((n + alignof(max_align_t) - 1) / alignof(max_align_t) * alignof(max_align_t));
}

/* What is large gets a chunk of its own, behind the one that is being filled. */
static struct arena_chunk *
chunk_new(struct arena *a, size_t n)
{
	struct arena_chunk *c = n > SIZE_MAX - sizeof(*c) ? NULL : calloc(1, sizeof(*c) + n);

	if (c == NULL) {
		a->failed = true;
		return (NULL);
	}
	c->size = n;
	c->next = a->chunks;
	a->chunks = c;
	return (c);
}

void *
arena_get(struct arena *a, size_t n)
{
	size_t want = n > SIZE_MAX / 2 ? n : aligned(n == 0 ? 1 : n);
	struct arena_chunk *c;
	uint8_t *p;

	if (want > a->left && want > SMALL_BYTES) {
		c = chunk_new(a, want);
		return (c == NULL ? NULL : c->bytes);
	}
	if (want > a->left) {
		size_t bytes = a->at == NULL || a->chunks->next == NULL ? SMALL_BYTES : CHUNK_BYTES;

		c = chunk_new(a, bytes);
		if (c == NULL)
			return (NULL);
		a->at = c->bytes;
		a->left = bytes;
	}
	p = a->at;
	a->at += want;
	a->left -= want;
	return (p);
}

struct str
arena_str(struct arena *a, struct str s)
{
	char *p = s.n == 0 ? NULL : arena_get(a, s.n);

	if (p == NULL)
		return (STR_NONE);
	memcpy(p, s.p, s.n);
	return ((struct str){ .p = p, .n = s.n });
}

void
arena_free(struct arena *a)
{
	while (!arena_free_some(a, UINT_MAX))
		;
}

void
arena_wipe(struct arena *a)
{
	for (struct arena_chunk *c = a->chunks; c != NULL; c = c->next)
		explicit_bzero(c->bytes, c->size);
	arena_free(a);
}

bool
arena_free_some(struct arena *a, unsigned chunks)
{
	for (; chunks > 0 && a->chunks != NULL; chunks--) {
		struct arena_chunk *c = a->chunks;

		a->chunks = c->next;
		free(c);
	}
	*a = (struct arena){ .chunks = a->chunks };
	return (a->chunks == NULL);
}
