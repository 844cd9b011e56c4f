/*
 * What a checkpoint writes for some streams at once.
 *
 * In steps, each for all of them before the next one: write the blocks, sync them, the index, write
 * the states, sync them, remove what they replace.  The first sync of many files takes along most of
 * what the others wait for; one after the other each would pay for all of it.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "natsd-js/store/block/block.h"
#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/commit/keep.h"
#include "natsd-js/store/core/keys_file.h"

#define STATE "state"
#define STATE_FRESH "state.new"
#define PUSHED_AT_ONCE (512u << 10) /* bytes */
#define UNSYNCED_MAX 192u /* files that are written, and wait for their sync */

static void
fail(struct job *j, const struct err *err)
{
	if (!j->failed)
		j->err = *err;
	j->failed = true;
}

static void
close_it(struct disk *disk, int *handle)
{
	disk_close(disk, *handle);
	*handle = -1;
}

/* ---- folders ---- */

static void
folder_name(char name[20], const struct job *j)
{
	snprintf(name, 20, "%016" PRIx64, j->uid);
}

/* The state file of an earlier try names files that this job replaces, so no opening may find it.  The journal has it all. */
static int
stale_state_remove(const struct job_place *at, const char *name, struct err *err)
{
	int folder = disk_open(at->disk, at->streams, name, DISK_DIR), result = 0;

	if (folder < 0)
		return (err_sys(err, "open folder %s", name));
	if ((disk_unlink(at->disk, folder, STATE) != 0 && errno != ENOENT) || disk_sync(at->disk, folder) != 0)
		result = err_sys(err, "remove the old state of %s", name);
	disk_close(at->disk, folder);
	return (result);
}

static int
folder_make(const struct job_place *at, const struct job *j, struct err *err)
{
	char name[20];

	folder_name(name, j);
	if (disk_mkdir(at->disk, at->streams, name) == 0)
		return (0);
	return (errno == EEXIST ? stale_state_remove(at, name, err) : err_sys(err, "make folder %s", name));
}

static void
folder_open(const struct job_place *at, struct job *j)
{
	struct err err;
	char name[20];

	folder_name(name, j);
	j->folder = disk_open(at->disk, at->streams, name, DISK_DIR);
	if (j->folder >= 0)
		return;
	err_sys(&err, "open folder %s", name);
	fail(j, &err);
}

static void
folders_do(const struct job_place *at, struct job *list)
{
	bool made = false, bad = false;
	struct err err;

	for (struct job *j = list; j != NULL; j = j->next) {
		j->folder = j->ids.handle = j->state_handle = -1;
		if (j->failed || !j->make_folder)
			continue;
		made = true;
		if (folder_make(at, j, &err) != 0)
			fail(j, &err);
	}
	if (made && disk_sync(at->disk, at->streams) != 0) {
		err_sys(&err, "sync the folder of streams");
		bad = true;
	}
	for (struct job *j = list; j != NULL; j = j->next) {
		if (bad && j->make_folder)
			fail(j, &err);
		if (!j->failed)
			folder_open(at, j);
	}
}

/* ---- blocks ---- */

/* What the file holds, as its records say. */
static int
contents_read_back(struct disk *disk, int handle, uint64_t uid, const struct job_block *b,
    struct buf *payload)
{
	struct record_bytes p = { .uid = uid, .file = RECORD_IN_BLOCK, .number = b->number,
		.n = b->end };
	uint8_t *data = malloc(p.n);
	int result = -1;

	p.data = data;
	if (data != NULL && disk_read_all(disk, handle, data, p.n, 0) == 0)
		result = contents_collect(&p, b->first, b->last, payload);
	free(data);
	return (result);
}

/* The file says itself what it holds; without that the block is looked through when needed. */
static int
contents_do(struct disk *disk, int handle, uint64_t uid, struct job_block *b, struct err *err)
{
	struct buf payload = BUF_INIT(RECORD_MAX - 64), record = BUF_INIT(RECORD_MAX);
	struct record r = { .type = RECORD_INDEX, .link = b->link, .seq = b->first,
		.time = (int64_t)b->last };
	int made = b->known != NULL ? contents_make(b->known, &payload) :
	    contents_read_back(disk, handle, uid, b, &payload), result = 0;
	uint8_t *to;

	if (made >= 0) {
		r.flags = (uint8_t)made;
		r.payload = buf_str(&payload);
		to = record_length(&r) == 0 ? NULL : buf_room(&record, record_length(&r));
		if (to != NULL) {
			record_encode(to, record_place(uid, RECORD_IN_BLOCK, b->number, b->end), &r);
			b->contents_bytes = (uint32_t)record_length(&r);
			b->link = (uint32_t)r.check;
			result = disk_write_all(disk, handle, to, b->contents_bytes, b->end);
		}
	}
	buf_free(&payload);
	buf_free(&record);
	return (result == 0 ? 0 : err_sys(err, "write the contents of block %08x", b->number));
}

/* Part by part: the journal's commits do not wait behind all of it. */
static int
parts_write(struct disk *disk, int handle, const uint8_t *from, size_t n, uint64_t at, bool direct)
{
	struct iovec iov;

	for (size_t part; n > 0; n -= part, from += part, at += part) {
		part = n <= PUSHED_AT_ONCE ? n : PUSHED_AT_ONCE - at % DISK_PAGE;
		iov = disk_part(from, part);
		if ((direct ? disk_writev_direct : disk_writev_all)(disk, handle, &iov, 1, at) != 0 ||
		    (n > part && disk_push(disk, handle) != 0))
			return (-1);
	}
	return (0);
}

/* The bytes go around the holes. */
static int
pieces_write(struct disk *disk, int handle, const struct job_block *b)
{
	uint32_t at = b->at, to;
	size_t from = 0;

	for (uint32_t i = 0; i <= b->hole_count; i++) {
		to = i < b->hole_count ? b->holes[i].at : b->end;
		if (to > at && parts_write(disk, handle, b->bytes.data + from, to - at, at, b->direct) != 0)
			return (-1);
		from += to - at;
		at = i < b->hole_count ? to + b->holes[i].bytes : to;
	}
	return (0);
}

/* All files of a list are on their way before the first is waited for: its sync then does most of the work for all. */
static int
file_push(struct disk *disk, int handle, const char *name, struct err *err)
{
	return (disk_push(disk, handle) == 0 ? 0 : err_sys(err, "write %s", name));
}

static int
block_write_file(struct disk *disk, const struct job *j, struct job_block *b, struct err *err)
{
	enum disk_open how = DISK_WRITE;
	char name[BLOCK_NAME_BYTES];

	block_name(name, b->number);
	if (b->is_new)
		how = j->packed ? DISK_CREATE_PACKED : DISK_CREATE;
	b->handle = store_file_open(disk, j->folder, name, how, err);
	if (b->handle < 0)
		return (-1);
	if (pieces_write(disk, b->handle, b) != 0)
		err_sys(err, "write block %s", name);
	else if ((!b->with_contents || contents_do(disk, b->handle, j->uid, b, err) == 0) &&
	    file_push(disk, b->handle, name, err) == 0)
		return (0);
	close_it(disk, &b->handle);
	return (-1);
}

static void
block_sync(struct disk *disk, struct job *j, struct job_block *b)
{
	struct err err;

	if (b->handle < 0)
		return;
	b->done = disk_sync(disk, b->handle) == 0;
	if (!b->done) {
		err_sys(&err, "sync block %08" PRIx32, b->number);
		fail(j, &err);
	}
	close_it(disk, &b->handle);
}

/* One that fails does not keep the others from their files. */
static void
blocks_write(struct disk *disk, struct job *j, unsigned *open)
{
	struct err err;

	for (uint32_t i = 0; i < j->block_count; i++) {
		struct job_block *b = &j->blocks[i];

		if (block_write_file(disk, j, b, &err) != 0)
			fail(j, &err);
		else if (*open >= UNSYNCED_MAX)
			block_sync(disk, j, b);
		else
			++*open;
	}
}

/* The names of new files are durable, or the files are not to be counted on. */
static void
names_sync(struct disk *disk, struct job *j)
{
	struct err err;

	if (!j->sync_folder || disk_sync(disk, j->folder) == 0)
		return;
	err_sys(&err, "sync the folder");
	fail(j, &err);
	for (uint32_t i = 0; i < j->block_count; i++)
		j->blocks[i].done &= !j->blocks[i].is_new;
}

/* ---- the state ---- */

static int
state_open(struct disk *disk, struct job *j, const char *name, struct err *err)
{
	/* Its sync may have failed: then it is not to be written again. */
	if (j->state_whole && disk_unlink(disk, j->folder, name) != 0 && errno != ENOENT)
		return (err_sys(err, "remove %s", name));
	j->state_handle = store_file_open(disk, j->folder, name,
	    j->state_whole ? DISK_CREATE : DISK_WRITE, err);
	return (j->state_handle < 0 ? -1 : 0);
}

/* All of it, or within a turn the next piece of a state with gaps. */
static int
state_put(struct disk *disk, struct job *j)
{
	size_t from = j->progress.written, n = j->state.len - from;
	struct iovec parts[2];
	int count = 1;

	if (from == 0 && (j->hold == NULL || steps_slice() == 0))
		count = job_state_parts(j, parts);
	else
		parts[0] = disk_part(j->state.data + from, n = MIN(n, PUSHED_AT_ONCE));
	j->progress.written += n;
	if (j->hold != NULL)
		steps_take_bytes(n);
	return (disk_writev_all(disk, j->state_handle, parts, count, (j->state_whole ? 0 : j->state_at) + from));
}

/* 0; 1: call again; -1: why. */
static int
state_write(struct disk *disk, struct job *j, struct err *err)
{
	const char *name = j->state_whole ? STATE_FRESH : STATE;

	if (j->progress.written == j->state.len)
		return (0);
	if (!state_fill(j))
		return (1);
	if (j->state_handle < 0 && state_open(disk, j, name, err) != 0)
		return (-1);
	do {
		if (state_put(disk, j) != 0)
			return (err_sys(err, "write %s", name));
	} while (j->progress.written < j->state.len && !steps_spent());
	return (j->progress.written < j->state.len ? 1 : file_push(disk, j->state_handle, name, err));
}

static int
state_sync(struct disk *disk, struct job *j, struct err *err)
{
	if (j->state_handle < 0)
		return (0);
	if (disk_sync(disk, j->state_handle) != 0)
		return (err_sys(err, "sync " STATE));
	if (j->state_whole && disk_rename(disk, j->folder, STATE_FRESH, j->folder, STATE) != 0)
		return (err_sys(err, "rename " STATE_FRESH));
	return (0);
}

static int
state_name_sync(struct disk *disk, struct job *j, struct err *err)
{
	if (!j->state_whole || disk_sync(disk, j->folder) == 0)
		return (0);
	return (err_sys(err, "sync the folder of " STATE));
}

/* ---- what it replaces ---- */

/* A record of the same length, of which nothing is to be known. */
static int
erase_one(struct disk *disk, const struct job *j, const struct job_erasure *e, struct err *err)
{
	char name[BLOCK_NAME_BYTES];
	uint8_t *p = malloc(e->bytes);
	int handle, result;

	if (p == NULL || record_erase(p, record_place(j->uid, RECORD_IN_BLOCK, e->number, e->at),
		e->bytes, e->link, j->packed) != 0) {
		free(p);
		return (err_set(err, "erase: out of memory, or of chance"));
	}
	block_name(name, e->number);
	handle = disk_open(disk, j->folder, name, DISK_WRITE);
	if (handle < 0) {
		free(p);
		return (errno == ENOENT ? 0 : err_sys(err, "open block %s", name));
	}
	result = disk_erase(disk, handle, p, e->bytes, e->at);
	if (result == 0)
		result = disk_sync(disk, handle);
	if (result != 0)
		err_sys(err, "erase in block %s", name);
	disk_close(disk, handle);
	free(p);
	return (result);
}

static int
erasures_do(struct disk *disk, const struct job *j, struct err *err)
{
	for (uint32_t i = 0; i < j->erasure_count; i++)
		if (erase_one(disk, j, &j->erasures[i], err) != 0)
			return (-1);
	return (0);
}

static int
gone_do(struct disk *disk, const struct job *j, struct err *err)
{
	char name[BLOCK_NAME_BYTES], aside[BLOCK_NAME_BYTES + 16];
	int result;

	for (uint32_t i = 0; i < j->gone_count; i++) {
		block_name(name, j->gone[i].number);
		snprintf(aside, sizeof(aside), "%s.set-aside", name);
		if (j->gone[i].keep)
			result = disk_rename(disk, j->folder, name, j->folder, aside);
		else
			result = disk_unlink(disk, j->folder, name);
		if (result != 0 && errno != ENOENT)
			return (err_sys(err, "remove block %s", name));
	}
	return (0);
}

/* On a full disk emptied blocks go before the state file says so.  The journal has their removal. */
static void
make_room(struct disk *disk, struct job *list)
{
	char name[BLOCK_NAME_BYTES];

	for (struct job *j = list; j != NULL; j = j->next) {
		if (!j->failed || j->folder < 0 || !job_lacks_space(j))
			continue;
		for (uint32_t i = 0; i < j->gone_count; i++) {
			block_name(name, j->gone[i].number);
			if (j->gone[i].emptied)
				(void)disk_unlink(disk, j->folder, name);
		}
	}
}

/* ---- all of them ---- */

static void
packing_do(const struct job_place *at, struct job *list)
{
	struct err err;

	for (struct job *j = list; j != NULL; j = j->next)
		if (!j->failed && j->packed && j->block_count > 0 && keys_allow_packing(at->store, &err) != 0)
			fail(j, &err);
}

/* The blocks are durable. */
static void
blocks_do(struct disk *disk, struct job *list)
{
	unsigned open = 0;
	struct err err;

	for (struct job *j = list; j != NULL; j = j->next)
		if (!j->failed)
			blocks_write(disk, j, &open);
	for (struct job *j = list; j != NULL; j = j->next)
		if (!j->failed && job_ids_write(disk, j->folder, &j->ids, &err) != 0)
			fail(j, &err);
	for (struct job *j = list; j != NULL; j = j->next) {
		for (uint32_t i = 0; i < j->block_count; i++)
			block_sync(disk, j, &j->blocks[i]);
		if (job_ids_sync(disk, &j->ids, &err) != 0)
			fail(j, &err);
	}
	for (struct job *j = list; j != NULL; j = j->next)
		if (j->folder >= 0)
			names_sync(disk, j);
}

/* The index may know more than the state, never less. */
static void
sums_do(const struct job_place *at, struct job *list)
{
	struct sums_batch batches[JOB_STREAMS];
	unsigned n = 0;
	bool failed;

	for (struct job *j = list; j != NULL; j = j->next)
		if (j->sums.wanted && !j->failed)
			batches[n++] = (struct sums_batch){ .uid = j->uid, .sums = &j->sums.batch,
				.clear = j->sums.clear, .point = j->sums.point };
	failed = n > 0 && sums_write(at->sums, batches, n, NULL) != 0;
	for (struct job *j = list; j != NULL; j = j->next)
		j->sums.failed = failed;
	if (n > 0)
		sums_good(at->sums);
}

typedef int step(struct disk *, struct job *, struct err *);

static void
each(struct disk *disk, struct job *list, step *do_it)
{
	struct err err;

	for (struct job *j = list; j != NULL; j = j->next)
		if (!j->failed && do_it(disk, j, &err) != 0)
			fail(j, &err);
}

/* The state says so: what it replaces goes. */
static int
replaced_do(struct disk *disk, struct job *j, struct err *err)
{
	return (erasures_do(disk, j, err) != 0 || gone_do(disk, j, err) != 0 ||
	    job_ids_unlink(disk, j->folder, &j->ids, err) != 0 ? -1 : 0);
}

/* false: call again. */
static bool
states_do(struct disk *disk, struct job *list)
{
	struct err err;

	for (struct job *j = list; j != NULL; j = j->next) {
		int rc = j->failed ? 0 : state_write(disk, j, &err);

		if (rc > 0)
			return (false);
		if (rc < 0)
			fail(j, &err);
	}
	each(disk, list, state_sync);
	for (struct job *j = list; j != NULL; j = j->next)
		close_it(disk, &j->state_handle);
	each(disk, list, state_name_sync);
	each(disk, list, replaced_do);
	return (true);
}

bool
job_streams_do(const struct job_place *at, struct job *list)
{
	bool with_states = !list->probe && !list->early;
	struct disk *disk = at->disk;

	if (!list->progress.begun) {
		list->progress.begun = true;
		folders_do(at, list);
		packing_do(at, list);
		if (list->probe)
			each(disk, list, keep_probe);
		else
			blocks_do(disk, list);
		if (with_states)
			sums_do(at, list);
	}
	if (with_states && !states_do(disk, list))
		return (false);
	make_room(disk, list);
	for (struct job *j = list; j != NULL; j = j->next)
		close_it(disk, &j->folder);
	return (true);
}
