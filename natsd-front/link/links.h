/*
 * links - what routes, leaf nodes and gateways share in one server: shared->links, which is NULL in
 * a server that has none of them.
 *
 * Its lock guards the interest set, and what routes and leaf connections know of each other.  A
 * worker may take it again while it holds it.  The holder touches no connection of another worker;
 * it queues work for that worker ("post"), and calls links_wake().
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

/*
 * Routing of subjects with a gateway reply prefix (base/reply_path.h).  Any worker may call these.
 */
struct gateway_hooks {
	/* Returns the gateway to the cluster named in a reply subject's "_GR_." prefix, or
	 * OUTLET_NONE. */
	struct outlet (*outlet)(struct worker *, const char *prefix);
	bool (*deliver)(struct worker *, struct account *, const struct msg *);
};

/* One worker's part in a round of PINGs on leaf or on gateway connections (route/receipt.c). */
struct receipt_round {
	uint64_t begun;		/* the number of the last round that this worker has begun */
	_Atomic uint64_t ended; /* and of the last one that it has ended; any worker reads it */
	uint32_t slot;		/* no connection in an earlier slot is awaited */
};

struct link_worker_state { /* one worker's flags and scratch buffers for links */
	/* Link work is queued for this worker.  Written under links_lock(). */
	alignas(64) atomic_bool has_post;
	atomic_bool routes_are_due;	   /* this worker's routes have work for cluster_turn() */
	/*
	 * A route of this worker has yet to parse its input and write its output, and the system
	 * account's route is held back until then, so as not to overtake it (route/fence.c).
	 * cluster_turn() checks again in each turn.
	 */
	bool routes_are_fenced;
	unsigned nwaking;
	uint8_t waking[SHARED_WORKERS_MAX]; /* the workers that links_ring() is to wake */
	/* A link is awaited until this time, so cluster_turn() looks at it in each turn; 0: none. */
	struct mono receipt_due;
	struct receipt_round leaf_round, gateway_round;
	struct buf queues; /* queue groups of the message being delivered: an array of struct str */
	/*
	 * Scratch space for a received job that can be returned to its sender: a bool for each
	 * listed queue group (it has members here), the sender's return token, and the encoded
	 * record of the leaf connection that the job came by (deliver/way_back.h).
	 */
	struct buf offered, arrived_ticket, way_back;
	/*
	 * Scratch buffers for sending a queue message to a leaf server, which may return it if no
	 * member takes it (leaf/ticket.h).  They hold the token for returning it, the reply subject
	 * and headers that the token authenticates, and an encoded reference to the leaf connection
	 * by which the message came here.
	 */
	struct buf ticket, sealed_reply, sealed_headers, sent_way_back;
	/* Cache of links_account(), indexed by the hash of the name. */
	struct account *recent[LINKS_RECENT_ACCOUNTS];
};

struct links_control { /* the state that only ROUTE_WORKER may access */
	struct event *log_event;
	struct lookup_link *hosts;
	uint64_t last_id;      /* id of the last request to the supervisor for a socket */
	/*
	 * Links were first configured by a reload, so the sandbox forbids connect(2) and the
	 * supervisor connects for us.
	 */
	bool may_not_connect;
	/* Each struct dial that awaits a socket from the supervisor, by token. */
	struct id_table asking;
	/*
	 * natsd-js numbers its withdrawals (route/withdrawal.c).  These are the number that waits
	 * for the next round of PINGs, and the one that the current round confirms; 0: none.
	 */
	uint64_t withdrawal_asked, withdrawal_pinged;
	uint64_t withdrawal_round; /* the result of receipts_ask() for withdrawal_pinged */
};

struct links_interest { /* the state of interest_set.c; guarded by links_lock() */
	struct id_table sets; /* by account number: a hash table of subscription counts */
	/*
	 * An import turns subscriptions in one account into interest in another.  These are the
	 * imports that the interest counts reflect, as ROUTE_WORKER sees them: `imports` from the
	 * configuration, and `claimed_imports` from account JWTs, by account number.
	 */
	const struct imports *imports, **claimed_imports;
	struct buf batch;    /* subscription changes taken from the sub_log, being applied */
	size_t batch_at;     /* bytes of `batch` that are applied already */
	uint64_t batches;    /* number of batches of subscription changes taken so far */
	/*
	 * Changes of interest made on other workers, queued for the callbacks (struct
	 * interest_observer) that run only on ROUTE_WORKER.
	 */
	struct buf deferred;
};

struct links {
	struct worker *w;	 /* the worker with index ROUTE_WORKER */
	struct link_worker_state *rooms; /* each worker's state, by worker index */
	const struct gateway_hooks *gateway_hooks; /* NULL: no gateways */
	struct buf interfaces; /* this machine's public addresses, each followed by a line feed */
	atomic_bool applying;  /* links_interest.batch has changes that are not applied yet */

	/*
	 * The state of a hand-over is being restored: no worker runs, and no interest is announced.
	 */
	bool is_inheriting;
	/*
	 * While is_inheriting: the interest that the previous front announced, laid out like
	 * links_interest.sets.
	 */
	struct id_table former;
	/*
	 * Numbers of handed-over links that have yet to answer a PING, and that closed instead
	 * (pause.h).
	 */
	atomic_uint unconfirmed, lost;
	_Atomic uint64_t receipts_asked; /* the last result of receipts_ask() */

	struct interest_observer *_Atomic observers;
	/*
	 * The kinds of subscriber (INTEREST_BITs) whose changes at least one of `observers` wants.
	 */
	atomic_uint observed;
	pthread_mutex_t lock;
	struct links_control unchecked_control;
	struct links_interest unchecked_interest;
};

#define links_control(all) OWNED(owner_is(ROUTE_WORKER), (all)->unchecked_control)
#define links_interest(all) OWNED(owner_has_lock(), (all)->unchecked_interest)

/*
 * links_new - creates the state that routes, gateways and leaf connections share.  Call it at
 * startup before the sandbox and the threads, or later on ROUTE_WORKER.  NULL: err has the reason.
 *
 * links_free - frees that state; accepts NULL.  Call it after freeing routes, leaf nodes and
 * gateways, and before freeing the worker.
 */
struct links *links_new(struct worker *, struct err *);
void links_free(struct links *);

static inline struct link_worker_state *
links_worker_state(const struct worker *w)
{
	return (&w->shared->links->rooms[w->index]);
}

void links_lock(struct links *);
void links_unlock(struct links *);

/*
 * links_wake - notes that work is queued for `worker`.  The caller holds links_lock().
 * links_ring - rings the bells of the workers so noted, once for many changes.
 */
void links_wake(const struct worker *by, unsigned worker);
void links_ring(const struct worker *by);

/*
 * links_account - finds an account by name; NULL: unknown.
 * links_account_for_interest - the same, but in operator mode an account that is not loaded yet is
 *	created empty, so that it keeps the subscriptions of other servers.
 */
struct account *links_account(struct worker *, struct str name);
struct account *links_account_for_interest(struct worker *, struct str name);

const char *link_address(char out[LINK_ADDRESS_MAX], struct str host, int64_t port); /* host:port */
/* link_url_address - formats the URL's host:port, including an IPv6 zone. */
const char *link_url_address(char out[LINK_ADDRESS_MAX], const struct server_url *);

#endif
