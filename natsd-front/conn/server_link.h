/*
 * server_link - what a connection with another server has beyond a client's.
 *
 * A route, leaf or gateway has one as the first member of its own struct, and conn->link points at
 * it.  link/link.h has the functions; the struct stands here because conn/ and deliver/ read it.
 *
 * Any worker that has one of a route's or leaf connection's subscriptions may read id, source, isolated, takes_headers, cluster,
 * stop and zone: they no longer change, and the memory stays (qsbr).  All else is its own worker's.
 */
#ifndef FRONT_CONN_SERVER_LINK_H
#define FRONT_CONN_SERVER_LINK_H

#include "common/base/buf.h"
#include "common/crypto/name_hash.h"
#include "natsd-front/account/sub.h"

#define LINK_NAME_MAX 256

struct link_kind;

struct link_timing { /* zero: as for clients */
	int64_t ping_interval_ns, ping_max, write_deadline_ns;
	bool close_when_late; /* write_timeout: close */
};

struct server_link {
	const struct link_kind *kind;
	struct conn *conn;
	struct sub *outlet; /* receives the messages for the other server; NULL until link_open() */
	struct outlet id;   /* of that */
	unsigned reported;  /* INTEREST_BITs: from INTEREST_ROUTE on, only these count in the interest set */
	unsigned hash_checks; /* of its password, under way; a reload adds one */
	bool pinging;	    /* until then, conn->ping_at is a deadline */
	struct buf pings;   /* int64_t: the monotonic times of those that are unanswered */
	int64_t pinged;	    /* of the last answered one, or of link_start_pings(): what is read now was sent later */

	/* Set by the owner. */
	struct link_timing timing;
	enum interest_source source;  /* INTEREST_ROUTE, _LEAF, _HUB or _GATEWAY */
	bool isolated;		      /* gets no messages of other leaf nodes */
	bool takes_headers;	      /* route, leaf: as CONN_HEADERS */
	bool traces;		      /* the other server has protocol level 3 */
	const _Atomic int64_t *rank;  /* gateway: the lowest serves a queue group; never freed */
	struct link_filter *filter;   /* leaf: what may be sent */
	char name[LINK_NAME_MAX];     /* of the other server */
	char cluster[LINK_NAME_MAX];  /* leaf: of the other server; may be empty */
	char stop[NAME_HASH_CHARS + 1]; /* its name in a trail (deliver/trail.h); empty: the other server knows none */
	char zone[NAME_HASH_CHARS + 1]; /* leaf: names the other server's cluster, and our account */
};

static inline bool
link_knows_trails(const struct server_link *l)
{
	return (l->stop[0] != '\0');
}

#endif
