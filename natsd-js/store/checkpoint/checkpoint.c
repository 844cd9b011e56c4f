/*
 * What is durable in the journal goes to the files of the streams; then the journal forgets it.
 *
 * A cut is a moment between two changes: for each stream that changed since the last one its bytes
 * that wait are set apart in a job, in slices, and at the latest before it changes again.  When everything up to the cut is durable in the journal the
 * jobs are done, on a thread of their own; the owner goes on meanwhile.  The journal forgets what
 * lies before the cut when all of them succeeded.  A stream whose jobs fail twice is left out of it
 * from then on (keep.h).
 */
#include "config.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "natsd-js/store/block/large.h"
#include "natsd-js/store/change/change.h"
#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/commit/keep.h"
#include "natsd-js/store/reclaim/reclaim.h"

#define RETRY_MS 200 /* after a checkpoint that failed */
#define FULL_MS 200  /* and while the disk is full */
#define FUTILE_MS 20 /* what stuck streams hold would ask for one checkpoint after the other */
#define CREATED_MAX 256u /* new streams for one checkpoint: each needs a folder and files */
#define BURST_BYTES (1u << 20)
#define BURST_STREAMS 16u
#define EXPIRY_AGES 15
#define QUIET_SHARE 20 /* of write_age_ns */

/* ---- the cut ---- */

void
cut_error(struct store *store, const struct err *err)
{
	if (!store->cut_failed)
		store->checkpoint->err = *err;
	store_cut_fails(store);
}

/* Which commit the cut is; asked before each submit, so that the writer still knows. */
void
checkpoint_track(struct store *store)
{
	if (store->phase != CHECKPOINT_COMMITTING || store_done(store) < store->checkpoint->ticket)
		return;
	store->checkpoint->commit = journal_done_commit(store->writer, store->checkpoint->ticket);
	store_enter_phase(store, CHECKPOINT_SYNCING);
}

/* Half of the segments hold something that is needed. */
static bool
journal_is_half_full(const struct store *store)
{
	return (journal_free_segments(store->journal) < store->options.journal.segments / 2 + 1);
}

static void
cut_streams(struct store *store)
{
	for (unsigned n = 0; store->uncut != NULL && (n == 0 || !steps_spent()); n++)
		cut_one(store->uncut);
}

/* The job of the store is the last one.  While streams fail, it depends on theirs. */
static void
cut_rest(struct store *store)
{
	struct checkpoint *c = store->checkpoint;
	/* The journal has something of stuck streams that is not kept. */
	bool owes = store->commit->stuck_count > 0 && store->commit->keep_ticket != c->ticket;

	/* After a lost sync, those records are durable only as copies.  Copying fails if the journal is
	 * still unreadable, so every other such checkpoint goes without it and saves the other streams. */
	if (owes || !store_has_lost_sync(store))
		c->has_tried_rescue = store_has_lost_sync(store) && !c->has_tried_rescue;
	c->stuck_records = owes ? STUCK_RECORDS_HELD : STUCK_RECORDS_NONE;
	if (owes && (c->erasing || c->has_tried_rescue || journal_is_half_full(store))) {
		c->stuck_records = STUCK_RECORDS_COPIED;
		keep_covers(store, c->ticket);
	}
	cut_store(store);
}

static void
cut_begin(struct store *store, struct mono now)
{
	bool failing = store->cut_failed || store->commit->stuck_count > 0;
	struct steps_held held = steps_hold();

	store_submit(store);
	journal_barrier(store->writer);
	store_cut_begin(store, cut_one);
	commit_cut(store);
	space_cut_begins(store);
	block_cache_cut(store);
	store->checkpoint->created = 0;
	store->checkpoint->begun_at = now;
	store->checkpoint->futile = store->commit->stuck_count > 0 &&
	    store->checkpoint->ticket == journal_ticket(store->writer) - 1;
	store->checkpoint->ticket = journal_ticket(store->writer) - 1;
	/* Without a ticket nothing was written since the store was opened. */
	store_enter_phase(store, store->checkpoint->ticket == 0 ? CHECKPOINT_SYNCING : CHECKPOINT_COMMITTING);
	store->checkpoint->commit = journal_synced(store->journal);
	checkpoint_track(store);
	if (failing)
		cut_streams(store);
	cut_rest(store);
	steps_release(held);
}

/* ---- its end ---- */

/* Everything of the cut's ticket is synced: with an interval that is more than done. */
static bool
cut_is_durable(struct store *store)
{
	if (store_done(store) < store->checkpoint->ticket)
		return (false);
	checkpoint_track(store);
	if (journal_synced(store->journal) >= store->checkpoint->commit)
		return (true);
	if (store->options.journal.policy == JOURNAL_INTERVAL)
		journal_want_commit(store->journal);
	return (false);
}

static void
cut_send(struct store *store)
{
	larges_check_syncs(store);
	cut_set_commit(store);
	space_cut_writes(store, true);
	errands_send(store->checkpoint->errands);
	store->checkpoint->sent_at = mono_now();
	store_enter_phase(store, CHECKPOINT_WRITING);
}

/* A state file that has shrunk leaves more of the reserve to consumers. */
static void
recount_states(struct store *store)
{
	uint64_t largest = 0;

	for (const struct stream *s = store->all; s != NULL; s = s->next_all)
		largest = MAX(largest, s->files->state_bytes);
	space_count_states(store, largest);
}

static void
cut_end(struct store *store, struct mono now)
{
	bool aside = store->phase == CHECKPOINT_ASIDE;

	store_enter_phase(store, CHECKPOINT_IDLE);
	if (aside)
		return;
	space_cut_writes(store, false);
	if (store_is_full(store))
		recount_states(store);
	checkpoint_errand(store, store_sums_renewal(store));
	store_sums_trim(store);
	if (store->cut_failed) {
		store->checkpoint->retry_at = mono_add_ms(now, RETRY_MS);
		(void)store_cut_soon(store);
		return;
	}
	store->checkpoint->retry_at = mono_add_ms(now, store->checkpoint->futile ? FUTILE_MS : 0);
	store->checkpoint->cuts = store->cuts_begun;
	space_cut_ended(store);
	if (store->checkpoint->stuck_records == STUCK_RECORDS_HELD)
		return;
	journal_release(store->writer, store->checkpoint->commit);
	if (store->checkpoint->erasing) {
		if (store_cuts(store) == store->checkpoint->cuts)
			store->checkpoint->cuts_wiped = store->checkpoint->cuts - 1;
		store->checkpoint->wipe = journal_wipe(store->journal);
	}
	store->checkpoint->erasing = false;
	/* Whoever waits for room writes nothing that could say what is released. */
	if (journal_free_segments(store->journal) < store->options.journal.segments / 2)
		journal_want_commit(store->journal);
	if (!store->options.thread)
		(void)store_run(store);
}

static void
cut_go_on(struct store *store, struct mono now)
{
	cut_streams(store);
	if (!checkpoint_writes(store) && store->uncut == NULL && cut_is_durable(store))
		cut_send(store);
	if (!checkpoint_writes(store))
		return;
	errands_run(store->checkpoint->errands);
	if (errands_land(store->checkpoint->errands, store))
		cut_end(store, now);
}

/* ---- what is no checkpoint, but done by the same thread ---- */

void
checkpoint_errand(struct store *store, struct errand *errand)
{
	struct checkpoint *c = store->checkpoint;

	if (errand == NULL)
		return;
	assert(!checkpoint_runs(store));
	store_enter_phase(store, CHECKPOINT_ASIDE);
	c->sent_at = mono_now();
	errands_hold(c->errands, errand, true);
	errands_send(c->errands);
	errands_run(c->errands);
}

/* ---- the API ---- */

/* What a burst has left is written in the pause behind it, not beside the next requests. */
static bool
burst_has_ended(const struct store *store, struct mono now)
{
	return ((keep_waits(store) + store->commit->loose_bytes >= BURST_BYTES ||
	    store->checkpoint->created >= BURST_STREAMS) && store->checkpoint->quiet_ticket == journal_ticket(store->writer) &&
	    mono_diff_ns(now, store->checkpoint->quiet_since) >= store->options.write_age_ns / QUIET_SHARE);
}

static bool
has_files_to_delete(const struct store *store)
{
	for (const struct stream *s = store->dirty; s != NULL; s = s->next_dirty)
		if (s->blocks->gone_count > 0)
			return (true);
	return (store->dead != NULL);
}

static bool
only_expiries(const struct store *store)
{
	const struct store_commit *c = store->commit;

	return (c->expiry_bytes > 0 && c->expiry_bytes == c->loose_bytes &&
	    store->blocks->tail_bytes + store->blocks->large_bytes_since_cut == 0 && !store->catalogue_dirty &&
	    !has_files_to_delete(store));
}

/* An erasure waits for the commits that share its segment, even empty ones or another owner's. */
static bool
awaits_wipe(const struct store *store)
{
	return (journal_wiping(store->journal) && store->commit->stuck_count == 0);
}

/* Returns the nanoseconds from the beginning of one checkpoint to that of the next. */
static int64_t
interval(const struct store *store, struct mono now)
{
	int64_t usual = store->options.write_age_ns;

	if (burst_has_ended(store, now))
		return (0);
	if (awaits_wipe(store))
		return (WIPE_MS * NS_PER_MS);
	/* Only a checkpoint frees the space of what was removed; any other one takes space. */
	if (store_is_full(store) && (has_files_to_delete(store) || space_awaits_cut(store)))
		return (MIN(usual, FULL_MS * NS_PER_MS));
	/* A few expiries in each of many blocks would cost a sync of every one, so more of them are gathered. */
	return (only_expiries(store) ? EXPIRY_AGES * usual : usual);
}

static bool
is_half_full(const struct store *store)
{
	return (commit_waiting_bytes(store) > store->options.write_cache || commit_exceeds_reserved_space(store, 2) || journal_is_half_full(store));
}

static bool
wants(const struct store *store, struct mono now)
{
	bool dirty = store_is_dirty(store);

	if (mono_before(now, store->checkpoint->retry_at) || (!dirty && !awaits_wipe(store)))
		return (false);
	return ((dirty && (store->cut_wanted || is_half_full(store))) ||
	    mono_diff_ns(now, store->checkpoint->begun_at) >= interval(store, now));
}

/* One with an erasure counts when the journal is wiped, too, which waits for what other owners need of it. */
uint64_t
store_cuts(const struct store *store)
{
	return (journal_wiped(store->journal) >= store->checkpoint->wipe ? store->checkpoint->cuts : store->checkpoint->cuts_wiped);
}

void
checkpoint_start_clock(struct store *store, struct mono now)
{
	store->checkpoint->begun_at = store->checkpoint->retry_at = now;
}

void
checkpoint_count_creation(struct store *store)
{
	if (++store->checkpoint->created >= CREATED_MAX)
		(void)store_cut_soon(store);
}

bool
store_creations_wait(const struct store *store)
{
	return (checkpoint_runs(store) && store->checkpoint->created >= CREATED_MAX);
}

bool
store_wants_checkpoint(const struct store *store)
{
	return (!checkpoint_runs(store) && wants(store, mono_now()));
}

bool
checkpoint_is_due(const struct store *store, struct mono now)
{
	return (!checkpoint_runs(store) && wants(store, now) && !journal_error(store->journal, NULL));
}

bool
store_prepares_checkpoint(const struct store *store, struct mono now)
{
	return (checkpoint_is_due(store, now) && store->checkpoint->prepared != WAIT_READ);
}

void
checkpoint_begin(struct store *store, struct mono now)
{
	static enum result (*const stages[])(struct store *) = { compaction_stage, store_ids_stage, store_sums_stage,
		store_replace_broken_blocks };

	for (size_t i = 0; i < sizeof(stages) / sizeof(stages[0]); i++)
		if ((store->checkpoint->prepared = stages[i](store)) != RESULT_OK)
			return;
	cut_begin(store, now);
	cut_go_on(store, now);
}

void
checkpoint_tend(struct store *store, struct mono now)
{
	larges_check_syncs(store);
	if (store->checkpoint->quiet_ticket != journal_ticket(store->writer) || journal_staged(store->writer) > 0) {
		store->checkpoint->quiet_ticket = journal_ticket(store->writer);
		store->checkpoint->quiet_since = now;
	}
	if (checkpoint_runs(store))
		cut_go_on(store, now);
}

/* Spills and checkpoints take turns, unless the ids are far beyond their memory: then writers have to wait anyway. */
static void
spill_begin(struct store *store, struct mono now)
{
	if (checkpoint_runs(store) || !store_ids_want_errand(store) ||
	    (store->checkpoint->spilled_after == store->cuts_begun && wants(store, now) && !store_ids_overflow(store)))
		return;
	store->checkpoint->spilled_after = store->cuts_begun;
	checkpoint_errand(store, store_ids_errand(store));
}

void
checkpoint_tend_aside(struct store *store, struct mono now)
{
	checkpoint_errand(store, reserve_errand(store, now));
	if (!checkpoint_runs(store) && store->commit->stuck_count > 0 &&
	    mono_diff_ns(now, store->checkpoint->probe_at) >= 0)
		checkpoint_errand(store, probes_errand(store, now, false));
	spill_begin(store, now);
	if (!checkpoint_runs(store) && !wants(store, now))
		checkpoint_errand(store, store_sums_tidying(store, now, store_level(store) >= LEVEL_TIGHT));
	if (checkpoint_runs(store))
		cut_go_on(store, now);
}

/* Until the one on its way has ended. */
static enum result
cut_wait(struct store *store, struct err *err)
{
	enum result result;

	while (checkpoint_runs(store)) {
		if (!checkpoint_writes(store)) {
			result = store_wait(store, err);
			if (result != RESULT_OK)
				return (result);
		}
		cut_go_on(store, mono_now());
		if (checkpoint_runs(store))
			store_sleep(store);
	}
	return (RESULT_OK);
}

/* Why one is left; NULL: none is. */
static const struct stream *
first_stuck(const struct store *store)
{
	const struct stream *s = store->dirty;

	while (s != NULL && (!stream_is_stuck(s) || stream_is_offline(s)))
		s = s->next_dirty;
	return (s);
}

static enum result
is_left(const struct store *store, struct err *err)
{
	const struct stream *s = first_stuck(store);
	struct err why = store->checkpoint->err;

	if (s != NULL) {
		err_set(&why, "%s", s->fence);
		why.sys = s->fence_sys;
	}
	if (err != NULL)
		*err = why;
	return (is_no_space(&why) ? RESULT_FULL : RESULT_ERROR);
}

static enum result
checkpoint(struct store *store, struct err *err)
{
	enum result result = cut_wait(store, err);
	struct errand *spill;

	while (result == RESULT_OK && store_ids_overflow(store) && (spill = store_ids_errand(store)) != NULL) {
		checkpoint_errand(store, spill);
		result = cut_wait(store, err);
	}
	/* What failed was wanted before: the second and third try go to other files. */
	for (unsigned i = 0; i < 3 && result == RESULT_OK; i++) {
		checkpoint_errand(store, reserve_errand(store, mono_now()));
		result = cut_wait(store, err);
		if (result == RESULT_OK && first_stuck(store) != NULL) {
			checkpoint_errand(store, probes_errand(store, mono_now(), true));
			result = cut_wait(store, err);
		}
		if (result == RESULT_OK) {
			cut_begin(store, mono_now());
			result = cut_wait(store, err);
		}
		if (!store->cut_failed && first_stuck(store) == NULL)
			return (result);
	}
	return (result != RESULT_OK ? result : is_left(store, err));
}

enum result
store_checkpoint(struct store *store, struct err *err)
{
	struct steps_held held = steps_hold();
	enum result result = checkpoint(store, err);

	steps_release(held);
	return (result);
}

int
checkpoint_open(struct store *store, const struct journal_options *journal, struct err *err)
{
	struct checkpoint *c = store->checkpoint;

	c->place = (struct job_place){ .store = store, .disk = store->disk, .below = store->below, .top = store->top,
		.streams = store->streams_dir, .journal_dir = store->shared->owners[0]->journal_dir,
		.sums = store->subjects->index, .journal = *journal };
	c->errands = errands_new();
	if (c->errands == NULL)
		return (err_set(err, "out of memory"));
	return (store->options.thread ? errands_start(c->errands, store_bell(store), err) : 0);
}

void
checkpoint_stop(struct store *store)
{
	for (struct stream *s = store->all; s != NULL; s = s->next_all)
		s->job = NULL;
	errands_free(store->checkpoint->errands);
}

void
checkpoint_free(struct store *store)
{
	buf_free(&store->checkpoint->catalogue.entries);
}
