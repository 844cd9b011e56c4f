/*
 * space - a full disk takes no messages, but removals, acknowledgements and state.
 *
 * The free space is checked every SPACE_MS, and sooner when new messages may have used it up: near the end of the
 * disk, in each turn that has appended any.  When it is little more than what waits for its files and the copy of
 * one block, the store is full: messages are refused (RESULT_FULL), everything else goes on.  The file
 * natsd/reserve is made at the start, and holds space that nobody else can take: when a checkpoint would not fit,
 * or a write fails for want of space, it is given up.  When there is space again the store is not
 * full any more, at the same look, and the reserve is made again.
 *
 * Before that, the store lacks room when one more block and a copy of its index would not fit as well.  It refuses nothing then,
 * but states a shortfall, so that its user can remove messages while the index can still be merged.
 *
 * A quota shows only in writes that fail although there seems to be room.  The free space then counts as none, until a
 * trial has made a reserve that also has room for the margin.
 *
 * The first owner looks, and has the reserve; the others say what waits for their files.
 *
 * The reserve is at most as large as the options say, half of the journal, and an eighth of what is free.
 * It has that size only while much waits for its files, and SPACE_RESERVE_SMALL otherwise.  Its last part
 * is given up only for removals, which free more than they take.  A store that is never synced has none.
 */
#ifndef NATSD_JS_STORE_COMMIT_SPACE_H
#define NATSD_JS_STORE_COMMIT_SPACE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"
#include "common/base/mono.h"

struct store;
struct stream;

#define SPACE_RESERVE_FILE "reserve"
#define SPACE_MS 50
#define SPACE_RESERVE_SMALL (4u << 20)

enum space_job { SPACE_NOTHING, SPACE_GIVE_UP, SPACE_RESERVE, SPACE_SHRINK };

enum space_level { /* Each includes those before it. */
	LEVEL_ROOMY,
	LEVEL_CRAMPS_INDEX, /* A copy of the index may soon not fit. */
	LEVEL_LACKS_ROOM,
	LEVEL_FULL,
};

enum space_outlook {
	OUTLOOK_NONE,
	OUTLOOK_EXPECTED, /* freed space may come back, until expects_until */
	OUTLOOK_RETURNING, /* the same, and the store has had room meanwhile */
	OUTLOOK_FUTILE,	  /* it has not sufficed, so nothing waits again until the store has had room */
};

struct space {
	struct mono look_at;
	uint64_t look_beyond;	 /* the intake of all owners that causes an earlier check */
	uint64_t appended;	 /* bytes of all the messages that this owner has taken */
	_Atomic uint64_t intake; /* the same, as of its last turn */
	uint64_t glanced;	 /* the same, at its last store_glance_at_space */
	_Atomic enum space_level level;
	_Atomic bool makes_room; /* The last shortfall was answered with space that is on its way. */
	struct mono answered_until; /* Earlier looks state no new shortfall, unless the store has become full. */
	_Atomic bool tight;  /* nearly full: compaction works harder */
	_Atomic bool refused; /* a write has failed for want of space since the last look */
	_Atomic bool denied;  /* by a quota, as it seems */
	unsigned segments_refused; /* the journal's count at the last look */
	struct mono trial_at; /* 0: the next look sets it */
	bool full_reported;
	_Atomic uint64_t freed; /* bytes that all owners have deleted or purged, and that are not expected yet */
	enum space_outlook outlook;
	struct mono expects_until;
	_Atomic uint64_t shortfall; /* at the last look; 0 once it is answered */
	bool overdrawn;	     /* less is free than what waits for its files */
	bool resizing;	     /* a job changes the reserve, so `held` is out of date */
	struct mono calm_at;
	_Atomic bool wanted; /* a write of one of them failed for want of space */
	_Atomic bool wanted_all; /* and that owner has files to delete */
	uint64_t held;	     /* bytes of the reserve */
	uint64_t size;	     /* that it should have */
	_Atomic uint64_t most; /* that it may have */
	_Atomic uint64_t block_excess; /* by which the largest block of an earlier start exceeds today's size */
	uint64_t peak;	     /* of the bytes that waited for their files, since the last review */
	_Atomic uint64_t live; /* bytes of this owner's messages, at its last review */
	struct mono review_at;
	_Atomic uint64_t waits; /* So many bytes of this owner wait for their files. */
	_Atomic uint64_t heap;	/* Its subjects and small state hold so much memory. */
};

/* space_open - after the folders.  space_turn - what the thread of the jobs is to do about it.
 * space_job_bytes - the size of the reserve afterwards.
 * space_allows - so many more bytes can be written beside those that wait.
 * space_takes_large - a large record fits now.  One that did not would go to the journal, and stop that too.
 * space_lend_reserve - gives up the reserve if the store is full, and space_allows only without it.
 * space_landed - that is done; `failure` is NULL if it has succeeded.  space_failed - a write did not succeed. */
void space_open(struct store *);
enum space_job space_turn(struct store *, struct mono now);
uint64_t space_job_bytes(const struct store *, enum space_job);
bool space_allows(const struct store *, uint64_t bytes);
bool space_takes_large(const struct store *, uint64_t bytes, bool promised, struct err *);
void space_lend_reserve(struct store *, uint64_t bytes);
void space_precede_checkpoint(struct store *); /* One is due; space_turn follows. */
bool space_hurry_trial(struct store *);	       /* true: one is needed, and the next space_turn asks for it. */
void space_job_begins(struct store *);
void space_landed(struct store *, enum space_job, uint64_t bytes, const struct err *failure);
void space_failed(struct store *, const struct err *);
bool store_has_files_to_delete(const struct store *); /* with the next checkpoint */
void space_count_message(struct store *, uint64_t bytes);
void space_count_blocks(const struct stream *); /* once they are loaded; a start with more free space made larger ones */
void space_count_heap(struct store *, uint64_t bytes);
bool space_is_tight(const struct store *);
bool space_cramps_index(const struct store *); /* It should drop its void keys while it can. */
bool space_is_full(const struct store *, struct err *);

#endif
