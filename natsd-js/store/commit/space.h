/*
 * space - measures the disk for the rule in common/disk/space_level.h, and keeps the reserve at its size.
 *
 * The store's first owner (thread) measures the free space every SPACE_MS, and sooner when new messages may have used it up.
 * The other owners only publish how much they have yet to write.
 *
 * The reserve (common/reserve/reserve.h) lets checkpoints go on after another program has taken all free space.  It has two parts.
 * One is for removals: a few journal segments, and a copy of the largest block and state file.  The other *covers* the write cache:
 * changes wait while more bytes wait for their files than it could take, so it grows with the traffic and shrinks at rest.  While
 * the reserve is in use the disk counts as having no free space, which also makes a quota a full disk.
 *
 * A store in memory has no reserve.
 */
#ifndef NATSD_JS_STORE_COMMIT_SPACE_H
#define NATSD_JS_STORE_COMMIT_SPACE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"
#include "common/base/mono.h"
#include "common/disk/space_level.h"

struct store;
struct stream;

#define SPACE_MS 50

struct space {
	/* Each owner of streams keeps these for itself.  Sizes are in bytes. */
	uint64_t appended;	  /* size of all the messages that this owner has accepted */
	_Atomic uint64_t intake;  /* `appended` as of the owner's last turn, for other threads */
	_Atomic uint64_t waits;	  /* accepted changes that are not in the streams' files yet */
	_Atomic uint64_t pending; /* what a restart would have to write, and so what the reserve must cover */
	_Atomic bool is_settled;  /* the smallest reserve covers `pending`; false before the first turn */
	uint64_t large_in_cut;	  /* messages written straight to blocks, whose checkpoint has begun but not succeeded */
	_Atomic uint64_t heap;	  /* memory of the owner's subject tables and consumer state */
	_Atomic uint64_t block;	  /* size of the largest block file that compaction may copy */
	_Atomic uint64_t state;	  /* size of the largest state file */
	_Atomic uint64_t copies_due; /* size of the files that the next checkpoint writes in place of others */
	_Atomic uint64_t copies;     /* the same of the checkpoint that is being written; 0 at other times */
	_Atomic uint32_t streams;
	_Atomic uint64_t freeing_cut; /* the checkpoint that will delete the files of the last removal; 0: it has ended */
	_Atomic bool is_in_cut;	      /* a checkpoint was running when `waits` was set, or has begun since */

	/* These describe the whole store, and are used only in its first owner. */
	_Atomic enum space_level level;
	_Atomic uint64_t margin;      /* the free space below which new messages are refused */
	_Atomic uint64_t shortfall;   /* how much more free space new messages needed at the last measurement */
	_Atomic bool met_cut;	      /* any owner's checkpoint was running at the last measurement, or has begun since */
	_Atomic bool is_newly_full;   /* the last measurement found the disk full, and came before newly_full_until */
	struct mono newly_full_until;
	_Atomic uint64_t cache_bytes; /* the most `pending` that the reserve covers, for each owner */
	_Atomic uint64_t freed;	      /* size of recent removals that have not yet made publishes wait for their space */
	struct mono clearing_until;   /* until when publishes on a full disk wait for that space; 0: they do not */
	bool has_cleared;	      /* the disk has had room since clearing_until was set */
	struct mono look_at;	      /* when the free space is next measured */
	uint64_t look_beyond;	      /* it is measured sooner if the sum of all `intake` passes this */
	uint64_t cover;		      /* the wanted size of the reserve's part for unwritten changes */
	uint64_t peak;		      /* the largest `pending` of any owner since review_at was set */
	struct mono review_at;	      /* when the reserve and the journal may next shrink */
	struct mono drain_at, resize_at; /* when emptying or resizing the reserve is retried after a failure */
	uint64_t reserve_seen;		 /* the reserve's size in the last turn */
	_Atomic uint64_t reserve_wanted;
	_Atomic bool was_refused; /* the last attempt to enlarge the reserve failed for lack of space */
};

/*
 * space_turn - call it in each turn of each owner.  true: the reserve should be emptied, and space_drained called afterwards.
 * space_upkeep - resizes the reserve.  The journal's thread calls it with the first owner, so that it waits for no checkpoint.
 * space_allows - whether a copy of so many bytes fits beside the unwritten changes.  `frees`: the copy replaces a larger file,
 *	and may use the reserve.
 * space_allows_compaction - likewise for a compacted block.  The reserve is sized for one such copy, so while another owner copies, this
 *	one must fit into the free space beside that.
 * space_other_copies - the size of the copies that the other owners' checkpoints are writing or about to write.
 * space_takes_large - whether a large message fits into its block file.  Otherwise it would go to the journal, and fill that too.
 * space_cache_bytes - the most bytes of this owner's changes that may await a checkpoint.
 * space_replay_bytes - the size of the messages that went straight to their blocks, and that no finished checkpoint includes.
 *	A restart copies them to new files, so they need the reserve like unwritten ones.
 * space_count_files - notes a stream's largest block and its state file, after loading and at each checkpoint.
 * space_count_states - sets the size of the largest state file, which may have shrunk.
 * space_count_copy - the next checkpoint writes so many bytes to a new file, and then removes at least as many.
 * space_cut_writes - a checkpoint starts to write its files (true), or has stopped, with any result (false).
 * space_refuses - true, with the reason, if the disk is too full for new messages.
 */
bool space_turn(struct store *, struct mono now);
bool space_awaits_cut(const struct store *); /* messages wait for this owner's next checkpoint */
void space_cut_begins(struct store *); /* a checkpoint begins */
void space_cut_writes(struct store *, bool writes);
void space_cut_ended(struct store *);  /* a checkpoint has succeeded */
void space_drained(struct store *, bool is_empty);
void space_upkeep(void *first);
bool space_allows(const struct store *, uint64_t bytes, bool frees);
bool space_allows_compaction(const struct store *, uint64_t bytes);
uint64_t space_other_copies(const struct store *);
bool space_takes_large(const struct store *, uint64_t bytes, bool promised, struct err *);
uint64_t space_cache_bytes(const struct store *);
uint64_t space_replay_bytes(const struct store *);
void space_count_message(struct store *, uint64_t bytes);
void space_count_files(const struct stream *, uint64_t state_bytes);
void space_count_states(struct store *, uint64_t largest_bytes);
void space_count_copy(struct store *, uint64_t bytes);
void space_count_heap(struct store *, uint64_t bytes);
bool space_refuses(const struct store *, struct err *);

/* sizes.c: what follows from the options alone. */
/*
 * sizes_cover_most - the largest size of the reserve's part for unwritten changes.
 * sizes_covered - how many bytes of changes a part of size `cover` can take, since their journal commit needs room too.
 * sizes_removals - the reserve's part for removals, with a copy of that size.
 * sizes_margin - the free space that messages leave for compaction and for the journal's smallest segments.
 * sizes_overhead - all that a store may take beside its streams.
 */
uint64_t sizes_cover_most(const struct store *);
uint64_t sizes_covered(const struct store *, uint64_t cover);
uint64_t sizes_removals(const struct store *, uint64_t copy);
uint64_t sizes_margin(const struct store *);
uint64_t sizes_overhead(const struct store *);

#endif
