#include "config.h"

#include <errno.h>
#include <string.h>

#include "natsd-js/store/space.h"
#include "natsd-js/store/store_priv.h"

#define RESERVE "reserve"
#define RESERVE_FRESH "reserve.new"
#define FILL_WORDS 8192u
#define AMPLE_BYTES (UINT64_C(1) << 30)
#define RESERVE_DELAY_MS 10000 /* writing it would slow down the first commits of a new store */
#define REVIEW_MS 10000
#define RESERVE_LAST (1u << 20)		/* bytes of it that only removals get */
#define SMALL_VOLUME (UINT64_C(2) << 30) /* a quarter of it holds the default journal, reserve and cache */
#define SMALL_SEGMENT (4u << 20)	/* the least that has STORE_SLACK_BYTES */
#define SMALL_SEGMENTS 8u
#define SHARE 8u /* of what is free, at most */
#define MARGIN_SEGMENTS 2u /* that the journal may still make */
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

void
store_options_fit(struct store_options *o, uint64_t bytes)
{
	if (bytes >= SMALL_VOLUME)
		return;
	o->journal.segment_bytes = (uint32_t)least(o->journal.segment_bytes, SMALL_SEGMENT);
	o->journal.segments = (uint32_t)clamp(bytes / 16 / SMALL_SEGMENT, SMALL_SEGMENTS, o->journal.segments);
	o->write_cache = clamp(bytes / 64, 1u << 20, o->write_cache);
	o->block_bytes = (uint32_t)clamp(bytes / 128, 1u << 20, o->block_bytes);
	o->reserve = clamp(bytes / 32, 1u << 20, o->reserve);
}

/* A store that was opened on a full disk gets its reserve when there is room. */
static void
reserve_limit(struct store *store, uint64_t free_bytes)
{
	const struct store_options *o = &store->options;
	struct space *x = &store->space;

	x->most = clamp((free_bytes + x->held) / SHARE, x->most,
	    least(o->reserve, (uint64_t)o->journal.segments * o->journal.segment_bytes / 2));
	x->size = clamp(SPACE_RESERVE_SMALL, x->size, x->most);
}

void
space_open(struct store *store)
{
	struct space *x = &store->space;
	uint64_t free_bytes;
	int handle;

	x->reserve_at = mono_add_ms(mono_now(), RESERVE_DELAY_MS);
	x->review_at = mono_add_ms(mono_now(), REVIEW_MS);
	if (store->options.reserve == 0 || store->options.read_only ||
	    disk_space(store->disk, store->top, &free_bytes) != 0)
		return;
	handle = disk_open(store->disk, store->top, RESERVE, DISK_READ);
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
		waits += atomic_load(&store->shared->waits[i]);
	return (waits);
}

/* Below this no message is taken. */
static uint64_t
margin(const struct store *store)
{
	return (all_waits(store) + least((uint64_t)MARGIN_SEGMENTS * store->options.journal.segment_bytes,
	    store->space.most));
}

bool
space_allows(const struct store *store, uint64_t bytes)
{
	uint64_t space;

	return (disk_space(store->disk, store->top, &space) != 0 || space >= store->tail_bytes + 2 * bytes);
}

/* Journal and reserve follow the traffic.  The reserve halves, so that a pause does not cost all of it. */
static void
review(struct store *store, struct mono now)
{
	struct space *x = &store->space;

	x->review_at = mono_add_ms(now, REVIEW_MS);
	journal_trim(store->journal);
	x->size = clamp(x->peak > SPACE_RESERVE_SMALL / 2 && !x->full ? x->most : x->size / 2,
	    SPACE_RESERVE_SMALL, x->most);
	x->peak = 0;
}

static bool
is_no_space(const struct err *err)
{
	return (err->sys == ENOSPC || err->sys == EDQUOT);
}

/* A removal waits to be committed, or for the checkpoint that deletes its files. */
static bool
needs_all_of_reserve(const struct store *store)
{
	return (store->shared->owners[0]->space.wanted_all || journal_error(store->journal, NULL) ||
	    journal_free_segments(store->journal) < SPACE_SEGMENTS);
}

uint64_t
space_job_bytes(const struct store *store, enum space_job what)
{
	if (what != SPACE_GIVE_UP)
		return (store->space.size);
	if (store->space.most < SPACE_RESERVE_SMALL || needs_all_of_reserve(store))
		return (0);
	return (least(store->space.held, RESERVE_LAST));
}

enum space_job
space_turn(struct store *store, struct mono now)
{
	struct space *x = &store->space;
	uint64_t space, need;
	struct err err;

	atomic_store(&store->shared->waits[store->number],
	    store->tail_bytes + store->loose_bytes + store->large_bytes);
	if (store->number == 0 && mono_diff_ns(now, x->review_at) >= 0)
		review(store, now);
	if (x->most == 0 || mono_diff_ns(now, x->look_at) < 0)
		return (SPACE_NOTHING);
	x->peak = clamp(all_waits(store), x->peak, UINT64_MAX);
	x->look_at = mono_add_ms(now, SPACE_MS);
	if (disk_space(store->disk, store->top, &space) != 0)
		return (SPACE_NOTHING);
	reserve_limit(store, space);
	need = margin(store);
	/* Once it was full there has to be room for the reserve, too. */
	x->full = space < need + (x->full && x->held < least(x->size, SPACE_RESERVE_SMALL) ? x->size : 0);
	x->wanted |= journal_error(store->journal, &err) && is_no_space(&err);
	if (journal_free_segments(store->journal) < SPACE_SEGMENTS) {
		x->wanted |= x->full;
		journal_want_mark(store->journal); /* it tries to make one */
	}
	if (x->wanted && x->held > space_job_bytes(store, SPACE_GIVE_UP))
		return (SPACE_GIVE_UP);
	x->wanted = x->wanted_all = false;
	if (space > AMPLE_BYTES && mono_diff_ns(now, x->reserve_at) < 0)
		return (SPACE_NOTHING);
	if (x->held > x->size)
		return (SPACE_SHRINK);
	/* A larger one must not be what makes the store full. */
	need += x->size > SPACE_RESERVE_SMALL ? 2 * x->size : x->size;
	return (x->held <= x->size / 2 && x->size > 1 && space >= need ? SPACE_RESERVE : SPACE_NOTHING);
}

void
space_failed(struct store *store, const struct err *err)
{
	if (!is_no_space(err))
		return;
	if (store_has_files_to_delete(store))
		store->shared->owners[0]->space.wanted_all = true;
	store->shared->owners[0]->space.wanted = true;
	store->space.look_at = (struct mono){ .ns = 0 };
}

void
space_landed(struct store *store, const struct job *j)
{
	struct space *x = &store->space;

	if (!j->failed)
		x->held = j->space_bytes;
	else if (j->space == SPACE_SHRINK)
		x->held = x->size; /* the next opening tries again */
	if (j->space != SPACE_GIVE_UP)
		return;
	x->size = least(x->size, SPACE_RESERVE_SMALL);
	x->wanted = false;
	x->full |= !j->failed;
	store->cut_wanted = true;
}

bool
space_is_full(const struct store *store, struct err *err)
{
	bool full = store->shared->owners[0]->space.full;

	if (full)
		err_set(err, "the disk is full");
	return (full);
}

bool
store_is_full(const struct store *store)
{
	return (space_is_full(store, NULL));
}

/* ---- on the thread of the jobs ---- */

/* Pseudo-random bytes: zeros take no space on a file system that compresses or deduplicates. */
static int
reserve_fill(struct disk *disk, int handle, uint64_t size)
{
	uint64_t words[FILL_WORDS], state, n;

	if (coding_chance(&state, sizeof(state)) != 0)
		return (-1);
	for (uint64_t at = 0; at < size; at += n) {
		for (unsigned i = 0; i < FILL_WORDS; i++) {
			state = state * UINT64_C(6364136223846793005) + 1;
			words[i] = state ^ state >> 32;
		}
		n = least(size - at, sizeof(words));
		if (disk_write_all(disk, handle, words, (size_t)n, at) != 0)
			return (-1);
	}
	return (disk_sync(disk, handle));
}

/* It gets its name when it is whole. */
static int
reserve_make(const struct job_place *at, uint64_t size, struct err *err)
{
	int handle = job_file_open(at->below, at->top, RESERVE_FRESH, DISK_CREATE, err);
	int result = 0;

	if (handle < 0)
		return (-1);
	if (reserve_fill(at->below, handle, size) != 0)
		result = err_sys(err, "write " RESERVE_FRESH);
	disk_close(at->below, handle);
	if (result == 0 && disk_rename(at->below, at->top, RESERVE_FRESH, at->top, RESERVE) != 0)
		result = err_sys(err, "rename " RESERVE_FRESH);
	if (result != 0)
		(void)disk_unlink(at->below, at->top, RESERVE_FRESH);
	return (result);
}

static int
reserve_cut(const struct job_place *at, uint64_t size)
{
	int handle = disk_open(at->below, at->top, RESERVE, DISK_WRITE);
	int result = handle < 0 ? -1 : disk_truncate(at->below, handle, size);

	disk_close(at->below, handle);
	return (result);
}

int
space_do(const struct job_place *at, struct job *j, struct err *err)
{
	if (j->space == SPACE_RESERVE)
		return (reserve_make(at, j->space_bytes, err));
	if (j->space_bytes > 0 && reserve_cut(at, j->space_bytes) == 0)
		return (0);
	j->space_bytes = 0;
	if (disk_unlink(at->below, at->top, RESERVE) != 0 && errno != ENOENT)
		return (err_sys(err, "remove " RESERVE));
	return (0);
}
