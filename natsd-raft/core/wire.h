/*
 * wire - the messages between the members of a group: nats-server's, and the additional ones
 * (called *signals*) that only natsd servers exchange.  docs/internals/raft.md lists the subjects.
 *
 * Integers are little endian.  Decoders return 0 or -1, borrow from their input and accept only ids
 * that are safe in a subject, and terms and indexes that cannot overflow.
 */
#ifndef RAFT_CORE_WIRE_H
#define RAFT_CORE_WIRE_H

#include "common/message/group_frame.h"

#define WIRE_SUBJECT_MAX 160u /* bytes, including the NUL */
#define WIRE_NUMBER_MAX (UINT64_C(1) << 62) /* the highest valid term or index */

bool wire_group_valid(struct str name);

/* A place in a log.  Two logs that share one are equal up to it. */
struct wire_point {
	uint64_t term, index;
};

/* ---- append: one log entry, which holds any number of items; with none, a heartbeat ---- */

#define WIRE_APPEND_HEAD 42u

/* Item types that only natsd-raft uses, in addition to enum group_item_type. */
#define ITEM_MEMBERS 2
#define ITEM_TRANSFER 5

struct wire_item {
	unsigned type;
	struct str data;
};

struct wire_append {
	uint64_t leader, term, commit; /* their values when the entry was made */
	struct wire_point previous;
	uint16_t count;
	struct str items;
	/* The sender's current term; encoded as a varint after the items, where 0 stands for
	 * `term`. */
	uint64_t sender_term;
	/* The bytes after sender_term; nats-server and earlier releases ignore them. */
	struct str trailer;
	bool control;	      /* an item concerns membership or leadership */
};

int wire_append_decode(struct str, struct wire_append *);
/* Writes the fixed fields, up to and including `count`. */
void wire_append_head(struct wr *, const struct wire_append *);
void wire_item_encode(struct wr *, const struct wire_item *);

/* ---- the reply to an append ---- */

#define WIRE_ACK_BYTES 25u

enum {
	ACK_STORED = 1,
	ACK_DOUBT = 2,	  /* only sent to natsd: the sender may have lost earlier entries */
	/* Asks the leader for a newer snapshot.  This bit is never sent: on the wire, such a reply
	 * lacks its flags byte. */
	ACK_SNAPSHOT = 4,
	ACK_OVERFULL = 8, /* only sent to natsd: the sender's log exceeds its share of space */
	ACK_MEMORY = 64,  /* with ACK_OVERFULL: memory is short, not disk space */
	/* Only sent to natsd: the sender may lack messages that its snapshot covers. */
	ACK_INCOMPLETE = 32,
};

struct wire_ack {
	struct wire_point at;
	uint64_t from;
	uint8_t flags;
};

int wire_ack_decode(struct str, struct wire_ack *);
struct str wire_ack_encode(uint8_t to[WIRE_ACK_BYTES], const struct wire_ack *);

/* ---- elections ---- */

#define WIRE_BALLOT_BYTES 32u
#define WIRE_VOTE_BYTES 17u

struct wire_ballot { /* a vote request; with term 0, a pre-vote */
	uint64_t term;
	struct wire_point last;
	uint64_t candidate;
};

enum {
	VOTE_GRANTED = 1,
	/* The voter's log is empty or may have lost entries, so the vote counts only if every
	 * member grants its vote. */
	VOTE_EMPTY = 2,
	VOTE_PRE = 4,	/* the sender understood the request as a pre-vote */
	/* Only sent to natsd, with VOTE_EMPTY: the voter may have lost log entries, but knows that
	 * the candidate had them.  So the vote counts as a normal one, unless the candidate may
	 * have lost data too. */
	VOTE_COVERED = 8,
	VOTE_HAS_LOG = 16, /* only sent to natsd, with VOTE_PRE: the sender's log is not empty */
	/* Only sent to natsd: the voter has lost its log, but its copy of the stream has applied an
	 * entry of a later term than the candidate's last. */
	VOTE_NEWER_COPY = 32,
};

struct wire_vote {
	uint64_t term, from;
	uint8_t flags;
};

int wire_ballot_decode(struct str, struct wire_ballot *);
struct str wire_ballot_encode(uint8_t to[WIRE_BALLOT_BYTES], const struct wire_ballot *);
int wire_vote_decode(struct str, struct wire_vote *);
struct str wire_vote_encode(uint8_t to[WIRE_VOTE_BYTES], const struct wire_vote *);

/* ---- membership: nats-server's "peer state" ---- */

#define WIRE_LINEAGE_MAX 8u
#define WIRE_MEMBERS_BYTES (19u + 12u * WIRE_LINEAGE_MAX + GROUP_PEERS_MAX * PEER_ID_BYTES)

struct wire_lineage { /* the most recent terms, oldest first */
	uint32_t count;
	struct wire_term_start {
		uint64_t index;
		uint32_t nonce;
	} terms[WIRE_LINEAGE_MAX];
};

struct wire_members {
	/* The expected number of members; above `count` while the meta group has not met all its
	 * servers. */
	uint32_t size;
	uint32_t count;
	uint64_t ids[GROUP_PEERS_MAX];
	/* The remaining fields are an extension that nats-server and natsd up to 1.1.0 ignore. */
	uint64_t history; /* the meta group's random identity (history.c); 0: none */
	struct wire_lineage lineage;
};

int wire_members_decode(struct str, struct wire_members *);
struct str wire_members_encode(uint8_t to[WIRE_MEMBERS_BYTES], const struct wire_members *);
bool wire_members_has(const struct wire_members *, uint64_t id);
/* Adds the server if it is not listed.  The expected number of members (`size`) does not change. */
void wire_members_add(struct wire_members *, uint64_t id);
void wire_members_remove(struct wire_members *, uint64_t id); /* does not change `size` */

/* ---- the trailer of the meta group's broadcasts ---- */

#define WIRE_CREDENTIALS_BYTES (1u + WIRE_MEMBERS_BYTES)

struct wire_credentials {
	bool has_assets; /* the sender's meta log may contain a stream assignment */
	struct wire_members members;
};

int wire_credentials_decode(struct str, struct wire_credentials *);
void wire_credentials_encode(struct wr *, const struct wire_credentials *);

/* ---- signals: Raft messages that only natsd sends; unknown types are ignored ---- */

#define WIRE_SIGNAL_HEAD 41u

enum {
	/*
	 * The periodic keep-alive between two servers.  Its fields in struct wire_signal:
	 * value: keep-alive periods of silence after which the sender counts as down.
	 * data: the sender's name.
	 * index: the sender's clock in ns, or 0.
	 * term: SERVER_CLOCK_MAX plus an upper bound on how far that clock is ahead of the
	 * receiver's.
	 */
	SIGNAL_PULSE = 1,
	/* From the leader: the log ends at `index` and is committed, so heartbeats stop. */
	SIGNAL_SLEEP = 2,
	SIGNAL_WAKE = 3,      /* a member asks the leader for heartbeats */
	/* The sender no longer leads.  Unless `index` is 0, followers remove the entry with that
	 * index and the term `value`, and all later ones (blockage.c). */
	SIGNAL_RESIGN = 4,
	/* From the leader: the receiver once acknowledged `index`, and has lost data if it lacks
	 * that entry. */
	SIGNAL_DOUBT = 5,
	/* From the leader: a receiver whose log reaches `index` has recovered all that it lost. */
	SIGNAL_VOUCH = 6,
	/* From the leader: `data` is the part at offset `value` of the snapshot at `index`. */
	SIGNAL_CHUNK = 7,
	/* A follower asks for the snapshot at `index`, from offset `value` on. */
	SIGNAL_CHUNK_ASK = 8,
	/* A follower asks where the leader's log ends.  `value`, which the reply echoes, is a
	 * random request id or the follower's commit index. */
	SIGNAL_END_ASK = 9,
	SIGNAL_END = 10,      /* reply to END_ASK: the log ends at `index`; `value` is echoed */
	/*
	 * A follower or voter asks the receiver to check that their logs have not diverged.
	 * `index` is its commit index, and `value` the random number drawn by the leader of that
	 * entry's term, or 0.
	 */
	SIGNAL_LINEAGE = 11,
	/* Reply to SIGNAL_LINEAGE: the leader's log has diverged from the receiver's. */
	SIGNAL_FORKED = 12,
	/* Reply to SIGNAL_LINEAGE from the meta group's leader: its log agrees with the receiver's
	 * up to `index`. */
	SIGNAL_SAME_LINEAGE = 13,
	/* Sent before each keep-alive while the sender's disk has no room for new messages. */
	SIGNAL_FULL = 14,
	/* A follower's disk has no room for the entry at `index`.  value: 1 if that follower may
	 * have lost entries, else 0. */
	SIGNAL_NO_ROOM = 15,
	/* The sender has little disk space: a leader should have at most `value` bytes in flight to
	 * it, over all groups.  Repeated with each keep-alive for as long as that holds. */
	SIGNAL_FLIGHT_LIMIT = 16,
};

struct wire_signal {
	uint8_t type;
	uint64_t from;
	/* Rises by one with each such message to the same server, so a gap shows a loss or a
	 * restart. */
	uint64_t serial;
	uint64_t term, index, value;
	struct str data;
};

int wire_signal_decode(struct str, struct wire_signal *);
void wire_signal_encode(struct wr *, const struct wire_signal *);

/* ---- subjects ---- */

enum wire_channel {
	/* $NRG.<class>.<group> */
	CHANNEL_APPEND,
	CHANNEL_BALLOT,
	CHANNEL_PROPOSE,
	CHANNEL_REMOVE,
	/* natsd only: a member of a meta group without a leader announces the group's identity, by
	 * which separately founded meta groups are told apart. */
	CHANNEL_CREDENTIALS,
	/* The following subjects address one server: $NRG.<class>.<server>.<group>.<token>.  A
	 * nats-server sees them only as reply subjects. */
	CHANNEL_ACK,
	CHANNEL_VOTE,
	CHANNEL_PRE_VOTE,
	CHANNEL_CATCHUP,
	CHANNEL_PROGRESS,
	CHANNEL_SNAPSHOT,
	CHANNEL_SIGNAL,
};

struct wire_subject {
	enum wire_channel channel;
	struct str group;
	uint64_t server, token;
};

int wire_subject_decode(struct str, struct wire_subject *);
struct str wire_subject_encode(char to[WIRE_SUBJECT_MAX], const struct wire_subject *);

/* wire_reply_is - whether `reply` is a reply subject in natsd's format, of the given kind. */
bool wire_reply_is(struct str reply, enum wire_channel);

#endif
