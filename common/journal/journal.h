/*
 * journal - what makes changes durable: one file after the other, one sync for everything that
 * arrived since the last.
 *
 * Writers (one per thread) put records into stages in memory and submit them.  One sync thread
 * takes all stages submitted, writes them as one commit, syncs once, and tells the writers which of
 * their stages are done.  What arrives meanwhile is the next commit: the window follows the disk.
 *
 *	p = journal_begin(w, n);		fill p[0..n)
 *	journal_end(w, type, owner, n);		...more records, which stay together with it
 *	ticket = journal_submit(w);
 *	...						the bell rings
 *	journal_done(w) >= ticket			it is durable; nobody may hear of it before
 *
 * The bytes are drawn in natsd-js/store/FORMAT, section 2.  What the owners of the records hold
 * durably elsewhere is released, and its segments are used again.
 *
 * Faults (faults.md S1-S3, S13-S15).  After a failed write or sync the segment is finished: the
 * same commit is written to the next one, which also voids the first copy.  While that fails too
 * the stages stay pending and journal_error() has the reason: nothing is acknowledged, nothing is
 * given up, and a run of the sync thread tries again at least each JOURNAL_RETRY_MS.  A process
 * that ends in that state leaves open whether the pending commit happened.  With JOURNAL_INTERVAL a
 * segment whose sync failed is copied to a new file.  If it cannot be read back, its commits count as synced
 * although they are not: when journal_faults() rises, the writers must save what they have at once.
 *
 * What a record speaks of may lie in another file: then that is written, and synced, before the
 * commit that holds the record is (journal_end_ahead).
 *
 * Reading back tells torn from damaged: a commit that a later header calls durable is damaged, its
 * other records are used and the damage is reported; else it is the torn end, which nobody was
 * told of.  No commit is changed by that.  New commits go to a new segment; on a full disk they follow
 * the last commit if it is whole, so that a row of restarts takes no more space than its commits.
 */
#ifndef COMMON_JOURNAL_H
#define COMMON_JOURNAL_H

#include <stdbool.h>
#include <stdint.h>

#include "common/crypto/coding.h"
#include "common/disk/disk.h"
#include "common/ring/doorbell.h"
#include "common/base/err.h"
#include "common/base/str.h"

#define JOURNAL_SEGMENT_MIN (16u << 10)
#define JOURNAL_SEGMENT_MAX (256u << 20)
#define JOURNAL_SEGMENTS_MIN 3u
#define JOURNAL_SEGMENTS_MAX 4096u
#define JOURNAL_STAGES 8u /* of one writer, filling or on their way */
#define JOURNAL_RETRY_MS 100
#define JOURNAL_RECORD_HEAD 32u
#define JOURNAL_WITNESS "synced" /* the file of options.witnessed */

enum journal_policy {
	JOURNAL_DURABLE,  /* done when synced */
	JOURNAL_INTERVAL, /* done when written; synced each interval: survivors are a prefix */
	JOURNAL_NONE,	  /* done when written, never synced: a directory in memory */
};

struct journal_options {
	uint32_t segment_bytes; /* of new segments; a multiple of 512 */
	uint32_t first_bytes;	/* if not 0, segments start so small and grow as they fill */
	uint32_t commit_bytes;	/* if larger, one commit may be so large, in a segment made for it */
	uint32_t segments;	/* at most so many files, beside those that a fault or a restart has ended */
	enum journal_policy policy;
	int64_t interval_ns; /* of JOURNAL_INTERVAL */
	uint64_t id;	     /* 0: that of the segments found, or a random one */
	uint64_t known;	     /* a commit that the owners know of: new ones have higher numbers, also
			      * when the files that had it are gone */
	bool witnessed;	     /* with JOURNAL_DURABLE: a file beside the segments gives `known` */
	bool read_only;	     /* nothing is changed, and nothing can be written: for tools */
	bool joint;	     /* the writers commit together: see journal_divide */
	bool packed;	     /* commits are compressed */
	/* With a cipher commits are sealed.  Copied; NULL: none.  One that is needed and was sealed
	 * with another key fails the opening, with EKEYREJECTED, and nothing was changed. */
	const struct coding_keys *keys;
	void (*upkeep)(void *arg); /* see journal_want_upkeep; may be NULL */
	void *upkeep_arg;
};

struct journal_entry { /* borrowed, for the length of the call */
	uint64_t commit;
	uint64_t owner;
	uint16_t type;
	struct str payload;
};

struct journal_replay {
	/* apply - one record, in the order written; -1 ends the opening with that reason. */
	int (*apply)(void *arg, const struct journal_entry *, struct err *);
	/* holds - of a whole commit that nobody may have been told of: does what the record speaks
	 * of in another file stand?  false: the commit never happened.  NULL: always. */
	bool (*holds)(void *arg, const struct journal_entry *);
	/* report - damage (true), or what was dropped as torn and what is not ours. */
	void (*report)(void *arg, bool damage, const char *text);
	void *arg;
};

struct journal;
struct journal_writer;

/*
 * journal_open - reads what is there, then is ready for writers.  dir stays the caller's, and open.
 * What was read has been synced (unless JOURNAL_NONE).  NULL with a reason.
 * journal_settle - a clean stop: the thread ends, and the files say that the last commit is durable, and what
 *	is released.
 * journal_free - what is not done is lost; the thread, if any, is ended first.  NULL is fine.
 * journal_start - the sync thread.  Without it the owner calls journal_run() (tests, tools).
 */
struct journal *journal_open(struct disk *, int dir, const struct journal_options *,
    const struct journal_replay *, struct err *);
int journal_start(struct journal *, struct err *);
void journal_settle(struct journal *);
void journal_free(struct journal *);
uint64_t journal_id(const struct journal *);

/* journal_segment_for - a size for segments: the largest power of two within `bytes` and `most`, or the least. */
uint32_t journal_segment_for(uint64_t bytes, uint32_t most);

enum journal_ran { JOURNAL_IDLE, JOURNAL_RAN, JOURNAL_FAILED };

/* journal_run - one commit of all that is submitted; the sync thread's step. */
enum journal_ran journal_run(struct journal *);

/* ---- one writer: its own thread only; made before journal_start ---- */

/* journal_writer_new - `done` is rung when stages are done (DOORBELL_NONE: never); it stays the
 * caller's and open.  Freed with the journal.  NULL: no memory. */
struct journal_writer *journal_writer_new(struct journal *, const struct doorbell *done);

/*
 * journal_begin - room for a payload of n bytes; NULL with errno: EAGAIN all stages are on their
 *	way or this one is full (submit, wait for one), EMSGSIZE larger than a commit can be,
 *	ENOMEM.
 * journal_end - the record counts; n at most that of journal_begin.
 * journal_end_hashed - the same, when the caller knows the hash (common/base/checksum.h) of the payload from byte
 *	`from` on, which is not 0: those bytes are not read again.
 * journal_room - payload bytes of one more record that still fit beside those begun: what must be
 *	one commit together is put only when there is room for all of it.
 * journal_room_max - the same of an empty stage.  journal_staged - bytes put since the last submit.
 * journal_submit - hands the stage over, if there is anything in it; its ticket (or the last
 * one's).
 * journal_submit_quietly - the same without waking the sync thread; journal_run_here has to follow.
 * journal_run_here - any thread: makes the commit and waits for the disk, if the sync thread sleeps; else
 *	leaves it to that.  For a caller that has nothing else to do, this saves two wake-ups.
 *	The caller then asks journal_done: its own bell may not ring for that commit.
 * journal_is_light - what the writers have staged is written in about the time of an empty commit.
 * journal_ticket - the ticket that records put now will have.
 */
uint8_t *journal_begin(struct journal_writer *, size_t n);
void journal_end(struct journal_writer *, uint16_t type, uint64_t owner, size_t n);
void journal_end_hashed(struct journal_writer *, uint16_t type, uint64_t owner, size_t n, uint16_t from,
    uint64_t hash);
size_t journal_room(struct journal_writer *);
size_t journal_room_max(const struct journal *);
size_t journal_staged(struct journal_writer *);
uint64_t journal_submit(struct journal_writer *);
uint64_t journal_submit_quietly(struct journal_writer *);
void journal_run_here(struct journal *);
bool journal_is_light(struct journal_writer *);
uint64_t journal_ticket(const struct journal_writer *);

/*
 * journal_staged_next - the records put since the last submit, without their commit.  *at begins at 0, or
 *	at an earlier result of journal_staged.  false: the end.
 */
bool journal_staged_next(struct journal_writer *, size_t *at, struct journal_entry *);

/*
 * What has to be durable in another file ahead of a record.  The sync thread has the writer's
 * function see to it before the commit that holds the record: with JOURNAL_DURABLE it writes and
 * syncs, with JOURNAL_INTERVAL it is told of the sync (an empty list) before the journal's own, with
 * JOURNAL_NONE never.  Bytes that the function cannot write go into the commit instead, which may then
 * exceed commit_bytes: the writers keep it below JOURNAL_SEGMENT_MAX.
 */
struct journal_ahead {
	struct journal_ahead *next; /* of one call */
	uint16_t type;	 /* out, after a failure: the record's new type; 0: the record stays */
	struct str rest; /* out, with a type: is appended to the record's payload */
	uint32_t at;	 /* of the record in its stage */
};

/* On the sync thread; the list is never empty but for JOURNAL_INTERVAL's sync. */
typedef void journal_ahead_fn(void *arg, struct journal_ahead *, bool sync);

/* journal_writer_ahead - the writer's function; before its first record.
 * journal_end_ahead - as journal_end; the ahead is the journal's until its ticket is done, or the
 *	journal is freed.
 * journal_rewrite_ahead - gives such a record of the open stage another type and payload, of the same length. */
void journal_writer_ahead(struct journal_writer *, journal_ahead_fn *, void *arg);
void journal_end_ahead(struct journal_writer *, uint16_t type, uint64_t owner, size_t n,
    struct journal_ahead *);
void journal_rewrite_ahead(struct journal_writer *, const struct journal_ahead *, uint16_t type, const uint8_t *payload);

/*
 * The writers of a joint journal are driven by one thread.  They share the room of one commit, and
 * journal_submit of any of them submits the stages of all, as one commit.
 * journal_divide - gives each an equal part of the free room less `reserved` bytes.  Until
 *	journal_unite they may put records from different threads, and must not submit.
 */
void journal_divide(struct journal *, size_t reserved);
void journal_unite(struct journal *);

/* journal_barrier - what is submitted from now on is of a later commit than the last ticket: whoever
 * notes up to which commit it has everything asks for it. */
void journal_barrier(struct journal_writer *);

/*
 * journal_release - of what this writer put, and of what was found when the journal was opened, it needs
 *	nothing up to this commit, which is synced.  The journal forgets what no writer needs.  One that has put
 *	nothing since needs nothing; one that has not released anything yet needs all that was found.
 */
void journal_release(struct journal_writer *, uint64_t commit);

/* journal_done - all tickets up to this one are done.  journal_done_commit - in which commit: for
 * a done ticket not older than JOURNAL_STAGES. */
uint64_t journal_done(const struct journal_writer *);
uint64_t journal_done_commit(const struct journal_writer *, uint64_t ticket);

/* ---- any thread ---- */

/*
 * journal_synced - commits up to this one are synced (JOURNAL_NONE: written).
 * journal_has_lost_commits - some of those only count as synced, and the writers have not saved and released them yet.
 * journal_free_segments - how many more segments can be filled before something must be released.
 * journal_use_last - while this is set, any commit may take the last free segment, which is otherwise kept for one
 *	that records a release.  That one then gets a file beyond options.segments.
 * journal_leave_free - it goes back to its smallest segments if a larger one would leave less free space than that.
 * journal_bytes - of its files.  journal_faults - how many writes and syncs have failed, hidden or not.
 * journal_wipe - whatever is in the segments now is overwritten with zeros as soon as no writer needs it:
 *	something in them must not be read any more.  The number of this wish.
 * journal_wipe_other_keys - the same for what has another key or none.  It must precede all records and other wishes.
 * journal_wiped - all wishes up to this number are done.
 * journal_wiping - a wish is not done yet.
 * journal_want_commit - the next run writes an empty commit, so that the last one before it is known
 *	to be durable; at a clean stop.  After 100 ms of quiet the sync thread does so by itself.
 * journal_trim - if less than the smallest segment was written since the last call, the journal goes
 *	back to that size, and removes larger segments as they become free.
 * journal_give_space - likewise, but whatever was written, and also on a full disk.  There the small segments that replace
 *	the large ones must fit into the disk's reserve.
 * journal_be_frugal - while this is set, it removes its free segments but for a few, however much is written.
 * journal_want_upkeep - the sync thread calls options.upkeep before its next commit, for other work that waits for the disk,
 *	and then rings the writers' bells.
 * journal_error - false: all is well; true: commits fail, with the reason.
 */
uint64_t journal_synced(const struct journal *);
bool journal_has_lost_commits(const struct journal *);
unsigned journal_free_segments(const struct journal *);
void journal_use_last(struct journal *, bool);
void journal_leave_free(struct journal *, uint64_t bytes);
uint64_t journal_bytes(const struct journal *);
/* The room in its unused files.  Each counts with the smallest size, since a restart may waste the rest of a segment. */
uint64_t journal_spare_bytes(const struct journal *);
unsigned journal_faults(const struct journal *);
uint64_t journal_wipe(struct journal *);
void journal_wipe_other_keys(struct journal *);
uint64_t journal_wiped(const struct journal *);
bool journal_wiping(const struct journal *);
void journal_want_commit(struct journal *);
void journal_trim(struct journal *);
void journal_give_space(struct journal *);
void journal_be_frugal(struct journal *, bool);
void journal_want_upkeep(struct journal *);
bool journal_error(struct journal *, struct err *);

#endif
