/* Chooses the sizes of the journal, the write cache, the block files and the space reserved for a
 * full disk, and scales them down on a small file system. */
#include "config.h"

#include <sys/param.h>

#include "natsd-js/store/commit/commit.h"

/* On a file system smaller than this, the journal, the write cache, the blocks and the reserved
 * disk space are scaled down. */
#define SMALL_VOLUME (UINT64_C(2) << 30)
#define SMALL_SEGMENTS 8u

static uint64_t
clamp(uint64_t n, uint64_t low, uint64_t high)
{
	return (MIN(MAX(n, low), high));
}

struct store_options
store_options_default(void)
{
	return ((struct store_options){
	    .journal = { .segment_bytes = 16u << 20, .segments = 16,
		.policy = JOURNAL_DURABLE, .interval_ns = 2 * 60 * NS_PER_S },
	    .block_bytes = 8u << 20, .large_bytes = 64u << 10, .write_cache = 64u << 20, .write_age_ns = 2 * NS_PER_S,
	    .reserve = UINT64_MAX,
	    .read_cache = 16u << 20, .subject_cache = 16u << 20, .id_cache = 256u << 20, .care_rate = 8u << 20,
	    .unread_least = 4096, .recount_at_open = UINT64_MAX, .thread = true,
	    .done = DOORBELL_NONE });
}

void
store_options_fit(struct store_options *o, uint64_t bytes)
{
	if (bytes >= SMALL_VOLUME)
		return;
	o->journal.segment_bytes = journal_segment_for(bytes / 128, o->journal.segment_bytes);
	o->journal.segments = (uint32_t)clamp(bytes / 16 / o->journal.segment_bytes, SMALL_SEGMENTS,
	    o->journal.segments);
	o->write_cache = clamp(bytes / 64, 1u << 20, o->write_cache);
	o->block_bytes = (uint32_t)clamp(bytes / 128, 1u << 20, o->block_bytes);
	o->reserve = clamp(bytes / 48, 1u << 20, o->reserve);
}

/* Sizes the store of memory streams to need about `overhead` bytes beyond its messages.  The
 * journal takes at most half; the rest is for the write cache, and for removed messages in
 * blocks. */
void
store_options_fit_memory(struct store_options *o, uint64_t overhead)
{
	o->journal.segments = SMALL_SEGMENTS;
	o->journal.segment_bytes = journal_segment_for(overhead / 2 / SMALL_SEGMENTS, o->journal.segment_bytes);
	o->write_cache = clamp(overhead / 8, JOURNAL_SEGMENT_MIN, o->write_cache);
	o->block_bytes = (uint32_t)clamp(overhead / 8, JOURNAL_SEGMENT_MIN, o->block_bytes);
	o->reserve = 1; /* nonzero, so free space is monitored, but next to none is set aside */
}

static uint64_t
journal_bytes_most(const struct store_options *o)
{
	return ((uint64_t)o->journal.segments * o->journal.segment_bytes);
}

/* The most disk space to reserve for unwritten data.  Half the journal's size is enough, since a
 * checkpoint begins when the journal is half full, however large the write cache is. */
uint64_t
sizes_cover_most(const struct store *store)
{
	const struct store_options *o = &store->options;

	return (MIN(MIN(o->reserve, journal_bytes_most(o) / 2), 2 * o->write_cache * store->shared->count + o->journal.segment_bytes));
}

uint64_t
sizes_covered(const struct store *store, uint64_t cover)
{
	return (cover - MIN(cover / 2, store->options.journal.segment_bytes));
}

/*
 * The disk space to reserve so that removals work on a full disk: journal segments, `copy` bytes
 * for rewriting a block without its removed messages, and a quarter of a block for removal records,
 * the catalogue and other small files.
 */
uint64_t
sizes_removals(const struct store *store, uint64_t copy)
{
	const struct store_options *o = &store->options;
	uint64_t segment = o->journal.first_bytes != 0 ? o->journal.first_bytes : o->journal.segment_bytes;

	return (RESERVE_SEGMENTS * segment + MIN(o->block_bytes / 4, STORE_SLACK_BYTES) + copy);
}

uint64_t
sizes_margin(const struct store *store)
{
	return (MIN(sizes_removals(store, store->options.block_bytes), sizes_cover_most(store)));
}

uint64_t
sizes_overhead(const struct store *store)
{
	uint64_t cover = sizes_cover_most(store);

	return (journal_bytes_most(&store->options) + sizes_removals(store, store->options.block_bytes) + cover +
	    sizes_covered(store, cover) + sizes_margin(store));
}
