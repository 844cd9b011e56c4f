/*
 * timeline - where the times of a stream's messages fall.
 *
 * Each message keeps the time that it was given, so a clock that is set back begins a new *period*.  Within a
 * period times never fall: it can be searched by halves, and expires from its beginning.  Most streams have one.
 * Period 0 begins with the stream, and period i + 1 at falls[i].
 *
 * Beyond TIMELINE_FALLS the smallest fall is forgotten.  Searches and max_age may then be off by its size.
 */
#ifndef NATSD_JS_STORE_CORE_TIMELINE_H
#define NATSD_JS_STORE_CORE_TIMELINE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/cursor.h"

#define TIMELINE_FALLS 512u
#define TIMELINE_FALL_BYTES 24u

struct aging { /* how far max_age has come in a period; not stored */
	uint64_t from;	/* no message below this sequence will ever be too old */
	int64_t oldest; /* no message from there on is older */
};

struct fall {
	uint64_t seq;
	int64_t before, time; /* of the message before it, and its own */
	struct aging aging;
};

struct timeline { /* zeroed: one period */
	struct fall *falls;
	uint32_t count;
	bool changed; /* since the state file was written */
};

static inline void
aging_move(struct aging *a, uint64_t from, int64_t oldest)
{
	*a = (struct aging){ .from = from, .oldest = oldest };
}

/* period_first, period_last - its sequences; the last period has no end. */
static inline uint64_t
period_first(const struct timeline *t, uint32_t period)
{
	return (period == 0 ? 0 : t->falls[period - 1].seq);
}

static inline uint64_t
period_last(const struct timeline *t, uint32_t period)
{
	return (period < t->count ? t->falls[period].seq - 1 : UINT64_MAX);
}

/*
 * timeline_reserve - before a fall.  Forgets the periods below `first`, which hold nothing.  -1: no memory.
 * timeline_add - each new message, with the time of the one before.
 * timeline_cut - the sequences above `last` are gone.  Returns a time that no message of the last period exceeds.
 * timeline_encode, timeline_decode - as in the state file.  -1: no memory.
 */
int timeline_reserve(struct timeline *, uint64_t first);
void timeline_add(struct timeline *, uint64_t seq, int64_t before, int64_t time);
int64_t timeline_cut(struct timeline *, uint64_t last, int64_t last_time);
void timeline_encode(const struct timeline *, struct wr *);
int timeline_decode(struct timeline *, struct str);

#endif
