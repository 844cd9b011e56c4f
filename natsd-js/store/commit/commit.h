/*
 * commit - how a change gets into the journal, and when it has to wait or is refused.
 */
#ifndef NATSD_JS_STORE_COMMIT_COMMIT_H
#define NATSD_JS_STORE_COMMIT_COMMIT_H

#include "natsd-js/store/commit/keep.h"
#include "natsd-js/store/commit/space.h"
#include "natsd-js/store/core/stream.h"

#define STATE_COPIES 2u	    /* a state file holds each record twice */
/* Journal segments kept free: for the commits before a checkpoint, and to record its completion. */
#define RESERVE_SEGMENTS 2u

struct store_mark {
	uint64_t life, position;
};

struct submit { /* a submitted commit that may still be in flight */
	size_t bytes;
	struct store_mark mark_before;
};

struct store_commit {
	struct submit submits[JOURNAL_STAGES]; /* indexed by journal_ticket() % JOURNAL_STAGES */
	/*
	 * Each commit records how far the outbox was filled, so that after a crash the next process
	 * knows which output belongs to committed changes.  `mark` is that position for the last
	 * submitted commit, and mark_next for the next one.
	 */
	struct store_mark mark, mark_next;
	/* The unsubmitted commit can be copied to shared memory, to survive a crash (carry.h).
	 * This is the outbox position that was saved with the latest copy. */
	struct store_mark mark_carried;
	size_t carried_bytes; /* bytes of the open commit already copied to shared memory */
	/* Bytes of busy streams' messages that the open commit writes straight to block files. */
	size_t bundle_bytes;
	/* The open commit should be submitted now: it writes enough of one stream's messages
	 * straight to a block file to be worth that file's sync. */
	bool bundle_is_full;
	bool mark_dirty; /* the outbox position is only in the journal; a checkpoint must save it */
	/* store_has_room() has returned true since the last commit was submitted.  Its caller
	 * relies on that, so until the next submit no change is made to wait for a checkpoint. */
	bool room_promised;
	bool sums_over; /* too many subject index entries are unwritten; changes have to wait */
	/* Approximate memory of the removals and key-value changes since the last checkpoint. */
	uint64_t loose_bytes;
	/* Approximate memory taken by the removals of messages whose TTL has expired since the last
	 * checkpoint.  Also included in loose_bytes. */
	uint64_t expiry_bytes;
	/* Why the journal cannot commit; holds the text that store_failure() returns. */
	struct err failure;
	bool journal_failing; /* the journal was failing when store_watch_journal last ran */
	unsigned journal_faults; /* journal_faults() when store_watch_journal last ran */
	struct space space;

	uint32_t stuck_count; /* streams whose files cannot be written (keep.h) */
	uint64_t stuck_bytes; /* bytes in the write cache of streams that cannot be written */
	/*
	 * Journal records of streams whose files cannot be written are copied to the folder kept/,
	 * so that the journal's space can be reused.  This is the last commit so copied, or
	 * KEEP_NONE.
	 */
	uint64_t keep_ticket;
	/* Counts of the streams whose files cannot be written, and of the journal bytes saved for
	 * them (keep.h).  All threads count in the first thread's store. */
	struct keep_totals totals;
};

/* Defined in commit.c. */
/* store_begin - reserves n bytes for a journal record, which store_end completes.  `data` marks a
 * message, which a full disk refuses sooner than removals and state.  NULL: *result says why. */
uint8_t *store_begin(struct stream *, size_t n, bool data, enum result *, struct err *);
void store_end(struct stream *, enum store_journal, size_t n);
/* store_count_expiry - counts the journal record just written, of n bytes, as an expiry by TTL. */
void store_count_expiry(struct store *, size_t n);
/* store_begin_delete - store_begin for the stream's deletion, which is allowed even if the stream
 * is offline or unwritable. */
enum result store_begin_delete(struct stream *, struct err *);
/* commit_close - completes the open commit just before it is submitted: adds the outbox position if
 * that has changed, notes the commit's size, and resets the per-commit counters. */
void commit_close(struct store *);
/* commit_cut - resets the counts of changes made since the last checkpoint, when a new checkpoint
 * captures those changes. */
void commit_cut(struct store *);
void store_watch_journal(struct store *); /* logs when the journal fails and recovers */

/* store_is_dirty - whether the journal has changes of this store that no checkpoint has taken. */
static inline bool
store_is_dirty(const struct store *store)
{
	return (store->dirty != NULL || store->catalogue_dirty || store->commit->mark_dirty ||
	    store->dead != NULL);
}

/* Defined in room.c. */
/*
 * stream_must_wait - whether the next change has to wait for a checkpoint.
 * store_slice_step - counts one step of a bulk removal; RESULT_AGAIN: its slice is over.
 * commit_waiting_bytes - the bytes that wait for a checkpoint, which decide when one is due.
 * commit_exceeds_reserved_space - whether the unwritten bytes exceed 1/part of the disk space reserved for
 *	them.
 */
#define SLICE_STEPS 4096u
size_t store_record_max(const struct store *); /* a larger message cannot go through the journal */
uint64_t commit_waiting_bytes(const struct store *);
bool commit_exceeds_reserved_space(const struct store *, unsigned part);
bool stream_must_wait(struct stream *);
enum result store_slice_step(struct store *, unsigned *steps, struct err *);

/* Defined in mark.c. */
/*
 * The mark is the outbox position that is committed with the store's changes.
 * mark_put - adds it to the open commit, if it has changed.
 * mark_write - writes it to its file, on the checkpoint thread.
 * mark_load - reads that file before the replay; the journal must reach at least *commit.
 */
#define MARK_BYTES 16u
#define MARK_ROOM (JOURNAL_RECORD_HEAD + MARK_BYTES + 8u)
void mark_put(struct store *);
/* mark_saved - sets whether the outbox position that the store records (struct store_mark) counts
 * as written to its file.  A checkpoint passes true when it begins, and false if its write fails,
 * so that the next one writes the position again. */
void mark_saved(struct store *, bool saved);
void mark_replay(struct store *, const struct journal_entry *);
int mark_write(const struct store *, struct store_mark, uint64_t commit, struct err *);
int mark_load(struct store *, uint64_t *commit, struct err *);
void commit_count_bundle(struct stream *, size_t bytes);

#endif
