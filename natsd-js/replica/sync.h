/*
 * sync - the state machine that makes a copy of a stream equal to its leader's.  The next stage
 * depends only on the current stage and an event; docs/internals/replication.md has the diagram.
 *
 * The first stage depends on what is wrong with the copy.  The work of the stages is done in
 * refetch.c (CUT, DISCARD), catchup_receive.c (TRIM, FETCH) and reconcile.c (the others), which
 * report events with replica_sync().
 */
#ifndef NATSD_JS_REPLICA_SYNC_H
#define NATSD_JS_REPLICA_SYNC_H

#include <stdbool.h>

enum sync_stage {
	/* The copy applies its Raft log, but has yet to work off the entries that were committed
	 * while it was down or in another stage. */
	SYNC_BACKLOG,
	SYNC_LIVE,
	/* The copy has all messages of a leader's snapshot, and removes those that the snapshot
	 * lacks. */
	SYNC_TRIM,
	SYNC_CUT, /* the copy removes its messages from the first lost or differing one on */
	/* Truncating the copy for a repair has failed, so only requests that free space are
	 * served. */
	SYNC_CUT_FAILS,
	SYNC_FETCH,  /* the copy fetches from the leader the messages that the log no longer has */
	SYNC_IDS,    /* the copy fetches the message ids within the duplicate window */
	SYNC_GAPS,   /* the copy fetches the list of sequences that the leader has removed */
	SYNC_REMOVE, /* the copy removes the messages that the leader has listed as removed */
	/* The copy applies its log up to the entry at which the leader listed its removed messages,
	 * and skips those messages. */
	SYNC_REPLAY,
	/* The disk is full, and the copy asks which messages the leader has removed, to make room.
	 * Its contents are still exactly the result of the log entries that it has applied. */
	SYNC_FULL,
	/* The disk is full, and the copy asks which messages the leader has removed, to make room.
	 * The copy may be out of step with the log entries that it has applied; if it is known to
	 * be in step, the stage is SYNC_FULL. */
	SYNC_ROOM_GAPS,
	/* To make room, the copy applies the leader's removals ahead of its log. */
	SYNC_ROOM_REMOVE,
	SYNC_DISCARD, /* the copy is offline, and is deleted so that it can be fetched anew */
	SYNC_STAGES
};

enum sync_event {
	SYNC_DONE, /* the work of the present stage is finished */
	SYNC_FAILED, /* the work of the present stage cannot be done now */
	SYNC_REOPENED, /* the Raft group was reopened or reset, so only stored progress remains */
	SYNC_GOT_SNAPSHOT, /* a leader's snapshot has arrived, and the copy has all its messages */
	SYNC_LACKS_MESSAGES, /* a snapshot or log entry shows that the copy lacks messages */
	/* The copy does not know which messages are deleted: damage has destroyed its record of
	 * them, or a restart came before it had applied the leader's list. */
	SYNC_LACKS_REMOVALS,
	SYNC_LACKS_ROOM, /* the disk is full, and the copy holds messages that the leader removed */
	/* From some sequence on, the copy differs from the leader's or has lost messages, and the
	 * leader can supply all messages from that sequence on. */
	SYNC_DIFFERS,
	SYNC_UNREADABLE, /* the whole copy is unreadable, and the leader can replace it */
	/* No leader can send this copy the deduplication ids and the deleted sequences: this copy
	 * has to lead, or its leader is a nats-server. */
	SYNC_NOBODY_TO_ASK,
	SYNC_EVENTS
};

enum candidacy {
	/* The copy must not serve clients as leader.  It may win an election only to pass its Raft
	 * log on to the other members. */
	CANDIDACY_NONE,
	/* The copy may serve as the leader only after no other member has been elected for a
	 * while. */
	CANDIDACY_LAST_RESORT,
	CANDIDACY_FULL,
};

struct sync_rules {
	const char *name;
	bool applies;	   /* the copy applies the entries of its log in this stage */
	bool answers_gets; /* the copy answers direct gets as a follower */
	bool snapshots;
	/* The copy has all messages and ids up to its position in the log, and needs no other
	 * copy. */
	bool complete;
	/* The copy has yet to match its deduplication ids and deleted messages to the leader's
	 * (reconcile.h).  This fact survives a restart. */
	bool unreconciled;
	enum candidacy candidacy;
};

const struct sync_rules *sync_rules(enum sync_stage);
enum sync_stage sync_next(enum sync_stage, enum sync_event);

static inline bool
sync_is_cutting(enum sync_stage stage)
{
	return (stage == SYNC_CUT || stage == SYNC_CUT_FAILS);
}

static inline bool
sync_is_fetching(enum sync_stage stage)
{
	return (stage == SYNC_TRIM || stage == SYNC_FETCH);
}

static inline bool
sync_is_making_room(enum sync_stage stage)
{
	return (stage == SYNC_FULL || stage == SYNC_ROOM_GAPS || stage == SYNC_ROOM_REMOVE);
}

#endif
