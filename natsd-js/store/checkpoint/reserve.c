/*
 * The reserve file is made, cut and removed on the thread of the jobs.
 */
#include "config.h"

#include <errno.h>

#include "natsd-js/store/checkpoint/job.h"

#define RESERVE_FRESH "reserve.new"
#define FILL_WORDS 8192u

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

/* It gets its name when it is whole. */
static int
reserve_make(const struct job_place *at, uint64_t size, struct err *err)
{
	int handle = store_file_open(at->below, at->top, RESERVE_FRESH, DISK_CREATE, err);
	int result = 0;

	if (handle < 0)
		return (-1);
	if (reserve_fill(at->below, handle, size) != 0)
		result = err_sys(err, "write " RESERVE_FRESH);
	disk_close(at->below, handle);
	if (result == 0 && disk_rename(at->below, at->top, RESERVE_FRESH, at->top, SPACE_RESERVE_FILE) != 0)
		result = err_sys(err, "rename " RESERVE_FRESH);
	if (result != 0)
		(void)disk_unlink(at->below, at->top, RESERVE_FRESH);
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

int
space_do(const struct job_place *at, struct job *j, struct err *err)
{
	if (j->space == SPACE_RESERVE)
		return (reserve_make(at, j->space_bytes, err));
	if (j->space_bytes > 0 && reserve_cut(at, j->space_bytes) == 0)
		return (0);
	j->space_bytes = 0;
	if (disk_unlink(at->below, at->top, SPACE_RESERVE_FILE) != 0 && errno != ENOENT)
		return (err_sys(err, "remove " SPACE_RESERVE_FILE));
	return (0);
}
