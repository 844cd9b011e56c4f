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
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "natsd-js/store/block/large.h"
#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/commit/keep.h"
#include "natsd-js/store/reclaim/reclaim.h"

#define RETRY_MS 200 /* after a checkpoint that failed */
#define FULL_MS 200  /* and while the disk is full */
#define PROBES_SLOWER 16u /* what fails again and again after good probes is probed so much less often */
#define CREATED_MAX 256u /* new streams for one checkpoint: each needs a folder and files */
#define CUT_STEPS 40u /* of one stream, beside those that are counted */
#define BURST_BYTES (1u << 20)
#define BURST_STREAMS 16u
#define EXPIRY_AGES 15
#define QUIET_SHARE 20 /* of write_age_ns */

/* ---- the cut ---- */

static int
cut_catalogue(struct store *store, struct job *j)
{
	uint32_t count = 0;

	for (struct dead_stream *d = store->dead; d != NULL; d = d->next)
		count++;
	if (count > 0 && (j->remove = calloc(count, sizeof(*j->remove))) == NULL)
		return (-1);
	for (struct dead_stream *d = store->dead; d != NULL; d = d->next)
		j->remove[j->remove_count++] = d->uid;
	j->with_catalogue = true;
	return (catalogue_encode(store, &j->catalogue) != 0 ? -1 : keep_cut(store, j));
}

static struct job *
cut_store(struct store *store)
{
	bool catalogue = store->catalogue_dirty || store->dead != NULL ||
	    store->checkpoint->stuck_records == STUCK_RECORDS_COPIED || keep_ends(store);
	struct job *j;

	if (!catalogue && !store->commit->mark_dirty)
		return (NULL);
	j = job_new(0);
	if (j == NULL || (catalogue && cut_catalogue(store, j) != 0)) {
		job_free(j);
		store->cut_failed = true;
		store->commit->keep_ticket = KEEP_NONE;
		return (NULL);
	}
	j->store = store;
	j->with_mark = store->commit->mark_dirty;
	j->mark = store->commit->mark;
	store->catalogue_dirty = store->commit->mark_dirty = false;
	return (j);
}

static void
cut_error(struct store *store, const struct err *err)
{
	space_failed(store, err);
	if (!store->cut_failed)
		store->checkpoint->err = *err;
	store->cut_failed = true;
}

/* Which commit the cut is; asked before each submit, so that the writer still knows. */
void
checkpoint_note(struct store *store)
{
	if (store->phase != CHECKPOINT_COMMITTING || store_done(store) < store->checkpoint->ticket)
		return;
	store->checkpoint->commit = journal_done_commit(store->writer, store->checkpoint->ticket);
	store->phase = CHECKPOINT_SYNCING;
}

/* Half of the segments hold something that is needed. */
static bool
journal_is_half_full(const struct store *store)
{
	return (journal_free_segments(store->journal) < store->options.journal.segments / 2 + 1);
}

/* One failure is hidden by a second try, with other files. */
static void
stream_failed(struct stream *s, const struct err *err, struct mono now)
{
	stream_touch(s);
	if (s->files->failures++ == 0) {
		s->writes = WRITES_RETRIED;
		if (stream_fenced(s) == NULL)
			store_report(s->store, false, "stream %016" PRIx64 " is written to new files: %s", s->uid,
			    err->text);
		return;
	}
	stream_fence(s, err);
	s->files->probe_at = mono_add_ms(now, PROBE_MS * (s->files->failures - 1 < PROBES_SLOWER ?
	    s->files->failures - 1 : PROBES_SLOWER));
	stream_stick(s);
}

static void
cut_one(struct stream *s)
{
	struct checkpoint *c = s->store->checkpoint;
	struct err err = { .sys = 0 };
	struct job *j;

	*s->prev_dirty = s->next_dirty;
	if (s->next_dirty != NULL)
		s->next_dirty->prev_dirty = s->prev_dirty;
	s->dirty = false;
	if (stream_is_stuck(s)) {
		stream_stick(s);
		return;
	}
	STEPS_UNIT(j = cut_stream(s, &err); steps_take(CUT_STEPS));
	if (j == NULL) {
		cut_error(s->store, &err);
		stream_failed(s, &err, c->begun_at);
		return;
	}
	j->next = c->waiting;
	c->waiting = j;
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
	struct job **end = &c->waiting;
	/* The journal has something of stuck streams that is not kept. */
	bool owes = store->commit->stuck_count > 0 && store->commit->keep_ticket != c->ticket;

	c->stuck_records = owes ? STUCK_RECORDS_HELD : STUCK_RECORDS_NONE;
	if (owes && (c->erasing || journal_is_half_full(store))) {
		c->stuck_records = STUCK_RECORDS_COPIED;
		store->commit->keep_ticket = c->ticket;
	}
	while (*end != NULL)
		end = &(*end)->next;
	*end = cut_store(store);
}

static void
cut_begin(struct store *store, struct mono now)
{
	bool failing = store->cut_failed || store->commit->stuck_count > 0;
	struct steps_held held = steps_hold();

	store_submit(store);
	journal_barrier(store->writer);
	store->cuts_begun++;
	store->subjects->full = store->subjects->over = store->cut_wanted = false;
	store->commit->loose_bytes = store->commit->expiry_bytes = 0;
	block_cache_cut(store);
	store->checkpoint->created = 0;
	store->cut_failed = false;
	store->checkpoint->begun_at = now;
	store->checkpoint->ticket = journal_ticket(store->writer) - 1;
	/* Without a ticket nothing was written since the store was opened. */
	store->phase = store->checkpoint->ticket == 0 ? CHECKPOINT_SYNCING : CHECKPOINT_COMMITTING;
	store->checkpoint->commit = journal_synced(store->journal);
	checkpoint_note(store);
	store->cut_now = cut_one;
	if ((store->uncut = store->dirty) != NULL)
		store->uncut->prev_dirty = &store->uncut;
	store->dirty = NULL;
	if (failing)
		cut_streams(store);
	cut_rest(store);
	steps_release(held);
}

/* ---- its end ---- */

static void
stream_landed(struct store *store, struct job *j)
{
	struct stream *s = j->stream;

	blocks_landed(store, &j->blocks);
	if (s == NULL)
		return;
	s->job = NULL;
	if (j->sums.wanted)
		stream_sums_landed(s, &j->sums, j->failed || j->sums.failed);
	stream_ids_landed(s, &j->ids, j->failed);
	if (!j->failed) {
		s->folder = FOLDER_MADE;
		s->writes = WRITES_GOOD;
		s->files->failures = 0;
		keep_done(s);
		s->point_commit = j->commit;
		stream_unfence(s);
		compaction_landed(s);
		return;
	}
	/* What the state file holds is not known: it is written anew. */
	s->state_whole = s->files->resync = true;
	s->point_moves |= j->commit != s->point_commit;
	blocks_retry(s, &j->blocks);
	stream_failed(s, &j->err, mono_now());
	cut_error(store, &j->err);
}

/* The next checkpoint tries all of it. */
static void
probe_landed(struct store *store, const struct job *j)
{
	struct stream *s = j->stream;

	if (s == NULL)
		return;
	s->job = NULL;
	if (j->failed) {
		stream_fence(s, &j->err);
		s->files->probe_at = mono_add_ms(mono_now(), PROBE_MS);
		return;
	}
	stream_unstick(s);
	store->cut_wanted = true;
}

/* The journal gets what was not written, and the next checkpoint moves it to other files. */
static void
early_job_landed(struct store *store, struct job *j)
{
	struct stream *s = j->stream;

	early_landed(store, &j->blocks);
	if (s == NULL)
		return;
	s->job = NULL;
	if (!j->failed)
		return;
	space_failed(store, &j->err);
	stream_failed(s, &j->err, mono_now());
	store->cut_wanted = true;
}

static void
store_landed(struct store *store, struct job *j)
{
	struct dead_stream **at = &store->dead, *d;

	if (j->failed && !store->checkpoint->catalogue_failing)
		store_report_fault(store, "the catalogue", j->err.text);
	else if (!j->failed && store->checkpoint->catalogue_failing)
		store_report(store, false, "the catalogue is written again");
	store->checkpoint->catalogue_failing = j->failed;
	if (j->failed) {
		store->commit->keep_ticket = KEEP_NONE;
		store->catalogue_dirty = true;
		store->commit->mark_dirty |= j->with_mark;
		cut_error(store, &j->err);
		return;
	}
	keep_landed(store, j);
	if (j->remove_failed)
		return; /* later again */
	while ((d = *at) != NULL) {
		uint32_t i = 0;

		while (i < j->remove_count && j->remove[i] != d->uid)
			i++;
		if (i == j->remove_count) {
			at = &d->next;
			continue;
		}
		*at = d->next;
		if (d->kept)
			keep_buried(store);
		free(d);
		store->catalogue_dirty = true; /* the next one does without it */
	}
}

static void
errand_landed(struct store *store, struct job *j)
{
	j->errand->end(j->errand, store);
	j->errand = NULL;
}

static void
cut_take(struct store *store)
{
	struct job *j = jobs_take(store->checkpoint->jobs), *next;

	if (j != NULL && j->early)
		early_shorten(store, j);
	for (; j != NULL; j = next) {
		next = j->next;
		store->checkpoint->running--;
		if (j->errand != NULL)
			errand_landed(store, j);
		else if (j->space != SPACE_NOTHING)
			space_landed(store, j->space, j->space_bytes, j->failed);
		else if (j->uid == 0)
			store_landed(store, j);
		else if (j->probe)
			probe_landed(store, j);
		else if (j->early)
			early_job_landed(store, j);
		else
			stream_landed(store, j);
		blocks_job_free(store, &j->blocks);
		job_free(j);
	}
}

/* Everything of the cut's ticket is synced: with an interval that is more than done. */
static bool
cut_is_durable(struct store *store)
{
	if (store_done(store) < store->checkpoint->ticket)
		return (false);
	checkpoint_note(store);
	if (journal_synced(store->journal) >= store->checkpoint->commit)
		return (true);
	if (store->options.journal.policy == JOURNAL_INTERVAL)
		journal_want_mark(store->journal);
	return (false);
}

static void
cut_send(struct store *store)
{
	struct job *j;

	larges_check_syncs(store);
	for (j = store->checkpoint->waiting; j != NULL; j = j->next) {
		store->checkpoint->running++;
		j->keep_upto = store->checkpoint->commit;
		if (j->commit > store->checkpoint->commit)
			j->commit = store->checkpoint->commit;
		if (j->uid != 0)
			state_seal(j, j->commit);
		if (j->sums.whole)
			j->sums.point.commit = j->commit;
	}
	if (store->checkpoint->waiting != NULL)
		jobs_put(store->checkpoint->jobs, store->checkpoint->waiting);
	store->checkpoint->waiting = NULL;
	store->checkpoint->sent_at = mono_now();
	store->phase = CHECKPOINT_WRITING;
}

static void
cut_end(struct store *store, struct mono now)
{
	bool aside = store->phase == CHECKPOINT_ASIDE;

	store->phase = CHECKPOINT_IDLE;
	if (store->checkpoint->writes_early)
		store->checkpoint->early_closed = store->checkpoint->early_closing;
	store->checkpoint->writes_early = false;
	if (aside)
		return;
	checkpoint_errand(store, store_sums_renewal(store));
	store_sums_trim(store);
	if (store->cut_failed) {
		store->checkpoint->retry_at = mono_add_ms(now, RETRY_MS);
		store->cut_wanted = true;
		return;
	}
	store->checkpoint->retry_at = now;
	store->checkpoint->cuts = store->cuts_begun;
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
		journal_want_mark(store->journal);
	if (!store->options.thread)
		(void)store_run(store);
}

static void
cut_go_on(struct store *store, struct mono now)
{
	cut_streams(store);
	if (!checkpoint_writes(store) && store->uncut == NULL && cut_is_durable(store))
		cut_send(store);
	if (checkpoint_writes(store) && !store->options.thread)
		jobs_run(store->checkpoint->jobs);
	if (checkpoint_writes(store))
		cut_take(store);
	if (checkpoint_writes(store) && store->checkpoint->running == 0)
		cut_end(store, now);
}

/* ---- what is no checkpoint, but done by the same thread ---- */

static void
aside_begin(struct store *store, struct job *first, uint32_t count)
{
	store->phase = CHECKPOINT_ASIDE;
	store->checkpoint->running = count;
	store->checkpoint->sent_at = mono_now();
	jobs_put(store->checkpoint->jobs, first);
	if (!store->options.thread)
		jobs_run(store->checkpoint->jobs);
}

void
checkpoint_errand(struct store *store, struct errand *errand)
{
	struct job *j = errand == NULL ? NULL : job_new(0);

	assert(!checkpoint_runs(store));
	if (j != NULL) {
		j->errand = errand;
		aside_begin(store, j, 1);
	} else if (errand != NULL) {
		errand->end(errand, store);
	}
}

static struct job *
probe_make(struct stream *s)
{
	struct job *j = job_new(s->uid);

	if (j == NULL)
		return (NULL);
	j->probe = true;
	if (store_is_durable(s->store))
		(void)blocks_cut_gone(s, &j->blocks);
	j->probe_bytes = s->keep->bytes;
	j->make_folder = !stream_has_folder(s);
	j->stream = s;
	s->job = j;
	return (j);
}

/* Some of those whose time has come; `all`: it has. */
static void
probes_begin(struct store *store, struct mono now, bool all)
{
	struct job *first = NULL, **end = &first;
	uint32_t count = 0;

	store->checkpoint->probe_at = mono_add_ms(now, PROBE_MS / 4);
	for (struct stream *s = store->dirty; s != NULL && count < JOB_STREAMS;
	     s = s->next_dirty) {
		if (!stream_is_stuck(s) || stream_is_offline(s) || (!all && mono_diff_ns(now, s->files->probe_at) < 0))
			continue;
		*end = probe_make(s);
		if (*end == NULL)
			break;
		end = &(*end)->next;
		count++;
	}
	if (first != NULL)
		aside_begin(store, first, count);
}

/* Space is given up, or taken back; not beside a checkpoint. */
static void
space_begin(struct store *store, struct mono now)
{
	enum space_job what = space_turn(store, now);
	struct job *j = what == SPACE_NOTHING || checkpoint_runs(store) ? NULL : job_new(0);

	if (j == NULL)
		return;
	j->space = what;
	j->space_bytes = space_job_bytes(store, what);
	aside_begin(store, j, 1);
}

static void
early_jobs_begin(struct store *store)
{
	uint32_t count;
	struct job *first = early_jobs(store, &count);

	store->checkpoint->writes_early = first != NULL;
	if (first != NULL)
		aside_begin(store, first, count);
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

/* A few expiries in each of many blocks would cost a sync of every one, so more of them are gathered. */
static int64_t
write_age(const struct store *store)
{
	const struct store_commit *c = store->commit;
	bool only_expiries = c->expiry_bytes > 0 && c->expiry_bytes == c->loose_bytes &&
	    store->blocks->tail_bytes + store->blocks->large_heads == 0 && !store->catalogue_dirty &&
	    !store_has_files_to_delete(store);

	return (store->options.write_age_ns * (only_expiries ? EXPIRY_AGES : 1));
}

static bool
wants(const struct store *store, struct mono now)
{
	if (mono_diff_ns(now, store->checkpoint->retry_at) < 0)
		return (false);
	/* An erasure waits for the commits that share its segment, even empty or another owner's. */
	if (journal_wiping(store->journal) && store->commit->stuck_count == 0 &&
	    mono_diff_ns(now, store->checkpoint->begun_at) >= WIPE_MS * NS_PER_MS)
		return (true);
	if (!store_is_dirty(store))
		return (false);
	/* Its pass of compaction has begun, and may have emptied the write cache. */
	if (store->reclaim->pass.cut > store->cuts_begun)
		return (true);
	if (keep_waits(store) + store->commit->loose_bytes + store->blocks->large_heads >
	    store->options.write_cache || store->subjects->full || store->cut_wanted)
		return (true);
	if (journal_is_half_full(store) || store->checkpoint->created >= CREATED_MAX || burst_has_ended(store, now))
		return (true);
	/* Only a checkpoint frees the space of what was removed; any other one takes space. */
	if (store_is_full(store) && mono_diff_ns(now, store->checkpoint->begun_at) >= FULL_MS * NS_PER_MS &&
	    store_has_files_to_delete(store))
		return (true);
	return (mono_diff_ns(now, store->checkpoint->begun_at) >= write_age(store));
}

/* One with an erasure counts when the journal is wiped, too, which waits for what other owners need of it. */
uint64_t
store_cuts(const struct store *store)
{
	return (journal_wiped(store->journal) >= store->checkpoint->wipe ? store->checkpoint->cuts : store->checkpoint->cuts_wiped);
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

void
checkpoint_begin(struct store *store, struct mono now)
{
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
	space_begin(store, now);
	if (!checkpoint_runs(store) && store->commit->stuck_count > 0 &&
	    mono_diff_ns(now, store->checkpoint->probe_at) >= 0)
		probes_begin(store, now, false);
	spill_begin(store, now);
	if (store->blocks->early_wanted && !checkpoint_runs(store) && !wants(store, now) &&
	    store->checkpoint->early_closed != journal_ticket(store->writer))
		early_jobs_begin(store);
	if (!checkpoint_runs(store) && !wants(store, now))
		checkpoint_errand(store, store_sums_tidying(store, now));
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
	return (why.sys == ENOSPC || why.sys == EDQUOT ? RESULT_FULL : RESULT_ERROR);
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
		space_begin(store, mono_now());
		result = cut_wait(store, err);
		if (result == RESULT_OK && first_stuck(store) != NULL) {
			probes_begin(store, mono_now(), true);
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

void
checkpoint_free(struct store *store)
{
	struct job *j, *next;

	for (struct stream *s = store->all; s != NULL; s = s->next_all)
		s->job = NULL;
	jobs_free(store->checkpoint->jobs);
	for (j = store->checkpoint->waiting; j != NULL; j = next) {
		next = j->next;
		job_free(j);
	}
	store->checkpoint->jobs = NULL;
	store->checkpoint->waiting = NULL;
}
