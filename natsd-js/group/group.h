/*
 * group - natsd-js's end of a replicated log, which natsd-raft keeps.
 *
 * The leader proposes items, and every member applies the committed ones in order.  Frames to
 * natsd-raft go through the outbox of the lane of memory streams.  A request in that lane is marked
 * as finished in the same commit that queues its proposal, so it is proposed exactly once even if
 * natsd-js crashes.  Proposals are kept until they are applied, and sent again if natsd-raft
 * restarts and keeps its term.
 *
 *	group.c		opening, status, applying, compaction
 *	group_lead.c	proposals, and output that waits for them
 */
#ifndef NATSD_JS_GROUP_GROUP_H
#define NATSD_JS_GROUP_GROUP_H

#include "natsd-js/core/fifo.h"
#include "natsd-js/group/peers.h"
#include "natsd-js/serve/state.h"

struct group;

struct log_position {
	uint64_t index; /* all entries up to this index are applied */
	uint32_t items; /* number of applied items of the entry after `index` */
};

struct log_item {
	uint64_t index, term;
	unsigned type; /* enum group_item_type */
	struct str bytes;
	bool own; /* this server proposed it in its present term */
};

/* Callbacks of the group's owner.  None of them may close the group. */
struct group_ops {
	/* apply - applies a committed item.  After any result but RESULT_OK it is called again with
	 * the same item. */
	enum result (*apply)(struct group *, const struct log_item *);
	/* changed - called after each status from natsd-raft, and after each batch of applied
	 * items. */
	void (*changed)(struct group *);
	/* snapshot - appends the owner's state as of `applied`; RESULT_NONE if that is not possible
	 * now.  After an unfinished result it is called again with the same buffer, and nothing is
	 * applied in between. */
	enum result (*snapshot)(struct group *, struct buf *);
	/* lost - called when natsd-raft has lost log entries that natsd-js has already applied.
	 * The log is then delivered again from its start.  May be NULL. */
	void (*lost)(struct group *);
};

#define LOG_BUDGET_LEAST ((uint64_t)1 << 20)

struct groups { /* all Raft groups of this server */
	uint64_t self;
	/* Which run (life) of natsd-raft has last reported; 0 if none has yet. */
	uint32_t raft_life;
	struct id_table by_id;
	/* All open groups; those that a restarted natsd-raft has yet to open come first. */
	TAILQ_HEAD(, group) list;
	struct timer open_timer; /* reopens the groups in slices after natsd-raft restarts */
	uint64_t opened;
	/* A fraction of the bytes that natsd-raft allows for all logs.  natsd-js derives from it
	 * how large each log may grow before it is compacted. */
	uint64_t log_budget;
	/* Id of the encryption key of natsd-raft's files; 0 if they use several, or it is not
	 * reported yet. */
	uint64_t key_id;
	/* Bytes of unapplied proposals and of the output that waits for them, over all groups. */
	uint64_t in_flight;
	/* For each server that is short of disk space, the most bytes that should be in flight to
	 * it: the data of natsd-raft's last GROUP_FLIGHT_LIMITS frame. */
	struct buf flight_limits;
	/* natsd-raft has reported every election that this server won before this time; 0: no
	 * report yet. */
	int64_t reported_at;
	/* When to look for unused logs, since natsd-raft may have missed a group's deletion;
	 * TIMER_NEVER if there is no need. */
	int64_t prune_at;
	void (*elected)(const struct group *); /* called when any group has a new leader */
};

/* The arguments of GROUP_OPEN (struct group_open), kept for reopening the group. */
struct group_opening {
	const struct js_account *account;
	uint32_t traffic_account, options, size;
	struct peers peers;
	char name[GROUP_NAME_MAX + 1];
};

struct group {
	struct jetstream *js;
	/* Holds back an outgoing message until all items that were proposed before it are
	 * applied. */
	struct gate gate;

	/* The stream, consumer or cluster that owns the group sets these before group_open. */
	const struct group_ops *ops;
	struct lane *lane; /* the lane that stores the effects of applied items */
	struct log_position applied;
	/* A snapshot is due after this many log entries, or this many bytes. */
	uint64_t compact_entries, compact_bytes;
	bool unsynced; /* applied data is durable only after a checkpoint of the store */

	uint64_t id; /* identifies the group in frames; 0: the group is closed */
	struct group_opening opening;
	uint32_t raft_life; /* the life of natsd-raft that was last sent GROUP_OPEN */
	TAILQ_ENTRY(group) link;
	bool observer; /* this member must not serve as the leader, even if it is elected */

	bool known; /* the running natsd-raft has sent a status */
	struct group_status status;
	struct group_peer *peers;
	unsigned peer_count;
	int64_t opened_at, leader_changed_at; /* monotonic clock, in ns */
	/* When the last leader was elected, in ns since the epoch; 0 if there never was one. */
	int64_t leader_since;

	/* The log index that this server must apply to have all that the leader had when it was
	 * elected, or when the group was opened.  A leader decides nothing before it has reached
	 * this index. */
	uint64_t ready;
	/* Monotonic time of this server's last takeover as the leader, as reported by
	 * GROUP_STATUS. */
	int64_t took_over_at;
	uint64_t led_term;   /* the last term that this server has led; 0: none */
	uint64_t entry_term; /* term of the entry that is being applied */
	uint64_t copy_term;  /* the owner of a stream's group sets this; see GROUP_HAS_COPY */
	bool was_current;    /* this member was up to date when it lost its last leader */
	bool leading;
	bool sending;	  /* proposals are passed on to natsd-raft, not just kept in `pending` */
	/* The log item being applied is this server's own oldest proposal in `pending`. */
	bool next_is_own;
	bool polls; /* the item that was just tried has called group_poll */

	struct fifo committed; /* entries to be applied: index u64, term u64, items str32 */
	struct buf pieces;     /* the parts received so far of an entry that spans several frames */
	/* Byte offset of the next item in the first entry of `committed`; 0 if not looked up
	 * yet. */
	size_t item_offset;
	uint64_t received, credit;
	struct timer apply_timer;
	int64_t trim_at; /* when `committed` and `pending` next release spare memory */

	/* How many items this server has proposed, and how many of those are no longer pending. */
	uint64_t proposed, confirmed;
	struct fifo pending; /* items that this server has proposed and not yet applied */
	size_t unsent;	     /* bytes at the end of `pending` not yet sent to natsd-raft */
	/* Number of proposed items, not yet sent to natsd-raft, that followers need without delay.
	 * group_propose counts every item; its caller may subtract one that is not urgent. */
	size_t awaited;
	/* Bytes already sent of a batch of proposals that spans several frames. */
	size_t pieces_sent;
	struct dirty dirty;
	/* Outgoing messages that wait until earlier proposals are applied, or a majority confirms
	 * the leadership.  Each record has the values of `proposed` and `reads_asked` to wait for
	 * (u64 each), then the PUB frame (str32). */
	struct fifo held;
	uint64_t reads_asked, reads_confirmed;
	/* Index of the last leader's snapshot that natsd-raft has proven to come from the same
	 * history as this server's log. */
	uint64_t continued_to;

	struct {
		/* Log entries, and their bytes, applied since the last snapshot. */
		uint64_t entries, bytes;
		size_t last_size;
		bool unfinished; /* ops->snapshot has to be called again */
		/* A snapshot was taken since the group was last opened.  Reopening clears this,
		 * because a restarted natsd-raft may have lost that snapshot. */
		bool taken;
		/* natsd-raft's commit index is below the last entry that natsd-js has received.
		 * natsd-raft ignores a snapshot beyond its commit index, so one taken now may have
		 * to be taken again. */
		bool premature;
		/* The snapshot at log index `index`.  It is sent once the lane's commit number
		 * `commit` is durable. */
		struct buf state;
		uint64_t index, commit;
		size_t sent;  /* bytes of `state` already sent to natsd-raft */
		/* Number of the store's checkpoint that must finish before the snapshot is sent to
		 * natsd-raft. */
		uint64_t cut;
		struct timer timer;
	} compaction;
};

/* ---- group.c ---- */

void group_init(struct group *, struct jetstream *); /* leaves the group closed */
void group_open(struct group *, struct str name, const struct group_opening *);
/* group_close - detaches natsd-js from the log, which natsd-raft keeps running.  Does nothing if
 * the group is closed. */
void group_close(struct group *);
void group_delete(struct jetstream *, struct str name);
/* group_prune - deletes every log that is not named in `kept` and that this process never
 * opened. */
void group_prune(struct jetstream *, struct str kept);
/* groups_are_open - whether the running natsd-raft has been sent GROUP_OPEN for every group. */
bool groups_are_open(const struct groups *);
void group_wake(struct group *);

/* group_poll - the result for an item that waits for something that no event signals.  It is tried again soon. */
enum result group_poll(struct group *);
/* group_resume - schedules the applying of committed entries to continue after the given result:
 * for a WAIT_* result, when that event occurs. */
void group_resume(struct group *, enum result);
void group_compact_soon(struct group *);

/* group_observe - limits this member's role.  observer: it must not serve as the leader.  abstains:
 * it steps down and does not campaign.  An observer that does not abstain is elected only to
 * replicate its log to the others. */
void group_observe(struct group *, bool observer, bool abstains);

/* group_reassign - updates the account that carries the group's traffic, and the members that
 * natsd-raft assumes if it loses the log.  joined: this server is now a full member. */
void group_reassign(struct group *, uint32_t traffic_account, const struct peers *, bool joined);

void group_command(struct group *, enum group_verb, uint64_t index, struct str data);
void group_take_frame(struct jetstream *, const struct frame_group *);

/* groups_have_unread_election - whether this server has become the leader of some group, and
 * natsd-js has yet to read the status frame in which natsd-raft reports that. */
bool groups_have_unread_election(const struct jetstream *);

/* group_is_elected - this server is the leader, though perhaps not ready.
 * group_is_current - it has a leader, and has caught up with it. */
bool group_is_elected(const struct group *);
bool group_is_current(const struct group *);

/* group_await_backlog - makes this member count as not caught up until it has applied all that is
 * committed now.  For use after applying was suspended. */
void group_await_backlog(struct group *);
/* group_hears_leader - whether this server is the leader, or has recently heard from the leader. */
bool group_hears_leader(const struct group *);

/* group_owns_entry - this server led the term of the entry that is being applied.  It alone replies and republishes
 * for that entry, whoever leads now. */
bool group_owns_entry(const struct group *);
/* The peer's state; all zero, never NULL, for an unknown id. */
const struct group_peer *group_peer(const struct group *, uint64_t id);
/* group_peers - the peers that have all the PEER_* bits of `state`. */
struct peers group_peers(const struct group *, unsigned state);

/* ---- group_lead.c ---- */

/* group_propose - proposes an item of `bytes` bytes, which the caller must write at once.  This
 * server must be the leader. */
struct wr group_propose(struct group *, enum group_item_type, size_t bytes);
void group_propose_bytes(struct group *, enum group_item_type, struct str);

enum admission {
	/* Ordinary proposals, which clients can cause in any number.  They wait once the bytes of
	 * unapplied proposals reach the normal limit. */
	ADMIT_BULK,
	/* Proposals for removals, expiry and dead letters.  They may exceed the normal limit on the
	 * bytes of unapplied proposals by a reserve. */
	ADMIT_RESERVE,
	/* The proposal of a stream message.  It has a higher limit on the bytes of unapplied
	 * proposals than ADMIT_BULK, but waits or is refused while the Raft logs lack space. */
	ADMIT_MESSAGE,
};

/* group_admit - whether more may be proposed.  WAIT_PEER: ask again when ops->changed is called.
 * RESULT_FULL: a message is to be refused; the status says why. */
enum result group_admit(const struct group *, enum admission);

static inline bool
group_is_drained(const struct group *g)
{
	return (g->confirmed == g->proposed);
}

/* group_confirm_read - holds back the replies that are sent through this group from now on, until a
 * majority has confirmed that this server still leads.  This prevents stale reads. */
void group_confirm_read(struct group *);

/* Internal: only group.c uses these. */
void group_publish(struct gate *, struct frame_pub *);
bool group_is_next_own(struct group *, const struct log_item *);
void group_confirm_own(struct group *);
enum result group_release_output(struct group *);
void group_send_unsent(struct group *);
void group_resume_sending(struct group *);
void group_drop_proposals(struct group *);

#endif
