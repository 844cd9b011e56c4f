/*
 * op - the operations in replicated logs and the state of a stream, in nats-server's bytes.  Pure.
 *
 * An operation that nats-server does not know stops its replica, so none may be added.
 */
#ifndef NATSD_JS_GROUP_OP_H
#define NATSD_JS_GROUP_OP_H

#include "common/base/buf.h"
#include "common/base/cursor.h"
#include "common/base/err.h"

enum op { /* the first byte of an item */
	OP_ASSIGN_STREAM,
	OP_ASSIGN_CONSUMER,
	OP_REMOVE_STREAM,
	OP_REMOVE_CONSUMER,
	OP_MESSAGE,
	OP_PURGE,
	OP_DELETE_MESSAGE,
	OP_DELIVERED,
	OP_ACKED,
	OP_ASSIGN_CONSUMER_PACKED,
	OP_SKIP,
	OP_UPDATE_STREAM,
	OP_ADD_PULL,
	OP_REMOVE_PULL,
	OP_MESSAGE_PACKED,
	OP_DELETE_RANGE,
	OP_BATCH_MESSAGE,
	OP_BATCH_COMMIT,
	OP_RESET,
	OP_NONE = 256, /* the item is empty */
};

/* op_cut - the operation of an item; *bytes becomes its body. */
unsigned op_cut(struct str *bytes);

/* ---- messages ---- */

enum { /* nats-server reads only the first */
	MESSAGE_MIRRORED = 1,
	MESSAGE_LETTER = 4,	/* `receipt` comes last */
	MESSAGE_DRAWN = 8,	/* `drawn` follows the flags */
	MESSAGE_WANTED = 16,	/* the leader has found interest in it ... */
	MESSAGE_UNWANTED = 32,	/* ... or none; with neither, each replica looks for itself */
	MESSAGE_VERBATIM = 64,	/* the stream's transform does not apply */
};

struct op_message {
	uint64_t number; /* in the log: message entries before it; in a catch-up: its sequence */
	int64_t time;
	struct str subject, reply, headers, payload; /* without a subject and a time it is a gap */
	uint64_t flags;				     /* below 128 */
	struct str drawn;			     /* what a random transform has made of the subject */
	struct str receipt;			     /* of a dead letter, see replica/letters.h */
	struct str batch;			     /* empty: it is in no atomic batch */
	uint64_t batch_seq;
	bool batch_ends;
};

size_t op_message_size(const struct op_message *);
void op_message_encode(struct wr *, const struct op_message *);

/* op_message_decode - any of the four message operations.  The result borrows from `item` or from
 * `unpacked`, which is overwritten.  0; -1: malformed. */
int op_message_decode(struct str item, struct op_message *, struct buf *unpacked);

/* ---- ranges of sequences ---- */

struct seq_range {
	uint64_t first, count; /* their sum does not wrap */
};

#define OP_RANGE_MAX 80u
/* lost: in a catch-up, a range that every copy has lost.  nats-server and earlier releases take it for a deleted one. */
struct str op_range_encode(struct seq_range, bool lost, char item[OP_RANGE_MAX]);
bool op_is_lost_range(struct str item);
int op_range_decode(struct str body, struct seq_range *);

/*
 * The sequences that a stream lacks, in pieces, between natsd servers.  A piece is a row of varints: the sequence
 * before its first, the stream's last sequence, and then pairs of how many are missing and how many are there.
 */
struct seq_gaps {
	uint64_t listed, last_seq; /* it is complete when they are equal */
	struct buf ranges;	   /* struct seq_range; the caller sets its bound, and frees it */
};

/* 0; -1: a buffer is at its bound, or the piece is malformed or is neither the first nor the next. */
int op_gaps_add(struct buf *piece, uint64_t, uint64_t); /* a pair of varints */
int op_gaps_decode(struct str piece, struct seq_gaps *);

/* ---- the snapshot of a stream ---- */

struct stream_summary {
	uint64_t messages, bytes, first_seq, last_seq;
	uint64_t failed;    /* message entries that got no sequence */
	uint64_t source_count;
	struct str sources; /* that many, see source/position.h; borrowed */
	struct buf deleted; /* struct seq_range; the caller sets its bound, and frees it */
};

void stream_summary_encode(struct buf *unbounded, const struct stream_summary *);
int stream_summary_decode(struct str, struct stream_summary *); /* 0; -1: malformed, or `deleted` is at its bound */

#endif
