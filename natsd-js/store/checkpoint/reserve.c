/*
 * The reserve file is made, cut and removed on the thread of the jobs.
 */
#include "config.h"

#include <errno.h>
#include <stdlib.h>

#include "natsd-js/store/checkpoint/checkpoint.h"

#define RESERVE_FRESH "reserve.new"
#define FILL_WORDS 8192u

struct resizing {
	struct errand errand;
	const struct job_place *at;
	enum space_job what;
	uint64_t bytes;
	bool failed;
	struct err why;
};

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
		n = size - at < sizeof(words) ? size - at : sizeof(words);
		if (disk_write_all(disk, handle, words, (size_t)n, at) != 0)
			return (-1);
	}
	return (disk_sync(disk, handle));
}

/* That is far quicker than writing, but a file system that compresses may accept it without setting space aside. */
static bool
reserve_allocate(const struct job_place *at, int handle, uint64_t size)
{
	uint64_t before, after;

	return (disk_space(at->below, at->top, &before) == 0 && disk_allocate(at->below, handle, size) == 0 &&
	    disk_space(at->below, at->top, &after) == 0 && after + size <= before);
}

/* It gets its name when it is whole. */
static int
reserve_make(const struct job_place *at, uint64_t size, struct err *err)
{
	int handle = store_file_open(at->below, at->top, RESERVE_FRESH, DISK_CREATE, err), result;

	if (handle < 0)
		return (-1);
	result = reserve_allocate(at, handle, size) ? disk_sync(at->below, handle) : reserve_fill(at->below, handle, size);
	disk_close(at->below, handle);
	if (result == 0)
		result = disk_rename(at->below, at->top, RESERVE_FRESH, at->top, SPACE_RESERVE_FILE);
	if (result != 0) {
		(void)err_sys(err, "the reserve");
		(void)disk_unlink(at->below, at->top, RESERVE_FRESH);
	}
	return (result);
}

static int
reserve_cut(const struct job_place *at, uint64_t size)
{
	int handle = disk_open(at->below, at->top, SPACE_RESERVE_FILE, DISK_WRITE);
	int result = handle < 0 ? -1 : disk_truncate(at->below, handle, size);

	disk_close(at->below, handle);
	return (result);
}

static enum result
resizing_run(struct errand *errand)
{
	struct resizing *x = (struct resizing *)errand;

	if (x->what == SPACE_RESERVE) {
		x->failed = reserve_make(x->at, x->bytes, &x->why) != 0;
	} else if (x->bytes == 0 || reserve_cut(x->at, x->bytes) != 0) {
		x->bytes = 0;
		x->failed = disk_unlink(x->at->below, x->at->top, SPACE_RESERVE_FILE) != 0 && errno != ENOENT;
	}
	return (RESULT_OK);
}

static void
resizing_end(struct errand *errand, struct store *store)
{
	struct resizing *x = (struct resizing *)errand;

	if (store != NULL)
		space_landed(store, x->what, x->bytes, x->failed ? &x->why : NULL);
	free(x);
}

struct errand *
reserve_errand(struct store *store, struct mono now)
{
	enum space_job what = space_turn(store, now);
	struct resizing *x = what == SPACE_NOTHING || checkpoint_runs(store) ? NULL : malloc(sizeof(*x));

	if (x == NULL)
		return (NULL);
	*x = (struct resizing){ .errand = { .run = resizing_run, .end = resizing_end }, .at = &store->checkpoint->place,
		.what = what, .bytes = space_job_bytes(store, what) };
	space_job_begins(store);
	return (&x->errand);
}
