/*
 * The files of keep.h: copied out of the journal by the thread of the jobs, and read back.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/base/cursor.h"
#include "common/base/sort.h"
#include "common/journal/journal.h"
#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/commit/keep.h"

#define PART_BYTES (8u << 20) /* a part ends when it has so many */
#define PARTS_MAX 4096u
#define COPIES_MAX 256u /* up to one commit */
#define ALL_NUMBER UINT32_MAX
#define ALL_HEAD 24u /* of its payload, before the uids */
#define NAME_BYTES 32

struct copy_id { /* of what one checkpoint of one owner has copied */
	uint64_t commit;
	unsigned number; /* of those up to this commit: a later one has what the journal still had */
};

static void
part_name(char name[NAME_BYTES], const struct copy_id *id, uint32_t part)
{
	snprintf(name, NAME_BYTES, "%016" PRIx64 ".%02x.%08" PRIx32, id->commit, id->number, part);
}

static void
all_name(char name[NAME_BYTES], const struct copy_id *id)
{
	snprintf(name, NAME_BYTES, "%016" PRIx64 ".%02x.all", id->commit, id->number);
}

static int drop_one(struct disk *, int folder, const char *name, struct err *);

/* ---- copying ---- */

struct copying {
	const struct job_place *at;
	struct keep_job *job;
	struct copy_id id;
	int folder;
	struct buf part;
	uint32_t parts, link;
	uint64_t commit; /* of the last record */
	uint64_t records;
	bool damaged;
};

static int
put(struct buf *to, uint32_t number, uint32_t *link, struct record *r)
{
	size_t n = record_length(r);
	uint8_t *p = n == 0 ? NULL : buf_room(to, n);

	if (p == NULL)
		return (-1);
	r->link = *link;
	record_encode(p, record_place(0, RECORD_IN_KEPT, number, to->len), r);
	*link = (uint32_t)r->check;
	to->len += n;
	return (0);
}

static int
part_write(struct copying *c, struct err *err)
{
	char name[NAME_BYTES];

	if (c->part.len == 0)
		return (0);
	if (c->parts == PARTS_MAX)
		return (err_set(err, "too much is to be kept"));
	part_name(name, &c->id, c->parts);
	if (disk_replace(c->at->disk, c->folder, name, c->part.data, c->part.len, err) != 0)
		return (-1);
	c->job->bytes += c->part.len;
	c->parts++;
	c->part.len = c->link = 0;
	return (0);
}

static int
copy_one(void *arg, const struct journal_entry *e, struct err *err)
{
	struct copying *c = arg;
	struct keep_job *j = c->job;

	if (e->commit > j->upto ||
	    bsearch(&e->owner, j->uids, j->count, sizeof(*j->uids), sort_by_u64) == NULL)
		return (0);
	if (c->part.len >= PART_BYTES && part_write(c, err) != 0)
		return (-1);
	c->records++;
	return (put(&c->part, c->parts, &c->link, &(struct record){ .type = RECORD_KEPT,
		.flags = (uint8_t)e->type, .seq = e->commit, .time = (int64_t)e->owner,
		.payload = e->payload }) == 0 ? 0 : err_set(err, "out of memory"));
}

static void
copy_report(void *arg, bool damage, const char *text)
{
	struct copying *c = arg;

	(void)text;
	c->damaged |= damage;
}

/* The journal is read beside the thread that writes it: whatever is not whole is read again later. */
static int
copy_journal(struct copying *c, struct err *err)
{
	struct journal_replay replay = { .apply = copy_one, .report = copy_report, .arg = c };
	struct journal_options options = c->at->journal;
	struct journal *journal;
	bool whole;

	options.read_only = true;
	journal = journal_open(c->at->below, c->at->journal_dir, &options, &replay, err);
	if (journal == NULL)
		return (-1);
	whole = !c->damaged && journal_synced(journal) >= c->job->upto;
	journal_free(journal);
	return (whole ? 0 : err_set(err, "the journal could not be read whole"));
}

static int
all_write(struct copying *c, struct err *err)
{
	size_t n = ALL_HEAD + c->job->count * sizeof(uint64_t);
	struct buf payload = BUF_INIT(RECORD_MAX), all = BUF_INIT(2 * (size_t)RECORD_MAX);
	struct wr out = wr_of(buf_room(&payload, n), n);
	struct record r = { .type = RECORD_POINT, .seq = c->job->upto };
	char name[NAME_BYTES];
	uint32_t link = 0;
	int result = -1;

	if (out.at != NULL) {
		wr_u64(&out, c->at->journal.id);
		wr_u32(&out, c->parts);
		wr_u32(&out, 0);
		wr_u64(&out, c->records);
		for (uint32_t i = 0; i < c->job->count; i++)
			wr_u64(&out, c->job->uids[i]);
		payload.len = n;
		r.payload = buf_str(&payload);
		if (put(&all, ALL_NUMBER, &link, &r) == 0 && put(&all, ALL_NUMBER, &link, &r) == 0)
			result = 0;
	}
	all_name(name, &c->id);
	result = result != 0 ? err_set(err, "out of memory") :
	    disk_replace(c->at->disk, c->folder, name, all.data, all.len, err);
	buf_free(&payload);
	buf_free(&all);
	return (result);
}

/* Behind those of the same commit: what the journal had when they were made it may have no more. */
static int
id_choose(struct copying *c, struct err *err)
{
	char name[NAME_BYTES];
	int handle;

	for (c->id.number = 0; c->id.number < COPIES_MAX; c->id.number++) {
		all_name(name, &c->id);
		handle = disk_open(c->at->disk, c->folder, name, DISK_READ);
		if (handle < 0)
			return (errno == ENOENT ? 0 : err_sys(err, "open kept/%s", name));
		disk_close(c->at->disk, handle);
	}
	return (err_set(err, "too much is to be kept"));
}

static void
part_discard(const struct copying *c, const char *name)
{
	if (drop_one(c->at->below, c->folder, name, NULL) != 0)
		(void)disk_unlink(c->at->below, c->folder, name);
}

/* Each try has names of its own, so what failed ones leave would take all the space that removals free. */
static void
copy_discard(const struct copying *c)
{
	char name[NAME_BYTES], fresh[NAME_BYTES + 4];
	int handle;

	all_name(name, &c->id);
	handle = disk_open(c->at->below, c->folder, name, DISK_READ);
	if (handle >= 0 || errno != ENOENT) { /* the copy may count */
		disk_close(c->at->below, handle);
		return;
	}
	snprintf(fresh, sizeof(fresh), "%s.new", name);
	part_discard(c, fresh);
	for (uint32_t i = 0; i <= c->parts; i++) {
		part_name(name, &c->id, i);
		part_discard(c, name);
	}
	snprintf(fresh, sizeof(fresh), "%s.new", name);
	part_discard(c, fresh);
}

static int
copy_write(struct copying *c, struct err *err)
{
	if (copy_journal(c, err) == 0 && part_write(c, err) == 0 && (c->parts == 0 || all_write(c, err) == 0))
		return (0);
	copy_discard(c);
	return (-1);
}

static int
keep_write(const struct job_place *at, struct keep_job *j, struct err *err)
{
	struct copying c = { .at = at, .job = j, .part = BUF_INIT((size_t)1 << 30),
		.id = { .commit = j->upto } };
	int result;

	qsort(j->uids, j->count, sizeof(*j->uids), sort_by_u64);
	c.folder = disk_open_dir(at->disk, at->top, "kept", err);
	if (c.folder < 0)
		return (-1);
	result = id_choose(&c, err);
	if (result == 0)
		result = copy_write(&c, err);
	buf_free(&c.part);
	disk_close(at->disk, c.folder);
	return (result);
}

/* ---- what is there ---- */

struct copies {
	struct copy_id *list; /* of those that are whole */
	size_t count, room;
	bool no_memory, any;
};

static bool
copy_found(void *arg, const char *name, bool is_dir)
{
	struct copies *c = arg;
	struct copy_id id;
	char again[NAME_BYTES];

	c->any |= !is_dir;
	if (is_dir || sscanf(name, "%16" SCNx64 ".%2x", &id.commit, &id.number) != 2)
		return (true);
	all_name(again, &id);
	if (strcmp(name, again) != 0)
		return (true);
	c->no_memory = ARRAY_RESERVE(c->list, c->room, c->count + 1) != 0;
	if (c->no_memory)
		return (false);
	c->list[c->count++] = id;
	return (true);
}

static int
by_commit(const void *a, const void *b)
{
	const struct copy_id *x = a, *y = b;

	return (x->commit != y->commit ? sort_by_u64(&x->commit, &y->commit) :
	    (x->number > y->number) - (x->number < y->number));
}

/* In order; -1: not to be told. */
static int
copies_find(struct disk *disk, int folder, struct copies *c, struct err *err)
{
	if (disk_list(disk, folder, copy_found, c) != 0 || c->no_memory)
		return (err_sys(err, "list what is kept"));
	if (c->count > 1)
		qsort(c->list, c->count, sizeof(*c->list), by_commit);
	return (0);
}

/* ---- reading back ---- */

struct reading {
	struct store *store;
	int folder;
	int (*fn)(void *, const struct journal_entry *, struct err *);
	struct err *err;
	uint64_t seen; /* records of this copy */
};

static int
part_read(struct reading *x, const struct copy_id *id, uint32_t part)
{
	struct record_bytes p = { .file = RECORD_IN_KEPT, .number = part };
	char name[NAME_BYTES];
	struct record r;
	int result = 0;
	uint8_t *data;

	part_name(name, id, part);
	data = disk_load(x->store->disk, x->folder, name, (size_t)1 << 30, &p.n);
	if (data == NULL && errno != ENOENT)
		return (err_sys(x->err, "read kept/%s", name));
	p.data = data;
	for (size_t at = data == NULL ? p.n = 0 : record_find(&p, 0, &r); at < p.n && result == 0;
	     at = record_find(&p, at + record_padded(r.bytes), &r)) {
		struct journal_entry e = { .commit = r.seq, .owner = (uint64_t)r.time,
			.type = r.flags, .payload = r.payload };

		if (r.type != RECORD_KEPT)
			continue;
		x->seen++;
		result = x->fn(x->store, &e, x->err);
	}
	free(data);
	return (result);
}

/* Of each stream: all of it up to that commit was handed out. */
static int
uids_read(struct reading *x, uint64_t commit, struct rd in)
{
	struct journal_entry e = { .commit = commit };
	int result = 0;

	while (rd_left(&in) >= 8 && result == 0) {
		e.owner = rd_u64(&in);
		result = x->fn(x->store, &e, x->err);
	}
	return (result);
}

static int
copy_read(struct reading *x, const struct copy_id *of)
{
	struct record_bytes p = { .file = RECORD_IN_KEPT, .number = ALL_NUMBER };
	struct store *store = x->store;
	uint64_t id, records;
	char name[NAME_BYTES];
	struct record r;
	uint32_t parts;
	int result = 0;
	struct rd in;
	uint8_t *data;

	all_name(name, of);
	data = disk_load(store->disk, x->folder, name, (size_t)1 << 30, &p.n);
	if (data == NULL)
		return (err_sys(x->err, "read kept/%s", name));
	p.data = data;
	if (record_find(&p, 0, &r) == p.n) {
		store_report(store, true, "kept/%s is damaged", name);
		free(data);
		return (0);
	}
	in = rd_of(r.payload.p, r.payload.n);
	id = rd_u64(&in);
	parts = rd_u32(&in);
	(void)rd_u32(&in);
	records = rd_u64(&in);
	x->seen = 0;
	if (in.short_ || (store->id != 0 && id != store->id) || parts > PARTS_MAX)
		store_report(store, false, "kept/%s belongs to another store", name);
	else {
		for (uint32_t i = 0; i < parts && result == 0; i++)
			result = part_read(x, of, i);
		if (result == 0 && x->seen != records)
			store_report(store, true, "kept/%s: of %" PRIu64 " records %" PRIu64
			    " are left", name, records, x->seen);
		if (result == 0)
			result = uids_read(x, of->commit, in);
	}
	free(data);
	return (result);
}

int
keep_read(struct store *store, int (*fn)(void *, const struct journal_entry *, struct err *),
    struct err *err)
{
	struct reading x = { .store = store, .fn = fn, .err = err };
	struct copies c = { .count = 0 };
	int result;

	x.folder = disk_open(store->disk, store->top, "kept", DISK_DIR);
	if (x.folder < 0)
		return (errno == ENOENT ? 0 : err_sys(err, "open what is kept"));
	result = copies_find(store->disk, x.folder, &c, err);
	for (size_t i = 0; i < c.count && result == 0; i++)
		result = copy_read(&x, &c.list[i]);
	if (c.any)
		keep_files_added(store, 0);
	free(c.list);
	disk_close(store->disk, x.folder);
	return (result);
}

/* ---- its end ---- */

struct dropping {
	struct disk *disk;
	int folder;
	bool all; /* first those without which the others count for nothing */
	int result;
	struct err *err;
};

/* With zeros over it: a message in it may be erased. */
static int
drop_one(struct disk *disk, int folder, const char *name, struct err *err)
{
	static const uint8_t zeros[256u << 10];
	int handle = disk_open(disk, folder, name, DISK_WRITE), result = handle < 0 ? -1 : 0;
	uint64_t bytes = 0, n;

	if (result == 0)
		result = disk_size(disk, handle, &bytes);
	for (uint64_t at = 0; at < bytes && result == 0; at += n) {
		n = bytes - at < sizeof(zeros) ? bytes - at : sizeof(zeros);
		result = disk_write_all(disk, handle, zeros, (size_t)n, at);
	}
	if (result == 0)
		result = disk_sync(disk, handle);
	disk_close(disk, handle);
	if (result == 0)
		result = disk_unlink(disk, folder, name);
	return (result == 0 ? 0 : err_sys(err, "remove kept/%s", name));
}

static bool
drop_found(void *arg, const char *name, bool is_dir)
{
	struct dropping *d = arg;
	const char *dot = strrchr(name, '.');

	if (is_dir || dot == NULL || (strcmp(dot, ".all") == 0) != d->all)
		return (true);
	if (!d->all)
		d->result = drop_one(d->disk, d->folder, name, d->err);
	else if (disk_unlink(d->disk, d->folder, name) != 0)
		d->result = err_sys(d->err, "remove kept/%s", name);
	return (d->result == 0);
}

static int
keep_drop(const struct job_place *at, struct err *err)
{
	struct dropping d = { .disk = at->below, .all = true, .err = err };

	d.folder = disk_open(at->below, at->top, "kept", DISK_DIR);
	if (d.folder < 0)
		return (errno == ENOENT ? 0 : err_sys(err, "open what is kept"));
	for (unsigned round = 0; round < 2 && d.result == 0; round++, d.all = false)
		if (disk_list(at->below, d.folder, drop_found, &d) != 0 && d.result == 0)
			d.result = err_sys(err, "list what is kept");
		else if (d.result == 0 && disk_sync(at->below, d.folder) != 0)
			d.result = err_sys(err, "sync what is kept");
	disk_close(at->below, d.folder);
	return (d.result);
}

/* ---- the job that writes or drops them ---- */

int
keep_cut(struct store *store, struct keep_job *j)
{
	j->drop = keep_ends(store);
	if (store->checkpoint->stuck_records != STUCK_RECORDS_COPIED)
		return (0);
	j->uids = calloc(store->commit->stuck_count, sizeof(*j->uids));
	if (j->uids == NULL)
		return (-1);
	for (struct stream *s = store->all; s != NULL; s = s->next_all)
		if (stream_is_stuck(s))
			j->uids[j->count++] = s->uid;
	return (0);
}

/* The folder of what is kept is of all owners. */
int
keep_do(const struct job_place *at, struct keep_job *j, struct err *err)
{
	struct store_shared *shared = at->store->shared;
	int result = 0;

	if (j->count == 0 && !j->drop)
		return (0);
	pthread_mutex_lock(&shared->lock);
	if (j->count > 0)
		result = keep_write(at, j, err);
	else if (keep_ends(at->store)) /* still */
		result = keep_drop(at, err);
	else
		result = 1;
	if (result == 0 && j->count > 0)
		keep_files_added(at->store, j->bytes);
	else if (result == 0)
		keep_files_dropped(at->store);
	pthread_mutex_unlock(&shared->lock);
	return (result < 0 ? -1 : 0);
}

/* Of those that were written meanwhile nothing is needed. */
void
keep_landed(struct store *store, const struct keep_job *j)
{
	for (struct stream *s = store->all; s != NULL && j->count > 0; s = s->next_all)
		if (stream_is_stuck(s))
			keep_count_in(s);
}
