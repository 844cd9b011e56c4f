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
#define SHARE 8u /* of what is free, at most */
#define MARGIN_SEGMENTS 2u /* that the journal may still make */
#define SPACE_SEGMENTS 2u  /* with fewer free ones it needs the reserve */

static uint64_t
least(uint64_t a, uint64_t b)
{
	return (a < b ? a : b);
}

void
space_open(struct store *store)
{
	const struct store_options *o = &store->options;
	uint64_t free_bytes, had = 0;
	int handle;

	if (o->reserve == 0 || o->read_only || disk_space(store->disk, store->top, &free_bytes) != 0)
		return;
	handle = disk_open(store->disk, store->top, RESERVE, DISK_READ);
	if (handle >= 0 && disk_size(store->disk, handle, &had) != 0)
		had = 0;
	disk_close(store->disk, handle);
	store->space.held = had > 0;
	store->space.reserve_at = mono_add_ms(mono_now(), RESERVE_DELAY_MS);
	store->space.size = least(o->reserve, least((free_bytes + had) / SHARE,
	    (uint64_t)o->journal.segments * o->journal.segment_bytes / 2));
}

/* Below this no message is taken. */
static uint64_t
margin(const struct store *store)
{
	uint64_t waits = 0;

	for (unsigned i = 0; i < store->shared->count; i++)
		waits += atomic_load(&store->shared->waits[i]);
	return (waits + least((uint64_t)MARGIN_SEGMENTS * store->options.journal.segment_bytes,
	    store->space.size));
}

static bool
is_no_space(const struct err *err)
{
	return (err->sys == ENOSPC || err->sys == EDQUOT);
}

enum space_job
space_turn(struct store *store, struct mono now)
{
	struct space *x = &store->space;
	uint64_t space, need;
	struct err err;

	atomic_store(&store->shared->waits[store->number],
	    store->tail_bytes + store->loose_bytes + store->large_bytes);
	if (x->size == 0 || mono_diff_ns(now, x->look_at) < 0)
		return (SPACE_NOTHING);
	x->look_at = mono_add_ms(now, SPACE_MS);
	need = margin(store);
	if (disk_space(store->disk, store->top, &space) != 0)
		return (SPACE_NOTHING);
	/* Once it was full there has to be room for the reserve, too. */
	x->full = space < need + (x->full && !x->held ? x->size : 0);
	x->wanted |= journal_error(store->journal, &err) && is_no_space(&err);
	if (journal_free_segments(store->journal) < SPACE_SEGMENTS) {
		x->wanted |= x->full;
		journal_want_mark(store->journal); /* it tries to make one */
	}
	if (x->wanted && x->held)
		return (SPACE_GIVE_UP);
	x->wanted = false;
	if (space > AMPLE_BYTES && mono_diff_ns(now, x->reserve_at) < 0)
		return (SPACE_NOTHING);
	return (!x->held && space >= need + x->size ? SPACE_RESERVE : SPACE_NOTHING);
}

void
space_failed(struct store *store, const struct err *err)
{
	if (!is_no_space(err))
		return;
	store->shared->owners[0]->space.wanted = true;
	store->space.look_at = (struct mono){ .ns = 0 };
}

void
space_landed(struct store *store, const struct job *j)
{
	if (j->space == SPACE_GIVE_UP) {
		store->space.held = j->failed;
		store->space.wanted = false;
		store->space.full |= !j->failed;
		store->cut_wanted = true;
	} else if (j->space == SPACE_RESERVE) {
		store->space.held = !j->failed;
	}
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

int
space_do(const struct job_place *at, const struct job *j, struct err *err)
{
	if (j->space == SPACE_RESERVE)
		return (reserve_make(at, j->space_bytes, err));
	if (disk_unlink(at->below, at->top, RESERVE) != 0 && errno != ENOENT)
		return (err_sys(err, "remove " RESERVE));
	return (0);
}
