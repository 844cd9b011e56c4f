/*
 * commit - how a change gets into the journal, and when it has to wait or is refused.
 */
#ifndef NATSD_JS_STORE_COMMIT_COMMIT_H
#define NATSD_JS_STORE_COMMIT_COMMIT_H

#include "natsd-js/store/commit/keep.h"
#include "natsd-js/store/commit/space.h"
#include "natsd-js/store/core/stream.h"

#define STATE_COPIES 2u	    /* of each change in a state file */
#define RESERVE_SEGMENTS 2u /* of the journal: for the commits before a checkpoint, and to record its release */

struct store_mark {
	uint64_t life, position;
};

struct submit { /* one that may still be in flight */
	size_t bytes;
	struct store_mark mark_before;
};

struct store_commit {
	struct submit submits[JOURNAL_STAGES]; /* by ticket */
	struct store_mark mark, mark_next;     /* submitted last; for the next submit */
	struct store_mark mark_carried;	       /* of the open commit's copy (carry.h) ... */
	size_t carried_bytes;		       /* ... which has so many of this owner's staged bytes */
	size_t bundle_bytes;		       /* that the open commit writes to blocks in bundles (block/large.h) */
	bool bundle_is_full;		       /* one stream has enough there for a sync */
	bool mark_dirty;		       /* only the journal has it */
	bool room_promised;		       /* store_has_room said yes since the last submit */
	bool sums_over;			       /* So many sums are dirty that changes wait for a checkpoint. */
	uint64_t loose_bytes; /* roughly, the memory of removals and small state since the last cut */
	uint64_t expiry_bytes; /* the part of them that is of expired messages */
	struct err failure;   /* what store_failure returns */
	bool journal_failing; /* as it was last reported */
	unsigned journal_faults; /* likewise */
	struct space space;

	uint32_t stuck_count; /* its streams that are stuck (keep.h) */
	uint64_t stuck_bytes; /* that wait for their files */
	uint64_t keep_ticket; /* all their records up to this one are copied; KEEP_NONE */
	struct keep_totals totals; /* Only those of the first owner are used. */
};

/* commit.c */
/* store_begin - room in the journal for n bytes; `data`: messages, which leave a reserve to
 * removals and state.  NULL: *result says why. */
uint8_t *store_begin(struct stream *, size_t n, bool data, enum result *, struct err *);
void store_end(struct stream *, enum store_journal, size_t n);
void store_count_expiry(struct store *, size_t n); /* The record just ended removes messages by their TTL. */
/* store_begin_delete - the same for the deletion of the stream, which no state of it refuses. */
enum result store_begin_delete(struct stream *, struct err *);
void commit_close(struct store *); /* The open commit is about to be submitted. */
void commit_cut(struct store *);   /* A checkpoint takes all changes so far. */
void store_watch_journal(struct store *); /* reports when it fails, and when it recovers */

/* store_is_dirty - something of this owner is in the journal alone. */
static inline bool
store_is_dirty(const struct store *store)
{
	return (store->dirty != NULL || store->catalogue_dirty || store->commit->mark_dirty ||
	    store->dead != NULL);
}

/* room.c */
/* stream_must_wait - a soft limit refuses the next change.
 * store_slice_step - counts one step of a bulk removal; RESULT_AGAIN: its slice is over.
 * commit_waiting_bytes - what the next checkpoint has to write, by which it is due.
 * commit_exceeds_cover - that is more than one such part of what the reserve covers. */
#define SLICE_STEPS 4096u
size_t store_record_max(const struct store *); /* a larger message cannot go through the journal */
uint64_t commit_waiting_bytes(const struct store *);
bool commit_exceeds_cover(const struct store *, unsigned part);
bool stream_must_wait(struct stream *);
enum result store_slice_step(struct store *, unsigned *steps, struct err *);

/* mark.c */
/* mark_put - into the journal, if it has changed.  mark_write - the file, on the thread of the jobs.
 * mark_load - before the journal is read; *commit is one that the journal must have reached. */
#define MARK_BYTES 16u
#define MARK_ROOM (JOURNAL_RECORD_HEAD + MARK_BYTES + 8u)
void mark_put(struct store *);
void mark_saved(struct store *, bool saved); /* A checkpoint has taken the mark, or has failed to write it. */
void mark_replay(struct store *, const struct journal_entry *);
int mark_write(const struct store *, struct store_mark, uint64_t commit, struct err *);
int mark_load(struct store *, uint64_t *commit, struct err *);
void commit_count_bundle(struct stream *, size_t bytes);

#endif
