/*
 * cluster - routes: connections to every other server of the cluster.
 *
 * Two servers have a pool of routes, over which the accounts are spread, and one more for each
 * dedicated account.  ROUTE_WORKER keeps the cluster, and the routes belong to all workers (docs/internals/ownership.md).
 *
 * All functions accept a NULL cluster, which is a server without routes.
 */
#ifndef FRONT_ROUTE_CLUSTER_H
#define FRONT_ROUTE_CLUSTER_H

#include "natsd-front/link/link.h"

#define ROUTE_ID_MAX 128

struct cluster;

struct route_report { /* a copy for monitoring */
	char id[ROUTE_ID_MAX], name[LINK_NAME_MAX], ip[CONN_IP_MAX];
	const char *account, *compression; /* account NULL: in the pool */
	uint64_t rid, in_msgs, in_bytes, out_msgs, out_bytes, pending, subs;
	int64_t start_wall_ns, last_wall_ns, rtt_ns;
	uint16_t port;
	bool solicited, configured;
	struct buf permissions;	  /* of the other server: import and export, a line of JSON each */
	struct buf subscriptions; /* if asked for: lines of "account subject queue" */
	bool first; /* of the routes to its server */
};

/* A server to which this one should have routes, and lacks some or all. */
struct route_gap {
	char where[LINK_ADDRESS_MAX]; /* a configured address; or the name of a server that has some routes */
	char id[ROUTE_ID_MAX];	      /* of the server that was last seen there; may be empty */
};

/* Another server to which there is at least one route. */
struct cluster_server {
	struct cluster_server *next;
	char id[ROUTE_ID_MAX], name[LINK_NAME_MAX];
	char gateway_url[LINK_ADDRESS_MAX], leaf_url[LINK_ADDRESS_MAX]; /* may be empty */
};

/* What gateways and leaf nodes need of routes.  Each function is optional. */
struct cluster_observer {
	struct cluster_observer *next;
	void (*write_info)(void *ctx, struct json_out *); /* adds keys to our INFO */
	void (*server_changed)(void *ctx, const struct cluster_server *, bool joined); /* after */
	void (*gateway_info)(void *ctx, const struct link_info *); /* an INFO that names a gateway */
	void (*renamed)(void *ctx);				   /* see base/cluster_name.h */
	void *ctx;
};

/* cluster_new - before the sandbox and the threads.  NULL: the reason.
 * cluster_free - after the threads have ended, and before the worker is freed. */
struct cluster *cluster_new(struct worker *, struct err *);
void cluster_free(struct cluster *);
void cluster_observe(struct cluster *, struct cluster_observer *);

/* cluster_write_urls - those of a listener on all servers, unless there are none.  Any worker. */
void cluster_write_urls(struct cluster *, struct json_out *, const char *key, enum listener_id,
    bool with_own);

/* cluster_size - the servers that have routes with this one, and itself; 0 without a cluster.  Any worker. */
unsigned cluster_size(const struct cluster *);

void cluster_write_permissions(struct json_out *, struct str two_lines);

/*
 * Each worker calls these, for its own routes.
 * cluster_turn - after conn_run_waiting().  cluster_is_due - it has work.
 * cluster_outlets - how many of worker->subs stand for its routes.
 */
void cluster_turn(struct worker *);
bool cluster_is_due(const struct worker *);
void cluster_reload(struct worker *, const struct settings *old);
void cluster_stop(struct worker *);
uint32_t cluster_outlets(struct worker *);

/*
 * cluster_report - an array of that worker's.  0; -1: no memory.  That of ROUTE_WORKER becomes the server's by
 * cluster_report_add() of each other one, and then cluster_report_finish(), which returns its new length.
 */
int cluster_report(struct worker *, bool subs, struct route_report **, uint32_t *n);
void cluster_report_add(struct route_report *all, uint32_t n, struct route_report *part, uint32_t npart);
uint32_t cluster_report_finish(struct route_report *all, uint32_t n);
void cluster_report_free(struct route_report *, uint32_t n);

/* cluster_of - NULL except on ROUTE_WORKER.  The functions below need the result. */
struct cluster *cluster_of(const struct worker *);
void cluster_accept(struct cluster *, const struct local_adopt *);
void cluster_lame_duck(struct cluster *);
void cluster_ping(struct cluster *, int64_t time); /* link_ping_since() for each route */
void cluster_confirm_withdrawal(struct cluster *, uint64_t number); /* to natsd-js, in a later turn (struct frame_unsub) */
void cluster_report_subs(struct cluster *);	   /* link_report_subs() for each route */

/* cluster_gaps - appends a struct route_gap for each such server.  0; -1: no memory. */
int cluster_gaps(const struct cluster *, struct buf *);

const struct cluster_server *cluster_servers(const struct cluster *);
void cluster_send_info(const struct cluster_server *, struct link_line *); /* on any route, and frees the line */

/* cluster_outlet_to - of the route that carries the account to the server with this hash (base/reply_path.h), or none. */
struct outlet cluster_outlet_to(const struct cluster *, const char *hash, const struct account *);

#endif
