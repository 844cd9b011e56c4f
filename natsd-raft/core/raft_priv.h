/* raft_priv - shared by the files of the core. */
#ifndef RAFT_CORE_RAFT_PRIV_H
#define RAFT_CORE_RAFT_PRIV_H

#include <sys/param.h>

#include "common/disk/space_level.h"
#include "natsd-raft/core/raft.h"

#define HEARTBEAT_MS 1000
/* A follower campaigns after this long without a heartbeat, plus up to ELECTION_JITTER_MS. */
#define ELECTION_MS 4000
#define ELECTION_JITTER_MS 5000
#define RECENT_MS 3000 /* a peer heard within this time is taken to be running */
/* How long a silent peer is taken to be running after it or this server has announced a pause. */
#define EXCUSED_MS 5000
#define QUORUM_MS 8000
#define PATIENCE 5u /* keep-alive periods (PULSE_MS) after which a silent server counts as down */
#define STALL_MS 2000 /* a catch-up without progress for this long has stalled */
#define QUARANTINE_MS 300000 /* time before a removed server may rejoin the meta group */

/* Hard limits on the bytes of one log.  Normally natsd-js compacts it long before. */
#define LOG_BYTES_LEAD ((size_t)512 << 20) /* above this a leader steps down */
/* A follower with a larger log appends only control entries. */
#define LOG_BYTES_MAX ((size_t)1 << 30)

/*
 * The number that ends an append's reply subject has two parts.  The low ROUND_BITS count the
 * leader's heartbeat rounds.  The high bits say how many entries before the commit index the
 * followers must keep when they compact.
 */
#define ROUND_BITS 50
#define LAG_UNKNOWN (UINT64_MAX >> ROUND_BITS)

#define FOR_PEERS(p, g) for (struct raft_peer *(p) = (g)->peers; (p) != NULL; (p) = (p)->next)

struct raft_feed {
	char inbox[WIRE_SUBJECT_MAX];
	uint64_t token;
	uint64_t acked, sent;
	size_t in_flight; /* bytes sent and not yet acknowledged */
	int64_t active;
	struct raft_snapshot *snapshot; /* being sent in chunks; NULL: entries are being sent */
};

struct raft_arrival { /* an append on its way into the log */
	enum wire_channel channel; /* APPEND or CATCHUP on a follower, PROPOSE on the leader */
	bool native;		   /* APPEND: the sender is a natsd */
	/* For CHANNEL_CATCHUP: the id of our request for the missed entries. */
	uint64_t token;
	struct wire_append append;
	struct str reply;
};

/* entry_backlog.c */
/* Whether the append may go into the log now; if not, queue it with backlog_add(). */
bool backlog_lets_pass(const struct raft *, const struct wire_append *);
void backlog_add(struct raft *, const struct raft_arrival *); /* copies the arrival */
/* Passes the oldest waiting entry on to the log, without waiting for the disk. */
void backlog_release_first(struct raft *);
void backlog_discard(struct raft *);
/* Moves waiting entries into the log for as long as the disk has room, without awaiting a sync. */
void backlog_release_fitting(struct raft *);
/* Whether an entry that waits for the disk can now be written or refused. */
bool backlog_is_ready(const struct raft_host *);
void backlog_run(struct raft_host *);

/* blockage.c */
/* Handles a follower's report that it has no disk space for an entry; the leader may step down. */
void blockage_note_peer_full(struct raft *, struct raft_peer *, const struct wire_signal *);
/* Call it when a follower asks for the entries after `index`; the leader may step down. */
void blockage_note_catchup(struct raft *, struct raft_peer *, uint64_t index);
/* Returns the first entry that a resigning leader removes for lack of disk space; index 0: none. */
struct wire_point blockage_find_cut(const struct raft *);
/* Truncates the log from entry `first` on, if the log has that entry and it is not committed. */
void blockage_cut(struct raft *, struct wire_point first);

/* host.c */
uint64_t host_token(struct raft_host *); /* random, below 2^48 and not 0 */
struct wr host_scratch(struct raft_host *, size_t);
void host_arm(struct raft *, int64_t after, int64_t jitter);
uint64_t host_write(struct raft *, uint16_t type, struct str record);
void host_send(struct raft *, struct str subject, struct str reply, struct str payload);
/* host_send_synced - sends once all that the group has written so far is durable. */
void host_send_synced(struct raft *, struct str subject, struct str reply, struct str payload);
struct str host_subject(const struct raft *, enum wire_channel, uint64_t token,
    char to[WIRE_SUBJECT_MAX]);

/* pulse.c */
struct raft_remote *remote_hold(struct raft_host *, uint64_t id);
void remote_release(struct raft_host *, struct raft_remote *);
/* Whether the peer is a natsd whose keep-alives arrive. */
bool remote_is_up(const struct raft_peer *);
/* Whether the server is a natsd whose keep-alives have ceased, and that has been silent since,
 * apart from late replies.  A nats-server that takes its place ends this once it is heard. */
bool remote_is_down(const struct raft_remote *);
/* Whether the peer may stay silent for longer than usual before it counts as down: the peer or this
 * server has announced a pause, or a test harness has listed the peer as running.  False for
 * NULL. */
bool remote_may_be_silent(const struct raft *, const struct raft_peer *);
void remote_heard(struct raft_host *, struct raft_remote *);
void remote_announce_flight_limit(struct raft_host *);
void remote_pulse(struct raft_host *);
void remote_receive(struct raft_host *, const struct wire_signal *);
void remote_signal(struct raft *, const struct raft_peer *, struct wire_signal);
void remote_signal_all(struct raft *, struct wire_signal);

/* entries.c */
uint64_t entries_term(const struct raft *, uint64_t index); /* index: log.base to log.last */
bool entries_have(const struct raft *, struct wire_point);
struct raft_entry *entries_copy(const struct wire_append *);
void entries_append(struct raft *, struct raft_entry *); /* takes ownership; in memory only */
void entries_store(struct raft *, struct raft_entry *);	 /* entries_append(), and writes to disk */
void entries_truncate(struct raft *, uint64_t last);
/* Frees the entries that the snapshot covers, except those still needed by a follower that is
 * catching up. */
void entries_trim(struct raft *);
void entries_reset(struct raft *, struct wire_point);
void entries_synced(struct raft *);

/* state.c */
void state_write(struct raft *);
void state_write_commit(struct raft *); /* saves the commit index; no message awaits the sync */
/* Records that the end of the log was removed, so that a restart does not bring it back. */
void state_write_cut(struct raft *);

/* membership.c */
typedef enum raft_support support_fn(const struct raft *, const struct raft_peer *, uint64_t);
bool members_agree(const struct raft *, support_fn *, uint64_t argument);
struct raft_peer *members_find(const struct raft *, uint64_t id);
/* Notes that a server was heard, and returns its peer, which may be new.  NULL: the id is 0 or
 * ours, or there are too many non-members. */
struct raft_peer *members_hear(struct raft *, uint64_t id);
bool members_not_all_known(const struct raft *);
void members_now(const struct raft *, struct wire_members *);
uint64_t members_at(const struct raft *, uint64_t index, struct wire_members *);
void members_appended(struct raft *, const struct raft_entry *);
void members_rebuild(struct raft *);
void members_announce(struct raft *, const struct wire_members *);
void members_prune(struct raft *);
void members_free(struct raft *);

/* Defined in history.c, which tells separately founded meta groups apart by a random identity. */
uint64_t history_new_identity(struct raft *); /* returns a new random identity for the group */
/* On the leader: gives the meta group a random identity if it has none, once all members have
 * stored this term's first entry. */
void history_ensure_identity(struct raft *);
/* Returns the append followed by the meta group's identity and members (struct wire_credentials),
 * in the host's scratch buffer. */
struct str history_add_credentials(struct raft *, struct str append);
/* While the meta group has no leader, periodically broadcasts its identity and members. */
void history_announce(struct raft *);
void history_take_announcement(struct raft *, const struct raft_message *);
/* Returns the number that ends the reply subject of our vote requests.  It identifies the pre-vote
 * and, in the meta group, also carries the group's random identity. */
uint64_t history_ballot_token(const struct raft *);
bool history_admits_ballot(const struct raft *, const struct wire_ballot *, struct str reply);
bool history_admits_append(struct raft *, const struct wire_append *);

/* lineage.c */
/* Adds the term that this leader begins to the list of recent terms. */
void lineage_extend(struct raft *, struct wire_lineage *);
/* Asks a candidate or leader to check that its log agrees with ours at our commit index.  The peer
 * may be NULL. */
void lineage_request_check(struct raft *, const struct raft_peer *);
void lineage_compare(struct raft *, const struct wire_signal *);

/* election.c */
void election_follow(struct raft *, uint64_t term); /* becomes a follower without a leader */
void election_leader_lost(struct raft *);
void election_soon(struct raft *);
void election_timeout(struct raft *);
/* The leader has handed over to this member.  If its disk has failed, the others soon campaign.  Any other
 * observer keeps its second, in which natsd-js may let it lead as the last resort. */
void election_name_successor(struct raft *, uint64_t successor);
void election_start(struct raft *); /* starts an election without a pre-vote */
void election_count(struct raft *);
bool election_is_supported_by(const struct raft *, const struct wire_members *);
void election_ballot(struct raft *, const struct raft_message *);
void election_vote(struct raft *, const struct raft_message *);
void election_pre_vote(struct raft *, uint64_t token, const struct raft_message *);

/* follower.c */
void follower_append(struct raft *, const struct raft_message *);
void follower_catchup(struct raft *, uint64_t token, const struct raft_message *);
void follower_snapshot(struct raft *, const struct raft_message *);
void follower_signal(struct raft *, struct raft_peer *leader, const struct wire_signal *);
void follower_take(struct raft *, const struct raft_arrival *); /* stores and answers an append */
void follower_end_catchup(struct raft *);
void follower_end_doubt(struct raft *);
void follower_wake(struct raft *);

/* leader.c */
void leader_begin(struct raft *);
void leader_end(struct raft *);
/* Appends the item as an entry of its own. */
void leader_append(struct raft *, const struct wire_item *);
/* Schedules a heartbeat, also in an idle group that had stopped them. */
void leader_wake(struct raft *);
void leader_timeout(struct raft *);
void leader_append_pending(struct raft *); /* all accepted proposals become entries at once */
/* Broadcasts an entry of `count` items and appends it to the log, which then owns it. */
void leader_send(struct raft *, struct raft_entry *, uint16_t count);
/* Appends the accepted proposals for which the disk has room, and drops the rest.  The leader must
 * then step down or restart. */
void leader_append_fitting(struct raft *);
void leader_flush(struct raft *);
void leader_ack(struct raft *, uint64_t token, const struct raft_message *);
void leader_forwarded(struct raft *, enum wire_channel, const struct raft_message *);
enum raft_support leader_weight(const struct raft *, const struct raft_peer *);

/* lead_transfer.c */
void transfer_continue(struct raft *);
void transfer_received(struct raft *, const struct wire_append *);

/* confirm_lead.c */
void confirm_doubt(struct raft *, struct raft_peer *);
void confirm_flush(struct raft *);

/* feed.c */
void feed_begin(struct raft *, struct raft_peer *, struct wire_point theirs, struct str inbox);
void feed_continue(struct raft *, struct raft_peer *);
void feed_progress(struct raft *, uint64_t token, const struct raft_message *);
void feed_end(struct raft_peer *);

/* snapshot.c */
struct raft_snapshot *snapshot_new(struct wire_point, struct str members, struct str data);
struct raft_snapshot *snapshot_decode(struct str); /* NULL: malformed */
void snapshot_release(struct raft_snapshot *);	   /* NULL is fine */
void snapshot_drop(struct raft *);
/* Makes this the group's snapshot, in memory only.  Takes ownership. */
void snapshot_adopt(struct raft *, struct raft_snapshot *);
/* Adopts the snapshot and writes it to disk, unless it is outdated.  Takes ownership. */
void snapshot_install(struct raft *, struct raft_snapshot *);
/* Installs the leader's snapshot, or only advances the commit index if our log already reaches it.
 * Takes ownership. */
void snapshot_catch_up(struct raft *, struct raft_snapshot *);
void snapshot_send(struct raft *, struct str inbox);
/* Extracts a snapshot from an append; false if there is none.  A malformed one yields NULL. */
bool snapshot_receive(const struct wire_append *, struct raft_snapshot **);
void snapshot_upload(struct raft *, struct raft_peer *);
void snapshot_chunks_asked(struct raft *, struct raft_peer *, const struct wire_signal *);
void snapshot_receive_chunk(struct raft *, struct raft_peer *leader, const struct wire_signal *);
/* Repeats the request for snapshot chunks.  false: no download runs, or it was already repeated. */
bool snapshot_ask_again(struct raft *, struct raft_peer *leader);
void snapshot_end_download(struct raft *);

/* compaction.c */
/* Allows the log to be compacted up to `index`, which enough members have acknowledged.  Installs
 * the snapshots up to that index that were postponed until then. */
void compaction_secure(struct raft *, uint64_t index);
/* Installs a snapshot that came from the leader.  Takes ownership. */
void compaction_install_from_leader(struct raft *, struct raft_snapshot *);
void compaction_forget(struct raft *);
/* On the leader: raises the index up to which the log may be compacted, as far as enough members
 * have stored the committed entries. */
void compaction_review(struct raft *);

static inline struct str
bytes_of(const uint8_t *p, size_t n)
{
	return ((struct str){ (const char *)p, n });
}

/* How many of these bytes of the group's log count in the host's file_bytes. */
static inline size_t
on_disk(const struct raft *g, size_t bytes)
{
	return (g->mode.in_memory ? 0 : bytes);
}

static inline bool
is_within(const struct raft *g, int64_t then, int64_t ms)
{
	return (then != 0 && g->host->now - then < ms);
}

/* space.c */
/* Whether this follower ignores a broadcast append for lack of memory or disk space. */
bool space_skips(struct raft *, const struct wire_append *);
/* Whether this follower, short of space, ignores a catch-up because it expects a snapshot. */
bool space_awaits_snapshot(const struct raft *);
/* Whether the append's entry may be written now, after a sync, or not while the disk is so full. */
enum space_rule space_admits(const struct raft *, const struct wire_append *);
/* Returns how many bytes all groups together may have written but not synced.  Once that is
 * reached, this group's new entries wait in memory instead of being written.  UINT64_MAX: no
 * limit. */
uint64_t space_window(const struct raft *);
/* Whether the disk, as last measured, has room for the append's entry beside all unsynced ones. */
bool space_fits(const struct raft *, const struct wire_append *);
/* Returns the resource (disk, memory or none) that this follower reports as short, so that its
 * leader does not rely on it for new messages. */
enum raft_resource space_lacking(const struct raft *);
/* Whether the disk has no room for new messages, however short the logs are. */
bool space_is_full(const struct raft_host *);
/* space_flight_limit - the limit that this server announces to the others: how many bytes of
 * uncommitted entries its disk can take from each.  UINT64_MAX: no limit. */
uint64_t space_flight_limit(const struct raft_host *);
/* Whether the log uses more than half of its share of memory or disk space. */
bool space_is_half_used(const struct raft *);
void space_freed(struct raft *);  /* after a compaction: tells the leader that we have room */
/* On the leader: notes whether the logs lack memory or disk space for new messages. */
void space_update_shortage(struct raft *);

#endif
