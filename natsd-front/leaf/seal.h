/*
 * seal - the encoding of a ticket, the token with which a job can be returned over a leaf
 * connection (ticket.h).  A ticket authenticates the message that carries it, and holds only the
 * parts of the original job that cannot be recovered from that message:
 *
 *	0       1        4
 *	| depth | serial | hidden, if any | tag, 12 bytes |
 *
 * The other server reads only the depth.  The serial has its low 24 bits here, and all 64 in the
 * nonce.  `hidden` is encrypted with ChaCha20: a varint that says which of these parts the job has,
 *
 *	account		varint		before a stream import
 *	requester	varint
 *	subject		varint, text	bytes of prefix that the import wrote; the original prefix
 *	reply		text		the prefix of a gateway, which other servers may change
 *	words		text		the queue group list, unless it is a single name
 *	cluster		text
 *	way_back	text		(each text is a varint length, then the bytes)
 *	headers		text		only if the message would not bring them back unchanged
 *
 * and then the parts.  If the ticket would take more than 40 bytes of a line with them, the sender
 * stores them (notes.h), and the ticket has their position as a varint.  While that store is full,
 * the ticket holds the parts themselves.
 *
 * The tag is SipHash of Poly1305 of all that, with both keys from the first block of ChaCha20.
 * Poly1305 alone may not be cut short.  SECURITY.md says what a forger faces.
 */
#ifndef FRONT_LEAF_SEAL_H
#define FRONT_LEAF_SEAL_H

#include <stdbool.h>

#include "natsd-front/leaf/notes.h"

#define SEAL_KEY_BYTES 32u

struct seal_job { /* a job as it was before any stream import */
	uint32_t account; /* the exporting account; 0: the job has crossed no import */
	uint32_t requester; /* the account to restore in Nats-Request-Info; 0: none */
	bool stream_subject_denied;
	struct str subject, reply, headers;
	struct str words; /* the queue group list as sent, including $NATSD.* pseudo groups */
	/*
	 * From the job's msg_origin: the leaf cluster that it came from, and how to return it there
	 * (deliver/way_back.h).
	 */
	struct str cluster, way_back;
};

struct seal_carrier { /* the message on the wire, in either direction */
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
	/*
	 * Most bytes in the current generation of `notes` when data is stored there only to shorten
	 * a token.
	 */
	size_t sparing_max;
	/*
	 * Most bytes in the current generation of `notes` when the data does not fit into a token.
	 */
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
 * The format of release 1.1.0, whose tickets may return to the front that has replaced it:
 *	| depth | serial, 8 bytes | all of the job but its payload, sealed by ChaCha20-Poly1305 |
 */
uint64_t seal_legacy_serial(struct str ticket);
bool seal_open_legacy(struct seal_key, struct str ticket, struct str payload, uint32_t links_account,
    struct buf *plain, struct seal_job *);

#endif
