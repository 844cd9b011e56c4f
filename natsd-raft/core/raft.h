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
 *
 * A group's *owner* is the code that applies its entries and makes its snapshots: natsd-js.  An
 * *open* group admits any server; only the meta group, which assigns the streams, is open.
 */
#ifndef RAFT_CORE_RAFT_H
#define RAFT_CORE_RAFT_H

#include <sys/queue.h>

#include "common/base/id_table.h"
#include "common/base/must.h"
#include "common/base/wheel.h"
#include "natsd-raft/core/wire.h"

#define RAFT_SNAPSHOT_MAX ((size_t)1 << 30)
/* How long new messages wait for room in the logs before the leader refuses them, plus up to one
 * heartbeat.  Clients give up after 5 s. */
#define RAFT_CONGESTION_MS 1500
#define RAFT_LOG_LIMIT ((size_t)128 << 20)     /* bytes that one log may use at most */
#define RAFT_MEMORY_BUDGET (4 * RAFT_LOG_LIMIT) /* default bytes for all logs together */

struct raft;

struct raft_message {
	struct str subject, reply, payload;
	uint32_t account;
};

enum { RAFT_RECORD_STATE = 1, RAFT_RECORD_ENTRY = 2, RAFT_RECORD_SNAPSHOT = 3 };

/* The callbacks through which the Raft code sends, writes and reports.  Only changed() may call
 * raft_*() functions. */
struct raft_env {
	void (*send)(void *ctx, const struct raft_message *);
	/* write - queues a record; returns its position, in bytes.  Records become durable in
	 * order.  0: the record need not be waited for. */
	uint64_t (*write)(void *ctx, struct raft *, uint16_t type, struct str record);
	/* changed - called by raft_flush() for each group whose state may have changed. */
	void (*changed)(void *ctx, struct raft *);
	/* read - the result of raft_read(). */
	void (*read)(void *ctx, struct raft *, uint64_t token, uint64_t index);
	/* elected - this server begins to lead, and has sent no message of its term yet.  May be NULL. */
	void (*elected)(void *ctx, struct raft *);
	/* foreign - a message came from a separately founded meta group of the same name.  `leader`
	 * is that group's leader, or 0.  May be NULL. */
	void (*foreign)(void *ctx, struct raft *, uint64_t leader, const struct wire_credentials *);
};

struct raft_host {
	const struct raft_env *env;
	void *ctx;
	uint64_t id;
	struct str name;
	/* The NATS account that carries natsd's own additions to the Raft messages (struct
	 * wire_signal), such as keep-alives.  It is the account of the meta group. */
	uint32_t account;
	struct raft *open_group; /* the meta group; NULL until it is started */
	bool mixed;	  /* some server is down or not natsd */
	uint64_t random;
	int64_t now; /* all times are milliseconds above 0; the caller keeps it up to date */
	/* Bytes that the log can still write on a full disk; the caller keeps it up to date. */
	uint64_t reserve_bytes;
	/* The space set aside for writing on a full disk is about to grow, so large entries wait
	 * for it. */
	bool reserve_grows;
	/* `now` on the server's clock (server_clock.h), in ns; the caller keeps it up to date. */
	int64_t clock;
	int64_t pulse_at;
	/* The bytes of uncommitted entries that each other server may have in flight to this one,
	 * as last announced to them.  UINT64_MAX: no limit. */
	uint64_t flight_limit;
	/* Some server has lowered its limit on the bytes in flight.  The caller clears this. */
	bool flight_limit_fell;
	/* How many keep-alive periods of our silence the other servers are asked to tolerate.  0:
	 * this server is shutting down. */
	unsigned patience;
	struct wheel *timers;
	struct id_table groups;	 /* the started groups, by raft_key() */
	struct id_table remotes; /* the other servers (struct raft_remote), by server id */
	TAILQ_HEAD(, raft) touched, unsynced, backlogged;
	uint64_t written, synced; /* byte positions of the last queued and last durable record */
	bool disk_failed; /* writes to the log fail or hang; the caller keeps it up to date */
	struct buf held; /* messages that wait for the disk */
	struct buf scratch;
	size_t log_bytes, snapshot_bytes, backlog_bytes; /* totals over all groups */
	/* Total bytes of the entries and snapshots of all groups whose logs are kept on disk. */
	size_t file_bytes;
	uint64_t memory_budget; /* bytes for all logs; the caller may lower it */
	uint64_t free_bytes;   /* free disk space; the caller keeps it up to date */
	/* The byte position up to which the log was durable (`synced`) when the free disk space was
	 * last measured. */
	uint64_t free_as_of;
	/* Free disk space kept for natsd-js.  A follower with an oversized log uses it only when
	 * the leader cannot commit without that follower. */
	uint64_t kept_for_js_bytes;
};

enum raft_resource { RESOURCE_NONE, RESOURCE_DISK, RESOURCE_MEMORY };

struct raft_shortage { /* why a leader has no room for new messages */
	enum raft_resource resource;
	/* The member that lacks the resource and is needed for a majority.  0: the leader cannot
	 * compact its own log until more members have stored all messages. */
	uint64_t peer;
};

struct raft_remote { /* another server, shared by all groups that know it */
	uint64_t id;
	/* Serial numbers of the last natsd-only messages (struct wire_signal) to and from the
	 * server. */
	uint64_t sent, received;
	int64_t heard;
	/* Keep-alive periods left until the server counts as down; 0: it is down, or is not
	 * natsd. */
	unsigned patience;
	int64_t down_at; /* when `patience` last ran out; 0: never */
	/* Set by the caller in tests: the server counts as running however late its keep-alive
	 * is. */
	bool vouched;
	/* The server has just reported a full disk; copied to is_full at its next keep-alive. */
	bool said_full;
	bool is_full;	   /* the server reported a full disk with its last keep-alive */
	/* The bytes of uncommitted entries that the server's disk can take from us, as it last
	 * announced. */
	uint64_t flight_limit;
	/* When flight_limit expires, unless the server announces it again. */
	int64_t flight_limit_until;
	unsigned references;
	struct { /* by how much our clock is ahead of that server's, in ns */
		/* Lower and upper bound of how far our clock is ahead of this remote server's, from
		 * its last keep-alive. */
		int64_t least, most;
		int64_t estimate;
	} offset;
	char name[256]; /* the server's name; empty until its first keep-alive arrives */
};

enum raft_support { SUPPORT_NONE, SUPPORT_DOUBTFUL, SUPPORT_FULL };

struct raft_peer { /* a member, this server, or another server that takes part without a vote */
	struct raft_peer *next;
	uint64_t id;
	struct raft_remote *remote; /* NULL for this server */
	int64_t heard, removed; /* when last heard, and when removed from the group; 0: never */
	enum raft_support pre_vote, vote;
	bool member;
	/* The peer has committed an entry that we lack, so we do not count its vote. */
	bool refutes;

	/* Only the leader uses the fields from here on, which describe the peer in the current
	 * term.  `doubt`: the peer reports that it may have lost log entries. */
	bool doubt;
	enum raft_resource lacks; /* the resource of which the peer's log uses too much */
	uint64_t match; /* the peer's log durably equals ours up to this index */
	/* The index up to which the peer has acknowledged the log and holds all messages; 0 while
	 * it has yet to fetch the messages that its snapshot covers. */
	uint64_t complete;
	uint64_t goal;	/* the peer has caught up once `match` reaches this index */
	uint64_t round; /* the latest heartbeat round that the peer answered */
	uint64_t vouch_round;
	struct { /* the peer's latest report that it has no disk space for an entry */
		/* Index of the entry for which the peer has no disk space; 0: it has reported
		 * none. */
		uint64_t index;
		/* When the peer first reported that it has no disk space for entry `index`. */
		int64_t since;
		/* The peer may have lost log entries.  Its report that it has no room for an entry
		 * then does not prove that it never stored that entry. */
		bool in_doubt;
	} refusal;
	struct raft_feed *feed; /* the catch-up that we are sending to the peer; NULL: none */
};

struct raft_entry {
	uint64_t term;
	uint64_t position; /* the entry is durable once host->synced reaches this */
	uint32_t size;
	bool control;
	/* The entry as it is sent to followers: append header, items, and a final zero byte. */
	uint8_t bytes[];
};

struct raft_snapshot {
	struct wire_point at;
	uint64_t position;
	unsigned references;
	struct str members, data; /* both point into bytes[] */
	size_t size;
	uint8_t bytes[]; /* the encoded snapshot, as written to disk and sent to followers */
};

struct raft_log {
	struct raft_entry **entries; /* base.index + 1 to last.index */
	size_t room, bytes;
	/* The point before the first entry held, and the last entry.  `base` is older than the
	 * snapshot while a follower's catch-up needs those entries. */
	struct wire_point base, last;
	uint64_t durable;
};

struct raft_commit_notice { /* what a leader tells its followers of the commit index */
	/* The commit index to put into the next append, and the one sent in the last. */
	uint64_t shown, sent;
	uint64_t awaited;     /* commits up to this index are announced at once */
	/*
	 * Bytes proposed with raft_propose_unawaited(), whose commits may be announced late.  At
	 * COMMIT_NOTICE_DELAY_BYTES it is reset, and that proposal's commit is announced at once.
	 */
	size_t bytes;
	/* Followers are told late of commits that nobody waits for.  This is the earliest time for
	 * the next such notice. */
	int64_t next_at;
};

enum raft_role { RAFT_FOLLOWER, RAFT_CANDIDATE, RAFT_LEADER };

struct raft_mode {
	/* Any server that answers the leader becomes a member; set for the meta group. */
	bool open;
	bool observer;	/* votes and stores, but does not campaign */
	/* This server replaces a former member, so some other member must already have the group's
	 * log.  It therefore votes for no candidate with an empty log, including itself. */
	bool successor;
	bool in_memory; /* the group's entries are not written to disk */
	/* Leaders record where their terms begin, so that diverged logs are detected even after a
	 * compaction (lineage.c). */
	bool has_lineage;
	uint32_t account; /* the account in which the group's messages travel */
};

struct raft_history { /* tells separately founded meta groups apart; see history.c */
	uint64_t id;	    /* the group's random identity as of the last entry; 0: none */
	/* The last index of the meta log at which natsd-js reported that the cluster has no
	 * streams. */
	uint64_t vacant_at;
	/* The meta group's random identity according to the leader's last broadcast; 0: none. */
	uint64_t leader_id;
	bool leader_has_assets;
	bool abandoned; /* the log assigns no stream, and is given up to join another meta group */
	int64_t announced, reported;
	/* When another meta group's leader was last heard, and since when it has been heard while
	 * we had no leader. */
	int64_t foreign_heard, foreign_since;
};

struct raft {
	struct wheel_timer timer;
	struct raft_host *host;
	void *owner;
	TAILQ_ENTRY(raft) touched_link, unsynced_link;
	bool started, touched, unsynced;
	struct raft_mode mode;

	/* The following fields are stored on disk and survive a restart. */
	/* The current term, and the server we voted for (0: none).  Following a leader counts as a
	 * vote for it. */
	uint64_t term, vote;
	uint64_t commit; /* the commit index; the stored value may lag */
	bool doubt;	 /* we may have lost something that we acknowledged */
	/* This server may have lost its latest stored term or vote, not only log entries. */
	bool term_unsure;
	/* After a possible loss of entries: a committed index that our log must reach before we
	 * campaign; 0: none. */
	uint64_t floor;
	/* We were the leader at an orderly restart, and may resume the same term. */
	bool suspended;
	/* The snapshot came from a leader, and natsd-js may not yet have fetched the messages that
	 * it covers. */
	bool incomplete;
	/* The latest snapshot; in a new group it has index 0 and holds only the initial members. */
	struct raft_snapshot *snapshot;
	struct raft_log log;
	uint64_t written, saved_commit;

	/* The highest index up to which the log may be compacted.  A stream's snapshot holds no
	 * messages, so entries must stay until enough members have their messages (compaction.c).
	 * At most the leader's commit index. */
	uint64_t secured;
	/* The oldest and the newest snapshot from natsd-js that cannot replace their entries yet,
	 * because too few members have stored the messages.  NULL: none. */
	struct raft_snapshot *postponed[2];

	/* Membership as of the last entry. */
	struct raft_peer *peers, *self;
	uint32_t size, members;
	uint64_t change_index; /* the last entry that may have changed the membership */
	uint32_t rescue_quorum;
	int64_t rescue_until;
	struct raft_history history;
	struct wire_lineage lineage;
	struct {
		/* The term whose leader has confirmed that its log continues ours; 0: none. */
		uint64_t term;
		/* Index of the last snapshot received from a leader that had confirmed that its log
		 * and ours have not diverged; 0: none. */
		uint64_t snapshot;
	} log_continuity;

	enum raft_role role;
	uint64_t leader;
	bool asleep;
	/* We told the leader that our log is too large, and must notify it once the log has
	 * shrunk. */
	bool said_overfull;
	/* The resource (memory or disk) for lack of which this follower last ignored the leader's
	 * entries.  Reset to RESOURCE_NONE when natsd-js supplies a snapshot. */
	enum raft_resource skipped_for;
	bool diverged; /* a leader contradicts what is committed here; we no longer follow */
	bool log_elsewhere; /* meta group only: another server has shown that it has a log */
	int64_t leader_since; /* when the latest leader became known here; 0: none yet */
	/* On the leader, the index of its term's first entry; on a follower, the leader's last
	 * index when we began to follow it. */
	uint64_t term_start;
	/* The commit index in the leader's last broadcast, even if we ignored its entry. */
	uint64_t leader_commit;
	int64_t leader_commit_at; /* when leader_commit last changed */

	struct {
		uint64_t token; /* identifies replies to the running pre-vote; 0: none runs */
		unsigned attempts;
		/* nats-server does not implement pre-votes, so it cannot grant one.  From this time
		 * on the leader is presumed gone, and a nats-server's reply to our pre-vote may be
		 * counted as a grant. */
		int64_t presume_consent_from;
		/* When to found a new meta group, unless a server with a log appears first; 0: not
		 * planned. */
		int64_t founding_at;
		uint64_t successor; /* the member that the last leader has named, until it is elected; 0: none */
		bool won_in_doubt; /* our last victory needed members that may have lost entries */
	} election;

	/* Recovery state of a member that may have lost log entries, but not its term and vote. */
	struct {
		uint64_t term, leader; /* term and leader of the newest entries that may be lost */
		/* Random value sent when we ask where the leader's log ends, so that a reply to an
		 * earlier process is ignored. */
		uint64_t token;
		/* The last entry of the leader's log.  Once our log reaches it, we again have all
		 * entries that we may have lost.  Index 0: not known. */
		struct wire_point end;
		uint64_t copy_term; /* see raft_note_copy() */
	} loss;

	struct {
		uint64_t token; /* identifies the running catch-up; 0: none runs */
		uint64_t target;
		int64_t progress_at, snapshot_asked;
		struct raft_download *download;
	} catchup;

	struct { /* entries that wait for the disk before they join the log; see entry_backlog.c */
		STAILQ_HEAD(, raft_waiting) entries;
		size_t count;
		/* Links the groups that have entries waiting for the disk (host->backlogged). */
		TAILQ_ENTRY(raft) link;
	} backlog;

	struct {
		struct raft_entry *batch; /* the next entry, still collecting proposals */
		size_t batch_room;
		uint16_t batch_count;
		bool heartbeat_due, busy;
		/* The term's first heartbeat round and the current one.  An append has the round in
		 * its reply subject, so a reply shows which round it answers. */
		uint64_t first_round, round;
		struct raft_commit_notice commit;
		int64_t synced_at;
		struct raft_shortage shortage; /* why the logs have no room for new messages */
		/* Since when the logs have had no room for new messages; 0: they have room. */
		int64_t congested_at;
		/* A follower has asked for a snapshot, and ours is older than the commit index. */
		bool snapshot_wanted;
		uint64_t successor;
		int64_t transfer_until;
		/* The last term in which this leader was stuck at an entry: no majority had disk
		 * space to store it, yet it could not be dropped, since it may already be
		 * committed.  0: none. */
		uint64_t blocked_term;
		struct buf reads;
	} lead;

	char name[];
};

/* ---- the server ---- */

/* raft_host_new - creates the state that all groups of a server share.  `name` is not copied. */
struct raft_host *raft_host_new(const struct raft_env *, void *ctx, struct str name, uint64_t seed,
    int64_t now);
/* Frees the state that all groups share; free the groups first. */
void raft_host_free(struct raft_host *);

void raft_receive(struct raft_host *, const struct raft_message *);
void raft_synced(struct raft_host *, uint64_t position);

/* raft_flush - runs timers, sends proposals, reports changes.  Returns when it is next due. */
int64_t raft_flush(struct raft_host *);

/* raft_host_announce_absence - tells the other servers that we pause for a few seconds (`returning`) or shut
 * down.  During a pause we also tolerate their silence. */
void raft_host_announce_absence(struct raft_host *, bool returning);

/* ---- a group: raft_new, then raft_create or raft_restore, then raft_start ---- */

uint64_t raft_key(struct str name);
struct raft *raft_new(struct raft_host *, struct str name, void *owner);
void raft_free(struct raft *); /* sends and writes nothing; NULL is fine */

/* raft_awaits_log - whether our log is empty although another server is known to have one. */
bool raft_awaits_log(const struct raft *);

/* raft_create - gives the group an empty log.  doubt: the group may have existed on this server
 * before, so acknowledged entries may have been lost. */
void raft_create(struct raft *, const struct wire_members *, bool doubt);

/*
 * raft_restore - replays a stored record.  -1: it is malformed or does not fit the log; nothing
 * changed.
 * raft_restore_state - the same for a RAFT_RECORD_STATE.  With has_gap (earlier records are
 * missing), it takes only term and vote.
 * raft_mark_data_loss - marks the group as having possibly lost entries, its term and its vote.
 * raft_record_data_loss - like raft_mark_data_loss(), but after the replay: also writes the mark to disk, and a
 * leader steps down.
 * raft_forget - drops all but term and vote; raft_create() has to follow.
 * raft_save - writes the group's whole state, as records that replace all earlier ones.
 */
int raft_restore(struct raft *, uint16_t type, struct str record);
int raft_restore_state(struct raft *, struct str record, bool has_gap);
void raft_mark_data_loss(struct raft *);
void raft_record_data_loss(struct raft *);
void raft_forget(struct raft *);
void raft_save(struct raft *);
void raft_save_state(struct raft *); /* writes only the record with the term, vote and flags */

/*
 * raft_suspend - the last call before an orderly restart, after which a leader keeps its term.
 * raft_interrupted - call it after restoring if the last process did not end with raft_suspend().
 * A leader may then have sent entries that it did not store, and needs a new term.
 * raft_stop - hands leadership over and stops taking part.
 */
void raft_suspend(struct raft *);
void raft_interrupted(struct raft *);
void raft_start(struct raft *, struct raft_mode);
void raft_stop(struct raft *);
void raft_set_mode(struct raft *, struct raft_mode);
void raft_touch(struct raft *); /* the next raft_flush() calls changed() for the group */

/* ---- requests; those that return text return NULL, or why they were refused ---- */

/*
 * raft_propose - returns the index that the item will have, or 0.  After one refusal every later
 * proposal of that term is refused too.
 * raft_propose_unawaited - the same, but followers may learn of the commit up to 40 ms later.
 */
uint64_t raft_propose(struct raft *, const struct wire_item *);
uint64_t raft_propose_unawaited(struct raft *, const struct wire_item *);
/* raft_last_accepted - the log's last index, once all accepted proposals have become entries. */
uint64_t raft_last_accepted(const struct raft *);
void raft_forward(struct raft *, struct str proposal); /* sends the proposal to the leader */

/* raft_read - starts a linearizable read (Raft's ReadIndex), whose result is the log index that
 * must be applied before reading.  No result comes unless a quorum confirms that we lead.  A result
 * also stands for all earlier reads, some of which get none of their own if very many are pending.
 * raft_forget_reads cancels the pending reads. */
void raft_read(struct raft *, uint64_t token);
void raft_forget_reads(struct raft *);

const char *raft_add(struct raft *, uint64_t id);
const char *raft_remove(struct raft *, uint64_t id);
/* raft_assign - sets the members, but only if our log is empty and may have been lost. */
void raft_assign(struct raft *, const struct wire_members *);

/*
 * raft_log_is_expendable - whether this server may discard its log of the group.  It may if the log
 * is kept only in memory and the server cannot be elected with it, or if the server is leaving this
 * meta group for a separately founded one.  It then votes even for a candidate with an empty log,
 * and sets `diverged`, which makes natsd-js create the group anew.  A log in memory that contradicts
 * a leader's is discarded too.
 */
bool raft_log_is_expendable(const struct raft *);

/*
 * raft_log_is_stranded - whether a log in memory has lost its leader during a refill.  It cannot win an election, and no other
 * member may be left to campaign.  raft_forget and raft_create make it empty again, without raft_stop.  The member's vote keeps its
 * weight, since no commit has relied on the discarded entries.
 */
bool raft_log_is_stranded(const struct raft *);

/*
 * raft_note_copy - this server's copy of the stream has applied an entry of that term.  If its log
 * in memory is lost, it makes a candidate with an older log remove the entries above its own commit
 * index.  A later leader may have replaced those.  Any that were committed are in the copy, and
 * in the log of each member that stored the later entry and has kept its log.
 */
void raft_note_copy(struct raft *, uint64_t term);

void raft_campaign(struct raft *);
/* raft_transfer - hands leadership to `preferred`, or with 0 to any member. */
void raft_transfer(struct raft *, uint64_t preferred);
void raft_resign(struct raft *); /* hands leadership over without waiting for commits */

/*
 * raft_compact - takes a snapshot: `data` is natsd-js's durable state at the committed `index`.
 * The entries up to there are dropped once enough members have stored their messages
 * (compaction.c).
 */
void raft_compact(struct raft *, uint64_t index, struct str data);

/* raft_note_no_streams - notes that the meta group assigns no stream at this applied index.  Unless later
 * entries follow, the server may discard its log to join a separately founded meta group. */
void raft_note_no_streams(struct raft *, uint64_t index);

/* raft_resize - corrects the guessed number of servers in the meta group. */
void raft_resize(struct raft *, uint32_t size);

/*
 * An operator's remedies when a majority is gone for good: lower the quorum for five minutes, or
 * remove the lost members.  Both can lose committed entries.  heir: no other server takes part any
 * more, so this one becomes the only member even if it had no vote.
 */
const char *raft_rescue(struct raft *, uint32_t quorum);
const char *raft_evict(struct raft *, const struct wire_members *gone, bool heir);

/* ---- state ---- */

void raft_check(const struct raft *); /* checks invariants after a flush; a violation is fatal */
uint64_t raft_applicable(const struct raft *); /* entries up to here may be applied */
const struct raft_entry *raft_entry(const struct raft *, uint64_t index); /* NULL: not held */
struct str raft_entry_items(const struct raft_entry *);
uint32_t raft_quorum(const struct raft *);
/* Returns when the peer was last heard from; 0: never. */
int64_t raft_heard(const struct raft *, const struct raft_peer *);
/* raft_exhausted - the resource of which this log uses more than its share (space.c), if any. */
enum raft_resource raft_exhausted(const struct raft *);
/* raft_budget - the bytes that all logs may use: the smaller of the memory and disk budgets. */
uint64_t raft_budget(const struct raft_host *);
/* raft_flight_limit - the bytes of uncommitted entries, over all groups, that another server's disk
 * can be expected to take from us.  UINT64_MAX if it has plenty of space, or does not say; 0 if
 * it is a natsd that has stopped sending keep-alives and has been silent since. */
uint64_t raft_flight_limit(const struct raft_host *, const struct raft_remote *);
bool raft_wants_snapshot(const struct raft *); /* whether natsd-js should compact the log soon */
/* raft_is_blocked - whether this leader can commit nothing, because no majority has disk space for
 * an entry that an earlier leader may have committed. */
bool raft_is_blocked(const struct raft *);
/* raft_may_elect_another - whether the group has lost its leader, and enough members run to elect
 * another with our vote. */
bool raft_may_elect_another(const struct raft *);
bool raft_is_live(const struct raft *, const struct raft_peer *);
/* raft_is_current - whether the peer has caught up, is live, and is not known to be down. */
bool raft_is_current(const struct raft *, const struct raft_peer *);

#endif
