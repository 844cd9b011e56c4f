/*
 * seal - the encoding of a ticket, the token with which a job can be returned over a leaf
 * connection (ticket.h).  A ticket authenticates the message that carries it, and holds only the
 * parts of the original job that cannot be recovered from that message:
 *
 *	0       1        4
 *	| depth | serial | hidden, if any | tag, 12 bytes |
 *
 * The other server reads only `depth`, the number of nested tickets.  `serial` is the low 24 bits
 * of the ticket's number; the nonce has all 64.  `hidden` is encrypted with ChaCha20.  It is a
 * varint that says which of these parts are present, followed by those parts.  A text is a varint
 * length, then the bytes.
 *
 *	account		varint		the exporting account, if the job crossed a stream import
 *	requester	varint		the account to restore in Nats-Request-Info
 *	subject		varint, text	length of the prefix that the import wrote; the original one
 *	reply		text		the reply's gateway prefix, which other servers may change
 *	words		text		the queue group list, unless it is a single name
 *	cluster		text
 *	way_back	text		the job's return path beyond this server
 *	headers		text		only if the message would not bring them back unchanged
 *
 * If the parts would make the ticket take more than 40 bytes of a protocol line, the sender stores
 * them (notes.h), and the ticket has their position as a varint.  While that store is full, the
 * ticket holds the parts themselves.
 *
 * The tag is a Poly1305 MAC passed through SipHash, because truncating Poly1305 itself is unsafe.
 * Both keys come from the first block of ChaCha20.  SECURITY.md discusses forgery.
 */
#ifndef FRONT_LEAF_SEAL_H
#define FRONT_LEAF_SEAL_H

#include <stdbool.h>

#include "natsd-front/leaf/notes.h"

#define SEAL_KEY_BYTES 32u

struct seal_job { /* a job as it was before any stream import */
	uint32_t account; /* the exporting account; 0: the job has crossed no import */
	/* The account in the job's Nats-Request-Info header; 0: none.  Other servers overwrite it
	 * there, so it is restored if the job is returned. */
	uint32_t requester;
	bool stream_subject_denied;
	struct str subject, reply, headers;
	struct str words; /* the queue group list as sent, including $NATSD.* pseudo groups */
	/*
	 * From the job's msg_origin: the leaf cluster that it came from, and how to return it there
	 * (deliver/way_back.h).
	 */
	struct str cluster, way_back;
};

/* The message that carries a return token over a leaf connection: a job being sent, or one that has
 * come back. */
struct seal_carrier {
	struct str subject, reply, payload;
	/* When sending: the job's headers, or empty if its return token holds them. */
	struct str headers;
	struct str group; /* only in a returned message: its queue group */
};

struct seal_key {
	const uint8_t *key; /* the secret key, SEAL_KEY_BYTES long */
	uint64_t serial;    /* the nonce; must never be used for two tokens under one key */
};

/*
 * Size limits for a job's return token, and for the job's data that is stored on this server
 * instead of in the token.
 */
struct seal_space {
	struct notes *notes;
	size_t ticket_max;  /* most bytes of the token */
	/* To keep a job's return token short, the job's data is stored on this server (`notes`)
	 * even if it would fit into the token.  That stops once the newer of the two generations of
	 * notes would exceed this many bytes. */
	size_t sparing_max;
	/* Most bytes per generation of `notes` when a job's data does not fit into the token. */
	size_t notes_max;
};

/*
 * seal_can_carry - whether other servers would return these headers unchanged, apart from an added
 * trace hop and the account in Nats-Request-Info.
 */
bool seal_can_carry(struct str headers);

/*
 * seal_write - encodes the job's return token, replacing the content of `ticket`.  0; -1: it
 * exceeds the limits in seal_space, or no memory.
 */
int seal_write(struct seal_key, uint8_t depth, const struct seal_job *, const struct seal_carrier *,
    struct seal_space, struct buf *ticket);

/*
 * seal_serial - the full serial number of a job's return token, which holds only the low 24 bits:
 * the highest number below `end` with those bits.  UINT64_MAX: there is none.
 */
uint64_t seal_serial(struct str ticket, uint64_t end);

/*
 * seal_open - verifies the token of a returned job and rebuilds the job, whose strings point into
 * the message and into `plain`, two initially empty buffers.  False: the token was not made for
 * this message, its locally stored part has expired, or there is no memory.
 */
bool seal_open(struct seal_key, struct str ticket, const struct seal_carrier *, const struct notes *,
    struct buf plain[2], struct seal_job *);

/*
 * These read a job's return token (ticket) in the format of release 1.1.0.  After an upgrade, jobs
 * that the old front sent may still come back with such a token:
 *	| depth | serial, 8 bytes | all of the job but its payload, sealed by ChaCha20-Poly1305 |
 */
uint64_t seal_legacy_serial(struct str ticket);
bool seal_open_legacy(struct seal_key, struct str ticket, struct str payload, uint32_t links_account,
    struct buf *plain, struct seal_job *);

#endif
