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

#define WRITE_LATER (-2) /* the subscription takes the message, and gets it from a stream */

struct tls_terms { /* both NULL: no TLS is configured */
	struct tls_context *context;
	const struct tls_options *options;
};

struct conn_kind {
	const char *name;	/* in the log and in events: "Client" */
	enum msg_source source; /* of the messages it publishes */
	enum parser_kind verbs;
	const struct parser_ops *ops; /* their context is the struct conn */

	/*
	 * A protocol other than NATS parses for itself, like parser_feed(), and sets conn->wants.
	 * It gets no -ERR lines, and needs no ops, write_no_responders, drop_sub or confirmed.
	 */
	size_t (*feed)(struct conn *, const uint8_t *, size_t n, enum parser_end *);

	/* Opening, in this order. */
	void (*greet)(struct conn *);	      /* write the server's first line */
	void (*refuse)(struct conn *);	      /* there are too many connections: say so, close */
	void (*opened)(struct conn *);	      /* PROXY header and TLS handshake are done */
	void (*authenticated)(struct conn *); /* also after a reload */
	void (*connected)(struct conn *);     /* a login that waited for a helper may go on */

	/* Delivery.  write_msg returns the size of the body as written, WRITE_LATER, or -1. */
	ssize_t (*write_msg)(struct delivery *, struct sub *);
	void (*write_no_responders)(struct sub *, struct str subject, struct str reply);
	void (*drop_sub)(struct conn *, struct sub *); /* it reached its limit */
	void (*confirmed)(struct conn *);	       /* see deliver/confirm.h */

	void (*ping_due)(struct conn *);
	void (*slow)(struct conn *); /* it was counted as a slow consumer */
	void (*permit_moved)(struct conn *, const struct permit *from);
	void (*reloaded)(struct conn *);
	void (*peer_closed)(struct conn *); /* of a client: it has become a leftover (throttle.h) */
	void (*departs)(struct worker *, const struct local_move *); /* only a route: it takes the record (move.h) */
	void (*lame_duck)(struct conn *);
	void (*end)(struct conn *); /* it is closed; account, user and counters are still valid */

	/* Writes its records for the next front, and changes nothing.  NULL: this kind is closed instead. */
	void (*pack)(const struct conn *, struct image_out *);
	enum keeping (*keeping)(const struct conn *); /* the last word of conn_keeping(); may be NULL */
	/* What a dialled one would be dialled with now.  NULL: the TLS of its kind's listener. */
	struct tls_terms (*dial_terms)(const struct conn *);
};

#endif
