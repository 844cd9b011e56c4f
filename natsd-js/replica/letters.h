/*
 * letters - dead letters in a cluster, where the consumer and the target stream have different logs and leaders.
 *
 * An exhausted delivery stays open, and is logged as overdue, so each new leader of the consumer finds it again.  Its
 * letter goes to the target's leader in *rounds*, of which a consumer has one in flight:
 *
 *	consumer's leader			target's leader
 *	request without a ticket	-->	stores nothing
 *					<--	the consumer's receipts, and a ticket
 *	acknowledges what has a receipt
 *	ticket and letters		-->	forgets those receipts; stores each letter with a new one
 *					<--	the new receipts, the refusals, and the next ticket
 *
 * A *receipt* is the letter's sequence in its origin.  It is logged in one item with the letter, and is part of the
 * target's snapshots, so it depends neither on a duplicate window nor on the letter still being stored.
 *
 * A *ticket* is valid for one request, until the next one is issued or the target's leader changes.  Any other request
 * counts as one without a ticket.  So a letter is stored only if its sender has seen all receipts, however late or
 * often a request arrives.  Requests and replies leave when the log of their sender has committed all before them and
 * a majority has confirmed its leadership.  So a receipt is forgotten only after its acknowledgement is committed.
 *
 *	request	ticket u64, index of the meta log that has the consumer u64, more letters wait u8, origin str16,
 *		subject str32; for each letter: sequence u64, headers str32, payload str32
 *	reply	ticket u64 (0: the exchange has ended), receipts str16, refused sequences str16, reason str16
 *
 * An origin is "<stream>.<consumer>.<creation time>".  A list of sequences is a row of u64.  In the target's log a
 * receipt ends its message (MESSAGE_LETTER in group/op.h); notes forget receipts, and put them into snapshots
 * (stream_note.c).  The consumer's log has nothing new.
 *
 *	letter_send.c		the consumer's leader
 *	letter_receive.c	the target's leader
 *	letter_round.c		reads requests and replies
 *	receipts.c		the receipts, on each member of the target
 */
#ifndef NATSD_JS_REPLICA_LETTERS_H
#define NATSD_JS_REPLICA_LETTERS_H

#include "natsd-js/replica/replica.h"

#define LETTERS_SUBJECT "$JSC.LETTERS.%s.%s" /* account, target */
#define ROUND_LETTERS 128u
#define ORIGIN_MAX (2 * JS_NAME_MAX + 2 + 21)
#define ORIGINS_MAX 1024u /* in an exchange with one target; further ones wait */

/* ---- letter_round.c: pure; all texts are borrowed from the input ---- */

struct round {
	uint64_t ticket, meta_index;
	bool more;
	struct str origin, subject;
	struct rd letters; /* those that round_next has not read */
};

struct round_reply {
	uint64_t ticket;
	struct str stored, refused; /* lists of sequences */
	struct str why;
};

/* round_read, round_reply_read - false: it is malformed.  round_next - false: there is no further letter. */
bool round_read(struct str body, struct round *);
bool round_next(struct round *, uint64_t *seq, struct store_message *);
bool round_reply_read(struct str body, struct round_reply *);

/* ---- letter_send.c ---- */

void letters_due(struct js_consumer *, uint64_t seq); /* that delivery has got the mark LETTER_SENDING */
void letters_resume(struct replica *);		      /* it begins to lead */
void letters_reset(struct replica *);		      /* the receipts are for deliveries that it no longer has */
void letters_stop(struct replica *);

/* ---- letter_receive.c ---- */

extern const struct endpoint_ops letter_rounds;
void letters_sweep(struct timer *); /* of struct receipts: forgets consumers that are deleted */

/* ---- receipts.c ---- */

struct letter_origin {
	struct str name;
	uint64_t meta_index; /* from there on, the meta log has the consumer unless it is deleted */
	struct buf seqs;     /* its receipts, as applied */
	bool changed;	     /* the store has other ones */
	/* Of the leader. */
	uint64_t ticket;   /* 0: none is valid */
	uint64_t proposal; /* the last one for it */
};

struct receipts {
	struct replica *replica;
	struct name_list origins;
	struct dirty dirty;
	struct timer sweep;
	uint32_t swept;
};

/* receipts_find - NULL: there is none.  receipts_get - made if need be.
 * receipts_release - frees it if it has neither receipts nor a ticket. */
struct letter_origin *receipts_find(const struct replica *, struct str origin);
struct letter_origin *receipts_get(struct replica *, struct str origin, uint64_t meta_index);
void receipts_release(struct replica *, struct letter_origin *);

/* A receipt as it goes with its letter: sequence u64, index of the meta log u64, origin. */
#define RECEIPT_MAX (8 + 8 + ORIGIN_MAX)
struct str receipt_encode(const struct letter_origin *, uint64_t seq, char out[RECEIPT_MAX]);

/* What is committed.  Applying a part of the log again leads to the same receipts. */
void receipts_add(struct replica *, struct str receipt);
void receipts_forget(struct replica *, struct str origin);

/* The member "letters" of a snapshot's note.  receipts_read - replaces all. */
bool receipts_exist(const struct replica *);
void receipts_write(struct json_out *, const struct replica *);
void receipts_read(struct replica *, struct json_value note);

void receipts_void_tickets(struct replica *);
void receipts_load(struct replica *);
void receipts_free(struct replica *); /* what is stored stays */

#endif
