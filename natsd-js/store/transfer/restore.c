/*
 * A stream is made from a backup: hidden, until it is whole.
 *
 * What comes goes to the tail of its blocks, without the journal, and to its files with the next
 * checkpoints.  The journal knows that it began (a stream whose folder is not to be kept), and, when
 * the files are durable, that it is there.
 */
#include "config.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/cursor.h"
#include "natsd-js/store/change/change.h"
#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/commit/keep.h"
#include "natsd-js/store/recovery/recovery.h"
#include "natsd-js/store/restore.h"

#define SHOW_BYTES 8u

struct restore {
	struct stream *stream;
	bool whole; /* restore_complete has been called */
};

/* ---- its beginning ---- */

static struct stream *
hidden_new(struct store *store, uint64_t uid, int64_t created, struct str account, struct str name)
{
	struct stream *s = stream_new(store, uid, created, account, name);

	if (s != NULL)
		stream_hide(s);
	return (s);
}

static enum result
journal_begun(struct stream *s, struct err *err)
{
	size_t n = 8 + 8 + 2 + s->account.n + 2 + s->name.n;
	enum result result;
	uint8_t *p = store_begin(s, n, true, &result, err);
	struct wr out = wr_of(p, p == NULL ? 0 : n);

	if (p == NULL)
		return (result);
	wr_u64(&out, (uint64_t)s->created);
	wr_u64(&out, 0);
	wr_str16(&out, s->account);
	wr_str16(&out, s->name);
	store_end(s, STORE_J_RESTORE, n);
	stream_mark_new(s);
	return (RESULT_OK);
}

enum result
restore_begin(struct store *store, const struct stream_identity *c, struct restore **restore,
    struct err *err)
{
	struct restore *r;
	enum result result;

	assert(store == store_owner(store, c->account, c->name));
	if (c->account.n > UINT16_MAX || c->name.n > UINT16_MAX || c->name.n == 0 ||
	    stream_find(store, c->account, c->name) != NULL) {
		err_set(err, "a stream of this name is there, or cannot be");
		return (RESULT_ERROR);
	}
	r = calloc(1, sizeof(*r));
	if (r == NULL)
		return (store_no_memory(err));
	r->stream = hidden_new(store, store_uid_make(store), c->created, c->account, c->name);
	result = r->stream == NULL ? store_no_memory(err) : journal_begun(r->stream, err);
	if (result != RESULT_OK) {
		if (r->stream != NULL)
			stream_free(r->stream);
		free(r);
		return (result);
	}
	store_touch_catalogue(store);
	*restore = r;
	return (RESULT_OK);
}

void
restore_abandon(struct restore *r)
{
	struct store *store;

	if (r == NULL)
		return;
	store = r->stream->store;
	/* Without memory for it the next life finds it. */
	if (store_dead_add(store, r->stream->uid, keep_is_needed(r->stream)) == 0) {
		stream_free(r->stream);
		(void)store_cut_soon(store);
	}
	free(r);
}

/* ---- its messages ---- */

/* Room for more, or not before a checkpoint. */
enum result
restore_ready(struct restore *r, struct err *err)
{
	struct stream *s = r->stream;

	if (s->fence[0] != '\0') {
		err_set(err, "%s", s->fence);
		return (RESULT_FULL);
	}
	if (space_refuses(s->store, err))
		return (RESULT_FULL);
	if (keep_waits(s->store) <= s->store->options.write_cache && !commit_exceeds_reserved_space(s->store, 1) && !stream_sums_wait(s))
		return (RESULT_OK);
	(void)store_cut_soon(s->store);
	err_set(err, "the store waits for a checkpoint");
	return (WAIT_ROOM);
}

struct stream *
restore_stream(const struct restore *r)
{
	return (r->stream);
}

int
restore_message(struct restore *r, const struct store_message *m, struct err *err)
{
	struct stream *s = r->stream;
	struct record rec = { .type = RECORD_MESSAGE, .seq = m->seq, .expires = m->expires,
		.time = m->time, .subject = m->subject,
		.headers = m->headers, .payload = m->payload };
	struct id_entry id;

	assert(m->seq > s->last_seq && m->seq <= STORE_SEQ_MAX);
	if (record_length(&rec) == 0)
		return (err_set(err, "message sequence %" PRIu64 " is too large", m->seq));
	stream_touch(s);
	if (stream_apply_advance(s, m->seq - 1) != 0 || stream_apply_message(s, &rec, err) != 0)
		return (err_set(err, "out of memory"));
	if (m->id.n == 0)
		return (0);
	id = ids_entry(m->id, rec.seq, rec.time);
	if (stream_ids_prepare(s, m->time, err) != RESULT_OK)
		return (-1);
	return (stream_ids_apply(s, &id) == 0 ? 0 : err_set(err, "out of memory"));
}

int
restore_remove(struct restore *r, uint64_t first, uint64_t last, struct err *err)
{
	uint64_t done;

	if (last > r->stream->last_seq)
		last = r->stream->last_seq;
	if (first == 0 || first > last)
		return (0);
	return (stream_apply_remove(r->stream, first, last, &done, err));
}

int
restore_complete(struct restore *r, int64_t created, uint64_t last_seq, int64_t last_time,
    struct err *err)
{
	struct stream *s = r->stream;

	assert(last_seq <= STORE_SEQ_MAX);
	if (stream_apply_advance(s, last_seq) != 0)
		return (err_set(err, "out of memory"));
	if (created != 0)
		stream_backdate(s, created);
	if (last_time > s->last_time)
		stream_ends_at(s, s->last_seq, last_time);
	stream_touch(s);
	r->whole = true;
	return (0);
}

/* ---- its end ---- */

static enum result
is_complete(struct restore *r, struct err *err)
{
	struct stream *s = r->stream;

	if (!r->whole) {
		err_set(err, "the restore is not complete");
		return (RESULT_ERROR);
	}
	if (stream_find(s->store, s->account, s->name) != NULL) {
		err_set(err, "a stream of this name is there");
		return (RESULT_ERROR);
	}
	return (RESULT_OK);
}

/* All of it stands in its files, durable. */
static enum result
is_written(struct stream *s, struct err *err)
{
	if (s->fence[0] != '\0') {
		err_set(err, "%s", s->fence);
		return (RESULT_FULL);
	}
	if (!s->dirty && s->job == NULL && stream_has_folder(s))
		return (RESULT_OK);
	(void)store_cut_soon(s->store);
	err_set(err, "the stream waits for a checkpoint");
	return (WAIT_ROOM);
}

/* From now on it is a stream as any other. */
static void
show(struct stream *s)
{
	stream_show(s);
	expiry_resume(s);
}

enum result
restore_end(struct restore **restore, struct stream **stream, struct err *err)
{
	struct restore *r = *restore;
	struct stream *s = r->stream;
	enum result result = is_complete(r, err);
	struct wr out;
	uint8_t *p;

	if (result == RESULT_OK)
		result = is_written(s, err);
	if (result != RESULT_OK)
		return (result);
	p = store_begin(s, SHOW_BYTES, true, &result, err);
	if (p == NULL)
		return (result);
	out = wr_of(p, SHOW_BYTES);
	wr_u64(&out, (uint64_t)s->created);
	show(s);
	store_end(s, STORE_J_SHOW, SHOW_BYTES);
	free(r);
	*restore = NULL;
	*stream = s;
	return (RESULT_OK);
}

/* ---- in the next life ---- */

static int
replay_begun(struct store *store, const struct journal_entry *e, struct err *err)
{
	struct rd in = rd_of(e->payload.p, e->payload.n);
	int64_t created = (int64_t)rd_u64(&in);
	struct str account, name;

	(void)rd_u64(&in);
	account = rd_str16(&in);
	name = rd_str16(&in);
	store_touch_catalogue(store);
	if (rd_end(&in) != 0)
		return (0);
	if (catalogue_is_dead(store, e->owner))
		return (0);
	return (hidden_new(store, e->owner, created, account, name) != NULL ? 0 :
	    err_set(err, "out of memory"));
}

int
restore_replay(struct store *store, struct stream *s, const struct journal_entry *e,
    struct err *err)
{
	struct rd in = rd_of(e->payload.p, e->payload.n);
	int64_t created = (int64_t)rd_u64(&in);
	struct err why = { .sys = 0 };

	if (s == NULL)
		return (replay_begun(store, e, err));
	if (e->type != STORE_J_SHOW || rd_end(&in) != 0)
		return (0);
	if (stream_find(store, s->account, s->name) != NULL) {
		store_report(store, true, "stream %016" PRIx64 ": another has its name", s->uid);
		return (0);
	}
	stream_backdate(s, created);
	stream_found_folder(s, FOLDER_MADE);
	if (stream_recover(s, &why) != 0 && why.sys == ENOENT)
		return (0); /* it was deleted later, which the journal then says, too */
	if (stream_is_offline(s))
		store_report(store, true, "stream %016" PRIx64 ": %s", s->uid, s->fence);
	show(s);
	stream_replays(s, e->commit);
	if (!stream_is_offline(s))
		stream_resync(s);
	return (0);
}

/* Damage of the journal may have swallowed that it was whole: nothing is deleted then. */
static void
hidden_set_aside(struct stream *s)
{
	struct store *store = s->store;
	char name[20], aside[32];

	snprintf(name, sizeof(name), "%016" PRIx64, s->uid);
	snprintf(aside, sizeof(aside), "%s.restore", name);
	if (store_quarantine(store, store->streams_dir, name, aside, NULL) == 0)
		store_report(store, true, "stream %s was being restored: it is in quarantine", name);
}

void
store_forget_hidden(struct store *store)
{
	struct stream *s, *next;

	for (s = store->all; s != NULL; s = next) {
		next = s->next_all;
		if (!s->hidden)
			continue;
		if (stream_is_offline(s))
			store_report(store, true, "stream %016" PRIx64 ": %s", s->uid, s->fence);
		if (!store->options.read_only) {
			store_touch_catalogue(store);
			if (store->recovery->journal_damaged)
				hidden_set_aside(s);
			else
				(void)store_dead_add(store, s->uid, keep_is_needed(s));
		}
		stream_free(s);
	}
}
