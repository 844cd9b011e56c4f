/*
 * Opening a store, and its end: the catalogue, the journal, and the owners who
 * share them.
 */
#include "config.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/allocator.h"
#include "common/base/mono.h"
#include "common/reserve/reserve.h"
#include "natsd-js/store/block/large.h"
#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/commit/keep.h"
#include "natsd-js/store/core/directory.h"
#include "natsd-js/store/owners.h"
#include "natsd-js/store/recovery/recovery.h"

/* ---- the catalogue ---- */

/* A catalogue that is damaged is set aside, and made again from the folders. */
static int
catalogue_find(struct store *store, struct err *err)
{
	struct err why;
	char name[40];

	if (catalogue_load(store, &why) == 0)
		return (0);
	if (why.sys != 0 && why.sys != ENOENT) {
		if (err != NULL)
			*err = why;
		return (-1);
	}
	for (unsigned i = 0; i < store->shared->count; i++)
		while (store->shared->owners[i]->all != NULL)
			stream_free(store->shared->owners[i]->all);
	if (why.sys == 0)
		store_report(store, true, "%s", why.text);
	if (why.sys == 0 && !store->options.read_only) {
		snprintf(name, sizeof(name), "catalogue.%" PRId64, wall_now().ns);
		if (store_quarantine(store, store->top, "catalogue", name, err) != 0)
			return (-1);
	}
	return (catalogue_rebuild(store, why.sys == 0, err));
}

/* ---- the journal ---- */

static int
replay(void *arg, const struct journal_entry *e, struct err *err)
{
	return (store_replay(owner_of_entry(arg, e), e, err));
}

static bool
replay_holds(void *arg, const struct journal_entry *e)
{
	return (large_payload_exists(owner_of_entry(arg, e), e));
}

/* What each owner has of its own to write with. */
static int
owner_writes(struct store *store, const struct journal_options *journal, struct err *err)
{
	if (directory_open_writer(store, err) != 0)
		return (-1);
	if (larges_open(store) != 0)
		return (err_set(err, "out of memory"));
	return (checkpoint_open(store, journal, err));
}

/* The highest commit that files speak of: a journal that was lost does not begin below it. */
static uint64_t
commit_known(const struct store_shared *shared, uint64_t known)
{
	for (unsigned i = 0; i < shared->count; i++)
		for (struct stream *s = shared->owners[i]->all; s != NULL; s = s->next_all)
			known = s->point_commit > known ? s->point_commit : known;
	return (known);
}

static int
journal_begin_life(struct store_shared *shared, struct err *err)
{
	struct store *first = shared->owners[0];
	struct journal_replay from = { .apply = replay, .holds = replay_holds,
		.report = replay_report, .arg = shared };
	struct journal_options options = first->options.journal;

	options.id = first->id;
	if (mark_load(first, &options.known, err) != 0)
		return (-1);
	options.known = commit_known(shared, options.known);
	options.read_only = first->options.read_only;
	options.upkeep = space_upkeep;
	options.upkeep_arg = first;
	if (directory_open_journal(shared, &options, &from, err) != 0)
		return (-1);
	options.id = first->id;
	options.known = 0;
	for (unsigned i = 0; i < shared->count && !options.read_only; i++)
		if (owner_writes(shared->owners[i], &options, err) != 0)
			return (-1);
	return (options.read_only || !first->options.thread ? 0 :
	    journal_start(first->journal, err));
}

/* ---- all of it ---- */

static void
files_read(struct store *store)
{
	struct err why;

	store_sums_open(store);
	for (struct stream *s = store->all; s != NULL; s = s->next_all)
		if (!s->hidden && stream_recover(s, &why) != 0)
			store_report(store, true, "stream %016" PRIx64 ": %s", s->uid, s->fence);
	store_replays(store, true);
}

static void
owner_settle(struct store *store)
{
	store_replays(store, false);
	store_forget_hidden(store);
	catalogue_settle(store);
	for (struct stream *s = store->all; s != NULL; s = s->next_all)
		stream_settle(s);
	store_coding_settle(store);
	checkpoint_start_clock(store, mono_now());
	/* Of one with nothing to write nobody would hear what it needs of the journal. */
	if (!store->options.read_only && !store_is_dirty(store))
		journal_release(store->writer, journal_synced(store->journal));
}

/* Each opening begins a segment, so crashes in quick succession would use all of them up. */
static void
segments_regain(struct store_shared *shared)
{
	struct store *first = shared->owners[0];

	if (first->options.read_only ||
	    journal_free_segments(first->journal) >= first->options.journal.segments / 2)
		return;
	for (unsigned i = 0; i < shared->count; i++)
		(void)store_checkpoint(shared->owners[i], NULL);
}

static int
store_start(struct store_shared *shared, struct err *err)
{
	struct store *first = shared->owners[0];

	if (directory_open(first, err) != 0)
		return (-1);
	if (catalogue_find(first, err) != 0)
		return (-1);
	for (unsigned i = 0; i < shared->count; i++)
		files_read(shared->owners[i]);
	if (keep_replay(first, err) != 0 || journal_begin_life(shared, err) != 0 || carry_replay(first, err) != 0)
		return (-1);
	for (unsigned i = 0; i < shared->count; i++)
		owner_settle(shared->owners[i]);
	/* A checkpoint of one, which may come now, writes what all of them say. */
	if (catalogue_begin(shared) != 0)
		return (err_set(err, "out of memory"));
	catalogue_quarantine_strays(first);
	segments_regain(shared);
	if (first->options.opening != NULL)
		first->options.opening(first->options.arg, 0);
	return (0);
}

/*
 * Large buffers come and go with each checkpoint, between small things that stay: in one heap they would leave
 * holes as large as themselves.  glibc puts them there once it has seen some go, unless it is told not to.
 */
static void
heap_settle(void)
{
	(void)mallopt(M_MMAP_THRESHOLD, 256 << 10);
	(void)mallopt(M_TRIM_THRESHOLD, 1 << 20);
	(void)mallopt(M_MXFAST, 0); /* or one later call merges all freed subjects, for tens of milliseconds */
}

struct store *
store_open(struct disk *disk, const struct store_options *options, struct err *err)
{
	struct store_shared *shared;

	heap_settle();
	shared = owners_new(disk, options);
	if (shared == NULL) {
		err_set(err, "out of memory");
		return (NULL);
	}
	if (store_start(shared, err) != 0) {
		store_abandon(shared->owners[0]);
		return (NULL);
	}
	return (shared->owners[0]);
}

void
store_abandon(struct store *store)
{
	if (store == NULL)
		return;
	assert(store == store->shared->owners[0]);
	journal_free(store->journal);
	owners_free(store->shared);
}

/* Sums that were made again are more than one checkpoint takes: without all of them the next life would have to
 * make them, too.  What a look-up learnt is no reason. */
static bool
index_waits(const struct store *store)
{
	for (const struct stream *s = store->all; s != NULL && !store->subjects->failing; s = s->next_all)
		if (store->subjects->index != NULL && s->dirty && s->sums->subjects.dirty > 0 && !stream_is_stuck(s) && !stream_is_offline(s))
			return (true);
	return (false);
}

int
store_close(struct store *store, struct err *err)
{
	struct store_shared *shared = store->shared;
	enum result result = RESULT_OK, one;
	struct err why = { .sys = 0 };

	for (unsigned i = 0; i < shared->count; i++) {
		do {
			one = store_checkpoint(shared->owners[i], result == RESULT_OK ? &why : NULL);
		} while (one == RESULT_OK && index_waits(shared->owners[i]));
		result = result == RESULT_OK ? one : result;
	}
	if (result == RESULT_OK) {
		journal_settle(store->journal);
		result = result_of(format_lower(store, &why));
	}
	if (result != RESULT_OK && err != NULL)
		*err = why;
	(void)reserve_drain(store->below, NULL); /* an earlier release opens the store only without it */
	store_abandon(store);
	return (result == RESULT_OK ? 0 : -1);
}
