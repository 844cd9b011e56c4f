/*
 * must - what natsd-js and natsd-raft do when memory runs out: they exit.
 *
 * A change cannot be abandoned halfway, but the whole commit can.  The supervisor starts natsd-js
 * again and the requests of that commit are repeated; one that keeps ending the process is refused.
 */
#ifndef COMMON_BASE_MUST_H
#define COMMON_BASE_MUST_H

#include <stddef.h>
#include <stdlib.h>

#include "common/base/arena.h"
#include "common/base/buf.h"
#include "common/base/cursor.h"
#include "common/base/log.h"

/* A buffer for content that is bounded elsewhere. */
#define BUF_UNBOUNDED BUF_INIT((size_t)1 << 30)

/* The struct of that type in which `pointer` points at `member`. */
#define OWNER_OF(pointer, type, member) ((type *)(void *)((char *)(pointer)-offsetof(type, member)))

/* must - for calls that return -1 only for lack of memory. */
static inline void
must(int result)
{
	if (result != 0)
		fatal("JetStream: out of memory");
}

/* must_have - for calls that return NULL only for lack of memory. */
static inline void *
must_have(void *p)
{
	if (p == NULL)
		fatal("JetStream: out of memory");
	return (p);
}

/* must_alloc - zeroed. */
static inline void *
must_alloc(size_t bytes)
{
	return (must_have(calloc(1, bytes)));
}

/* must_append - room for exactly so many bytes at the end, which the caller writes at once. */
static inline struct wr
must_append(struct buf *b, size_t bytes)
{
	uint8_t *at = must_have(buf_room(b, bytes));

	b->len += bytes;
	return (wr_of(at, bytes));
}

/* str_place - copies the text to *at, which moves behind it; returns the copy. */
static inline struct str
str_place(char **at, struct str text)
{
	struct str copy = { *at, text.n };

	if (text.n > 0)
		memcpy(*at, text.p, text.n);
	*at += text.n;
	return (copy);
}

/* must_copy - into the arena. */
static inline struct str
must_copy(struct arena *memory, struct str text)
{
	char *at = must_have(arena_get(memory, text.n + 1));

	return (str_place(&at, text));
}

#endif
