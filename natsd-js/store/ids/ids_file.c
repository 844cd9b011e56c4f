/*
 * The files of the log of ids, for the thread of the jobs.
 */
#include "config.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "natsd-js/store/base/record.h"
#include "natsd-js/store/ids/stream_ids.h"

void
ids_file_name(char name[IDS_NAME_BYTES], uint32_t number)
{
	snprintf(name, IDS_NAME_BYTES, "%08x.ids", number);
}

int
job_ids_write(struct disk *disk, int folder, struct ids_job *j, struct err *err)
{
	char name[IDS_NAME_BYTES];

	if (!j->wanted)
		return (0);
	ids_file_name(name, j->number);
	j->handle = store_file_open(disk, folder, name,
	    j->is_new ? DISK_CREATE : DISK_WRITE, err);
	if (j->handle < 0)
		return (-1);
	j->is_open = true;
	if (j->bytes.len > 0 && disk_write_all(disk, j->handle, j->bytes.data, j->bytes.len,
		j->at) != 0)
		return (err_sys(err, "write %s", name));
	return (0);
}

int
job_ids_sync(struct disk *disk, struct ids_job *j, struct err *err)
{
	int result = 0;

	if (!j->is_open)
		return (0);
	if (disk_sync(disk, j->handle) != 0)
		result = err_sys(err, "sync %08x.ids", j->number);
	disk_close(disk, j->handle);
	j->is_open = false;
	return (result);
}

int
job_ids_unlink(struct disk *disk, int folder, struct ids_job *j, struct err *err)
{
	char name[IDS_NAME_BYTES];

	for (uint32_t n = j->unlink_from; n < j->unlink_to; n++) {
		ids_file_name(name, n);
		if (disk_unlink(disk, folder, name) != 0 && errno != ENOENT)
			return (err_sys(err, "remove %s", name));
	}
	return (0);
}

void
ids_job_free(struct ids_job *j)
{
	buf_free(&j->bytes);
	free(j->erasure);
}

/* ---- erasing ---- */

struct erasing { /* of one sequence in one file */
	struct disk *disk;
	int handle;
	uint64_t uid, seq;
	const struct id_file *file;
	bool has_older; /* The file begins with this message or an older one, so no earlier file has it. */
};

static int
read_seq(const struct erasing *x, uint64_t at, uint64_t *seq)
{
	uint8_t bytes[IDS_ENTRY_BYTES];
	struct rd in;

	if (disk_read_all(x->disk, x->handle, bytes, sizeof(bytes), at) != 0)
		return (-1);
	in = rd_of(bytes, sizeof(bytes));
	*seq = ids_entry_get(&in).seq;
	return (0);
}

/* Returns whether any entry has the sequence. */
static bool
blank_entries(uint8_t *entries, size_t n, uint64_t seq)
{
	const struct id_entry blank = { .hash = { 1, 0 }, .seq = seq, .time = IDS_UNKNOWN };
	bool found = false;

	for (uint8_t *at = entries; at < entries + n; at += IDS_ENTRY_BYTES) {
		struct rd in = rd_of(at, IDS_ENTRY_BYTES);
		struct wr out = wr_of(at, IDS_ENTRY_BYTES);
		struct id_entry e = ids_entry_get(&in);

		if (e.seq == seq && !ids_is_free(&e)) {
			ids_entry_put(&out, &blank);
			found = true;
		}
	}
	return (found);
}

/* The record is not verified first: an erasure that is resumed after a power cut thus repairs what its torn write has left. */
static int
erase_in_record(const struct erasing *x, uint64_t at, size_t n)
{
	uint8_t *entries = malloc(2 * n + RECORD_HEAD);
	struct record r = { .type = RECORD_IDS, .seq = n / IDS_ENTRY_BYTES, .payload = { (const char *)entries, n } };
	int result = entries == NULL ? -1 : disk_read_all(x->disk, x->handle, entries, n, at + RECORD_HEAD);

	if (result == 0 && blank_entries(entries, n, x->seq)) {
		record_encode(entries + n, record_place(x->uid, RECORD_IN_IDS, x->file->number, at), &r);
		if ((result = disk_erase(x->disk, x->handle, entries + n, RECORD_HEAD + n, at)) == 0)
			result = disk_sync(x->disk, x->handle);
	}
	free(entries);
	return (result);
}

/* Sequences rise, so the first and last entry of a record tell whether to read it.  Nothing is found behind a damaged head. */
static int
erase_in_file(struct erasing *x)
{
	uint8_t head[RECORD_HEAD];
	uint64_t first, last;
	struct record r;

	for (uint64_t at = 0; at + RECORD_HEAD < x->file->bytes; at += r.bytes) {
		if (disk_read_all(x->disk, x->handle, head, sizeof(head), at) != 0)
			return (-1);
		record_peek(head, &r);
		if (r.type != RECORD_IDS || r.seq == 0 || r.seq > UINT16_MAX || r.bytes != RECORD_HEAD + r.seq * IDS_ENTRY_BYTES)
			return (0);
		if (read_seq(x, at + RECORD_HEAD, &first) != 0 || read_seq(x, at + r.bytes - IDS_ENTRY_BYTES, &last) != 0)
			return (-1);
		if (at == 0 && !(x->has_older = first <= x->seq))
			return (0);
		if ((last < first || (first <= x->seq && x->seq <= last)) && erase_in_record(x, at, r.bytes - RECORD_HEAD) != 0)
			return (-1);
	}
	return (0);
}

static int
erase_sequence(struct erasing *x, int folder, const struct ids_erasure *e, struct err *err)
{
	char name[IDS_NAME_BYTES];
	int result = 0;

	for (uint32_t i = e->file_count; i-- > 0 && result == 0 && !x->has_older;) {
		x->file = &e->files[i];
		ids_file_name(name, x->file->number);
		x->handle = disk_open(x->disk, folder, name, DISK_WRITE);
		if ((x->handle < 0 || erase_in_file(x) != 0) && errno != ENOENT && errno != ENODATA)
			result = err_sys(err, "erase an id in %s", name);
		disk_close(x->disk, x->handle);
	}
	return (result);
}

int
job_ids_erase(struct disk *disk, int folder, uint64_t uid, const struct ids_job *j, struct err *err)
{
	for (uint32_t i = 0; j->erasure != NULL && i < j->erasure->count; i++)
		if (erase_sequence(&(struct erasing){ .disk = disk, .uid = uid, .seq = j->erasure->seqs[i] }, folder, j->erasure, err) != 0)
			return (-1);
	return (0);
}

bool
ids_record_is_being_erased(const struct ids *ids, const struct record_bytes *p, size_t at, struct record *r)
{
	if (ids->erased_count == 0 || p->n - at < RECORD_HEAD)
		return (false);
	record_peek(p->data + at, r);
	if (r->type != RECORD_IDS || r->seq > UINT16_MAX || r->bytes != RECORD_HEAD + r->seq * IDS_ENTRY_BYTES ||
	    r->bytes > p->n - at)
		return (false);
	r->payload = (struct str){ (const char *)p->data + at + RECORD_HEAD, r->bytes - RECORD_HEAD };
	for (struct rd in = rd_of(r->payload.p, r->payload.n); rd_left(&in) > 0;) {
		uint64_t seq = ids_entry_get(&in).seq;

		for (uint32_t i = 0; i < ids->erased_count; i++)
			if (ids->erased[i] == seq)
				return (true);
	}
	return (false);
}
