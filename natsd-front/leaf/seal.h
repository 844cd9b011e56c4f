/*
 * seal - the bytes of a ticket (ticket.h).  They authenticate the message that carries them, and
 * hold only what that message does not show of the job:
 *
 *	0       1        4
 *	| depth | serial | hidden, if any | tag, 12 bytes |
 *
 * The other server reads only the depth.  The serial has its low 24 bits here, and all 64 in the
 * nonce.  `hidden` is encrypted with ChaCha20: a varint that says which of these parts the job has,
 *
 *	account		varint		before a stream import
 *	requester	varint
 *	subject		varint, text	so many bytes at its front were that text before the import
 *	reply		text		the prefix of a gateway, which other servers may change
 *	words		text		unless they are one group
 *	cluster		text
 *	way_back	text		a text is a varint and so many bytes
 *	headers		text		all, unless they return as they are; the message's then do not count
 *
 * and then the parts.  If the ticket would take more than 40 bytes of a line with them, they become
 * a note (notes.h), and the ticket has its place as a varint.  While the notes are full, it has the parts.
 *
 * The tag is SipHash of Poly1305 of all that, with both keys from the first block of ChaCha20.
 * Poly1305 alone may not be cut short.  SECURITY.md says what a forger faces.
 */
#ifndef FRONT_LEAF_SEAL_H
#define FRONT_LEAF_SEAL_H

#include <stdbool.h>

#include "natsd-front/leaf/notes.h"

#define SEAL_KEY_BYTES 32u

struct seal_job { /* as it was before any import */
	uint32_t account; /* 0: it has crossed none */
	uint32_t requester; /* the account that its Nats-Request-Info names; 0: that is left as it is */
	bool shows_denied;
	struct str subject, reply, headers;
	struct str words;	      /* the groups and marks that were sent */
	struct str cluster, way_back; /* of its msg_origin */
};

struct seal_carrier { /* the message on the wire, in either direction */
	struct str subject, reply, payload;
	struct str headers; /* of one that is sent: the job's, or none */
	struct str group; /* of one that returns */
};

struct seal_key {
	const uint8_t *key; /* [SEAL_KEY_BYTES] */
	uint64_t serial;    /* is sealed only once under that key */
};

struct seal_space { /* for the hidden parts */
	struct notes *notes;
	size_t ticket_max;  /* bytes */
	size_t sparing_max; /* bytes of young notes, if a note would only shorten the ticket */
	size_t notes_max;   /* likewise, if no ticket could hold the parts */
};

/* seal_can_carry - whether these headers return as they are, but for a hop of a trace and the requester. */
bool seal_can_carry(struct str headers);

/* seal_write - replaces the content of `ticket`.  0; -1: no space, or no memory. */
int seal_write(struct seal_key, uint8_t depth, const struct seal_job *, const struct seal_carrier *,
    struct seal_space, struct buf *ticket);

/* seal_serial - the latest below `end` that this ticket can have.  UINT64_MAX: none. */
uint64_t seal_serial(struct str ticket, uint64_t end);

/* seal_open - the job's texts lie in the carrier and in the two buffers, which are empty before.
 * False: the ticket was not made for this message, its note has expired, or there is no memory. */
bool seal_open(struct seal_key, struct str ticket, const struct seal_carrier *, const struct notes *,
    struct buf plain[2], struct seal_job *);

/*
 * The format of release 1.1.0, whose tickets may return to the front that has replaced it:
 *	| depth | serial, 8 bytes | all of the job but its payload, sealed by ChaCha20-Poly1305 |
 */
uint64_t seal_former_serial(struct str ticket);
bool seal_open_former(struct seal_key, struct str ticket, struct str payload, uint32_t links_account,
    struct buf *plain, struct seal_job *);

#endif
