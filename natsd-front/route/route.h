/*
 * route - what the files of this folder share.  All of it runs on ROUTE_WORKER.
 *
 * A member is another server.  A route is registered with one when that server's INFO has been
 * accepted, in a slot of the pool or for a dedicated account; from then on it is sent our interest.
 * A target is an address that is dialled, one route at a time, while its server lacks any.
 */
#ifndef FRONT_ROUTE_ROUTE_H
#define FRONT_ROUTE_ROUTE_H

#include "natsd-front/link/compression.h"
#include "natsd-front/link/dial.h"
#include "natsd-front/link/interest_set.h"
#include "natsd-front/route/cluster.h"

#define ROUTE_URLS_MAX 8192 /* bytes of the client URLs of one server, and of all together */
#define ROUTE_URL_KINDS (LISTENER_WEBSOCKET + 1u) /* the listeners whose clients get URLs */

enum gossip { GOSSIP_DEFAULT, GOSSIP_DISABLED, GOSSIP_OVERRIDE }; /* whether news is passed on */

struct route_place {
	struct account *dedicated; /* NULL: in the pool */
	int64_t slot;
};

struct route {
	struct server_link link; /* first */
	LIST_ENTRY(route) in_cluster, in_member;
	struct cluster *cluster;
	struct member *member; /* NULL: not registered */
	struct target *target; /* NULL: it was accepted */
	struct route_place place;
	enum compression compression;
	bool negotiated, info_sent;
	bool renamed; /* we took the cluster name of the other server */
	bool reads_origins, reads_origin_in_unsub, reads_unnamed; /* INFO lnoc, lnocu and ln */
	struct permit *exports; /* of the other server; NULL: everything */
	struct buf permissions; /* its imports and exports, for monitoring */
	struct buf connect;	/* its JSON, to be checked again after a reload */
	char id[ROUTE_ID_MAX];
};

struct member {
	struct cluster_server server; /* first */
	struct cluster *cluster;
	LIST_HEAD(, route) routes;
	int64_t pool_size;		  /* its own; 0: one route carries all accounts */
	struct mono grown;		  /* when its latest route was registered */
	struct buf urls[ROUTE_URL_KINDS]; /* for clients, each followed by a line feed */
};

struct cluster {
	struct worker *w;
	struct links *links;
	LIST_HEAD(, route) routes;
	LIST_HEAD(, target) targets;
	struct cluster_server *members;
	_Atomic unsigned nmembers;
	struct id_table by_hash; /* the same, by the short hash of the id */
	struct cluster_observer *observers;
	struct interest_observer interest;
	struct id_table dedicated;	  /* accounts, by number */
	struct permit *imports, *exports; /* NULL: everything */
	bool lame;
	pthread_mutex_t urls_lock; /* other workers read the next two */
	struct buf urls[ROUTE_URL_KINDS];
	size_t own_bytes[ROUTE_URL_KINDS]; /* of this server's URLs, which come first */
};

static inline const struct options *
cluster_options(const struct cluster *cl)
{
	return (&cl->w->settings->o);
}

/* ---- cluster.c ---- */

/* cluster_dedicate - gives the account routes of its own.  NULL: it is unknown, or no memory. */
struct account *cluster_dedicate(struct cluster *, struct str name);
void cluster_rename(struct route *by, struct str name, bool generated);
struct str cluster_random_text(struct cluster *, char *out, size_t n);

/* ---- member.c ---- */

struct member *member_find(const struct cluster *, struct str id);
struct route *member_route_at(const struct member *, struct route_place); /* NULL: none, or closing */
struct route *member_route_for(const struct member *, const struct account *);

/* member_lacks - finds a place without a route; `turn` varies the choice among dedicated ones. */
bool member_lacks(const struct member *, uint64_t turn, struct route_place *);

/* member_register - or closes the route.  member_leave - the route has ended. */
void member_register(struct route *, const struct link_info *);
void member_leave(struct route *);

/* ---- route.c ---- */

struct route *route_new(struct cluster *, const struct local_adopt *, struct target *); /* or NULL */
void route_set_timing(struct route *);

/* ---- greeting.c ---- */

void route_greet(struct conn *);
void route_send_info(struct route *, bool handshake);
void route_send_dedication(struct route *, struct str account, struct str request);
void route_introduce(const struct route *fresh, const struct link_info *);
void route_on_connect(struct server_link *, struct str json);
void route_on_info(struct server_link *, const struct link_info *);
void route_check_login(struct route *); /* again */

/* ---- announce.c ---- */

bool route_shows_origin(const struct route *, struct str leaf_cluster);
void announce_change(void *cluster, const struct interest_change *);
void announce_account(struct route *, struct account *);
void announce_all(struct route *); /* of the accounts that it carries */

/* announce_imports - our import permissions were `old`.  announce_exports - its exports were. */
void announce_imports(struct route *, const struct permit *old);
void announce_exports(struct route *, const struct permit *old);

/* route_forget_pooled - drops the member's subscriptions that came through the pool. */
void route_forget_pooled(struct member *, struct account *);

/* ---- permissions.c ---- */

/* Both leave NULL where everything is allowed.  0; -1: no memory, or an invalid subject. */
int permissions_compile(const struct link_subjects *, bool imports, struct permit **);
int permissions_load(const struct options *, struct permit **imports, struct permit **exports);

void permissions_print(struct buf *, const struct link_info *); /* as in struct route_report */
bool permissions_import(const struct permit *, struct str subject);
bool permissions_export(const struct permit *, struct str subject);

/* ---- target.c ---- */

struct target {
	struct dial dial; /* first */
	LIST_ENTRY(target) entry;
	struct cluster *cluster;
	struct server_url url;
	struct route *opening; /* until its first PONG */
	int64_t failures;      /* in a row */
	enum gossip gossip;
	unsigned routes;
	bool configured, dialling;
	bool removed;	       /* it is freed with its last route */
	char id[ROUTE_ID_MAX]; /* of the server last seen there */
};

void targets_configure(struct cluster *); /* follows cluster.routes */
void targets_discover(struct cluster *, const struct link_info *);
void targets_wake(struct cluster *); /* a route may be missing */
void targets_route_works(struct route *);
void targets_route_ended(struct route *);
void targets_free(struct cluster *);
bool targets_reach(const struct cluster *, const char *id, bool configured_only);
const char *target_tls_name(const struct target *);

/* ---- urls.c ---- */

void urls_write_own(const struct cluster *, struct json_out *);
void urls_take(struct member *, const struct link_info *);
bool urls_collect(struct cluster *); /* true: a list has changed */
void urls_update(struct cluster *);  /* and clients are told */

#endif
