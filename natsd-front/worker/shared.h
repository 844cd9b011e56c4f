/*
 * shared - what the threads of the front have in common, made by the main thread before any other
 * thread starts and constant from then on (what changes says who writes it).
 */
#ifndef FRONT_SHARED_H
#define FRONT_SHARED_H

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/message/account_table.h"
#include "common/ring/doorbell.h"
#include "common/base/qsbr.h"
#include "common/subject/trie.h"
#include "natsd-front/account/account.h"
#include "natsd-front/tls/rate.h"

#define SHARED_WORKERS_MAX 256u
#define ROUTE_WORKER 0u /* keeps the cluster; owns the system account's routes, the gateways and dialled leaf connections */
#define OUTLET_OF_PREFIX ((struct outlet){ { UINT32_MAX, 1 }, ROUTE_WORKER }) /* it looks for the link that the subject names */

struct closed_ring;
struct cluster;
struct helpers;
struct interest;
struct watches;
struct press;
struct replies;
struct snapshot_ask;
struct sub_ops;
struct worker;

/* What other threads may look at while a worker runs; each on a cache line of its own. */
struct worker_public {
	alignas(64) struct doorbell bell;
	_Atomic uint32_t conns;	 /* registered connections; main adds, the worker takes away */
	_Atomic uint32_t leftovers; /* among those (conn/throttle.h) */
	_Atomic uint32_t leaf_conns; /* likewise */
	_Atomic uint64_t useful; /* messages routed: proof of work for the watchdog */
	struct snapshot_ask *_Atomic ask; /* snapshot.h; set by who asks, cleared by the worker */
	struct worker *worker;		  /* for the thread that runs it */
	_Atomic unsigned char seat; /* enum gather_seat */
	atomic_bool rests; /* in a cluster: it is between turns, and has parsed and passed on all that it has read */
	sem_t sit; /* its thread waits while another one runs the worker */
	_Atomic int64_t slept_ns, asleep_since; /* its thread: in all; monotonic clock, 0: it does not */
	_Atomic size_t on_their_way; /* bytes of clients' messages in the rings to it (deliver/stall.h) */
	_Atomic uint64_t near_gate;  /* bits: conn_class() of its connections with CONN_NEAR_GATE */
};

#define SHARED_SELDOM 64u

struct ocsp_cache_stats {
	_Atomic uint64_t hits, misses;
	_Atomic uint64_t by_status[3]; /* good, revoked, unknown */
};

struct shared {
	unsigned nworkers;
	struct worker_public *pub; /* [nworkers] */
	struct qsbr *qsbr;
	struct accounts accounts;
	/* Made and freed by the layers above. */
	const struct sub_ops *sub_ops; /* by enum sub_kind */
	struct helpers *helpers;
	struct press *press; /* pages; NULL: in tests, none */
	struct closed_ring *closed;
	struct sequencer *sequencer;
	struct mqtt_siblings *mqtt_siblings;
	/* NULL without links to other servers.  For a first leaf remote, a reload makes the log on the
	 * main thread, and then the links on their worker. */
	struct sub_log *_Atomic sub_log;
	struct links *_Atomic links;
	struct cluster *cluster; /* NULL: no routes */
	struct gateways *gateways; /* NULL: none */
	struct census *census;	 /* NULL, like the next, without a system account */
	struct conns_events *conns_events;
	struct problem_log *problem_log;
	_Atomic uint32_t other_servers; /* that the census knows */
	struct leaves *_Atomic leaves; /* NULL: no leafnodes block */
	struct pending_links *pending_links;
	_Atomic uint64_t last_cid; /* numbers clients and links alike, so that a cid names one connection */
	struct replies *replies; /* [nworkers]: of requests between accounts */
	struct interest *interest; /* of natsd-js and natsd-raft */
	struct watches *watches;   /* what natsd-js wants to know about subscriptions */
	_Atomic size_t errand_bytes; /* of the messages that wait for the resolver */
	_Atomic uint64_t pinned_account_fails;
	_Atomic uint64_t requests_begun, requests_ended; /* that the server answers itself; a hand-over waits for them */
	_Atomic uint32_t moves_begun, moves_ended; /* of connections between workers (conn/move.h) */
	_Atomic unsigned auditors; /* workers that have an audit (conn/login_audit.h) */
	atomic_bool halting;	   /* the workers have been sent LOCAL_HALT */
	uint64_t token_base;	   /* of STATUS_ASK: above those of earlier fronts, whose answers may still be in a ring */
	struct ocsp_cache_stats ocsp_cache;
	atomic_bool lacks_staples; /* the first ones are being fetched: a server that staples would refuse this one */
	uint64_t natsd_life;
	bool restarted; /* an earlier front of this server has run */
	int64_t start_mono_ns;
	struct tls_rate tls_rate; /* of handshakes with clients */
	_Atomic uint32_t unpinned; /* connections closed in the reload under way, for their pins */
	_Atomic int64_t seldom_logged_ns[SHARED_SELDOM]; /* by text and account: conn_log_seldom */
	_Atomic uint64_t stamps; /* the last one drawn (loop/causal_order.h); far from the fields read often */
};

/* shared_new - with accounts $G and $SYS.  NULL: no memory. */
struct shared *shared_new(unsigned nworkers, uint64_t natsd_life);
void shared_free(struct shared *); /* all workers are gone */

/* shared_may_log - true at most once in interval_ns per stamp, whoever asks. */
bool shared_may_log(_Atomic int64_t *stamp, int64_t now_ns, int64_t interval_ns);

#endif
