/*
 * The ids of a stream's messages, between its journal, its table and its log.
 */
#include "config.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/base/array.h"
#include "common/base/cursor.h"
#include "natsd-js/store/block/block.h"
#include "natsd-js/store/commit/commit.h"
#include "natsd-js/store/ids/stream_ids.h"

#define FILE_BYTES (4u << 20)	   /* before another one is begun, */
#define FILE_BYTES_MAX (256u << 20) /* also when it is not old enough */
#define FILE_BYTES_LEAST (256u << 10)
#define FILES_OF_WINDOW 8
#define STATE_FILE 28u
#define UNLINK_MAX 4096u
#define PIECE ((2u << 20) + 128u) /* of a file, at once: two of the largest records */
#define PIECE_SMALL (256u << 10)  /* the same, while its records are small and verify */
#define PART_SLOTS_MAX (1u << 19)
#define PARTS_OF_CACHE 8u	  /* at least so many fit into id_cache */
#define FRESH_MAX 100000u	  /* ids that ask for a checkpoint: it encodes them at once */
#define LOG_BYTES_MAX (3u << 30)  /* of the last file there can be */

/* ---- there are some ---- */

static struct ids *
ids_of(struct stream *s)
{
	uint64_t slots = s->store->options.id_cache / PARTS_OF_CACHE / sizeof(struct id_entry);

	if (s->ids == NULL) {
		s->ids = calloc(1, sizeof(*s->ids));
		if (s->ids == NULL)
			return (NULL);
		s->ids->window = IDS_NOT_SAID;
		s->ids->known = true; /* there is nothing to be read */
		s->ids->unlink_from = 1;
		s->ids->part_slots_max = (uint32_t)(slots < PART_SLOTS_MAX ? slots : PART_SLOTS_MAX);
	}
	return (s->ids);
}

static int
reserve(struct stream *s)
{
	stream_ids_count(s);
	return (ids_reserve(s->ids));
}

static void
add(struct stream *s, const struct id_entry *e)
{
	ids_add(s->ids, e);
	if (s->ids->fresh.count == FRESH_MAX)
		(void)store_cut_soon(s->store);
	write_cache_count(s->store, IDS_ENTRY_BYTES);
}

int
stream_ids_apply(struct stream *s, const struct id_entry *e)
{
	struct ids *ids = ids_of(s);

	if (ids == NULL || reserve(s) != 0)
		return (-1);
	add(s, e);
	stream_touch(s);
	return (0);
}

int
stream_ids_truncate(struct stream *s, uint64_t last)
{
	const struct id_entry e = { .seq = last };

	return (s->ids == NULL ? 0 : stream_ids_apply(s, &e));
}

void
stream_ids_free(struct stream *s)
{
	if (s->ids == NULL)
		return;
	write_cache_count(s->store, -((int64_t)s->ids->fresh.count + s->ids->flight.count) * IDS_ENTRY_BYTES);
	ids_copy_forget(s->ids);
	free(s->ids->erased);
	ids_free(s->ids, store_discards(s->store));
	stream_ids_count(s);
	free(s->ids);
	s->ids = NULL;
}

/* ---- what the files say ---- */

struct reading { /* of one file */
	struct stream *stream;
	int handle;
	const struct id_file *file;
	struct record_bytes piece;
	uint8_t *data;
};

/* The record that begins at the end of a piece that is not the last goes on in the next one. */
static bool
goes_on(const struct reading *x, size_t at)
{
	const struct record_bytes *p = &x->piece;
	struct record r;

	if (p->base + p->n >= x->file->bytes)
		return (false);
	if (p->n - at < RECORD_HEAD)
		return (true);
	record_peek(p->data + at, &r);
	return (r.bytes >= RECORD_HEAD && r.bytes <= PIECE / 2 && r.bytes > p->n - at);
}

static enum result
record_take(struct stream *s, const struct id_file *f, const struct record *r, struct err *err)
{
	struct rd in = rd_of(r->payload.p, r->payload.n);
	struct steps_held held = steps_hold();
	int result = 0;

	while (result == 0 && r->type == RECORD_IDS && rd_left(&in) >= IDS_ENTRY_BYTES) {
		struct id_entry e = ids_entry_get(&in);

		e.time = MIN(e.time, f->last_time);
		result = ids_apply(s->ids, &e);
	}
	steps_take_bytes(r->bytes);
	steps_release(held);
	stream_ids_count(s);
	return (result == 0 ? RESULT_OK : store_no_memory(err));
}

/* Reads one piece and takes its records; a small one only up to what does not verify. */
static enum result
piece_take(struct reading *x, size_t most, struct err *err)
{
	struct ids_reading *at = &x->stream->ids->reading;
	struct record_bytes *p = &x->piece;
	uint64_t left = x->file->bytes - at->offset;
	ssize_t got = disk_read(x->stream->store->disk, x->handle, x->data,
	    left < most ? (size_t)left : most, at->offset);
	enum result result = RESULT_OK;
	size_t next = 0, found;
	struct record r;

	if (got < 0) {
		err_sys(err, "read %08x.ids", x->file->number);
		return (RESULT_ERROR);
	}
	p->base = at->offset;
	p->n = (size_t)got;
	while (result == RESULT_OK && next < p->n && !goes_on(x, next) && (next == 0 || !steps_spent())) {
		found = ids_record_is_being_erased(x->stream->ids, p, next, &r) ? next : record_find(p, next, &r);
		if (found != next && most < PIECE)
			break;
		at->lost += found - next;
		next = found < p->n ? found + record_padded(r.bytes) : found;
		if (found < p->n)
			result = record_take(x->stream, x->file, &r, err);
	}
	if (next == 0 && most == PIECE) { /* it is cut */
		at->lost += (size_t)left;
		next = (size_t)left;
	}
	at->offset += next;
	return (result);
}

static enum result
pieces_take(struct reading *x, struct err *err)
{
	const struct ids_reading *at = &x->stream->ids->reading;
	enum result result = RESULT_OK;

	while (result == RESULT_OK && at->offset < x->file->bytes) {
		uint64_t before = at->offset;

		result = piece_take(x, PIECE_SMALL, err);
		if (result == RESULT_OK && at->offset == before)
			result = piece_take(x, PIECE, err);
		if (result == RESULT_OK && at->offset < x->file->bytes && steps_spent())
			return (store_unfinished(err));
	}
	return (result);
}

/* From where the last slice has left it. */
static enum result
file_read(struct stream *s, int folder, const struct id_file *f, struct err *err)
{
	struct reading x = { .stream = s, .file = f, .data = malloc(PIECE) };
	struct ids_reading *at = &s->ids->reading;
	enum result result = RESULT_OK;
	char name[IDS_NAME_BYTES];

	if (x.data == NULL)
		return (store_no_memory(err));
	ids_file_name(name, f->number);
	x.piece = (struct record_bytes){ .data = x.data, .uid = s->uid, .file = RECORD_IN_IDS,
		.number = f->number };
	x.handle = disk_open(s->store->disk, folder, name, DISK_READ);
	if (x.handle >= 0) {
		result = pieces_take(&x, err);
	} else if (errno == ENOENT) {
		at->lost = f->bytes;
		at->offset = f->bytes;
	} else {
		err_sys(err, "open %s", name);
		result = RESULT_ERROR;
	}
	if (result == RESULT_OK && at->lost > 0) {
		store_report(s->store, true, "stream %016" PRIx64 ": %s has %zu bytes that do not "
		    "verify: up to %zu messages may be stored again", s->uid, name, at->lost,
		    at->lost / IDS_ENTRY_BYTES);
		at->lost = 0;
	}
	disk_close(s->store->disk, x.handle);
	free(x.data);
	return (result);
}

static bool
file_is_over(const struct ids *ids, const struct id_file *f)
{
	return (ids->window != IDS_NOT_SAID && f->last_time <= ids->now - ids->window);
}

/* Between two slices files may go, grow and be added. */
static enum result
files_read(struct stream *s, struct err *err)
{
	struct ids *ids = s->ids;
	enum result result = RESULT_OK;
	int folder = stream_folder(s, err);

	if (folder < 0)
		return (RESULT_ERROR);
	for (uint32_t i = 0; i < ids->file_count && result == RESULT_OK; i++) {
		const struct id_file *f = &ids->files[i];

		if (f->number < ids->reading.file || file_is_over(ids, f))
			continue;
		if (f->number > ids->reading.file)
			ids->reading = (struct ids_reading){ .file = f->number };
		if (ids->reading.offset < f->bytes)
			result = file_read(s, folder, f, err);
	}
	disk_close(s->store->disk, folder);
	return (result);
}

/* What is in no file yet; a slice takes more than a turn can add. */
static enum result
lists_take(struct stream *s, struct err *err)
{
	struct ids *ids = s->ids;
	uint32_t *at = &ids->reading.listed, count = ids->flight.count + ids->fresh.count;
	uint32_t most = steps_slice() == 0 ? count : IDS_RECORD_MAX + (uint32_t)steps_slice();
	struct steps_held held = steps_hold();
	int result = 0;

	for (; result == 0 && *at < count && most > 0; ++*at, most--)
		result = ids_apply(ids, *at < ids->flight.count ? &ids->flight.list[*at] :
		    &ids->fresh.list[*at - ids->flight.count]);
	steps_release(held);
	if (result != 0)
		return (store_no_memory(err));
	return (*at < count ? store_unfinished(err) : RESULT_OK);
}

void
stream_ids_forget(struct stream *s)
{
	stream_ids_drop(s, s->ids->part_count);
	s->ids->known = false;
	s->ids->reading = (struct ids_reading){ .file = 0 };
}

enum result
stream_ids_load_log(struct stream *s, struct err *err)
{
	enum result result;

	if (s->ids->known)
		return (RESULT_OK);
	result = files_read(s, err);
	if (result == RESULT_OK)
		result = lists_take(s, err);
	if (result == RESULT_ERROR && !bounded_reads_are_late())
		stream_ids_forget(s);
	s->ids->known = result == RESULT_OK;
	stream_ids_count(s);
	return (result);
}

enum result
stream_ids_list(struct stream *s, struct id_list *l, struct err *err)
{
	struct steps_held held = steps_hold();
	enum result result = RESULT_DAMAGED;

	*l = (struct id_list){ .count = 0 };
	for (unsigned i = 0; i < 2 && result == RESULT_DAMAGED; i++) {
		free(l->list);
		l->list = NULL;
		result = stream_ids_load_log(s, err);
		if (result == RESULT_OK)
			result = stream_ids_copy(s, l, err);
		if (result == RESULT_DAMAGED)
			stream_ids_forget(s);
	}
	steps_release(held);
	return (result == RESULT_OK ? RESULT_OK : RESULT_ERROR);
}

/* ---- to the files ---- */

static void
files_drop(struct ids *ids)
{
	uint32_t over = 0;

	while (over < ids->file_count && file_is_over(ids, &ids->files[over]))
		over++;
	ids_drop_files(ids, over);
}

/* The last file stays a small part of the log, so that a full disk can drop the others. */
static bool
wants_new_file(const struct stream *s)
{
	const struct ids *ids = s->ids;
	const struct id_file *f;

	if (ids->file_count == 0)
		return (true);
	f = &ids->files[ids->file_count - 1];
	if (ids->file_count == IDS_FILES)
		return (false);
	if (ids->rotate || f->bytes > FILE_BYTES_MAX)
		return (true);
	if (f->bytes > MAX(s->store->options.block_bytes / 2, FILE_BYTES_LEAST) && 3 * (uint64_t)f->bytes > ids_log_bytes(ids, 0))
		return (true);
	return (f->bytes > FILE_BYTES && ids->window != IDS_NOT_SAID && ids->now - f->first_time > ids->window / FILES_OF_WINDOW);
}

/* Everything that is in no file, as one list. */
static int
gather(struct ids *ids)
{
	struct id_list *to = &ids->flight, *from = &ids->fresh;
	if (from->count == 0)
		return (0);
	if (to->list == NULL) {
		*to = *from;
		*from = (struct id_list){ .count = 0 };
		return (0);
	}
	if (ARRAY_RESERVE(to->list, to->room, to->count + from->count) != 0)
		return (-1);
	memcpy(to->list + to->count, from->list, from->count * sizeof(*from->list));
	to->count += from->count;
	free(from->list);
	*from = (struct id_list){ .count = 0 };
	return (0);
}

/* It has no link, which would let a guess at an erased id of the record before it be confirmed. */
static int
put_record(struct stream *s, struct buf *to, struct id_file *f, const struct id_entry *list,
    uint32_t count)
{
	struct record r = { .type = RECORD_IDS, .seq = count };
	struct buf payload = BUF_INIT(RECORD_MAX);
	struct wr out;
	uint8_t *p = buf_room(&payload, (size_t)count * IDS_ENTRY_BYTES);
	size_t n;

	if (p == NULL)
		return (-1);
	out = wr_of(p, (size_t)count * IDS_ENTRY_BYTES);
	for (uint32_t i = 0; i < count; i++) {
		ids_entry_put(&out, &list[i]);
		if (f->last_time < list[i].time)
			f->last_time = list[i].time;
	}
	r.payload = (struct str){ .p = (const char *)p, .n = (size_t)count * IDS_ENTRY_BYTES };
	n = record_length(&r);
	p = buf_room(to, n);
	if (p != NULL) {
		record_encode(p, record_place(s->uid, RECORD_IN_IDS, f->number, f->bytes), &r);
		to->len += n;
		steps_take_bytes(3 * n);
		f->bytes += (uint32_t)n;
	}
	buf_free(&payload);
	return (p == NULL ? -1 : 0);
}

int
stream_ids_encode(struct stream *s, const struct id_list *l, struct id_file *f, struct buf *to)
{
	uint32_t count;

	for (uint32_t i = 0; i < l->count; i += count) {
		count = l->count - i;
		count = count < IDS_RECORD_MAX ? count : IDS_RECORD_MAX;
		if (put_record(s, to, f, l->list + i, count) != 0)
			return (-1);
	}
	return (0);
}

/* How many numbers are looked at: those of files that failed are skipped. */
static void
cut_unlink(const struct ids *ids, struct ids_job *j)
{
	j->unlink_from = ids->unlink_from;
	j->unlink_to = ids->file_count > 0 ? ids->files[0].number : ids->last_file + 1;
	if (j->unlink_to - j->unlink_from > UNLINK_MAX)
		j->unlink_from = j->unlink_to - UNLINK_MAX;
}

/* The copy, with what is in no file yet behind it, becomes the only file. */
static int
cut_copy(struct stream *s, struct ids_job *j)
{
	struct ids *ids = s->ids;

	ids->writing = ids->copy.to;
	j->bytes = ids->copy.bytes;
	ids->copy = (struct ids_copy){ .state = COPY_NONE };
	j->number = j->unlink_to = ids->writing.number;
	if (stream_ids_encode(s, &ids->flight, &ids->writing, &j->bytes) != 0)
		return (-1);
	j->wanted = j->is_new = ids->alone = ids->is_writing = ids->changed = true;
	return (0);
}

static int
cut_log(struct stream *s, struct ids_job *j)
{
	struct ids *ids = s->ids;
	struct id_list all = { .count = 0 };
	bool whole;
	int result;

	j->bytes = BUF_INIT((size_t)1 << 30);
	j->renews = ids->renew;
	files_drop(ids);
	cut_unlink(ids, j);
	ids->is_writing = ids->alone = false;
	if (ids->fresh.count + ids->flight.count == 0 && !ids->renew)
		return (0);
	if (gather(ids) != 0)
		return (-1);
	if (ids->copy.state == COPY_COMPLETE && ids->known)
		return (cut_copy(s, j));
	ids_copy_forget(ids);
	/* One that cannot be read is left as it is. */
	bounded_reads_begin();
	whole = ids->renew && stream_ids_list(s, &all, NULL) == RESULT_OK;
	(void)bounded_reads_end();
	j->is_new = ids->renew || wants_new_file(s);
	ids->rotate = false;
	if (j->is_new)
		ids->writing = (struct id_file){ .number = ++ids->last_file,
			.first_time = ids->now, .last_time = INT64_MIN };
	else
		ids->writing = ids->files[ids->file_count - 1];
	j->number = ids->writing.number;
	j->at = ids->writing.bytes;
	/* A file failed: all that is known goes to a new one, which is the only one then. */
	if (whole)
		j->unlink_to = ids->writing.number;
	ids->alone = whole;
	result = stream_ids_encode(s, whole ? &all : &ids->flight, &ids->writing, &j->bytes);
	free(all.list);
	if (result != 0)
		return (-1);
	j->wanted = ids->is_writing = ids->changed = true;
	return (0);
}

/* Returns how many files the log has once the job has succeeded. */
static uint32_t
coming_files(const struct ids *ids, struct id_file files[IDS_FILES])
{
	uint32_t count = ids->alone ? 0 : ids->file_count;

	memcpy(files, ids->files, sizeof(ids->files));
	if (ids->is_writing && count > 0 && files[count - 1].number == ids->writing.number)
		files[count - 1] = ids->writing;
	else if (ids->is_writing && count < IDS_FILES)
		files[count++] = ids->writing;
	return (count);
}

static int
cut_erasures(const struct ids *ids, struct ids_job *j)
{
	if (ids->erased_count == 0)
		return (0);
	if ((j->erasure = malloc(sizeof(*j->erasure) + ids->erased_count * sizeof(*ids->erased))) == NULL)
		return (-1);
	j->erasure->file_count = coming_files(ids, j->erasure->files);
	j->erasure->count = ids->erased_count;
	memcpy(j->erasure->seqs, ids->erased, ids->erased_count * sizeof(*ids->erased));
	return (0);
}

int
stream_ids_cut(struct stream *s, struct ids_job *j)
{
	if (s->ids == NULL)
		return (0);
	if (cut_log(s, j) != 0 || cut_erasures(s->ids, j) != 0)
		return (-1);
	if (s->ids->alone)
		space_count_copy(s->store, MIN(j->bytes.len, ids_log_bytes(s->ids, 0)));
	return (0);
}

int
stream_ids_erase_reserve(struct stream *s)
{
	return (s->ids == NULL ? 0 : ARRAY_RESERVE(s->ids->erased, s->ids->erased_room, s->ids->erased_count + 1));
}

void
stream_ids_erase(struct stream *s, uint64_t seq)
{
	if (s->ids != NULL && !s->store->options.in_memory)
		s->ids->erased[s->ids->erased_count++] = seq;
}

void
stream_ids_cut_done(struct stream *s)
{
	if (s->ids != NULL)
		s->ids->changed = false;
}

void
stream_ids_renew(struct stream *s)
{
	if (s->ids != NULL)
		s->ids->renew = true;
}

void
stream_ids_landed(struct stream *s, const struct ids_job *j, bool failed)
{
	struct ids *ids = s->ids;

	if (ids == NULL)
		return;
	if (failed) {
		/* A file that failed is never written again; what it should hold is still here. */
		ids->renew |= j->wanted || j->erasure != NULL;
		ids->is_writing = ids->alone = false;
		ids->changed = true;
		return;
	}
	ids->unlink_from = j->unlink_to;
	if (j->erasure != NULL) {
		ids->erased_count -= j->erasure->count;
		memmove(ids->erased, ids->erased + j->erasure->count, ids->erased_count * sizeof(*ids->erased));
	}
	if (!j->wanted)
		return;
	if (j->renews)
		ids->renew = ids->sheds = false;
	if (ids->alone)
		ids->file_count = 0;
	if (j->is_new && ids->file_count < IDS_FILES)
		ids->file_count++;
	ids->files[ids->file_count - 1] = ids->writing;
	ids->is_writing = ids->alone = false;
	write_cache_count(s->store, -(int64_t)ids->flight.count * IDS_ENTRY_BYTES);
	id_list_free(&ids->flight);
	ids->reading.listed = 0; /* they are read from the file instead */
	stream_ids_drop(s, ids_over(ids));
	if (ids->window == 0)
		stream_touch(s); /* and they go again */
}

/* ---- the state file's record of it ---- */

size_t
stream_ids_state(const struct stream *s, uint8_t *to, uint32_t *first)
{
	const struct ids *ids = s->ids;
	struct wr out = wr_of(to, IDS_STATE_MAX);
	struct id_file files[IDS_FILES];
	uint32_t count = coming_files(ids, files);

	*first = count > 0 ? files[0].number : ids->last_file + 1;
	wr_u32(&out, ids->last_file);
	wr_u32(&out, count);
	for (uint32_t i = 0; i < count; i++) {
		wr_u32(&out, files[i].number);
		wr_u32(&out, files[i].bytes);
		wr_u32(&out, 0);
		wr_u64(&out, (uint64_t)files[i].first_time);
		wr_u64(&out, (uint64_t)files[i].last_time);
	}
	return (wr_len(&out));
}

int
stream_ids_load(struct stream *s, struct str payload)
{
	struct rd in = rd_of(payload.p, payload.n);
	uint32_t last = rd_u32(&in), count = rd_u32(&in);
	struct ids *ids = ids_of(s);

	if (ids == NULL)
		return (-1);
	if (in.short_ || count > IDS_FILES || last > UINT32_MAX / 2 ||
	    rd_left(&in) != (size_t)count * STATE_FILE)
		return (0);
	ids->last_file = last;
	ids->file_count = count;
	ids->known = count == 0;
	ids->latest = 0;
	for (uint32_t i = 0; i < count; i++) {
		struct id_file *f = &ids->files[i];

		f->number = rd_u32(&in);
		f->bytes = rd_u32(&in);
		(void)rd_u32(&in); /* a link */
		f->first_time = (int64_t)rd_u64(&in);
		f->last_time = (int64_t)rd_u64(&in);
		ids->latest = MAX(ids->latest, f->last_time);
		if (f->number > last)
			ids->file_count = i < ids->file_count ? i : ids->file_count;
	}
	count = ids->file_count;
	last = count > 0 ? ids->files[0].number : last + 1;
	ids->unlink_from = last > IDS_FILES ? last - IDS_FILES : 1;
	return (0);
}

/* ---- the API ---- */

void
stream_ids(struct stream *s, int64_t window, int64_t now)
{
	struct ids *ids = window > 0 || s->ids != NULL ? ids_of(s) : NULL;

	if (ids == NULL)
		return;
	now = store_clock(s->store, now);
	ids->window = window > 0 ? window : 0;
	ids_set_clock(ids, now);
	stream_ids_drop(s, window > 0 ? ids_over(ids) : ids->part_count);
	if (window > 0)
		return;
	write_cache_count(s->store, -(int64_t)ids->fresh.count * IDS_ENTRY_BYTES);
	ids->fresh.count = 0;
	ids->known = true;
	ids->changed |= ids->file_count > 0;
	if (ids->changed)
		stream_touch(s);
}

enum result
stream_id(struct stream *s, struct str id, int64_t now, uint64_t *seq, struct err *err)
{
	struct id_entry e = ids_entry(id, 0, 0);
	enum result result;

	disk_may_read(!s->store->options.in_memory);
	if (stream_is_offline(s))
		return (stream_ready(s, err));
	if (s->ids == NULL || s->ids->window == 0)
		return (RESULT_NONE);
	ids_set_clock(s->ids, store_clock(s->store, now));
	for (unsigned i = 0; i < 2; i++) {
		result = stream_ids_load_log(s, err);
		if (result == RESULT_OK)
			result = stream_ids_find(s, &e, seq, err);
		if (result != RESULT_DAMAGED)
			return (result);
		stream_ids_forget(s);
	}
	return (RESULT_ERROR);
}

/* With room for it in the journal, and memory. */
static void
put(struct stream *s, uint8_t *p, const struct id_entry *given)
{
	struct id_entry e = *given;
	struct wr out = wr_of(p, IDS_ENTRY_BYTES);

	if (ids_is_ahead(s->ids, e.time, s->ids->now))
		e.time = s->ids->now;
	ids_entry_put(&out, &e);
	add(s, &e);
	store_end(s, STORE_J_ID, IDS_ENTRY_BYTES);
}

enum result
stream_ids_admit(struct stream *s, struct err *err)
{
	const struct ids *ids = ids_of(s);

	if (ids == NULL)
		return (store_no_memory(err));
	if (ids->file_count < IDS_FILES || ids->files[IDS_FILES - 1].bytes < LOG_BYTES_MAX)
		return (RESULT_OK);
	stream_touch(s); /* a checkpoint drops the files that are over */
	err_set(err, "the stream's log of message ids is full");
	return (RESULT_FULL);
}

/* A follower looks nothing up, so its ids move its time on.  The clock is asked only where they jump. */
static void
follow_time(struct stream *s, int64_t time)
{
	struct ids *ids = s->ids;
	int64_t now = MAX(ids->now, time);

	if (time > ids->now + NS_PER_S || time < ids->now - NS_PER_S) {
		ids_set_clock(ids, store_wall(s->store));
		now = MIN(now, ids->now);
	}
	ids->now = now;
}

enum result
stream_ids_prepare(struct stream *s, int64_t time, struct err *err)
{
	enum result result = stream_ids_admit(s, err);

	stream_before_change(s);
	if (result == RESULT_OK)
		follow_time(s, time);
	return (result == RESULT_OK && reserve(s) != 0 ? store_no_memory(err) : result);
}

void
stream_ids_put(struct stream *s, struct str id, uint64_t seq, int64_t time)
{
	struct id_entry e = ids_entry(id, seq, time);
	uint8_t *p = journal_begin(s->store->writer, IDS_ENTRY_BYTES);

	assert(p != NULL); /* room for it was begun with the message's */
	put(s, p, &e);
}

enum result
stream_ids_record(struct stream *s, const struct id_entry *e, bool promised, struct err *err)
{
	enum result result = stream_ids_prepare(s, e->time, err);
	uint8_t *p;

	if (result != RESULT_OK)
		return (result);
	p = store_begin(s, IDS_ENTRY_BYTES, !promised, &result, err);
	if (p == NULL)
		return (result);
	put(s, p, e);
	return (RESULT_OK);
}

enum result
stream_id_put(struct stream *s, const struct store_message *m, struct err *err)
{
	struct id_entry e = ids_entry(m->id, m->seq, m->time);

	return (stream_ids_wanted(s, m->id) ? stream_ids_record(s, &e, m->promised, err) : RESULT_OK);
}
