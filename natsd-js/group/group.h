/*
 * group - natsd-js's end of a replicated log, which natsd-raft keeps.
 *
 * The leader proposes items, and every member applies the committed ones in order.  Frames to
 * natsd-raft leave through the outbox of the memory lane, so a request that is finished in that lane
 * is proposed exactly once, whenever natsd-js dies.  Proposals are kept until they are applied, and
 * sent again if natsd-raft restarts and keeps its term.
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
	uint64_t index; /* entries up to this one are applied ... */
	uint32_t items; /* ... and so many items of the next */
};

struct log_item {
	uint64_t index, term;
	unsigned type; /* enum group_item_type */
	struct str bytes;
	bool own; /* this server proposed it in its present term */
};

/* None of these may close the group. */
struct group_ops {
	/* apply - after any result but RESULT_OK, the item comes again. */
	enum result (*apply)(struct group *, const struct log_item *);
	/* changed - after a status, and after a round of items. */
	void (*changed)(struct group *);
	/* snapshot - appends the state at `applied`.  RESULT_NONE: there is none at present.  While it is unfinished,
	 * it gets the same buffer, and nothing is applied. */
	enum result (*snapshot)(struct group *, struct buf *);
	/* lost - natsd-raft no longer has what was applied; the log comes from its start.  May be NULL. */
	void (*lost)(struct group *);
};

#define LOG_BUDGET_LEAST ((uint64_t)1 << 20)

struct groups { /* all of this server */
	uint64_t self;
	uint32_t raft_life; /* 0: natsd-raft has not reported yet */
	struct id_table by_id;
	TAILQ_HEAD(, group) list; /* first those that the running natsd-raft has yet to open ... */
	struct timer open_timer;  /* ... in slices */
	uint64_t opened;
	uint64_t log_budget; /* the part of natsd-raft's budget that logs take before they are compacted */
	uint64_t key_id;     /* of all files of natsd-raft; 0: they have several, or it has not said */
	uint64_t in_flight;  /* bytes in `pending` and `held` of all groups */
	int64_t reported_at; /* each election that this server has won before is known here; 0: natsd-raft has not said */
	int64_t prune_at;    /* natsd-raft may have missed the deletion of a group; else TIMER_NEVER */
	void (*elected)(const struct group *); /* any of them has a new leader */
};

struct group_opening { /* as in struct group_open */
	const struct js_account *account;
	uint32_t traffic_account, options, size;
	struct peers peers;
	char name[GROUP_NAME_MAX + 1];
};

struct group {
	struct jetstream *js;
	struct gate gate; /* lets output pass once all that was proposed before it is applied */

	/* The owner sets these before group_open. */
	const struct group_ops *ops;
	struct lane *lane; /* that stores what is applied */
	struct log_position applied;
	uint64_t compact_entries, compact_bytes; /* a snapshot is due after either */
	bool unsynced;				 /* its data is durable only with a checkpoint */

	uint64_t id;	    /* 0: closed */
	struct group_opening opening;
	uint32_t raft_life; /* to which that was sent last */
	TAILQ_ENTRY(group) link;
	bool observer; /* its owner cannot lead */

	bool known; /* the running natsd-raft has sent a status */
	struct group_status status;
	struct group_peer *peers;
	unsigned peer_count;
	int64_t opened_at, leader_changed_at; /* monotonic */
	int64_t leader_since;		      /* ns since the epoch; 0: it never had one */

	/* `ready` is the index at which this server has applied all that its leader had at the time
	 * of the election or the opening.  A leader decides nothing before that. */
	uint64_t ready;
	int64_t took_over_at; /* monotonic: from then on, no other server has led; see GROUP_STATUS */
	uint64_t led_term;    /* the last term that this server has led; 0: none */
	uint64_t entry_term;  /* of the entry that is being applied */
	bool was_current;     /* when it lost its last leader */
	bool leading;
	bool sending; /* proposals go to natsd-raft */
	bool next_is_own; /* the first pending item is the one that is being applied */

	struct fifo committed; /* index u64, term u64, items str32 */
	struct buf pieces;     /* of the next entry */
	size_t item_offset;    /* of the next item in the first entry; 0: not looked up */
	uint64_t received, credit;
	struct timer apply_timer;
	int64_t trim_at; /* of `committed` and `pending` */

	uint64_t proposed, confirmed; /* counts of own items */
	struct fifo pending;	      /* those in between */
	size_t unsent;		      /* bytes at its end */
	size_t awaited;		      /* items among them that followers need at once; the owner may exempt its last */
	size_t pieces_sent;	      /* bytes before those, of proposals that are on their way in pieces */
	struct dirty dirty;
	struct fifo held; /* output: proposed u64, reads_asked u64, PUB frame str32 */
	uint64_t reads_asked, reads_confirmed;
	uint64_t continued_to; /* index of the last snapshot that is proven to continue the log here */

	struct {
		uint64_t entries, bytes; /* applied since the last snapshot */
		size_t last_size;
		bool unfinished;  /* ops->snapshot has to go on */
		bool taken;	  /* since the opening; natsd-raft forgets postponed snapshots when it ends */
		bool premature;	  /* natsd-raft has forgotten a commit, and ignores snapshots beyond those it knows */
		struct buf state; /* taken at `index`, and waiting for `commit` of the lane */
		uint64_t index, commit;
		size_t sent; /* of the state, in pieces */
		uint64_t cut; /* of the store, likewise */
		struct timer timer;
	} compaction;
};

/* ---- group.c ---- */

void group_init(struct group *, struct jetstream *); /* it is closed */
void group_open(struct group *, struct str name, const struct group_opening *);
void group_close(struct group *); /* the log goes on without natsd-js; a closed group is fine */
void group_delete(struct jetstream *, struct str name);
void group_prune(struct jetstream *, struct str kept); /* all others that this process never opened */
bool groups_are_open(const struct groups *); /* the running natsd-raft was told of all */
void group_wake(struct group *);
void group_resume(struct group *, enum result); /* timer_resume() for the next round of items */
void group_compact_soon(struct group *);

/* group_observe - abstains: it gives up the leadership and does not campaign.  An observer that does campaign passes its log on. */
void group_observe(struct group *, bool observer, bool abstains);

/* group_reassign - also the members that natsd-raft is to assume if it loses the log. */
void group_reassign(struct group *, uint32_t traffic_account, const struct peers *, bool joined);

void group_command(struct group *, enum group_verb, uint64_t index, struct str data);
void group_take_frame(struct jetstream *, const struct frame_group *);

/* groups_lack_election - natsd-raft has won the election of some group, and its status has yet to be read. */
bool groups_lack_election(const struct jetstream *);

/* group_is_elected - this server is the leader, though perhaps not ready.
 * group_is_current - it has a leader, and has caught up with it. */
bool group_is_elected(const struct group *);
bool group_is_current(const struct group *);

/* group_await_backlog - applying was held up: the group is not current until it has applied what is committed now. */
void group_await_backlog(struct group *);
bool group_hears_leader(const struct group *); /* it is elected, or has a leader that is not silent */

/* group_owns_entry - this server led the term of the entry that is being applied.  It alone replies and republishes
 * for that entry, whoever leads now. */
bool group_owns_entry(const struct group *);
const struct group_peer *group_peer(const struct group *, uint64_t id); /* never NULL */
struct peers group_peers(const struct group *, unsigned state);		/* with all these bits */

/* ---- group_lead.c ---- */

/* group_propose - space for an item, to be filled at once.  The group is leading. */
struct wr group_propose(struct group *, enum group_item_type, size_t bytes);
void group_propose_bytes(struct group *, enum group_item_type, struct str);

enum admission {
	ADMIT_BULK,    /* whatever clients can cause without end: it may keep all the room in flight taken */
	ADMIT_RESERVE, /* removals, notes and dead letters, which have a reserve beyond that */
	ADMIT_MESSAGE, /* like those, and the logs must have credit for it */
};

/* group_admit - whether more may be proposed.  WAIT_PEER: ask again when ops->changed is called.
 * RESULT_FULL: a message is to be refused; the status says why. */
enum result group_admit(const struct group *, enum admission);

static inline bool
group_is_drained(const struct group *g)
{
	return (g->confirmed == g->proposed);
}

/* group_confirm_read - later output also waits until a majority has confirmed the leadership. */
void group_confirm_read(struct group *);

/* For group.c. */
void group_publish(struct gate *, struct frame_pub *);
bool group_is_next_own(struct group *, const struct log_item *);
void group_confirm_own(struct group *);
enum result group_release_output(struct group *);
void group_send_unsent(struct group *);
void group_resume_sending(struct group *);
void group_drop_proposals(struct group *);

#endif
