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
#include "common/base/mono.h"
#include "common/crypto/name_hash.h"
#include "natsd-front/account/sub.h"
#include "natsd-front/base/hold_credit.h"
#include "natsd-front/image/members.h"

#define LINK_NAME_MAX 256

struct link_kind;

struct link_timing { /* zero: as for clients */
	int64_t ping_interval_ns, ping_max, write_deadline_ns;
	bool close_when_late; /* write_timeout: close */
};

struct server_link MEMBERS(
	KEPT(const struct link_kind *kind, conn.kind)
	DERIVED(struct conn *conn)
	DERIVED(struct sub *outlet) /* receives the messages for the other server; NULL until link_open() */
	KEPT(struct outlet id, link.outlet_slot) /* of that */
	DERIVED(unsigned reported) /* INTEREST_BITs: from INTEREST_ROUTE on, only these count in the interest set */
	TRANSIENT(unsigned hash_checks) /* of its password, under way; a reload adds one */
	DERIVED(bool pinging) /* until then, conn->ping_at is a deadline */
	KEPT(struct buf pings, link.pings) /* int64_t: the monotonic times of those that are unanswered */
	/* of the last answered one, or of link_start_pings(): what is read now was sent later */
	KEPT(int64_t pinged, link.pinged)
	/* link/pause.h: */
	TRANSIENT(struct mono paused_until) /* the other server reads nothing before that; in the past: it does */
	TRANSIENT(struct hold_credit holds) /* for those pauses; a leaf connection uses its account's */
	TRANSIENT(struct mono probed) /* of the PING that ended our own pause, while the link is in doubt; or 0 */

	/* Set by the owner. */
	DERIVED(struct link_timing timing)
	DERIVED(enum interest_source source) /* INTEREST_ROUTE, _LEAF, _HUB or _GATEWAY */
	DERIVED(bool isolated) /* gets no messages of other leaf nodes */
	KEPT(bool takes_headers, link.headers) /* route, leaf: as CONN_HEADERS */
	KEPT(bool traces, link.traces) /* the other server has protocol level 3 */
	DERIVED(const _Atomic int64_t *rank) /* gateway: the lowest serves a queue group; never freed */
	DERIVED(struct link_filter *filter) /* leaf: what may be sent */
	KEPT(char name[LINK_NAME_MAX], link.name) /* of the other server */
	KEPT(char cluster[LINK_NAME_MAX], link.cluster) /* leaf: of the other server; may be empty */
	/* its name in a trail (deliver/trail.h); empty: the other server knows none */
	KEPT(char stop[NAME_HASH_CHARS + 1], link.stop)
	KEPT(char zone[NAME_HASH_CHARS + 1], link.zone) /* leaf: names the other server's cluster, and our account */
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
