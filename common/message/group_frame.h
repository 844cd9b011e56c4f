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
	 * data: struct group_open.  Starts the group from its stored log or, without one, from the
	 * given peers; a running group goes on, and only takes the id, GROUP_OBSERVER and the traffic
	 * account.  The answer is STATUS, then everything committed above `index`.  An `index` beyond
	 * the end of the log counts as 0.
	 */
	GROUP_OPEN = 1,
	/* data: the group's name; the group need not be open.  A leader hands over first. */
	GROUP_DELETE,
	/*
	 * data: items of the types NORMAL and SNAPSHOT.  All are appended, in order and with nothing
	 * between them, if this server leads in `term`; else none.  A leader that drops a proposal
	 * for any reason steps down, so the items of a term have no gap.  index: 1 if no client reads
	 * them from a follower, which may then hear of their commit up to 40 ms later.
	 */
	GROUP_PROPOSE,
	/* index: bytes of `data` in COMMITTED that were consumed since the last CREDIT or OPEN.
	 * Due after GROUP_CREDIT_BYTES: COMMITTED may stop when twice as much is unconsumed. */
	GROUP_CREDIT,
	/* data: the state at the committed `index`.  Once it is durable the log may be cut there.
	 * Members that catch up are given it.  It also tells natsd-raft that this server has all
	 * that the last snapshot describes. */
	GROUP_COMPACT,
	/* index: 1 or 0.  An observer votes and replicates, and never campaigns; a leader hands over. */
	GROUP_OBSERVE,
	/* index: a token, rising.  READ_OK returns it once a majority has confirmed, after this frame,
	 * that this server leads in `term`; it covers all lower tokens. */
	GROUP_READ,

	/* These have no answer but the STATUS that follows from them, and are ignored when the rules
	 * of the protocol refuse them.  index: a peer id. */
	GROUP_STEP_DOWN, /* hands leadership to that peer; 0: to any member */
	GROUP_ADD_PEER,
	GROUP_REMOVE_PEER,
	/* Removes lost members from a GROUP_MANAGED group without a leader.  data: their ids;
	 * index: 1 if no other server is assigned. */
	GROUP_EVICT,
	/* Ends GROUP_JOINING.  data: the assigned peers, which count as the members until a log
	 * names them. */
	GROUP_JOINED,
	GROUP_RESCUE, /* index: the quorum for the next five minutes */
	GROUP_RESIZE, /* index: the expected size of a meta group that does not know all peers yet */

	/* ---- from natsd-raft ---- */
	GROUP_READY,
	/*
	 * data: struct group_status.  At once when anything but `commit`, `last`, `match` or
	 * PEER_CURRENT has changed; for those at most every 100 ms, and after the last change.
	 * index, of a leader: when it took over from another server, in ns of the monotonic clock.
	 * 0: no other has led since the group was founded.  An orderly restart of natsd-raft keeps
	 * the time.
	 */
	GROUP_STATUS,
	/*
	 * One for each committed `index`, in order.  data: its items; other types than NORMAL and
	 * SNAPSHOT may be among them.  Where the log was cut, one frame with the index of the snapshot
	 * and a single SNAPSHOT item stands for everything up to there.  The commit index of the meta
	 * group is stored, without a sync of its own, so that it is replayed without a leader.
	 */
	GROUP_COMMITTED,
	GROUP_READ_OK,
	/* About once a second, and after each election that this server wins; without an id.  data: for each server, its
	 * peer id u64 and when anything last came from it, i64 of the monotonic clock.  index: the time on that clock up to
	 * which STATUS has reported all such elections; 0 from releases up to 1.1.0. */
	GROUP_CONTACTS,

	/* ---- more from natsd-js ---- */
	/*
	 * Deletes all groups except those named in data (str16 each) and those opened with an id of
	 * at least `index`.  Sent after either process has started, since a DELETE may have been
	 * lost.
	 */
	GROUP_PRUNE,
	/* data: the bytes of one NORMAL item, for the leader on another server.  It may get lost. */
	GROUP_FORWARD,

	/* Data above group_piece_bytes() travels in pieces; index: the offset of this one.  A frame without
	 * data follows and stands for them all.  Other frames may come in between. */
	GROUP_STATE_PIECE, /* part of the data of the next COMPACT */
	GROUP_ITEMS_PIECE, /* part of the data of the next PROPOSE or COMMITTED */

	/* From natsd-raft, in place of the first STATUS: the stored log is another server's (see
	 * GROUP_UNPROVEN). */
	GROUP_FOREIGN,
	/* From natsd-raft, with CONTACTS.  index: the budget of all logs, in bytes.  term: coding_keys_id() if all its files
	 * have that key, else 0.  data: for each server, its peer id u64,
	 * and a lower bound and the estimate of the offset to its clock, i64 each (server_clock.h). */
	GROUP_MEASURES,

	/* From natsd-js: the meta group assigns no stream as of the applied `index`, so the server
	 * may discard its log to join a separately founded meta group. */
	GROUP_VACANT,
	/* From natsd-raft, about once a second while a separately founded meta group is heard.
	 * index: its leader, or 0; term: 1 if it has streams; data: its members. */
	GROUP_OTHER_HISTORY,
	/* From natsd-raft, before a leader's snapshot of this `index`: that leader's log is proven to continue the one that was here. */
	GROUP_CONTINUED,
};

static inline size_t
group_piece_bytes(int64_t ring_bytes)
{
	return (ring_bytes < 32 << 20 ? (size_t)ring_bytes / 8 : (size_t)4 << 20);
}

/* group_pieces_add - 0; -1: no memory, or the piece does not continue the others. */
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

/* group_item_next - false: the end, or a malformed item, which makes the cursor short. */
bool group_item_next(struct rd *, unsigned *type, struct str *bytes);

/* ---- OPEN ---- */

enum group_option {
	GROUP_MANAGED = 1,   /* members are added only by ADD_PEER: all but the meta group */
	GROUP_VOLATILE = 2,  /* log and snapshot are in memory, and survive only restart-raft */
	GROUP_NEW = 4,	     /* the stream or consumer is new: an empty log has lost nothing */
	GROUP_PREFERRED = 8, /* this server campaigns at once if the group never had a term */
	GROUP_JOINING = 16,  /* this server replicates without a vote until the leader adds it */
	GROUP_OBSERVER = 32,
	/* This server replaces a member, so the group has a log and must not be founded anew. */
	GROUP_SUCCESSOR = 64,
	/* The store may be another server's: a stored log that does not name this server is not
	 * started. */
	GROUP_UNPROVEN = 128,
};

struct group_open {
	struct str name;
	struct str account;	  /* the stream's or consumer's account, for /raftz */
	uint32_t traffic_account; /* the account in which the Raft messages travel */
	uint32_t options;
	uint32_t size;	  /* expected members, at least as many as there are peers */
	struct str peers; /* PEER_ID_BYTES each, this server among them */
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
	GROUP_REFUSES = 512, /* the congestion has lasted, so new messages should be refused */
	GROUP_LACKS_MEMORY = 1024,  /* the congestion is for lack of memory, not of disk space */
	/* The server is shutting down, so natsd-js should answer its clients and send STEP_DOWN. */
	GROUP_LEAVING = 2048,
};

enum group_peer_state { /* bits; a follower knows only PEER_MEMBER, and PEER_LIVE of its leader */
	PEER_MEMBER = 1,  /* the peer has a vote; without this bit it only replicates */
	PEER_LIVE = 2,	  /* the peer was heard in this group within the last 3 s */
	PEER_CURRENT = 4, /* live, and not being caught up */
	/* This peer's lack of room congests the group.  If no peer has the bit, the cause is that
	 * the leader cannot compact until more members have stored all messages. */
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
	struct str peers; /* group_peer_encode for each, this server included */
};

/* The encoders write the fixed fields and then `peers`, to which the caller may append.  The decoders
 * borrow from `data`.  0; -1: malformed. */
#define GROUP_OPEN_HEAD	  16u /* bytes, not counting the group's and the account's name */
#define GROUP_STATUS_HEAD 52u
void group_open_encode(struct wr *, const struct group_open *);
int group_open_decode(struct str data, struct group_open *);
void group_status_encode(struct wr *, const struct group_status *);
int group_status_decode(struct str data, struct group_status *);
void group_peer_encode(struct wr *, const struct group_peer *);
bool group_peer_next(struct rd *, struct group_peer *); /* false: the end */

#endif
