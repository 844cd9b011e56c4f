/*
 * What is durable in the journal goes to the files of the streams; then the journal forgets it.
 *
 * A cut is a moment between two changes: for each stream that changed since the last one its bytes
 * that wait are set apart in a job.  When everything up to the cut is durable in the journal the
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

#include "natsd-js/store/store_priv.h"

#define RETRY_MS 200 /* after a checkpoint that failed */
#define WIPE_MS 20   /* between checkpoints while the journal waits to be wiped */
#define FULL_MS 200  /* and while the disk is full */
#define PROBES_SLOWER 16u /* what fails again and again after good probes is probed so much less often */
#define CREATED_MAX 256u /* new streams for one checkpoint: each needs a folder and files */
#define BURST_BYTES (1u << 20)
#define BURST_STREAMS 16u
#define QUIET_SHARE 20 /* of write_age_ns */
#define SUMS_FETCHED_MAX 4096u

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
	bool catalogue = store->catalogue_dirty || store->dead != NULL || store->cut_keeps ||
	    keep_ends(store);
	struct job *j;

	if (!catalogue && !store->mark_dirty)
		return (NULL);
	j = job_new(0);
	if (j == NULL || (catalogue && cut_catalogue(store, j) != 0)) {
		job_free(j);
		store->cut_failed = true;
		store->keep_ticket = KEEP_NONE;
		return (NULL);
	}
	j->store = store;
	j->with_mark = store->mark_dirty;
	j->mark = store->mark;
	store->catalogue_dirty = store->mark_dirty = false;
	return (j);
}

static void
cut_error(struct store *store, const struct err *err)
{
	space_failed(store, err);
	if (!store->cut_failed)
		store->cut_err = *err;
	store->cut_failed = true;
}

/* Which commit the cut is; asked before each submit, so that the writer still knows. */
void
checkpoint_note(struct store *store)
{
	if (!store->cutting || store->cut_aside || store->cut_known ||
	    store_done(store) < store->cut_ticket)
		return;
	store->cut_commit = journal_done_commit(store->writer, store->cut_ticket);
	store->cut_known = true;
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
	if (s->failures++ == 0)
		return;
	stream_fence(s, err);
	s->probe_at = mono_add_ms(now, PROBE_MS * (s->failures - 1 < PROBES_SLOWER ?
	    s->failures - 1 : PROBES_SLOWER));
	stream_stick(s);
}

static void
cut_begin(struct store *store, struct mono now)
{
	struct stream *list = store->dirty, *s;
	struct job *first = NULL, **end = &first;
	struct err err = { .sys = 0 };
	struct steps_held held = steps_hold();
	bool owes; /* the journal has something of stuck streams that is not kept */

	store_submit(store);
	journal_barrier(store->writer);
	store->cuts_begun++;
	store->cutting = true;
	store->sums_full = store->sums_over = store->cut_wanted = false;
	store->loose_bytes = 0;
	store->large_heads = 0;
	store->created = 0;
	store->cut_sent = store->cut_failed = store->cut_owes = false;
	store->cut_at = now;
	store->cut_ticket = journal_ticket(store->writer) - 1;
	store->cut_known = store->cut_ticket == 0; /* then nothing was written in this life */
	store->cut_commit = journal_synced(store->journal);
	checkpoint_note(store);
	store->dirty = NULL;
	while ((s = list) != NULL) {
		list = s->next_dirty;
		s->dirty = false;
		if (s->stuck) {
			stream_stick(s);
			store->cut_owes |= s->erasure_count > 0;
			continue;
		}
		*end = cut_stream(s, &err);
		if (*end != NULL) {
			end = &(*end)->next;
			continue;
		}
		cut_error(store, &err);
		stream_failed(s, &err, now);
	}
	owes = store->stuck_count > 0 && store->keep_ticket != store->cut_ticket;
	store->cut_keeps = owes && (store->erasing || journal_is_half_full(store));
	store->cut_holds = owes && !store->cut_keeps;
	if (store->cut_keeps)
		store->keep_ticket = store->cut_ticket;
	*end = cut_store(store);
	store->cut_list = first;
	steps_release(held);
}

/* ---- its end ---- */

/* The next batch of the state says where it is; until then it is not there. */
static void
contents_landed(struct block *b, const struct job_block *jb)
{
	b->contents_at = b->len;
	b->len += jb->contents_bytes;
	b->cut = b->synced = b->len;
	b->link = jb->link;
	block_hash_drop(b);
	b->changed = true;
	stream_touch(b->stream);
}

static void
block_landed(struct stream *s, struct job_block *jb)
{
	struct block *b = block_numbered(s, jb->number);

	if (b == NULL || jb->done) {
		s->store->tail_bytes -= jb->bytes.len;
		if (b == NULL)
			return;
		b->flight = NULL;
		b->synced = b->cut;
		b->is_new = false;
		extent_landed(b);
		if (jb->contents_bytes > 0 && b->tail.len == 0 && b->sealed)
			contents_landed(b, jb);
		return;
	}
	/* A file that failed is never written again: what is in it and in memory moves. */
	if (b->ghost)
		s->store->tail_bytes -= jb->bytes.len;
	b->broken = b->changed = true;
	b->kept = jb->bytes;
	jb->bytes = BUF_INIT(0);
	store_handles_drop(s->store, s->uid, b->number);
}

/* The room for them is still there. */
static void
erasures_again(struct stream *s, const struct job *j)
{
	for (uint32_t i = 0; i < j->erasure_count && s->erasure_count < s->erasure_room; i++)
		s->erasures[s->erasure_count++] = (struct erasure){
			.number = j->erasures[i].number, .at = j->erasures[i].at,
			.bytes = j->erasures[i].bytes, .link = j->erasures[i].link };
}

static void
stream_landed(struct store *store, struct job *j)
{
	struct stream *s = j->stream;

	if (s == NULL) {
		for (uint32_t i = 0; i < j->block_count; i++)
			store->tail_bytes -= j->blocks[i].bytes.len;
		return;
	}
	s->job = NULL;
	if (j->with_sums)
		stream_sums_landed(s, j, j->failed || j->sums_failed);
	stream_ids_landed(s, j);
	for (uint32_t i = 0; i < j->block_count; i++)
		block_landed(s, &j->blocks[i]);
	if (!j->failed) {
		s->has_folder = true;
		s->failures = 0;
		keep_done(s);
		s->point_commit = store->cut_commit;
		stream_unfence(s);
		compaction_landed(s);
		return;
	}
	/* What the state file holds is not known: it is written anew. */
	s->state_whole = s->resync = true;
	erasures_again(s, j);
	for (uint32_t i = 0; i < j->gone_count; i++)
		(void)stream_gone_add(s, j->gone[i].number, j->gone[i].keep);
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
		s->probe_at = mono_add_ms(mono_now(), PROBE_MS);
		return;
	}
	stream_unstick(s);
	store->cut_wanted = true;
}

static void
store_landed(struct store *store, struct job *j)
{
	struct dead_stream **at = &store->dead, *d;

	if (j->failed) {
		store->keep_ticket = KEEP_NONE;
		store->catalogue_dirty = true;
		store->mark_dirty |= j->with_mark;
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
cut_take(struct store *store)
{
	struct job *j = jobs_take(store->jobs), *next;

	for (; j != NULL; j = next) {
		next = j->next;
		store->cut_jobs--;
		if (j->space != SPACE_NOTHING)
			space_landed(store, j);
		else if (j->uid == 0)
			store_landed(store, j);
		else if (j->probe)
			probe_landed(store, j);
		else
			stream_landed(store, j);
		for (uint32_t i = 0; i < j->block_count; i++)
			store_spare_put(store, &j->blocks[i].bytes);
		job_free(j);
	}
}

/* Everything of the cut's ticket is synced: with an interval that is more than done. */
static bool
cut_is_durable(struct store *store)
{
	if (store_done(store) < store->cut_ticket)
		return (false);
	checkpoint_note(store);
	if (journal_synced(store->journal) >= store->cut_commit)
		return (true);
	if (store->options.journal.policy == JOURNAL_INTERVAL)
		journal_want_mark(store->journal);
	return (false);
}

static void
cut_send(struct store *store)
{
	struct job *j;

	for (j = store->cut_list; j != NULL; j = j->next) {
		store->cut_jobs++;
		j->keep_upto = store->cut_commit;
		if (j->uid != 0)
			state_seal(j, store->cut_commit);
		if (j->sums_whole)
			j->sums_point.commit = store->cut_commit;
	}
	if (store->cut_list != NULL)
		jobs_put(store->jobs, store->cut_list);
	store->cut_list = NULL;
	store->cut_sent = true;
	if (!store->options.thread)
		jobs_run(store->jobs);
}

static void
cut_end(struct store *store, struct mono now)
{
	store->cutting = false;
	if (store->cut_aside) {
		store->cut_aside = false;
		return;
	}
	store_sums_renew(store);
	store_sums_trim(store);
	if (store->cut_failed) {
		store->retry_at = mono_add_ms(now, RETRY_MS);
		store->cut_wanted = true;
		return;
	}
	store->retry_at = now;
	if (!store->cut_owes)
		store->cuts = store->cuts_begun;
	if (store->sums != NULL)
		sums_good(store->sums);
	if (store->cut_holds)
		return;
	journal_release(store->writer, store->cut_commit);
	if (store->erasing) {
		if (store_cuts(store) == store->cuts)
			store->cuts_wiped = store->cuts - 1;
		store->wipe = journal_wipe(store->journal);
	}
	store->erasing = false;
	/* Whoever waits for room writes nothing that could say what is released. */
	if (journal_free_segments(store->journal) < store->options.journal.segments / 2)
		journal_want_mark(store->journal);
	if (!store->options.thread)
		(void)store_run(store);
}

static void
cut_go_on(struct store *store, struct mono now)
{
	if (!store->cut_sent && cut_is_durable(store))
		cut_send(store);
	if (store->cut_sent)
		cut_take(store);
	if (store->cut_sent && store->cut_jobs == 0)
		cut_end(store, now);
}

/* ---- what is no checkpoint, but done by the same thread ---- */

static void
aside_begin(struct store *store, struct job *first, uint32_t count)
{
	store->cutting = store->cut_sent = store->cut_aside = true;
	store->cut_jobs = count;
	jobs_put(store->jobs, first);
	if (!store->options.thread)
		jobs_run(store->jobs);
}

static struct job *
probe_make(struct stream *s)
{
	struct job *j = job_new(s->uid);

	if (j == NULL)
		return (NULL);
	j->probe = true;
	j->probe_bytes = s->stuck_bytes;
	j->make_folder = !s->has_folder;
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

	store->probe_at = mono_add_ms(now, PROBE_MS / 4);
	for (struct stream *s = store->dirty; s != NULL && count < JOB_STREAMS;
	     s = s->next_dirty) {
		if (!s->stuck || s->offline || (!all && mono_diff_ns(now, s->probe_at) < 0))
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
	struct job *j = what == SPACE_NOTHING || store->cutting ? NULL : job_new(0);

	if (j == NULL)
		return;
	j->space = (int)what;
	j->space_bytes = space_job_bytes(store, what);
	aside_begin(store, j, 1);
}

/* ---- the API ---- */

bool
store_has_files_to_delete(const struct store *store)
{
	for (const struct stream *s = store->dirty; s != NULL; s = s->next_dirty)
		if (s->gone_count > 0)
			return (true);
	return (store->dead != NULL);
}

/* What a burst has left is written in the pause behind it, not beside the next requests. */
static bool
burst_has_ended(const struct store *store, struct mono now)
{
	return ((keep_waits(store) + store->loose_bytes >= BURST_BYTES ||
	    store->created >= BURST_STREAMS) && store->quiet_ticket == journal_ticket(store->writer) &&
	    mono_diff_ns(now, store->quiet_since) >= store->options.write_age_ns / QUIET_SHARE);
}

static bool
wants(const struct store *store, struct mono now)
{
	if (mono_diff_ns(now, store->retry_at) < 0)
		return (false);
	/* An erasure waits for the commits that share its segment, even empty or another owner's. */
	if (journal_wiping(store->journal) && store->stuck_count == 0 &&
	    mono_diff_ns(now, store->cut_at) >= WIPE_MS * NS_PER_MS)
		return (true);
	if (!store_is_dirty(store))
		return (false);
	/* Its pass of compaction has begun, and may have emptied the write cache. */
	if (store->compaction.cut > store->cuts_begun)
		return (true);
	if (keep_waits(store) + store->loose_bytes + store->large_heads >
	    store->options.write_cache || store->sums_full || store->cut_wanted)
		return (true);
	if (journal_is_half_full(store) || store->created >= CREATED_MAX || burst_has_ended(store, now))
		return (true);
	/* Only a checkpoint frees the space of what was removed; any other one takes space. */
	if (store_is_full(store) && mono_diff_ns(now, store->cut_at) >= FULL_MS * NS_PER_MS &&
	    store_has_files_to_delete(store))
		return (true);
	return (mono_diff_ns(now, store->cut_at) >= store->options.write_age_ns);
}

/* One with an erasure counts when the journal is wiped, too, which waits for what other owners need of it. */
uint64_t
store_cuts(const struct store *store)
{
	return (journal_wiped(store->journal) >= store->wipe ? store->cuts : store->cuts_wiped);
}

bool
store_creations_wait(const struct store *store)
{
	return (store->cutting && store->created >= CREATED_MAX);
}

bool
store_wants_checkpoint(const struct store *store)
{
	return (!store->cutting && wants(store, mono_now()));
}

bool
store_has_slices(const struct store *store)
{
	return (store->recounting && store->recount_advanced);
}

void
store_tend(struct store *store, struct mono now)
{
	if (store->quiet_ticket != journal_ticket(store->writer)) {
		store->quiet_ticket = journal_ticket(store->writer);
		store->quiet_since = now;
	}
	if (store->cutting)
		cut_go_on(store, now);
	store_watch_journal(store);
	if (store->sums_fetched > SUMS_FETCHED_MAX)
		store_sums_trim(store);
	store_sums_tend(store);
	discard_more(&store->discarded);
	store_ids_spill(store, store->options.id_cache);
	pages_tend(store, now);
	store_known_trim(store);
	store_spares_trim(store, now);
	store_sums_catch_up(store);
	/* A checkpoint that is due needs the slice first: other streams wait for it. */
	store->recount_advanced = false;
	if (store->recounting && (store->cutting || !wants(store, now) ||
	    journal_error(store->journal, NULL)))
		recount_tend(store);
	later_turn(store);
	store_care(store, now);
	space_begin(store, now);
	if (!store->cutting && store->stuck_count > 0 && mono_diff_ns(now, store->probe_at) >= 0)
		probes_begin(store, now, false);
	if (store->cutting)
		cut_go_on(store, now);
}

void
store_turn(struct store *store, struct mono now)
{
	store_tend(store, now);
	if (!store->cutting && wants(store, now) && !journal_error(store->journal, NULL) &&
	    compaction_stage(store) && store_ids_stage(store) && store_sums_stage(store)) {
		cut_begin(store, now);
		cut_go_on(store, now);
	}
}

/* Until the one on its way has ended. */
static enum store_result
cut_wait(struct store *store, struct err *err)
{
	enum store_result result;

	while (store->cutting) {
		if (!store->cut_sent) {
			result = store_wait(store, err);
			if (result != STORE_OK)
				return (result);
		}
		cut_go_on(store, mono_now());
		if (store->cutting)
			store_sleep(store);
	}
	return (STORE_OK);
}

/* Why one is left; NULL: none is. */
static const struct stream *
first_stuck(const struct store *store)
{
	const struct stream *s = store->dirty;

	while (s != NULL && (!s->stuck || s->offline))
		s = s->next_dirty;
	return (s);
}

static enum store_result
is_left(const struct store *store, struct err *err)
{
	const struct stream *s = first_stuck(store);
	struct err why = store->cut_err;

	if (s != NULL) {
		err_set(&why, "%s", s->fence);
		why.sys = s->fence_sys;
	}
	if (err != NULL)
		*err = why;
	return (why.sys == ENOSPC || why.sys == EDQUOT ? STORE_FULL : STORE_ERROR);
}

static enum store_result
checkpoint(struct store *store, struct err *err)
{
	enum store_result result = cut_wait(store, err);

	/* What failed was wanted before: the second and third try go to other files. */
	for (unsigned i = 0; i < 3 && result == STORE_OK; i++) {
		space_begin(store, mono_now());
		result = cut_wait(store, err);
		if (result == STORE_OK && first_stuck(store) != NULL) {
			probes_begin(store, mono_now(), true);
			result = cut_wait(store, err);
		}
		if (result == STORE_OK) {
			cut_begin(store, mono_now());
			result = cut_wait(store, err);
		}
		if (!store->cut_failed && first_stuck(store) == NULL)
			return (result);
	}
	return (result != STORE_OK ? result : is_left(store, err));
}

enum store_result
store_checkpoint(struct store *store, struct err *err)
{
	struct steps_held held = steps_hold();
	enum store_result result = checkpoint(store, err);

	steps_release(held);
	return (result);
}

void
checkpoint_free(struct store *store)
{
	struct job *j, *next;

	for (struct stream *s = store->all; s != NULL; s = s->next_all)
		s->job = NULL;
	jobs_free(store->jobs);
	for (j = store->cut_list; j != NULL; j = next) {
		next = j->next;
		job_free(j);
	}
	store->jobs = NULL;
	store->cut_list = NULL;
}
