/*
 * cluster - routes: connections to every other server of the cluster.
 *
 * Two servers have a pool of routes, over which the accounts are spread, and one more for each
 * dedicated account.  ROUTE_WORKER owns them all.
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

/* cluster_of - NULL unless this worker owns the routes.  The functions below need the result. */
struct cluster *cluster_of(const struct worker *);
void cluster_accept(struct cluster *, const struct local_adopt *);
void cluster_reload(struct cluster *, const struct settings *old);
void cluster_lame_duck(struct cluster *);
void cluster_ping(struct cluster *, int64_t time); /* link_ping_since() for each route */
void cluster_stop(struct cluster *);

/* cluster_route_to - the route that carries the account; with NULL, any.  NULL: it is down. */
const struct cluster_server *cluster_servers(const struct cluster *);
struct server_link *cluster_route_to(const struct cluster_server *, const struct account *);

/* cluster_server_by_hash - as a reply prefix names it (base/reply_path.h); NULL: none. */
const struct cluster_server *cluster_server_by_hash(const struct cluster *, const char *hash);

/* cluster_report - an array.  0; -1: no memory. */
int cluster_report(const struct cluster *, bool subs, struct route_report **, uint32_t *n);
void cluster_report_free(struct route_report *, uint32_t n);

#endif
