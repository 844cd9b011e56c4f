/*
 * Replays messages that were written straight to their block, so that the journal has only their
 * location.  A series is a run of such messages that share one journal record.
 */
#include "config.h"

#include <inttypes.h>
#include <stdlib.h>

#include "natsd-js/store/block/large.h"
#include "natsd-js/store/change/change.h"
#include "natsd-js/store/recovery/recovery.h"

/* ---- reading a run of messages that share one journal record ---- */

enum series_state {
	SERIES_WHOLE,
	SERIES_DAMAGED, /* some of its records do not verify */
	/* The block file has nothing at the recorded offset, or only messages that were never
	 * committed. */
	SERIES_ABSENT,
	SERIES_UNREADABLE,
};

struct series_bytes {
	struct record_bytes p;
	uint8_t *loaded; /* the buffer, if it was read from a file; the caller frees it */
};

static bool
is_member(const struct series *x, const struct record *r)
{
	return (r->type == RECORD_MESSAGE && r->seq >= x->first && r->seq <= x->last);
}

static enum series_state
series_verify(const struct series *x, const struct record_bytes *p)
{
	uint64_t checks = 0, count = 0;
	size_t verified = 0;
	struct record r;

	for (size_t at = 0; (at = record_find(p, at, &r)) < p->n; at += record_padded(r.bytes)) {
		verified += record_padded(r.bytes);
		checks += r.check;
		count += is_member(x, &r);
	}
	if (count == x->last - x->first + 1 && checks == x->checks)
		return (SERIES_WHOLE);
	return (verified == x->bytes ? SERIES_ABSENT : SERIES_DAMAGED);
}

/* Loads and verifies a run of messages that share one journal record.  Data that does not verify is
 * read a second time, in case the fault was transient. */
static enum series_state
series_read(const struct stream *s, const struct series *x, struct series_bytes *b, struct err *err)
{
	enum series_state state = SERIES_ABSENT;

	*b = (struct series_bytes){ .p = { (const uint8_t *)x->whole.p, x->whole.n, x->at, s->uid, RECORD_IN_BLOCK, x->number } };
	if (x->whole.n > 0)
		return (series_verify(x, &b->p));
	for (unsigned i = 0; i < 2 && state != SERIES_WHOLE; i++) {
		free(b->loaded);
		if ((b->p.data = b->loaded = series_load(s->store, s->uid, x, &b->p.n, err)) == NULL)
			return (large_is_absent(err) ? SERIES_ABSENT : SERIES_UNREADABLE);
		state = series_verify(x, &b->p);
	}
	return (state);
}

/* ---- checking that the messages to which the last commit points are in their block files ---- */

/*
 * During recovery, syncs a block file with messages for which the journal has only a location.
 * With sync_interval, a crashed process may have left them in the page cache only, yet after the
 * next commit they would count as durable.  A failed sync is ignored, since the next checkpoint
 * copies all replayed messages to new files.
 */
static void
payloads_sync(struct stream *s, uint32_t block)
{
	struct disk *disk = s->store->disk;
	char name[BLOCK_NAME_BYTES];
	int folder, handle;

	if (s->store->options.read_only || s->recovery->synced_block == block || (folder = stream_folder(s, NULL)) < 0)
		return;
	s->recovery->synced_block = block;
	block_name(name, block);
	handle = disk_open(disk, folder, name, DISK_READ);
	if (handle >= 0 && disk_sync(disk, handle) == 0)
		(void)disk_sync(disk, folder);
	disk_close(disk, handle);
	disk_close(disk, folder);
}

static bool
single_holds(struct stream *s, const struct large_head *h)
{
	struct record r;
	struct err err;
	uint8_t *data = large_load(s->store, s->uid, h, &r, &err);

	if (data == NULL)
		return (!large_is_absent(&err));
	free(data);
	payloads_sync(s, h->number);
	return (true);
}

static bool
series_holds(struct stream *s, const struct series *x)
{
	struct series_bytes b;
	struct err err;
	enum series_state state = series_read(s, x, &b, &err);

	if (state == SERIES_WHOLE && b.loaded != NULL)
		payloads_sync(s, x->number);
	free(b.loaded);
	return (state == SERIES_WHOLE || state == SERIES_UNREADABLE);
}

bool
large_payload_exists(struct store *store, const struct journal_entry *e)
{
	struct stream *s = store_by_uid(store, e->owner);
	struct large_head h;
	struct series x;

	/* If the stream is gone or a checkpoint has covered the record, its payload may have been
	 * moved or deleted, so there is nothing to check. */
	if (s == NULL || stream_is_offline(s) || e->commit <= s->point_commit)
		return (true);
	if (e->type == STORE_J_SERIES && series_parse(e, &x))
		return (series_holds(s, &x));
	return (e->type != STORE_J_LARGE || !large_parse(e, &h) || single_holds(s, &h));
}

/* ---- replaying ---- */

int
replay_large(struct stream *s, const struct journal_entry *e, struct err *err)
{
	struct large_head h;
	struct record r;
	uint8_t *data;
	int result;

	if (!large_parse(e, &h)) {
		store_report(s->store, true, "stream %016" PRIx64 ": a large message has no place",
		    s->uid);
		return (0);
	}
	if (blocks_keep_payloads(s, h.number) != 0)
		return (err_set(err, "out of memory"));
	if (h.seq <= s->last_seq)
		return (0);
	data = large_load(s->store, s->uid, &h, &r, err);
	if (data == NULL && !large_is_absent(err))
		return (-1);
	/* Record skipped sequences as lost, and this message too if its bytes are gone. */
	if (data == NULL || h.seq > s->last_seq + 1)
		replay_gap(s, data == NULL ? h.seq + 1 : h.seq);
	result = data == NULL ? 0 : stream_apply_message(s, &r, err);
	free(data);
	return (result);
}

static int
apply_members(struct stream *s, const struct series *x, const struct record_bytes *p, struct err *err)
{
	struct record r;

	for (size_t at = 0; (at = record_find(p, at, &r)) < p->n; at += record_padded(r.bytes)) {
		if (!is_member(x, &r) || r.seq <= s->last_seq)
			continue;
		if (r.seq > s->last_seq + 1)
			replay_gap(s, r.seq);
		if (stream_apply_message(s, &r, err) != 0)
			return (-1);
	}
	return (0);
}

int
replay_series(struct stream *s, const struct journal_entry *e, struct err *err)
{
	enum series_state state;
	struct series_bytes b;
	struct series x;
	int result = 0;

	if (!series_parse(e, &x)) {
		store_report(s->store, true, "stream %016" PRIx64 ": a series of messages has no place", s->uid);
		return (0);
	}
	if (x.whole.n == 0 && blocks_keep_payloads(s, x.number) != 0)
		return (err_set(err, "out of memory"));
	if (x.last <= s->last_seq)
		return (0);
	if ((state = series_read(s, &x, &b, err)) == SERIES_UNREADABLE)
		return (-1);
	if (state != SERIES_ABSENT)
		result = apply_members(s, &x, &b.p, err);
	if (result == 0 && x.last > s->last_seq)
		replay_gap(s, x.last + 1);
	free(b.loaded);
	return (result);
}
