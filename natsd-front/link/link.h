/*
 * link - a connection with another server, of any kind: parsing, pings, subscriptions, messages.
 *
 * A kind fills in two tables.  Its struct conn_kind has ops = &link_ops, ping_due = link_ping_due,
 * and its own name, source, verbs, opened (after TLS), write_msg, slow and end.  Its struct
 * link_kind gets the lines that differ between kinds.
 *
 *	link_adopt, [opening_start_tls], CONNECT and INFO, link_open, link_start_pings, ..., link_end
 *
 * Whom a message from a link may reach is decided in deliver/deliver_remote.c.
 */
#ifndef FRONT_LINK_LINK_H
#define FRONT_LINK_LINK_H

#include "natsd-front/conn/server_link.h"
#include "natsd-front/deliver/fan.h"
#include "natsd-front/link/info.h"
#include "natsd-front/link/links.h"

struct link_kind {
	const char *name;	      /* in "Route Error ..." */
	int64_t ping_interval_max_ns; /* 0: none */
	void (*connect)(struct server_link *, struct str json); /* clears parser.connect_only */
	void (*info)(struct server_link *, const struct link_info *);
	/* RS+, LS+, A+ and their opposites; parser_letter() tells which. */
	void (*interest)(struct server_link *, bool added, struct str line);
	/* RMSG, HMSG and LMSG; the subject of the parser_pub holds all words before the sizes. */
	void (*msg)(struct server_link *, const struct parser_pub *);
	/* Optional: */
	void (*msg_line)(struct server_link *, const struct parser_pub *); /* before the payload */
	bool (*holds_msg)(struct server_link *, const struct parser_pub *); /* true: paused; `msg` gets it later */
	void (*error)(struct server_link *, struct str text);		   /* NULL: close */
	void (*pong)(struct server_link *);				   /* conn->rtt_ns is new */
};

extern const struct parser_ops link_ops;

/*
 * link_adopt - makes the connection for a socket whose kind and listener are filled in.  It is not
 *	among worker->conns.  An accepted one must send CONNECT first.  False: the socket is closed.
 * link_attach - the same for a connection that began like a client's.
 * link_open - makes the outlet; needed for subscriptions.  False: the connection is closing.
 * link_shut - undoes that, and drops its subscriptions.
 * link_end - from conn_kind.end: logs, and withdraws its subscriptions.  `host` may be NULL.
 */
bool link_adopt(struct links *, struct server_link *, const struct link_kind *,
    const struct local_adopt *, bool accepted);
void link_attach(struct server_link *, const struct link_kind *, struct conn *);
bool link_open(struct server_link *);
void link_shut(struct server_link *);
void link_end(struct server_link *, const char *host);

/* link_deadline - unless pings start by then, the link ends with "Authentication Timeout" (before
 * CONNECT) or "Stale Connection".  ns 0, as after link_adopt: as long as pings could go unanswered. */
void link_deadline(struct server_link *, int64_t ns);
void link_start_pings(struct server_link *);
void link_ping(struct server_link *); /* now */
void link_ping_since(struct server_link *, int64_t time); /* unless one has left since; it does not count for ping_max */
struct mono link_send_ping(struct server_link *, struct str line); /* nor does this one; returns its time */
void link_ping_due(struct conn *);
void link_count_slow(struct conn *); /* for conn_kind.slow */

void link_put(struct server_link *, struct str); /* of any length */

/* link_refuse - sends -ERR, logs the text and closes. */
void link_refuse(struct server_link *, enum reason, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* ---- traffic.c ---- */

struct link_sub {
	struct str origin, account_name; /* empty: not on the line */
	struct str subject, queue;
	uint64_t weight; /* 0: withdrawn */
	struct str key;	 /* account, subject and queue: without an origin, its sid */
	bool any_origin; /* of a leaf node, and the other server withdraws it without the origin */
};

enum link_words { LINK_ORIGIN = 1, LINK_ACCOUNT = 2 }; /* that stand before the subject */

/*
 * link_read_sub - false: a wrong number of words; the link is closing.
 * link_apply_sub - adds, reweights or removes it, in the account's trie and the interest set.  On a
 *	route, one with an origin is INTEREST_ROUTED_LEAF.
 * link_drop_subs - removes those for which `unwanted` is true; NULL: all.
 * link_write_sub - verb is "RS" or "LS"; the weight gives the sign, and is capped.
 */
bool link_read_sub(struct server_link *, bool added, struct str line, unsigned words,
    struct link_sub *);
void link_apply_sub(struct server_link *, struct account *, const struct link_sub *);
void link_drop_subs(struct server_link *, bool (*unwanted)(const struct sub *, void *), void *);
void link_write_sub(struct server_link *, const char *verb, const struct link_sub *);

/* The parts of link_write_sub, for a line that another thread makes.  link_sub_bytes - at most; if that exceeds the
 * parser's line_max, the line is not sent and link_warn_of_long_sub() is due.  link_format_sub - returns its length. */
size_t link_sub_bytes(const struct link_sub *);
size_t link_format_sub(char *to, const char *verb, const struct link_sub *);
void link_warn_of_long_sub(const struct server_link *);

/* link_report_subs - after interest_observe(): adds to the interest set those of its subscriptions that were left out
 * for lack of an observer. */
void link_report_subs(struct server_link *);

struct link_msg {
	struct msg msg;
	struct msg_origin origin; /* msg.origin points here */
	struct reply_path reply_path;
	struct str account_name;
	struct str received_as; /* its subject on the wire */
	struct str groups;	/* the words on the wire from its first queue group to its last */
	struct str ticket;	/* leaf/ticket.h; may be empty */
	bool returns;		/* that ticket is one of ours */
};

/* link_read_msg - and counts it.  False: malformed; the link is closing.
 * link_deliver - subject, reply and origin may have been changed since.  False: nobody took it. */
bool link_read_msg(struct server_link *, const struct parser_pub *, unsigned words,
    struct link_msg *);
bool link_deliver(struct server_link *, struct account *, struct link_msg *);

/* link_read_queues - the groups and marks of a message, as link_read_msg() reads them.  False: the link is closing. */
bool link_read_queues(struct server_link *, struct str words, struct link_msg *);

/* link_put_reply - the reply subject as a link carries it, in place of the buffer's content.  0; -1: no memory. */
int link_put_reply(struct buf *, const struct msg *);

/* It stands among the queue groups, where other servers ignore it. */
#define LINK_LARGE_MARK "$NATSD.LARGE"

struct link_form {
	const char *verb;	    /* without headers: "RMSG" or "LMSG" */
	struct str origin, account; /* may be empty; an origin makes it the LMSG of routes */
	struct str reply_prefix;
	struct str ticket; /* on a leaf connection; may be empty */
	uint32_t line_max; /* bytes; 0: what this server accepts */
	bool is_ticket_short; /* it follows the "+" or "|", without a mark */
	bool large; /* a server has made it, and it may exceed max_payload */
};

/* link_write_msg - for conn_kind.write_msg.  Changes of interest are sent first, so that the
 * subscription for a reply is never behind its request. */
ssize_t link_write_msg(struct server_link *, struct delivery *, const struct link_form *);

/* ---- login.c: the one user of routes and of gateways ---- */

struct link_login {
	struct str user, password; /* configured; the password may be a bcrypt hash */
	struct str known_urls;	   /* one per line, for verify_cert_and_check_known_urls */
};

/* link_log_in - checks CONNECT and, by the listener's tls block, the certificate.  False: refused.
 * A bcrypt hash is checked on a helper: the result is true, and no more is read unless it fits.
 * An inherited link is read meanwhile, like a client during its audit. */
bool link_log_in(struct server_link *, const struct link_login *, const struct link_info *);

/* link_would_log_in - it is dialled, or link_log_in() would take this CONNECT now.  A reload does not repeat every login. */
bool link_would_log_in(const struct conn *, const struct link_login *, struct str connect);

#endif
