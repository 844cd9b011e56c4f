/*
 * sub - one subscription: of a client connection, or of natsd-js or natsd-raft.
 *
 * It stands in the trie of its account, where every worker meets it.  What another worker may look
 * at is written before trie_insert and never changed; what the owner changes is marked.  The memory
 * goes when no worker can hold it any more (qsbr).
 */
#ifndef FRONT_SUB_H
#define FRONT_SUB_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/base/id_table.h"
#include "common/base/qsbr.h"
#include "common/base/str.h"
#include "common/subject/trie.h"
#include "natsd-front/auth/permit_cache.h"
#include "natsd-front/base/slots.h"
#include "natsd-front/image/members.h"

struct account;
struct conn;

enum sub_kind {
	SUB_CONN, /* of a connection */
	SUB_ROLE, /* of natsd-js or natsd-raft */
	SUB_OWN,  /* a service of the server itself (request.h) */
	SUB_IMPORT, /* leads into another account (import.h) */
	SUB_REMOTE, /* of another server; conn, handle and worker are those of its link's outlet */
	SUB_KINDS
};

/* Where a subscription came from, which decides who is told of it and which messages it gets. */
enum interest_source {
	INTEREST_LOCAL,	      /* a client, natsd-js, natsd-raft or the server itself */
	INTEREST_LEAF,	      /* a leaf node whose hub we are */
	INTEREST_HUB,	      /* a hub whose leaf node we are */
	INTEREST_SERVICE,     /* an imported service, which every server of a cluster has itself */
	INTEREST_ROUTE,	      /* another server of the cluster */
	INTEREST_ROUTED_LEAF, /* a leaf node of such a server */
	INTEREST_GATEWAY,
	INTEREST_SOURCES
};

/* What a publisher on another worker has to know of a subscription's connection. */
enum sub_trait {
	SUB_SURE = 1, /* no permissions are asked for its deliveries */
	SUB_WITHDRAWN = 2, /* SUB_ROLE, SUB_REMOTE: it takes no messages of this server's clients (route/withdrawal.c) */
};

/* A queue member's permissions, where they deny some of its subjects: publishers of any worker try that member last. */
struct sub_denials {
	struct qsbr_head retire; /* first */
	struct permit *permit;
};

struct sub MEMBERS(
	DERIVED(struct trie_sub node) /* first: the trie's */
	TRANSIENT(struct qsbr_head retire)
	DERIVED(struct account *account)
	DERIVED(struct conn *conn) /* SUB_CONN; only its worker follows it */
	DERIVED(struct handle handle) /* SUB_CONN: among the subscriptions of its worker */
	UNION(
		/* SUB_ROLE: the role's own id of it; else: which service or import */
		KEPT(uint64_t role_sid, interest.sid)
		KEPT(uint64_t number, sub.number) /* SUB_CONN: among all that its connection ever made */
		DERIVED(void *owner) /* SUB_CONN of MQTT: what it belongs to */
		KEPT(size_t origin_n, remote_sub.origin) /* INTEREST_ROUTED_LEAF: bytes of the leaf's cluster name */
		DERIVED(const _Atomic int64_t *rank) /* INTEREST_GATEWAY: that of its link */
		DERIVED(const struct link_filter *filter) /* INTEREST_LEAF and _HUB: likewise */
	)
	UNION(
		DERIVED(struct sub_denials *_Atomic denials) /* SUB_CONN; written by the owner; may be NULL */
		DERIVED(const struct server_link *link) /* SUB_REMOTE; conn/server_link.h says who may follow it */
	)
	KEPT(uint64_t delivered, sub.delivered) /* owner only */
	KEPT(_Atomic uint64_t max, sub.max) /* written by the owner; 0: none */
	/*
	 * With a max: deliveries that publishers of any worker have laid claim to, so that they
	 * know at once whether it still takes one.  The owner's `delivered` decides: what was on
	 * its way when max was set is not in here.
	 */
	DERIVED(_Atomic uint64_t claimed)
	DERIVED(uint32_t sid_hash)
	DERIVED(uint16_t worker)
	DERIVED(_Atomic uint8_t traits) /* enum sub_trait; written by the owner */
	DERIVED(bool announced) /* to other servers; owner only */
	TRANSIENT(_Atomic bool held) /* a queue member that is chosen last (throttle.h); written by the owner */
	DERIVED(uint8_t kind)
	DERIVED(uint8_t source) /* enum interest_source */
	KEPT(uint8_t role, interest.role) /* SUB_ROLE: index of the role (peer.h) */
	DERIVED(uint32_t sid_n, subject_n, queue_n)
	KEPT(char text[], sub.subject) /* sid, subject, queue, origin */
);

/* sub_claim - one delivery; false: it is at its limit.  Any worker. */
static inline bool
sub_claim(struct sub *s)
{
	uint64_t max = atomic_load_explicit(&s->max, memory_order_relaxed);

	return (max == 0 ||
	    atomic_fetch_add_explicit(&s->claimed, 1, memory_order_relaxed) < max);
}

/* sub_unclaim - its owner refused what was claimed: it takes another one instead. */
static inline void
sub_unclaim(struct sub *s)
{
	if (atomic_load_explicit(&s->max, memory_order_relaxed) != 0)
		atomic_fetch_sub_explicit(&s->claimed, 1, memory_order_relaxed);
}

/* sub_set_max - owner only. */
static inline void
sub_set_max(struct sub *s, uint64_t max)
{
	atomic_store_explicit(&s->claimed, s->delivered, memory_order_relaxed);
	atomic_store_explicit(&s->max, max, memory_order_relaxed);
}

static inline uint64_t
sub_max(const struct sub *s)
{
	return (atomic_load_explicit(&s->max, memory_order_relaxed));
}

static inline bool
sub_is_held(const struct sub *s)
{
	return (atomic_load_explicit(&s->held, memory_order_relaxed));
}

static inline uint8_t
sub_traits(const struct sub *s)
{
	return (atomic_load_explicit(&s->traits, memory_order_relaxed));
}

/* sub_weight - the members of a queue group that it stands for. */
static inline uint64_t
sub_weight(const struct sub *s)
{
	return (1 + (uint64_t)atomic_load_explicit(&s->node.extra_weight, memory_order_relaxed));
}

/* sub_new - memory and texts; the caller fills the rest.  NULL: no memory. */
struct sub *sub_new(enum sub_kind, struct str sid, struct str subject, struct str queue);
struct sub *sub_new_remote(struct str sid, struct str subject, struct str queue, struct str origin);
void sub_free(struct sub *); /* never stood in a trie */

/* sub_retire - was removed from its trie: freed once nobody can hold it. */
void sub_retire(struct qsbr *, struct sub *);

static inline struct str
sub_sid(const struct sub *s)
{
	return ((struct str){ s->text, s->sid_n });
}

static inline struct str
sub_subject(const struct sub *s)
{
	return ((struct str){ s->text + s->sid_n, s->subject_n });
}

static inline struct str
sub_queue(const struct sub *s)
{
	return ((struct str){ s->text + s->sid_n + s->subject_n, s->queue_n });
}

static inline struct str
sub_origin(const struct sub *s)
{
	return ((struct str){ s->text + s->sid_n + s->subject_n + s->queue_n, s->origin_n });
}

/* sub_outlet - of a SUB_REMOTE, or of an outlet itself. */
static inline struct outlet
sub_outlet(const struct sub *s)
{
	return ((struct outlet){ s->handle, s->worker });
}

/* sub_is_of_leaf - of either end of a leaf connection of this server. */
static inline bool
sub_is_of_leaf(const struct sub *s)
{
	return (s->source == INTEREST_LEAF || s->source == INTEREST_HUB);
}

/* sub_denies - of a queue member on this server, as far as is known without asking its worker. */
static inline bool
sub_denies(const struct sub *s, struct permit_cache *cache, struct str subject)
{
	const struct sub_denials *known = atomic_load_explicit(&s->denials, memory_order_acquire);

	return (known != NULL && !permit_cache_deliver(cache, known->permit, subject, sub_queue(s)));
}

/* sub_show_permit - to sub_denies(); NULL: everything is allowed.  Without memory nothing is shown.  Owner only. */
void sub_show_permit(struct qsbr *, struct sub *, const struct permit *);

/* sub_map - a table of subscriptions by their sid.  It holds no memory while it is empty. */
struct sub *sub_map_find(const struct id_table *, struct str sid);
int sub_map_add(struct id_table *, struct sub *); /* 0; -1: no memory.  The sid is new */
void sub_map_remove(struct id_table *, struct sub *);

#endif
