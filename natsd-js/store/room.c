/*
 * Back-pressure: whether the store can take more changes before the next submit.
 *
 * The size of a commit is the only hard limit.  The limits on memory and on journal segments are
 * soft: once store_has_room() has said yes, they refuse nothing until the next submit.
 */
#include "config.h"

#include "natsd-js/store/store_priv.h"

#define RESERVE_SEGMENTS 2u /* for the commits before a checkpoint, and to record its release */
#define BEHIND_LEAST (1u << 20) /* fewer unwritten bytes are never waited for */
#define SUM_BYTES 128u		/* memory of one subject's sum, roughly */
#define SUMS_BEHIND_LEAST 512u
#define SUMS_BEHIND_MOST 131072u /* setting more apart would hold up the owner */
#define SLICE_REMOVALS_ROOM 64u /* for which the slack has room */
#define SLICE_REMOVALS_LEAST 8u /* however few steps are left */

/* Twice the write cache is unwritten, and a checkpoint can be expected to succeed. */
static bool
is_behind(const struct store *store)
{
	uint64_t waits = keep_waits(store) + store->loose_bytes;

	return (!store->cut_failed && waits > BEHIND_LEAST &&
	    waits / 2 > store->options.write_cache);
}

/* Sums that the index lacks may take a quarter of the subject cache; more while it fails. */
static bool
sums_reach(struct stream *s, unsigned quarters)
{
	size_t most = s->store->options.subject_cache / 4 / SUM_BYTES;
	size_t unwritten = s->subjects.dirty + s->staged_count;

	if (most < SUMS_BEHIND_LEAST)
		most = SUMS_BEHIND_LEAST;
	if (most > SUMS_BEHIND_MOST)
		most = SUMS_BEHIND_MOST;
	if (s->store->sums == NULL || unwritten < most / 2)
		return (false);
	s->store->sums_full = true;
	return (!s->store->cut_failed && !s->store->sums_failing && unwritten >= most / 4 * quarters);
}

bool
stream_sums_wait(struct stream *s)
{
	return (sums_reach(s, 4));
}

bool
stream_should_pause(struct stream *s)
{
	return (sums_reach(s, 3) && (s->store->cutting || store_is_dirty(s->store)) &&
	    !journal_error(s->store->journal, NULL));
}

bool
stream_must_wait(struct stream *s)
{
	struct store *store = s->store;
	bool sums = stream_sums_wait(s);

	if (store->room_promised) {
		store->sums_over |= sums;
		return (false);
	}
	return (sums || is_behind(store) ||
	    journal_free_segments(store->journal) < RESERVE_SEGMENTS);
}

static size_t
slack(const struct store *store)
{
	size_t quarter = store->options.journal.segment_bytes / 4;

	return ((quarter < STORE_SLACK_BYTES ? quarter : STORE_SLACK_BYTES) + MARK_ROOM);
}

size_t
store_commit_max(const struct store *store)
{
	return (journal_room_max(store->journal) - slack(store));
}

/* The most segments that the commits in flight and this one can begin, beyond the first. */
static uint64_t
segments_needed(const struct store *store, size_t bytes)
{
	uint64_t ticket = journal_ticket(store->writer), flying = 0;

	for (uint64_t t = journal_done(store->writer) + 1; t < ticket; t++)
		flying += store->submits[t % JOURNAL_STAGES].bytes;
	if (flying == 0)
		return (0);
	flying += journal_staged(store->writer) + bytes + slack(store);
	return (2 * flying / store->options.journal.segment_bytes);
}

/* A record too large for the journal needs its stream's folder, which a checkpoint makes. */
static bool
folders_are_made(struct store *store)
{
	for (const struct stream *s = store->all; s != NULL; s = s->next_all)
		if (!s->has_folder && !s->hidden && stream_fenced(s) == NULL) {
			store->cut_wanted = true;
			return (false);
		}
	return (true);
}

/* Only one large piece of work makes a commit outgrow an ordinary segment. */
static bool
fills_segment(struct store *store, size_t bytes)
{
	size_t segment = store->options.journal.segment_bytes;

	return (journal_staged(store->writer) + (bytes > segment / 2 ? 0 : bytes) + slack(store) >
	    segment);
}

static bool
has_room(struct store *store, size_t bytes)
{
	size_t staged = bytes > store_commit_max(store) ? 0 : bytes;

	if (journal_room(store->writer) < staged + slack(store) || fills_segment(store, bytes) ||
	    is_behind(store) || (store->sums_over && store_is_dirty(store)))
		return (false);
	if (journal_free_segments(store->journal) <
	    RESERVE_SEGMENTS + segments_needed(store, staged))
		return (false);
	if (bytes > store->options.large_bytes && large_waits(store, bytes))
		return (false);
	return (bytes + slack(store) <= store->options.journal.segment_bytes / 2 ||
	    folders_are_made(store));
}

bool
store_has_room(struct store *store, size_t bytes)
{
	/* A failed journal refuses every change at once: there is nothing to wait for. */
	if (journal_error(store->journal, NULL))
		return (true);
	if (!has_room(store, bytes))
		return (false);
	store->room_promised = true;
	return (true);
}

enum store_result
stream_can_take(struct stream *s, size_t bytes, size_t ids, struct err *err)
{
	const struct store *store = s->store;
	uint64_t space;

	/* It may need a segment of its own, and then as much in blocks. */
	if (bytes > store->options.journal.segment_bytes / 2 &&
	    disk_space(store->disk, store->top, &space) == 0 &&
	    space < 2 * (uint64_t)(bytes + store->options.journal.segment_bytes)) {
		err_set(err, "the disk is full");
		return (STORE_FULL);
	}
	return (ids == 0 ? STORE_OK : stream_ids_admit(s, err));
}

enum store_result
store_slice_step(struct store *store, unsigned *steps, struct err *err)
{
	if (++*steps <= SLICE_REMOVALS_LEAST)
		return (STORE_OK);
	if (!steps_spent() &&
	    (*steps <= SLICE_REMOVALS_ROOM || (*steps <= SLICE_STEPS && has_room(store, 0))))
		return (STORE_OK);
	err_set(err, "more is left to remove");
	return (STORE_BUSY);
}
