/*
 * group_frame - the meaning of the GROUP frame, which is all that natsd-js and natsd-raft exchange.
 *
 * natsd-js decides which groups exist and what their entries mean; natsd-raft orders the entries and
 * makes them durable.  Either process may restart while the other runs:
 *
 *   - natsd-raft sends READY when it starts and after each HELLO of natsd-js.  natsd-js copies the
 *     `life` of the newest READY into its frames, and natsd-raft drops frames of any other life.  On
 *     a READY with a new life natsd-js opens all its groups again.
 *   - natsd-js may repeat frames after a crash.  natsd-raft drops a frame whose tail.serial is not
 *     above the highest that it has seen.
 *   - A group runs from its first OPEN until DELETE or the end of natsd-raft.  Without natsd-js it
 *     keeps voting, replicating and leading; a leader hands over when that has lasted 5 s.
 *
 * `id` names a group in all frames after its OPEN; a frame with an unknown id is dropped.  Each OPEN
 * of a name replaces the id that it had.  Ids stay valid across a restart of natsd-js.
 *
 * A client's request to a new leader can reach natsd-js before the STATUS that reports the
 * election.  So natsd-raft publishes the time of an election that it has won in the ring's shared
 * memory (hub_set_notice), before any other server can know the result.
 *
 * An upgrade replaces one process after the other, so no layout changes.  Unknown verbs and bits are ignored.
 */
#ifndef COMMON_MESSAGE_GROUP_FRAME_H
#define COMMON_MESSAGE_GROUP_FRAME_H

#include "common/base/buf.h"
#include "common/base/cursor.h"

#define GROUP_NAME_MAX	   64u
#define GROUP_PEERS_MAX	   1024u
/* The bits of a group's id from this one up hold the life number of the natsd-js that opened it. */
#define GROUP_ID_LIFE_SHIFT 44
#define GROUP_CREDIT_BYTES ((uint64_t)1 << 20)
/* The least disk space that natsd-raft reserves, so that it can still write on a full disk. */
#define GROUP_RESERVE_BYTES ((uint64_t)2 << 20)

/* A peer id is the hash of a server's name: its eight characters, read as a little-endian number.
 * 0 is nobody. */
#define PEER_ID_BYTES 8u

struct peer_text {
	char text[PEER_ID_BYTES + 1];
};

uint64_t peer_of_name(struct str server_name);
uint64_t peer_of_text(struct str); /* 0: malformed.  A valid id is safe in a subject */
struct peer_text peer_text(uint64_t); /* empty for 0 */

static inline unsigned
majority_of(unsigned members)
{
	return (members / 2 + 1);
}

enum group_verb {
	/* ---- from natsd-js ---- */
	/*
	 * Starts a group from its stored log or, without one, with the given peers.  data: struct
	 * group_open.  A group that already runs only takes the new id, the option GROUP_OBSERVER
	 * and the account for its Raft messages.  The answer is STATUS, then everything committed
	 * above `index`.  An `index` beyond the end of the log counts as 0.
	 */
	GROUP_OPEN = 1,
	/* Deletes the group named in `data`, which need not be open.  A leader first hands over its
	 * leadership. */
	GROUP_DELETE,
	/*
	 * Proposes items for the log.  data: items of the types NORMAL and SNAPSHOT.  All are
	 * appended, in order and with nothing between them, if this server leads in `term`; else
	 * none.  A leader that drops a proposal for any reason steps down, so the items of a term
	 * have no gap.  index: 1 if no client reads them from a follower, which may then hear of
	 * their commit up to 40 ms later.
	 */
	GROUP_PROPOSE,
	/*
	 * Flow control: natsd-js has consumed `index` more bytes of committed entries.  It must
	 * report after GROUP_CREDIT_BYTES, since natsd-raft may stop sending entries when twice as
	 * much is unconsumed.
	 */
	GROUP_CREDIT,
	/*
	 * Gives natsd-raft a snapshot: `data` is the state at the committed `index`.  Once it is
	 * durable, the entries up to there may be dropped, and members that lag get the snapshot
	 * instead.  The frame also confirms that this server has all messages that the previous
	 * snapshot covers.
	 */
	GROUP_COMPACT,
	/* Makes this server an observer (index 1) or ends that (index 0).  An observer votes and
	 * replicates but never campaigns; if it leads, it hands the leadership over. */
	GROUP_OBSERVE,
	/*
	 * Asks a majority to confirm that this server still leads in `term`, for a linearizable
	 * read.  `index` is a rising request number.  The reply, GROUP_READ_OK, returns it and also
	 * answers all lower numbers.
	 */
	GROUP_READ,

	/* In the next three commands, `index` is a peer id.  They get no reply: success shows in a
	 * later GROUP_STATUS, and a command that Raft's rules forbid is ignored. */
	GROUP_STEP_DOWN, /* hands leadership to the peer whose id is in `index`; 0: to any member */
	GROUP_ADD_PEER,
	GROUP_REMOVE_PEER,
	/* Removes lost members from a GROUP_MANAGED group without a leader.  data: their ids;
	 * index: 1 if no other server is assigned. */
	GROUP_EVICT,
	/* Tells a server that joined without a vote (GROUP_JOINING) which peers are assigned to the
	 * group.  data: their ids, which count as the members until a log names the members. */
	GROUP_JOINED,
	GROUP_RESCUE, /* lowers the quorum to `index` for five minutes, after a majority was lost */
	GROUP_RESIZE, /* index: the expected size of a meta group that does not know all peers yet */

	/* ---- from natsd-raft ---- */
	GROUP_READY,
	/*
	 * Reports a group's state; data: struct group_status.  Changes are sent at once, except
	 * those of `commit`, `last`, `match` and PEER_CURRENT, which are sent at most every 100 ms.
	 * On a leader, `index` is when it took over from another server, in monotonic ns, or 0 if
	 * no other has led the group.  An orderly restart of natsd-raft keeps that time.
	 */
	GROUP_STATUS,
	/*
	 * Delivers the committed entry at `index`; entries come in order.  data: the entry's items,
	 * which may have other types than NORMAL and SNAPSHOT.  Entries that were compacted away
	 * are replaced by one frame with the snapshot's index and a single SNAPSHOT item.
	 *
	 * For the meta group, natsd-raft stores the commit index (without an extra sync), so that
	 * after a restart it can deliver the committed entries before there is a leader.
	 */
	GROUP_COMMITTED,
	GROUP_READ_OK,
	/*
	 * Reports when the other servers were last heard.  Sent without a group id, about once a
	 * second and after each election that this server wins.  data: for each server, its peer id
	 * (u64) and that time (i64, monotonic ns).  index: the time up to which GROUP_STATUS has
	 * reported all elections won; 0 from releases up to 1.1.0.
	 */
	GROUP_CONTACTS,

	/* ---- more from natsd-js ---- */
	/*
	 * Deletes all groups except those named in data (str16 each) and those opened with an id of
	 * at least `index`.  Sent after either process has started, since a DELETE may have been
	 * lost.
	 */
	GROUP_PRUNE,
	/* Forwards a proposal to the leader on another server; it may get lost.  data: the bytes of
	 * one ITEM_NORMAL. */
	GROUP_FORWARD,

	/* A frame's data is sent ahead in pieces if it exceeds group_piece_bytes(); index: the
	 * piece's offset.  The frame itself then follows without data, and the receiver uses the
	 * joined pieces.  Other frames may come in between. */
	GROUP_STATE_PIECE, /* part of the data of the next COMPACT */
	GROUP_ITEMS_PIECE, /* part of the data of the next PROPOSE or COMMITTED */

	/* From natsd-raft, in place of the first STATUS: the stored log is another server's (see
	 * GROUP_UNPROVEN). */
	GROUP_FOREIGN,
	/*
	 * Server-wide figures that natsd-raft sends with each GROUP_CONTACTS.
	 * index: the bytes that all logs together may use.
	 * term: the id of the encryption key if all log files use that key, else 0.
	 * data: for each server, its peer id (u64), then a lower bound and an estimate of how far
	 * our clock is ahead of its clock (i64 each, ns).
	 */
	GROUP_MEASURES,

	/* From natsd-js: the meta group assigns no stream as of the applied `index`, so the server
	 * may discard its log to join a separately founded meta group. */
	GROUP_VACANT,
	/* From natsd-raft, about once a second while a separately founded meta group is heard.
	 * index: its leader, or 0; term: 1 if it has streams; data: its members. */
	GROUP_OTHER_HISTORY,
	/* From natsd-raft, just before it delivers a leader's snapshot at `index`: the snapshot is
	 * proven to stem from a continuation of this server's log, not from a log that diverged or
	 * was started anew. */
	GROUP_CONTINUED,
	/*
	 * From natsd-raft, with each GROUP_CONTACTS and whenever a limit falls.  data: for each
	 * server with little disk space, this one included, its peer id and the bytes that all
	 * groups together should have in flight to it (u64 each).  A natsd that is down has 0.
	 */
	GROUP_FLIGHT_LIMITS,
};

static inline size_t
group_piece_bytes(int64_t ring_bytes)
{
	return (ring_bytes < 32 << 20 ? (size_t)ring_bytes / 8 : (size_t)4 << 20);
}

/* group_pieces_add - appends a piece of data that was split over several frames.  Returns 0, or -1
 * if memory is lacking or `offset` does not continue the earlier pieces. */
int group_pieces_add(struct buf *, uint64_t offset, struct str piece);

/* ---- items, as in an entry of nats-server: | 1 + length u32 | type u8 | bytes | ---- */

enum group_item_type { ITEM_NORMAL = 0, ITEM_ADD_PEER = 3, ITEM_REMOVE_PEER = 4, ITEM_SNAPSHOT = 6 };
#define GROUP_ITEM_HEAD 5u

static inline void
group_item_head(struct wr *out, unsigned type, size_t bytes)
{
	wr_u32(out, (uint32_t)bytes + 1);
	wr_u8(out, (uint8_t)type);
}

/* group_item_next - reads the next item of an entry.  Returns false at the end, or for a malformed
 * item, which also sets the reader's error flag. */
bool group_item_next(struct rd *, unsigned *type, struct str *bytes);

/* ---- OPEN ---- */

enum group_option {
	/* A server becomes a member only by GROUP_ADD_PEER, not just by answering the leader.  Set
	 * for every group except the meta group. */
	GROUP_MANAGED = 1,
	GROUP_VOLATILE = 2,  /* log and snapshot are in memory, and survive only restart-raft */
	GROUP_NEW = 4,	     /* the stream or consumer is new: an empty log has lost nothing */
	GROUP_PREFERRED = 8, /* this server campaigns at once if the group never had a term */
	GROUP_JOINING = 16,  /* this server replicates without a vote until the leader adds it */
	GROUP_OBSERVER = 32,
	/* This server replaces a member, so the group has a log and must not be founded anew. */
	GROUP_SUCCESSOR = 64,
	/* The store directory may be another server's.  If it has a log in which this server is
	 * neither a member nor a removed one, the group is not started, and the reply is
	 * GROUP_FOREIGN. */
	GROUP_UNPROVEN = 128,
	/* This server's copy of the stream has applied an entry of the frame's `term`, which is the
	 * latest that natsd-js remembers.  A copy in memory outlives a log in memory. */
	GROUP_HAS_COPY = 256,
};

struct group_open {
	struct str name;
	struct str account;	  /* the stream's or consumer's account, for /raftz */
	uint32_t traffic_account; /* the account in which the Raft messages travel */
	uint32_t options;
	uint32_t size;	  /* expected number of members; at least the number of ids in `peers` */
	struct str peers; /* the members' ids, PEER_ID_BYTES each, including this server's */
};

/* ---- STATUS ---- */

enum group_state { /* bits */
	GROUP_CHANGING = 1, /* a membership change is not committed */
	GROUP_CATCHING_UP = 2,
	GROUP_LEARNER = 4, /* this server is not among the members */
	GROUP_RESCUED = 8,
	GROUP_FAILED = 16,   /* the log cannot be written, or the group has stopped here */
	/* The log contradicts the leader's, or was given up.  Without GROUP_FAILED, the next OPEN
	 * discards it. */
	GROUP_DIVERGED = 32,
	GROUP_IN_DOUBT = 64, /* this server may have lost entries that it acknowledged */
	/* natsd-js should send COMPACT: the log is too large or begins with a leader's snapshot, or
	 * a follower needs a newer snapshot. */
	GROUP_WANTS_SNAPSHOT = 128,
	/* A member that the leader needs has no room in its log, so new messages should wait. */
	GROUP_CONGESTED = 256,
	/* The logs have lacked room for too long, so new messages should be refused. */
	GROUP_REFUSES = 512,
	/* With GROUP_CONGESTED or GROUP_REFUSES: the logs lack memory, not disk space. */
	GROUP_LACKS_MEMORY = 1024,
	/* The server is shutting down, so natsd-js should answer its clients and send STEP_DOWN. */
	GROUP_LEAVING = 2048,
	/* This server is elected but cannot serve: no majority has disk space for entries that may
	 * have been acknowledged. */
	GROUP_BLOCKED = 4096,
	/* This server's election needed members that may have lost entries, so its log may lack
	 * committed ones. */
	GROUP_ELECTED_IN_DOUBT = 8192,
	/* A log in memory has lost its leader during a refill.  The next OPEN makes it empty again, unless a leader comes first. */
	GROUP_STRANDED = 16384,
};
#define GROUP_BLOCKED_TEXT "no majority has disk space for data that may have been acknowledged; " \
	"start the absent servers, or free space on the full ones, for example by deleting a stream"

enum group_peer_state { /* bits; a follower knows only PEER_MEMBER, and PEER_LIVE of its leader */
	PEER_MEMBER = 1,  /* the peer has a vote; without this bit it only replicates */
	PEER_LIVE = 2,	  /* the peer was heard in this group within the last 3 s */
	PEER_CURRENT = 4, /* live, not known to be down, and not being caught up */
	/*
	 * New messages are held up because this peer has no room in its log.  If no peer has the
	 * bit, the cause is that the leader cannot compact until more members have stored all
	 * messages.
	 */
	PEER_LACKS_CREDIT = 8,
};

struct group_peer {
	uint64_t id;
	uint64_t match; /* the peer's last index, as the leader knows it */
	uint32_t state;
};
#define GROUP_PEER_BYTES 20u

struct group_status {
	uint64_t term, leader;
	uint64_t commit;
	uint64_t last;	   /* the last index, counting every proposal accepted so far */
	uint64_t snapshot; /* index of the latest snapshot; 0: none */
	uint32_t size, quorum;
	uint32_t state;
	struct str peers; /* all peers including this server, each encoded by group_peer_encode() */
};

/* The functions below convert struct group_open and struct group_status to and from a frame's data.
 * The encoders write the `peers` list last, so the caller may append more peers.  The decoders
 * leave pointers into `data`, and return 0, or -1 if it is malformed. */
#define GROUP_OPEN_HEAD	  16u /* bytes, not counting the group's and the account's name */
#define GROUP_STATUS_HEAD 52u
void group_open_encode(struct wr *, const struct group_open *);
int group_open_decode(struct str data, struct group_open *);
void group_status_encode(struct wr *, const struct group_status *);
int group_status_decode(struct str data, struct group_status *);
void group_peer_encode(struct wr *, const struct group_peer *);
bool group_peer_next(struct rd *, struct group_peer *); /* false: the end */

#endif
