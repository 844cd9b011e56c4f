/*
 * The side of blocks_job.h that runs on the checkpoint's thread.
 *
 * All files are pushed to the disk before the first is synced, so that sync does most of the work for all.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "natsd-js/store/block/blocks_job.h"
#include "natsd-js/store/core/keys_file.h"

#define UNSYNCED_MAX 192u /* files that are written, and wait for their sync */

/* ---- tails ---- */

/* Builds the contents from the records in the file. */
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

/* Appends the contents.  If they cannot be made, searches read the block instead. */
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

static int
block_write_file(struct disk *disk, int folder, const struct blocks_job *j, struct job_block *b, struct err *err)
{
	enum disk_open how = DISK_WRITE;
	char name[BLOCK_NAME_BYTES];

	block_name(name, b->number);
	if (b->is_new)
		how = j->packed ? DISK_CREATE_PACKED : DISK_CREATE;
	b->handle = store_file_open(disk, folder, name, how, err);
	if (b->handle < 0)
		return (-1);
	if (pieces_write(disk, b->handle, b) != 0) {
		err_sys(err, "write block %s", name);
	} else if (!b->with_contents || contents_do(disk, b->handle, j->uid, b, err) == 0) {
		if (disk_push(disk, b->handle) == 0)
			return (0);
		err_sys(err, "write %s", name);
	}
	disk_close(disk, b->handle);
	b->handle = -1;
	return (-1);
}

static int
block_sync(struct disk *disk, struct job_block *b, struct err *err)
{
	b->done = disk_sync(disk, b->handle) == 0;
	if (!b->done)
		err_sys(err, "sync block %08" PRIx32, b->number);
	disk_close(disk, b->handle);
	b->handle = -1;
	return (b->done ? 0 : -1);
}

int
job_blocks_write(struct store *store, int folder, struct blocks_job *j, unsigned *open, struct err *err)
{
	int result = 0;

	if (j->packed && j->tail_count > 0 && keys_allow_packing(store, err) != 0)
		return (-1);
	for (uint32_t i = 0; i < j->tail_count; i++) {
		struct err *first = result == 0 ? err : NULL;

		if (block_write_file(store->disk, folder, j, &j->tails[i], first) != 0 ||
		    (++*open > UNSYNCED_MAX && block_sync(store->disk, &j->tails[i], first) != 0))
			result = -1;
	}
	return (result);
}

int
job_blocks_sync(struct disk *disk, struct blocks_job *j, struct err *err)
{
	int result = 0;

	for (uint32_t i = 0; i < j->tail_count; i++)
		if (j->tails[i].handle >= 0 && block_sync(disk, &j->tails[i], result == 0 ? err : NULL) != 0)
			result = -1;
	return (result);
}

int
job_blocks_name(struct disk *disk, int folder, struct blocks_job *j, bool anyway, struct err *err)
{
	bool needed = anyway;

	for (uint32_t i = 0; i < j->tail_count; i++)
		needed |= j->tails[i].is_new;
	if (!needed || disk_sync(disk, folder) == 0)
		return (0);
	for (uint32_t i = 0; i < j->tail_count; i++)
		j->tails[i].done &= !j->tails[i].is_new;
	return (err_sys(err, "sync the folder"));
}

/* ---- erasures and removals ---- */

/* Overwrites the message with a blank record of the same length. */
static int
erase_one(struct disk *disk, int folder, const struct blocks_job *j, const struct erasure *e, struct err *err)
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
	handle = disk_open(disk, folder, name, DISK_WRITE);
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

int
job_blocks_remove(struct disk *disk, int folder, const struct blocks_job *j, struct err *err)
{
	char name[BLOCK_NAME_BYTES], aside[BLOCK_NAME_BYTES + 16];
	int result;

	for (uint32_t i = 0; i < j->erasure_count; i++)
		if (erase_one(disk, folder, j, &j->erasures[i], err) != 0)
			return (-1);
	for (uint32_t i = 0; i < j->gone_count; i++) {
		block_name(name, j->gone[i].number);
		snprintf(aside, sizeof(aside), "%s.set-aside", name);
		if (j->gone[i].keep)
			result = disk_rename(disk, folder, name, folder, aside);
		else
			result = disk_unlink(disk, folder, name);
		if (result != 0 && errno != ENOENT)
			return (err_sys(err, "remove block %s", name));
	}
	return (0);
}

void
job_blocks_make_room(struct disk *disk, int folder, const struct blocks_job *j)
{
	char name[BLOCK_NAME_BYTES];

	for (uint32_t i = 0; i < j->gone_count; i++) {
		block_name(name, j->gone[i].number);
		if (j->gone[i].emptied)
			(void)disk_unlink(disk, folder, name);
	}
}
