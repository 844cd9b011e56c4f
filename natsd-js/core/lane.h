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
 * lane has one commit in flight; what arrives meanwhile is the next.
 *
 * Work on state that dies with the server can *bypass* the commits of the file store, if all earlier work on its stream
 * has been sent.  Its output then takes the memory lane, with a copy of its records that counts if natsd-js dies.
 *
 * A store with several owners has a lane for each.  They share the first one's outbox and its commits.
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

/* State that changes often and is written once, just before the commit.  A member of its owner. */
struct dirty {
	TAILQ_ENTRY(dirty) link;
	enum result (*flush)(struct dirty *); /* WAIT_ROOM: the rest goes into the next commit */
	bool listed;
};

/* The work that may bypass the commits, and the lane as it was before. */
struct bypass {
	bool active, cancelled;
	struct dirty start; /* what is listed behind it is of this work */
	size_t held, staged, dirty_bytes;
	bool promises;
};

struct lane {
	struct hub *hub;
	unsigned index;
	unsigned owner, owners; /* its place among the lanes of its store, and their number */
	struct lane *first;	/* of those */
	uint64_t epoch;		/* of the outbox */
	struct store *store;
	bool threaded;	      /* the store has a sync thread */
	const char *failure;  /* why the journal cannot commit at present; NULL: it can */
	struct timers timers; /* fired only while the commit has room */
	struct timers background; /* long work that must not delay those; it has a slice of its own */

	struct store_seen seen;
	const _Atomic unsigned *signals; /* the events that are not passed to the timers yet */
	struct {			 /* work that has gone on in this turn without one of these events (check.c) */
		unsigned events;
		void (*fire)(struct timer *);
	} unsignalled;

	TAILQ_HEAD(, dirty) dirty;
	size_t dirty_bytes;

	struct buf scratch, pinned; /* headers of a message on its way */
	uint64_t entries;	    /* of output: a measure of its load */
	bool promises;		    /* some of it may leave only after a sync */
	bool forked;
	bool has_bypassed; /* since the last lane_commit */
	struct buf held; /* its output while it is forked, or while that may bypass */
	struct bypass bypass;

	/* Commits are numbered: the one being filled, the last durable one, the last one sent. */
	uint64_t open, durable, sent;

	/* The rest is used in the first lane only. */
	struct disk *disk;
	struct {
		uint64_t number; /* 0: none */
		uint64_t outbox_end, part;
		int64_t since;
		bool awaited; /* it is not empty, or was hurried */
		bool waits_for_disk;
	} in_flight;
	bool flush_waits; /* even an empty commit had no room for the dirty state, and the store has had no event since */
	unsigned events; /* of base/result.h, since the last lane_events() */
	int64_t fastest_ns; /* of its recent commits */
	struct durations commit_times;

	struct outbox outbox;
	uint64_t backlog_max;
	uint64_t send_at;	/* position of the next entry to send */
	uint64_t recovered_end; /* entries below it are of an earlier process */
	struct memos *memos;
	int64_t trim_at;
	bool lazy;    /* changes without output are durable in a replicated log */
	bool carried; /* the open commit was */
	uint64_t bypassed; /* the last commit that was */
	int64_t submit_at; /* in these three cases it may stay open until then */

	/* A part ends with each submit or carry: the open one, the last that outlives natsd-js, the last one sent. */
	uint64_t part, part_safe, part_sent;
	struct lane *memory; /* of the file store: the lane that a bypass takes */
	uint64_t memory_end; /* until that has sent its outbox up to here, this one neither commits nor sends */
	struct memos copies; /* of the memory lane: the records of bypasses */

	uint64_t used_bytes, reserved_bytes; /* of all its streams; kept by them */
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

/* lane_open - opens the store on the disk, which it takes over, and recovers the outbox in `memory`.
 * The first lane, which stands for all in lane_close, _commit, _due, _fork and _join.  NULL: why. */
struct lane *lane_open(struct hub *, unsigned index, struct disk *, struct store_options,
    void *memory, size_t bytes, struct err *);

/* lane_close - commits, sends and frees.  checkpoint: the next start has no journal to replay.  That is
 *	also so if the store would otherwise bar earlier releases.
 * lane_abandon - instead of that, drops the open commit with its output, as a crash does. */
void lane_close(struct lane *, bool checkpoint);
void lane_abandon(struct lane *);

/* lane_has_room - whether a piece of work that stores `bytes` may begin.  It then meets no
 * WAIT_ROOM, except from bulk calls.  lane_room - the same as a result. */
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

/* lane_withholds - a full disk holds up or refuses that kind of write. */
static inline bool
lane_withholds(const struct lane *l, enum space_use use)
{
	return (store_rule(l->store, use) != SPACE_GO);
}

/* lane_dirty - flush it with this commit; `bytes` more will be written.  lane_clean - do not. */
void lane_dirty(struct lane *, struct dirty *, size_t bytes);
void lane_clean(struct lane *, struct dirty *);
void lane_flush(struct lane *); /* all of it now */
bool lane_flush_all(struct lane *first); /* that of all owners; false: some has found no room */

/* lane_fire_timers, lane_fire_background - those that are due, until the slice is spent. */
void lane_fire_timers(struct lane *, int64_t now);
void lane_fire_background(struct lane *, int64_t now);

/* lane_is_stalled - its disk has not finished a commit for LANE_STALLED_NS. */
#define LANE_STALLED_NS (5 * NS_PER_S)
static inline bool
lane_is_stalled(const struct lane *l, int64_t now)
{
	return (l->first->in_flight.number != 0 && now - l->first->in_flight.since > LANE_STALLED_NS);
}

/* lane_commit - ends a turn: submits the open commit if none is in flight, and sends the output of
 * those that are durable.  Never waits. */
void lane_commit(struct lane *, int64_t now);

/* lane_events - what has happened to its commits and stores since the last call.
 * lane_wake - passes events to the timers of all its owners. */
static inline unsigned
lane_events(struct lane *l)
{
	unsigned events = l->events;

	l->events = 0;
	return (events);
}

void lane_wake(struct lane *, unsigned events, int64_t now);

/* lane_coming_events - those that a later lane_commit will find, since other threads cause them. */
unsigned lane_coming_events(const struct lane *first);

/* lane_hurry - a lazy lane submits with this turn. */
static inline void
lane_hurry(struct lane *l)
{
	l->first->submit_at = 0;
}

/* lane_due - when it needs its next turn, unless the hub's bell rings before. */
int64_t lane_due(struct lane *, int64_t now);

/* lane_fork - until lane_join, each lane may be used by a thread of its own.  It has an equal part of
 * the commit's room, fires only local timers, and holds its output back. */
void lane_fork(struct lane *);
void lane_join(struct lane *);

/* lane_backlog - bytes of output that are not sent; in a fork, as if all lanes held as much. */
static inline uint64_t
lane_backlog(const struct lane *l)
{
	return (l->first->outbox.end - l->first->outbox.released + l->held.len * l->owners);
}

/* ---- bypassing the commits of the file store (lane_bypass.c) ---- */

/* lane_use_bypass - before the streams are loaded: restores the changes that the file store has lost with an earlier process. */
void lane_use_bypass(struct lane *files, struct lane *memory);

/*
 * lane_begin_bypass - before work on one stream, whose last other work was in `part`.  false: it takes the usual way.
 * lane_cancel_bypass - the work turns out to promise something that outlives the server.  Harmless outside a bypass.
 * lane_end_bypass - after true from the first.  false: the work has taken the usual way after all, as it does
 *	when it has changed more than the keys of that stream.
 */
bool lane_begin_bypass(struct lane *, uint64_t part);
bool lane_end_bypass(struct lane *, struct stream *, int64_t now);

static inline void
lane_cancel_bypass(struct lane *l)
{
	l->bypass.cancelled = true;
}

/* lane_is_overtaken - the output of a bypass has not left yet.  Later work of the first lane may depend on it. */
static inline bool
lane_is_overtaken(const struct lane *first)
{
	return (first->memory != NULL && first->memory->outbox.released < first->memory_end);
}

/* ---- output, all on one ring and so in order (lane_output.c) ---- */

void lane_publish(struct lane *, struct frame_pub *); /* sets its serial */
void lane_deliver(struct lane *, struct frame_pub *); /* likewise; a power cut may undo what it shows */
void lane_tell_raft(struct lane *, struct frame_group *); /* likewise */
void lane_subscribe(struct lane *, const struct frame_sub *);
void lane_unsubscribe(struct lane *, const struct frame_unsub *);

/* lane_memo - it is added to the memos if the open commit becomes durable.
 * lane_use_memos - says to which, and calls `read` for those that an earlier process left unsent. */
void lane_memo(struct lane *, struct str memo);
void lane_use_memos(struct lane *, struct memos *, memo_reader *read, void *arg);

/* lane_finish - the request at that place has had its whole effect. */
void lane_finish(struct lane *, const struct hub_place *);

/* lane_progress - its output so far is done: the next process gets it with VERDICT_STORED and `number`. */
void lane_progress(struct lane *, const struct hub_place *, uint64_t number);

/* For lane.c: verdicts for what an earlier process finished; held output; committed output. */
void lane_recover_output(struct lane *);
void lane_release_held(struct lane *);
void lane_send(struct lane *);

/*
 * For lane_bypass.c.
 * lane_pass_held - what is held from that byte on becomes output of the other lane.
 * lane_memo_copy - as lane_memo, for `copies`.
 * lane_read_unsent_copies - those of an earlier process.  Returns the position behind the last; 0: there is none.
 */
void lane_pass_held(struct lane *, size_t from, struct lane *to);
void lane_memo_copy(struct lane *, struct str copy);
uint64_t lane_read_unsent_copies(struct lane *, memo_reader *read, void *arg);

#endif
