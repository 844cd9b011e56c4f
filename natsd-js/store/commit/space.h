/*
 * space - measures the disk for the rule in common/disk/space_level.h, and keeps the reserve at its size.
 *
 * The first owner looks every SPACE_MS, and sooner when new messages may have used up the free space.  The others say what waits
 * for their files.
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
	/* Each owner has these. */
	uint64_t appended;	 /* bytes of all the messages that it has taken */
	_Atomic uint64_t intake; /* the same, as of its last turn */
	_Atomic uint64_t waits;	 /* So many bytes wait for their files. */
	_Atomic uint64_t heap;	 /* Its subjects and small state hold so much memory. */
	_Atomic uint64_t block;	 /* bytes of its largest block that compaction may copy */
	_Atomic uint64_t state;	 /* bytes of its largest state file */
	_Atomic uint32_t streams;
	_Atomic uint64_t freeing_cut; /* the checkpoint that will delete the files of its last removal; 0: it has ended */

	/* Only those of the first owner are used. */
	_Atomic enum space_level level;
	_Atomic uint64_t shortfall;   /* that the free space lacked for messages at the last look */
	_Atomic uint64_t cache_bytes; /* that the reserve covers for each owner */
	_Atomic uint64_t freed;	      /* bytes that were removed, and whose space is not expected yet */
	struct mono clearing_until;
	bool has_cleared; /* the disk has had room since that wait began */
	struct mono look_at;
	uint64_t look_beyond; /* the intake of all owners that causes an earlier look */
	uint64_t cover;	      /* that the reserve should have */
	uint64_t peak;	      /* of the bytes that waited for the files of one owner, since the last review */
	struct mono review_at;
	struct mono drain_at, resize_at; /* not before, after a failure */
	uint64_t reserve_seen;		 /* its bytes at the last look */
	_Atomic uint64_t reserve_wanted;
	_Atomic bool was_refused; /* The last attempt to enlarge it has failed for lack of space. */
};

/*
 * space_turn - in each turn of each owner.  true: the reserve should be drained; space_drained follows if that is done.
 * space_upkeep - of the journal, with the first owner: resizes the reserve.  On that thread it waits for no checkpoint.
 * space_allows - a copy of so many bytes can be written beside those that wait.  `frees`: it replaces a larger file, and may use the reserve.
 * space_takes_large - a large record fits now.  One that did not would go to the journal, and stop that too.
 * space_cache_bytes - the most bytes that may wait for this owner's files.
 * space_count_files - after a stream's blocks are loaded, and at each of its cuts.
 * space_count_states - the largest state file has so many bytes, which may be fewer than before.
 * space_refuses - true, with the reason: no message is taken.
 */
bool space_turn(struct store *, struct mono now);
bool space_awaits_cut(const struct store *); /* messages wait for this owner's next checkpoint */
void space_cut_ended(struct store *); /* a checkpoint has succeeded */
void space_drained(struct store *, bool is_empty);
void space_upkeep(void *first);
bool space_allows(const struct store *, uint64_t bytes, bool frees);
bool space_takes_large(const struct store *, uint64_t bytes, bool promised, struct err *);
uint64_t space_cache_bytes(const struct store *);
void space_count_message(struct store *, uint64_t bytes);
void space_count_files(const struct stream *, uint64_t state_bytes);
void space_count_states(struct store *, uint64_t largest_bytes);
void space_count_heap(struct store *, uint64_t bytes);
bool space_refuses(const struct store *, struct err *);

/* sizes.c: what follows from the options alone. */
/*
 * sizes_cover_most - of the reserve.
 * sizes_covered - the bytes of the write cache that such a cover takes, beside the commit that has them too.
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
