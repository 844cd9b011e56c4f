/*
 * route - what the files of this folder share.
 *
 * A member is another server.  A route is registered with one when that server's INFO has been
 * accepted, in a slot of the pool or for a dedicated account; from then on it is sent our interest.
 * A target is an address that is dialled, one route at a time, while its server lacks any.
 *
 * ROUTE_WORKER greets every route and keeps the members and targets, so functions run there unless they say otherwise.
 * It changes the lists of routes and members, `dedicated`, the pool sizes and the permissions under the lock of
 * struct links, and other workers read them under it.  Once registered, a route may move to another worker, which
 * then has its connection; the two leave each other post.
 */
#ifndef FRONT_ROUTE_ROUTE_H
#define FRONT_ROUTE_ROUTE_H

#include "natsd-front/link/compression.h"
#include "natsd-front/link/dial.h"
#include "natsd-front/link/interest_set.h"
#include "natsd-front/route/cluster.h"
#include "natsd-front/route/route_image.h"

#define ROUTE_URLS_MAX 8192 /* bytes of the client URLs of one server, and of all together */
#define ROUTE_URL_KINDS (LISTENER_WEBSOCKET + 1u) /* the listeners whose clients get URLs */

enum gossip { GOSSIP_DEFAULT, GOSSIP_DISABLED, GOSSIP_OVERRIDE }; /* whether news is passed on */

struct route_place {
	struct account *dedicated; /* NULL: in the pool */
	int64_t slot;
};

enum route_post_bit {
	/* For the route's worker: */
	POST_LINES = 1 << 0,	/* post.lines, or post.ping_since */
	POST_TOO_LONG = 1 << 1, /* a subscription was not announced */
	POST_REVIEW = 1 << 2,	/* route_review_subs() */
	POST_FORGET = 1 << 3,	/* post.forgotten */
	POST_FENCE = 1 << 4,
	POST_CLOSED = 1 << 5, /* for post.verdict, unless it has ended.  Its place is free, and the bit stays */

	/* For ROUTE_WORKER: */
	POST_WORKS = 1 << 6, /* targets_route_works() */
	POST_INFO = 1 << 7,  /* post.info */
	POST_WAITS = 1 << 8, /* its input does, until that INFO is taken and no route of its member has POST_FORGET */
	POST_ENDED = 1 << 9, /* route_remove() */
	POST_FOR_CLUSTER = POST_WORKS | POST_INFO | POST_WAITS | POST_ENDED,
};

struct route_post {
	atomic_uint bits;

	/* Written before their bit is set: */
	enum reason verdict, ended_for;
	struct buf info; /* JSON */

	/* Under the lock: */
	struct local_move arrival; /* without a connection: none */
	struct buf lines;
	int64_t ping_since;   /* 0: no ping */
	struct buf forgotten; /* uint32_t: the accounts whose subscriptions are to be dropped */
};

struct fence { /* fence.c */
	/* Of the system account's route: */
	bool is_set, is_wanted; /* the present one, and the next */
	bool covers_input, input_waits; /* likewise: the input is paused for it */
	size_t output_bytes;	/* that the present one covers; SIZE_MAX: all */

	bool has_read; /* another route, since POST_FENCE */
};

struct route {
	struct server_link link; /* first; its worker's, except as server_link.h says */
	struct qsbr_head retire;
	struct route_post post;
	unsigned worker;       /* changes once at most, under the lock */
	atomic_bool is_served; /* that worker has its connection; link.id is valid, and stays */

	/* These do not change after its registration. */
	struct cluster *cluster;
	struct member *member; /* NULL: not registered */
	struct route_place place;
	uint64_t rid;
	int fd; /* open until POST_CLOSED */
	uint32_t line_max;
	bool reads_origins, reads_origin_in_unsub, reads_unnamed; /* INFO lnoc, lnocu and ln */
	bool pings_at_once;
	char id[ROUTE_ID_MAX];
	char dialled[LINK_ADDRESS_MAX]; /* the address; empty: it was accepted */

	/* ROUTE_WORKER's */
	LIST_ENTRY(route) in_cluster, in_member;
	struct target *target; /* NULL: it was accepted */
	bool negotiated, info_sent;
	bool renamed;		/* we took the cluster name of the other server */
	struct permit *exports; /* of the other server; NULL: everything */
	struct buf permissions; /* its imports and exports, for monitoring */

	/* Its worker's */
	enum compression compression;
	bool is_waiting; /* it is paused for POST_WAITS */
	bool has_answered; /* a PING, since its registration */
	struct fence fence;
	struct buf connect; /* its JSON, to be checked again after a reload */
};

struct member {
	struct cluster_server server; /* first */
	struct cluster *cluster;
	LIST_HEAD(, route) routes;
	int64_t pool_size;		  /* its own; 0: one route carries all accounts */
	unsigned first_worker;		  /* of slot 0; the other places follow in turn */
	bool is_spread;			  /* a route to it has moved */
	struct mono grown;		  /* when its latest route was registered */
	struct buf urls[ROUTE_URL_KINDS]; /* for clients, each followed by a line feed */
};

struct cluster_permits {
	struct qsbr_head retire;	  /* first */
	struct permit *imports, *exports; /* NULL: everything */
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
	struct id_table dedicated;		 /* accounts, by number */
	struct cluster_permits *_Atomic permits; /* any worker may read them without the lock (qsbr) */
	int64_t pool_size;			 /* as configured */
	unsigned next_worker;			 /* first_worker of the next member */
	uint64_t last_target;			 /* its number */
	bool lame;
	atomic_bool is_pausing; /* for the next front, so routes pass fences without parsing, and fenced input stays paused */
	pthread_mutex_t urls_lock; /* other workers read the next two */
	struct buf urls[ROUTE_URL_KINDS];
	size_t own_bytes[ROUTE_URL_KINDS]; /* of this server's URLs, which come first */
};

static inline const struct options *
cluster_options(const struct cluster *cl)
{
	return (&cl->w->settings->o);
}

/* route_options - those of its worker, and only for that worker. */
static inline const struct options *
route_options(const struct route *r)
{
	return (&r->link.conn->worker->settings->o);
}

/* route_has - any of these bits of post.  Any worker. */
static inline bool
route_has(const struct route *r, unsigned post)
{
	return ((r->post.bits & post) != 0);
}

/* route_is_served_by - that worker may use its connection.  Other workers than ROUTE_WORKER ask under the lock. */
static inline bool
route_is_served_by(const struct route *r, const struct worker *w)
{
	return (r->worker == w->index && r->is_served);
}

/* ---- cluster.c ---- */

/* cluster_dedicate - gives the account routes of its own.  NULL: it is unknown, or no memory. */
struct account *cluster_dedicate(struct cluster *, struct str name);
void cluster_rename(struct route *by, struct str name, bool generated);
struct str cluster_random_text(struct cluster *, char *out, size_t n);

/* ---- member.c ---- */

struct member *member_find(const struct cluster *, struct str id);
struct route *member_route_at(const struct member *, struct route_place); /* NULL: none, or closed */
struct route *member_route_for(const struct member *, const struct account *); /* likewise; any worker */
struct route *member_any_route(const struct member *);
bool member_has_post(const struct member *, unsigned post); /* a route that is not closed has */

/* member_lacks - finds a place without a route; `turn` varies the choice among dedicated ones. */
bool member_lacks(const struct member *, uint64_t turn, struct route_place *);

/* member_register - or closes the route.  member_leave - the route has ended. */
void member_register(struct route *, const struct link_info *);
void member_leave(struct route *);
void member_free(struct member *);

/* member_inherit - registers a route of the previous front, in the place that the INFO names.  0; -1: the reason. */
int member_inherit(struct route *, const struct link_info *, unsigned first_worker, struct err *);

/* ---- route.c ---- */

struct route *route_new(struct cluster *, const struct local_adopt *, struct target *); /* or NULL */
void route_remove(struct route *); /* it has ended */
void route_free(struct route *);

/* route_next_of - the routes that this worker serves.  `at` begins as 0.  NULL: no more. */
struct route *route_next_of(const struct worker *, uint32_t *at);

/* On the route's worker: */
struct account *route_account_for_interest(struct worker *, struct str name); /* made if unknown; NULL: it cannot be */
void route_take_sub(struct route *, const struct link_sub *);
void route_begin_traffic(struct route *); /* after our interest was sent */
void route_reload(struct route *, const struct options *old);
void route_review_subs(struct route *); /* by our exports, and for a new observer of interest */
void route_ended(struct route *, const struct worker *, enum reason);

/* ---- post.c ---- */

/* Any worker.  route_wake - that worker is to look at its routes.  route_post - bits for one of the two workers. */
void route_wake(const struct worker *by, unsigned worker);
void route_post(struct route *, const struct worker *by, unsigned post);
void route_close(struct route *, const struct worker *by, enum reason);
void route_send_sub(struct route *, const struct worker *by, const char *verb, const struct link_sub *); /* under the lock */
void route_collect(void *cluster, struct worker *);

void route_send_line(struct route *, struct link_line *); /* as INFO, and frees the line */
void route_ping_since(struct route *, int64_t time);

/* From the parser of the route.  route_forget_pooled - drops the subscriptions of its account that came through the pool.
 * route_pass_info - to route_take_news(), from another worker.  route_move - under the lock. */
void route_forget_pooled(struct route *dedicated);
void route_pass_info(struct route *, struct str json);
void route_move(struct route *, unsigned to);
void route_departs(struct worker *, const struct local_move *); /* for conn_kind */

/* ---- fence.c: on the route's worker ---- */

void fence_hold_output(struct route *, struct str subject); /* before a message is written */
bool fence_holds_input(struct server_link *, const struct parser_pub *);
void fence_turn(struct route *);

/* ---- greeting.c ---- */

bool route_is_cluster_name(struct str);
void route_greet(struct conn *);
void route_send_info(struct route *, bool handshake);
void route_send_dedication(struct route *, struct str account, struct str request);
void route_introduce(const struct route *fresh, const struct link_info *);
void route_take_news(struct route *, const struct link_info *); /* an INFO after the first */

/* On the route's worker: */
void route_on_connect(struct server_link *, struct str json);
void route_on_info(struct server_link *, const struct link_info *);
void route_check_login(struct route *); /* again */
bool route_is_keepable(const struct conn *);

/* ---- announce.c ---- */

/* Any worker. */
bool route_shows_origin(const struct route *, struct str leaf_cluster);
void announce_change(void *cluster, const struct interest_change *);

/* Except for announce_exports, the caller has held the lock since the change that makes the call necessary. */
void announce_account(struct route *, struct account *);
void announce_all(struct route *); /* of the accounts that it carries */

/* announce_imports - our import permissions were `old`.  announce_exports - its exports were. */
void announce_imports(struct route *, const struct permit *old);
void announce_exports(struct route *, const struct permit *old);

/* ---- permissions.c ---- */

/* permissions_compile - leaves NULL where everything is allowed.  0; -1: no memory, or an invalid subject.
 * permissions_load - ours.  NULL: likewise. */
int permissions_compile(const struct link_subjects *, bool imports, struct permit **);
struct cluster_permits *permissions_load(const struct options *);
void permissions_free(struct qsbr_head *);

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
	uint64_t number, former_number; /* in this front's image, and in that of the previous one */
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

/* targets_unpack - 0; -1: the reason.  targets_inherited - by its number in that image; NULL: none. */
void targets_pack(const struct cluster *, struct image_out *);
int targets_unpack(struct cluster *, const struct image_target *, struct err *);
struct target *targets_inherited(const struct cluster *, uint64_t number);

/* ---- urls.c ---- */

void urls_write_own(const struct cluster *, struct json_out *);
void urls_write_member(const struct member *, struct json_out *);
void urls_take(struct member *, const struct link_info *);
bool urls_collect(struct cluster *); /* true: a list has changed */
void urls_update(struct cluster *);  /* and clients are told */

#endif
