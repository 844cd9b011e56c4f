/*
 * Copies a stream's log of message ids (for duplicate detection) to one new file: after a failed
 * write, after a change of encryption key, or to shrink it on a full disk.  The records are read in
 * slices, before the checkpoint that writes the file; a slow read delays that checkpoint.  If a
 * record is damaged, the ids are taken from the stream's hash tables instead.
 */
#include "config.h"

#include <stdlib.h>

#include "natsd-js/store/base/record.h"
#include "natsd-js/store/ids/stream_ids.h"

#define COPY_BYTES_MAX ((size_t)1 << 30)
#define ID_RECORD_BYTES_MAX (RECORD_HEAD + IDS_RECORD_MAX * IDS_ENTRY_BYTES)

void
ids_copy_forget(struct ids *ids)
{
	buf_free(&ids->copy.bytes);
	ids->copy = (struct ids_copy){ .state = COPY_NONE };
}

/* Reads the next record of the id file.  Its data points into the store's scratch buffer. */
static int
read_record(struct stream *s, int handle, const struct id_file *from, struct record *r)
{
	struct store *store = s->store;
	uint32_t at = s->ids->copy.offset;
	uint8_t head[RECORD_HEAD], *p;
	size_t n;

	if (disk_read_all(store->disk, handle, head, sizeof(head), at) != 0)
		return (-1);
	record_peek(head, r);
	if (r->bytes < RECORD_HEAD || r->bytes > ID_RECORD_BYTES_MAX || r->bytes > from->bytes - at)
		return (-1);
	n = r->bytes;
	store->ids->scratch.max = 2 * (size_t)RECORD_MAX;
	p = buf_room(&store->ids->scratch, n);
	if (p == NULL || disk_read_all(store->disk, handle, p, n, at) != 0)
		return (-1);
	return (record_decode(p, n, record_place(s->uid, RECORD_IN_IDS, from->number, at), r));
}

static int
copy_record(struct stream *s, int handle, const struct id_file *from)
{
	struct ids_copy *c = &s->ids->copy;
	struct record r;
	uint8_t *to;
	size_t n;

	if (read_record(s, handle, from, &r) != 0)
		return (-1);
	c->offset += (uint32_t)record_padded(r.bytes);
	r.seq = stream_ids_sift(s, s->store->ids->scratch.data + RECORD_HEAD, (uint32_t)(r.payload.n / IDS_ENTRY_BYTES),
	    ids_log_bytes(s->ids, c->from) - c->offset);
	r.payload.n = (size_t)r.seq * IDS_ENTRY_BYTES;
	steps_take(32 + 3 * r.bytes / STEPS_BYTES);
	if (r.seq == 0)
		return (0);
	n = record_length(&r);
	if (n == 0 || (to = buf_room(&c->bytes, n)) == NULL)
		return (-1);
	r.link = 0;
	record_encode(to, record_place(s->uid, RECORD_IN_IDS, c->to.number, c->to.bytes), &r);
	c->bytes.len += n;
	c->to.bytes += (uint32_t)n;
	return (0);
}

/* Copies records until the file or the slice ends. */
static int
copy_file(struct stream *s, const struct id_file *from)
{
	struct ids_copy *c = &s->ids->copy;
	struct disk *disk = s->store->disk;
	int folder = stream_folder(s, NULL), handle, result;
	char name[IDS_NAME_BYTES];

	if (folder < 0)
		return (-1);
	ids_file_name(name, from->number);
	handle = disk_open(disk, folder, name, DISK_READ);
	disk_close(disk, folder);
	if (handle < 0)
		return (-1);
	do
		result = copy_record(s, handle, from);
	while (result == 0 && c->offset < from->bytes && !steps_spent());
	disk_close(disk, handle);
	if (from->last_time > c->to.last_time)
		c->to.last_time = from->last_time;
	return (result);
}

/* Builds the new copy of the stream's log of message ids from the hash tables, when the old log
 * files cannot be copied.  The checkpoint appends the newest ids a second time, which is
 * harmless. */
static int
copy_tables(struct stream *s)
{
	struct ids_copy *c = &s->ids->copy;
	struct steps_held held = steps_hold();
	struct id_list all;
	int result = -1;

	if (stream_ids_list(s, &all, NULL) == RESULT_OK) {
		c->bytes.len = c->to.bytes = 0;
		result = stream_ids_encode(s, &all, &c->to, &c->bytes);
	}
	free(all.list);
	steps_release(held);
	return (result);
}

static enum result
copy_log(struct stream *s)
{
	struct ids *ids = s->ids;
	struct ids_copy *c = &ids->copy;

	/* First finish loading the message ids into the hash tables, since the checkpoint will
	 * delete the files from which they are loaded. */
	if (is_unfinished(stream_ids_load_log(s, NULL)) || bounded_reads_are_late())
		return (RESULT_AGAIN);
	if (c->state == COPY_NONE)
		*c = (struct ids_copy){ .state = COPY_RUNNING, .bytes = BUF_INIT(COPY_BYTES_MAX),
			.to = { .number = ++ids->last_file, .first_time = ids->now, .last_time = INT64_MIN } };
	while (c->state == COPY_RUNNING) {
		if (c->from == ids->file_count) {
			c->state = COPY_COMPLETE;
		} else if (c->offset >= ids->files[c->from].bytes) {
			c->from++;
			c->offset = 0;
		} else if (copy_file(s, &ids->files[c->from]) != 0) {
			bool listed = !bounded_reads_are_late() && copy_tables(s) == 0;

			if (!listed && bounded_reads_are_late())
				return (RESULT_AGAIN);
			c->state = listed ? COPY_COMPLETE : COPY_FAILED;
		} else if (steps_spent()) {
			return (RESULT_AGAIN);
		}
	}
	return (RESULT_OK);
}

enum result
store_ids_stage(struct store *store)
{
	enum result result = RESULT_OK;

	bounded_reads_begin();
	for (struct stream *s = store->dirty; s != NULL && result == RESULT_OK; s = s->next_dirty)
		if (s->ids != NULL && s->ids->renew && s->ids->window != 0 && !stream_is_stuck(s) &&
		    s->ids->copy.state < COPY_COMPLETE)
			result = copy_log(s);
	return (bounded_reads_end() && result != RESULT_OK ? WAIT_READ : result);
}

void
store_ids_free(struct store *store)
{
	buf_free(&store->ids->scratch);
}
