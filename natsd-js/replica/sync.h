/*
 * sync - the one procedure that makes a copy of a stream equal to its leader's, as a pure function of stage and event.
 *
 * Each cause enters it at another stage.  docs/internals/replication.md draws it.  The work of the stages is done in
 * refetch.c (CUT, DISCARD), catchup_receive.c (TRIM, FETCH) and reconcile.c (the others), which report it with replica_sync().
 */
#ifndef NATSD_JS_REPLICA_SYNC_H
#define NATSD_JS_REPLICA_SYNC_H

#include <stdbool.h>

enum sync_stage {
	SYNC_BACKLOG, /* it applies its log, and has not been current since its start or the last stage */
	SYNC_LIVE,
	SYNC_TRIM,	  /* it has all messages of a leader's snapshot, and removes those that the snapshot lacks */
	SYNC_CUT,	  /* it removes its messages from the first bad one on */
	SYNC_CUT_FAILS,	  /* the last attempt at that met an error, so only requests that free space are served */
	SYNC_FETCH,	  /* it gets messages that the log no longer has */
	SYNC_IDS,	  /* and the ids within the duplicate window */
	SYNC_GAPS,	  /* and the sequences that the leader has removed, all at one moment */
	SYNC_REMOVE,	  /* it removes those */
	SYNC_REPLAY,	  /* it applies its log up to that moment, without those */
	SYNC_FULL,	  /* it waits for disk space, and asks for the leader's removals; it still is what its log has made it */
	SYNC_ROOM_GAPS,	  /* the same for an unreconciled copy */
	SYNC_ROOM_REMOVE, /* it removes those, ahead of its log */
	SYNC_DISCARD,	  /* it is offline, and is deleted so that it can be fetched anew */
	SYNC_STAGES
};

enum sync_event {
	SYNC_DONE,	     /* the work of the stage is */
	SYNC_FAILED,	     /* or it cannot be done at present */
	SYNC_REOPENED,	     /* its group, so only what is stored remains */
	SYNC_GOT_SNAPSHOT,   /* and has all its messages */
	SYNC_LACKS_MESSAGES, /* before a snapshot or an entry */
	SYNC_LACKS_REMOVALS, /* damage has destroyed their record, or it was stored as unreconciled */
	SYNC_LACKS_ROOM,     /* its disk is full, and the leader has removed messages that it still holds */
	SYNC_DIFFERS,	     /* by its digest or by a loss, and the leader has all from there on */
	SYNC_UNREADABLE,     /* as a whole, and the leader has all */
	SYNC_NOBODY_TO_ASK,  /* it has to lead, or its leader is a nats-server */
	SYNC_EVENTS
};

enum candidacy {
	CANDIDACY_NONE,	       /* it is elected only to pass its log on */
	CANDIDACY_LAST_RESORT, /* likewise, until no other member has been elected for a while */
	CANDIDACY_FULL,
};

struct sync_rules {
	const char *name;
	bool applies;	   /* the entries of its log */
	bool answers_gets; /* direct ones, as a follower */
	bool snapshots;
	bool complete;	   /* it has all messages and ids up to its place in the log, and needs no other copy */
	bool unreconciled; /* it may differ from a copy that has applied the whole log; this is stored */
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
