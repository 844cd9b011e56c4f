/*
 * links - what routes, leaf nodes and gateways share in one server: shared->links, which is NULL
 * in a server that has none of them.
 *
 * Its lock guards the interest set, and what routes and leaf connections know of each other.  A worker may take it again while it
 * holds it.  The holder touches no connection of another worker; it leaves post, and calls links_wake().
 */
#ifndef FRONT_LINK_LINKS_H
#define FRONT_LINK_LINKS_H

#include <sys/queue.h>

#include "common/base/id_table.h"
#include "common/text/server_url.h"
#include "natsd-front/base/owner_check.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/net/lookup_link.h"

#define LINK_ADDRESS_MAX (SERVER_URL_HOST_MAX + 16)
#define LINKS_RECENT_ACCOUNTS 1024u

/* For subjects with a reply prefix (base/reply_path.h).  Any worker. */
struct gateway_hooks {
	struct outlet (*outlet)(struct worker *, const char *prefix); /* to its cluster, or none */
	bool (*deliver)(struct worker *, struct account *, const struct msg *);
};

struct link_room { /* of one worker */
	_Alignas(64) atomic_bool has_post; /* written under the lock */
	atomic_bool routes_are_due;	   /* cluster_turn() has work */
	bool routes_are_fenced;		   /* or may have, in each turn until they have passed (route/fence.c) */
	unsigned nwaking;
	uint8_t waking[SHARED_WORKERS_MAX]; /* the workers that links_ring() is to wake */
	struct buf queues;		   /* of the message being delivered: an array of struct str */
	struct buf offered, arrived_ticket, way_back; /* of the same message */
	struct buf ticket, sealed_reply, sealed_headers, sent_way_back; /* of the one being sent */
	struct account *recent[LINKS_RECENT_ACCOUNTS]; /* by the hash of the name */
};

struct links_books { /* ROUTE_WORKER's */
	struct event *log_event;
	struct lookup_link *hosts;
	uint64_t last_id;      /* of a request in `asking` */
	bool may_not_connect;  /* made by a reload, inside the sandbox; the supervisor connects for us */
	struct id_table asking; /* dial.c: those that wait for its socket, by token */
};

struct links_interest { /* interest_set.c, under the lock */
	struct id_table sets; /* by account number */
	const struct imports *imports, **claimed_imports; /* those of ROUTE_WORKER, which the set follows */
	struct buf batch;    /* taken from the sub_log */
	size_t batch_at;     /* what is applied of it */
	uint64_t batches;    /* how many were taken */
	struct buf deferred; /* changes that the observers on ROUTE_WORKER have not seen */
};

struct links {
	struct worker *w;	 /* ROUTE_WORKER */
	struct link_room *rooms; /* [nworkers] */
	const struct gateway_hooks *gateway_hooks; /* NULL: no gateways */
	struct buf interfaces; /* this machine's public addresses, each followed by a line feed */
	atomic_bool applying;  /* interest_set.c: a part of the sub_log is taken and not applied yet */

	bool is_inheriting;	/* an image is being unpacked, so no worker runs and the links are told nothing */
	struct id_table former; /* meanwhile: like `sets`, what the previous front had told them */
	atomic_uint unconfirmed, lost; /* inherited links (pause.h) */

	struct interest_observer *_Atomic observers;
	atomic_uint observed; /* the sources of all observers */
	pthread_mutex_t lock;
	struct links_books unchecked_books;
	struct links_interest unchecked_interest;
};

#define links_books(all) OWNED(owner_is(ROUTE_WORKER), (all)->unchecked_books)
#define links_interest(all) OWNED(owner_has_lock(), (all)->unchecked_interest)

/* links_new - before the sandbox and the threads, or on its worker.  NULL: the reason.
 * links_free - after routes, leaf nodes and gateways, and before the worker.  NULL is fine. */
struct links *links_new(struct worker *, struct err *);
void links_free(struct links *);

static inline struct link_room *
links_room(const struct worker *w)
{
	return (&w->shared->links->rooms[w->index]);
}

void links_lock(struct links *);
void links_unlock(struct links *);

/* links_wake - under the lock: that worker has post.  links_ring - wakes those, once for many changes. */
void links_wake(const struct worker *by, unsigned worker);
void links_ring(const struct worker *by);

/* links_account - by name; NULL: unknown.  links_account_for_interest - with operators, an account
 * that is not loaded yet is made empty, so that it keeps the subscriptions of other servers. */
struct account *links_account(struct worker *, struct str name);
struct account *links_account_for_interest(struct worker *, struct str name);

const char *link_address(char out[LINK_ADDRESS_MAX], struct str host, int64_t port); /* host:port */
const char *link_url_address(char out[LINK_ADDRESS_MAX], const struct server_url *); /* with its zone */

#endif
