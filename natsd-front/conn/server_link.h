/*
 * server_link - what a connection with another server has beyond a client's.
 *
 * A route, leaf or gateway has one as the first member of its own struct, and conn->link points at
 * it.  link/link.h has the functions; the struct stands here because conn/ and deliver/ read it.
 *
 * Any worker that holds a subscription of a route or leaf connection may read id, source, isolated,
 * takes_headers, cluster, stop and zone: they no longer change, and qsbr.h delays freeing them.
 * Only the link's own worker may use the other members.
 */
#ifndef FRONT_CONN_SERVER_LINK_H
#define FRONT_CONN_SERVER_LINK_H

#include "common/base/buf.h"
#include "common/base/mono.h"
#include "common/crypto/name_hash.h"
#include "natsd-front/account/sub.h"
#include "natsd-front/base/hold_credit.h"
#include "natsd-front/image/members.h"

#define LINK_NAME_MAX 256

struct link_kind;

/* a link's own timeouts; a member that is 0 means the same setting as for clients */
struct link_timing {
	int64_t ping_interval_ns, ping_max, write_deadline_ns;
	bool close_when_late; /* the option "write_timeout: close" */
};

/* the wait for the PONG that shows that the other server has read our unsubscribes (route/receipt.c) */
struct link_receipt {
	struct mono unsubscribed; /* when we last sent an unsubscribe; 0: none since `asked` */
	struct mono asked;	  /* when we sent the PING; 0: none is awaited */
	struct mono active;	  /* when conn->in_msgs was last seen to differ from `in_msgs` */
	uint64_t in_msgs;
	uint8_t later_forwardings; /* "PING forwarding" that came after the PONG, for later withdrawals */
};

/* how far the exchange of PINGs in route/withdrawal.c has come on a route or gateway connection */
struct link_withdrawal {
	bool is_open;	     /* gateway: we have sent "PING withdraw", and not yet "PING confirm" */
	bool peer_withdraws; /* the other server has sent the former, and not yet the latter */
	/* the number of its "PING forwarding" that still lack their "PING done" */
	uint8_t peer_forwardings;
	/* Ours, oldest first.  Further withdrawals join the second, so they do not delay the first. */
	struct link_forwarding {
		uint64_t round; /* from receipts_ask(); we send "PING done" when that round is complete; 0: none */
		size_t bytes;	/* its share of server_link.withdrawn */
	} forwardings[2];
};

struct server_link MEMBERS(
	KEPT(const struct link_kind *kind, conn.kind)
	DERIVED(struct conn *conn)
	/* the subscription through which messages are sent to the other server; NULL until
	 * link_open() */
	DERIVED(struct sub *outlet)
	/* the handle by which any worker addresses a message to this link */
	KEPT(struct outlet id, link.outlet_slot)
	/*
	 * The kinds of subscription (a mask of INTEREST_BITs) that this link passes to
	 * interest_add().  To save work, subscriptions from routes and gateways are passed only
	 * once some part of the server has asked to observe that kind.
	 */
	DERIVED(unsigned reported)
	/* running checks of the other server's password hash; a reload starts another */
	TRANSIENT(unsigned hash_checks)
	/* regular PINGs have begun; before that, conn->ping_at is the deadline of the handshake */
	DERIVED(bool pinging)
	/* array of int64_t: the monotonic times at which the unanswered PINGs were sent */
	KEPT(struct buf pings, link.pings)
	/* Monotonic time of the last PING that was answered, at first that of link_start_pings().
	 * The other server has sent all input that is read from now on after that time. */
	KEPT(int64_t pinged, link.pinged)
	/* the other server has announced that it may read nothing until then, because of a
	 * hand-over (link/pause.h) */
	TRANSIENT(struct mono paused_until)
	/* limits how long publishers wait while the other server pauses for a hand-over; a leaf
	 * connection uses its account's limit instead */
	TRANSIENT(struct hold_credit holds)
	/* when we sent the PING that tests whether the link has survived our own hand-over; 0: no
	 * such PING is unanswered */
	TRANSIENT(struct mono probed)
	TRANSIENT(struct link_receipt receipt)
	TRANSIENT(struct link_withdrawal withdrawal)
	/* array of struct sub *, oldest first: subscriptions that are still in their account's
	 * trie, but no longer in conn->subs (link_withdraw_sub()) */
	TRANSIENT(struct buf withdrawn)

	/* The route, leaf or gateway code sets the members below. */
	DERIVED(struct link_timing timing)
	/* what the other server is to us: INTEREST_ROUTE, _GATEWAY, _LEAF (our leaf node) or _HUB
	 * (we are its leaf node) */
	DERIVED(enum interest_source source)
	DERIVED(bool isolated) /* gets no messages of other leaf nodes */
	/* route, leaf: the other server accepts message headers */
	KEPT(bool takes_headers, link.headers)
	/* the other server supports message tracing (protocol level 3) */
	KEPT(bool traces, link.traces)
	/* gateway: points at its round-trip time, which is never freed; a queue message goes to the
	 * gateway with the lowest */
	DERIVED(const _Atomic int64_t *rank)
	DERIVED(struct link_filter *filter) /* leaf: the subjects that may be sent to it */
	KEPT(char name[LINK_NAME_MAX], link.name) /* the other server's name */
	/* leaf: the name of the other server's cluster; may be empty */
	KEPT(char cluster[LINK_NAME_MAX], link.cluster)
	/* the hash that stands for the other server in a queue message's list of visited servers
	 * (deliver/trail.h); empty: that server does not support such lists */
	KEPT(char stop[NAME_HASH_CHARS + 1], link.stop)
	/*
	 * Leaf only: a hash of the other side's cluster (or server) and of our account.  It stands
	 * for the other server in a queue message's list of visited servers, once the message has
	 * crossed accounts.
	 */
	KEPT(char zone[NAME_HASH_CHARS + 1], link.zone)
);

static inline bool
link_knows_trails(const struct server_link *l)
{
	return (l->stop[0] != '\0');
}

/* link_paused_until - the end of the other server's last announced pause; 0: none, or no link. */
static inline struct mono
link_paused_until(const struct server_link *l)
{
	return (l != NULL ? l->paused_until : (struct mono){ 0 });
}

#endif
