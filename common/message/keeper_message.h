/*
 * keeper_message - the messages between natsd-front and the keeper, over a stream socket.
 *
 *	| type u8 | length of the account u8 | length of the text u32 | account | text |
 *
 * The keeper serves requests in order.  It answers each with any number of ACCOUNT and DELETION
 * messages and one DONE.  Every request may be repeated, as happens after a restart of the keeper.
 *
 * The OCSP cache has a socket of its own.  Each side begins with the responses that it has, which
 * the keeper ends with DONE.  Then the front sends its changes, and gets no answers.
 */
#ifndef COMMON_MESSAGE_KEEPER_MESSAGE_H
#define COMMON_MESSAGE_KEEPER_MESSAGE_H

#include "common/base/str.h"

enum keep_type {
	KEEP_SCAN = 1, /* all files */
	KEEP_READ,     /* the JWT of one account */
	KEEP_SAVE,     /* text: its JWT */
	KEEP_DELETE,   /* text: the operator's request */
	KEEP_EVICT,    /* a cached or expired JWT */
	KEEP_ACCOUNT,  /* text: a stored JWT */
	KEEP_DELETION, /* text: a stored delete request */
	KEEP_DONE,     /* text: why the request failed; empty: it did not */
	KEEP_OCSP,     /* account: a certificate's fingerprint; text: a response, or empty: none */
	KEEP_STAPLE,   /* likewise, for a certificate of the server */
};

struct keep_msg {
	enum keep_type type;
	struct str account; /* a valid account key; empty in SCAN and DONE */
	struct str text;
};

struct evbuffer;
struct ocsp_table;

/* keep_write - appends the whole message or nothing.  0; -1: no memory. */
int keep_write(struct evbuffer *, const struct keep_msg *);

/* keep_write_table - appends an OCSP or STAPLE message for each entry.  0; -1: no memory. */
int keep_write_table(struct evbuffer *, enum keep_type, const struct ocsp_table *);

/* keep_peek - the first message, valid until keep_drain.  1; 0: incomplete; -1: malformed. */
int keep_peek(struct evbuffer *, struct keep_msg *);
void keep_drain(struct evbuffer *, const struct keep_msg *);

#endif
