/*
 * snapshot - what the monitoring thread may know of the workers: asked by message, answered between
 * two turns, never waited for by a worker; connections some hundred a turn.
 *
 *	monitor			workers
 *	snapshot_take  --ask--> each fills its part at the end of a turn
 *	  (waits) <--last one rings--
 *	reads the parts
 *	snapshot_free
 *
 * Everything in a snapshot is a copy, owned by it.
 */
#ifndef FRONT_SNAPSHOT_H
#define FRONT_SNAPSHOT_H

#include <stdbool.h>
#include <stdint.h>

#include "common/message/frame.h"
#include "common/crypto/nkey.h"
#include "natsd-front/conn/tally.h"
#include "natsd-front/conn/throttle.h"
#include "natsd-front/worker/shared.h"
#include "natsd-front/worker/worker.h"

#define SNAPSHOT_COUNTERS 1u
#define SNAPSHOT_CONNS 2u
#define SNAPSHOT_SUBS 4u  /* of each connection: subject, queue, sid */
#define SNAPSHOT_ROUTE_SUBS 4096u
#define SNAPSHOT_LEAFS 8192u /* of the connections, at least the leaf nodes */
#define SNAPSHOT_JS 8u /* only for snapshot_js */
#define SNAPSHOT_TALLIES 16u /* of accounts */
#define SNAPSHOT_LOAD 32u    /* rings, and connections that wait */
#define SNAPSHOT_CACHES 64u  /* of matches, by account */
#define SNAPSHOT_GATEWAY_INTEREST 1024u

struct snapshot_sub {
	struct account *account;
	uint64_t cid;
	uint64_t msgs, max;
	char *subject, *queue, *sid; /* queue "": none */
};

struct snapshot_cert { /* of a client; hashes in hex */
	char *subject;
	char spki_sha256[65], cert_sha256[65];
};

struct snapshot_conn {
	uint64_t cid;
	const char *kind, *type; /* "Client", "nats" */
	char ip[64];
	uint16_t port;
	bool has_uid; /* on the Unix-domain socket, in place of ip and port */
	uint32_t uid;
	int64_t start_wall_ns, last_wall_ns;
	int64_t stop_wall_ns; /* 0: open */
	const char *reason;   /* NULL: open */
	int64_t rtt_ns;
	uint64_t pending_bytes;
	uint64_t in_msgs, out_msgs, in_bytes, out_bytes, stalls;
	struct throttle_report throttle;
	const char *tls_version, *tls_cipher; /* "1.3", ...; NULL: no TLS, or still in its handshake */
	bool tls_first;
	struct snapshot_cert *tls_certs; /* of the client, leaf first; of open connections */
	uint32_t ntls_certs;
	uint32_t nsubs;
	char *name, *lang, *version, *mqtt_client; /* NULL: unknown */
	const char *account;	     /* "$G", ... */
	struct leaf_report *leaf; /* NULL: no open leaf connection */
	char *claims; /* a JSON object with its jwt, issuer_key and tags; NULL: none of them */
	char proxy[NKEY_PUBLIC_TEXT]; /* key of the trusted proxy that it came through; "": none */
	char *user; /* as shown, "[REDACTED]" for a token; NULL: none */
	struct snapshot_sub *subs;   /* nsubs of them when SNAPSHOT_SUBS was asked, else NULL; one block
				      * with all their texts */
	size_t subs_bytes;	     /* its size, of one made from a connection */
};

/* Why connections are not read: for room in a ring, for a role, for a slow receiver, for a helper. */
enum snapshot_wait { WAIT_RING, WAIT_ROLE, WAIT_STALL, WAIT_AUTH, SNAPSHOT_WAITS };

struct snapshot_part { /* of one worker */
	bool done;
	struct worker_stats stats;
	struct trie_cache_stats cache;
	struct snapshot_gateways *gateways; /* NULL: it has none */
	uint64_t reply_paths;
	struct route_report *routes; /* of ROUTE_WORKER: those of all workers */
	uint32_t nroutes, other_servers;
	struct buf route_gaps; /* of ROUTE_WORKER: struct route_gap */
	uint32_t conns_open; /* as many as are in conns, if all were asked for */
	uint32_t leafs;	     /* among them */
	uint32_t subs;
	struct snapshot_conn *conns;
	uint32_t nconns, conns_size;
	uint32_t turns; /* that the worker copied connections in */
	struct tally *tallies; /* [ntallies], by number of the account; when asked */
	uint32_t ntallies;
	struct trie_cache_stats *caches; /* [ncaches], by number of the account; when asked */
	uint32_t ncaches;
	/* SNAPSHOT_LOAD: */
	uint64_t waiting_bytes; /* that found no room in a ring */
	uint32_t ring_bytes[PEER_COUNT]; /* in the ring to that role, not yet finished with */
	uint32_t waiting[SNAPSHOT_WAITS]; /* connections that wait instead of being read */
};

struct snapshot {
	unsigned nparts;
	struct snapshot_part *parts;
};

/*
 * snapshot_take - asks all workers and waits at most timeout_ms; cid 0: all connections.  Parts
 * that did not come have done false.  One thread at a time.  NULL: no memory, or the last ask is
 * still under way in a worker that hangs.
 */
struct snapshot *snapshot_take(struct shared *, unsigned what, uint64_t cid, int timeout_ms);
void snapshot_free(struct snapshot *);

/* snapshot_js - natsd-js's reply to the query: unchecked text, yours to free.  NULL: none came in
 * time.  One thread at a time. */
char *snapshot_js(struct shared *, const struct frame_query *, int timeout_ms);

/*
 * snapshot_order - the other way round: fn is called with the open connection of that id, by its worker,
 * and may close it.  What fn says, >= 0; -1: there is none, or its worker does not answer in time.
 * Likewise one thread at a time.
 */
int snapshot_order(struct shared *, uint64_t cid, int (*fn)(struct conn *), int timeout_ms);

/*
 * A task is an order that takes several turns.  Each worker calls fn, which leads to one
 * snapshot_task_done(); a worker that has nothing to do with it gives the result -1.
 * snapshot_task_begin - one thread at a time; it waits for the result so long.  NULL: no memory.
 * snapshot_task_end - waits further, while others may ask.  The result, or -1.
 */
typedef void snapshot_task_fn(struct worker *, struct account *, const char *text, void *task);
void *snapshot_task_begin(struct shared *, snapshot_task_fn *, struct account *, struct str text,
    int timeout_ms);
int snapshot_task_end(void *task, int timeout_ms);
void snapshot_task_done(struct worker *, void *task, int result);

/* snapshot_conn_of - the copy that monitoring shows; with_subs: its subscriptions too.  0; -1. */
int snapshot_conn_of(struct snapshot_conn *, const struct conn *, bool with_subs);

/* snapshot_conn_copy - a copy of a copy, to be cleared in both cases.  0; -1: no memory. */
int snapshot_conn_copy(struct snapshot_conn *, const struct snapshot_conn *from, bool with_subs);
void snapshot_conn_clear(struct snapshot_conn *);

/* snapshot_answer - the worker's side: fills its part of what was asked, if anything was.
 * snapshot_obey - does what was ordered, if anything was: before connections are closed. */
void snapshot_answer(struct worker *);
void snapshot_obey(struct worker *);

/* snapshot_forget - the worker ends: nobody waits for its answer to a question, now or later. */
void snapshot_forget(struct worker *);

/* snapshot_status - a role's STATUS frame arrived at this worker.  NULL: the role has a new process, which
 * finds a question that was not begun in its inbox, but does not finish the report of the last one. */
void snapshot_status(struct worker *, unsigned role, const struct frame_status *);

/* snapshot_role_ended - the role has exited and no other process starts at once, so nobody waits for its report. */
void snapshot_role_ended(struct worker *, unsigned role);

#endif
