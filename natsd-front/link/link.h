/*
 * link - a connection with another server, of any kind: parsing, pings, subscriptions, messages.
 *
 * Each kind (route, gateway, leaf) fills in two tables.  Its struct conn_kind has ops = &link_ops,
 * ping_due = link_ping_due, and its own name, source, verbs, opened (after TLS), write_msg, slow
 * and end.  Its struct link_kind gets the lines that differ between kinds.  The order of calls is:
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
	const char *name;	      /* for the log, as in "Route Error ..." */
	int64_t ping_interval_max_ns; /* upper limit of the ping interval; 0: none */
	/* Handles CONNECT, and clears parser.connect_only to admit other operations. */
	void (*connect)(struct server_link *, struct str json);
	void (*info)(struct server_link *, const struct link_info *);
	/* RS+, LS+, A+ and their opposites; parser_letter() tells which. */
	void (*interest)(struct server_link *, bool added, struct str line);
	/* RMSG, HMSG and LMSG; the subject of the parser_pub holds all words before the sizes. */
	void (*msg)(struct server_link *, const struct parser_pub *);
	/* The callbacks below may be NULL. */
	/* Called with a message's control line, before the payload is read. */
	void (*msg_line)(struct server_link *, const struct parser_pub *);
	/* Returns true if it has paused the link; the message is then passed to `msg` later. */
	bool (*holds_msg)(struct server_link *, const struct parser_pub *);
	/* Handles -ERR; NULL: the link is closed. */
	void (*error)(struct server_link *, struct str text);
	/* Called on PING, before the PONG is sent, with the first letter of its argument or 0. */
	void (*ping)(struct server_link *, char remark);
	void (*pong)(struct server_link *); /* called on PONG, after conn->rtt_ns is updated */
};

extern const struct parser_ops link_ops;

/*
 * link_adopt - makes the connection for a socket whose kind and listener are filled in.  It is not
 *	among worker->conns.  An accepted one must send CONNECT first.  False: the socket is closed.
 * link_attach - makes a link of a connection that exists already.
 * link_open - makes l->outlet, the pseudo subscription through which messages reach the link.  Call
 *	it before adding subscriptions.  False: the connection is closing.
 * link_shut - undoes link_open(), and drops the link's subscriptions.
 * link_end - for conn_kind.end: logs the close and calls link_shut().  `host` may be NULL.
 */
bool link_adopt(struct links *, struct server_link *, const struct link_kind *,
    const struct local_adopt *, bool accepted);
void link_attach(struct server_link *, const struct link_kind *, struct conn *);
bool link_open(struct server_link *);
void link_shut(struct server_link *);
void link_end(struct server_link *, const char *host);

/*
 * link_deadline - unless link_start_pings() is called within `ns`, the link ends with
 * "Authentication Timeout" (before CONNECT) or "Stale Connection".  0 selects the default: the ping
 * interval times (ping_max + 1).
 */
void link_deadline(struct server_link *, int64_t ns);
void link_start_pings(struct server_link *);
void link_ping(struct server_link *); /* sends a PING now, which counts towards ping_max */
/*
 * link_ping_since - sends a PING unless one was sent since `time` (monotonic ns).  It does not
 * count towards ping_max.
 */
void link_ping_since(struct server_link *, int64_t time);
/*
 * link_send_ping - sends this PING line, not counted towards ping_max.  Returns the time of
 * sending.
 */
struct mono link_send_ping(struct server_link *, struct str line);
struct mono link_count_ping(struct server_link *); /* the same, but the caller writes the line */
void link_ping_due(struct conn *);
/* link_count_slow - counts the link as a slow consumer in its worker's statistics (the
 * conn_kind.slow callback). */
void link_count_slow(struct conn *);

void link_put(struct server_link *, struct str); /* appends text of any length to the output */

/* link_refuse - sends -ERR, logs the text and closes. */
void link_refuse(struct server_link *, enum reason, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* ---- traffic.c ---- */

struct link_sub {
	struct str origin, account_name; /* leaf cluster and account; empty if the line has none */
	struct str subject, queue;
	uint64_t weight; /* number of queue members, or 1 without a queue; 0: unsubscribe */
	/* "[account] subject [queue]"; with `origin`, identifies the subscription. */
	struct str key;
	/*
	 * `origin` is not part of the subscription's identity, since the other server omits it in
	 * LS-.
	 */
	bool any_origin;
};

/* Flags for the optional fields that precede the subject in a protocol line. */
enum link_words { LINK_ORIGIN = 1, LINK_ACCOUNT = 2 };

/*
 * link_read_sub - parses the arguments of RS+, RS-, LS+ or LS-.  False: malformed; the link is
 *	closing.
 * link_apply_sub - adds, reweights or removes the subscription, in the account's trie and the
 *	interest set.  On a route, one with an origin is INTEREST_ROUTED_LEAF.
 * link_drop_subs - removes the subscriptions for which `unwanted` is true; NULL: all.
 * link_write_sub - sends `verb` ("RS" or "LS") with "+", or with "-" if the weight is 0.
 */
bool link_read_sub(struct server_link *, bool added, struct str line, unsigned words,
    struct link_sub *);
void link_apply_sub(struct server_link *, struct account *, const struct link_sub *);
void link_drop_subs(struct server_link *, bool (*unwanted)(const struct sub *, void *), void *);
void link_write_sub(struct server_link *, const char *verb, const struct link_sub *);

/*
 * link_withdraw_sub - like link_apply_sub() for an RS- line that is part of a withdrawal, but the
 *	subscription goes on taking messages from other links.  False: nothing was done, so call
 *	link_apply_sub().
 * link_drop_withdrawn - removes the subscriptions in the first `bytes` of l->withdrawn.
 *	link_drop_subs() removes all of them.
 */
bool link_withdraw_sub(struct server_link *, const struct link_sub *);
void link_drop_withdrawn(struct server_link *, size_t bytes);

/*
 * The steps of link_write_sub(), for a line that another thread formats.
 * link_sub_bytes - an upper bound on the line's length.  If it exceeds the parser's line_max, call
 *	link_warn_of_long_sub() instead of sending the line.
 * link_format_sub - writes the line and returns its length.
 */
size_t link_sub_bytes(const struct link_sub *);
size_t link_format_sub(char *to, const char *verb, const struct link_sub *);
void link_warn_of_long_sub(const struct server_link *);

/*
 * link_report_subs - adds the link's subscriptions to the server's interest counts, if they were
 * left out because no other kind of link needed them.  Call after interest_observe().
 */
void link_report_subs(struct server_link *);

struct link_msg {
	struct msg msg;
	struct msg_origin origin; /* msg.origin points here */
	struct reply_path reply_path;
	struct str account_name;
	struct str received_as; /* the message's subject as received, before any mapping */
	struct str groups;	/* the message's list of queue groups, as received */
	struct str ticket;	/* token for returning the job (leaf/ticket.h); may be empty */
	bool returns; /* the message is a job that comes back with a token that we issued */
};

/*
 * link_read_msg - parses a message, and counts it in the statistics.  False: malformed; the link is
 *	closing.
 * link_deliver - delivers a parsed message, whose subject, reply and origin the caller may have
 *	changed.  False: nobody took it.
 */
bool link_read_msg(struct server_link *, const struct parser_pub *, unsigned words,
    struct link_msg *);
bool link_deliver(struct server_link *, struct account *, struct link_msg *);

/*
 * link_read_queues - parses a message's queue group list, including the $NATSD.* pseudo groups.
 * False: the link is closing.
 */
bool link_read_queues(struct server_link *, struct str words, struct link_msg *);

/* link_put_reply - replaces the buffer's content with the message's reply subject as it is sent on
 * a link, including any gateway prefix or "@subject" suffix.  Returns 0, or -1 without memory. */
int link_put_reply(struct buf *, const struct msg *);

/*
 * Marks a message that may exceed max_payload.  It is sent as a queue group name, which servers
 * that do not know it ignore.
 */
#define LINK_LARGE_MARK "$NATSD.LARGE"

struct link_form {
	const char *verb;	    /* without headers: "RMSG" or "LMSG" */
	/*
	 * Leaf cluster and account for the line; either may be empty.  With an origin, the verb is
	 * LMSG.
	 */
	struct str origin, account;
	struct str reply_prefix;
	/* Leaf only: token for returning the job (leaf/ticket.h); may be empty. */
	struct str ticket;
	uint32_t line_max; /* longest allowed line in bytes; 0: the limit of our own parser */
	/* Short form: append the return token to the line's "+" or "|", without WAY_TICKET_MARK. */
	bool is_ticket_short;
	bool large; /* add LINK_LARGE_MARK, which lets the message exceed max_payload */
};

/* link_write_msg - appends a message to the link's output, and returns the size of the body as
 * written, or -1.  Pending changes of interest are sent first, so that a request never overtakes
 * the subscription for its reply. */
ssize_t link_write_msg(struct server_link *, struct delivery *, const struct link_form *);

/* ---- login.c: authentication of routes and gateways, which have one configured user each ---- */

struct link_login {
	struct str user, password; /* configured; the password may be a bcrypt hash */
	struct str known_urls;	   /* one per line, for verify_cert_and_check_known_urls */
};

/*
 * link_log_in - checks CONNECT and, by the listener's tls block, the certificate.  False: refused.
 * A bcrypt hash is checked on a helper thread: the result is then true, and input is paused until
 * the password has matched.  A link from a hand-over is not paused for that check.
 */
bool link_log_in(struct server_link *, const struct link_login *, const struct link_info *);

/*
 * link_would_log_in - true if we dialled the link, or if link_log_in() would accept this CONNECT
 * under the current settings.  An open link may fail this, since a reload does not repeat every
 * login.
 */
bool link_would_log_in(const struct conn *, const struct link_login *, struct str connect);

#endif
