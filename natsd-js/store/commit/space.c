#include "config.h"

#include <errno.h>
#include <string.h>

#include "natsd-js/store/block/block.h"
#include "natsd-js/store/commit/commit.h"
#include "natsd-js/store/subject/stream_sums.h"

#define REVIEW_MS 10000
#define RESERVE_LAST (1u << 20)		/* bytes of it that only removals get */
#define SMALL_VOLUME (UINT64_C(2) << 30) /* a quarter of it holds the default journal, reserve and cache */
#define SMALL_SEGMENTS 8u
#define TIGHT_BLOCKS 4u
#define CALM_MS 2000 /* for which the disk has had room before that is reported */
#define EXPECT_MS 2000 /* for which new data waits for the space of a deletion */
#define EXPECT_LEAST (1u << 20) /* bytes that are worth that wait */
#define SHARE 8u /* of what is free, at most */
#define MARGIN_SEGMENTS 2u /* that the journal may still make */
#define COPY_SLACK (1u << 20) /* for the other files of its checkpoint */
#define INTAKE_SHARE 4u /* A message may be in the journal, its block and a copy of that at once. */
#define GLANCE_BYTES (128u << 10) /* half of a spare segment */
#define TRIAL_MS 500
#define SPACE_SEGMENTS 2u  /* with fewer free ones it needs the reserve */

static uint64_t
least(uint64_t a, uint64_t b)
{
	return (a < b ? a : b);
}

static uint64_t
clamp(uint64_t n, uint64_t low, uint64_t high)
{
	return (least(n > low ? n : low, high));
}

static bool
is_full(const struct space *x)
{
	return (x->level == LEVEL_FULL);
}

static int
free_space(const struct store *store, uint64_t *bytes)
{
	*bytes = 0;
	return (store->shared->owners[0]->commit->space.denied ? 0 : disk_space(store->disk, store->top, bytes));
}

struct store_options
store_options_default(void)
{
	return ((struct store_options){
	    .journal = { .segment_bytes = 16u << 20, .segments = 16,
		.policy = JOURNAL_DURABLE, .interval_ns = 2 * 60 * NS_PER_S },
	    .block_bytes = 8u << 20, .large_bytes = 64u << 10, .write_cache = 64u << 20, .write_age_ns = 2 * NS_PER_S,
	    .reserve = 64u << 20,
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
	o->reserve = clamp(bytes / 32, 1u << 20, o->reserve);
}

/* The journal takes at most half of it; the rest is for the write cache, and for garbage in blocks. */
void
store_options_fit_memory(struct store_options *o, uint64_t overhead)
{
	o->journal.segments = SMALL_SEGMENTS;
	o->journal.segment_bytes = journal_segment_for(overhead / 2 / SMALL_SEGMENTS, o->journal.segment_bytes);
	o->write_cache = clamp(overhead / 8, JOURNAL_SEGMENT_MIN, o->write_cache);
	o->block_bytes = (uint32_t)clamp(overhead / 8, JOURNAL_SEGMENT_MIN, o->block_bytes);
	o->reserve = 1; /* the space is watched, but none is held */
}

static uint64_t
overhead(const struct store_options *o, unsigned owners)
{
	return ((uint64_t)(o->journal.segments + MARGIN_SEGMENTS) * o->journal.segment_bytes + o->reserve + o->block_bytes +
	    2 * o->write_cache * owners);
}

uint64_t
store_room(const struct store *any)
{
	const struct store *store = any->shared->owners[0];
	const struct store_options *o = &store->options;
	uint64_t space, journal = (uint64_t)o->journal.segments * o->journal.segment_bytes;

	if (free_space(store, &space) != 0)
		return (STORE_ROOM_UNKNOWN);
	space += store->commit->space.held + least(journal_bytes(store->journal), journal);
	return (space - least(space, overhead(o, store->shared->count)));
}

uint64_t
store_overhead_to_come(const struct store *any, uint64_t room)
{
	uint64_t now = overhead(&any->shared->owners[0]->options, any->shared->count), then;
	struct store_options o = store_options_default();

	o.write_cache /= 2; /* as in a server with its defaults */
	store_options_fit(&o, room + now);
	then = overhead(&o, 1);
	return (then - least(now, then));
}

/* A store that was opened on a full disk gets its reserve when there is room. */
static void
reserve_limit(struct store *store, uint64_t free_bytes)
{
	const struct store_options *o = &store->options;
	struct space *x = &store->commit->space;

	x->most = clamp((free_bytes + x->held) / SHARE, x->most,
	    least(o->reserve, (uint64_t)o->journal.segments * o->journal.segment_bytes / 2));
	x->size = clamp(SPACE_RESERVE_SMALL, x->size, x->most);
}

void
space_open(struct store *store)
{
	struct space *x = &store->commit->space;
	uint64_t free_bytes;
	int handle;

	x->review_at = mono_add_ms(mono_now(), REVIEW_MS);
	if (store->options.reserve == 0 || store->options.read_only ||
	    disk_space(store->disk, store->top, &free_bytes) != 0)
		return;
	handle = disk_open(store->disk, store->top, SPACE_RESERVE_FILE, DISK_READ);
	if (handle >= 0 && disk_size(store->disk, handle, &x->held) != 0)
		x->held = 0;
	disk_close(store->disk, handle);
	x->size = x->held;
	x->most = 1; /* space is watched */
	reserve_limit(store, free_bytes);
}

static uint64_t
all_waits(const struct store *store)
{
	uint64_t waits = 0;

	for (unsigned i = 0; i < store->shared->count; i++)
		waits += atomic_load(&store->shared->owners[i]->commit->space.waits);
	return (waits);
}

static uint64_t
journal_margin(const struct store *first)
{
	return (least((uint64_t)MARGIN_SEGMENTS * first->options.journal.segment_bytes, first->commit->space.most));
}

static uint64_t
all_index_bytes(const struct store *store, uint64_t (*bytes_of)(struct sums *))
{
	uint64_t bytes = 0;

	for (unsigned i = 0; i < store->shared->count; i++) {
		struct sums *index = store->shared->owners[i]->subjects->index;

		bytes += index == NULL ? 0 : bytes_of(index);
	}
	return (bytes);
}

/* Below this no message is taken.  Without room for the copy of a block or the index, garbage would stay for good. */
static uint64_t
margin(const struct store *first)
{
	const struct space *x = &first->commit->space;

	return (all_waits(first) + least(journal_margin(first) + first->options.block_bytes, x->most) +
	    x->block_excess + all_index_bytes(first, sums_merge_bytes) + first->options.headroom);
}

/* A block with one message is never copied. */
void
space_count_blocks(const struct stream *s)
{
	struct space *x = &s->store->shared->owners[0]->commit->space;
	uint64_t usual = s->store->options.block_bytes;

	for (uint32_t i = 0; i < s->blocks->count && !s->store->options.in_memory; i++) {
		const struct block *b = s->blocks->list[i];

		if (b->live > 1 && b->len > usual + COPY_SLACK / 2 && b->len > usual + x->block_excess)
			x->block_excess = b->len - usual;
	}
}

/* Messages must not take the place of a reserve that was given up.  A full store waits until a whole new one fits. */
static uint64_t
reserve_owed(const struct space *x)
{
	uint64_t small = least(x->size, SPACE_RESERVE_SMALL);

	if (x->held >= small)
		return (0);
	if (is_full(x))
		return (x->size);
	return (x->resizing ? 0 : small - x->held);
}

static uint64_t
room_for_copy(const struct store *store, uint64_t bytes)
{
	return (store->blocks->tail_bytes + bytes + least(bytes, COPY_SLACK));
}

bool
space_allows(const struct store *store, uint64_t bytes)
{
	uint64_t space;

	return (free_space(store, &space) != 0 || space >= room_for_copy(store, bytes));
}

bool
space_takes_large(const struct store *store, uint64_t bytes, bool promised, struct err *err)
{
	uint64_t space, need = store->shared->owners[0]->blocks->all_large_bytes + bytes;

	if (!promised)
		need += store->blocks->tail_bytes + journal_margin(store->shared->owners[0]);
	if (free_space(store, &space) != 0 || space >= need)
		return (true);
	err_set(err, "the disk is full");
	return (false);
}

void
space_lend_reserve(struct store *store, uint64_t bytes)
{
	struct store *first = store->shared->owners[0];
	struct space *x = &first->commit->space;
	uint64_t space, lent = x->held - least(x->held, space_job_bytes(first, SPACE_GIVE_UP));

	if (is_full(x) && lent > 0 && free_space(store, &space) == 0 &&
	    space + lent >= room_for_copy(store, bytes))
		x->wanted = true;
}

/* Journal and reserve follow the traffic.  The reserve halves, so that a pause does not cost all of it. */
static void
review(struct store *store, struct mono now)
{
	struct space *x = &store->commit->space;
	uint64_t live = 0;

	x->review_at = mono_add_ms(now, REVIEW_MS);
	for (const struct stream *s = store->all; s != NULL; s = s->next_all)
		live += s->bytes;
	x->live = live;
	if (store->number != 0)
		return;
	for (unsigned i = 1; i < store->shared->count; i++)
		live += store->shared->owners[i]->commit->space.live;
	journal_trim(store->journal);
	/* Compaction drops what has died in the write cache, so little live data needs little reserve. */
	x->size = clamp(x->peak > SPACE_RESERVE_SMALL / 2 && !is_full(x) ? 2 * live : x->size / 2,
	    SPACE_RESERVE_SMALL, x->most);
	x->peak = 0;
}

/* A removal waits to be committed, or for the checkpoint that deletes its files. */
static bool
needs_all_of_reserve(const struct store *store)
{
	return (store->shared->owners[0]->commit->space.wanted_all || journal_error(store->journal, NULL) ||
	    journal_free_segments(store->journal) < SPACE_SEGMENTS);
}

uint64_t
space_job_bytes(const struct store *store, enum space_job what)
{
	if (what != SPACE_GIVE_UP)
		return (store->commit->space.size + (what == SPACE_RESERVE && store->commit->space.denied ? margin(store) : 0));
	if (store->commit->space.most < SPACE_RESERVE_SMALL || needs_all_of_reserve(store))
		return (0);
	return (least(store->commit->space.held, RESERVE_LAST));
}

static void
report_fullness(struct store *store, bool refuses, struct mono now)
{
	struct space *x = &store->commit->space;

	if (refuses && !x->full_reported)
		store_report_fault(store, "messages", "the disk is full");
	if (refuses)
		x->calm_at = mono_add_ms(now, CALM_MS);
	else if (x->full_reported && mono_diff_ns(now, x->calm_at) >= 0)
		store_report(store, false, "the disk has room for messages again");
	x->full_reported = mono_diff_ns(now, x->calm_at) < 0;
}

void
space_count_heap(struct store *store, uint64_t bytes)
{
	store->commit->space.heap = bytes;
}

bool
space_is_tight(const struct store *store)
{
	return (store->shared->owners[0]->commit->space.tight);
}

bool
space_cramps_index(const struct store *store)
{
	return (store->shared->owners[0]->commit->space.level >= LEVEL_CRAMPS_INDEX);
}

void
space_count_message(struct store *store, uint64_t bytes)
{
	store->commit->space.appended += bytes;
}

/* Between two looks.  The next one finds out how much is missing. */
static void
become_full(struct space *x)
{
	if (!is_full(x))
		x->shortfall = 1;
	x->level = LEVEL_FULL;
}

void
store_glance_at_space(struct store *store, size_t bytes)
{
	struct store *first = store->shared->owners[0];
	struct space *x = &store->commit->space;
	uint64_t space, need = store->blocks->tail_bytes + least(bytes, GLANCE_BYTES);

	if (x->appended + bytes < x->glanced + GLANCE_BYTES / store->shared->count || store->options.in_memory ||
	    first->commit->space.most == 0)
		return;
	x->glanced = x->appended;
	if (free_space(store, &space) == 0 && space < need + (space_is_tight(store) ? 0 : journal_margin(first)))
		become_full(&first->commit->space);
}

static uint64_t
all_intake(const struct store *store)
{
	uint64_t bytes = 0;

	for (unsigned i = 0; i < store->shared->count; i++)
		bytes += store->shared->owners[i]->commit->space.intake;
	return (bytes);
}

/* A wait is neither prolonged nor repeated, since the other requests to a stream queue behind its publishes. */
static void
track_outlook(struct space *x, struct mono now)
{
	bool freed = x->freed >= EXPECT_LEAST;

	if (freed)
		x->freed = 0;
	if (freed && (!is_full(x) || x->outlook == OUTLOOK_NONE)) {
		x->outlook = OUTLOOK_EXPECTED;
		x->expects_until = mono_add_ms(now, EXPECT_MS);
	} else if (x->outlook != OUTLOOK_NONE && !mono_before(now, x->expects_until)) {
		x->outlook = is_full(x) && x->outlook != OUTLOOK_RETURNING ? OUTLOOK_FUTILE : OUTLOOK_NONE;
	} else if (x->outlook == OUTLOOK_EXPECTED && !is_full(x)) {
		x->outlook = OUTLOOK_RETURNING;
	}
}

/* A segment that the journal could not make is the first sign that another program has filled the disk. */
static bool
is_look_due(const struct store *store, struct mono now)
{
	const struct space *x = &store->commit->space;

	return (!mono_before(now, x->look_at) || all_intake(store) > x->look_beyond ||
	    (!is_full(x) && journal_segments_refused(store->journal) != x->segments_refused));
}

/* Removals add keys to the index until it is merged, so an eviction has to begin while a copy of it still fits. */
static void
judge_room(struct store *store, uint64_t space, uint64_t need, struct mono now)
{
	struct space *x = &store->commit->space;
	uint64_t copy = all_index_bytes(store, sums_copy_bytes);
	uint64_t wanted = need + store->options.block_bytes + copy - least(copy, all_index_bytes(store, sums_merge_bytes));
	bool was_full = is_full(x);

	if (space < wanted)
		x->level = space < need ? LEVEL_FULL : LEVEL_LACKS_ROOM;
	else
		x->level = space < wanted + copy + store_breathing_room(store) ? LEVEL_CRAMPS_INDEX : LEVEL_ROOMY;
	if (space < wanted && is_full(x) == was_full && mono_before(now, x->answered_until))
		return;
	x->shortfall = wanted - least(wanted, space);
	x->makes_room = false;
}

enum space_job
space_turn(struct store *store, struct mono now)
{
	struct space *x = &store->commit->space;
	uint64_t space, need, ample;
	bool was_making_room = x->makes_room;
	struct err err;

	atomic_store(&x->waits, store->blocks->tail_bytes + store->commit->loose_bytes + store->blocks->large_bytes);
	atomic_store_explicit(&x->intake, x->appended, memory_order_relaxed);
	track_outlook(x, now);
	if (mono_diff_ns(now, x->review_at) >= 0)
		review(store, now);
	if (x->most == 0 || !is_look_due(store, now))
		return (SPACE_NOTHING);
	x->segments_refused = journal_segments_refused(store->journal);
	x->peak = clamp(all_waits(store), x->peak, UINT64_MAX);
	x->look_at = mono_add_ms(now, SPACE_MS);
	x->look_beyond = UINT64_MAX;
	if (free_space(store, &space) != 0)
		return (SPACE_NOTHING);
	reserve_limit(store, space);
	/* The subjects of memory streams compete for the same memory as their files. */
	for (unsigned i = 0; store->options.in_memory && i < store->shared->count; i++)
		space -= least(space, store->shared->owners[i]->commit->space.heap);
	need = margin(store);
	ample = 2 * need + x->size + TIGHT_BLOCKS * (uint64_t)store->options.block_bytes;
	if (journal_error(store->journal, &err) && is_no_space(&err))
		x->wanted = x->refused = true;
	if (atomic_exchange(&x->refused, false) && space >= ample && !store->options.in_memory) {
		x->denied = true;
		space = 0;
	}
	if (x->denied && x->trial_at.ns == 0)
		x->trial_at = mono_add_ms(now, TRIAL_MS);
	judge_room(store, space, need + reserve_owed(x), now);
	x->tight = space < ample;
	x->overdrawn = space < all_waits(store);
	x->look_beyond = all_intake(store) + (space - least(space, ample)) / INTAKE_SHARE;
	report_fullness(store, is_full(x) && !was_making_room, now);
	if (journal_free_segments(store->journal) < SPACE_SEGMENTS) {
		x->wanted |= is_full(x) || journal_is_starved(store->journal);
		journal_want_commit(store->journal); /* it tries to make one */
		/* After a restart, the removal that makes room has no open segment to go to. */
		if (is_full(x))
			journal_use_last(store->journal, true);
	} else {
		journal_use_last(store->journal, false);
	}
	if (x->wanted && x->held > space_job_bytes(store, SPACE_GIVE_UP))
		return (SPACE_GIVE_UP);
	x->wanted = x->wanted_all = false;
	if (x->denied)
		return (mono_before(now, x->trial_at) ? SPACE_NOTHING : SPACE_RESERVE);
	if (x->held > x->size)
		return (SPACE_SHRINK);
	if (journal_is_starved(store->journal) && journal_free_segments(store->journal) < SPACE_SEGMENTS)
		return (SPACE_NOTHING);
	/* A larger one must not be what makes the store full. */
	need += x->size > SPACE_RESERVE_SMALL ? 2 * x->size : x->size;
	return (x->held <= x->size / 2 && x->size > 1 && space >= need ? SPACE_RESERVE : SPACE_NOTHING);
}

bool
store_has_files_to_delete(const struct store *store)
{
	for (const struct stream *s = store->dirty; s != NULL; s = s->next_dirty)
		if (s->blocks->gone_count > 0)
			return (true);
	return (store->dead != NULL);
}

void
space_failed(struct store *store, const struct err *err)
{
	if (!is_no_space(err))
		return;
	if (store_has_files_to_delete(store))
		store->shared->owners[0]->commit->space.wanted_all = true;
	store->shared->owners[0]->commit->space.wanted = true;
	store->shared->owners[0]->commit->space.refused = true;
	store->commit->space.look_at = (struct mono){ .ns = 0 };
}

/*
 * A checkpoint that fails needs more space the second time, since it moves its blocks and rewrites the state.
 * Any earlier, the reserve would go to whatever program is filling the disk.
 */
void
space_precede_checkpoint(struct store *store)
{
	struct space *x = &store->commit->space;

	if (x->overdrawn && x->held > space_job_bytes(store, SPACE_GIVE_UP)) {
		x->wanted = true;
		x->look_at = (struct mono){ .ns = 0 };
	}
}

bool
space_hurry_trial(struct store *store)
{
	struct space *x = &store->commit->space;

	if (x->denied)
		x->look_at = x->trial_at = (struct mono){ .ns = 1 };
	return (x->denied);
}

void
space_job_begins(struct store *store)
{
	store->commit->space.resizing = true;
}

void
space_landed(struct store *store, enum space_job what, uint64_t bytes, const struct err *failure)
{
	struct space *x = &store->commit->space;
	bool failed = failure != NULL;

	if (what == SPACE_RESERVE) {
		x->refused = failed && is_no_space(failure);
		if (x->denied && !x->refused) { /* it has shown room for the margin */
			x->denied = x->makes_room = false;
			x->level = LEVEL_ROOMY;
			x->shortfall = 0;
		}
		x->trial_at = (struct mono){ .ns = 0 };
	}
	x->resizing = x->overdrawn = false;
	if (!failed)
		x->held = bytes;
	else if (what == SPACE_SHRINK)
		x->held = x->size; /* the next opening tries again */
	if (what != SPACE_GIVE_UP)
		return;
	x->size = least(x->size, SPACE_RESERVE_SMALL);
	x->wanted = false;
	if (!failed)
		become_full(x);
	(void)store_cut_soon(store);
}

bool
space_is_full(const struct store *store, struct err *err)
{
	bool full = is_full(&store->shared->owners[0]->commit->space);

	if (full)
		err_set(err, "the disk is full");
	return (full);
}

bool
store_is_full(const struct store *store)
{
	return (space_is_full(store, NULL));
}

void
store_expect_space(struct store *store, uint64_t bytes)
{
	store->shared->owners[0]->commit->space.freed += bytes;
}

bool
store_lacks_room(const struct store *store)
{
	return (store->shared->owners[0]->commit->space.level >= LEVEL_LACKS_ROOM);
}

bool
store_makes_room(const struct store *store)
{
	return (store->shared->owners[0]->commit->space.makes_room || store_awaits_space(store));
}

uint64_t
store_shortfall(const struct store *store)
{
	const struct space *x = &store->shared->owners[0]->commit->space;

	return (x->outlook == OUTLOOK_EXPECTED ? 0 : x->shortfall);
}

uint64_t
store_breathing_room(const struct store *store)
{
	return (TIGHT_BLOCKS * (uint64_t)store->options.block_bytes);
}

void
store_answer_shortfall(struct store *store, bool returning)
{
	struct space *x = &store->shared->owners[0]->commit->space;

	x->shortfall = 0;
	x->makes_room = returning;
	x->answered_until = x->look_at;
	if (!returning)
		return;
	x->outlook = OUTLOOK_EXPECTED;
	x->expects_until = x->look_at;
}

bool
store_awaits_space(const struct store *store)
{
	const struct space *x = &store->shared->owners[0]->commit->space;

	return (is_full(x) && (x->outlook == OUTLOOK_NONE ? x->freed >= EXPECT_LEAST : x->outlook != OUTLOOK_FUTILE));
}
