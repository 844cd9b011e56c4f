#include "config.h"

#include <sys/param.h>

#include "common/reserve/reserve.h"
#include "natsd-js/store/block/block.h"
#include "natsd-js/store/commit/commit.h"
#include "natsd-js/store/subject/stream_sums.h"

#define CLEARING_MS 2000	  /* for which messages wait for the space of a removal, or for a running checkpoint */
#define CLEARING_LEAST (1u << 20) /* bytes that are worth that wait */
#define INTAKE_SHARE 4u		  /* A message may be in the journal, its block and a copy of that at once. */
#define COVER_LEAST (2u << 20)
#define COVER_GROWTH 4u
#define COVERED_LEAST (128u << 10) /* so that removals go on */
#define REVIEW_MS 10000
#define RETRY_MS 100 /* after the reserve could not be drained or enlarged */

struct totals { /* of all owners */
	uint64_t intake, waits, most_pending, heap, block, state, copies, streams, index_merge, index_copy;
	bool awaits_cut, is_unsettled, is_in_cut;
};

static struct space *
shared_space(const struct store *store)
{
	return (&store->shared->owners[0]->commit->space);
}

static uint64_t
less(uint64_t a, uint64_t b)
{
	return (a - MIN(a, b));
}

/* ---- measuring ---- */

void
space_count_message(struct store *store, uint64_t bytes)
{
	store->commit->space.appended += bytes;
}

void
space_count_heap(struct store *store, uint64_t bytes)
{
	store->commit->space.heap = bytes;
}

/* A block with one message is never copied. */
void
space_count_files(const struct stream *s, uint64_t state_bytes)
{
	struct space *x = &s->store->commit->space;
	uint64_t largest = x->block;

	for (uint32_t i = 0; i < s->blocks->count; i++)
		if (s->blocks->list[i]->live > 1)
			largest = MAX(largest, s->blocks->list[i]->len);
	x->block = largest;
	if (state_bytes > x->state)
		x->state = state_bytes;
}

void
space_count_states(struct store *store, uint64_t largest_bytes)
{
	store->commit->space.state = largest_bytes;
}

void
space_count_copy(struct store *store, uint64_t bytes)
{
	store->commit->space.copies_due += bytes;
}

static struct totals
add_up(const struct store *store)
{
	struct totals t = { 0 };

	for (unsigned i = 0; i < store->shared->count; i++) {
		const struct space *x = &store->shared->owners[i]->commit->space;
		uint64_t pending = x->pending, block = x->block, state = x->state;

		t.is_in_cut |= x->is_in_cut; /* Read it before `waits`: the owner updates `waits` and then clears this. */
		t.intake += x->intake;
		t.waits += x->waits;
		t.most_pending = MAX(t.most_pending, pending);
		t.is_unsettled |= !x->is_settled;
		t.heap += x->heap;
		t.block = MAX(t.block, block);
		t.state = MAX(t.state, state);
		t.copies += x->copies;
		t.streams += x->streams;
		t.awaits_cut |= x->freeing_cut != 0;
	}
	return (t);
}

static void
add_indexes(const struct store *store, struct totals *t)
{
	for (unsigned i = 0; i < store->shared->count; i++) {
		struct sums *index = store->shared->owners[i]->subjects->index;

		t->index_merge += index == NULL ? 0 : sums_merge_bytes(index);
		t->index_copy += index == NULL ? 0 : sums_copy_bytes(index);
	}
}

/*
 * Of the reserve's file, which also holds its table.  Each stream may need a page for a few bytes.  The sum is rounded, so that the file
 * does not grow with each checkpoint.
 */
static uint64_t
reserve_bytes_for(const struct store *store, const struct totals *t, uint64_t cover)
{
	uint64_t files = t->block + t->state + t->streams * DISK_PAGE, step = MAX(store->options.block_bytes / 8, 1);

	if (store->options.in_memory)
		return (0);
	return (reserve_size_for(sizes_removals(store, roundup(files, step)) + MIN(cover, sizes_cover_most(store))));
}

/* A reserve that is too small for the copy of a block, such as one of an earlier release, keeps no room for it. */
static uint64_t
removal_bytes(const struct store *store, const struct totals *t)
{
	bool has_block = reserve_status(store->below).bytes >= sizes_removals(store, t->block);

	return (store->options.in_memory ? 0 : sizes_removals(store, t->state + (has_block ? t->block : 0)));
}

/* By how much the reserve is below its least size. */
static uint64_t
bytes_owed(const struct store *store, const struct totals *t)
{
	return (less(reserve_bytes_for(store, t, COVER_LEAST), reserve_status(store->below).bytes));
}

/* Messages must not take the place of a reserve that is still to be made, nor the room for merging a mostly void index. */
static struct space_gauge
gauge_of(const struct store *store, const struct totals *t, uint64_t free_bytes)
{
	const struct space *x = &store->commit->space;
	struct reserve_status reserve = reserve_status(store->below);
	uint64_t owed = bytes_owed(store, t);
	struct space_gauge g = { .free = free_bytes, .reserve = reserve.free, .for_removals = removal_bytes(store, t),
		.is_clearing = x->clearing_until.ns != 0 };

	g.margin = t->waits + sizes_margin(store) + owed + reserve.used + t->index_merge + store->options.headroom;
	g.ample = 2 * (g.margin + t->index_copy) + store_breathing_room(store);
	if (store->options.in_memory) /* The subjects of memory streams compete for the same memory as their files. */
		g.free = less(g.free, t->heap);
	if (owed > 0 && x->was_refused) /* by a quota, which the free space does not show */
		g.free = 0;
	return (g);
}

/*
 * A wait is not prolonged, since the other requests to a stream queue behind its publishes.  It ends early once the disk has had room
 * and the files of the removals are gone.
 */
static void
track_clearing(struct space *x, const struct totals *t, struct mono now)
{
	if (x->has_cleared && !t->awaits_cut)
		x->clearing_until.ns = 0;
	x->has_cleared &= x->clearing_until.ns != 0;
	if (x->clearing_until.ns != 0 && !mono_before(now, x->clearing_until)) {
		x->clearing_until.ns = 0;
		x->freed = 0;
	} else if (x->freed >= CLEARING_LEAST) {
		x->freed = 0;
		if (x->clearing_until.ns == 0)
			x->clearing_until = mono_add_ms(now, CLEARING_MS);
	}
}

/* On a full disk, the journal's part of the changes comes out of the same room. */
static void
publish_cover(struct store *store, const struct space_gauge *g)
{
	uint64_t cover = less(g->free + g->reserve, g->for_removals), bytes = MAX(cover / 2, COVERED_LEAST);

	if (g->free >= g->margin)
		bytes = sizes_covered(store, MAX(less(g->reserve, g->for_removals), COVER_LEAST));
	store->commit->space.cache_bytes = bytes / store->shared->count;
}

/*
 * A file that replaces another one is in the reserve only until its checkpoint removes the old file, so it must not make consumers'
 * requests fail.  It may not be written yet, so it never ends an exhaustion.  The copies are read both before and after the
 * measurement, since another owner's checkpoint may begin or end meanwhile.
 */
static enum space_level
level_without_copies(const struct store *store, const struct totals *before, struct space_gauge g)
{
	uint64_t copies = add_up(store).copies;

	if (store_level(store) != LEVEL_EXHAUSTED)
		g.reserve += MAX(before->copies, copies);
	return (space_level(&g));
}

static void
set_level(struct space *x, enum space_level level, struct mono now)
{
	if (x->level < LEVEL_FULL)
		x->newly_full_until = mono_add_ms(now, CLEARING_MS);
	x->is_newly_full = level >= LEVEL_FULL && mono_before(now, x->newly_full_until);
	x->level = level;
}

/* false: the system does not tell. */
static bool
look(struct store *store, struct totals *t, struct space_gauge *g, struct mono now)
{
	struct space *x = &store->commit->space;
	uint64_t free_bytes;

	x->look_at = mono_add_ms(now, SPACE_MS);
	x->look_beyond = UINT64_MAX;
	x->met_cut = t->is_in_cut;
	if (disk_space(store->disk, store->top, &free_bytes) != 0)
		return (false);
	add_indexes(store, t);
	track_clearing(x, t, now);
	if (bytes_owed(store, t) == 0) /* an old refusal says nothing about the next growth */
		x->was_refused = false;
	*g = gauge_of(store, t, free_bytes);
	set_level(x, level_without_copies(store, t, *g), now);
	x->margin = g->margin;
	x->shortfall = less(g->margin, g->free);
	x->look_beyond = t->intake + less(g->free, g->ample) / INTAKE_SHARE;
	x->has_cleared |= x->level < LEVEL_CLEARING && x->clearing_until.ns != 0 &&
	    !store->options.in_memory; /* where the subjects' heap returns later */
	journal_leave_free(store->journal, g->margin);
	publish_cover(store, g);
	journal_use_last(store->journal, x->level == LEVEL_EXHAUSTED);
	if (journal_free_segments(store->journal) < RESERVE_SEGMENTS)
		journal_want_commit(store->journal); /* it tries to make one */
	return (true);
}

/* ---- the reserve's size ---- */

/* true: the cover should grow.  It does so before writers have to wait, and once until the reserve has followed. */
static bool
follow_traffic(struct store *store, const struct totals *t)
{
	struct space *x = &store->commit->space;
	uint64_t covered = space_cache_bytes(store);

	x->peak = MAX(x->peak, t->most_pending);
	if (t->most_pending <= covered / 2 || x->level >= LEVEL_CLEARING || x->cover >= sizes_cover_most(store) ||
	    sizes_covered(store, x->cover) / store->shared->count > covered)
		return (false);
	x->cover = MIN(COVER_GROWTH * MAX(MAX(x->cover, COVER_LEAST), covered * store->shared->count), sizes_cover_most(store));
	return (true);
}

/* The cover shrinks step by step, so that a pause does not cost all of it. */
static void
review(struct store *store, struct mono now)
{
	struct space *x = &store->commit->space;

	if (x->review_at.ns != 0)
		journal_trim(store->journal);
	if (x->peak * store->shared->count <= sizes_covered(store, x->cover) / COVER_GROWTH)
		x->cover /= COVER_GROWTH;
	/* Writers may be using a larger reserve that an earlier run has left. */
	x->cover = MAX(x->cover, MIN(2 * x->peak * store->shared->count, sizes_cover_most(store)));
	x->peak = 0;
	x->look_at = now;
	x->review_at = mono_add_ms(now, REVIEW_MS);
}

void
space_upkeep(void *first)
{
	struct store *store = first;
	struct err why = { .sys = 0 };

	(void)reserve_resize(store->below, store->commit->space.reserve_wanted, &why);
	store->commit->space.was_refused = is_no_space(&why);
}

/* Beyond its least size, the reserve must not be what makes the disk tight. */
static uint64_t
reserve_bytes_due(const struct store *store, const struct totals *t, const struct space_gauge *g, bool may_shrink)
{
	const struct space *x = &store->commit->space;
	uint64_t has = x->reserve_seen, bytes = reserve_bytes_for(store, t, MAX(x->cover, COVER_LEAST));

	if (bytes > has && g->free < g->ample + bytes - has)
		bytes = MAX(reserve_bytes_for(store, t, COVER_LEAST), has);
	if (bytes > has)
		return (x->was_refused || g->free >= t->waits + bytes - has ? bytes : has);
	return (may_shrink && x->level == LEVEL_ROOMY ? bytes : has);
}

static void
resize_reserve(struct store *store, uint64_t bytes, struct mono now)
{
	struct space *x = &store->commit->space;
	uint64_t before;

	if (bytes == x->reserve_seen || (bytes == x->reserve_wanted && mono_before(now, x->resize_at)))
		return;
	x->reserve_wanted = bytes;
	x->resize_at = mono_add_ms(now, RETRY_MS);
	if (store->options.thread) {
		journal_want_upkeep(store->journal);
		return;
	}
	do { /* piece by piece, on some disks */
		before = reserve_status(store->below).bytes;
		space_upkeep(store);
	} while (reserve_status(store->below).bytes > before && reserve_status(store->below).bytes < bytes);
}

/* Whether the disk is full, and traffic has left the reserve larger than it need be now, by enough to let messages in again. */
static bool
has_idle_space(const struct store *store, const struct totals *t)
{
	const struct space *x = &store->commit->space;

	return (x->level >= LEVEL_CLEARING && !t->is_unsettled &&
	    x->reserve_seen >= reserve_bytes_for(store, t, COVER_LEAST) + sizes_margin(store));
}

/*
 * Takes the journal and the reserve back to their sizes at rest, which suffice for removals even if another program takes the
 * difference.  The reserve cannot shrink while it holds the former write cache.  The journal had room for the same bytes, so its
 * files go first, and the reserve empties into them.
 */
static void
give_idle_space(struct store *store, const struct totals *t, struct mono now)
{
	store->commit->space.cover = 0;
	if (reserve_status(store->below).used > 0)
		journal_give_space(store->journal);
	else
		resize_reserve(store, reserve_bytes_for(store, t, COVER_LEAST), now);
}

/* A write that has gone to the reserve is the first sign that another program has filled the disk. */
static bool
is_look_due(struct store *store, const struct totals *t, struct mono now)
{
	struct reserve_status reserve = reserve_status(store->below);
	struct space *x = &store->commit->space;
	bool is_resized = reserve.bytes != x->reserve_seen;

	x->reserve_seen = reserve.bytes;
	if (is_resized)
		x->resize_at = now;
	return (follow_traffic(store, t) || is_resized || !mono_before(now, x->look_at) || t->intake > x->look_beyond ||
	    (x->level < LEVEL_CLEARING && reserve.used > 0));
}

static void
publish_own(struct store *store)
{
	struct space *x = &store->commit->space;
	uint64_t cached = store->blocks->tail_bytes + STATE_COPIES * store->commit->loose_bytes;
	uint64_t pending = cached + space_replay_bytes(store);

	x->waits = cached + store->blocks->large_bytes;
	if (x->is_in_cut && (store->phase == CHECKPOINT_IDLE || store->phase == CHECKPOINT_ASIDE))
		x->is_in_cut = false;
	atomic_store_explicit(&x->pending, pending, memory_order_relaxed);
	atomic_store_explicit(&x->is_settled, pending * store->shared->count <= COVER_LEAST / 2, memory_order_relaxed);
	atomic_store_explicit(&x->intake, x->appended, memory_order_relaxed);
	atomic_store_explicit(&x->streams, store->stream_count, memory_order_relaxed);
}

bool
space_turn(struct store *store, struct mono now)
{
	struct space *x = &store->commit->space;
	bool may_shrink = false;
	struct space_gauge g;
	struct totals t;

	publish_own(store);
	if (store->number != 0)
		return (false);
	if (!mono_before(now, x->review_at)) {
		may_shrink = x->review_at.ns != 0;
		review(store, now);
	}
	if (store->options.reserve == 0 || store->options.read_only)
		return (false);
	t = add_up(store);
	if (is_look_due(store, &t, now) && look(store, &t, &g, now)) {
		if (has_idle_space(store, &t))
			give_idle_space(store, &t, now);
		else if (reserve_status(store->below).used == 0)
			resize_reserve(store, reserve_bytes_due(store, &t, &g, may_shrink), now);
	}
	return (reserve_status(store->below).used > 0 && !mono_before(now, x->drain_at));
}

bool
space_awaits_cut(const struct store *store)
{
	return (store_level(store) == LEVEL_CLEARING && store->commit->space.freeing_cut != 0);
}

uint64_t
space_replay_bytes(const struct store *store)
{
	return (store->commit->space.large_in_cut + store->blocks->large_bytes_since_cut);
}

void
space_cut_begins(struct store *store)
{
	struct space *x = &store->commit->space;

	x->large_in_cut = space_replay_bytes(store);
	x->is_in_cut = true;
	shared_space(store)->met_cut = true;
}

void
space_cut_writes(struct store *store, bool writes)
{
	struct space *x = &store->commit->space;

	x->copies = writes ? x->copies_due : 0;
	x->copies_due -= x->copies;
}

void
space_cut_ended(struct store *store)
{
	store->commit->space.large_in_cut = 0;
	if (store->commit->space.freeing_cut <= store->cuts_begun)
		store->commit->space.freeing_cut = 0;
}

void
space_drained(struct store *store, bool is_empty)
{
	struct space *x = &store->commit->space;

	x->drain_at = is_empty ? (struct mono){ .ns = 0 } : mono_add_ms(mono_now(), RETRY_MS);
	x->look_at.ns = 0;
}

/* ---- what the other layers ask ---- */

uint64_t
space_cache_bytes(const struct store *store)
{
	uint64_t bytes = shared_space(store)->cache_bytes;

	if (store->options.in_memory || store->options.reserve == 0)
		return (UINT64_MAX);
	return (bytes != 0 ? bytes : COVER_LEAST / 2 / store->shared->count);
}

bool
space_allows(const struct store *store, uint64_t bytes, bool frees)
{
	uint64_t room, need = store->blocks->tail_bytes + bytes + MIN(bytes, store->options.block_bytes) / 8;

	if (disk_space(store->disk, store->top, &room) != 0 || room >= need)
		return (true);
	return (frees && room + reserve_status(store->below).free >= need + less(add_up(store).waits, store->commit->space.waits));
}

uint64_t
space_other_copies(const struct store *store)
{
	uint64_t bytes = 0;

	for (unsigned i = 0; i < store->shared->count; i++) {
		const struct space *x = &store->shared->owners[i]->commit->space;

		if (i != store->number)
			bytes += x->copies_due + x->copies;
	}
	return (bytes);
}

bool
space_allows_compaction(const struct store *store, uint64_t bytes)
{
	uint64_t others = space_other_copies(store);

	return (space_allows(store, bytes + others, others == 0));
}

bool
space_takes_large(const struct store *store, uint64_t bytes, bool promised, struct err *err)
{
	uint64_t room, need = store->shared->owners[0]->blocks->all_large_bytes + bytes;

	if (!promised)
		need += store->blocks->tail_bytes + MIN(2 * (uint64_t)store->options.journal.segment_bytes, sizes_margin(store));
	if (disk_space(store->disk, store->top, &room) != 0 || room + (promised ? reserve_status(store->below).free : 0) >= need)
		return (true);
	err_set(err, "the disk is full");
	return (false);
}

bool
space_refuses(const struct store *store, struct err *err)
{
	bool refuses = store_is_full(store);

	if (refuses)
		err_set(err, "the disk is full");
	return (refuses);
}

enum space_level
store_level(const struct store *store)
{
	return (atomic_load_explicit(&shared_space(store)->level, memory_order_relaxed));
}

enum space_rule
store_rule(const struct store *store, enum space_use use)
{
	return (space_rule(store_level(store), use));
}

bool
store_is_full(const struct store *store)
{
	return (store_rule(store, USE_MESSAGE) != SPACE_GO);
}

void
store_expect_space(struct store *store, uint64_t bytes)
{
	struct space *x = shared_space(store);
	enum space_level full = LEVEL_FULL;

	if (bytes > 0)
		store->commit->space.freeing_cut = store->cuts_begun + 1;
	if (atomic_fetch_add(&x->freed, MIN(bytes, CLEARING_LEAST)) + MIN(bytes, CLEARING_LEAST) >= CLEARING_LEAST)
		(void)atomic_compare_exchange_strong(&x->level, &full, LEVEL_CLEARING);
}

/* Measures anew, since callers remove data by the result, and another program may have gone on filling the disk. */
uint64_t
store_shortfall(const struct store *store)
{
	const struct space *x = shared_space(store);
	uint64_t measured = x->shortfall, margin = x->margin, room;

	return (disk_space(store->disk, store->top, &room) != 0 ? measured : MAX(measured, less(margin, room)));
}

bool
store_shortfall_is_provisional(const struct store *store)
{
	return (shared_space(store)->is_newly_full && shared_space(store)->met_cut);
}

uint64_t
store_breathing_room(const struct store *store)
{
	return (STORE_BREATHING_BLOCKS * (uint64_t)store->options.block_bytes);
}

uint64_t
store_room(const struct store *any)
{
	const struct store *store = any->shared->owners[0];
	const struct journal_options *o = &store->options.journal;
	uint64_t room;

	if (disk_space(store->disk, store->top, &room) != 0)
		return (STORE_ROOM_UNKNOWN);
	room += reserve_status(store->below).free + MIN(journal_bytes(store->journal), (uint64_t)o->segments * o->segment_bytes);
	return (less(room, sizes_overhead(store)));
}
