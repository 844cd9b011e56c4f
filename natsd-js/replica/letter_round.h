/*
 * letter_round - reads the requests and replies by which dead letters travel.  letters.h has the protocol and its bytes.
 *
 * Pure; all texts are borrowed from the input.
 */
#ifndef NATSD_JS_REPLICA_LETTER_ROUND_H
#define NATSD_JS_REPLICA_LETTER_ROUND_H

#include "natsd-js/replica/letters.h"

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

#endif
