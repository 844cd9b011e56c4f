/*
 * Returns freed heap memory to the system with malloc_trim() when the store's memory use has
 * fallen.  By itself, glibc returns only the top of its heap, so one live allocation could pin all
 * the memory of a deleted stream below it.
 */
#include "config.h"

#include <sys/param.h>

#include "common/base/allocator.h"
#include "natsd-js/store/change/small.h"
#include "natsd-js/store/commit/commit.h"
#include "natsd-js/store/reclaim/reclaim.h"
#include "natsd-js/store/subject/stream_sums.h"

#define REVIEW_MS 1000
/* malloc_trim() is called once memory use is below its peak by this many bytes, and by
 * 1/RETURNED_PARTS of the peak. */
#define RETURNED_LEAST (UINT64_C(1) << 20)
#define RETURNED_PARTS 8u

/* Estimates the peak heap use of the streams' subjects and key-value state since the last check.
 * The sum over the streams misses discarded memory that is still being freed in slices.  While
 * there is any, the result is at least the peak recorded so far, h->held. */
static uint64_t
bytes_in_use(const struct heap_use *h, const struct store *store)
{
	uint64_t bytes = store->subjects->dropped_bytes - h->dropped;

	for (const struct stream *s = store->all; s != NULL; s = s->next_all)
		bytes += s->sums->subjects.bytes + s->smalls->live_bytes;
	return (store->discarded != NULL || store->dead != NULL ? MAX(bytes, h->held) : bytes);
}

void
heap_tend(struct store *store, struct mono now)
{
	struct heap_use *h = &store->reclaim->heap;
	uint64_t bytes;

	if (mono_before(now, h->look_at))
		return;
	h->look_at = mono_add_ms(now, store->options.in_memory ? SPACE_MS : REVIEW_MS);
	bytes = bytes_in_use(h, store);
	h->dropped = store->subjects->dropped_bytes;
	h->held = MAX(h->held, bytes);
	space_count_heap(store, h->held);
	h->recent = MAX(h->recent, bytes);
	/* A full memory store is trimmed without the usual delay, since publishers wait for it. */
	if (store->options.in_memory && store_is_full(store))
		h->recent = bytes;
	else if (mono_before(now, h->review_at))
		return;
	if (h->held - h->recent >= MAX(RETURNED_LEAST, h->held / RETURNED_PARTS)) {
		(void)malloc_trim(0);
		h->held = h->recent;
		space_count_heap(store, h->held);
	}
	h->recent = bytes;
	h->review_at = mono_add_ms(now, REVIEW_MS);
}
