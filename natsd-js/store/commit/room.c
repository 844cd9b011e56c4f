/*
 * Back-pressure: whether the store can take more changes before the next submit.
 *
 * The size of a commit is the only hard limit.  The limits on memory and on journal segments are
 * soft: once store_has_room() has said yes, they refuse nothing until the next submit.
 */
#include "config.h"

#include <sys/param.h>

#include "natsd-js/store/block/large.h"
#include "natsd-js/store/commit/commit.h"
#include "natsd-js/store/commit/keep.h"
#include "natsd-js/store/subject/stream_sums.h"

/* Up to this many unwritten bytes, even a tiny write cache makes no writer wait. */
#define BEHIND_LEAST (1u << 20)
/* After this many removals in one slice, each further one first checks that the open commit has
 * room. */
#define SLICE_REMOVALS_ROOM 64u
#define SLICE_REMOVALS_LEAST 8u /* removals that a slice makes even if its steps are used up */

/* The bytes that wait for a checkpoint.  Payloads written straight to their blocks count too, since
 * a restart reads them into memory. */
uint64_t
commit_waiting_bytes(const struct store *store)
{
	return (keep_waits(store) + store->commit->loose_bytes + store->blocks->large_bytes_since_cut);
}

bool
commit_exceeds_reserved_space(const struct store *store, unsigned part)
{
	return (keep_waits(store) + STATE_COPIES * store->commit->loose_bytes + space_replay_bytes(store) >
	    space_cache_bytes(store) / part);
}

/* Whether writers must wait for a checkpoint: the unwritten bytes exceed twice the write cache, or
 * the disk space reserved for them.  Nobody waits while checkpoints fail.  If some stream's files
 * cannot be written (keep.h), no checkpoint can clear its bytes.  Then only the write cache limit
 * applies, and none on a full disk, which refuses new messages anyway. */
static bool
is_behind(const struct store *store)
{
	uint64_t waits = commit_waiting_bytes(store);
	bool has_stuck = store->commit->stuck_count > 0;

	if (store->cut_failed || (has_stuck && store_is_full(store)))
		return (false);
	return ((waits > BEHIND_LEAST && waits / 2 > store->options.write_cache) ||
	    (!has_stuck && commit_exceeds_reserved_space(store, 1)));
}

/*
 * Whether changes must wait because fewer than `needed` journal segments are free.  Never true on a
 * completely full disk: a checkpoint may be unable to free a segment there, and the removals that
 * would make space must not wait for ever.
 */
static bool
lacks_segments(const struct store *store, uint64_t needed)
{
	return (journal_free_segments(store->journal) < needed && store_level(store) != LEVEL_EXHAUSTED);
}

bool
stream_must_wait(struct stream *s)
{
	struct store *store = s->store;
	bool sums = stream_sums_wait(s);

	if (store->commit->room_promised) {
		store->commit->sums_over |= sums;
		return (false);
	}
	return (sums || is_behind(store) || lacks_segments(store, RESERVE_SEGMENTS));
}

/* The size limit of a normal commit, in bytes.  It may exceed a small journal segment, since a
 * larger commit gets a file of its own. */
static size_t
ordinary_commit(const struct store *store)
{
	const struct journal_options *o = &store->options.journal;

	return (MAX(o->segment_bytes, MIN(o->commit_bytes, 4 * STORE_SLACK_BYTES)));
}

size_t
store_record_max(const struct store *store)
{
	return (ordinary_commit(store) / 2);
}

static size_t
slack(const struct store *store)
{
	return (MIN(ordinary_commit(store) / 4, STORE_SLACK_BYTES) + MARK_ROOM);
}

/* Bytes to leave free in a journal segment when admitting a request to a commit, for records that
 * the request writes beyond its announced size. */
static size_t
segment_slack(const struct store *store)
{
	return (MIN(store->options.journal.segment_bytes / 4, STORE_SLACK_BYTES) + MARK_ROOM);
}

size_t
store_commit_max(const struct store *store)
{
	return (journal_room_max(store->journal) - slack(store));
}

static uint64_t
flying_bytes(const struct store *store)
{
	uint64_t ticket = journal_ticket(store->writer), bytes = 0;

	for (uint64_t t = journal_done(store->writer) + 1; t < ticket; t++)
		bytes += store->commit->submits[t % JOURNAL_STAGES].bytes;
	return (bytes);
}

/*
 * An upper bound on the extra journal segments that the commits in flight and the open one need.
 * If several threads fill the open commit, its size cannot be read safely, and is taken as half a
 * segment.
 */
static uint64_t
segments_needed(const struct store *store, size_t bytes)
{
	bool is_shared = store->options.journal.joint && store->shared->count > 1;
	uint64_t flying = is_shared ? 0 : flying_bytes(store), segment = store->options.journal.segment_bytes;

	for (unsigned i = 0; is_shared && i < store->shared->count; i++)
		flying += flying_bytes(store->shared->owners[i]);
	if (flying == 0)
		return (0);
	flying += is_shared ? segment / 2 : journal_staged(store->writer) + bytes + segment_slack(store);
	return (2 * flying / segment);
}

/* Whether all writable streams have their folders; if not, asks for a checkpoint, which makes them.
 * A message too large for the journal is written straight into its stream's folder. */
static bool
folders_are_made(struct store *store)
{
	for (const struct stream *s = store->all; s != NULL; s = s->next_all)
		if (!stream_has_folder(s) && !s->hidden && stream_fenced(s) == NULL) {
			(void)store_cut_soon(store);
			return (false);
		}
	return (true);
}

/*
 * Whether `bytes` more would make the open commit larger than a journal segment.  A request of over
 * half a segment is not counted, since it might never fit.  Messages written straight to block
 * files are counted, since they go into the journal if that write fails.
 */
static bool
fills_segment(struct store *store, size_t bytes)
{
	size_t segment = store->options.journal.segment_bytes;

	return (journal_staged(store->writer) + store->commit->bundle_bytes + (bytes > segment / 2 ? 0 : bytes) +
	    segment_slack(store) > segment);
}

static bool
has_room(struct store *store, size_t bytes)
{
	size_t staged = bytes > store_commit_max(store) ? 0 : bytes;
	uint64_t needed;

	if (journal_room(store->writer) < staged + slack(store) || fills_segment(store, bytes) ||
	    is_behind(store) || (store->commit->sums_over && store_is_dirty(store)))
		return (false);
	/* Compute the need before reading the number of free segments.  In the other order, a
	 * commit that takes a segment and ends in between would be missing from both numbers. */
	needed = RESERVE_SEGMENTS + segments_needed(store, staged);
	if (lacks_segments(store, needed))
		return (false);
	if (bytes > store->options.large_bytes && large_waits(store))
		return (false);
	return (bytes + slack(store) <= store_record_max(store) || folders_are_made(store));
}

bool
store_has_room(struct store *store, size_t bytes)
{
	/* A failed journal refuses every change at once: there is nothing to wait for. */
	if (journal_error(store->journal, NULL))
		return (true);
	if (!has_room(store, bytes))
		return (false);
	store->commit->room_promised = true;
	return (true);
}

enum result
store_slice_step(struct store *store, unsigned *steps, struct err *err)
{
	if (++*steps <= SLICE_REMOVALS_LEAST)
		return (RESULT_OK);
	if (!steps_spent() &&
	    (*steps <= SLICE_REMOVALS_ROOM || (*steps <= SLICE_STEPS && has_room(store, 0))))
		return (RESULT_OK);
	err_set(err, "more is left to remove");
	return (RESULT_AGAIN);
}
