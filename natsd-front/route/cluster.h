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

struct route_report { /* a snapshot of one route, for monitoring */
	char id[ROUTE_ID_MAX], name[LINK_NAME_MAX], ip[CONN_IP_MAX];
	const char *account, *compression; /* `account` is NULL for a pooled route */
	uint64_t rid, in_msgs, in_bytes, out_msgs, out_bytes, pending, subs;
	int64_t start_wall_ns, last_wall_ns, rtt_ns;
	uint16_t port;
	bool solicited, configured;
	/* The other server's import and export permissions, a JSON line each. */
	struct buf permissions;
	struct buf subscriptions; /* if asked for: lines of "account subject queue" */
	bool first; /* set in exactly one report for each other server */
};

/* A server to which this one should have routes, and lacks some or all. */
struct route_gap {
	char where[LINK_ADDRESS_MAX]; /* a configured address; or the name of a server that has some routes */
	char id[ROUTE_ID_MAX];	      /* id of the server last seen at that address; may be empty */
};

/* Another server to which there is at least one route. */
struct cluster_server {
	struct cluster_server *next;
	char id[ROUTE_ID_MAX], name[LINK_NAME_MAX];
	char gateway_url[LINK_ADDRESS_MAX], leaf_url[LINK_ADDRESS_MAX]; /* may be empty */
};

/* Callbacks by which the gateway and leaf node code learns of events on routes, and adds to their
 * INFO.  Each may be NULL. */
struct cluster_observer {
	struct cluster_observer *next;
	void (*write_info)(void *ctx, struct json_out *); /* adds keys to our INFO */
	/* Called after a server has joined or left the list of cluster_servers(). */
	void (*server_changed)(void *ctx, const struct cluster_server *, bool joined);
	/* Called when a route brings an INFO that names a gateway. */
	void (*gateway_info)(void *ctx, const struct link_info *);
	void (*renamed)(void *ctx); /* the cluster's name has changed (base/cluster_name.h) */
	void *ctx;
};

/*
 * cluster_new - creates the state for this server's routes.  Call it before the sandbox and the
 * threads start.  NULL: err has the reason.
 *
 * cluster_free - frees that state.  Call it after the threads have ended, and before the worker
 * given to cluster_new is freed.
 */
struct cluster *cluster_new(struct worker *, struct err *);
void cluster_free(struct cluster *);
void cluster_observe(struct cluster *, struct cluster_observer *);

/*
 * cluster_write_urls - writes the URLs of this listener on all servers as a JSON array under `key`,
 * or nothing if there are none.  Any worker may call it.
 */
void cluster_write_urls(struct cluster *, struct json_out *, const char *key, enum listener_id,
    bool with_own);

/* cluster_size - the servers that have routes with this one, and itself; 0 without a cluster.  Any worker. */
unsigned cluster_size(const struct cluster *);

void cluster_write_permissions(struct json_out *, struct str two_lines);

/*
 * Each worker calls these, for its own routes.
 * cluster_turn - does the work queued for them; call it after conn_run_waiting().
 * cluster_is_due - whether cluster_turn() has work.
 * cluster_outlets - how many entries of worker->subs stand for routes, not real subscriptions.
 */
void cluster_turn(struct worker *);
bool cluster_is_due(const struct worker *);
void cluster_reload(struct worker *, const struct settings *old);
void cluster_stop(struct worker *);
uint32_t cluster_outlets(struct worker *);

/*
 * cluster_report - allocates an array of reports on this worker's routes.  0; -1: no memory.
 * For the whole server, merge each other worker's array into ROUTE_WORKER's with
 * cluster_report_add().  Then call cluster_report_finish(), which returns the final length.
 */
int cluster_report(struct worker *, bool subs, struct route_report **, uint32_t *n);
void cluster_report_add(struct route_report *all, uint32_t n, struct route_report *part, uint32_t npart);
uint32_t cluster_report_finish(struct route_report *all, uint32_t n);
void cluster_report_free(struct route_report *, uint32_t n);

/*
 * cluster_confirm_withdrawal - tells natsd-js, in a later turn, when no link is expected to bring
 *	more messages for the subscriptions that it has withdrawn up to `number` (struct frame_unsub).
 *	Call it just before withdrawing one.  The server need not have routes.
 * cluster_next_turn - when cluster_turn() has to run at the latest; 0: no such time.
 */
void cluster_confirm_withdrawal(struct worker *, uint64_t number);
struct mono cluster_next_turn(const struct worker *);

/*
 * Gateways take part in the confirmation of a withdrawal:
 * withdrawal_mark - call it before each RS- to a gateway, so that the other server can tell a
 *	withdrawal from an ordinary unsubscribe.
 * withdrawal_on_ping - the `ping` of their struct link_kind.
 */
void withdrawal_mark(struct server_link *, bool is_withdrawal);
void withdrawal_on_ping(struct server_link *, char remark);

/* cluster_of - returns the state of the cluster's routes, which the functions below take.  NULL on
 * any worker but ROUTE_WORKER, which manages that state. */
struct cluster *cluster_of(const struct worker *);
void cluster_accept(struct cluster *, const struct local_adopt *);
void cluster_lame_duck(struct cluster *);
/* cluster_ping - sends a PING on each route that has sent none since `time` (monotonic ns). */
void cluster_ping(struct cluster *, int64_t time);
/*
 * cluster_report_subs - adds the routes' subscriptions to the server's interest counts, once
 * another kind of link needs them (link_report_subs()).
 */
void cluster_report_subs(struct cluster *);

/*
 * cluster_gaps - appends a struct route_gap for each server to which routes are missing.  0; -1: no
 * memory.
 */
int cluster_gaps(const struct cluster *, struct buf *);

const struct cluster_server *cluster_servers(const struct cluster *);
/* cluster_send_info - sends the line as INFO on any route to that server, and frees it. */
void cluster_send_info(const struct cluster_server *, struct link_line *);

/*
 * cluster_outlet_to - the route that carries the account to the server whose id has this hash
 * (base/reply_path.h), or OUTLET_NONE.
 */
struct outlet cluster_outlet_to(const struct cluster *, const char *hash, const struct account *);

#endif
