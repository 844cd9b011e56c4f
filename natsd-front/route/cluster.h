/*
 * cluster - routes: one connection to every other server of the cluster, for all accounts.
 *
 * Worker ROUTE_WORKER owns the connections and dials them.  A subscription of another server is a
 * SUB_ROUTE in the trie of its account, where every worker finds it (deliver/deliver_route.c).
 *
 * All functions accept a NULL cluster, which is a server without routes.
 */
#ifndef FRONT_ROUTE_CLUSTER_H
#define FRONT_ROUTE_CLUSTER_H

#include "common/json/json_out.h"
#include "natsd-front/conn/conn.h"

#define ROUTE_ID_MAX 128
#define ROUTE_NAME_MAX 256

struct cluster;

struct route_report { /* a copy for monitoring */
	char id[ROUTE_ID_MAX], name[ROUTE_NAME_MAX], ip[CONN_IP_MAX];
	uint64_t rid, in_msgs, in_bytes, out_msgs, out_bytes, pending, subs;
	int64_t start_wall_ns, last_wall_ns, rtt_ns;
	uint16_t port;
	bool solicited, configured;
};

/* cluster_new - before the sandbox and the threads.  NULL: the reason.
 * cluster_free - after the threads have ended, and before the worker is freed. */
struct cluster *cluster_new(struct worker *, struct err *);
void cluster_free(struct cluster *);

/* Any worker.  cluster_subscribe returns false when there is no memory. */
bool cluster_subscribe(struct cluster *, struct sub *);
void cluster_unsubscribe(struct cluster *, const struct sub *);
void cluster_write_connect_urls(struct cluster *, struct json_out *, enum listener_id,
    bool with_own);

/* cluster_of - NULL unless this worker owns the routes.  The functions below need the result. */
struct cluster *cluster_of(const struct worker *);
void cluster_accept(struct cluster *, const struct local_adopt *);
void cluster_reload(struct cluster *);
void cluster_lame_duck(struct cluster *);
void cluster_stop(struct cluster *);

/* cluster_report - an array that the caller frees.  0; -1: no memory. */
int cluster_report(const struct cluster *, struct route_report **, uint32_t *n);

#endif
