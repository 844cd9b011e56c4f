/*
 * kind - what differs between kinds of connections.
 *
 * conn/ and deliver/ know sockets, buffers, timers and subscriptions, but no protocol.  Each
 * protocol fills in one struct conn_kind, and the listener names it for the sockets it accepts.
 * The functions run on the connection's worker.  All are required, except that a route needs only
 * write_msg, ping_due, slow and end.
 */
#ifndef FRONT_CONN_KIND_H
#define FRONT_CONN_KIND_H

#include <sys/types.h>

#include "natsd-front/base/keeping.h"
#include "natsd-front/base/msg.h"
#include "natsd-front/conn/parser.h"

struct conn;
struct delivery;
struct image_out;
struct local_move;
struct permit;
struct sub;
struct worker;

/* result of write_msg: the message counts as taken, but a stream will deliver it later */
#define WRITE_LATER (-2)

struct tls_terms { /* the TLS settings for a connection; both NULL: no TLS is configured */
	struct tls_context *context;
	const struct tls_options *options;
};

struct conn_kind {
	const char *name;	/* in the log and in events: "Client" */
	enum msg_source source; /* the source with which its published messages are marked */
	enum parser_kind verbs;
	const struct parser_ops *ops; /* parser callbacks; their context is the struct conn */

	/*
	 * The input parser of a protocol other than NATS, called in place of parser_feed(); NULL
	 * for NATS.  It sets conn->wants to the full size of an incomplete packet, if known.  Such
	 * a connection is sent no -ERR lines, and its kind needs no ops, write_no_responders,
	 * drop_sub or confirmed.
	 */
	size_t (*feed)(struct conn *, const uint8_t *, size_t n, enum parser_end *);

	/* Called while a connection opens, in this order. */
	void (*greet)(struct conn *);	      /* write the server's first line */
	void (*refuse)(struct conn *);	      /* there are too many connections: say so, close */
	void (*opened)(struct conn *);	      /* PROXY header and TLS handshake are done */
	void (*authenticated)(struct conn *); /* it has logged in; also called after a reload */
	/* called when a login succeeds that had to wait, for example for a password hash check */
	void (*connected)(struct conn *);

	/* Delivery.  write_msg returns the size of the body as written, WRITE_LATER, or -1. */
	ssize_t (*write_msg)(struct delivery *, struct sub *);
	void (*write_no_responders)(struct sub *, struct str subject, struct str reply);
	/* removes a subscription that has reached its limit of messages */
	void (*drop_sub)(struct conn *, struct sub *);
	/*
	 * Called when the messages that this connection published to queue groups have reached
	 * their subscribers on other workers.  A PONG that waited for that may be sent
	 * (deliver/confirm.h).
	 */
	void (*confirmed)(struct conn *);

	void (*ping_due)(struct conn *);
	void (*slow)(struct conn *); /* it was counted as a slow consumer */
	void (*permit_moved)(struct conn *, const struct permit *from);
	void (*reloaded)(struct conn *);
	/* a rate-limited client has closed, and only its remaining input is read (throttle.h) */
	void (*peer_closed)(struct conn *);
	/* routes only: passes a connection that changes its worker to the new one (move.h) */
	void (*departs)(struct worker *, const struct local_move *);
	void (*lame_duck)(struct conn *);
	void (*end)(struct conn *); /* it is closed; account, user and counters are still valid */

	/* Saves the connection for the next front, without changing it.  NULL: connections of this
	 * kind are closed in a hand-over. */
	void (*pack)(const struct conn *, struct image_out *);
	/* this kind's own check of whether a hand-over can keep the connection; may be NULL */
	enum keeping (*keeping)(const struct conn *);
	/* For an outgoing connection: the TLS settings with which it would be made now.  If this is
	 * NULL, those of this kind's listener apply. */
	struct tls_terms (*dial_terms)(const struct conn *);
};

#endif
