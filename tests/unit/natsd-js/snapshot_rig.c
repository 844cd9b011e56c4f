#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/cursor.h"
#include "tests/unit/natsd-js/any_disk.h"
#include "tests/unit/natsd-js/snapshot_rig.h"
#include "tests/unit/natsd-js/store_coding.h"
#include "tests/unit/unit.h"

unsigned snap_damage;
char snap_report[256];

static void
report(void *arg, bool damage, const char *text)
{
	(void)arg;
	if (!damage)
		return;
	snap_damage++;
	snprintf(snap_report, sizeof(snap_report), "%s", text);
}

struct store *
snap_open_with(struct disk *d, bool thread, const char *index)
{
	struct store_options o = store_options_default();

	o.journal.segment_bytes = 32u << 10;
	o.journal.segments = 6;
	o.block_bytes = 4096;
	o.write_cache = 20000;
	o.write_age_ns = 3600 * NS_PER_S; /* no clock decides what a seed does */
	o.read_cache = 20000;
	o.large_bytes = 1500;
	o.thread = thread;
	o.report = report;
	o.index = index;
	o.subject_cache = 500;
	return (store_test_open(d, &o));
}

struct store *
snap_open(struct disk *d)
{
	return (snap_open_with(d, false, NULL));
}

struct store *
snap_open_large(struct disk *d)
{
	struct store_options o = store_options_default();

	o.journal.segment_bytes = 1u << 20;
	o.journal.segments = 6;
	o.block_bytes = 1u << 20;
	o.write_cache = 2u << 20;
	o.read_cache = 1u << 20;
	o.thread = false;
	return (store_test_open(d, &o));
}

void
snap_must(enum result result, const struct err *err)
{
	if (result != RESULT_OK)
		ck_abort_msg("%d: %s", result, err->text);
}

bool
snap_is_long(void)
{
	return (getenv("NATSD_LONG") != NULL);
}

/* ---- taking and restoring ---- */

static void
keep(struct taken *t, const struct store_message *m)
{
	struct wr out = wr_of(t->bytes + t->n, TAKEN_MAX - t->n);

	wr_u64(&out, m->seq);
	wr_u64(&out, (uint64_t)m->time);
	wr_u64(&out, (uint64_t)m->expires);
	wr_str32(&out, m->subject);
	wr_str32(&out, m->headers);
	wr_str32(&out, m->payload);
	if (out.full)
		ck_abort_msg("the snapshot is too large");
	t->n += wr_len(&out);
}

/* Small state is kept as a message without a sequence. */
static bool
keep_small(void *taken, struct str key, struct str value)
{
	keep(taken, &(struct store_message){ .subject = key, .payload = value });
	return (true);
}

static enum result
restore_next(struct restore *r, struct rd *in, struct err *err)
{
	struct store_message m = { .seq = rd_u64(in) };

	m.time = (int64_t)rd_u64(in);
	m.expires = (int64_t)rd_u64(in);
	m.subject = rd_str32(in);
	m.headers = rd_str32(in);
	m.payload = rd_str32(in);
	if (in->short_)
		return (RESULT_OK);
	return (m.seq == 0 ? stream_put(restore_stream(r), m.subject, m.payload, err) : result_of(restore_message(r, &m, err)));
}

void
taken_begin(struct taken *t, struct stream *s)
{
	struct err err;

	*t = (struct taken){ .bytes = malloc(TAKEN_MAX), .created = stream_created(s), .last_seq = stream_last_seq(s) };
	ck_assert_ptr_nonnull(t->bytes);
	stream_keys(s, keep_small, t);
	snap_must(snapshot_begin(s, &t->snap, &err), &err);
}

enum result
taken_some(struct taken *t, size_t room)
{
	enum result result = RESULT_OK;
	struct store_message m;
	struct err err;

	for (size_t end = t->n + room; t->n < end && (result = snapshot_next(t->snap, &m, &err)) == RESULT_OK;)
		keep(t, &m);
	if (result == RESULT_ERROR)
		ck_assert_str_eq(err.text, "the stream was deleted");
	return (result == RESULT_OK ? RESULT_OK : RESULT_NONE);
}

void
taken_free(struct taken *t)
{
	snapshot_end(t->snap);
	free(t->bytes);
	*t = (struct taken){ .snap = NULL };
}

void
taken_all(struct taken *t, struct stream *s)
{
	taken_begin(t, s);
	while (taken_some(t, 65536) == RESULT_OK)
		;
	snapshot_end(t->snap);
	t->snap = NULL;
}

enum result
snap_restore(struct store *store, struct str name, const struct taken *t, size_t piece,
    struct restore **r, struct err *err)
{
	struct stream_identity c = { .account = STR("ACC"), .name = name };
	enum result result;
	struct rd in = rd_of(t->bytes, t->n);

	while (is_unfinished(result = restore_begin(store, &c, r, err)))
		snap_must(store_checkpoint(store, err), err);
	while (result == RESULT_OK && rd_left(&in) > 0 && !in.short_) {
		size_t left = rd_left(&in);

		while (is_unfinished(result = restore_ready(*r, err)) && (result = store_checkpoint(store, err)) == RESULT_OK)
			;
		while (result == RESULT_OK && rd_left(&in) > 0 && !in.short_ && left - rd_left(&in) < piece)
			result = restore_next(*r, &in, err);
	}
	return (result != RESULT_OK || t->created == 0 ? result : result_of(restore_complete(*r, t->created, t->last_seq, 0, err)));
}

enum result
snap_finish(struct store *store, struct restore **r, struct stream **s, struct err *err)
{
	enum result result = RESULT_OK;

	do {
		if (is_unfinished(result) && (result = store_checkpoint(store, err)) != RESULT_OK)
			return (result);
		result = restore_end(r, s, err);
	} while (is_unfinished(result));
	return (result);
}

struct stream *
snap_restored(struct store *store, struct str name, const struct taken *t, size_t piece)
{
	struct restore *r;
	struct stream *s;
	struct err err;

	snap_must(snap_restore(store, name, t, piece, &r, &err), &err);
	ck_assert_ptr_null(stream_find(store, STR("ACC"), name));
	snap_must(snap_finish(store, &r, &s, &err), &err);
	snap_must(store_wait(store, &err), &err);
	ck_assert_ptr_eq(stream_find(store, STR("ACC"), name), s);
	return (s);
}

struct stream *
snap_make(struct store *store, struct str name)
{
	struct stream_identity c = { .account = STR("ACC"), .name = name, .created = 77 };
	struct stream *s;
	struct err err;

	snap_must(stream_create(store, &c, &s, &err), &err);
	return (s);
}

void
snap_put(struct store *store, struct stream *s, const char *text)
{
	struct store_message m = { .subject = STR("a.b"), .payload = str_of(text), .time = 5 };
	struct err err;

	while (stream_append(s, &m, NULL) != RESULT_OK)
		snap_must(store_checkpoint(store, &err), &err);
}

void
snap_fill(struct store *store, struct stream *s, unsigned n)
{
	char text[200];

	for (unsigned i = 0; i < n; i++) {
		snprintf(text, sizeof(text), "message %u of some length, %0100u", i, i);
		snap_put(store, s, text);
	}
}

static void
count_blocks(void *arg, const char *path, uint8_t *data, size_t n)
{
	unsigned *count = arg;

	(void)data;
	(void)n;
	*count += strstr(path, ".blk") != NULL;
}

unsigned
snap_blocks(struct disk *d)
{
	unsigned count = 0;

	any_disk_each(d, count_blocks, &count);
	return (count);
}
