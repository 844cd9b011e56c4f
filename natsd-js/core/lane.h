/*
 * lane - a store and an outbox that are committed together: why every request takes effect once.
 *
 * Work changes the store and appends its output to the outbox: replies, deliveries, advisories, and
 * a record that the request is finished.  A commit of the store records how far the outbox reached
 * (the mark).  Output leaves only when its commit is durable.  Whenever natsd-js dies:
 *
 *	up to the mark	the changes are stored.  The next process writes a verdict into the inbox
 *			record of each finished request, so that it is not run again, and sends the
 *			output.  The front drops what it already has, by serial number.
 *	behind the mark	nothing is stored and nothing was sent.  The requests are still in the inbox
 *			and run again, in their order.
 *
 * A commit whose only output is deliveries promises nothing that a redelivery would break.  It is
 * *carried*: copied to shared memory, which counts as the commit if natsd-js dies.  Its output leaves
 * at once, and it stays open until other output or a timer has it synced.
 *
 * File streams and memory streams have a lane each, so that the latter never wait for a disk.  A
 * lane has one commit in flight; what arrives meanwhile joins the next commit.
 *
 * Work on state that dies with the server can *bypass* the commits of the file store, if all earlier work on its stream
 * has been sent.  Its output then takes the memory lane, with a copy of its records that counts if natsd-js dies.
 *
 * A store with several owners has a lane for each; an owner is a thread that serves a part of the
 * streams.  These lanes share the first one's outbox and its commits.
 * All run on the hub's thread, except between lane_fork and lane_join.
 */
#ifndef NATSD_JS_CORE_LANE_H
#define NATSD_JS_CORE_LANE_H

#include <sys/queue.h>

#include "common/base/steps.h"
#include "common/hub/durations.h"
#include "common/hub/hub.h"
#include "natsd-js/core/blame.h"
#include "natsd-js/core/memos.h"
#include "natsd-js/core/outbox.h"
#include "natsd-js/core/timer.h"
#include "natsd-js/store/store.h"

/* Embedded in an object whose state changes often, so that the state is written to the store only
 * once, just before the commit. */
struct dirty {
	TAILQ_ENTRY(dirty) link;
	/* Writes the object's state to the store.  WAIT_ROOM: not all of it fits, and the rest goes
	 * into the next commit. */
	enum result (*flush)(struct dirty *);
	bool listed;
};

/* State of a bypass: one piece of work that tries to send its output without waiting for a commit
 * of the file store.  It records the lane's state from before that work, so that the work's own
 * output and changes can be told from earlier ones. */
struct bypass {
	bool active, cancelled;
	/* A marker in the lane's list of objects with unsaved changes.  The entries after it were
	 * added by the operation that is now trying to send its output without waiting for a
	 * commit. */
	struct dirty start;
	size_t held, staged, dirty_bytes;
	bool promises;
};

struct lane {
	struct hub *hub;
	unsigned index;
	unsigned owner, owners; /* this lane's index among its store's lanes, and their count */
	/* The store's first lane; it holds the outbox and commit state for all. */
	struct lane *first;
	uint64_t epoch;		/* random id of the outbox; survives restarts of natsd-js */
	struct store *store;
	bool threaded;	      /* the store has a sync thread */
	const char *failure;  /* why the journal cannot commit at present; NULL: it can */
	struct timers timers; /* fired only while the commit has room */
	/* Timers of long work.  They get a slice of their own, so they do not delay `timers`. */
	struct timers background;

	struct store_seen seen;
	/* WAIT_* events reported by js_signal() whose waiting timers have not been woken yet. */
	const _Atomic unsigned *signals;
	/* For the invariant checks: the awaited events and the callback of a timer whose wait timed
	 * out in this turn although its work could go on.  Some code then forgot to call
	 * js_signal. */
	struct {
		unsigned events;
		void (*fire)(struct timer *);
	} unsignalled;

	TAILQ_HEAD(, dirty) dirty;
	size_t dirty_bytes;

	/* Temporary buffers; `pinned` holds a delivery's headers with Nats-Pin-Id added. */
	struct buf scratch, pinned;
	uint64_t entries;	    /* counts output entries, as a measure of the lane's load */
	bool promises; /* the open commit has output that may leave only after a sync */
	bool forked;
	/* Since the last lane_commit, this lane of file streams has passed output to the lane of
	 * memory streams, which sends it without waiting for the disk. */
	bool has_bypassed;
	/* Output that is not in the outbox yet, because the lane runs on its own thread, or because
	 * the output may still be sent ahead of the commit. */
	struct buf held;
	struct bypass bypass;

	/* Commits are numbered: the one being filled, the last durable one, the last one sent. */
	uint64_t open, durable, sent;
	uint64_t synced; /* the last commit that has fulfilled a lane_sync */

	/* The rest is used in the first lane only. */
	struct disk *disk;
	struct {
		uint64_t number; /* the commit being written; 0: none */
		uint64_t outbox_end, part;
		int64_t since;
		/* Work may be waiting for this commit, so its completion causes a WAIT_ROOM
		 * event. */
		bool awaited;
		bool waits_for_disk;
		bool fulfils_sync; /* it has all that a lane_sync asked for, and ends only when synced */
	} in_flight;
	bool wants_sync; /* lane_sync was called, and no commit has fulfilled it yet */
	/* The objects in `dirty` could not be saved even into an empty commit.  No immediate retry
	 * is due until the store reports progress, such as freed space. */
	bool flush_waits;
	unsigned events; /* WAIT_* events (base/result.h) since the last lane_events() */
	int64_t fastest_ns; /* shortest duration of the recent commits */
	struct durations commit_times;

	struct outbox outbox;
	uint64_t backlog_max;
	uint64_t send_at;	/* position of the next entry to send */
	uint64_t recovered_end; /* outbox entries below this position predate this process */
	struct memos *memos;
	int64_t trim_at;
	bool lazy;    /* commits without output may be delayed: a Raft log has their changes */
	bool carried; /* the open commit was copied to shared memory, and is not synced yet */
	/* Output about state that need only survive a crash of natsd-js may be sent before its
	 * commit is durable (lane_bypass.c).  This is the number of the last commit for which that
	 * was done. */
	uint64_t bypassed;
	/* A commit that no output waits for may stay open until this monotonic time. */
	int64_t submit_at;

	/*
	 * A part is all work between two points at which the open commit is submitted or copied to
	 * shared memory.  These are the numbers of the current part, of the last one that would
	 * survive a crash of natsd-js, and of the last one whose output was sent.
	 */
	uint64_t part, part_safe, part_sent;
	/* In the lane of file streams: the lane of memory streams, through which goes the output
	 * that need not wait for a disk. */
	struct lane *memory;
	/* The lane of file streams sends output that need not wait for the disk through the outbox
	 * of the memory streams' lane.  This is the position in that outbox after the last such
	 * output.  To keep the order, the file lane neither commits nor sends until everything
	 * before this position is sent. */
	uint64_t memory_end;
	/*
	 * In the lane of memory streams: copies of changes to file streams whose replies were sent
	 * before their commit.  After a crash of natsd-js, the changes are restored from here.
	 */
	struct memos copies;

	uint64_t used_bytes, reserved_bytes; /* sums over all streams, which update them */
};

/* The lanes of a store, given the first, which may be NULL. */
#define LANE_FOREACH(l, first)                                                                     \
	for ((l) = (first); (l) != NULL; (l) = (l)->owner + 1 < (l)->owners ? (l) + 1 : NULL)

static inline struct lane *
lane_at(const struct lane *any, unsigned owner)
{
	return (any->first + owner);
}

/* lane_of_name - the lane of the same store in which a stream of that name belongs. */
struct lane *lane_of_name(const struct lane *, struct str account, struct str name);

/*
 * lane_open - opens the store on the disk, which it takes over, and recovers the outbox in
 * `memory`.  It makes one lane for each thread that serves streams, and returns the first; NULL on
 * an error.  Given the first, lane_close, _commit, _due, _fork and _join act on all.
 */
struct lane *lane_open(struct hub *, unsigned index, struct disk *, struct store_options,
    void *memory, size_t bytes, struct err *);

/*
 * lane_close - commits, sends and frees.  With `checkpoint`, or if earlier releases could not read
 *	the store otherwise, it also leaves no journal to replay.
 * lane_abandon - frees the lane and drops the open commit with its output, as a crash does.
 */
void lane_close(struct lane *, bool checkpoint);
void lane_abandon(struct lane *);

/*
 * lane_has_room - whether work that stores `bytes` may begin.  If so, its store calls do not return
 *	WAIT_ROOM, except for bulk operations.
 * lane_room - the same, as RESULT_OK or WAIT_ROOM.
 */
bool lane_has_room(struct lane *, size_t bytes);

static inline enum result
lane_room(struct lane *l, size_t bytes)
{
	return (lane_has_room(l, bytes) ? RESULT_OK : WAIT_ROOM);
}

/* lane_may_go_on - whether a loop may make its next small change: the slice has steps, and the commit has room. */
static inline enum result
lane_may_go_on(struct lane *l)
{
	return (steps_spent() ? RESULT_AGAIN : lane_room(l, 0));
}

/* lane_lacks_space_for - whether the disk is so full that writes of kind `use` wait or are refused. */
static inline bool
lane_lacks_space_for(const struct lane *l, enum space_use use)
{
	return (store_rule(l->store, use) != SPACE_GO);
}

/* lane_dirty - notes that an object has unsaved changes: its flush() is called just before the
 *	commit, and will write `bytes` more.
 * lane_clean - cancels that call. */
void lane_dirty(struct lane *, struct dirty *, size_t bytes);
void lane_clean(struct lane *, struct dirty *);
enum result lane_flush(struct lane *); /* writes the lane's dirty state to the store now; WAIT_ROOM: not all of it */
/*
 * lane_flush_all - flushes every lane of the store.  false: some state did not fit into the commit.
 */
bool lane_flush_all(struct lane *first);

/* lane_fire_timers, lane_fire_background - run the due timers, until the slice is spent. */
void lane_fire_timers(struct lane *, int64_t now);
void lane_fire_background(struct lane *, int64_t now);

/* lane_is_stalled - whether the commit in flight has taken longer than LANE_STALLED_NS. */
#define LANE_STALLED_NS (5 * NS_PER_S)
static inline bool
lane_is_stalled(const struct lane *l, int64_t now)
{
	return (l->first->in_flight.number != 0 && now - l->first->in_flight.since > LANE_STALLED_NS);
}

/* lane_commit - ends a turn: submits the open commit if none is in flight, and sends the output of
 * those that are durable.  Never waits. */
void lane_commit(struct lane *, int64_t now);

/* lane_events - returns and clears the WAIT_* events that commits and stores have caused.
 * lane_wake - passes events to the timers of all lanes of the store. */
static inline unsigned
lane_events(struct lane *l)
{
	unsigned events = l->events;

	l->events = 0;
	return (events);
}

void lane_wake(struct lane *, unsigned events, int64_t now);

/* lane_coming_events - the WAIT_* events that other threads have caused or will cause, and that a
 * later lane_commit will report. */
unsigned lane_coming_events(const struct lane *first);

/* lane_hurry - has the open commit submitted as soon as possible, even if it could be delayed. */
static inline void
lane_hurry(struct lane *l)
{
	l->first->submit_at = 0;
}

/*
 * lane_sync - has all changes so far, and all dirty state, synced soon.  That is so when `synced` reaches the result.
 *	The lane's output waits for the sync too, unless that is lost (store_has_lost_sync).  `durable` promises less:
 *	a full commit leaves dirty state to the next, and with sync_interval a commit is only written.  Use it before
 *	giving up another copy of the data.
 */
static inline uint64_t
lane_sync(struct lane *l)
{
	lane_hurry(l);
	l->first->wants_sync = true;
	return (l->open);
}

/* lane_due - the time at which the lane needs its next turn, unless the hub is woken earlier. */
int64_t lane_due(struct lane *, int64_t now);

/* lane_fork - until lane_join, each of the store's lanes may be used by a thread of its own.  Each
 * gets an equal part of the commit's room, fires only timers marked `local`, and buffers its
 * output, which lane_join moves to the outbox. */
void lane_fork(struct lane *);
void lane_join(struct lane *);

/* lane_backlog - estimates the bytes of unsent output of all the store's lanes: their shared
 * outbox, plus each lane's private buffer (`held`).  Other lanes may be running on other threads,
 * so their buffers are assumed to be as full as this lane's. */
static inline uint64_t
lane_backlog(const struct lane *l)
{
	return (l->first->outbox.end - l->first->outbox.released + l->held.len * l->owners);
}

/* ---- sending output ahead of the file store's commit (lane_bypass.c) ---- */

/*
 * lane_use_bypass - lets the lane of file streams send replies before their commit, through the
 * lane of memory streams.  If the previous process crashed between such a reply and the commit,
 * this also restores the lost changes.  Call it before streams are loaded.
 */
void lane_use_bypass(struct lane *files, struct lane *memory);

/*
 * A bypass is work on one stream whose output is sent without waiting for the file store's commit.
 * lane_begin_bypass - call it before the work.  `part` is the value of lane.part at the stream's
 *	last work outside a bypass, whose output must leave first.  false: no bypass is possible.
 * lane_cancel_bypass - the work turns out to need a durable commit.  Harmless outside a bypass.
 * lane_end_bypass - call it if lane_begin_bypass returned true.  false: the output waits after all,
 *	for example because the work changed more than that stream's key-value state.
 */
bool lane_begin_bypass(struct lane *, uint64_t part);
bool lane_end_bypass(struct lane *, struct stream *, int64_t now);

static inline void
lane_cancel_bypass(struct lane *l)
{
	l->bypass.cancelled = true;
}

/* lane_awaits_bypass_output - whether output that this lane of file streams has passed to the
 * memory lane is still unsent.  Later work may depend on that output, so the file lane must not
 * commit or send yet. */
static inline bool
lane_awaits_bypass_output(const struct lane *first)
{
	return (first->memory != NULL && first->memory->outbox.released < first->memory_end);
}

/* ---- output, all on one ring and so in order (lane_output.c) ---- */

/* lane_publish - queues a message until the commit is durable, and sets its serial number. */
void lane_publish(struct lane *, struct frame_pub *);
/* lane_deliver - as lane_publish, for a consumer's delivery, which may leave before the sync. */
void lane_deliver(struct lane *, struct frame_pub *);
/* lane_tell_raft - queues a frame for natsd-raft in the lane's outbox, where it waits for the
 * commit, and sets its serial number. */
void lane_tell_raft(struct lane *, struct frame_group *);
void lane_subscribe(struct lane *, const struct frame_sub *);
void lane_unsubscribe(struct lane *, const struct frame_unsub *);

/*
 * A memo is a short-lived record that survives a restart of natsd-js (memos.h).
 * lane_memo - queues a memo, which is saved once the open commit is durable.
 * lane_use_memos - sets where memos are saved, and calls `read` for each memo that an earlier
 *	process left in the outbox.
 */
void lane_memo(struct lane *, struct str memo);
void lane_use_memos(struct lane *, struct memos *, memo_reader *read, void *arg);

/* lane_finish - marks the request at this inbox position as finished, with the open commit. */
void lane_finish(struct lane *, const struct hub_place *);

/* lane_progress - records how far an unfinished request has got.  After a crash, the next process
 * receives the request with VERDICT_STORED and `number`. */
void lane_progress(struct lane *, const struct hub_place *, uint64_t number);

/*
 * For lane.c.
 * lane_recover_output - writes the verdicts of the requests that an earlier process finished.
 * lane_release_held - moves the output in `held` to the outbox.
 * lane_send - sends the committed output.
 */
void lane_recover_output(struct lane *);
void lane_release_held(struct lane *);
void lane_send(struct lane *);

/*
 * For lane_bypass.c, which sends replies before their changes are committed.
 * lane_pass_held - moves the output buffered in `held`, from byte `from` on, to the lane `to`.
 * lane_memo_copy - queues a copy of such changes, from which they are restored after a crash.
 * lane_read_unsent_copies - calls `read` for each copy that an earlier process left in the outbox.
 *	Returns the outbox position after the last one; 0: there is none.
 */
void lane_pass_held(struct lane *, size_t from, struct lane *to);
void lane_memo_copy(struct lane *, struct str copy);
uint64_t lane_read_unsent_copies(struct lane *, memo_reader *read, void *arg);

#endif
