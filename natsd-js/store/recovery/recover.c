/*
 * What the files of a stream hold, and what the journal has on top of it.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/base/cursor.h"
#include "natsd-js/store/change/change.h"
#include "natsd-js/store/change/small.h"
#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/commit/carry.h"
#include "natsd-js/store/commit/keep.h"
#include "natsd-js/store/commit/space.h"
#include "natsd-js/store/recovery/recovery.h"

static bool
number_parse(const char *name, uint32_t *number)
{
	*number = 0;
	for (unsigned i = 0; i < 8; i++) {
		if (name[i] >= '0' && name[i] <= '9')
			*number = *number << 4 | (uint32_t)(name[i] - '0');
		else if (name[i] >= 'a' && name[i] <= 'f')
			*number = *number << 4 | (uint32_t)(name[i] - 'a' + 10);
		else
			return (false);
	}
	return (strcmp(name + 8, ".blk") == 0 && *number != 0);
}

void
stream_offline(struct stream *s, const struct err *err)
{
	blocks_forget(s);
	stream_sums_clear(s);
	stream_go_offline(s, err);
	s->store->recovery->revival.wanted = true;
}

/* Tells who counts deaths; true: it is to stay closed. */
static bool
in_work(struct stream *s, struct err *err)
{
	const struct store_options *o = &s->store->options;

	for (unsigned i = 0; i < o->closed_count; i++)
		if (o->closed[i] == s->uid) {
			err_set(err, "it ended the process twice when it was opened");
			return (true);
		}
	if (o->opening != NULL)
		o->opening(o->arg, s->uid);
	return (false);
}

/* Opening no longer doubts what it knows of the folder. */
static void
settle_folder(struct stream *s)
{
	stream_found_folder(s, stream_has_folder(s) ? FOLDER_MADE : FOLDER_NONE);
}

int
stream_recover(struct stream *s, struct err *err)
{
	struct dropped_batch dropped = { .commit = 0 };
	int folder, result;

	if (in_work(s, err)) {
		stream_offline(s, err);
		return (-1);
	}
	folder = stream_folder(s, err);
	result = folder < 0 ? -1 : 0;
	if (result == 0)
		result = state_load(s, folder, &dropped, err);
	if (result != 0 && stream_is_young(s) && err->sys == ENOENT) {
		stream_found_folder(s, FOLDER_AWAITS_REPLAY); /* all of it is in the journal, or kept beside it */
		result = 0;
	} else {
		settle_folder(s);
	}
	blocks_add_up(s);
	/* A recount that an unreadable block has stopped is tried again in the turns. */
	if (result == 0 && stream_sums_open(s, err) != 0 && stream_unreadable(s) == NULL) {
		err->sys = err->sys == 0 ? EIO : err->sys; /* see stream_state_is_lost */
		result = -1;
	}
	s->recovery->dropped_commit = s->sums->commit > dropped.commit ? s->sums->commit : dropped.commit;
	s->recovery->dropped_seq = dropped.last_seq;
	disk_close(s->store->disk, folder);
	if (result != 0)
		stream_offline(s, err);
	return (result);
}

/* ---- what belongs to no checkpoint that was finished ---- */

struct extras {
	struct stream *stream;
	struct extra {
		uint32_t number;
		uint64_t last; /* highest sequence */
		bool foreign;  /* nothing in it is of a block of this stream and number */
		bool unread;   /* what it holds is not known */
		bool doubtful; /* a batch of the state that is lost may have named it */
	} *list;
	uint32_t count, room;
	uint32_t needed; /* files found of blocks with live messages */
	bool no_memory;
	struct buf spills; /* names of files of ids that an earlier process left */
};

static bool
is_known(struct extras *x, uint32_t number)
{
	struct stream *s = x->stream;

	for (uint32_t i = 0; i < s->blocks->count; i++)
		if (s->blocks->list[i]->number == number && !block_is_new(s->blocks->list[i])) {
			x->needed += s->blocks->list[i]->live > 0;
			return (true); /* its end is looked at by itself */
		}
	return (gone_found_file(s, number));
}

static bool
file_found(void *arg, const char *name, bool is_dir)
{
	struct extras *x = arg;
	uint32_t number;

	if (!is_dir && ids_spill_is_named(name))
		(void)buf_add(&x->spills, name, strlen(name) + 1);
	if (is_dir || strlen(name) != 12 || !number_parse(name, &number) ||
	    is_known(x, number))
		return (true);
	if (ARRAY_RESERVE(x->list, x->room, x->count + 1) != 0) {
		x->no_memory = true;
		return (false);
	}
	x->list[x->count++] = (struct extra){ .number = number };
	return (true);
}

/* Sequences up to its own were durable, if it is there. */
static bool
is_witness(const struct record *r)
{
	return (r->type == RECORD_HELD ||
	    (r->type == RECORD_MESSAGE && (r->flags & RECORD_EARLY) == 0));
}

/* What the file has from an offset on, to be freed; NULL: nothing, or, with an error, it cannot be read. */
static uint8_t *
file_behind(struct disk *disk, int folder, const char *name, uint64_t from, size_t *n, bool *failed)
{
	int handle = disk_open(disk, folder, name, DISK_READ);
	uint8_t *data = NULL;
	uint64_t bytes = 0;

	*failed = handle < 0 || disk_size(disk, handle, &bytes) != 0 || bytes > UINT32_MAX;
	if (!*failed && bytes > from) {
		*n = (size_t)(bytes - from);
		data = malloc(*n);
		*failed = data == NULL || disk_read_all(disk, handle, data, *n, from) != 0;
	}
	disk_close(disk, handle);
	if (!*failed)
		return (data);
	free(data);
	return (NULL);
}

/* Whether the file may be what a power cut or a failed write has left of a new block: zeros, or a
 * header that is too short or lacks the block's number. */
static bool
may_be_cut(const struct record_bytes *p)
{
	uint8_t head[BLOCK_HEAD] = { 0 };
	struct rd in = rd_of(head + 8, sizeof(head) - 8);
	uint32_t link, bytes, number;

	memcpy(head, p->data, p->n < sizeof(head) ? p->n : sizeof(head));
	link = rd_u32(&in);
	bytes = rd_u32(&in);
	(void)rd_bytes(&in, BLOCK_HEAD_NUMBER - 16);
	number = rd_u32(&in);
	return (link == 0 && bytes <= BLOCK_HEAD && (p->n < BLOCK_HEAD || number == 0));
}

/* The messages of the file from an offset on, as far as they verify. */
static void
extra_span(struct stream *s, int folder, struct extra *e, uint64_t from)
{
	struct record_bytes p = { .uid = s->uid, .file = RECORD_IN_BLOCK, .number = e->number,
		.base = from };
	char name[BLOCK_NAME_BYTES];
	struct record r;
	uint8_t *data;
	size_t at;

	block_name(name, e->number);
	data = file_behind(s->store->disk, folder, name, from, &p.n, &e->unread);
	if (data == NULL)
		return;
	p.data = data;
	at = record_find(&p, 0, &r);
	e->foreign = from == 0 && at == p.n && !may_be_cut(&p);
	for (; at < p.n;
	     at = record_find(&p, at + record_padded(r.bytes), &r))
		if (is_witness(&r) && r.seq > e->last)
			e->last = r.seq;
	free(data);
}

/* Whatever has swallowed messages may have swallowed removals too, and the index may have counted both. */
static void
changes_are_lost(struct stream *s)
{
	losses_add_removals(s);
	recount_request(s);
}

/* The sequences up to `last` were given out, and their messages are gone. */
static void
lose_up_to(struct stream *s, uint64_t last)
{
	struct block *b = block_last(s);
	uint64_t before = s->last_seq;

	block_seal(b);
	if (stream_apply_advance(s, last) == 0)
		losses_add(s, before + 1, last);
	changes_are_lost(s);
}

/*
 * A file that no point names: of a checkpoint that was not finished, and then the journal brought
 * back all that is in it.  If it did not, something is lost: the file gets another name, and its
 * sequences are not used again (rule 7).  Another name gets what is none of ours, too; and what cannot be
 * read is left alone.
 */
static void
extra_settle(struct stream *s, const struct extra *e, bool is_file)
{
	bool lost = e->last > s->last_seq && e->last > s->blocks->cut_seq;
	struct block *b;

	blocks_use_number(s, e->number);
	if (lost) {
		store_report(s->store, true, "stream %016" PRIx64 ": block %08x holds sequences up to %"
		    PRIu64 " that belong to nothing", s->uid, e->number, e->last);
		block_found_strays(block_numbered(s, e->number));
		lose_up_to(s, e->last);
	}
	if (is_file && (b = block_numbered(s, e->number)) != NULL) {
		block_found_file(b);
		is_file = b->broken;
	}
	if (is_file && e->foreign && !lost)
		store_report(s->store, true, "stream %016" PRIx64 ": file %08x.blk is no block of it",
		    s->uid, e->number);
	if (is_file && e->doubtful && !lost)
		store_report(s->store, true, "stream %016" PRIx64 ": block %08x is not in its state file, "
		    "and is set aside", s->uid, e->number);
	if (is_file && !e->unread && stream_gone_add(s, e->number, lost || e->foreign || e->doubtful) == 0)
		stream_touch(s);
}

/* What stands behind the bytes that count, where something was to be appended. */
static void
ends_settle(struct stream *s, int folder)
{
	uint32_t count = s->blocks->count; /* what is lost does not add to them */

	for (uint32_t i = 0; i < count && i < s->blocks->count; i++) {
		struct block *b = s->blocks->list[i];
		struct extra end = { .number = b->number };

		if (block_is_new(b) || (b->sealed && !b->broken))
			continue;
		extra_span(s, folder, &end, b->synced);
		if (end.last > s->last_seq)
			extra_settle(s, &end, false);
	}
}

static void
spills_remove(struct extras *x, int folder)
{
	const struct store *store = x->stream->store;

	for (size_t at = 0; at < x->spills.len && !store->options.read_only;) {
		const char *name = (const char *)x->spills.data + at;

		(void)disk_unlink(store->disk, folder, name);
		at += strlen(name) + 1;
	}
	buf_free(&x->spills);
}

/* It had some, or the journal would say how it began. */
static void
files_are_gone(struct stream *s)
{
	struct err err;

	settle_folder(s);
	err_set(&err, "its files are gone");
	stream_offline(s, &err);
	store_report(s->store, true, "stream %016" PRIx64 ": %s", s->uid, s->fence);
}

/*
 * The journal keeps the records of a batch until that is synced.  If it had none of them, the batch was finished and
 * is damaged.  The index is then ahead of the stream.  The index also names the batch before its own, which was
 * finished whatever the journal has.
 */
static bool
batch_settle(struct stream *s)
{
	/* A stream without a point has been replayed from its creation. */
	bool lacks_earlier = s->point_commit != 0 && s->sums->state_commit > s->point_commit;

	if (s->recovery->dropped_commit <= s->point_commit && !lacks_earlier)
		return (false);
	store_report(s->store, true, "stream %016" PRIx64 " (" STR_FMT " > " STR_FMT "): the end of its state file is "
	    "damaged, and its last changes to consumers, configuration and messages are lost", s->uid,
	    STR_ARG(s->account), STR_ARG(s->name));
	stream_renew_state(s);
	stream_move_point(s);
	changes_are_lost(s);
	stream_touch(s);
	return (true);
}

/* A message that was removed before its checkpoint is in no block: only the point knows of its sequence. */
static void
sequences_settle(struct stream *s)
{
	uint64_t last = s->recovery->dropped_seq;

	if (last <= s->last_seq || last <= s->blocks->cut_seq || last > STORE_SEQ_MAX)
		return;
	store_report(s->store, true, "stream %016" PRIx64 ": sequences %" PRIu64 " to %" PRIu64 " are lost", s->uid,
	    s->last_seq + 1, last);
	lose_up_to(s, last);
}

/* A compaction removes the old files only when the state names the new one. */
static bool
files_are_missing(const struct extras *x)
{
	const struct block_list *blocks = x->stream->blocks;
	uint32_t needed = 0;

	for (uint32_t i = 0; i < blocks->count; i++)
		needed += !block_is_new(blocks->list[i]) && blocks->list[i]->live > 0;
	return (x->needed < needed);
}

void
stream_settle(struct stream *s)
{
	struct extras x = { .stream = s, .spills = BUF_INIT(1u << 20) };
	bool batch_is_lost, doubt;
	int folder;

	stream_sums_replay(s, UINT64_MAX);
	if (stream_is_young(s))
		files_are_gone(s);
	if (stream_is_offline(s))
		return;
	if (s->store->recovery->journal_damaged)
		losses_add_removals(s);
	(void)in_work(s, NULL);
	/* One that the catalogue does not know yet may have one, too. */
	folder = stream_folder(s, NULL);
	if (folder < 0)
		return;
	if (disk_list(s->store->disk, folder, file_found, &x) == 0 && !x.no_memory)
		for (uint32_t i = 0; i < x.count; i++)
			extra_span(s, folder, &x.list[i], 0);
	else
		x.count = 0;
	batch_is_lost = batch_settle(s);
	doubt = batch_is_lost || files_are_missing(&x);
	gone_keep_found(s);
	ends_settle(s, folder);
	for (uint32_t i = 0; i < x.count; i++) {
		x.list[i].doubtful = doubt && x.list[i].last != 0;
		extra_settle(s, &x.list[i], true);
	}
	if (batch_is_lost)
		sequences_settle(s);
	spills_remove(&x, folder);
	disk_close(s->store->disk, folder);
	free(x.list);
	space_count_files(s, s->files->state_live);
}

/* ---- the journal ---- */

/*
 * Even a record that the files have shows that a dropped batch was unfinished: a job may fail after its batch is
 * written, and the next try names a later commit without further records.  The next point must not stay behind that.
 */
void
stream_replays(struct stream *s, uint64_t commit)
{
	if (commit > s->point_commit || s->recovery->dropped_commit > s->point_commit)
		stream_move_point(s);
	if (commit <= s->recovery->dropped_commit)
		s->recovery->dropped_commit = 0;
	if (s->point_moves && !stream_is_offline(s))
		stream_touch(s);
}

static int
replay_create(struct store *store, const struct journal_entry *e, struct err *err)
{
	struct rd in = rd_of(e->payload.p, e->payload.n);
	int64_t created = (int64_t)rd_u64(&in);
	uint64_t first = rd_u64(&in);
	struct str account = rd_str16(&in), name = rd_str16(&in);
	struct stream *s;

	/* The catalogue that knows it already may be in the page cache only: it is written again. */
	store_touch_catalogue(store);
	s = store_by_uid(store, e->owner);
	if (s != NULL)
		stream_replays(s, e->commit);
	if (s != NULL && stream_is_young(s) && rd_end(&in) == 0) {
		settle_folder(s);
		stream_touch(s); /* the journal is all that has it */
		return (first < 2 || stream_apply_advance(s, first - 1) == 0 ? 0 :
		    err_set(err, "out of memory"));
	}
	if (rd_end(&in) != 0 || s != NULL)
		return (0);
	if (catalogue_is_dead(store, e->owner))
		return (0);
	s = stream_new(store, e->owner, created, account, name);
	if (s == NULL || (first > 1 && stream_apply_advance(s, first - 1) != 0))
		return (err_set(err, "out of memory"));
	stream_touch(s);
	return (0);
}

static int
replay_delete(struct store *store, struct stream *s, struct err *err)
{
	if (store_dead_add(store, s->uid, keep_is_needed(s)) != 0)
		return (err_set(err, "out of memory"));
	stream_free(s);
	return (0);
}

void
replay_gap(struct stream *s, uint64_t seq)
{
	store_report(s->store, true, "stream %016" PRIx64 ": sequences %" PRIu64 " to %" PRIu64
	    " are lost", s->uid, s->last_seq + 1, seq - 1);
	losses_add(s, s->last_seq + 1, seq - 1);
	(void)stream_apply_advance(s, seq - 1);
	if (s->sums->skip)
		changes_are_lost(s);
}

static int
replay_message(struct stream *s, const struct journal_entry *e, struct err *err)
{
	struct rd in = rd_of(e->payload.p, e->payload.n);
	uint32_t block = rd_u32(&in), offset = rd_u32(&in);
	struct record r;

	if (record_decode(in.at, rd_left(&in),
		record_place(s->uid, RECORD_IN_BLOCK, block, offset), &r) != 0) {
		store_report(s->store, true, "stream %016" PRIx64 ": a message does not verify",
		    s->uid);
		return (0);
	}
	if (r.seq <= s->last_seq)
		return (0);
	if (r.seq > s->last_seq + 1)
		replay_gap(s, r.seq);
	return (stream_apply_message(s, &r, err));
}

static int
replay_remove(struct stream *s, struct rd *in, struct err *err)
{
	uint64_t first = rd_u64(in), last = rd_u64(in), done;

	if (last > s->last_seq)
		last = s->last_seq;
	if (rd_end(in) != 0 || first == 0 || first > last)
		return (0);
	return (stream_apply_remove(s, first, last, &done, err));
}

static int
replay_small(struct stream *s, struct rd *in)
{
	struct str key = rd_str16(in), value = rd_bytes(in, rd_left(in));

	if (key.n == 0)
		return (0);
	if (small_is_in_catalogue(key))
		store_touch_catalogue(s->store);
	if (value.n > 0)
		return (small_set(s, key, value));
	small_unset(s, key);
	return (0);
}

static int
replay_id(struct stream *s, struct rd *in)
{
	struct id_entry e = ids_entry_get(in);

	/* Of a large message whose bytes are gone nobody was told. */
	return (rd_end(in) != 0 || seqset_has(&s->blocks->losses.seqs, e.seq) ? 0 : stream_ids_apply(s, &e));
}

static int
replay_change(struct stream *s, const struct journal_entry *e, struct err *err)
{
	struct rd in = rd_of(e->payload.p, e->payload.n);
	uint64_t done;
	int result = 0;

	switch (e->type) {
	case STORE_J_MESSAGE:
		return (replay_message(s, e, err));
	case STORE_J_LARGE:
		return (replay_large(s, e, err));
	case STORE_J_SERIES:
		return (replay_series(s, e, err));
	case STORE_J_REMOVE:
		return (replay_remove(s, &in, err));
	case STORE_J_CUT:
		return (stream_apply_cut(s, rd_u64(&in), &done, err));
	case STORE_J_ERASE:
		return (stream_replay_erase(s, rd_u64(&in), err));
	case STORE_J_ADVANCE:
	case STORE_J_FAILED:
		result = stream_replay_advance(s, e->type == STORE_J_ADVANCE ? e->payload : rd_bytes(&in, 8));
		break;
	case STORE_J_SMALL:
		result = replay_small(s, &in);
		break;
	case STORE_J_ID:
		result = replay_id(s, &in);
		break;
	default: /* a SHOW, which its files know */
		break;
	}
	return (result == 0 ? 0 : err_set(err, "out of memory"));
}

/* Notes a large record that an earlier release took back; true: the entry is that record's message id. */
static bool
replay_failure(struct store *store, const struct journal_entry *e)
{
	struct rd in = rd_of(e->payload.p, e->payload.n);
	bool its_id = e->type == STORE_J_ID && e->owner == store->recovery->failed_uid &&
	    ids_entry_get(&in).seq == store->recovery->failed_seq;

	store->recovery->failed_uid = 0;
	if (e->type != STORE_J_FAILED)
		return (its_id);
	store->recovery->failed_uid = e->owner;
	store->recovery->failed_seq = rd_u64(&in);
	return (false);
}

static bool
is_known_type(enum store_journal type)
{
	switch (type) {
	case STORE_J_MESSAGE:
	case STORE_J_REMOVE:
	case STORE_J_ADVANCE:
	case STORE_J_MARK:
	case STORE_J_SMALL:
	case STORE_J_CREATE:
	case STORE_J_DELETE:
	case STORE_J_CUT:
	case STORE_J_ERASE:
	case STORE_J_LARGE:
	case STORE_J_FAILED:
	case STORE_J_SERIES:
	case STORE_J_RESTORE:
	case STORE_J_SHOW:
	case STORE_J_ID:
		return (true);
	}
	return (false);
}

int
store_replay(struct store *store, const struct journal_entry *e, struct err *err)
{
	struct stream *s = store_by_uid(store, e->owner);
	struct err why = { .sys = 0 };

	if (!is_known_type((enum store_journal)e->type))
		return (err_set(err, "the store was written by a later release of natsd: its journal has "
		    "a record of type %u", e->type));
	if (replay_failure(store, e))
		return (0);
	if (e->type == STORE_J_MARK) {
		mark_replay(store, e);
		return (0);
	}
	if (e->type == STORE_J_CREATE)
		return (replay_create(store, e, err));
	if (e->type == STORE_J_RESTORE ||
	    (s != NULL && s->hidden && e->type != STORE_J_DELETE))
		return (restore_replay(store, s, e, err));
	if (s == NULL) { /* deleted, which the catalogue knows already, if there is one */
		store_touch_catalogue(store);
		if (e->type == STORE_J_DELETE && catalogue_is_twin(store, e->owner) &&
		    store_dead_add(store, e->owner, false) != 0)
			return (err_set(err, "out of memory"));
		return (0);
	}
	if (e->type == STORE_J_DELETE)
		return (replay_delete(store, s, err));
	if (stream_is_young(s))
		files_are_gone(s);
	if (stream_is_offline(s)) {
		stream_stick(s);
		return (0);
	}
	if (!s->dirty)
		(void)in_work(s, NULL);
	stream_resync(s);
	stream_replays(s, e->commit);
	if (e->commit <= s->point_commit)
		return (0);
	stream_sums_replay(s, e->commit);
	if (replay_change(s, e, &why) == 0)
		return (0);
	if (why.sys != 0 && why.sys != ENOMEM) { /* its files cannot be read: it is one stream */
		stream_offline(s, &why);
		stream_stick(s);
		store_report(store, true, "stream %016" PRIx64 ": %s", s->uid, s->fence);
		return (0);
	}
	if (err != NULL)
		*err = why;
	return (-1);
}

/* One that begins says its name; another one is there, or was deleted: then who knows of that. */
struct store *
owner_of_entry(struct store_shared *shared, const struct journal_entry *e)
{
	struct rd in = rd_of(e->payload.p, e->payload.n);
	struct str account, name;

	for (unsigned i = 0; i < shared->count; i++)
		if (store_by_uid(shared->owners[i], e->owner) != NULL ||
		    catalogue_is_twin(shared->owners[i], e->owner))
			return (shared->owners[i]);
	if (e->type != STORE_J_CREATE && e->type != STORE_J_RESTORE)
		return (shared->owners[0]);
	(void)rd_u64(&in);
	(void)rd_u64(&in);
	account = rd_str16(&in);
	name = rd_str16(&in);
	return (rd_end(&in) != 0 ? shared->owners[0] : owner_of_name(shared, account, name));
}

static int
replay_kept(void *arg, const struct journal_entry *e, struct err *err)
{
	struct store *store = owner_of_entry(((struct store *)arg)->shared, e);
	struct stream *s = store_by_uid(store, e->owner);

	/* One that the catalogue does not know was deleted since, unless that had to be made again. */
	if (s == NULL && store->id != 0)
		return (0);
	if (e->type != 0)
		return (store_replay(store, e, err));
	if (s == NULL || stream_is_offline(s) || e->commit <= s->point_commit)
		return (0);
	stream_found_point(s, e->commit);
	keep_count_in(s);
	stream_touch(s);
	return (0);
}

int
keep_replay(struct store *store, struct err *err)
{
	return (keep_read(store, replay_kept, err));
}

int
carry_replay(struct store *first, struct err *err)
{
	struct journal_entry e;

	for (size_t at = 0; carry_next(first, &at, &e);) {
		struct store *owner = owner_of_entry(first->shared, &e);

		if (carry_stage(owner, &e) != 0)
			return (err_sys(err, "recover the open commit"));
		if (store_replay(owner, &e, err) != 0)
			return (-1);
	}
	carry_restore_mark(first);
	return (0);
}

void
replay_report(void *arg, bool damage, const char *text)
{
	struct store_shared *shared = arg;

	for (unsigned i = 0; i < shared->count; i++)
		shared->owners[i]->recovery->journal_damaged |= damage;
	store_report(shared->owners[0], damage, "%s", text);
}

void
recovery_free(struct store *store)
{
	seqset_free(&store->recovery->twins);
}
