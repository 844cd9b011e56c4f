/*
 * wire - the messages between the members of a group: nats-server's, and the signals that only
 * natsd servers exchange.  docs/internals/raft.md lists the subjects.
 *
 * Integers are little endian.  Decoders return 0 or -1, borrow from their input and accept only
 * ids that are safe in a subject, and terms and indexes that cannot overflow.
 */
#ifndef RAFT_CORE_WIRE_H
#define RAFT_CORE_WIRE_H

#include "common/message/group_frame.h"

#define WIRE_SUBJECT_MAX 160u /* with the terminator */
#define WIRE_NUMBER_MAX (UINT64_C(1) << 62) /* of a term or an index */

bool wire_group_valid(struct str name);

/* A place in a log.  Two logs that share one are equal up to it. */
struct wire_point {
	uint64_t term, index;
};

/* ---- append: one log entry, which holds any number of items; with none, a heartbeat ---- */

#define WIRE_APPEND_HEAD 42u

/* Beside those of enum group_item_type. */
#define ITEM_MEMBERS 2
#define ITEM_TRANSFER 5

struct wire_item {
	unsigned type;
	struct str data;
};

struct wire_append {
	uint64_t leader, term, commit; /* when the entry was made */
	struct wire_point previous;
	uint16_t count;
	struct str items;
	uint64_t sender_term; /* a varint behind the items, where 0 stands for `term` */
	struct str trailer;   /* behind that; nats-server and earlier releases ignore it */
	bool control;	      /* an item concerns membership or leadership */
};

int wire_append_decode(struct str, struct wire_append *);
void wire_append_head(struct wr *, const struct wire_append *); /* up to and including count */
void wire_item_encode(struct wr *, const struct wire_item *);

/* ---- the reply to an append ---- */

#define WIRE_ACK_BYTES 25u

enum {
	ACK_STORED = 1,
	ACK_DOUBT = 2,	  /* only sent to natsd: the sender may have lost earlier entries */
	ACK_SNAPSHOT = 4, /* a request for a newer snapshot, encoded by omitting the flags */
	ACK_OVERFULL = 8, /* only sent to natsd: its log has used up its credit of disk space ... */
	ACK_MEMORY = 64,  /* ... or, with this, of memory */
	ACK_INCOMPLETE = 32, /* only sent to natsd: the owner may lack what the sender's snapshot describes */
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
	VOTE_EMPTY = 2, /* counts only if every member grants its vote */
	VOTE_PRE = 4,	/* the sender understood the request as a pre-vote */
	/* Only sent to natsd. */
	VOTE_COVERED = 8,  /* with VOTE_EMPTY: unless it is in doubt, the candidate has all that the sender lost */
	VOTE_HAS_LOG = 16, /* with VOTE_PRE: the sender's log is not empty */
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
	uint32_t size; /* above count while the meta group has not met all its servers */
	uint32_t count;
	uint64_t ids[GROUP_PEERS_MAX];
	/* nats-server and releases up to 1.1.0 ignore these. */
	uint64_t history; /* the identity of an open group; 0: none */
	struct wire_lineage lineage;
};

int wire_members_decode(struct str, struct wire_members *);
struct str wire_members_encode(uint8_t to[WIRE_MEMBERS_BYTES], const struct wire_members *);
bool wire_members_has(const struct wire_members *, uint64_t id);
void wire_members_add(struct wire_members *, uint64_t id);    /* leaves size alone */
void wire_members_remove(struct wire_members *, uint64_t id); /* likewise */

/* ---- the trailer of an open group's broadcasts ---- */

#define WIRE_CREDENTIALS_BYTES (1u + WIRE_MEMBERS_BYTES)

struct wire_credentials {
	bool has_assets; /* the log may assign a stream */
	struct wire_members members;
};

int wire_credentials_decode(struct str, struct wire_credentials *);
void wire_credentials_encode(struct wr *, const struct wire_credentials *);

/* ---- signals; unknown types are ignored ---- */

#define WIRE_SIGNAL_HEAD 41u

enum {
	/* value: periods until the sender counts as down; data: its name; index: its clock, or 0;
	 * term: SERVER_CLOCK_MAX plus the upper bound of its offset to the receiver */
	SIGNAL_PULSE = 1,
	SIGNAL_SLEEP = 2,     /* leader: index is last and committed, heartbeats stop */
	SIGNAL_WAKE = 3,      /* member: asks for heartbeats */
	SIGNAL_RESIGN = 4,    /* the sender no longer leads */
	SIGNAL_DOUBT = 5,     /* leader: the receiver once acknowledged index */
	SIGNAL_VOUCH = 6,     /* leader: a log that reaches index lacks nothing */
	SIGNAL_CHUNK = 7,     /* leader: data is part of snapshot index, at offset value */
	SIGNAL_CHUNK_ASK = 8, /* follower: continue snapshot index at offset value */
	SIGNAL_END_ASK = 9,   /* follower: where does the log end?  value: a token, or its commit index */
	SIGNAL_END = 10,      /* leader: at index, as of the question with the token value */
	SIGNAL_LINEAGE = 11,  /* follower or voter: index is committed, in the term with the nonce value, or 0 */
	SIGNAL_FORKED = 12,   /* leader: its own log has another term there */
	SIGNAL_KIN = 13,      /* leader of an open group: it has the same */
	SIGNAL_FULL = 14,     /* before each pulse, while the sender's disk has no room for new messages */
};

struct wire_signal {
	uint8_t type;
	uint64_t from;
	uint64_t serial; /* counts all signals from one server to another */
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
	CHANNEL_CREDENTIALS, /* only natsd's */
	/* $NRG.<class>.<server>.<group>.<token>; nats-server uses them only to reply to */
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

/* wire_reply_is - whether this reply subject is that channel of a natsd server. */
bool wire_reply_is(struct str reply, enum wire_channel);

#endif
