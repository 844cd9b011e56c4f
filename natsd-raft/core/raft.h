/*
 * raft - the consensus protocol of all groups of one server, as a deterministic state machine.
 *
 * It reads no clock and does no I/O.  Inputs are function calls; outputs go to struct raft_env:
 *
 *	host->now = now;
 *	raft_receive(host, &message);  raft_propose(group, &item);  raft_synced(host, position); ...
 *	raft_flush(host);
 *
 * A message that depends on a record is held back until raft_synced() covers the record.  Logs are
 * kept in memory from the last snapshot on.  Callers write only the members that say so.
 * Running out of memory is fatal.  One thread.  docs/internals/raft.md explains the protocol.
 */
#ifndef RAFT_CORE_RAFT_H
#define RAFT_CORE_RAFT_H

#include <sys/queue.h>

#include "common/base/id_table.h"
#include "common/base/must.h"
#include "common/base/wheel.h"
#include "natsd-raft/core/wire.h"

#define RAFT_SNAPSHOT_MAX ((size_t)1 << 30)
#define RAFT_CONGESTION_MS 1500 /* and up to a heartbeat more; clients give up after 5 s */
#define RAFT_LOG_LIMIT ((size_t)128 << 20)     /* the highest credit of one log */
#define RAFT_MEMORY_BUDGET (4 * RAFT_LOG_LIMIT) /* of all */

struct raft;

struct raft_message {
	struct str subject, reply, payload;
	uint32_t account;
};

enum { RAFT_RECORD_STATE = 1, RAFT_RECORD_ENTRY = 2, RAFT_RECORD_SNAPSHOT = 3 };

/* Only changed() may call back into the core. */
struct raft_env {
	void (*send)(void *ctx, const struct raft_message *);
	/* write - queues a record; returns its position, in bytes.  Records become durable in
	 * order.  0: the record need not be waited for. */
	uint64_t (*write)(void *ctx, struct raft *, uint16_t type, struct str record);
	/* changed - from raft_flush(), for each group that had an input. */
	void (*changed)(void *ctx, struct raft *);
	/* read - the result of raft_read(). */
	void (*read)(void *ctx, struct raft *, uint64_t token, uint64_t index);
	/* elected - this server begins to lead, and has sent no message of its term yet.  May be NULL. */
	void (*elected)(void *ctx, struct raft *);
	/* foreign - a heartbeat of an open group's namesake, which was founded apart.  leader 0: it has none.  May be NULL. */
	void (*foreign)(void *ctx, struct raft *, uint64_t leader, const struct wire_credentials *);
};

struct raft_host {
	const struct raft_env *env;
	void *ctx;
	uint64_t id;
	struct str name;
	uint32_t account; /* of signals: that of the open group */
	struct raft *open_group; /* NULL: none has started */
	bool mixed;	  /* some server is down or not natsd */
	uint64_t random;
	int64_t now; /* all times are milliseconds above 0; the caller keeps it up to date */
	uint64_t reserve_bytes; /* likewise: that the log can still write on a full disk */
	int64_t clock; /* the same moment on the server's clock (server_clock.h); the caller keeps it up to date */
	int64_t pulse_at;
	unsigned patience; /* that its pulses ask for; 0: it is shutting down */
	struct wheel *timers;
	struct id_table groups;	 /* the started ones, by raft_key() */
	struct id_table remotes; /* by server id */
	TAILQ_HEAD(, raft) touched, unsynced;
	uint64_t written, synced; /* positions */
	bool disk_failed; /* no sync is expected; the caller keeps it up to date */
	struct buf held; /* messages that wait for the disk */
	struct buf scratch;
	size_t log_bytes, snapshot_bytes; /* of all groups */
	uint64_t memory_budget; /* for all logs; the caller may lower it */
	uint64_t free_bytes;   /* on the disk; the caller keeps it up to date */
	uint64_t free_as_of;   /* `synced` when that was measured */
	uint64_t spared_bytes; /* of the free ones, a follower takes these only when its leader needs it */
};

enum raft_resource { RESOURCE_NONE, RESOURCE_DISK, RESOURCE_MEMORY };

struct raft_shortage { /* why a leader has no credit for new messages */
	enum raft_resource resource;
	uint64_t peer; /* the needed member whose log lacks it; 0: the leader keeps its log until more copies are complete */
};

struct raft_remote { /* another server, shared by all groups that know it */
	uint64_t id;
	uint64_t sent, received; /* serial numbers of signals */
	int64_t heard;
	unsigned patience; /* pulse periods left; 0: it is down, or not natsd */
	bool vouched;	   /* it is known to run and to be reachable, however late its pulse; the caller may set it */
	bool said_full;	   /* since its last pulse */
	bool is_full;	   /* its disk, as of its last pulse */
	unsigned references;
	struct { /* of our clock to its clock, in ns */
		int64_t least, most; /* by its last pulse */
		int64_t estimate;
	} offset;
	char name[256]; /* from its pulse */
};

enum raft_support { SUPPORT_NONE, SUPPORT_DOUBTFUL, SUPPORT_FULL };

struct raft_peer { /* a member, this server, or another server that takes part without a vote */
	struct raft_peer *next;
	uint64_t id;
	struct raft_remote *remote; /* NULL for this server */
	int64_t heard, removed;	    /* when; 0: never */
	enum raft_support pre_vote, vote;
	bool member;
	bool refutes; /* it has committed an entry that this candidate lacks */

	/* Kept by the leader, for its term. */
	bool doubt;
	enum raft_resource lacks; /* its log is overfull */
	uint64_t match; /* its log durably equals ours up to here */
	uint64_t complete; /* up to here it also has all that its snapshot describes */
	uint64_t goal;	/* it has caught up once match is here */
	uint64_t round; /* the latest that it answered */
	uint64_t vouch_round;
	struct raft_feed *feed; /* its catch-up; NULL: none */
};

struct raft_entry {
	uint64_t term;
	uint64_t position; /* of its record */
	uint32_t size;
	bool control;
	uint8_t bytes[]; /* as broadcast: head, items, one zero */
};

struct raft_snapshot {
	struct wire_point at;
	uint64_t position;
	unsigned references;
	struct str members, data; /* within bytes */
	size_t size;
	uint8_t bytes[]; /* as stored, and as sent in chunks */
};

struct raft_log {
	struct raft_entry **entries; /* base.index + 1 to last.index */
	size_t room, bytes;
	struct wire_point base, last; /* base is before the snapshot while a catch-up needs it */
	uint64_t durable;
};

struct raft_telling { /* what a leader tells its followers of the commit index */
	uint64_t shown, sent; /* in the next append; in the last */
	uint64_t awaited;     /* up to here each commit is shown at once */
	size_t bytes;	      /* proposed since then */
	int64_t next_at;      /* other commits are not shown before */
};

enum raft_role { RAFT_FOLLOWER, RAFT_CANDIDATE, RAFT_LEADER };

struct raft_mode {
	bool open;	/* any server that answers is made a member: the meta group */
	bool observer;	/* votes and stores, but does not campaign */
	bool successor; /* the group has a log somewhere: an empty one gets no vote, not even our own */
	bool in_memory; /* its entries take no space on the disk */
	bool has_lineage; /* its leaders record their terms, so that a fork is found after a compaction too */
	uint32_t account; /* of its messages */
};

struct raft_history { /* of an open group; see history.c */
	uint64_t id;	    /* as of the last entry; 0: none */
	uint64_t vacant_at; /* the owner has no assets as of this index */
	uint64_t leader_id; /* from the leader's last broadcast, like the next */
	bool leader_has_assets;
	bool abandoned; /* it has no assets, and gives way to another history */
	int64_t announced, reported;
	int64_t foreign_heard, foreign_since; /* the leader of another; since when without a leader of our own */
};

struct raft {
	struct wheel_timer timer;
	struct raft_host *host;
	void *owner;
	TAILQ_ENTRY(raft) touched_link, unsynced_link;
	bool started, touched, unsynced;
	struct raft_mode mode;

	/* Persistent. */
	uint64_t term, vote; /* the vote goes to the term's leader as soon as we follow one */
	uint64_t commit; /* saved lazily */
	bool doubt;	 /* we may have lost something that we acknowledged */
	bool term_unsure; /* in doubt: even a term or a vote */
	uint64_t floor;	 /* in doubt: an index known to be committed */
	bool suspended;	 /* we were leading at an orderly stop */
	bool incomplete; /* the snapshot is a leader's, and the owner has made none since */
	struct raft_snapshot *snapshot; /* a new group's has index 0 and the first members */
	struct raft_log log;
	uint64_t written, saved_commit;

	uint64_t secured; /* no member compacts beyond it; at most the leader's commit index */
	struct raft_snapshot *postponed[2]; /* the oldest and the newest of the owner's that are beyond it */

	/* Membership as of the last entry. */
	struct raft_peer *peers, *self;
	uint32_t size, members;
	uint64_t change_index; /* of the last entry that set it */
	uint32_t rescue_quorum;
	int64_t rescue_until;
	struct raft_history history;
	struct wire_lineage lineage;
	struct {
		uint64_t term;	   /* whose leader has confirmed that its log continues ours; 0: none */
		uint64_t snapshot; /* index of the last one that such a leader has sent */
	} kinship;

	enum raft_role role;
	uint64_t leader;
	bool asleep;
	bool said_overfull; /* to the leader, which may be waiting for that to end */
	enum raft_resource skipped_for; /* it has ignored entries since the owner last made a snapshot */
	bool diverged; /* a leader contradicts what is committed here; we no longer follow */
	bool log_elsewhere; /* an open group: some server has shown that it has a log */
	int64_t leader_since; /* of the last one; 0: it has had none */
	uint64_t term_start; /* the leader's first index, or its last when we first heard it */
	uint64_t leader_commit;	  /* of the leader's last broadcast, even an ignored one ... */
	int64_t leader_commit_at; /* ... and when that index last changed */

	struct {
		uint64_t token; /* of the running pre-vote; 0: none */
		unsigned attempts;
		int64_t foreign_from; /* from then on any reply of a nats-server is a pre-vote */
		int64_t founding_at;  /* of an open group, unless a log shows up before; 0: not planned */
	} election;

	struct { /* in doubt, but sure of the term */
		uint64_t term, leader; /* of the last entries that may be lost */
		uint64_t token;	       /* tells answers to this process from older ones */
		struct wire_point end; /* a log that holds it lacks nothing; index 0: not known */
	} loss;

	struct {
		uint64_t token; /* of the running catch-up; 0: none */
		uint64_t target;
		int64_t progress_at, snapshot_asked;
		struct raft_download *download;
	} catchup;

	struct {
		struct raft_entry *batch; /* being filled */
		size_t batch_room;
		uint16_t batch_count;
		bool heartbeat_due, busy;
		uint64_t first_round, round; /* appends carry the round in their reply subject */
		struct raft_telling commit;
		int64_t synced_at;
		struct raft_shortage shortage; /* why the logs have no room for new messages ... */
		int64_t congested_at;		/* ... and since when; 0: they have */
		bool snapshot_wanted; /* by a follower, and newer than the last one */
		uint64_t successor;
		int64_t transfer_until;
		struct buf reads;
	} lead;

	char name[];
};

/* ---- the server ---- */

/* raft_host_new - the server's name stays the caller's. */
struct raft_host *raft_host_new(const struct raft_env *, void *ctx, struct str name, uint64_t seed,
    int64_t now);
void raft_host_free(struct raft_host *); /* after its groups */

void raft_receive(struct raft_host *, const struct raft_message *);
void raft_synced(struct raft_host *, uint64_t position);

/* raft_flush - runs timers, sends proposals, reports changes.  Returns when it is next due. */
int64_t raft_flush(struct raft_host *);

/* raft_host_leave - tells the other servers that we are back in seconds, or that we are gone.  A host that runs on waits as long for them. */
void raft_host_leave(struct raft_host *, bool returning);

/* ---- a group: raft_new, then raft_create or raft_restore, then raft_start ---- */

uint64_t raft_key(struct str name);
struct raft *raft_new(struct raft_host *, struct str name, void *owner);
void raft_free(struct raft *); /* sends and writes nothing; NULL is fine */

/* raft_awaits_log - its group is known to have a log, of which it has not yet received any. */
bool raft_awaits_log(const struct raft *);

/* raft_create - an empty log.  doubt: the group may have existed on this server before. */
void raft_create(struct raft *, const struct wire_members *, bool doubt);

/*
 * raft_restore - replays a record.  -1: it is malformed or does not fit; nothing changed.
 * raft_restore_state - the same for a state record.  For a log that has a gap, it takes only term and vote.
 * raft_distrust - records were lost: the member is in doubt, also of its term and vote.
 * raft_doubt - the same after the replay, also for a running group, which stops leading.  It is recorded.
 * raft_forget - drops all but term and vote, which stay trusted; raft_create() has to follow.
 * raft_save - writes records that replace all earlier ones.
 */
int raft_restore(struct raft *, uint16_t type, struct str record);
int raft_restore_state(struct raft *, struct str record, bool has_gap);
void raft_distrust(struct raft *);
void raft_doubt(struct raft *);
void raft_forget(struct raft *);
void raft_save(struct raft *);

/*
 * raft_suspend - the last call before an orderly restart, after which a leader keeps its term.
 * raft_interrupted - after restoring, unless nothing has run since raft_suspend().  A leader may
 *	then have sent entries that it did not store, and needs a new term.
 * raft_stop - hands leadership over and stops taking part.
 */
void raft_suspend(struct raft *);
void raft_interrupted(struct raft *);
void raft_start(struct raft *, struct raft_mode);
void raft_stop(struct raft *);
void raft_set_mode(struct raft *, struct raft_mode);
void raft_touch(struct raft *); /* changed() follows */

/* ---- requests; those that return text return NULL, or why they were refused ---- */

/* raft_propose - returns the index that the item will have, or 0.  After one refusal every later
 * proposal of that term is refused too.  Followers may hear of an unawaited item's commit up to 40 ms later. */
uint64_t raft_propose(struct raft *, const struct wire_item *);
uint64_t raft_propose_unawaited(struct raft *, const struct wire_item *);
void raft_forward(struct raft *, struct str proposal); /* to the leader */

/* raft_read - asks for an index from which on the applied state is linearizable.  There is no
 * result unless we lead and a quorum confirms it, nor after raft_forget_reads. */
void raft_read(struct raft *, uint64_t token);
void raft_forget_reads(struct raft *);

const char *raft_add(struct raft *, uint64_t id);
const char *raft_remove(struct raft *, uint64_t id);
void raft_assign(struct raft *, const struct wire_members *); /* for a server in doubt whose log is still empty */

/* raft_log_is_expendable - it is in memory and cannot win, as a learner's.  Such a server votes for an empty log as if it had none.
 * It has then `diverged`, and its owner creates the group anew.  So it is with an abandoned history. */
bool raft_log_is_expendable(const struct raft *);

void raft_campaign(struct raft *);
void raft_transfer(struct raft *, uint64_t preferred); /* 0: to any member */
void raft_resign(struct raft *);		       /* the same, without waiting for the proposals in flight */

/* raft_compact - data is the durable state at a committed index.  The log up to it is dropped as soon as no member
 * can lose a needed copy of a message by that snapshot; compaction.c has the rule. */
void raft_compact(struct raft *, uint64_t index, struct str data);

/* raft_vacate - the state of an open group at this applied index has no assets.  Without later entries, the group gives way to
 * a namesake that was founded apart. */
void raft_vacate(struct raft *, uint64_t index);

/* raft_resize - corrects the guessed size of an open group. */
void raft_resize(struct raft *, uint32_t size);

/* An operator's ways out when a majority is gone for good.  Both can lose committed entries.
 * heir: no other server takes part any more, so a learner becomes the only member. */
const char *raft_rescue(struct raft *, uint32_t quorum);
const char *raft_evict(struct raft *, const struct wire_members *gone, bool heir);

/* ---- state ---- */

void raft_check(const struct raft *); /* its invariants, after a flush; a violation is fatal */
uint64_t raft_applicable(const struct raft *); /* entries up to here may be applied */
const struct raft_entry *raft_entry(const struct raft *, uint64_t index); /* NULL: not held */
struct str raft_entry_items(const struct raft_entry *);
uint32_t raft_quorum(const struct raft *);
int64_t raft_heard(const struct raft *, const struct raft_peer *); /* when; 0: never */
enum raft_resource raft_exhausted(const struct raft *); /* of which its log has used up its credit (space.c) */
uint64_t raft_budget(const struct raft_host *);		 /* bytes for all logs, of the scarcer resource */
bool raft_wants_snapshot(const struct raft *); /* the owner should compact at its first opportunity */
bool raft_may_elect_another(const struct raft *); /* it has no leader, and enough members are running */
bool raft_is_live(const struct raft *, const struct raft_peer *);
bool raft_is_current(const struct raft *, const struct raft_peer *);

#endif
